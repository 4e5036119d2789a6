"""A member's regular tasks, and leaving the farm for good or for a sleep."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress

from flamenco_p2p import clock
from flamenco_p2p.cluster.membership import Membership
from flamenco_p2p.cluster.persistence.recovery import LEFT_FARM_MARK
from flamenco_p2p.common.errors import FarmError, NodeRestarting, TemporarilyUnavailable
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.types import NEVER_VOTES, node_id_of
from flamenco_p2p.rules.cluster.members import MachineTraits, voter_weight
from flamenco_p2p.system import networks, power
from flamenco_p2p.system.hardware import machine_facts
from flamenco_p2p.system.interface_cache import InterfaceCache

log = logging.getLogger(__name__)

HEALTH_INTERVAL_S = 2.0
# Networks, disk and power supply seldom change, so they are read only once for this many reports of
# the node's health.
ROUNDS_PER_REFRESH = 5
FULL_MESH_BELOW_NODES = 32
LATE_LOOP_S = 0.2
TEMPORARY_NEIGHBOURS = 8

LEAVE_TIMEOUT_S = 2.0
SLEEP_LEAVE_TIMEOUT_S = 4.0
# A busy farm may need an election first. A client waits 20 s for the whole request.
FINAL_LEAVE_TIMEOUT_S = 10.0
SHUTDOWN_CANCELLED_AFTER_S = 60.0


class Upkeep:
    """Keeps the consensus core and the transport up to date with this node's situation."""

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._replica, self._transport = membership.replica, membership.transport
        self._machine = MachineTraits()

    async def run(self) -> None:
        membership = self._membership
        with InterfaceCache(self._look_at_machine) as machine:
            while True:
                with suppress(OSError):  # After an error, the last known values stay.
                    await membership.networks.look()
                    # The machine's disk and power supply only matter for choosing voters. So they
                    # are read again only while other nodes are connected.
                    if self._transport.connected():
                        machine.forget()
                    membership.cards, self._machine = await machine.get()
                membership.forget_temporary_nodes()
                for _ in range(ROUNDS_PER_REFRESH):
                    self.report_health()
                    self.choose_connections()
                    if membership.other_versions():  # Only greetings tell them of this farm.
                        self._transport.greet_again()
                    await clock.aligned_sleep(HEALTH_INTERVAL_S)

    def _look_at_machine(self) -> tuple[tuple[NetworkCard, ...], MachineTraits]:
        """Read the network cards and the traits of this machine. Blocks; raises `OSError`."""
        membership = self._membership
        cards = power.own_cards(membership.config.host)
        return cards, machine_facts(membership.folder, networks.interfaces())

    def report_health(self) -> None:
        membership, replica, machine = self._membership, self._replica, self._machine
        never_votes = membership.never_votes(membership.node) or replica.way_back.is_open
        others = {*map(node_id_of, replica.status.voters)} - {membership.node}
        others_are_gone = bool(others) and all(map(membership.refuses_connections, others))
        peers, outside = self._transport.peers.best_connections(), self._transport.relay.outside
        near = [p for p in peers if p.node not in outside and not membership.is_temporary(p.node)]
        dialled_by = [peer.peer_can_dial for peer in near]
        health = e.Health(
            weight=NEVER_VOTES if never_votes else voter_weight(machine, dialled_by),
            wired=bool(machine.wired),
            slow_disk=replica.disk_is_slow,
            slow_event_loop=replica.ticker.event_loop_delay_s > LATE_LOOP_S,
            fast_failover=machine.wired is not False or others_are_gone,
            rtt_s=max((peer.rtt_s or 0.0 for peer in near), default=0.0),
            isolated=not peers,
        )
        replica.step(health)

    def choose_connections(self) -> None:
        """Tell the transport which nodes to stay connected with.

        A small farm connects all nodes; in a large one, most members need only voters and leader.
        """
        status, membership = self._replica.status, self._membership
        # The address book may contain temporary nodes that discovery has found. A member does not
        # count them for the farm's size.
        known = membership.address_book.nodes()
        ignored = 0 if membership.config.temporary else sum(map(membership.is_temporary, known))
        needs_all = status.role in (e.MemberRole.LEADER, e.MemberRole.NON_MEMBER)
        if len(known) - ignored < FULL_MESH_BELOW_NODES or status.leader is None or needs_all:
            wanted = None
        elif membership.config.temporary:
            # A temporary node stays connected with all members, as any of them may have to fetch
            # its results.
            alike = sorted(filter(membership.is_temporary, self._transport.connected()))
            wanted = frozenset((*membership.nodes, status.leader, *alike[:TEMPORARY_NEIGHBOURS]))
        else:
            wanted = frozenset((*map(node_id_of, status.voters), status.leader))
        self._transport.set_wanted_peers(wanted)
        self._transport.set_urgent(urgent=status.leader is None)


