"""Membership: which nodes to accept, and what is known about them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Set
from collections.abc import Set as AbstractSet
from pathlib import Path

from msgspec import Struct, field, structs

from flamenco_p2p import __version__, clock
from flamenco_p2p.cluster.network.addresses import AddressBook
from flamenco_p2p.cluster.network.connection import PeerInfo
from flamenco_p2p.cluster.network.transport import Transport
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.config import DEFAULT_FARM_NAME
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.decisions import is_removed
from flamenco_p2p.farm.events import FarmIdAdded, LevelRaised, NodeChanged, TrustedNetworkAdded
from flamenco_p2p.farm.ids import FarmId, NodeId, format_id
from flamenco_p2p.farm.levels import FAIR_FAILURES
from flamenco_p2p.features.lock.records import Access
from flamenco_p2p.features.lock.rules import (
    ended_by_others,
    is_newcomer,
    may_introduce,
    presumed_record,
    record_of,
)
from flamenco_p2p.features.lock.state import LockState
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.messages import AccessRecord
from flamenco_p2p.rules.cluster.members import (
    FarmIdentityCard,
    FarmRelation,
    is_trusted_network,
    relation_between,
)
from flamenco_p2p.store.database import newest_level
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.system import networks
from flamenco_p2p.system import power as wake_on_lan
from flamenco_p2p.system.networks import NearbyNetworks
from flamenco_p2p.wire.cluster.announcements import DiscoveredNode
from flamenco_p2p.wire.cluster.peer_protocol import MAX_CARDS, Address, Greeting

log = logging.getLogger(__name__)

REFUSAL_VALID_S = 5.0
TEMPORARY_KEPT_S = 10.0  # longer than a handshake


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
        self._replica = replica
        self._reads = reads
        self._address_book = address_book
        self.addresses = address_book.addresses
        self._port = port
        self._refused: dict[NodeId, float] = {}
        self._networks = NearbyNetworks(())
        self._cards: tuple[NetworkCard, ...] = ()
        self._affiliation = FarmAffiliation(folder)
        self._requested_farm = ""  # the name of the farm that a person told this node to join
        self._access = Access()
        self._record: AccessRecord = ()
        self._manager_key = b""
        self._locks: Set[str] = frozenset()
        self._warned_of: set[NodeId] = set()
        self.level = 0  # the newest one that this program supports
        self.farm_info = FarmInfo()
        self.greetings: dict[NodeId, Greeting] = {}
        self.last_seen_s: dict[NodeId, float] = {}  # when absent nodes were last connected
        self.foreign_nodes: dict[NodeId, ForeignNode] = {}
        self.locked_farms: set[FarmId] = set()  # others that were open when they were met
        self.incompatible_nodes: dict[NodeId, ForeignNode] = {}  # by their versions
        self._invited_by: frozenset[FarmId] = frozenset()
        self.is_outside = False  # of a locked farm's network
        self.transport: Transport
        self.on_node_gone: Callable[[], None]  # a machine is on, but its node does not run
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

    async def record_removal(self, told_by: bytes) -> None:
        """Keep away from members that have missed this node's removal: they merge all its rows."""
        admitted = [one for ones in self._access.admissions.values() for one in ones]
        locks = {one.lock for one in admitted if one.key == told_by}
        locks -= ended_by_others(self._access, self._identity.public_key)
        if locks and not all(self.has_missed_removal(told_by, [lock]) for lock in locks):
            own = self._identity.public_key
            members = {former_member(a.lock, a.key, own) for a in admitted if a.lock in locks}
            await asyncio.to_thread(self._affiliation.record_removal, members)

    def has_missed_removal(self, key: bytes, locks: Iterable[str]) -> bool:
        """Return whether a member that lets this node in has a lock that has removed it."""
        own = self._identity.public_key
        ended = ended_by_others(self._access, own)
        names = (former_member(lock, key, own) for lock in locks if lock not in ended)
        return not self._affiliation.removed_by.isdisjoint(names)

    def _farms_left(self) -> Set[FarmId]:
        return self._affiliation.farms_to_avoid(self.farm_info.farms.keys())

    def _farms(self) -> tuple[FarmId, ...]:
        """Return the ids of this node's farm, also of one whose data it has lost."""
        lost = self._affiliation.farms_to_rejoin(self.farm_info.farms.keys())
        return (*self.farm_info.farms, *sorted(lost | self._invited_by - {*self.farm_info.farms}))

    def set_access(self, lock: LockState) -> None:
        """Follow the lock. This node counts as a part of a farm that has admitted it."""
        self._access, self._locks, self._invited_by = lock.access, lock.locks, lock.joining
        self._record = record_of(lock.stored, self._identity.node)
        self._report_farm_identity()

    def would_join(self, node: NodeId, address: str) -> bool:
        """Return whether this node would connect with another one, if that farm were open."""
        return node in self.farm_info.nodes or (
            _farm_card(self.greeting()).may_change_farm
            and not self._identity.founds_farm
            and not self._farms_left()
            and self._is_trusted(address)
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
        farms = tuple(sorted(self._farms()))
        self._replica.step(e.FarmIdentity(farms, self.farm_name, self._record, self._is_newcomer))

    def _is_newcomer(self, node: NodeId, record: AccessRecord) -> bool:
        if record is None:
            record = presumed_record(self._access, node, is_member=node in self.farm_info.nodes)
        return is_newcomer(self._access, node, record)

    @property
    def farm_name(self) -> str:
        """The farm's name; a new farm gets the one from this node's settings."""
        if self._access.name:
            return self._access.name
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
            locks=tuple(self._locks),
            manager_key=self._manager_key,
        )

    def introduce_manager(self) -> None:
        """Tell the members of a locked farm the key of a new manager."""
        leader = self._replica.status.leader
        key = self.greetings[leader].public_key if leader and leader in self.greetings else b""
        key = key if may_introduce(self._access, key) else b""
        if key != self._manager_key:
            self._manager_key = key
            self.transport.greet_again()

    def introductions(self) -> dict[bytes, bytes]:
        """Return the key of each connected node with that of its manager."""
        connected = filter(None, map(self.greetings.get, self.transport.connected()))
        return {one.public_key: one.manager_key for one in connected}

    def rejection_reason(self, greeting: Greeting, address: str) -> str | None:
        """Return why a node is rejected; None if it is accepted."""
        avoided = self._farms_left() - self._invited_by
        if not self._identity.returns and avoided & set(greeting.farms):
            return "This node has left that farm."
        if self.has_missed_removal(greeting.public_key, greeting.locks):
            return "That farm has removed this node."
        is_allowed = greeting.temporary and self.allows_caller(address)  # it has no farm to accept
        ours, theirs = _farm_card(self.greeting()), _farm_card(greeting)
        if self._identity.founds_farm and not ours.farms:  # it will have one in a moment
            ours = structs.replace(ours, farms=frozenset({self._identity.node}))
        if relation_between(
            ours,
            theirs,
            on_trusted_network=is_allowed or self._is_trusted(address),
            requested_by_person=self._identity.joins_named_nodes and ours.may_change_farm,
        ) is (FarmRelation.FOREIGN):
            return f"This is another farm, “{self.farm_name}”."
        self.greetings[greeting.node] = greeting
        if greeting.temporary:
            self.last_seen_s[greeting.node] = clock.steady_s()  # the handshake may still fail
        self.foreign_nodes.pop(greeting.node, None)
        return None

    def never_votes(self, node: NodeId) -> bool:
        """Return whether a node is temporary or outside."""
        is_invited_outside = node == self._identity.node and self.is_outside
        return is_invited_outside or self._access.is_outside(node) or self.is_temporary(node)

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

    def _is_trusted(self, address: str) -> bool:
        """Return whether new nodes may join from there; without a farm, from present networks."""
        trusted = frozenset(self.farm_info.trusted_networks) or self._networks.fingerprints()
        return is_trusted_network(self._networks.fingerprint_for(address), trusted)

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
                self._record_address(peer)
                self._address_book.record_cards(peer.node, self.greetings[peer.node].cards)

    def _record_address(self, peer: PeerInfo) -> None:
        if peer.port:  # a router may forward another one than its greeting names
            address = Address(peer.address, peer.port)
            self._address_book.record_reached(peer.node, peer.name, address)

    def on_whole_greeting(self, greeting: Greeting) -> None:
        """Record what a node tells only after it has found that this one is no stranger."""
        if (first := self.greetings.get(greeting.node)) is not None:
            self.greetings[greeting.node] = structs.replace(first, manager_key=greeting.manager_key)
        if not greeting.temporary and (peer := self.transport.peer(greeting.node)) is not None:
            self._record_address(peer)  # it may be back from a new one before it was missed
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
        if self._farms_left() & set(greeting.farms):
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
        self.on_node_gone()

    def on_node_announced(self, sighting: DiscoveredNode) -> None:
        """Record an address from discovery."""
        self._address_book.record_announced(
            sighting.node, sighting.name, Address(sighting.host, sighting.port)
        )
        self.transport.add_address(sighting.node, sighting.host, sighting.port, heard=True)

    # --- regular tasks

    def forget_temporary_nodes(self) -> None:
        """Forget the temporary nodes that have left."""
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


