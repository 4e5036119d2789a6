"""Dial other nodes: which ones, at which addresses, and when to try again.

An address is only a hint: any machine may get it at any time, including this machine. So a node
that announces itself at an address is dialled there, whatever was found there before.
"""

import asyncio
import logging
import math
import random
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from http import HTTPStatus
from itertools import chain
from typing import Final

import aiohttp
import msgspec
from msgspec import Struct, field
from yarl import URL

from flamenco_p2p import clock, routes
from flamenco_p2p.client.lines import LockedOut, NotAMember, lines_of
from flamenco_p2p.cluster.network.addresses import resolve_avoiding, url_of
from flamenco_p2p.cluster.network.admission import HANDSHAKE_TIMEOUT_S, PeerAdmission
from flamenco_p2p.cluster.network.connection import Connection, WebSocket
from flamenco_p2p.cluster.network.relay import Relay
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.wire.cluster import peer_protocol as protocol
from flamenco_p2p.wire.cluster.peer_protocol import Address, CloseCode, Greeting, KnownNode
from flamenco_p2p.wire.farm_info import Error

log = logging.getLogger(__name__)

_ERRORS = (aiohttp.ClientError, OSError, ValueError)
_REJECTIONS = (CloseCode.OTHER_FARM, CloseCode.INCOMPATIBLE_VERSION)

MAX_ANSWER_BYTES: Final = 2000

MAX_NODES: Final = 4096
MAX_ADDRESSES: Final = 8
FIRST_RETRY_S: Final = 0.3
URGENT_RETRY_S: Final = 2.0
NORMAL_RETRY_S: Final = 10.0
REJECTED_RETRY_S: Final = 30.0
# A long pause does no harm, as a node that comes back dials this node itself.
UNREACHABLE_RETRY_S: Final = 60.0
UNREACHABLE_AFTER_FAILURES: Final = 30


