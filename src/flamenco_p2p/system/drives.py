"""Reach people's folders, whose drives may stop answering at any call, and for any time.

Each call has a daemon thread, so it takes none from other work, and the program can end without it.
Before its action, the thread asks the drive of each folder on the way for its free space, which no
system answers from a cache. So it stops at the mount point, drive letter, share or link that hangs,
and further calls below that place need no thread. While an action is silent, the question is
repeated: a drive that answers it is only slow.
"""

import asyncio
import math
import os
import shutil
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import CancelledError, Executor, Future
from contextlib import suppress
from contextvars import ContextVar, copy_context
from pathlib import Path
from threading import Thread
from typing import Any, Final

from flamenco_p2p import clock
from flamenco_p2p.farm.files import ReturnCause, StorageUnfit
from flamenco_p2p.system.errors import MACOS_FILE_SETTINGS
from flamenco_p2p.system.tools import runs_on

AT_ONCE: Final = 8  # calls for one place
ANSWER_S: Final = 3.0  # for the question; commands are to answer within five seconds
STEP_S: Final = 30.0  # for an action, from one `progress` to the next
ASK_EVERY_S: Final = 0.5
STOP_S: Final = 1.0  # for a cancelled action to clean up


class NotAnswering(StorageUnfit):
    status = 409  # clients would repeat a 503 for long
    cause = ReturnCause.NOT_SHARED

    def __init__(self, path: Path) -> None:
        remedy = "Check its connection; a disk that sleeps may need a moment."
        if runs_on("darwin"):  # a call waits until somebody answers the system's question
            remedy += f" If macOS asks about Python, allow it, or see {MACOS_FILE_SETTINGS}."
        super().__init__(f"The drive with “{path}” does not answer.", remedy=remedy)


class NoThread(NotAnswering):
    """The system refuses a thread, so no drive can be reached at the moment."""

    def __init__(self) -> None:
        StorageUnfit.__init__(
            self,
            "This machine cannot start another thread to reach its drives.",
            remedy="Close some programs, or raise the limit of processes.",
        )


