"""How a node calls other nodes: plainly, or with TLS and both keys.

It encrypts in a locked farm, on a foreign network, and through a relay.
Every request to another node goes through `lines_of` its own node, so none can be forgotten.
"""

import asyncio
import secrets
import socket
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from http import HTTPStatus
from typing import Any, Final
from weakref import WeakKeyDictionary

import aiohttp
from yarl import URL

from flamenco_p2p.client.node_key import KEY_BYTES, SERVER_NAME, NodeKey, client_context, key_on
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.lock import LOCKED_HEADER, PROOF_HEADER

PROBE_TIMEOUT_S: Final = 3.0


class NotAMember(aiohttp.ClientConnectionError):
    """The machine at an address has no admitted key."""

    def __init__(self) -> None:
        super().__init__("another machine has this address")


class LockedOut(aiohttp.ClientConnectionError):
    """The other node is locked, and does not know this node's key."""

    def __init__(self) -> None:
        super().__init__("it has not admitted this machine")


class _Pin(aiohttp.Fingerprint):
    """Makes aiohttp compare the key after the handshake, before it sends anything."""

    def check(self, transport: asyncio.Transport) -> None:
        if key_on(transport.get_extra_info("ssl_object")) != self.fingerprint:
            transport.abort()
            raise NotAMember

    def __eq__(self, other: object) -> bool:  # requests for the same key share connections
        return isinstance(other, _Pin) and other.fingerprint == self.fingerprint

    def __hash__(self) -> int:
        return hash(self.fingerprint)


class NetworkPolicy:
    """Decides whom an open farm talks with at an address. This one trusts every network."""

    async def look_before_meeting(self, host: str) -> None:
        """Bring the answer for an IP address up to date, before a new connection."""

    def is_stranger(self, key: bytes, host: str) -> bool:
        """Return whether a machine is on a foreign network, and lacks the key of a member."""
        return False


