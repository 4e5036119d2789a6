"""Remembers which workers cannot have which tasks of a job, so that these are not chosen again."""

import heapq
from collections.abc import Collection

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.manager.work.claims import Candidate
from flamenco_p2p.store.reads.farm import RejectionReason

MOST_REPEATED = 10
"""At most this many of the tasks that a worker has failed are considered for a retry."""


class Exclusions:
    """The tasks and task types of one job that each worker must not get.

    `fitting_types` holds pairs of a task type and a platform, if the variables in such tasks have
    values on that platform.
    """

    def __init__(self) -> None:
        self._failed: dict[WorkerId, dict[int, Candidate]] = {}
        self._blocked: set[tuple[str, WorkerId]] = set()
        self._unfit: dict[WorkerId, set[int]] = {}
        self._unfit_types: set[tuple[str, WorkerId]] = set()
        self.fitting_types: set[tuple[str, str]] = set()

    def exclude(self, task: Candidate, worker: WorkerId, why: RejectionReason) -> None:
        """Note that the farm has refused a worker a task, or all tasks of that type."""
        if why is RejectionReason.FAILED:
            self._failed.setdefault(worker, {})[task.position[1]] = task
        elif why is RejectionReason.BLOCKED:
            self._blocked.add((task.type, worker))

    def pass_over(self, task: Candidate, worker: WorkerId, *, whole_type: bool) -> None:
        """Note that a worker cannot run a task or, with `whole_type`, any task of its type."""
        if whole_type:
            self._unfit_types.add((task.type, worker))
        else:
            self._unfit.setdefault(worker, set()).add(task.position[1])

    def note_ready(self, task_type: str, no: int) -> None:
        self.clear_task(no)
        self._unfit_types = {one for one in self._unfit_types if one[0] != task_type}

    def clear_task(self, no: int) -> None:
        for tasks in self._failed.values():
            tasks.pop(no, None)

    def allows(self, worker: WorkerId, task_type: str) -> bool:
        pair = task_type, worker
        return pair not in self._blocked and pair not in self._unfit_types

    def barred_for(self, worker: WorkerId) -> set[int]:
        return {*self._failed.get(worker, ()), *self._unfit.get(worker, ())}

    def failed_by(self, worker: WorkerId, types: Collection[str]) -> list[Candidate]:
        tasks = (one for one in self._failed.get(worker, {}).values() if one.type in types)
        return heapq.nsmallest(MOST_REPEATED, tasks, key=lambda one: one.position)
