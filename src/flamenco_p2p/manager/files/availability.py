"""Which workers can get the transferred files of a job: where these are, and which nodes are up.

Nodes report which files they have. A job without any report counts as available. A worker that
returned a task, for instance because its disk is full, gets other work for a while.
"""

from __future__ import annotations

import logging
from collections.abc import Collection
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.farm.events import FileLocationChanged, JobRemoved
from flamenco_p2p.farm.files import ReplicaState
from flamenco_p2p.farm.ids import JobId, NodeId, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE

log = logging.getLogger(__name__)

CHECK_INTERVAL_S: Final = 2.0
FIRST_BACKOFF_S: Final = 15.0
MAX_BACKOFF_S: Final = 600.0


class _Declined(NamedTuple):
    """A worker that returned a task of a job gets none of it until then. `why`: its message."""

    until_s: float
    backoff_s: float
    why: str


class FileAvailability(ManagerPart):
    """Runs on every node, by `run`."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._locations: dict[JobId, set[NodeId]] = {}
        self._names: dict[NodeId, str] = {}
        self._up: frozenset[NodeId] = frozenset()
        self._down_s: dict[NodeId, float] = {}  # since when, as far as this node knows
        self._up_s: dict[NodeId, float] = {}
        self._declined: dict[tuple[JobId, WorkerId], _Declined] = {}
        self._checked_s = 0.0

    async def load(self) -> None:
        """Load the present state. No events may arrive meanwhile."""
        self._locations = {}
        for job, node, how in await self._files.input_locations():
            self._locations.setdefault(job, set()).update({node} if how else ())

    def on_event(self, event: FileLocationChanged | JobRemoved) -> None:
        """Update from an event."""
        match event:
            case FileLocationChanged(job=job, node=node, how=ReplicaState.GONE):
                self._locations.setdefault(job, set()).discard(node)
            case FileLocationChanged(job=job, node=node):
                self._locations.setdefault(job, set()).add(node)
                self._wake_ups.wake(WORK_AVAILABLE)
            case JobRemoved(job=job):
                self._locations.pop(job, None)
                self.forget_declines(job)

    async def run(self) -> None:
        """Check the nodes until cancelled; wake waiting workers when one has come up."""
        while True:
            try:
                if self.check_nodes(clock.steady_s()):
                    self._wake_ups.wake(WORK_AVAILABLE)
            except Exception:  # the last known state stays in use
                log.exception("checking which nodes are up failed")
            await clock.aligned_sleep(CHECK_INTERVAL_S)

    def check_nodes(self, now_s: float) -> bool:
        """Update which nodes are up; return whether a worker may get work it could not before."""
        nodes = self._nodes()
        before, self._up = self._up, frozenset(node.id for node in nodes if node.online)
        self._names.update({node.id: node.name for node in nodes if not node.temporary})
        self._up_s = {node: since_s for node, since_s in self._up_s.items() if node in self._up}
        self._track_uptimes({node.id for node in nodes}, now_s)
        since_s, self._checked_s = self._checked_s, now_s
        if not self._up <= before:
            self._declined.clear()  # a node that is back may have the missing files
            return True
        return any(since_s < entry.until_s <= now_s for entry in self._declined.values())

    def _track_uptimes(self, nodes: Collection[NodeId], now_s: float) -> None:
        for node in nodes:
            if node in self._up:
                self._down_s.pop(node, None)
                self._up_s.setdefault(node, now_s)
            else:
                self._up_s.pop(node, None)
                self._down_s.setdefault(node, now_s)

    def reset_timeouts(self) -> None:
        """Restart all timeouts."""
        self._down_s.clear()
        self._up_s.clear()
        self._declined.clear()

    def record_decline(
        self, job: Job, worker: WorkerId, why: str, *, is_growing: bool = True
    ) -> None:
        """Give a worker no tasks of a job for a while, since it returned one.

        `is_growing`: longer each time.
        """
        before = self._declined.get((job.id, worker)) if is_growing else None
        pause_s = FIRST_BACKOFF_S if before is None else min(2 * before.backoff_s, MAX_BACKOFF_S)
        self._declined[job.id, worker] = _Declined(clock.steady_s() + pause_s, pause_s, why)

    def forget_declines(self, job: JobId) -> None:
        """Let all workers have tasks of a job again, since the reason for returning one is gone."""
        self._declined = {key: entry for key, entry in self._declined.items() if key[0] != job}

    # --- queries

    def any_up(self, nodes: Collection[NodeId]) -> bool:
        """Return whether one of these nodes is up."""
        return not self._up.isdisjoint(nodes)

    def all_down_for(self, nodes: Collection[NodeId], for_s: float, now_s: float) -> bool:
        """Return whether all these nodes have been down for so long; True if there are none."""
        self._track_uptimes(nodes, now_s)  # `check_nodes` leaves out former members
        return all(now_s - self._down_s.get(node, now_s) >= for_s for node in nodes)

    def is_up_for(self, node: NodeId, for_s: float, now_s: float) -> bool:
        """Return whether a node has been up for so long."""
        return now_s - self._up_s.get(node, now_s) >= for_s

    def can_access_files(self, job: Job, worker: Worker) -> bool:
        """Return whether a worker can get a job's files, and has not returned a task lately."""
        declined = self._declined.get((job.id, worker.id))
        if declined is not None and clock.steady_s() < declined.until_s:
            return False
        if job.spec.checkout is None:
            return True
        locations = self._locations.get(job.id)
        return locations is None or worker.node in locations or self.any_up(locations)

    def declined_by(self, job: Job) -> dict[WorkerId, str]:
        """Return the workers that get no tasks of a job for now, with their reasons."""
        now_s = clock.steady_s()
        return {
            worker: declined.why
            for (of, worker), declined in self._declined.items()
            if of == job.id and now_s < declined.until_s
        }

    def unavailable_reason(self, job: Job) -> str:
        """Return why no worker can get the files of a job; "" if one can."""
        locations = self._locations.get(job.id)
        if job.spec.checkout is None or locations is None or self.any_up(locations):
            return ""
        if not locations:
            return "No machine has its files any more. Submit the job again."
        known = [f"“{self._names[node]}”" for node in sorted(locations) if node in self._names]
        names = join_names(known) if known else "the machines that have them"
        return f"Its files are unavailable: {names} cannot be reached."