class Lines:
    """A node's connections. `admitted`: the keys that it accepts; None while its farm is open.

    An open node encrypts, too, where the other one demands it: it may have missed the lock.
    """

    def __init__(self, own: NodeKey) -> None:
        self.own = own
        self.admitted: frozenset[bytes] | None = None
        self.policy = NetworkPolicy()
        self.relay_ports: set[tuple[str, int]] = set()
        self.on_unanswered: Callable[[URL], None] = lambda _: None
        self._keys: dict[tuple[str, int], bytes] = {}
        self._sockets: WeakKeyDictionary[socket.socket, tuple[str, int]] = WeakKeyDictionary()
        self._in_threads: dict[Callable[[], None], tuple[str, int]] = {}

    @property
    def locked(self) -> bool:
        return self.admitted is not None

    def admit_only(self, keys: frozenset[bytes] | None) -> None:
        """Set the admitted keys; None opens the farm."""
        if keys is None and self.locked:
            self.forget_all()
        self.admitted = None if keys is None else keys | {self.own.public}

    def admits(self, key: bytes) -> bool:
        """Return whether this node talks with a key; b"" stands for a plain connection."""
        return self.admitted is None or key in self.admitted

    def admits_at(self, key: bytes, host: str) -> bool:
        """Return whether this node talks with a key at an IP address."""
        return self.admits(key) if self.locked else not self.policy.is_stranger(key, host)

    async def key_at(self, url: URL) -> bytes:
        """Return the key to expect at an address; b"" for a plain connection.

        Raises `NotAMember` and `OSError`.
        """
        key = self._keys.get(_place(url), b"")
        lacks_key = not key and _place(url) in self.relay_ports
        if lacks_key or not self.admits_at(key, url.host or ""):
            self.forget(url)
            key = await self._learn(url)
        return key

    async def _learn(self, url: URL) -> bytes:
        key = await probe(url)
        if not self.admits_at(key, url.host or ""):
            raise NotAMember
        self._keys[_place(url)] = key
        return key

    def forget(self, url: URL) -> None:
        """Find out again who has an address, because a connection to it has failed."""
        self._keys.pop(_place(url), None)

    def forget_all(self) -> None:
        """Stop encrypting where that is no longer needed."""
        self._keys.clear()

    def report_failure(self, url: URL) -> None:
        self.forget(url)
        self.on_unanswered(url)

    def new_socket(self, to: aiohttp.AddrInfoType) -> socket.socket:
        """Return a socket for aiohttp that `cut` can end."""
        created = socket.socket(*to[:3])
        self._sockets[created] = to[4][:2]
        return created

    @contextmanager
    def cutting(self, url: URL, give_up: Callable[[], None]) -> Iterator[None]:
        """Let `cut` end a request that runs in a thread."""
        self._in_threads[give_up] = _place(url)
        try:
            yield
        finally:
            del self._in_threads[give_up]

    def cut(self, url: URL) -> None:
        """End all requests and idle connections to an address.

        When either machine has a new address they only fall silent, and each would time out.
        """
        self.forget(url)
        for give_up, place in self._in_threads.items():
            if place == _place(url):
                give_up()
        for opened, place in [*self._sockets.items()]:
            if place == _place(url):
                with suppress(OSError):  # it is closed
                    opened.shutdown(socket.SHUT_RDWR)

    def cut_from(self, is_lost: Callable[[str], bool]) -> None:
        """End all requests and idle connections from addresses that this machine has lost."""
        for opened in [*self._sockets]:
            with suppress(OSError):  # it is closed
                if is_lost(opened.getsockname()[0]):
                    opened.shutdown(socket.SHUT_RDWR)

    def options(self, url: URL, key: bytes, headers: Mapping[str, str] | None) -> dict[str, Any]:
        """Return aiohttp's arguments for a request that only the node with this key can read."""
        if not key:
            return {"url": url, "headers": headers}
        return {
            "url": url.with_scheme(f"{url.scheme}s").with_port(url.port),
            "headers": {**(headers or {}), PROOF_HEADER: self.own.proof_for(key)},
            "ssl": _Pin(key),
            "server_hostname": SERVER_NAME,
        }

    @asynccontextmanager
    async def request(
        self,
        session: aiohttp.ClientSession,
        method: str,
        url: URL | str,
        *,
        headers: Mapping[str, str] | None = None,
        **more: Any,
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a request to another node. Raises `aiohttp.ClientError` and `OSError`."""
        url = URL(url)

        async def send(key: bytes) -> aiohttp.ClientResponse:
            options = self.options(url, key, headers)
            return await session.request(method, **options, **more, allow_redirects=False)

        with self._awaiting_answer(url):
            key = await self.key_at(url)
            response = await send(key)
            if not key and _is_locked_out(response):
                response.close()
                key = await self._learn(url)
                if isinstance(more.get("data"), bytes | None):  # a stream cannot be repeated
                    response = await send(key)
        async with response:
            if _is_locked_out(response):
                raise LockedOut
            yield response

    async def connect(
        self, session: aiohttp.ClientSession, url: URL, **more: Any
    ) -> tuple[aiohttp.ClientWebSocketResponse, bytes]:
        """Open a WebSocket; return it and the other node's key. Raises as `request` does."""
        await self.policy.look_before_meeting(url.host or "")
        if _place(url) in self._keys:
            with suppress(NotAMember):  # another member may have the address by now
                return await self._connect(session, url, **more)
        return await self._connect(session, url, **more)

    async def _connect(
        self,
        session: aiohttp.ClientSession,
        url: URL,
        headers: Mapping[str, str] | None = None,
        **more: Any,
    ) -> tuple[aiohttp.ClientWebSocketResponse, bytes]:
        with self._awaiting_answer(url):
            key = await self.key_at(url)
            while True:
                try:
                    return await session.ws_connect(**self.options(url, key, headers), **more), key
                except aiohttp.WSServerHandshakeError as error:
                    if not _is_locked_out(error):
                        raise
                if key:
                    raise LockedOut
                key = await self._learn(url)

    @contextmanager
    def _awaiting_answer(self, url: URL) -> Iterator[None]:
        """Report an address from which no answer has come, whoever has ended the wait."""
        try:
            yield
        except asyncio.CancelledError:
            # A caller's time limit may be shorter than that of the connection. Behind a firewall
            # that drops packets, its requests then never fail in another way.
            self.on_unanswered(url)
            raise
        except aiohttp.ClientError, OSError:
            self.report_failure(url)
            raise


async def probe(url: URL) -> bytes:
    """Return the key of whichever node answers at an address. Raises `NotAMember`, `OSError`."""
    try:
        async with asyncio.timeout(PROBE_TIMEOUT_S):
            transport, _ = await asyncio.get_running_loop().create_connection(
                asyncio.Protocol, *_place(url), ssl=client_context(), server_hostname=SERVER_NAME
            )
    except ConnectionError, TimeoutError:
        raise
    except OSError as error:  # callers must not take it for an error of their disk
        raise ConnectionError(str(error)) from error
    key = key_on(transport.get_extra_info("ssl_object"))
    transport.abort()
    if not key:
        raise NotAMember
    return key


def _place(url: URL) -> tuple[str, int]:
    return url.host or "", url.port or 0


def _is_locked_out(answer: aiohttp.ClientResponse | aiohttp.ClientResponseError) -> bool:
    return answer.status == HTTPStatus.UNAUTHORIZED and LOCKED_HEADER in (answer.headers or ())


_LINES: Final[dict[NodeId, Lines]] = {}


def open_lines(node: NodeId, private_key: bytes) -> Lines:
    """Set up a node's connections, before any of its parts calls another node."""
    lines = _LINES[node] = Lines(NodeKey(private_key))
    return lines


def lines_of(node: NodeId) -> Lines:
    """Return the connections of a node in this process; a part that runs alone gets a new key."""
    return _LINES.get(node) or open_lines(node, secrets.token_bytes(KEY_BYTES))
