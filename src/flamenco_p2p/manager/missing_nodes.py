"""Tells people whether this machine has no network, and which results wait for missing nodes.

It also says whether this machine can be disconnected while its own jobs are unfinished.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import Contact, NodeView, Unplugging
from flamenco_p2p.farm.events import JobChanged
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.rules.cluster.network_interfaces import select_interfaces, why_unreachable
from flamenco_p2p.rules.files.placement import OwnJob, awaited_machine_note, unplugging
from flamenco_p2p.rules.jobs.awaited_transfers import stalled_delivery_note
from flamenco_p2p.rules.jobs.scheduling import is_schedulable
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.system import networks
from flamenco_p2p.system.background import repeat

CHECK_INTERVAL_S: Final = 2.0
_GONE: Final = (Contact.SILENT, Contact.ENDED, Contact.OTHER_VERSION, Contact.LOCKED_OUT)
_NO_NETWORK: Final = (
    "This machine is not connected to a network, so it cannot reach the others. "
    "Plug in its cable, or join a Wi-Fi network."
)


@dataclass(eq=False)
class MissingNodes:
    _node: NodeId
    _others: Callable[[], Sequence[NodeView]]
    _reads: FarmReads
    _files: FileReads
    _live_state: LiveState
    _host: str  # This node listens on this address.
    problem: str = ""  # This has a line for each node that cannot download its results.
    # This has a note for each missing node that still has to receive results.
    absences: tuple[str, ...] = ()
    unplugging: Unplugging = field(default_factory=Unplugging)
    # These jobs from this machine were rendering at the last check.
    _rendering: Set[JobId] = frozenset()
    _wake: asyncio.Event = field(default_factory=asyncio.Event)

    def why_disconnected(self) -> str:
        return _NO_NETWORK if self._live_state.is_disconnected else ""

    async def run(self) -> None:
        await repeat(self._check, CHECK_INTERVAL_S, "checking for missing nodes", self._wake)

    def on_event(self, event: JobChanged) -> None:
        """Check at once when this machine's job ends, to tell if the machine can be unplugged."""
        if event.job.id in self._rendering and not is_schedulable(event.job):
            self._wake.set()

    def _own_jobs(self) -> list[Job]:
        return [
            job
            for job in self._live_state.jobs.values()
            if is_schedulable(job)
            and job.spec.checkout is not None
            and job.spec.checkout.submitting_node == self._node
        ]

    async def _check(self) -> None:
        others = self._others()
        missing = {node.id: node.name for node in others if node.contact in _GONE}
        is_alone = bool(missing) and not any(node.responds for node in others)
        self._live_state.is_disconnected = is_alone and await self._lacks_network()
        self._note_late_results(missing)
        self.unplugging = await self._unplugging(others) if others else Unplugging()

    async def _unplugging(self, others: Sequence[NodeView]) -> Unplugging:
        state, own = self._live_state, self._own_jobs()
        self._rendering = {job.id for job in own}
        holders = await self._files.holders_of_inputs([job.id for job in own]) if own else {}
        at_work = state.at_work(clock.now_ms())

        def nodes_at(job: JobId) -> set[NodeId | None]:
            return {state.workers[one].node for one in at_work.get(job, ()) if one in state.workers}

        unfinished = [OwnJob(self._title(job), holders[job.id], nodes_at(job.id)) for job in own]
        return unplugging(unfinished, await self._stopped_but_undelivered(), others)

    async def _stopped_but_undelivered(self) -> list[str]:
        """Return the titles of this machine's stopped jobs that have results only elsewhere."""
        stalled = {job for job, late in self._live_state.late_results().items() if late.holders}
        return [
            self._title(job)
            for job_id, node in (await self._files.jobs_to_deliver()).items()
            if node == self._node and job_id not in stalled
            if (job := await self._reads.job(job_id)) and not job.is_deleted
            if not is_schedulable(job) and await self._files.awaited_results(job_id, most=1)
            if any(
                one.task.job == job_id and one.holders and self._node not in one.holders
                for one in await self._files.undelivered(TaskKey(job_id, 0))
            )
        ]

    async def _lacks_network(self) -> bool:
        # This node listens only locally, so its whole farm is on this machine.
        if why_unreachable(self._host):
            return False
        try:
            found = await asyncio.to_thread(networks.interfaces)
        except OSError:
            return False
        return all(one.loopback for one in select_interfaces(found, self._host))

    def _title(self, job: Job) -> str:
        return self._live_state.title(job.id, job.spec.name)

    def _note_late_results(self, missing: Mapping[NodeId, str]) -> None:
        """Update the notes on results whose receiving machine is away or cannot download them."""
        away = defaultdict[str, dict[JobId, str]](dict)
        stalled = defaultdict[tuple[str, tuple[str, ...]], list[str]](list)
        for job, late in self._live_state.late_results().items():
            title = self._live_state.title(job, late.job_name)
            if late.receiver in missing:
                away[missing[late.receiver]][job] = title
            elif late.holders:
                stalled[late.receiver_name, late.holders].append(title)
        self.absences = tuple(awaited_machine_note(name, titles) for name, titles in away.items())
        self.problem = "\n".join(
            stalled_delivery_note(titles, *machines) for machines, titles in stalled.items()
        )