class Dialler:
    """Connects to a node: at each of its addresses, and then through a member that relays."""

    def __init__(self, admission: PeerAdmission, targets: DialTargets, relay: Relay) -> None:
        self._connector = lines_of(admission.own)
        self._admission = admission
        self._targets = targets
        self._relay = relay
        self._refusals: dict[Address, str] = {}

    def refusals(self) -> list[str]:
        """Return the reasons why other nodes refuse this machine, as sentences for people.

        A node that is connected at another address is left out.
        """
        connected, has = self._admission.peers.nodes(), self._targets.has
        return [why for at, why in self._refusals.items() if not any(has(n, at) for n in connected)]

    async def dial(
        self, session: aiohttp.ClientSession, target: DialTarget, *, nearer: bool
    ) -> Connection | None:
        """Try to connect to a target; return None if that fails.

        With `nearer`, the node is connected already, so only ways without VPN or relay are tried.
        """
        rejected, has_answered, refused_by = False, False, None
        avoided = self._admission.peers.tunnels if nearer else frozenset()
        for address in target.attempts():
            # Only a rejection at the node's likeliest address counts, as a stranger may have taken
            # over one of its former addresses.
            is_likeliest = target.likeliest_first()[:1] in ([], [address])
            for at in await self._resolve(target, address, avoided):
                try:
                    websocket, key = await self._open_socket(session, at)
                except _ERRORS as error:
                    await self._note_failure(session, target, at, error)
                    has_answered |= self._connector.locked and isinstance(error, LockedOut)
                    refuses = isinstance(error, NotAMember if self._connector.locked else LockedOut)
                    rejected |= is_likeliest and refuses
                    continue
                self._refusals.pop(at, None)
                result = await self._admission.admit(websocket, key, *at, target.node)
                if isinstance(result, Greeting):
                    self._targets.on_connected(target, result.node, address, at, clock.steady_s())
                    return Connection(websocket, result, at, key, dialled=True)
                if result.code == CloseCode.SELF_CONNECTION:
                    self._targets.on_own_address(target, address, at)
                greeting = result.peer_greeting
                has_answered |= greeting is not None and greeting.node == target.node
                rejected |= is_likeliest and result.code in _REJECTIONS
                if result.code == CloseCode.OTHER_FARM and target.node is None:
                    refused_by = greeting
        if not (has_answered or nearer):
            if (connection := await self._dial_by_relay(session, target)) is not None:
                return connection
            # This machine is outside the farm's network, where a stranger may have the member's
            # address. So a rejection says nothing about the member.
            rejected &= not (self._relay.is_outside and target.node)
        self._targets.on_failed(target, clock.steady_s(), rejected=rejected)
        if refused_by is not None:
            self._admission.membership.on_join_refused(refused_by)
        return None

    async def _resolve(
        self, target: DialTarget, address: Address, avoided: frozenset[str]
    ) -> list[Address]:
        found = await resolve_avoiding(address, avoided)
        for at in found if target.node is None else ():
            self._admission.membership.on_named_host(at.host)
        return found

    async def _dial_by_relay(
        self, session: aiohttp.ClientSession, target: DialTarget
    ) -> Connection | None:
        node = target.node
        if node is None or node == self._admission.own or node in self._admission.peers:
            return None
        if self._relay.relay_to(node) is None:
            target.has_relay = False
            return None
        with suppress(*_ERRORS):
            at = await self._relay.address_of(node)
            websocket, key = await self._open_socket(session, at, 3 * HANDSHAKE_TIMEOUT_S)
            result = await self._admission.admit(websocket, key, *at, node)
            if isinstance(result, Greeting):
                return Connection(
                    websocket, result, Address(at.host, 0), key,
                    dialled=True, relayed=True, relay_url=url_of(at),
                )  # fmt: skip
        return None

    async def _open_socket(
        self, session: aiohttp.ClientSession, at: Address, limit_s: float = HANDSHAKE_TIMEOUT_S
    ) -> tuple[WebSocket, bytes]:
        async with asyncio.timeout(limit_s):
            return await self._connector.connect(
                session, _url(at), autoping=False, compress=0, max_msg_size=protocol.MAX_FRAME_BYTES
            )

    async def _note_failure(
        self, session: aiohttp.ClientSession, target: DialTarget, at: Address, error: Exception
    ) -> None:
        log.debug("%s:%d does not answer: %s", *at, error)
        node, listener = target.node, self._admission.listener
        cause = error.os_error if isinstance(error, aiohttp.ClientConnectorError) else error
        if isinstance(error, LockedOut):
            listener.on_locked_out(node, at)
        if node is not None:
            # A refusal proves that the node has ended only at the address where it was reached.
            # Elsewhere, a firewall or another machine may refuse.
            is_refused = isinstance(cause, ConnectionRefusedError) and at == target.reached
            if is_refused and node not in self._admission.peers:
                listener.on_connection_refused(node)
        is_forbidden = getattr(error, "status", None) == HTTPStatus.FORBIDDEN
        if not (is_forbidden and (why := await self._ask_why(session, node, at))):
            self._refusals.pop(at, None)
            return
        if at not in self._refusals:
            extra = {"is_for_other_machine": True}
            log.warning("The farm at %s refuses this machine: %s", at.host, why, extra=extra)
        self._refusals[at] = f"The farm at {at.host} refuses this machine: {why}"
        # A node that refuses this machine is running, so it must not count as unreachable.
        target.failures = min(target.failures, UNREACHABLE_AFTER_FAILURES - 1)

    async def _ask_why(
        self, session: aiohttp.ClientSession, node: NodeId | None, at: Address
    ) -> str:
        """Ask a node by plain HTTP why it refuses this machine; return "" if it does not say.

        The error of a refused WebSocket lacks the reason. The request also tells the other node who
        asks.
        """
        ids = {protocol.NODE_HEADER: self._admission.own, protocol.ADDRESSEE_HEADER: node}
        headers = {name: format_id(one) for name, one in ids.items() if one}
        with suppress(aiohttp.ClientError, OSError, msgspec.MsgspecError, UnicodeError):
            url = _url(at).with_scheme("http")
            asking = session.get(url, headers=headers, allow_redirects=False)
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_S), asking as response:
                body = await response.content.read(MAX_ANSWER_BYTES)
            if response.status == HTTPStatus.FORBIDDEN:
                return msgspec.json.decode(body, type=Error).message
        return ""


