"""Dial one node: each of its addresses, and then through a member if this machine is outside."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from typing import Final

import aiohttp
import msgspec
from yarl import URL

from flamenco_p2p import clock
from flamenco_p2p.client.lines import LockedOut, NotAMember, lines_of
from flamenco_p2p.cluster.network.admission import HANDSHAKE_TIMEOUT_S, PeerAdmission
from flamenco_p2p.cluster.network.connection import (
    Connection,
    MembershipPolicy,
    PeerConnections,
    WebSocket,
)
from flamenco_p2p.cluster.network.dial_targets import DialTarget, DialTargets
from flamenco_p2p.cluster.network.ip_addresses import resolve, url_of
from flamenco_p2p.cluster.network.relay import Relay
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.cluster.peer_protocol import (
    MAX_FRAME_BYTES,
    PATH,
    Address,
    CloseCode,
    Greeting,
)

log = logging.getLogger(__name__)

_ERRORS = (aiohttp.ClientError, OSError, ValueError)
_REJECTIONS = (CloseCode.OTHER_FARM, CloseCode.INCOMPATIBLE_VERSION)


class Dialler:
    """`on_locked_out` learns of locked nodes that do not know this one, by id if that is known."""

    def __init__(
        self,
        node: NodeId,
        membership: MembershipPolicy,
        admission: PeerAdmission,
        targets: DialTargets,
        peers: PeerConnections,
        relay: Relay,
    ) -> None:
        self._lines = lines_of(node)
        self._membership = membership
        self._admission = admission
        self._targets = targets
        self._peers = peers
        self._relay = relay
        self.refusals = Refusals()
        self.on_locked_out: Callable[[NodeId | None, Address], None] = lambda *_: None

    async def dial(self, session: aiohttp.ClientSession, target: DialTarget) -> Connection | None:
        """Return a connection whose handshake is done; None if no address worked."""
        rejected, is_locked_out, refused_by = False, False, None
        for address in target.attempts():
            # A stranger at a former address says nothing about this node.
            is_likeliest = target.likeliest_first()[:1] in ([], [address])
            for at in await resolve(address):
                try:
                    websocket, key = await self._open_socket(session, at)
                except _ERRORS as error:
                    await self._note_failure(session, target, at, error)
                    is_locked_out |= isinstance(error, LockedOut)
                    refuses = isinstance(error, NotAMember if self._lines.locked else LockedOut)
                    rejected |= is_likeliest and refuses
                    continue
                self.refusals.forget(at)
                result = await self._admission.admit(websocket, key, *at, target.node)
                if isinstance(result, Greeting):
                    self._targets.on_connected(target, result.node, address, at, clock.steady_s())
                    return _connection(websocket, result, at, key)
                if result.code == CloseCode.SELF_CONNECTION:
                    self._targets.on_own_address(target, address, at)
                rejected |= is_likeliest and result.code in _REJECTIONS
                if result.code == CloseCode.OTHER_FARM and target.node is None:
                    refused_by = result.peer_greeting
        if self._relay.is_needed and not is_locked_out and target.node is not None:
            if (connection := await self._dial_by_relay(session, target.node)) is not None:
                return connection
            rejected = False  # on its own network, another machine may have that address
        self._targets.on_failed(target, clock.steady_s(), rejected=rejected)
        if refused_by is not None:
            self._membership.on_join_refused(refused_by)
        return None

    async def _dial_by_relay(
        self, session: aiohttp.ClientSession, node: NodeId
    ) -> Connection | None:
        if self._relay.relay_to(node) is None:
            return None
        with suppress(*_ERRORS):
            at = await self._relay.address_of(node)
            websocket, key = await self._open_socket(session, at, 3 * HANDSHAKE_TIMEOUT_S)
            result = await self._admission.admit(websocket, key, *at, node)
            if isinstance(result, Greeting):
                connection = _connection(websocket, result, Address(at.host, 0), key)
                connection.relayed, connection.url = True, url_of(at)
                return connection
        return None

    async def _open_socket(
        self, session: aiohttp.ClientSession, at: Address, limit_s: float = HANDSHAKE_TIMEOUT_S
    ) -> tuple[WebSocket, bytes]:
        async with asyncio.timeout(limit_s):
            return await self._lines.connect(
                session, _url(at), autoping=False, compress=0, max_msg_size=MAX_FRAME_BYTES
            )

    async def _note_failure(
        self, session: aiohttp.ClientSession, target: DialTarget, at: Address, error: Exception
    ) -> None:
        log.debug("%s:%d does not answer: %s", *at, error)
        node = target.node
        if isinstance(error, LockedOut):
            self.on_locked_out(node, at)
        if node is None:
            await self.refusals.on_failed(session, _url(at), at, error)
        # At any other address, a firewall or another machine may refuse.
        elif _is_connection_refused(error) and node not in self._peers and at == target.reached:
            self._membership.on_connection_refused(node)


def _url(at: Address) -> URL:
    return URL.build(scheme="ws", host=at.host, port=at.port, path=PATH)


def _connection(websocket: WebSocket, greeting: Greeting, at: Address, key: bytes) -> Connection:
    connection = Connection(websocket, greeting, dialled=True, address=at, now_s=clock.steady_s())
    connection.key = key
    return connection


def _is_connection_refused(error: Exception) -> bool:
    cause = error.os_error if isinstance(error, aiohttp.ClientConnectorError) else error
    return isinstance(cause, ConnectionRefusedError)


# --- Why nodes that a person has named (`--join`) do not let this machine in.

MAX_ANSWER_BYTES: Final = 2000


class _Answer(msgspec.Struct):
    message: str


class Refusals:
    """`sentences`: for each address that refuses, its reason and remedy."""

    def __init__(self) -> None:
        self.sentences: dict[Address, str] = {}

    async def on_failed(
        self, session: aiohttp.ClientSession, url: URL, at: Address, error: Exception
    ) -> None:
        """Ask for the reason of a refusal, as the error of a WebSocket does not have it."""
        if getattr(error, "status", None) != HTTPStatus.FORBIDDEN:
            self.forget(at)
            return
        if at in self.sentences:
            return
        with suppress(aiohttp.ClientError, OSError, msgspec.MsgspecError, UnicodeError):
            asking = session.get(url.with_scheme("http"), allow_redirects=False)
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_S), asking as response:
                body = await response.content.read(MAX_ANSWER_BYTES)
            why = msgspec.json.decode(body, type=_Answer).message
            self.sentences[at] = f"The farm at {at.host} refuses this machine: {why}"
            log.warning("%s", self.sentences[at])

    def forget(self, at: Address) -> None:
        """Record that an address does not refuse any more."""
        self.sentences.pop(at, None)