def _farm_card(greeting: Greeting) -> FarmIdentityCard:
    return FarmIdentityCard(
        farms=frozenset(greeting.farms),
        name=greeting.farm,
        unused=greeting.virgin,
        is_non_member=greeting.guest,
    )


# --- Who this node is, which farm it belongs to, and which farms it has left.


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


class FarmInfo(Struct):
    """The farm as its tables describe it. `farms`: oldest first, as ids contain the time."""

    farms: dict[FarmId, str] = field(default_factory=dict)
    nodes: dict[NodeId, tuple[str, bytes]] = field(default_factory=dict)
    trusted_networks: set[str] = field(default_factory=set)
    level: int = 0


# --- Remembers over restarts which farms this node has left, was removed from, or must rejoin.

LEFT_FARMS = "left-farms"
REMOVED_BY = "removed-by"
FARMS_TO_REJOIN = "returns-to"  # written by version 0.1.0 before it deleted its data


def former_member(lock: str, key: bytes, own_key: bytes) -> bytes:
    """Name a member so that the name ends with its lock, and when this node gets a new key."""
    return lock.encode() + key + own_key


class FarmAffiliation:
    """The farms that this node has left or must rejoin, kept in files of its data folder.

    `known`: the ids of the farm in this node's tables, as of now. `removed_by`: the members of
    locks that have removed this node, as `former_member` names them.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._left: frozenset[FarmId] = frozenset()
        self._to_rejoin: frozenset[FarmId] = frozenset()
        self.removed_by: frozenset[bytes] = frozenset()

    def load(self) -> None:
        """Read the files. Blocks."""
        self._left = self._read(LEFT_FARMS)
        self._to_rejoin = self._read(FARMS_TO_REJOIN)
        self.removed_by = self._read(REMOVED_BY)

    def farms_to_rejoin(self, known: AbstractSet[FarmId]) -> frozenset[FarmId]:
        """Return the farms to join again, because this node has lost their data."""
        return self._to_rejoin - self._left - known

    def farms_to_avoid(self, known: AbstractSet[FarmId]) -> frozenset[FarmId]:
        """Return the farms that this node has left and was not asked to join again."""
        return self._left - known

    def record_farm_left(self, known: AbstractSet[FarmId]) -> None:
        """Remember not to join this farm again unless asked. Blocks."""
        self._write(LEFT_FARMS, self._left | known)

    def record_removal(self, by: AbstractSet[bytes]) -> None:
        """Add to `removed_by`. Blocks."""
        self.removed_by = self.removed_by.union(by)
        self._write(REMOVED_BY, self.removed_by)

    def _write(self, name: str, ids: AbstractSet[bytes]) -> None:
        text = "".join(f"{one.hex()}\n" for one in sorted(ids))
        (self._folder / name).write_text(text, encoding="ascii")

    def _read(self, name: str) -> frozenset[FarmId]:
        try:
            peers = (self._folder / name).read_text(encoding="ascii").split()
            return frozenset(FarmId(bytes.fromhex(line)) for line in peers)
        except (OSError, ValueError):
            return frozenset()
