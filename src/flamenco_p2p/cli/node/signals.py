"""How a node's process is asked to end: by signals, a closed terminal, or the end of its input."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import Thread

import psutil

from flamenco_p2p.cli import EXIT_INTERRUPTED


class StopSignals:
    """Stops the node on the first SIGINT or SIGTERM, and kills it on the second; SIGHUP stops it.

    `has_come` outlasts the node's event loop, as a signal may come while the node restarts.
    """

    def __init__(self) -> None:
        self.has_come = False

    def listen(self) -> asyncio.Event:
        """Return an event of the running loop that is set when the node should stop."""
        loop, stop = asyncio.get_running_loop(), asyncio.Event()

        def request_stop(*_: object) -> None:
            self.has_come = True
            if not loop.is_closed():
                loop.call_soon_threadsafe(stop.set)

        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda *_: _force_exit() if stop.is_set() else request_stop())
        on_closed_terminal(request_stop)
        if self.has_come:
            stop.set()
        return stop


def on_closed_terminal(stop: Callable[[int], object]) -> None:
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


def _force_exit() -> None:
    """Kill all child processes and exit. Acknowledged changes are on disk already."""
    for child in psutil.Process().children(recursive=True):
        with suppress(psutil.Error):
            child.kill()
    os._exit(EXIT_INTERRUPTED)
