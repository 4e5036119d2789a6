"""Run the manager while this node is the leader, with its regular tasks for the cluster."""

import asyncio
import logging
from collections.abc import Callable, Container
from contextlib import suppress
from typing import Protocol

from flamenco_p2p import clock
from flamenco_p2p.cluster.membership import Membership
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.decisions import AcceptFarmMerge, AddTrustedNetwork, AdmitNode, CreateFarm
from flamenco_p2p.farm.ids import FarmId, NodeId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.types import node_id_of

log = logging.getLogger(__name__)

INHERITED_DELAY_VOTER_S, INHERITED_DELAY_LEARNER_S = 60.0, 300.0

MAINTENANCE_INTERVAL_S = 2.0
ONLINE_S = 5.0


class ManagerRole(Protocol):
    async def start_managing(
        self, inherited_wait_s: float, waits_longer: Callable[[], bool]
    ) -> None:
        """Manage the farm; assign no tasks of existing jobs for a while."""

    def release_inherited_jobs(self) -> None:
        """Assign tasks of existing jobs now, since no other part of a split farm works on them."""

    async def stop_managing(self) -> None: ...

    async def reload(self) -> None:
        """Read everything again, because this node's copy of the farm's data was replaced."""


class LeaderDuties:
    """Runs the manager while this node is the leader, and does the leader's housekeeping.

    That is to give a new farm its id, register members, and tell the log's compaction which entries
    members still need.
    """

    def __init__(self, membership: Membership, cluster_status: ClusterStatus) -> None:
        self._membership, self._replica = membership, membership.replica
        self._cluster_status = cluster_status
        self._status_changed = asyncio.Event()
        self._founding = asyncio.Lock()
        self.maintenance_due = asyncio.Event()
        # While this is true, another part of the farm evidently still renders the existing jobs.
        self.holds_inherited_jobs: Callable[[], bool] = lambda: False

    def notify_status(self) -> None:
        self.maintenance_due.set()
        self._status_changed.set()

    async def run_manager(self, manager_role: ManagerRole) -> None:
        while True:
            await self._status_changed.wait()
            self._status_changed.clear()
            status = self._replica.status
            if status.accepts_proposals and not self._cluster_status.is_manager:
                await self._start(manager_role, status)
            elif self._cluster_status.is_manager and not status.missing_voters:
                manager_role.release_inherited_jobs()
            if status.role is not e.MemberRole.LEADER and self._cluster_status.is_manager:
                self._cluster_status.is_manager = False
                await manager_role.stop_managing()
                self._cluster_status.notify_changed()
                log.info("another node manages the farm now")

    async def _start(self, manager_role: ManagerRole, status: e.RaftStatus) -> None:
        """Start the manager once all committed entries are applied, if this node still leads."""
        if not await self._replica.wait_caught_up():
            return
        with suppress(FarmError):  # The loop in `run` tries again later.
            await self._found_farm()
            await self._adopt_farm_of_other_version()
        if not self._replica.status.accepts_proposals:
            return
        await manager_role.start_managing(
            inherited_jobs_delay_s(status, self._membership.other_versions()),
            self.holds_inherited_jobs,
        )
        self._cluster_status.is_manager = True
        self._cluster_status.notify_changed()
        log.info("this node manages the farm now")

    async def run(self) -> None:
        while True:
            await clock.aligned_wait(self.maintenance_due, MAINTENANCE_INTERVAL_S)
            self.maintenance_due.clear()
            if self._replica.status.accepts_proposals:
                try:
                    await self._found_farm()
                    await self._register_members()
                    await self._adopt_farm_of_other_version()
                except FarmError as error:
                    log.info("%s", error)
                needed = [m.match_index for m in self._replica.members() if m.silence_s < ONLINE_S]
                self._replica.compaction.keep_from = min(needed, default=0)

    async def _found_farm(self) -> None:
        """Give a new farm its permanent id and its trusted networks. Raises `FarmError`."""
        async with self._founding:  # `run` and the manager's start may both get here.
            if self._membership.farms:
                return
            network_ids = await self._membership.networks.for_new_farm()
            farm = FarmId(clock.fresh_request_id())
            await self._replica.propose(CreateFarm(farm=farm, name=self._membership.config.farm))
            for network_id in sorted(network_ids):
                await self._replica.propose(AddTrustedNetwork(fingerprint=network_id))

    async def _register_members(self) -> None:
        membership = self._membership
        staying = (node_id_of(one.member_id) for one in self._replica.members() if not one.leaving)
        greetings = {membership.node: membership.greeting()} | {
            one.node: one
            for one in filter(None, map(membership.greetings.get, staying))
            if not one.temporary and membership.lock.connector.admits(one.public_key)
            if not membership.stays_removed(one.node)
        }
        for node, one in greetings.items():
            if membership.nodes.get(node) != (one.name, one.public_key):
                admission = AdmitNode(node=node, name=one.name, public_key=one.public_key)
                await self._replica.propose(admission)

    async def _adopt_farm_of_other_version(self) -> None:
        """Let an unused farm count as a part of one that it would join, but for its version.

        Otherwise the first job or update here would make the two strangers to each other.
        """
        membership = self._membership
        for node in membership.other_versions():
            other = membership.greetings[node]
            is_used = other.farms and not (other.virgin or other.guest)
            if is_used and membership.greeting().virgin and other.farms[0] not in membership.farms:
                await self._replica.propose(AcceptFarmMerge(farm=other.farms[0], name=other.farm))


def inherited_jobs_delay_s(status: e.RaftStatus, other_versions: Container[NodeId]) -> float:
    """Return how long a cut-off minority of the farm assigns no tasks of existing jobs.

    The other part of the farm may work on these jobs. Without the delay, workstations that an
    access point has cut off from each other would all render the same job. The delay ends early if
    the parts merge, or the missing voters are back.
    """
    if any(node_id_of(voter) in other_versions for voter in status.missing_voters):
        return INHERITED_DELAY_LEARNER_S  # They evidently go on, and a person will update them.
    if not status.incomplete or not status.missing_voters:
        return 0.0
    return INHERITED_DELAY_VOTER_S if status.forked_by_voter else INHERITED_DELAY_LEARNER_S
