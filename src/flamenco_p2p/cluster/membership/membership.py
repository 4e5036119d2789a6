"""Membership: which nodes to accept, whom to stay connected with, and how fit this node is."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from msgspec import Struct, field, structs

from flamenco_p2p import __version__, clock, networks
from flamenco_p2p.cluster.discovery.address_book import AddressBook
from flamenco_p2p.cluster.membership.affiliation import FarmAffiliation
from flamenco_p2p.cluster.membership.power_events import machine_facts
from flamenco_p2p.cluster.network import wake_on_lan
from flamenco_p2p.cluster.network.peers import PeerInfo
from flamenco_p2p.cluster.network.transport import Transport
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.config import DEFAULT_FARM_NAME
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.decisions import is_removed
from flamenco_p2p.farm.events import (
    FarmIdAdded,
    LevelRaised,
    NodeChanged,
    TrustedNetworkAdded,
)
from flamenco_p2p.farm.ids import FarmId, NodeId, format_id
from flamenco_p2p.networks import NearbyNetworks
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.types import NEVER_VOTES, node_id_of
from flamenco_p2p.rules.cluster.join_policy import (
    FarmIdentityCard,
    FarmRelation,
    is_trusted_network,
    relation_between,
)
from flamenco_p2p.rules.cluster.voter_weight import MachineTraits, voter_weight
from flamenco_p2p.store.database import FAIR_FAILURES, newest_level
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.wire.cluster.announcements import DiscoveredNode
from flamenco_p2p.wire.cluster.peer_protocol import MAX_CARDS, Address, Greeting

log = logging.getLogger(__name__)

HEALTH_INTERVAL_S = 2.0
ROUNDS_PER_LOOK = 5  # networks, disk and power supply change seldom
FULL_MESH_BELOW_NODES = 32
LATE_LOOP_S = 0.2
REFUSAL_VALID_S = 5.0
TEMPORARY_KEPT_S = 10.0  # longer than a handshake
TEMPORARY_NEIGHBOURS = 8


class FarmInfo(Struct):
    """The farm as its tables describe it. `farms`: oldest first, as ids contain the time."""

    farms: dict[FarmId, str] = field(default_factory=dict)
    nodes: dict[NodeId, tuple[str, bytes]] = field(default_factory=dict)
    trusted_networks: set[str] = field(default_factory=set)
    level: int = 0


class NodeIdentity(Struct, frozen=True):
    """This node's identity.

    `joins_named_nodes`: a person named other nodes to join. `returns`: just now, so that this also
    counts for a farm that it has left. `founds_farm`: it has to have a farm of its own, whoever
    finds it. `copied_from`: the node whose data folder this one has a copy of. `temporary`: it
    never votes, and is forgotten when it has left.
    """

    node: NodeId
    name: str
    farm_name: str
    public_key: bytes
    joins_named_nodes: bool
    returns: bool = False
    founds_farm: bool = False
    copied_from: NodeId | None = None
    temporary: bool = False


class ForeignNode(Struct, frozen=True):
    """A node of another farm, and when it was met (steady seconds)."""

    greeting: Greeting
    url: str
    seen_s: float


class Membership:
    """What this node knows about the others, apart from consensus."""

    def __init__(
        self,
        identity: NodeIdentity,
        *,
        replica: Replica,
        reads: FarmReads,
        address_book: AddressBook,
        folder: Path,
        port: Callable[[], int],
        host: str,
    ) -> None:
        self._identity = identity
        self._host = host
        self._folder = folder
        self._replica = replica
        self._reads = reads
        self._address_book = address_book
        self._port = port
        self._refused: dict[NodeId, float] = {}
        self._networks = NearbyNetworks(())
        self._cards: tuple[NetworkCard, ...] = ()
        self._machine = MachineTraits()
        self._affiliation = FarmAffiliation(folder)
        self._requested_farm = ""  # the name of the farm that a person told this node to join
        self._locked_name = ""
        self._warned_of: set[NodeId] = set()
        self.level = 0  # the newest one that this program supports
        self.farm_info = FarmInfo()
        self.greetings: dict[NodeId, Greeting] = {}
        self.last_seen_s: dict[NodeId, float] = {}  # when absent nodes were last connected
        self.foreign_nodes: dict[NodeId, ForeignNode] = {}
        self.locked_farms: set[FarmId] = set()  # others that were open when they were met
        self.incompatible_nodes: dict[
            NodeId, ForeignNode
        ] = {}  # their versions cannot talk to this one
        self._invited_by: frozenset[FarmId] = frozenset()
        self.is_outside = False  # of a locked farm's network
        self.transport: Transport
        self.allows_caller: Callable[[str], bool] = lambda _: False  # by the farm's settings

    # --- the farm's identity

    async def load(self) -> None:
        """Read the farm's identity from the tables, and this machine's network cards."""
        self._cards = await asyncio.to_thread(wake_on_lan.own_cards, self._host)
        farms, nodes, trusted_networks = await self._reads.identity()
        self.farm_info = FarmInfo(
            dict(sorted(farms)),
            {node: (name, key) for node, name, key in nodes if not is_removed(key)},
            set(trusted_networks),
        )
        removed = {node for node, _, key in nodes if is_removed(key)}
        self._address_book.forget_absent(self.farm_info.nodes.keys(), removed)
        self.farm_info.level = await self._reads.level()
        self.level = await asyncio.to_thread(newest_level)
        await asyncio.to_thread(self._affiliation.load)
        self._report_farm_identity()
        self.transport.retry_rejected()  # they may belong to this farm now

    def record_farm_left(self) -> None:
        """Remember, over restarts, not to join this farm again unless asked. Blocks."""
        self._affiliation.record_farm_left(self.farm_info.farms.keys())

    def _farms(self) -> tuple[FarmId, ...]:
        """Return the ids of this node's farm, also of one whose data it has lost."""
        lost = self._affiliation.farms_to_rejoin(self.farm_info.farms.keys())
        return (*self.farm_info.farms, *sorted(lost | self._invited_by - {*self.farm_info.farms}))

    def set_invited_by(self, farms: frozenset[FarmId]) -> None:
        """Count as a part of the locked farm that has admitted this node."""
        if farms != self._invited_by:
            self._invited_by = farms
            self._report_farm_identity()

    def keep_name(self, name: str) -> None:
        """Use the name that the farm had when it was locked, unless it is ""."""
        if name != self._locked_name:
            self._locked_name = name
            self._report_farm_identity()

    def would_join(self, node: NodeId, address: str) -> bool:
        """Return whether this node would connect with another one, if that farm were open."""
        return node in self.farm_info.nodes or (
            _farm_card(self.greeting()).may_change_farm
            and not self._identity.founds_farm
            and not self._affiliation.farms_to_avoid(self.farm_info.farms.keys())
            and is_trusted_network(
                self._networks.fingerprint_for(address), self._trusted_networks()
            )
        )

    def on_event(
        self, event: FarmIdAdded | NodeChanged | TrustedNetworkAdded | LevelRaised
    ) -> None:
        """Update the farm's identity."""
        match event:
            case FarmIdAdded(farm=farm, name=name):
                self.farm_info.farms = dict(sorted({**self.farm_info.farms, farm: name}.items()))
                self._report_farm_identity()
                self.transport.retry_rejected()  # they may belong to this farm now
            case NodeChanged(node=node, public_key=key) if is_removed(key):
                self.farm_info.nodes.pop(node, None)
                self._address_book.forget(node)
            case NodeChanged(node=node, name=name, public_key=key):
                self.farm_info.nodes[node] = (name, key)
            case TrustedNetworkAdded(fingerprint=fingerprint):
                self.farm_info.trusted_networks.add(fingerprint)
            case LevelRaised(level=level):
                self.farm_info.level = level

    def _report_farm_identity(self) -> None:
        self._replica.step(e.FarmIdentity(tuple(sorted(self._farms())), self.farm_name))

    @property
    def farm_name(self) -> str:
        """The farm's name; a new farm gets the one from this node's settings."""
        if self._locked_name:
            return self._locked_name
        if self._requested_farm and self._replica.unused:
            return self._requested_farm
        return next(iter(self.farm_info.farms.values()), self._identity.farm_name)

    # --- greetings

    def greeting(self) -> Greeting:
        """Return the greeting that this node sends to others."""
        return Greeting(
            node=self._identity.node,
            name=self._identity.name,
            version=__version__,
            farm=self.farm_name,
            farms=self._farms(),
            virgin=self._replica.unused and not self._identity.founds_farm,
            guest=self._replica.status.role is e.MemberRole.NON_MEMBER,
            port=self._port(),
            feature=self.level,
            public_key=self._identity.public_key,
            cards=self._cards[:MAX_CARDS],
            copied_from=self._identity.copied_from,
            temporary=self._identity.temporary,
        )

    def rejection_reason(self, greeting: Greeting, address: str) -> str | None:
        """Return why a node is rejected; None if it is accepted."""
        avoided = self._affiliation.farms_to_avoid(self.farm_info.farms.keys())
        if not self._identity.returns and (avoided - self._invited_by) & set(greeting.farms):
            return "This node has left that farm."
        is_trusted = is_trusted_network(
            self._networks.fingerprint_for(address), self._trusted_networks()
        ) or (greeting.temporary and self.allows_caller(address))  # it has no farm to accept
        ours, theirs = _farm_card(self.greeting()), _farm_card(greeting)
        if self._identity.founds_farm and not ours.farms:  # it will have one in a moment
            ours = structs.replace(ours, farms=frozenset({self._identity.node}))
        if relation_between(
            ours,
            theirs,
            on_trusted_network=is_trusted,
            requested_by_person=self._identity.joins_named_nodes and ours.may_change_farm,
        ) is (FarmRelation.FOREIGN):
            return f"This is another farm, “{self.farm_name}”."
        self.greetings[greeting.node] = greeting
        if greeting.temporary:
            self.last_seen_s[greeting.node] = clock.steady_s()  # the handshake may still fail
        self.foreign_nodes.pop(greeting.node, None)
        return None

    def is_temporary(self, node: NodeId) -> bool:
        """Return whether a node is temporary, as far as this one has met it lately."""
        if node == self._identity.node:
            return self._identity.temporary
        return node in self.greetings and self.greetings[node].temporary

    def can_merge_into(self, node: NodeId) -> bool:
        """Return whether a node's program can read the rows that this node would bring."""
        theirs = self.greetings.get(node)
        if self._identity.temporary and theirs is not None and theirs.feature < FAIR_FAILURES:
            return False  # an older leader would make it a voter
        return theirs is None or theirs.feature >= self.farm_info.level or self._replica.unused

    def _trusted_networks(self) -> frozenset[str]:
        """Return where new nodes may join; a node without a farm trusts its present networks."""
        return frozenset(self.farm_info.trusted_networks) or self._networks.fingerprints()

    # --- events of the transport

    def on_peer(self, peer: PeerInfo, *, up: bool) -> None:
        """Record where a node was reached, or since when it is away."""
        if not up:
            self.last_seen_s[peer.node] = clock.steady_s()
            if self.is_temporary(peer.node):
                self._address_book.forget(peer.node)
        else:
            self.last_seen_s.pop(peer.node, None)
            self._refused.pop(peer.node, None)
            self.incompatible_nodes.pop(peer.node, None)
            if peer.url and not self.is_temporary(peer.node):
                if peer.port:  # a router may forward another one than its greeting names
                    address = Address(peer.address, peer.port)
                    self._address_book.record_reached(peer.node, peer.name, address)
                self._address_book.record_cards(peer.node, self.greetings[peer.node].cards)

    def on_whole_greeting(self, greeting: Greeting) -> None:
        """Record what a node tells only after it has found that this one is no stranger."""
        self._address_book.record_cards(greeting.node, greeting.cards)

    def on_foreign_node(self, greeting: Greeting, url: str) -> None:
        """Record a node of another farm."""
        if greeting.temporary:  # it has no farm of its own, and says itself why it is alone
            return
        if greeting.node not in self.foreign_nodes:
            log.info("“%s” at %s belongs to another farm, “%s”", greeting.name, url, greeting.farm)
        self.locked_farms -= {*greeting.farms}
        self.foreign_nodes[greeting.node] = ForeignNode(greeting, url, clock.steady_s())

    def on_locked_node(self, url: str) -> None:
        """Stop offering to merge with a farm, because its node at this address is locked."""
        known = self.foreign_nodes
        farms = {farm for one in known.values() if one.url == url for farm in one.greeting.farms}
        for node in [node for node, one in known.items() if farms & {*one.greeting.farms}]:
            del known[node]
        self.locked_farms |= farms

    def on_join_refused(self, greeting: Greeting) -> None:
        """Take over the name of the farm that this node was told to join, unless it has its own."""
        if self._affiliation.farms_to_avoid(self.farm_info.farms.keys()) & set(greeting.farms):
            return
        if (
            self._identity.farm_name == DEFAULT_FARM_NAME != greeting.farm != self.farm_name
            and self._replica.unused
        ):
            self._requested_farm = greeting.farm
            self._report_farm_identity()
            self.transport.retry_rejected()
        elif greeting.node not in self._warned_of:
            self._warned_of.add(greeting.node)
            log.warning(
                "this node does not join “%s”: it belongs to the farm “%s”, this one to another, "
                "“%s”. To merge them, use `flamenco-p2p accept %s`",
                greeting.name, greeting.farm, self.farm_name,
                format_id(min(greeting.farms))[:8] if greeting.farms else "FARM",
            )  # fmt: skip

    def on_incompatible_version(self, greeting: Greeting, url: str) -> None:
        """Record a node whose version cannot talk to this one."""
        if greeting.node not in self.incompatible_nodes:
            log.warning(
                "“%s” at %s runs flamenco-p2p %s, this node %s: incompatible; update the older one",
                greeting.name, url, greeting.version, __version__,
            )  # fmt: skip
        self.incompatible_nodes[greeting.node] = ForeignNode(greeting, url, clock.steady_s())

    def addresses(self, node: NodeId) -> tuple[Address, ...]:
        """Return a node's addresses, the likeliest first."""
        return self._address_book.addresses(node)

    def cards_of(self, node: NodeId) -> tuple[NetworkCard, ...]:
        """Return a node's network cards, if its machine seems to be off or asleep."""
        return () if self.refuses_connections(node) else self._address_book.cards(node)

    def wake_machines(self, cards: tuple[NetworkCard, ...]) -> None:
        """Wake the machines with these cards, if they are on a network of this one."""
        sending = asyncio.get_running_loop().run_in_executor(
            None, wake_on_lan.send_magic_packets, cards, self._host
        )
        sending.add_done_callback(asyncio.Future.exception)

    def refuses_connections(self, node: NodeId) -> bool:
        """Return whether the node's machine has lately refused a connection: no node runs there."""
        return clock.steady_s() - self._refused.get(node, float("-inf")) < REFUSAL_VALID_S

    def on_connection_refused(self, node: NodeId) -> None:
        """Record that the node's machine refused a connection."""
        self._refused[node] = clock.steady_s()
        self.report_health()

    def on_node_announced(self, sighting: DiscoveredNode) -> None:
        """Record an address from discovery."""
        self._address_book.record_announced(
            sighting.node, sighting.name, Address(sighting.host, sighting.port)
        )
        self.transport.add_address(sighting.node, sighting.host, sighting.port)

    # --- regular tasks

    async def run(self) -> None:
        """Report this node's health and choose its connections, until cancelled."""
        while True:
            with suppress(OSError):  # keep the last known values
                await self.refresh_networks()
                interfaces = await asyncio.to_thread(networks.interfaces)
                self._machine = await asyncio.to_thread(machine_facts, self._folder, interfaces)
            self._forget_temporary_nodes()
            for _ in range(ROUNDS_PER_LOOK):
                self.report_health()
                self.choose_connections()
                await clock.aligned_sleep(HEALTH_INTERVAL_S)

    def _forget_temporary_nodes(self) -> None:
        connected, before_s = self.transport.connected(), clock.steady_s() - TEMPORARY_KEPT_S
        for node, seen_s in list(self.last_seen_s.items()):
            if seen_s < before_s and node not in connected and self.is_temporary(node):
                del self.last_seen_s[node], self.greetings[node]
                self._refused.pop(node, None)
                self._address_book.forget(node)

    async def refresh_networks(self) -> NearbyNetworks:
        """Return the networks that this machine is on now. Raises `OSError`."""
        self._networks = await asyncio.to_thread(networks.find_nearby_networks)
        self._cards = await asyncio.to_thread(wake_on_lan.own_cards, self._host)
        return self._networks

    def report_health(self) -> None:
        """Tell the consensus core how fit this node is."""
        self._replica.step(
            e.Health(
                weight=NEVER_VOTES
                if self.is_outside or self._identity.temporary
                else voter_weight(self._machine),
                wired=bool(self._machine.wired),
                slow_disk=self._replica.disk_is_slow,
                slow_event_loop=self._replica.event_loop_delay_s > LATE_LOOP_S,
                fast_failover=self._machine.wired is not False or self._other_voter_is_gone(),
                rtt_s=self._max_rtt_s(),
                isolated=not self.transport.connected(),
            )
        )

    def _other_voter_is_gone(self) -> bool:
        """Return whether no node runs on the machine of the other of two voters."""
        nodes = {node_id_of(v) for v in self._replica.status.voters} - {self._identity.node}
        return bool(nodes) and all(self.refuses_connections(node) for node in nodes)

    def _max_rtt_s(self) -> float:
        near = self.transport.connected() - self.transport.relay.outside
        permanent = (node for node in near if not self.is_temporary(node))
        peers = map(self.transport.peer, permanent)
        return max((peer.rtt_s or 0.0 for peer in peers if peer is not None), default=0.0)

    def choose_connections(self) -> None:
        """Connect with all nodes; in a large farm, most members need only voters and the leader."""
        status = self._replica.status
        known = self._address_book.nodes()  # has temporary nodes if discovery has found them
        ignored = 0 if self._identity.temporary else sum(map(self.is_temporary, known))
        is_small = len(known) - ignored < FULL_MESH_BELOW_NODES
        if (
            is_small
            or status.leader is None
            or status.role in (e.MemberRole.LEADER, e.MemberRole.NON_MEMBER)
        ):
            self.transport.set_wanted_peers(None)
        elif self._identity.temporary:  # any member may have to fetch its results
            neighbours = [*filter(self.is_temporary, sorted(self.transport.connected()))]
            wanted = {*self.farm_info.nodes, status.leader, *neighbours[:TEMPORARY_NEIGHBOURS]}
            self.transport.set_wanted_peers(frozenset(wanted))
        else:
            voters = {node_id_of(voter) for voter in status.voters}
            self.transport.set_wanted_peers(frozenset(voters | {status.leader}))
        self.transport.set_urgent(urgent=status.leader is None)


def _farm_card(greeting: Greeting) -> FarmIdentityCard:
    return FarmIdentityCard(
        farms=frozenset(greeting.farms),
        name=greeting.farm,
        unused=greeting.virgin,
        is_non_member=greeting.guest,
    )
