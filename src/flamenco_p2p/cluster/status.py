"""The state of the cluster for the API: the manager, the nodes, and what is missing and why."""

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from http import HTTPStatus

from msgspec import structs

from flamenco_p2p import __version__, clock, routes
from flamenco_p2p.client import connection as client
from flamenco_p2p.cluster.membership import Membership
from flamenco_p2p.cluster.network.addresses import url_of
from flamenco_p2p.cluster.network.connection import Connection
from flamenco_p2p.cluster.network.trusted_networks import TrustedNetworks
from flamenco_p2p.cluster.persistence.way_back import WayBack
from flamenco_p2p.common.errors import FarmError, TemporarilyUnavailable
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm import cluster
from flamenco_p2p.farm.cluster import ClusterView, Contact, Manager, NodeView
from flamenco_p2p.farm.ids import FarmId, NodeId, format_id
from flamenco_p2p.farm.power import NO_PLAN, PowerPlan
from flamenco_p2p.raft.effects import Member, MemberRole
from flamenco_p2p.raft.types import node_id_of
from flamenco_p2p.rules.cluster.members import wrong_clocks
from flamenco_p2p.rules.cluster.network_interfaces import private_network_of
from flamenco_p2p.wire.cluster.peer_protocol import Address

MAX_LEADER_SILENCE_S = 0.3
OFFLINE_AFTER_S = 1.5
SILENT_AFTER_S = 3.0  # A running peer sends a message at least every two seconds.
POLL_S = 0.1
OWN_ROLE_POLL_S = 1.0
FOREIGN_FARMS_SHOWN_S = 600.0
REDIAL_WITHIN_S = 40.0  # A node that was rejected dials again within this time.
# A refused member is shown this long after its last call. It keeps calling while it runs.
REFUSED_SHOWN_S = 60.0
STANDBYS = 3
START_WAIT_S = 5.0
RECOVERY_WAIT_S = 10.0
DISK_FULL = "its disk is full, so it cannot keep a copy of the farm's data; free some space"
# A starting node waits this long for its log to be confirmed, and then answers from its older
# tables. With a copied data folder it may wait in vain, as the original node may be the leader.
COPIED_FOLDER_WAIT_S = 15.0


