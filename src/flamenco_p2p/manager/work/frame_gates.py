"""Tells which tasks may start in jobs that follow another job frame by frame.

The rule is in `rules/queue/waiting`.
"""

from collections.abc import Sequence

from flamenco_p2p.farm import events
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.rules.queue.waiting import FrameGate
from flamenco_p2p.store.reads.history import QueueReads

Freed = tuple[JobId, Sequence[int] | None]
"""A job, and the numbers of its tasks that may be able to start now; None means any task."""


class FrameGates(ManagerPart):
    """Tracks which tasks may start in jobs that follow other jobs frame by frame.

    A *gate* decides that for one pair of jobs. It is read when a worker first needs it.
    """

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        # The outer key is the awaited job, and the inner key is the job that waits.
        self._gates: dict[JobId, dict[JobId, FrameGate]] = {}
        # While two jobs' tasks are read from the database, this collects the events that must be
        # applied to them afterwards.
        self._missed: list[events.Event] | None = None

    async def gates(self, job: Job) -> list[FrameGate] | None:
        """Return a gate for each job that `job` waits for, which tells which tasks may start.

        Returns None if a job has changed meanwhile; the caller must ask again then. Calls must not
        overlap.
        """
        awaited = [one.job for one in self._live_state.waiting_jobs.unmet_dependencies(job)]
        for other in awaited:
            if job.id not in self._gates.get(other, ()):
                await self._read(job.id, other)
        gates = [self._gates.get(other, {}).get(job.id) for other in awaited]
        return None if None in gates else [gate for gate in gates if gate is not None]

    async def _read(self, job: JobId, awaited: JobId) -> None:
        missed = self._missed = []
        try:
            gate = await QueueReads(self._reads).frame_gate(job, awaited)
        finally:
            self._missed = None
        self._gates.setdefault(awaited, {})[job] = gate
        for event in missed:
            self.on_event(event)

    def on_event(self, event: events.Event) -> list[Freed]:
        """Note an event, and return the tasks that may no longer wait for another job's frames."""
        if self._missed is not None:
            self._missed.append(event)
        if not self._gates:
            return []
        freed: list[Freed] = []
        match event:
            case events.TaskChanged(key=key, status=status) if key.job in self._gates:
                for job, gate in self._gates[key.job].items():
                    if tasks := gate.update(key.no, is_done=status is TaskStatus.COMPLETED):
                        freed.append((job, tasks))
            case events.JobChanged(job=job) if (
                event.refresh_tasks or job.tally.done == job.tally.total
            ):
                freed = self._forget(job.id)
            case events.JobRemoved(job=job_id):
                freed = self._forget(job_id)
            case _:
                pass
        if freed:
            self._wake_ups.wake(WORK_AVAILABLE)
        return freed

    def _forget(self, job: JobId) -> list[Freed]:
        """Forget what a job awaits and what awaits it, as its tasks or dependencies changed."""
        opened = [*self._gates.pop(job, ())]
        opened += [job for gates in self._gates.values() if gates.pop(job, None) is not None]
        return [(one, None) for one in opened]
