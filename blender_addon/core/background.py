"""Work that runs in a thread of its own, with progress, a result, and a way to stop it.

Only `wait` blocks; it is for scripts and `blender --background`.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any, Generic, TypeVar, cast

from .errors import FarmError, Stopped, unexpected

START_DELAY_S = 0.001

Progress = TypeVar("Progress")
Result = TypeVar("Result")


def start_thread(work: Callable[[], None], name: str) -> None:
    """Start a thread without delaying Blender's main thread.

    `Thread.start` waits until the new thread runs. The new thread then sleeps at once, since Python
    would otherwise switch back to the main thread only after 5 ms.
    """

    def run() -> None:
        time.sleep(START_DELAY_S)
        work()

    # The thread is a daemon, so that Blender can quit while a request is waiting.
    threading.Thread(target=run, name=f"flamenco-p2p {name}", daemon=True).start()


def run_blocking(steps: Coroutine[Any, Any, Result]) -> Result:
    """Run a coroutine to its end without an event loop, and return its result.

    The add-on shares some coroutines with the node's program. In the add-on, everything that they
    await blocks instead of yielding.
    """
    try:
        steps.send(None)
    except StopIteration as end:
        return cast("Result", end.value)
    raise RuntimeError("the add-on has no event loop")


class ProgressReporter(Generic[Progress]):
    """Lets work in a thread report its progress, and learn that it should stop.

    `report`, `check_stopped` and `sleep` raise `Stopped` once a stop has been requested.
    """

    def __init__(self, initial: Progress) -> None:
        self.progress = initial
        self.stop_requested = threading.Event()

    def report(self, progress: Progress) -> None:
        self.progress = progress
        self.check_stopped()

    def silent(self) -> ProgressReporter[Progress]:
        """Return a reporter for a part of the work whose progress should not be shown.

        A request to stop this reporter also stops the new one.
        """
        part = ProgressReporter(self.progress)
        part.stop_requested = self.stop_requested
        return part

    def check_stopped(self) -> None:
        if self.stop_requested.is_set():
            raise Stopped

    def sleep(self, seconds: float) -> None:
        self.stop_requested.wait(seconds)
        self.check_stopped()


class Background(ProgressReporter[Progress], Generic[Progress, Result]):
    """Runs a function in a new thread, which starts at once.

    Once `done` is true, either `result` or `error` has the outcome.
    """

    def __init__(
        self, name: str, work: Callable[[ProgressReporter[Progress]], Result], initial: Progress
    ) -> None:
        super().__init__(initial)
        self._ended = threading.Event()
        self.result: Result | None = None
        self.error: FarmError | None = None
        start_thread(lambda: self._run(work), name)

    @property
    def done(self) -> bool:
        return self._ended.is_set()

    def stop(self) -> None:
        """Ask the work to stop; it ends soon, with `Stopped` as its error."""
        self.stop_requested.set()

    def wait(self, seconds: float | None = None) -> bool:
        return self._ended.wait(seconds)

    def _run(self, work: Callable[[ProgressReporter[Progress]], Result]) -> None:
        try:
            self.result = work(self)
        except FarmError as error:
            self.error = error
        except Exception as error:
            self.error = unexpected(error)
        finally:
            self._ended.set()
