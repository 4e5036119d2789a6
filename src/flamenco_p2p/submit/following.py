"""How the command, the library and the add-on follow submissions and jobs, and repeat requests.

The add-on contains a copy of this file, so it uses only the standard library of Python 3.10. The
coroutines await only what their callers pass, so the add-on runs them without an event loop.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Final, Protocol, TypeVar

FINAL_STATES: Final = frozenset({"done", "failed", "aborted"})  # of a submission
FINAL_STATUSES: Final = frozenset({"completed", "failed", "canceled", "deleted"})  # of a job
RETRY_S: Final = 0.5


class _Submission(Protocol):
    @property
    def id(self) -> str: ...
    @property
    def state(self) -> str: ...


T = TypeVar("T")
S = TypeVar("S", bound=_Submission)


@dataclass(frozen=True)
class Retry:
    """Repeats a request after temporary errors; raises the last one when the pauses run out."""

    is_temporary: Callable[[Exception], bool]
    pauses_s: Callable[[], Iterable[float]]  # called anew for each request
    sleep: Callable[[float], Awaitable[None]]
    on_error: Callable[[Exception], None] = lambda _: None  # before each pause

    async def __call__(self, request: Callable[[], Awaitable[T]]) -> T:
        pauses_s = iter(self.pauses_s())
        while True:
            try:
                return await request()
            except Exception as error:
                if not self.is_temporary(error) or (pause_s := next(pauses_s, None)) is None:
                    raise
                self.on_error(error)
            await self.sleep(pause_s)


async def follow_submission(
    begin: Callable[[], Awaitable[S]],
    progress: Callable[[str], Awaitable[S | None]],
    show: Callable[[S], None],
    retry: Retry,
) -> S:
    """Begin a submission at this machine's node; return it in a final state.

    `progress` waits for a change, and returns None if the node has forgotten the id in a restart.
    `begin` is then called again: it must always send the same key, so that there is only one job.
    """
    submission = await retry(begin)
    while submission.state not in FINAL_STATES:
        show(submission)
        known = await retry(partial(progress, submission.id))
        submission = known or await retry(begin)
    return submission
