"""Decide which nodes this node accepts, and keep what it knows about them."""

import asyncio
import logging
import math
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from msgspec import Struct, structs

from flamenco_p2p import __version__, clock
from flamenco_p2p.client.lines import NetworkPolicy
from flamenco_p2p.cluster.lock.state import LockState
from flamenco_p2p.cluster.network.addresses import AddressBook, normalize_ip
from flamenco_p2p.cluster.network.connection import Connection
from flamenco_p2p.cluster.network.neighbours import Neighbours
from flamenco_p2p.cluster.network.transport import Transport
from flamenco_p2p.cluster.network.trusted_networks import FRESH_S, Answer, TrustedNetworks
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.common.machine.node_search import LEFT_FARMS_FILE
from flamenco_p2p.config import ALL_INTERFACES, DEFAULT_FARM_NAME, Config
from flamenco_p2p.data_folder import Identity
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.decisions import is_removed
from flamenco_p2p.farm.events import FarmIdAdded, NodeChanged, TrustedNetworkAdded
from flamenco_p2p.farm.ids import FarmId, NodeId, format_id
from flamenco_p2p.raft import effects as e
from flamenco_p2p.rules.cluster import members
from flamenco_p2p.store.tables import FORMAT
from flamenco_p2p.system import power
from flamenco_p2p.system.disk import read_ids, write_ids
from flamenco_p2p.wire.cluster.announcements import DiscoveredNode
from flamenco_p2p.wire.cluster.peer_protocol import MAX_CARDS, Address, Greeting

log = logging.getLogger(__name__)

# Only this many of the addresses that a node reports are kept, so that addresses that have worked
# keep their place in the address book.
MAX_TOLD = 4
REFUSAL_VALID_S = 5.0
REDIALLED_S = 60.0  # A rejected node that still runs is met again within this time.
# A disconnected temporary node is remembered this long, which is longer than a handshake takes.
TEMPORARY_KEPT_S = 10.0
# A machine that a person has named may connect for this long, as the person may take a while to
# accept the other farm.
NAMED_HOST_S = 600.0


class ForeignNode(Struct, frozen=True):
    """A node that did not connect, as it has another farm or an incompatible version.

    `seen_s` is when it was met, on the steady clock.
    """

    greeting: Greeting
    url: str
    seen_s: float


