"""Follow submissions and repeat failed requests, for the command, the library and the add-on.

The coroutines await only what their callers pass, so the add-on runs them without an event loop.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Final, Protocol, TypeVar

FINAL_STATES: Final = frozenset({"done", "failed", "aborted"})
FINAL_STATUSES: Final = frozenset({"completed", "failed", "canceled", "deleted"})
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
    """Repeats a request after temporary errors, and raises the last error when pauses run out."""

    is_temporary: Callable[[Exception], bool]
    pauses_s: Callable[[], Iterable[float]]  # Each request gets a new series of pauses.
    sleep: Callable[[float], Awaitable[None]]
    on_error: Callable[[Exception], None] = lambda _: None  # This is called before each pause.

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
    """Begin a submission at this machine's node, and follow it until it has ended.

    `progress` waits for a change. It returns None if the node has restarted and forgotten the
    submission, and then `begin` is called again. So `begin` must always send the same idempotency
    key, or there would be two jobs.
    """
    submission = await retry(begin)
    while submission.state not in FINAL_STATES:
        show(submission)
        known = await retry(partial(progress, submission.id))
        submission = known or await retry(begin)
    return submission
