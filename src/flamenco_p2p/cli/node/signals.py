"""How a node's process is asked to end: by signals, a closed terminal, or the end of its input."""

import asyncio
import os
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Thread, Timer
from typing import Final, Self

import psutil

from flamenco_p2p import clock
from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED, STOP_SIGNALS

START_LIMIT_S: Final = 5.0
_ECHO_S: Final = 1.0  # a SIGTERM to all processes of a service also comes through the supervisor


class StopSignals:
    """Takes SIGINT, SIGTERM and SIGHUP for a node's whole life, through its restarts and updates.

    The first one stops the node in good order, and a second SIGINT or SIGTERM kills it. A node that
    is still starting `START_LIMIT_S` after the first one is killed, too: it may hang.
    """

    def __init__(self) -> None:
        self.received = False
        self._first_s: float | None = None
        self._number: int = signal.SIGTERM
        self._stop: Callable[[int], object] | None = None
        self._limit = Timer(START_LIMIT_S, _force_exit, [0])

    def __enter__(self) -> Self:
        self._before = {one: signal.signal(one, self._on_signal) for one in STOP_SIGNALS}
        _on_closed_terminal(self._request_stop)
        return self

    def __exit__(self, *_error: object) -> None:
        for number, handler in self._before.items():
            signal.signal(number, handler)
        self._limit.cancel()

    @contextmanager
    def calling(self, stop: Callable[[int], object]) -> Iterator[None]:
        """Call `stop` with the first signal's number; at once if one has come before."""
        self._stop = stop
        try:
            if self.received:
                self._limit.cancel()
                stop(self._number)
            yield
        finally:
            self._stop = None

    def _on_signal(self, number: int, _frame: object) -> None:
        if self._first_s is None:
            self._first_s = clock.steady_s()
            self._request_stop(number)
        elif number == signal.SIGINT or clock.steady_s() - self._first_s > _ECHO_S:
            _force_exit()

    def _request_stop(self, number: int) -> None:
        if self.received:
            return
        self.received, self._number = True, number
        if self._stop is None:
            self._limit.start()
        else:
            self._stop(number)


def wake_loop_on_signals() -> None:
    """Run a handler at once, also if its signal comes just before the running loop sleeps."""
    if sys.platform != "win32":  # there every loop does so; here one that handles any signal
        asyncio.get_running_loop().add_signal_handler(signal.SIGURG, lambda: None)


def _on_closed_terminal(stop: Callable[[int], object]) -> None:
    """Call `stop` once, with the signal's number, when the terminal is closed; not after nohup."""

    def on_hangup(number: int, _frame: object) -> None:
        signal.signal(number, signal.SIG_IGN)  # both the shell and the system send one
        nothing = os.open(os.devnull, os.O_WRONLY)
        for stream in (1, 2):  # writing would fail now
            os.dup2(nothing, stream)
        stop(number)

    if sys.platform != "win32" and signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        signal.signal(signal.SIGHUP, on_hangup)


def end_with_input() -> None:
    """Exit at once when the input ends, as the program that started this node has ended."""
    # On Windows, a library that looks at the standard input hangs while a thread reads it.
    pipe = os.dup(0)
    with Path(os.devnull).open("rb") as nothing:
        os.dup2(nothing.fileno(), 0)

    def wait() -> None:
        while os.read(pipe, 1024):
            pass
        _force_exit()

    Thread(target=wait, daemon=True).start()


def _force_exit(status: int = EXIT_INTERRUPTED) -> None:
    """Kill all child processes and exit. Acknowledged changes are on disk already."""
    for child in psutil.Process().children(recursive=True):
        with suppress(psutil.Error):
            child.kill()
    os._exit(status)