@dataclass(eq=False)
class Membership(NetworkPolicy):
    """Who this node is, and what it knows about the other nodes apart from consensus."""

    config: Config
    identity: Identity
    replica: Replica
    folder: Path
    port: Callable[[], int]

    def __post_init__(self) -> None:
        self.node = self.identity.node
        # A node that looks for no other nodes founds a farm, even if another node finds it first.
        self.founds_farm = self.config.solo or not (self.config.discovery or self.config.join)
        self.address_book = AddressBook(self.folder, self.node)
        self.lock = LockState(self.folder, self.node, self.replica.reads, lambda: self.farms)
        self._refused: dict[NodeId, float] = {}
        self.networks = TrustedNetworks(self.config.host, self.folder, self._answers)
        self.neighbours = Neighbours(self.networks, lambda node: node in {self.node, *self.nodes})
        # The keys are IP addresses that a person has named.
        self._named_until_s: dict[str, float] = {}
        self.networks.listen(self._on_networks_changed)
        self.lock.connector.policy = self
        self.cards: tuple[NetworkCard, ...] = ()  # This machine's network cards, for Wake-on-LAN.
        self._addresses: tuple[str, ...] = ()
        self._left = frozenset[bytes]()
        self._requested_farm = ""  # The name of the farm that a person told this node to join.
        self._manager_key = b""
        self._warned_of: set[NodeId] = set()
        # The next three attributes mirror the farm's tables.
        self.farms: dict[FarmId, str] = {}  # The oldest farm comes first, as ids contain the time.
        self.nodes: dict[NodeId, tuple[str, bytes]] = {}  # The values are name and public key.
        self.removed: set[NodeId] = set()
        self.greetings: dict[NodeId, Greeting] = {}
        self.last_seen_s: dict[NodeId, float] = {}  # When each absent node was last connected.
        self.foreign_nodes: dict[NodeId, ForeignNode] = {}
        # Other farms that were open when this node met them, and have been locked since.
        self.locked_farms: set[FarmId] = set()
        # These nodes run versions that cannot work with this one.
        self.incompatible_nodes: dict[NodeId, ForeignNode] = {}
        self._invited_by: frozenset[FarmId] = frozenset()
        self.is_outside = False  # True if this machine is outside its locked farm's network.
        # This lock is held while this node joins a farm at an address that a person has entered.
        self.joining = asyncio.Lock()
        self.transport: Transport
        # Tells whether the farm's settings allow callers from an IP address.
        self.allows_caller: Callable[[str], bool] = lambda _: False

    async def load(self) -> None:
        self.cards = await asyncio.to_thread(power.own_cards, self.config.host)
        farms, nodes, trusted_networks = await self.replica.reads.identity()
        self.farms = dict(sorted(farms))
        self.nodes = {node: (name, key) for node, name, key in nodes if not is_removed(key)}
        self.networks.follow_farm(trusted_networks)
        self.removed = {node for node, _, key in nodes if is_removed(key)}
        self.address_book.forget_absent(self.nodes.keys(), self.removed)
        self._left = await asyncio.to_thread(read_ids, self.folder / LEFT_FARMS_FILE)
        self._report_farm_identity()
        self.transport.retry_rejected()  # Nodes that were rejected may belong to this farm now.

    def _answers(self) -> list[Answer]:
        """Return the direct connections, as evidence of where this machine is.

        On a foreign network, a member has had to prove its key to get such a connection.
        """
        return [
            Answer(
                one.own_host,
                one.address.host,
                one.heard_s,
                confirms=self.is_member(one.node) and not one.peer_greeting.can_travel,
                is_named=self._is_named(one.address.host) and not self.is_member(one.node),
            )
            for one in self.transport.peers.all_connections()
            if not one.relayed
        ]

    def record_farm_left(self) -> None:
        """Remember, over restarts, not to join this farm again unless asked. Blocks."""
        write_ids(self.folder / LEFT_FARMS_FILE, self._left.union(self.farms))

    def _farms_left(self) -> frozenset[bytes]:
        return self._left.difference(self.farms)

    def _farms(self) -> tuple[FarmId, ...]:
        """Return the ids of this node's farm, even if its data has not arrived yet."""
        absent = self._invited_by.difference(self.farms)
        return (*self.farms, *map(FarmId, sorted(absent)))

    def on_access_changed(self) -> None:
        """Count this node as a part of a locked farm as soon as that farm has admitted it."""
        self._invited_by = self.lock.joining
        self._report_farm_identity()

    def other_versions(self) -> dict[NodeId, Greeting]:
        """Return the connected nodes that share no log with this one."""
        peers = self.transport.peers.best_connections()
        return {peer.node: peer.peer_greeting for peer in peers if not peer.is_same_version}

    def other_version_of(self, node: NodeId) -> str:
        """Return the version of a running node that shares no log with this one; else ""."""
        if (peer := self.transport.peer(node)) is not None:
            return "" if peer.is_same_version else peer.peer_greeting.version
        refused = self.incompatible_nodes.get(node)
        is_running = refused is not None and clock.steady_s() - refused.seen_s < REDIALLED_S
        return refused.greeting.version if refused and is_running else ""

    def is_member(self, node: NodeId) -> bool:
        return node in self.nodes

    def would_join(self, node: NodeId, address: str) -> bool:
        """Return whether this node would connect with `node` if that node's farm were unlocked."""
        return node in self.nodes or (
            _farm_card(self.greeting()).may_change_farm
            and not self.founds_farm
            and not self._farms_left()
            and self._is_trusted(address)
        )

    def on_event(self, event: FarmIdAdded | NodeChanged | TrustedNetworkAdded) -> None:
        match event:
            case FarmIdAdded(farm=farm, name=name):
                self.farms = dict(sorted({**self.farms, farm: name}.items()))
                self._report_farm_identity()
                # Nodes that were rejected may belong to this farm now.
                self.transport.retry_rejected()
            case NodeChanged(node=node, public_key=key) if is_removed(key):
                self.nodes.pop(node, None)
                self.removed.add(node)
                self.address_book.forget(node)
                self.networks.forget_meeting(node)
                self.transport.on_access_changed()  # On a foreign network, it is a stranger now.
            case NodeChanged(node=node, name=name, public_key=key):
                self.nodes[node] = (name, key)
                self.removed.discard(node)
                # If the new member is connected already, its presence may make a network trusted.
                self.networks.update()
            case TrustedNetworkAdded(fingerprint=network_id):
                self.networks.follow_farm({*self.networks.of_farm, network_id})

    def _report_farm_identity(self) -> None:
        farms = tuple(sorted(self._farms()))
        lock = self.lock
        self.replica.step(e.FarmIdentity(farms, self.farm_name, lock.record, lock.is_newcomer))

    @property
    def farm_name(self) -> str:
        """The farm's name; a new farm gets the one from this node's settings."""
        if self.lock.access.name:
            return self.lock.access.name
        if self._requested_farm and self.replica.unused:
            return self._requested_farm
        return next(iter(self.farms.values()), self.config.farm)

    def greeting(self) -> Greeting:
        return Greeting(
            node=self.node,
            name=self.config.name,
            version=__version__,
            farm=self.farm_name,
            farms=self._farms(),
            virgin=self.replica.unused and not self.founds_farm,
            guest=self.replica.status.role is e.MemberRole.NON_MEMBER,
            port=self.port(),
            format=FORMAT,
            public_key=self.identity.public_key,
            cards=self.cards[:MAX_CARDS],
            copied_from=self.identity.copied_from,
            temporary=self.config.temporary,
            locks=tuple(self.lock.locks),
            manager_key=self._manager_key,
            addresses=self._addresses,
            can_travel=self.networks.hosting.can_travel,
        )

    def introduce_manager(self) -> None:
        """Tell the members of a locked farm the key of a new manager."""
        leader = self.replica.status.leader
        key = self.greetings[leader].public_key if leader and leader in self.greetings else b""
        key = key if self.lock.may_introduce(key) else b""
        if key != self._manager_key:
            self._manager_key = key
            self.transport.greet_again()

    def introductions(self) -> dict[bytes, bytes]:
        """Return the key of each connected node's manager, by the node's key."""
        connected = filter(None, map(self.greetings.get, self.transport.connected()))
        return {one.public_key: one.manager_key for one in connected}

    def rejection_reason(self, greeting: Greeting, address: str) -> str | None:
        avoided = self._farms_left() - self._invited_by
        if not self.config.returns and avoided & set(greeting.farms):
            return "This node has left that farm."
        if self.lock.has_missed_removal(greeting.public_key, greeting.locks):
            return "That farm has removed this node."
        # A temporary node has no farm of its own that a person could accept, so an allowed address
        # is enough.
        is_allowed = greeting.temporary and self.allows_caller(address)
        ours, theirs = _farm_card(self.greeting()), _farm_card(greeting)
        if self.founds_farm and not ours.farms:  # This node will have a farm in a moment.
            ours = structs.replace(ours, farms=frozenset({self.node}))
        relation = members.relation_between(
            ours,
            theirs,
            on_trusted_network=is_allowed or self._is_trusted(address),
            requested_by_person=bool(self.config.join) and ours.may_change_farm,
        )
        if relation is members.FarmRelation.FOREIGN:
            return f"This is another farm, “{self.farm_name}”."
        self.greetings[greeting.node] = greeting
        if greeting.temporary:
            # With this time, the temporary node is forgotten later even if its handshake fails.
            self.last_seen_s[greeting.node] = clock.steady_s()
        self.foreign_nodes.pop(greeting.node, None)
        return None

    def never_votes(self, node: NodeId) -> bool:
        is_invited_outside = node == self.node and self.is_outside
        return is_invited_outside or self.lock.access.is_outside(node) or self.is_temporary(node)

    def is_temporary(self, node: NodeId) -> bool:
        """Return whether a node is temporary; False if it was not met lately."""
        if node == self.node:
            return self.config.temporary
        return node in self.greetings and self.greetings[node].temporary

    def _is_trusted(self, address: str) -> bool:
        """Return whether new nodes may join from this IP address."""
        network_id = self.networks.nearby.network_id_for(address)
        return self.networks.trusts(network_id) or self._is_named(address)

    def _is_named(self, host: str) -> bool:
        return clock.steady_s() < self._named_until_s.get(host, -math.inf)

    async def look_before_meeting(self, host: str) -> None:
        # While a peer is heard at `host`, this machine is still on the same network, so its
        # networks need not be read again.
        since_s, peers = clock.steady_s() - FRESH_S, self.transport.peers.all_connections()
        is_heard = any(one.address.host == host and one.heard_s > since_s for one in peers)
        if not (is_heard or self.lock.connector.locked):
            await self.networks.look_before_meeting(host)

    def is_stranger(self, key: bytes, host: str) -> bool:
        if not self.networks.is_foreign(host):
            return False
        if self.allows_caller(host) and not self.networks.may_be_guest(host):
            return False
        # Only nodes have keys, so the named machine's other programs stay out.
        return not (self.is_key_of_member(key) or (key and self._is_named(host)))

    def is_key_of_member(self, key: bytes) -> bool:
        return bool(key) and any(key == known for _, known in self.nodes.values())

    def stays_removed(self, node: NodeId) -> bool:
        """Return whether a node was removed, and has not come back on a way that admits it."""
        peer, connector = self.transport.peer(node), self.lock.connector
        is_back = peer is not None and connector.admits_at(peer.key, peer.address.host)
        return node in self.removed and not is_back

    def on_named_host(self, host: str) -> None:
        """Let a new node talk for a while with the machine that a person has named.

        A new node knows no member's key yet, so it would take that machine for a stranger.
        """
        is_new = self.nodes.keys() <= {self.node} or _farm_card(self.greeting()).may_change_farm
        if self.joining.locked() or is_new:
            self._named_until_s[host] = clock.steady_s() + NAMED_HOST_S

    def on_peer(self, peer: Connection, *, up: bool) -> None:
        self.networks.update()
        if not up:
            self.last_seen_s[peer.node] = clock.steady_s()
            if self.is_temporary(peer.node):
                self.address_book.forget(peer.node)
        else:
            self.last_seen_s.pop(peer.node, None)
            self._refused.pop(peer.node, None)
            self.incompatible_nodes.pop(peer.node, None)
            if peer.url and not self.is_temporary(peer.node):
                self._record_address(peer)
                self._record_details(self.greetings[peer.node])
                self.networks.note_meeting(peer.node, peer.address.host)

    def _record_address(self, peer: Connection) -> None:
        # The port that was dialled is recorded instead of the one in the peer's greeting, as a
        # router may forward another port to the peer.
        if peer.address.port:
            self.address_book.record_reached(peer.node, peer.name, peer.address)

    def is_renamed(self, greeting: Greeting) -> bool:
        return greeting.node in self.nodes and self.nodes[greeting.node][0] != greeting.name

    def on_whole_greeting(self, greeting: Greeting) -> None:
        """Record a peer's later greeting, which has the details that strangers are not told."""
        if (first := self.greetings.get(greeting.node)) is not None:
            self.greetings[greeting.node] = structs.replace(
                first, name=greeting.name, manager_key=greeting.manager_key,
                farms=greeting.farms, virgin=greeting.virgin,
            )  # fmt: skip
        if not greeting.temporary and (peer := self.transport.peer(greeting.node)) is not None:
            # The peer may have come back from a new address before its old connection has ended.
            self._record_address(peer)
        self._record_details(greeting)

    def _record_details(self, greeting: Greeting) -> None:
        hosts = () if greeting.temporary or not greeting.port else greeting.addresses[:MAX_TOLD]
        for address in (Address(ip, greeting.port) for ip in map(normalize_ip, hosts) if ip):
            self.address_book.record_announced(greeting.node, greeting.name, address)
            self.transport.add_address(greeting.node, *address)
        self.address_book.record_cards(greeting.node, greeting.cards)

    def on_foreign_node(self, greeting: Greeting, url: str) -> None:
        # A temporary node has no farm that a person could accept, so it is not listed. It reports
        # by itself that it cannot join.
        if greeting.temporary:
            return
        if greeting.node not in self.foreign_nodes:
            log.info("“%s” at %s belongs to another farm, “%s”", greeting.name, url, greeting.farm)
        self.locked_farms -= {*greeting.farms}
        self.foreign_nodes[greeting.node] = ForeignNode(greeting, url, clock.steady_s())

    def on_locked_node(self, url: str) -> None:
        """Stop offering to merge with the farm of the node at `url`, because it is locked now."""
        known = self.foreign_nodes
        farms = {farm for one in known.values() if one.url == url for farm in one.greeting.farms}
        for node in [node for node, one in known.items() if farms & {*one.greeting.farms}]:
            del known[node]
        self.locked_farms |= farms

    def on_join_refused(self, greeting: Greeting) -> None:
        """Handle a refusal by the farm that a person told this node to join.

        An unused node without a farm name of its own takes over that farm's name and tries again.
        Any other node logs how to merge the two farms.
        """
        if self._farms_left() & set(greeting.farms):
            return
        has_no_name = self.config.farm == DEFAULT_FARM_NAME and self.replica.unused
        if has_no_name and greeting.farm not in (DEFAULT_FARM_NAME, self.farm_name):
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
        if greeting.node not in self.incompatible_nodes:
            log.warning(
                "“%s” at %s runs flamenco-p2p %s, this node %s: update it by hand",
                greeting.name, url, greeting.version, __version__,
            )  # fmt: skip
        self.incompatible_nodes[greeting.node] = ForeignNode(greeting, url, clock.steady_s())

    def cards_of(self, node: NodeId) -> tuple[NetworkCard, ...]:
        """Return a node's network cards, if its machine seems to be off or asleep."""
        return () if self.refuses_connections(node) else self.address_book.cards(node)

    def wake_machines(self, cards: tuple[NetworkCard, ...]) -> None:
        """Wake the machines with these network cards, if they share a network with this machine."""
        loop = asyncio.get_running_loop()
        sending = loop.run_in_executor(None, power.send_magic_packets, cards, self.config.host)
        sending.add_done_callback(asyncio.Future.exception)

    def refuses_connections(self, node: NodeId) -> bool:
        """Return whether the node's machine has lately refused a connection: no node runs there."""
        return clock.steady_s() - self._refused.get(node, float("-inf")) < REFUSAL_VALID_S

    def on_connection_refused(self, node: NodeId) -> None:
        self._refused[node] = clock.steady_s()

    def on_node_announced(self, sighting: DiscoveredNode) -> None:
        address = Address(sighting.host, sighting.port)
        self.address_book.record_announced(sighting.node, sighting.name, address)
        self.transport.add_address(sighting.node, *address, heard=True)
        self.neighbours.on_announced(sighting.node, address)

    def forget_temporary_nodes(self) -> None:
        connected, before_s = self.transport.connected(), clock.steady_s() - TEMPORARY_KEPT_S
        for node, seen_s in list(self.last_seen_s.items()):
            if seen_s < before_s and node not in connected and self.is_temporary(node):
                del self.last_seen_s[node], self.greetings[node]
                self._refused.pop(node, None)
                self.address_book.forget(node)

    def _on_networks_changed(self) -> None:
        nearby = self.networks.nearby
        self.lock.connector.forget_all()
        self.transport.on_access_changed()
        # If the node serves on one fixed address, a person has already chosen the network to use.
        if self.config.host in ALL_INTERFACES:
            self.transport.peers.tunnels = nearby.tunnels
            if (addresses := nearby.addresses()) != self._addresses:
                self._addresses = addresses
                self.transport.greet_again()


def _farm_card(greeting: Greeting) -> members.FarmIdentityCard:
    return members.FarmIdentityCard(
        farms=frozenset(greeting.farms),
        name=greeting.farm,
        unused=greeting.virgin,
        is_non_member=greeting.guest,
    )