class Departure:
    """Lets this node leave the farm. `fail` restarts the node with the given reason."""

    def __init__(self, membership: Membership, fail: Callable[[FarmError], None]) -> None:
        self._membership, self._replica = membership, membership.replica
        self._fail = fail
        self._status_changed = asyncio.Event()

    def notify_status(self) -> None:
        self._status_changed.set()

    async def leave(self, within_s: float) -> None:
        """Hand over this node's roles, so that the others do not wait for it."""
        if not self._membership.transport.connected():
            return
        self._replica.step(e.LeaveRequested())
        with suppress(TimeoutError):
            async with asyncio.timeout(within_s):
                while not self._replica.status.has_left:
                    self._status_changed.clear()
                    await self._status_changed.wait()

    def cancel_leave(self) -> None:
        self._replica.step(e.LeaveCancelled())

    async def leave_farm(self, say_goodbye: Callable[[], Awaitable[None]]) -> None:
        """Leave the farm for good and restart as a new farm; the old data goes to quarantine.

        `say_goodbye` tells the other nodes that this node does not come back. It joins the old farm
        again only if a person asks for that (--join). Raises `TemporarilyUnavailable` if only this
        node has some changes, and no other node can take them over now; the node then stays.
        """
        alone = len(self._membership.nodes) <= 1
        try:
            await self.leave(FINAL_LEAVE_TIMEOUT_S)
            if not alone and not self._replica.status.has_left:
                raise TemporarilyUnavailable(
                    "Some changes may be only on this machine, and the others cannot be reached.",
                    remedy="Turn them on, then try again; or “Remove” those that no longer "
                    "exist, on the page or with `flamenco-p2p forget NAME`.",
                )
            await asyncio.to_thread(self._membership.record_farm_left)
            await asyncio.to_thread((self._membership.folder / LEFT_FARM_MARK).touch)
            if not alone:
                await say_goodbye()
        except BaseException:
            self.cancel_leave()
            raise
        self._fail(
            NodeRestarting("This node has left the farm.", remedy="It is now a farm of its own.")
        )

    async def hand_over(self) -> None:
        """Let another node manage the farm; stay a member."""
        await self.leave(LEAVE_TIMEOUT_S)
        self.cancel_leave()

    async def before_sleep(self) -> None:
        log.info("this machine is about to sleep: the farm goes on without it")
        await self.leave(SLEEP_LEAVE_TIMEOUT_S)

    async def after_sleep(self, slept_s: float) -> None:
        log.info("awake again after %.0f s", slept_s)
        self.cancel_leave()
        self._membership.transport.retry_rejected()

    async def before_shutdown(self) -> None:
        """Hand over this node's roles before a shutdown; take part again if that is cancelled."""
        await self.leave(LEAVE_TIMEOUT_S)
        asyncio.get_running_loop().call_later(SHUTDOWN_CANCELLED_AFTER_S, self.cancel_leave)
