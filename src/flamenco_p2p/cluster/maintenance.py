"""Regular tasks of the manager for the farm itself: its id, its members, its level and its log."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable

from flamenco_p2p import clock
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.membership.identity import NodeIdentity
from flamenco_p2p.cluster.membership.membership import Membership
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.farm.decisions import AddTrustedNetwork, AdmitNode, CreateFarm, RaiseLevel
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.ids import FarmId
from flamenco_p2p.raft.types import node_id_of

log = logging.getLogger(__name__)

INTERVAL_S = 2.0
ONLINE_S = 5.0
IGNORE_ABSENT_AFTER_S = 7 * 86_400.0  # members away for longer are not waited for


class ClusterMaintenance:
    """Runs these tasks every two seconds while this node manages the farm."""

    def __init__(self, identity: NodeIdentity, replica: Replica, membership: Membership) -> None:
        self._identity = identity
        self._replica = replica
        self._membership = membership
        self._lines = lines_of(identity.node)
        self._wake = asyncio.Event()
        self._founding = asyncio.Lock()
        self.may_raise_level: Callable[[], Awaitable[bool]] | None = None

    def wake(self) -> None:
        """Run the tasks soon."""
        self._wake.set()

    async def run(self) -> None:
        """Run the tasks while this node manages, until cancelled."""
        while True:
            await clock.aligned_wait(self._wake, INTERVAL_S)
            self._wake.clear()
            if self._replica.status.accepts_proposals:
                try:
                    await self.found_farm()
                    await self._register_members()
                    await self._raise_level()
                except FarmError as error:
                    log.info("%s", error)
                self._replica.compaction.keep_from = self._oldest_needed_index()

    async def found_farm(self) -> None:
        """Give a new farm its permanent id and its trusted networks. Raises `FarmError`."""
        async with self._founding:  # the manager asks for this, too, when it starts
            if self._membership.farm_info.farms:
                return
            nearby = await self._membership.refresh_networks()
            farm = FarmId(clock.fresh_request_id())
            await self._replica.propose(CreateFarm(farm=farm, name=self._identity.farm_name))
            for fingerprint in sorted(nearby.fingerprints()):
                await self._replica.propose(AddTrustedNetwork(fingerprint=fingerprint))

    async def _register_members(self) -> None:
        identities = {self._identity.node: (self._identity.name, self._identity.public_key)}
        for member in self._replica.members():
            greeting = self._membership.greetings.get(node_id_of(member.member_id))
            if (
                greeting is not None
                and not (member.leaving or greeting.temporary)
                and self._lines.admits(greeting.public_key)
            ):
                identities[greeting.node] = (greeting.name, greeting.public_key)
        for node, (name, key) in identities.items():
            if self._membership.farm_info.nodes.get(node) != (name, key):
                await self._replica.propose(AdmitNode(node=node, name=name, public_key=key))

    async def _raise_level(self) -> None:
        """Raise the farm's tables to the newest level that all members support.

        Members that are away count, too, if they were seen since this node started: an older
        program could not take part any more.
        """
        known, now_s = self._membership.farm_info.level, clock.steady_s()
        voters = {node_id_of(voter) for voter in self._replica.status.voters}
        levels = {self._identity.node: self._membership.level} | {
            node: greeting.feature
            for node, greeting in self._membership.greetings.items()
            if greeting.feature >= known  # older ones take no part already
            and now_s - self._membership.last_seen_s.get(node, now_s) < IGNORE_ABSENT_AFTER_S
        }
        level = min(levels.values())
        if level > known and voters <= levels.keys():
            if self.may_raise_level is not None and not await self.may_raise_level():
                return
            await self._replica.propose(RaiseLevel(level=level))
            log.info("the farm is at level %d now", level)

    def _oldest_needed_index(self) -> int:
        """Return the index of the first log entry that a connected member still needs."""
        matches = [m.match_index for m in self._replica.members() if m.silence_s < ONLINE_S]
        return min(matches, default=0)