class OwnThreads(Executor):
    def submit[T](self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future = Future[T]()

        def work() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(fn(*args, **kwargs))
                except BaseException as error:  # the caller gets it
                    future.set_exception(error)

        try:
            Thread(target=work, name="drive", daemon=True).start()
        except RuntimeError as error:
            raise NoThread from error
        return future


class _Call[T]:
    """Starts at once. `asking`: the folder whose drive it asks; None once the action has begun."""

    def __init__(self, path: Path, action: Callable[[], T], step_s: float = STEP_S) -> None:
        self.path, self.step_s, self.heard_s = path, step_s, clock.steady_s()
        self.asking: Path | None = Path(path.anchor)
        self.has_begun = self.is_abandoned = False
        loop = asyncio.get_running_loop()
        _calls.add(self)  # the thread may end, and remove the call, before its start returns
        try:
            self.future = loop.run_in_executor(OwnThreads(), copy_context().run, self._work, action)
        except BaseException:
            _calls.discard(self)
            raise

    def _work(self, action: Callable[[], T]) -> T:
        self.has_begun = True
        _current.set(self)
        try:
            for place in (*reversed(self.path.parents), self.path):
                self.asking = place
                with suppress(OSError, ValueError):  # an error is an answer, too
                    shutil.disk_usage(place)
                progress()
            self.asking = None
            return action()
        finally:
            _calls.discard(self)

    @property
    def silent_s(self) -> float:
        return clock.steady_s() - self.heard_s

    @property
    def hangs(self) -> bool:
        return self.silent_s > (ANSWER_S if self.asking else self.step_s)

    def abandon(self) -> None:
        self.is_abandoned = True
        if not self.future.cancel() and not self.future.cancelled():
            self.future.exception()  # else asyncio would log it
        if not self.has_begun:
            _calls.discard(self)


_calls: Final[set[_Call[Any]]] = set()  # of the process: their threads may outlast an event loop
_current: Final = ContextVar[_Call[Any] | None]("call", default=None)


def _try_call[T](
    path: Path, action: Callable[[], T], step_s: float = STEP_S, due_s: float = math.inf
) -> _Call[T] | None:
    """Start a call. Without a thread, return None until `due_s`, and then raise `NoThread`."""
    try:
        return _Call(path, action, step_s)
    except NoThread:
        if clock.steady_s() >= due_s:
            raise
        return None


def _count_calls(path: Path) -> int:
    """A call that asks may still get stuck at any place below."""
    places = ((one.asking, one.path) for one in _calls.copy())
    return sum(path.is_relative_to(asking) if asking else path == own for asking, own in places)


def is_hanging(path: Path) -> bool:
    return any(one.hangs and path.is_relative_to(one.asking or one.path) for one in _calls.copy())


def problems() -> tuple[str, ...]:
    """Name the places at which calls hang now."""
    places = {one.asking or one.path for one in _calls.copy() if one.hangs}
    return tuple(str(NotAnswering(one)) for one in sorted(places) if places.isdisjoint(one.parents))


def progress(path: str | bytes | Path = "") -> None:
    """Note that an action advances; end it if it is abandoned. Does nothing in other threads.

    `path`: what it turns to next, if that may be on another drive.
    """
    if (call := _current.get()) is None:
        return
    if call.is_abandoned:
        raise CancelledError
    call.heard_s = clock.steady_s()
    if path:
        call.path = Path(os.fsdecode(path))
        if is_hanging(call.path):
            raise NotAnswering(call.path)


def each[T](items: Iterable[T]) -> Iterator[T]:
    """Yield items, with `progress` before each."""
    for item in items:
        progress()
        yield item


async def run[*Ts, T](
    path: str | Path, action: Callable[[*Ts], T], *args: *Ts, step_s: float = STEP_S,
    patience_s: float = 0.0,
) -> T:  # fmt: skip
    """Run a blocking action that uses a file or folder. Raises `NotAnswering`.

    `patience_s`: how long to wait for a drive that hangs. After that, or after a cancellation, the
    action is abandoned: it ends at its next `progress`, which must precede each harmful step.
    """
    path = Path(path)
    call: _Call[T] | None = None
    question: _Call[None] | None = None
    pause_s, since_s = 0.002, math.inf
    thread_due_s = clock.steady_s() + max(patience_s, ANSWER_S)
    most = AT_ONCE // 2 if patience_s else AT_ONCE  # long work leaves room for people's questions
    try:
        while call is None or not call.future.done():
            place = call.path if call else path
            is_silent = call is None or call.silent_s >= ASK_EVERY_S
            hangs = is_silent and is_hanging(place)
            since_s = min(since_s, clock.steady_s()) if hangs else math.inf
            if hangs and clock.steady_s() - since_s >= patience_s:
                raise NotAnswering(place)
            if call is None and not hangs and _count_calls(path) < most:
                call = _try_call(path, lambda: action(*args), step_s, thread_due_s)
            if call is None:
                await asyncio.sleep(pause_s := min(2 * pause_s, ASK_EVERY_S))
                continue
            if call.silent_s >= ASK_EVERY_S and not call.asking:
                question = question if question in _calls else _try_call(place, lambda: None)
            await asyncio.wait([call.future], timeout=ASK_EVERY_S / 2)
        return call.future.result()
    except asyncio.CancelledError:
        if call is not None and not call.hangs:
            call.is_abandoned = True
            await asyncio.wait([call.future], timeout=STOP_S)
        raise
    finally:
        for one in (call, question):
            if one is not None:
                one.abandon()


async def wait[*Ts, T](path: str | Path, action: Callable[[*Ts], T], *args: *Ts) -> T:
    """As `run`, for as long as it takes."""
    return await run(path, action, *args, step_s=math.inf, patience_s=math.inf)


async def require_answer(path: str | Path, patience_s: float = 0.0) -> None:
    """Raise `NotAnswering` if the drive of a path hangs."""
    await run(path, lambda: None, patience_s=patience_s)