def _url(at: Address) -> URL:
    return URL.build(scheme="ws", host=at.host, port=at.port, path=routes.CONNECT_PEER.path)


class DialTarget(Struct):
    """A node to dial, or with `node` None an address whose node is not known yet."""

    node: NodeId | None
    # For each address, this says when the node was last heard there, on the steady clock; 0 means
    # never.
    addresses: dict[Address, float] = field(default_factory=dict)
    reached: Address | None = None  # The address at which dialling last succeeded.
    host_name: Address | None = None  # Set if a person has given a host name for the node.
    has_relay: bool = False  # True if a peer has offered to relay to the node.
    failures: int = 0
    rejected: bool = False
    due_s: float = 0.0
    dialling: bool = False

    def likeliest_first(self) -> list[Address]:
        """Return the addresses, ordered by when the node was last heard there, latest first.

        In a tie, the address that was added last comes first.
        """
        newest_first = list(reversed(self.addresses))
        return sorted(newest_first, key=lambda address: -self.addresses[address])

    def attempts(self) -> Iterator[Address]:
        """Yield each address to dial once; an address that is announced meanwhile comes next."""
        tried: set[Address] = set()
        while left := [one for one in self.likeliest_first() if one not in tried]:
            tried.add(left[0])
            yield left[0]
        if self.host_name is not None:
            yield self.host_name


