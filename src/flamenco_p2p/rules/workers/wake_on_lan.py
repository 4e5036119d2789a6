"""Decide which sleeping machines to wake for waiting tasks, and when to try again.

Times are in seconds of the steady clock.
"""

from __future__ import annotations

from collections.abc import Sequence
from collections.abc import Set as AbstractSet
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Worker

PATIENCE_S: Final = 15.0
"""How long tasks wait for machines that are awake."""
REST_S: Final = 60.0
"""How long a machine sleeps at least: whoever has just sent it to sleep may still be there."""
INTERVAL_S: Final = 30.0
MAX_CALLS: Final = 3
FORGET_AFTER_S: Final = 3600.0
"""How long a machine is left alone that did not wake, or took no task when it did."""

# A worker that signs off is offline: its machine was shut down, or its user stopped the node.
_VANISHED: Final = frozenset({WorkerStatus.AWAKE, WorkerStatus.ERROR})


class ReadyWork(Struct, frozen=True):
    """How many tasks of a job wait, and which sleeping workers can do them."""

    tasks: int
    workers: frozenset[WorkerId]


class WakeCalls(Struct, frozen=True):
    """How often a machine was called. `needed_s`: since when it is needed."""

    needed_s: float
    sent: int = 0
    sent_s: float = float("-inf")

    def is_due(self, now_s: float) -> bool:
        """Return whether to call the machine now."""
        is_needed = now_s - self.needed_s >= PATIENCE_S
        return is_needed and self.sent < MAX_CALLS and now_s - self.sent_s >= INTERVAL_S

    def have_failed(self, now_s: float) -> bool:
        """Return whether the machine does not wake."""
        return self.sent >= MAX_CALLS and now_s - self.sent_s >= INTERVAL_S

    def are_over(self, now_s: float) -> bool:
        """Return whether the machine may be called as if it never was."""
        return self.sent > 0 and now_s - self.sent_s > FORGET_AFTER_S


def may_be_woken(worker: Worker, scheduled: WorkerStatus, *, was_asleep: bool) -> bool:
    """Return whether people and the worker's schedule let it work, now that its node is silent.

    `was_asleep`: people or the schedule had put the worker to sleep before.
    """
    is_wanted = worker.requested is None or worker.requested.status is WorkerStatus.AWAKE
    return (
        worker.status in _VANISHED
        and is_wanted
        and not was_asleep
        and scheduled is not WorkerStatus.ASLEEP
    )


def workers_to_wake(
    waiting: Sequence[ReadyWork], asleep: AbstractSet[WorkerId]
) -> frozenset[WorkerId]:
    """Return the sleeping workers that are needed: one for each waiting task, if there are any.

    `waiting`: the jobs with ready tasks, the most urgent first.
    """
    needed: set[WorkerId] = set()
    for work in waiting:
        needed.update(sorted((work.workers & asleep) - needed)[: work.tasks])
    return frozenset(needed)
