"""Run the manager while this node is the leader, with its regular tasks for the cluster."""

import asyncio
import logging
from contextlib import suppress
from pathlib import Path
from typing import Protocol

from msgspec import json

from flamenco_p2p import clock
from flamenco_p2p.cluster.membership import Membership
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.decisions import AddTrustedNetwork, AdmitNode, CreateFarm, RaiseLevel
from flamenco_p2p.farm.ids import FarmId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.types import node_id_of
from flamenco_p2p.system.disk import read_json, write_quickly

log = logging.getLogger(__name__)

INHERITED_DELAY_VOTER_S, INHERITED_DELAY_LEARNER_S = 60.0, 300.0

MAINTENANCE_INTERVAL_S = 2.0
ONLINE_S = 5.0
# Members that are away for longer no longer keep the farm's tables from being upgraded.
IGNORE_ABSENT_AFTER_S = 7 * 86_400.0
LEVEL_WAIT_FILE = "level-wait.json"


class ManagerRole(Protocol):
    async def start_managing(self, inherited_wait_s: float) -> None:
        """Manage the farm; assign no tasks of existing jobs for `inherited_wait_s`."""

    def release_inherited_jobs(self) -> None:
        """Assign tasks of existing jobs now, since no other part of a split farm works on them."""

    async def stop_managing(self) -> None: ...

    async def reload(self) -> None:
        """Read everything again, because this node's copy of the farm's data was replaced."""


class LeaderDuties:
    """Runs the manager while this node is the leader, and does the leader's housekeeping.

    That is to give a new farm its id, register members, upgrade the tables to a newer level
    (version), and tell the log's compaction which entries members still need.
    """

    def __init__(self, membership: Membership, cluster_status: ClusterStatus) -> None:
        self._membership, self._replica = membership, membership.replica
        self._cluster_status = cluster_status
        self._status_changed = asyncio.Event()
        self._founding = asyncio.Lock()
        self.maintenance_due = asyncio.Event()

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
        if not self._replica.status.accepts_proposals:
            return
        await manager_role.start_managing(_inherited_jobs_delay_s(status))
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
                    await self._raise_level()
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

    async def _raise_level(self) -> None:
        """Raise the farm's tables to the newest level (version) that all members support.

        Members that are away count, too: an older program could not take part after its return.
        """
        known, now_s = self._membership.farm_level, clock.steady_s()
        voters = {node_id_of(voter) for voter in self._replica.status.voters}
        levels = {self._membership.node: self._membership.level} | {
            node: greeting.feature
            for node, greeting in self._membership.greetings.items()
            # Nodes that are too old for the present tables take no part anyway.
            if greeting.feature >= known
            and now_s - self._membership.last_seen_s.get(node, now_s) < IGNORE_ABSENT_AFTER_S
        }
        level = min(levels.values())
        if level <= known or not voters <= levels.keys() or await self._awaits_unmet_members():
            return
        if await self._replica.may_raise_level():
            await self._replica.propose(RaiseLevel(level=level))
            log.info("the farm is at level %d now", level)

    async def _awaits_unmet_members(self) -> bool:
        """Return whether upgrading the tables must wait for members not met since this node began.

        The wait lasts a week, also across restarts.
        """
        membership = self._membership
        members = membership.nodes.keys() & membership.address_book.nodes()
        if members <= membership.greetings.keys():
            return False
        path = membership.folder / LEVEL_WAIT_FILE
        since_ms = await asyncio.to_thread(_waiting_since_ms, path, membership.level)
        return clock.now_ms() - since_ms < IGNORE_ABSENT_AFTER_S * 1000


def _waiting_since_ms(path: Path, level: int) -> int:
    if since_ms := (read_json(path, dict[int, int]) or {}).get(level):
        return since_ms
    with suppress(OSError):  # If the time cannot be saved, the wait only begins later.
        write_quickly(path, json.encode({level: clock.now_ms()}), private=True)
    return clock.now_ms()


def _inherited_jobs_delay_s(status: e.RaftStatus) -> float:
    """Return how long a cut-off minority of the farm assigns no tasks of existing jobs.

    The other part of the farm may work on these jobs. Without the delay, workstations that an
    access point has cut off from each other would all render the same job. The delay ends early if
    the parts merge, or the missing voters are back.
    """
    if not status.incomplete or not status.missing_voters:
        return 0.0
    return INHERITED_DELAY_VOTER_S if status.forked_by_voter else INHERITED_DELAY_LEARNER_S
