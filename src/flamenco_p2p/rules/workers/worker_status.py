"""Derive a worker's status after each event, and decide how one that keeps failing is treated.

event              status     request
register           ""         none
sign on            starting   kept
reports S          S          fulfilled if it was for S, else kept
signs off          offline    offline/restart: fulfilled; if none is left and the worker was
                              awake or asleep, that is requested for its return
falls silent       error      offline/restart: dropped; others are kept until it returns
is back            awake when it asks for a task, asleep when it asks for its status
people request S   unchanged  S; the worker is only told if it has another status
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.activity import failure_message
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.statuses import WorkerStatus as W
from flamenco_p2p.farm.text import end_sentence
from flamenco_p2p.farm.workers import StatusRequest
from flamenco_p2p.rules.errors.groups import normalize_message
from flamenco_p2p.rules.errors.remedies import needs_new_file


def request_after_report(status: W, request: StatusRequest | None) -> StatusRequest | None:
    """Return the request that is still open after a worker reports `status`."""
    if request is None or request.status is status:
        return None
    return None if status is W.ERROR and request.status in (W.OFFLINE, W.RESTART) else request


def request_after_sign_off(before: W, request: StatusRequest | None) -> StatusRequest | None:
    """Return the request that waits until the worker signs on again."""
    if request is not None and request.status not in (W.OFFLINE, W.RESTART):
        return request
    if before in (W.AWAKE, W.ASLEEP):
        return StatusRequest(status=before)
    return None


def request_after_change(status: W, request: StatusRequest) -> StatusRequest | None:
    """Return what is requested from a worker after people requested a status."""
    return None if request.status is status else request


def loses_tasks(now: W) -> bool:
    """Return whether a worker that reports this status loses its tasks.

    Its previous status does not matter: a worker that crashed while awake returns through
    `starting`, still with its task, and may then have to sleep.
    """
    return now is not W.AWAKE


def status_at_sign_on(request: StatusRequest | None, scheduled: W) -> W:
    """Return the status that a worker gets when it signs on. `scheduled`: by its sleep schedule."""
    return request.status if request is not None else scheduled


def can_be_requested(status: W, requested: W) -> bool:
    """Return whether people may request this status."""
    return requested in (W.AWAKE, W.ASLEEP, W.OFFLINE, W.RESTART) or requested is status


# --- Decide how a worker is treated that fails one task after another.
# It may have been bad luck, so it is not sent away: it gets single tasks on trial, with growing
# pauses, until it completes one or a person says that it is all right.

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