class ClusterStatus:
    """The cluster as this node sees it. `url` is the address of this node's own API."""

    def __init__(self, membership: Membership, why_locked_out: Callable[[], str]) -> None:
        self._node, self.replica = membership.node, membership.replica
        self._membership = membership
        self.why_locked_out = why_locked_out
        self._changed = asyncio.Event()
        self._started = asyncio.Event()
        self._began_s = clock.steady_s()
        # The values say from which IP address a member was refused, and when.
        self._refused: dict[NodeId, tuple[str, float]] = {}
        self.is_manager = False
        self.url = ""
        self.power_plan: Callable[[NodeId], PowerPlan] = lambda _: NO_PLAN

    @property
    def networks(self) -> TrustedNetworks:
        return self._membership.networks

    @property
    def way_back(self) -> WayBack:
        return self.replica.way_back

    def is_admitted_in_vpn(self, address: str, key: bytes) -> bool:
        """Return whether a caller is in a VPN that is trusted, or has a member's key there."""
        networks = self.networks
        if not networks.is_in_vpn(address):
            return False
        is_member = networks.is_foreign(address) and self._membership.is_key_of_member(key)
        return is_member or networks.is_safe(networks.own_end_towards(address))

    def notify_changed(self) -> None:
        leads = self.replica.status.role is MemberRole.LEADER
        if self.is_manager or (self.replica.status.leader is not None and not leads):
            self._started.set()
        self._changed.set()
        self._changed = asyncio.Event()

    async def wait_started(self) -> None:
        """Wait until this node has joined the farm after its start; a few seconds at most.

        Until then its copy of the farm's data may lack changes that its own log has. Raises
        `TemporarilyUnavailable` if the copy is still too old to be useful.
        """
        if self._started.is_set():
            return
        within_s = RECOVERY_WAIT_S if self.replica.tables.is_replaying_log else START_WAIT_S
        if not await clock.wait_for(self._started, within_s):
            is_new = clock.steady_s() - self._began_s < COPIED_FOLDER_WAIT_S
            if self.replica.tables.is_replaying_log and (is_new or not self.replica.applied_index):
                # Refusing is better than old data here, as the log will be applied soon, or the
                # tables are still empty.
                raise _still_recovering()
        self._started.set()

    async def wait_own_tables(self) -> None:
        """Wait while this node moves to another farm's tables. Raises `TemporarilyUnavailable`."""
        try:
            async with asyncio.timeout(RECOVERY_WAIT_S):
                while not self.replica.has_own_generation:
                    await self._wait_for_change()
        except TimeoutError:
            raise _still_recovering() from None

    def manager(self) -> Manager | None:
        """Return the manager if it can be reached."""
        status = self.replica.status
        if status.role is MemberRole.LEADER:
            ready = self.is_manager and status.accepts_proposals
            return Manager(self._node, self.url, here=True) if ready else None
        leader = status.leader
        if leader is None or status.sealed or self.replica.leader_silence_s() > OFFLINE_AFTER_S:
            return None
        url = self.url_of(leader)
        return Manager(leader, url, here=False) if url else None

    def url_of(self, node: NodeId) -> str:
        """Return the URL of a node's API; empty if it is unknown."""
        if node == self._node:
            return self.url
        peer = self._membership.transport.peer(node)
        if peer is not None and peer.url:
            return peer.url
        addresses = self._membership.address_book.addresses(node)
        return url_of(addresses[0]) if addresses else ""

    def _public_url_of(self, node: NodeId) -> str:
        """Return a node's address on its network, whether or not this node can dial it."""
        transport = self._membership.transport
        if (peer := transport.peer(node)) is None or not peer.relay_url:
            return self.url_of(node)
        return "" if node in transport.relay.outside else url_of(peer.address)

    async def wait_for_manager(
        self, timeout_s: float | None, but: Manager | None = None
    ) -> Manager | None:
        """Wait until there is a manager, and return it; return None after the time-out.

        `but` is a manager that has just failed to answer. If it is still the manager, it is
        returned only once it has sent a sign of life.
        """
        began_s = clock.steady_s()
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while True:
                    manager = self.manager()
                    waited_s = clock.steady_s() - began_s
                    heard_since = waited_s > self.replica.leader_silence_s() + POLL_S
                    if manager is not None and (manager != but or heard_since):
                        return manager
                    await self._wait_for_change()
        return None

    async def wait_for_change(self, manager: Manager | None, timeout_s: float | None) -> None:
        """Wait until `manager()` returns something else, or until the time-out."""
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while self.manager() == manager:
                    if manager is None:
                        await self._wait_for_change()
                    elif manager.here:
                        await clock.aligned_wait(self._changed, OWN_ROLE_POLL_S)
                    else:
                        # A silent manager still counts as the manager for this many seconds.
                        certain_s = OFFLINE_AFTER_S - self.replica.leader_silence_s()
                        await self._wait_for_change(max(certain_s, POLL_S))

    async def follow_managers(self, on_new: Callable[[], None]) -> None:
        """Call `on_new` whenever the farm has a manager again, or a different manager."""
        manager = self.manager()
        while True:
            await self.wait_for_change(manager, None)
            if (manager := self.manager()) is not None:
                on_new()

    async def _wait_for_change(self, within_s: float = POLL_S) -> None:
        """Wait for a change, but not long, because silence causes no event."""
        await clock.wait_for(self._changed, within_s)

    def is_member_address(self, address: str) -> bool:
        """Return whether a connected member of the farm has this IP address."""
        transport = self._membership.transport
        return any(transport.is_peer(node, address) for node in transport.connected())

    async def finds_member(self) -> bool:
        """Return whether another member runs within reach, without relying on a connection."""
        membership = self._membership
        if clock.steady_s() - membership.transport.admission.member_failed_s < REDIAL_WITHIN_S:
            # A member has just tried to connect, which is proof enough. If it is behind a firewall,
            # it would not answer the requests below.
            return True
        # A refusal proves a member only in a locked farm: any open farm refuses foreign networks.
        signs = (HTTPStatus.OK, HTTPStatus.FORBIDDEN if membership.lock.connector.locked else None)
        book = membership.address_book
        asked = (_status_at(at, node) for node in membership.nodes for at in book.addresses(node))
        return any(status in signs for status in await asyncio.gather(*asked))

    def record_refusal(self, node: NodeId, address: str) -> bool:
        """Record that a node has called from a foreign network; return whether it is a member."""
        if is_member := self._membership.is_member(node):
            self._refused[node] = address, clock.steady_s()
        return is_member

    def _refused_members(self) -> Iterator[cluster.RefusedMember]:
        """Yield the members that were refused lately, so that a person can allow their network.

        Public networks are never offered, because a node's id proves nothing in an open farm.
        """
        membership = self._membership
        for node, (address, refused_s) in self._refused.items():
            is_recent = clock.steady_s() - refused_s < REFUSED_SHOWN_S
            is_in = node in membership.transport.peers or membership.allows_caller(address)
            if is_recent and not is_in and (network := private_network_of(address)):
                yield cluster.RefusedMember(self._name_of(node), address, network)

    def is_in_touch(self) -> bool:
        """Return whether this node knows of the latest change, as it has just heard the manager.

        This is also true for the manager itself, and while the farm has no manager.
        """
        role = self.replica.status.role
        if role is MemberRole.NON_MEMBER:
            return False
        if role is MemberRole.LEADER or self.manager() is None:
            return True
        is_heard = self.replica.leader_silence_s() < MAX_LEADER_SILENCE_S
        return is_heard and self.replica.has_own_generation

    def is_fresh(self) -> bool:
        """Return whether this node has just heard the manager, and applied all known changes."""
        is_following = self.replica.status.role is not MemberRole.LEADER and self.manager()
        return self.is_in_touch() and not (is_following and self.replica.lag)

    def view(self) -> ClusterView:
        replica, status = self.replica, self.replica.status
        config = self._membership.config
        manager = self.manager()
        has_data = status.leader or replica.applied_index > 0
        nodes = self.nodes()
        sentences = self._membership.transport.dialler.refusals()
        refusals = tuple(filter(None, (self.why_locked_out(), *sentences)))
        peers = self._membership.transport.peers.best_connections()
        reports = {peer.peer_can_dial for peer in peers} - {None}
        absences = tuple(self._absences(nodes))
        is_open = not self._membership.lock.connector.locked
        return ClusterView(
            farm=self._membership.farm_name,
            farm_id=next(iter(self._membership.farms), None),
            generation=status.generation_id or bytes(16),
            depth=status.depth,
            term=status.term,
            manager=None if manager is None else manager.id,
            sealed=status.sealed,
            provisional=self._is_provisional(nodes),
            age_s=self.replica.data_age_s() if has_data else None,
            nodes=nodes,
            voters=tuple(node_id_of(voter) for voter in status.voters),
            strangers=tuple(self._strangers()),
            notes=(*refusals, *self._notes(), *absences),
            absences=absences,
            refusals=refusals,
            refused=tuple(self._refused_members()),
            announced=config.discovery and not config.solo,
            foreign_networks=self.networks.foreign if is_open else (),
            away_networks=self.networks.away_from_home() if is_open else (),
            neighbour=self._membership.neighbours.first() if is_open else None,
            is_reachable=any(reports) if reports else None,
        )

    def _is_provisional(self, nodes: Sequence[NodeView]) -> bool:
        """Return whether absent machines may have changes that this part of the farm lacks.

        Machines that were removed from the farm do not count.
        """
        status = self.replica.status
        if status.missing_voters:  # Only the manager knows which voters are missing.
            return bool(self._missing_voters())
        some_are_off = not all(node.online for node in nodes)
        return status.incomplete and (status.role is MemberRole.LEADER or some_are_off)

    def _missing_voters(self) -> list[NodeId]:
        known = self._membership.nodes
        missing = map(node_id_of, self.replica.status.missing_voters)
        return [voter for voter in missing if voter in known]

    def nodes(self) -> tuple[NodeView, ...]:
        """Return all nodes; this is much cheaper than `view`."""
        return tuple(self._nodes())

    def temporary_nodes(self) -> frozenset[NodeId]:
        """Return the temporary nodes that were connected lately, which may include this one."""
        membership = self._membership
        return frozenset(filter(membership.is_temporary, (self._node, *membership.greetings)))

    def other_nodes(self) -> list[NodeView]:
        return [node for node in self._nodes() if node.id != self._node]

    def other_versions(self) -> list[NodeView]:
        """Return the connected nodes of other versions. Everywhere else, they count as off."""
        connected = self._membership.other_versions()
        return [
            structs.replace(node, online=True, contact=Contact.RESPONDS)
            for node in self._nodes()
            if node.id in connected
        ]

    def _nodes(self) -> Iterator[NodeView]:
        membership = self._membership
        members = {node_id_of(m.member_id): m for m in self.replica.members()}
        newest = max((m.match_index for m in members.values()), default=self.replica.applied_index)
        learners = [n for n, m in members.items() if not m.voter and m.silence_s < OFFLINE_AFTER_S]
        standbys = set(sorted(n for n in learners if not membership.never_votes(n))[:STANDBYS])
        # Only admitted nodes count: just after entering a locked farm, this node's tables still
        # list the members of its former farm.
        known = membership.nodes.items()
        admitted = (node for node, (_, key) in known if self._membership.lock.connector.admits(key))
        nodes = {self._node, *admitted, *membership.transport.connected()}
        for node in sorted(nodes):
            member = members.get(node)
            applied, online, why = self._node_state(node, member)
            own = node == self._node
            greeting = membership.greeting() if own else membership.greetings.get(node)
            peer = membership.transport.peer(node)
            yield NodeView(
                id=node, name=self._name_of(node), url=self.url_of(node),
                role=self._role_of(node, online=online, standby=node in standbys),
                online=online, applied=applied,
                lag=max(0, newest - applied) if online and member is not None else 0,
                seen_s=0.0 if own or peer else member.silence_s if member else None, why=why,
                version=membership.other_version_of(node) or (greeting.version if greeting else ""),
                copied_from=None if greeting is None else greeting.copied_from,
                clock_ahead_s=None if peer is None else peer.clock_ahead_s,
                temporary=membership.is_temporary(node), relayed=bool(peer and peer.relay_url),
                public_url=self._public_url_of(node),
                public_key=b"" if greeting is None else greeting.public_key,
                contact=self._contact(node, peer),
                power=self.power_plan(node),
            )  # fmt: skip

    def _contact(self, node: NodeId, peer: Connection | None) -> Contact:
        now_s, membership = clock.steady_s(), self._membership
        if membership.other_version_of(node):
            return Contact.OTHER_VERSION
        if node == self._node or (peer is not None and now_s - peer.heard_s < SILENT_AFTER_S):
            return Contact.RESPONDS
        if self._is_locked_out():
            return Contact.LOCKED_OUT
        if membership.refuses_connections(node):
            return Contact.ENDED
        if now_s - self._began_s < SILENT_AFTER_S or not membership.transport.is_wanted(node):
            return Contact.UNKNOWN
        return Contact.SILENT

    def _is_locked_out(self) -> bool:
        """Return whether this node's own locked farm refuses it.

        A node of an open farm is never locked out: it may just have met an unrelated locked farm.
        """
        membership = self._membership
        is_refused = bool(self.why_locked_out()) and membership.lock.connector.locked
        return is_refused and not membership.transport.connected()

    def _node_state(self, node: NodeId, member: Member | None) -> tuple[int, bool, str]:
        """Return a node's applied index, whether it is online, and if not, why."""
        peer = self._membership.transport.peer(node)
        if version := self._membership.other_version_of(node):
            return 0, False, f"it runs another version, {version}"
        if node == self._node:
            return self.replica.applied_index, True, DISK_FULL if self.replica.disk_full else ""
        if peer is not None and peer.disk_full:
            return peer.applied, True, DISK_FULL
        if member is not None and member.silence_s < OFFLINE_AFTER_S:
            why = "it is about to leave" if member.leaving else ""
            return member.match_index, True, why
        if peer is not None:
            return (peer.applied if member is None else member.match_index), True, ""
        if (plan := self.power_plan(node)).is_down:
            return 0, False, f"it {plan.text}"
        if self._is_locked_out():
            return 0, False, "its locked farm does not admit this machine"
        addresses = self._membership.address_book.addresses(node)
        if not addresses:
            return (
                0,
                False,
                "its address is unknown; start it, or name it in “Join by address” or with --join",
            )
        places = ", ".join(f"{address.host}:{address.port}" for address in addresses[:3])
        if self._membership.refuses_connections(node):
            return 0, False, f"its machine is on, but flamenco-p2p does not run at {places}"
        return 0, False, f"it does not answer at {places}; it is off, stopped or out of reach"

    def _role_of(self, node: NodeId, *, online: bool, standby: bool) -> cluster.NodeRole:
        status = self.replica.status
        if status.leader == node:
            return "leader"
        if node in {node_id_of(voter) for voter in status.voters}:
            return "voter"
        greeting = self._membership.greetings.get(node)
        if node == self._node:
            is_non_member = status.role is MemberRole.NON_MEMBER
        else:
            is_non_member = online and greeting is not None and greeting.guest and not standby
        if is_non_member and node not in self._membership.nodes:
            return "guest"
        return "standby" if standby else "observer"

    def _name_of(self, node: NodeId) -> str:
        if node == self._node:
            return self._membership.config.name
        identity = self._membership.nodes.get(node)
        greeting = self._membership.greetings.get(node)
        return identity[0] if identity else greeting.name if greeting else format_id(node)[:8]

    def _strangers(self) -> Iterator[cluster.ForeignFarmView]:
        now_s = clock.steady_s()
        for node, foreign_node in self._membership.foreign_nodes.items():
            if node in self._membership.removed:
                # That node has left this farm. It returns only if a person accepts this farm there.
                continue
            farms = foreign_node.greeting.farms
            if now_s - foreign_node.seen_s < FOREIGN_FARMS_SHOWN_S and farms:
                yield cluster.ForeignFarmView(
                    farm=FarmId(farms[0]), name=foreign_node.greeting.farm, node=node,
                    node_name=foreign_node.greeting.name, url=foreign_node.url,
                    seen_s=now_s - foreign_node.seen_s,
                )  # fmt: skip

    def _notes(self) -> Iterator[str]:
        status, membership = self.replica.status, self._membership
        peers = sorted(membership.transport.peers.best_connections(), key=lambda one: one.node)
        cannot_vote = membership.is_outside or bool(self.why_locked_out())
        is_cut_off = membership.lock.connector.locked and cannot_vote and not peers
        if self.replica.disk_full:
            yield _disk_full_note(self._membership.config.name)
        elif status.role is MemberRole.NON_MEMBER:
            end = "leaves" if self._membership.is_temporary(self._node) else "starts a new one"
            yield f"This machine is looking for a farm. If it finds none, it {end}."
        elif self.manager() is None and is_cut_off:
            if not self.why_locked_out():
                yield "This machine cannot reach the farm. It keeps trying; check its connection."
        elif self.manager() is None and self.way_back.is_open:
            yield "This machine tries a new version, and waits for another machine that has it."
        elif self.manager() is None and not status.has_left:
            yield "The machines are electing a new manager; accepted changes are safe."
        if status.sealed:
            yield "Two parts of the farm are merging; this takes a few seconds."
        yield from (_disk_full_note(peer.name) for peer in peers if peer.disk_full)
        known = {peer.name: peer.clock_ahead_s for peer in peers if peer.clock_ahead_s is not None}
        yield from wrong_clocks({self._membership.config.name: 0.0, **known})
        yield from self._version_notes()

    def _absences(self, nodes: Sequence[NodeView]) -> Iterator[str]:
        """Yield the notes about absent machines. These are no faults: a laptop may be closed."""
        status, membership = self.replica.status, self._membership
        if missing := [self._name_of(voter) for voter in self._missing_voters()]:
            yield (
                f"This part of the farm continues without {', '.join(missing)}. "
                "Changes that are only there will appear after the return. If both parts change "
                "the same value, the later change counts."
            )
        copies = sum(one.responds and not one.temporary for one in nodes)
        expected = len(membership.nodes) - sum(one.power.is_down for one in nodes)
        if len(status.voters) == 1 and copies <= 1 and expected > 1:
            yield "Until another machine is back, new jobs and changes are saved on only one."

    def _version_notes(self) -> Iterator[str]:
        membership = self._membership
        others = sorted(membership.other_versions().values(), key=lambda one: one.name)
        if names := [f"“{one.name}” ({one.version})" for one in others]:
            yield (
                f"This machine has version {__version__}, and works apart from {join_names(names)} "
                "until all have the same version. Update the farm under “Machines”, or with "
                "`flamenco-p2p update`; nothing is lost."
            )
        now_s = clock.steady_s()
        for other in membership.incompatible_nodes.values():
            if now_s - other.seen_s < FOREIGN_FARMS_SHOWN_S:
                yield (
                    f"“{other.greeting.name}” at {other.url} runs flamenco-p2p "
                    f"{other.greeting.version}, this machine {__version__}. They cannot work "
                    "together: install this version there, as you did the first time."
                )


async def _status_at(address: Address, node: NodeId) -> int:
    """Return the HTTP status with which a node answers at an address; 0 if it does not answer."""
    with suppress(FarmError):
        async with client.Connection(url_of(address), addressee=format_id(node)) as asked:
            return (await asked.call("GET", routes.GET_VERSION.path, limit_s=SILENT_AFTER_S)).status
    return 0


def _disk_full_note(name: str) -> str:
    return f"The disk of “{name}” is full. The farm goes on without its copy until it has space."


def _still_recovering() -> TemporarilyUnavailable:
    return TemporarilyUnavailable(
        "This machine is still restoring the farm's data.",
        remedy="Try again in a few seconds; nothing accepted is lost.",
    )
