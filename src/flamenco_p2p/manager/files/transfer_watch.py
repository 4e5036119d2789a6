"""Finds the file transfers that jobs wait for, so that job lists need no database read for that.

It runs on every node. The tables tell which results are not delivered. Only the receiving node sees
that a download gets no bytes; the manager passes its reports on to all members.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.farm import events
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.stalls import AwaitedTransfers, LateResults, Purpose, Stall, StalledMachine
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.rules.jobs.scheduling import is_schedulable
from flamenco_p2p.store.reads.files import UndeliveredResults

USUAL_DELIVERY_S: Final = 3.0
REPORT_LASTS_S: Final = 10.0
TASKS_WATCHED: Final = 50  # Only this many tasks with undelivered results are watched in each job.


class _Report(NamedTuple):
    until_s: float
    stalls: Sequence[Stall]


class TransferWatch(ManagerPart):
    """Keeps `LiveState.awaited_transfers` up to date."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._reports: dict[NodeId, _Report] = {}
        # For each job, this holds when this node first saw each task's results undelivered. The
        # inner key is the task and its epoch, which changes with each requeue.
        self._first_seen_s: dict[JobId, dict[tuple[TaskKey, int], float]] = {}
        # The tables are read only after an event, so that an idle node reads nothing.
        self._has_news = True

    def on_tables_replaced(self) -> None:
        self._has_news = True

    def on_event(
        self, event: events.StallsReported | events.ResultsUndelivered | events.JobChanged
    ) -> None:
        if isinstance(event, events.StallsReported):
            self._reports[event.node] = _Report(clock.steady_s() + REPORT_LASTS_S, event.stalls)
        else:
            self._has_news = True

    async def check(self, _now_ms: int) -> None:
        now_s = clock.steady_s()
        self._reports = {node: one for node, one in self._reports.items() if now_s < one.until_s}
        results = await self._all_late_results() if self._has_news or self._first_seen_s else {}
        machines = self._stalled_machines()
        before = self._live_state.awaited_transfers
        self._live_state.awaited_transfers = awaited = {
            job: AwaitedTransfers(tuple(machines.get(job, ())), results.get(job))
            for job in sorted({*machines, *results})
        }
        self._live_state.past_transfers.extend(before.keys() - awaited.keys())
        changed = (job for job in {*before, *awaited} if before.get(job) != awaited.get(job))
        self._bus.publish(events.AwaitedTransfersChanged(job=job) for job in changed)

    def _stalled_machines(self) -> dict[JobId, list[StalledMachine]]:
        """Return, for each job, the machines whose download of its files has stalled.

        Downloads from machines that are off are left out, as `FileAvailability` explains those.
        """
        machines = defaultdict(list)
        for node, stall in self._stalls(Purpose.TASK):
            job = self._live_state.jobs.get(stall.job)
            holders = self._responding().intersection(stall.holders)
            if job is not None and is_schedulable(job) and holders:
                [name] = self._names([node])
                machines[job.id].append(StalledMachine(node, name, self._names(holders)))
        return machines

    async def _all_late_results(self) -> dict[JobId, LateResults]:
        self._has_news = False
        late, watched = {}, set()
        for job_id, receiver in (await self._files.jobs_to_deliver()).items():
            if receiver is None:  # No node receives this job's results; people download them.
                continue
            job = await self._reads.job(job_id)
            if job is None or job.is_deleted:
                continue
            watched.add(job_id)
            page = await self._files.undelivered(TaskKey(job_id, 0), TASKS_WATCHED)
            first = [one for one in page if one.task.job == job_id]
            if self._track_wait(job, first) < USUAL_DELIVERY_S:
                continue
            results = await self._late_results(job, receiver, first)
            # A job without late files is left out: it lacks only slices of a divided image, which
            # are never delivered to people.
            if results.files:
                late[job_id] = results
        self._first_seen_s = {job: self._first_seen_s.get(job, {}) for job in watched}
        return late

    def _track_wait(self, job: Job, undelivered: Sequence[UndeliveredResults]) -> float:
        """Return for how many seconds the oldest of these results has waited, at least."""
        now_s, before = clock.steady_s(), self._first_seen_s.get(job.id, {})
        keys = ((one.task, one.epoch) for one in undelivered)
        seen_s = self._first_seen_s[job.id] = {key: before.get(key, now_s) for key in keys}
        since_end_s = (clock.now_ms() - job.ended_ms) / 1000 if job.ended_ms else 0.0
        return max(since_end_s, now_s - min(seen_s.values(), default=now_s))

    async def _late_results(
        self, job: Job, receiver: NodeId, first: Sequence[UndeliveredResults]
    ) -> LateResults:
        count = await self._files.count_undelivered(job.id)
        responding, holders = self._responding(), set[NodeId]()
        for results in first:
            # No stall is reported for these results, as no download is tried while all their
            # holders are off.
            if responding.isdisjoint(results.holders):
                holders.update(results.holders)
        for node, stall in self._stalls(Purpose.DELIVERY):
            if (node, stall.job) == (receiver, job.id):
                holders.update(stall.holders)
        [name] = self._names([receiver], unknown="the submitting machine")
        return LateResults(
            job_name=job.spec.name,
            is_job_completed=job.status is JobStatus.COMPLETED,
            files=count.files,
            frames=count.frames,
            tasks=count.tasks,
            receiver=receiver,
            receiver_name=name,
            is_receiver_away=receiver not in responding,
            holders=self._names(holders) if receiver in responding else (),
        )

    def _stalls(self, purpose: Purpose) -> Iterator[tuple[NodeId, Stall]]:
        for node in sorted(self._reports):
            yield from ((node, one) for one in self._reports[node].stalls if one.purpose is purpose)

    def _responding(self) -> set[NodeId]:
        return {node.id for node in self._nodes() if node.responds}

    def _names(self, nodes: Iterable[NodeId], unknown: str = "another machine") -> tuple[str, ...]:
        names = {node.id: node.name for node in self._nodes()}
        return tuple(sorted({names.get(node) or unknown for node in nodes}))