class DialTargets:
    def __init__(self, own: NodeId, rng: random.Random) -> None:
        self._own = own
        self._rng = rng
        self._nodes: dict[NodeId, DialTarget] = {}
        self._unidentified: dict[Address, DialTarget] = {}
        self._own_addresses: set[Address] = set()
        self._urgent = False

    def add_address(self, node: NodeId, address: Address) -> bool:
        """Add an address of a node, to be dialled at once; return False if it is known."""
        if self.has(node, address) or (node == self._own and address in self._own_addresses):
            return False
        if (target := self._target_for(node)) is None:
            return False
        if len(target.addresses) >= MAX_ADDRESSES:
            del target.addresses[target.likeliest_first()[-1]]
        target.addresses[address] = 0.0
        target.failures, target.due_s = 0, 0.0
        return True

    def on_relay_found(self, node: NodeId) -> None:
        """Dial a node at once, because a peer has offered to relay connections to it."""
        if node != self._own and (target := self._target_for(node)) is not None:
            target.has_relay, target.failures, target.due_s = True, 0, 0.0

    def _target_for(self, node: NodeId) -> DialTarget | None:
        if node not in self._nodes and len(self._nodes) < MAX_NODES:
            self._nodes[node] = DialTarget(node)
        return self._nodes.get(node)

    def has(self, node: NodeId, address: Address) -> bool:
        return node in self._nodes and address in self._nodes[node].addresses

    def on_heard(self, node: NodeId, address: Address, now_s: float) -> None:
        """Dial a node at once where it has announced itself, unless it has rejected us there."""
        self._own_addresses.discard(address)
        self.add_address(node, address)
        if (target := self._nodes.get(node)) is not None:
            if not target.rejected or target.likeliest_first()[0] != address:
                target.rejected, target.due_s = False, 0.0
            target.addresses[address] = now_s

    def on_own_address_lost(self, address: Address) -> None:
        """Dial this node's former address, as another machine of the farm may have got it."""
        self._own_addresses.discard(address)
        self.add_address(self._own, address)

    def add_unidentified(self, address: Address) -> None:
        self._unidentified.setdefault(address, DialTarget(None, {address: 0.0}))

    def forget(self, node: NodeId) -> None:
        self._nodes.pop(node, None)

    def set_urgent(self, *, urgent: bool) -> None:
        if urgent and not self._urgent:
            for target in self._all_targets():
                if not target.rejected:
                    target.due_s = 0.0
        self._urgent = urgent

    def retry_rejected(self) -> None:
        for target in self._all_targets():
            if target.rejected:
                target.rejected, target.due_s = False, 0.0

    def due(self, now_s: float, wanted: Callable[[NodeId], bool]) -> list[DialTarget]:
        found = [target for target in self._waiting(wanted) if now_s >= target.due_s]
        return sorted(found, key=lambda target: target.failures)

    def next_due_s(self, wanted: Callable[[NodeId], bool]) -> float:
        return min((target.due_s for target in self._waiting(wanted)), default=math.inf)

    def _waiting(self, wanted: Callable[[NodeId], bool]) -> Iterator[DialTarget]:
        for target in self._all_targets():
            has_way = target.addresses or target.host_name or target.has_relay
            if has_way and not target.dialling and (target.node is None or wanted(target.node)):
                yield target

    def on_connected(
        self, target: DialTarget, node: NodeId, dialled: Address, at: Address, now_s: float
    ) -> None:
        """Record that dialling the address `dialled` has led to `node`.

        `at` is the IP address that `dialled` was resolved to.
        """
        if target.node != node:
            self._drop(target, dialled)
            # The host name has led to another node. DNS may be out of date, so the name is tried
            # again later.
            if dialled == target.host_name:
                self.on_failed(target, now_s)
        self.add_address(node, at)
        if (known := self._nodes.get(node)) is not None:
            known.addresses[at] = now_s
            known.reached, known.failures, known.rejected = at, 0, False
            if dialled != at and target.node is None:
                known.host_name = dialled

    def on_own_address(self, target: DialTarget, dialled: Address, at: Address) -> None:
        """Record that dialling led to this node itself."""
        self._own_addresses.add(at)
        self._drop(target, dialled)

    def _drop(self, target: DialTarget, address: Address) -> None:
        target.addresses.pop(address, None)
        self._unidentified.pop(address, None)
        if target.reached == address:
            target.reached = None

    def on_failed(self, target: DialTarget, now_s: float, *, rejected: bool = False) -> None:
        target.failures += 1
        target.rejected = rejected
        if rejected:
            pause_s = REJECTED_RETRY_S
        elif target.failures > UNREACHABLE_AFTER_FAILURES:
            pause_s = UNREACHABLE_RETRY_S
        else:
            most_s = URGENT_RETRY_S if self._urgent else NORMAL_RETRY_S
            pause_s = min(FIRST_RETRY_S * 1.6 ** min(target.failures - 1, 10), most_s)
        target.due_s = now_s + pause_s * self._rng.uniform(0.7, 1.0)

    def on_disconnected(
        self, node: NodeId, at: Address, heard_s: float, now_s: float, *, at_once: bool
    ) -> None:
        """Plan when to dial a node again, after the last connection with it has ended."""
        if (target := self._nodes.get(node)) is None:
            return
        if at in target.addresses:
            target.addresses[at] = max(target.addresses[at], heard_s)
        if target.reached != at:
            target.reached = None
        if at_once:
            target.failures, target.due_s = 0, 0.0
        else:
            self.on_failed(target, now_s)

    def gossip_sample(self, first: Iterable[KnownNode]) -> tuple[KnownNode, ...]:
        """Return a random sample of nodes and their addresses, to tell a new peer about them.

        It is drawn from `first` and from the other nodes that this node has reached.
        """
        chosen = {known.node: known for known in first}
        for target in self._nodes.values():
            if target.node is not None and target.reached is not None:
                chosen.setdefault(target.node, KnownNode(target.node, *target.reached))
        everybody = list(chosen.values())
        return tuple(self._rng.sample(everybody, min(len(everybody), protocol.MAX_GOSSIP)))

    def _all_targets(self) -> Iterator[DialTarget]:
        return chain(self._nodes.values(), self._unidentified.values())
