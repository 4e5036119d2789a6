"""Decide how a worker is treated that fails one task after another.

It may have been bad luck, so it is not sent away: it gets single tasks on trial, with growing
pauses, until it completes one or a person says that it is all right.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.activity import failure_message
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.text import end_sentence
from flamenco_p2p.rules.errors.groups import normalize_message
from flamenco_p2p.rules.errors.remedies import needs_new_file

_FAILURES_BEFORE_TRIAL: Final = 3
_FIRST_PAUSE_MS: Final = 30_000
_LONGEST_PAUSE_MS: Final = 30 * 60_000


class FailureInARow(Struct, frozen=True, kw_only=True):
    """A failure since the worker's last success.

    `is_shared`: others have failed this task, too, so it says nothing about the worker.
    `done_by_others`: another one has completed it.
    """

    task: TaskKey
    ended_ms: int
    message: str
    done_by_others: bool = False
    is_shared: bool = False


class LosingStreak(Struct, frozen=True, kw_only=True):
    """What a worker has failed since its last success.

    `tries`: all failed attempts. `tasks`: how many tasks nobody else has failed; `done_by_others`:
    how many of these others have completed. `message`: their most frequent one. `jobs`: they belong
    to these. `last_ms`: when the worker last failed.
    """

    tries: int = 0
    tasks: int = 0
    done_by_others: int = 0
    message: str = ""
    last_ms: int = 0
    jobs: frozenset[JobId] = frozenset()

    @property
    def is_long(self) -> bool:
        """Whether it looks as if the worker could complete nothing."""
        return self.tasks >= _FAILURES_BEFORE_TRIAL

    @property
    def is_proven(self) -> bool:
        """Whether others have shown that the worker is at fault."""
        return self.is_long and self.done_by_others > 0

    @property
    def spans_jobs(self) -> bool:
        """Whether the worker has failed one job after another, which is hardly their fault."""
        return self.is_long and len(self.jobs) > 1

    @property
    def next_trial_ms(self) -> int:
        """When the worker gets its next task, if others do better."""
        if not self.is_long:
            return 0
        doublings = min(self.tries - _FAILURES_BEFORE_TRIAL, 10)
        return self.last_ms + min(_FIRST_PAUSE_MS << doublings, _LONGEST_PAUSE_MS)

    @property
    def sentence(self) -> str:
        """What people should know about the worker, or ""."""
        if self.spans_jobs and not self.is_proven:
            return end_sentence(
                f"It failed everything in the last {len(self.jobs)} jobs: {self.message}"
            )
        if not self.is_proven:
            return ""
        times = "once" if self.done_by_others == 1 else f"{self.done_by_others} times"
        return end_sentence(f"It failed {times} where others succeeded: {self.message}")


NO_STREAK: Final = LosingStreak()


def losing_streak(failures: Sequence[FailureInARow]) -> LosingStreak:
    """Return what a worker's failures since its last success say; the latest comes first."""
    own = [one for one in failures if not one.is_shared and not needs_new_file(one.message)]
    if not own:
        return NO_STREAK
    causes = [normalize_message(one.message) for one in own]
    ((most_frequent, _),) = Counter(causes).most_common(1)
    return LosingStreak(
        tries=len(failures),
        tasks=len({one.task for one in own}),
        done_by_others=len({one.task for one in own if one.done_by_others}),
        message=failure_message(own[causes.index(most_frequent)].message),
        last_ms=failures[0].ended_ms,
        jobs=frozenset(one.task.job for one in own),
    )
