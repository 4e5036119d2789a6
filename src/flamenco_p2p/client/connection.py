"""HTTP with one node: a session that stays open, time limits, and errors for people."""

import math
import ssl
from base64 import b64encode
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Any, Final, Self
from urllib.parse import quote

import aiohttp
import msgspec
from msgspec import Struct
from yarl import URL

from flamenco_p2p import __version__
from flamenco_p2p.client.errors import TOO_SLOW, FarmSaid, FarmUnreachable, StrangeAnswer
from flamenco_p2p.client.trust import SystemTrust
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.versions import version_key
from flamenco_p2p.routes import GET_CLUSTER
from flamenco_p2p.rules.errors import certificate_problem
from flamenco_p2p.system.errors import connection_error_text
from flamenco_p2p.wire.cluster.peer_protocol import ADDRESSEE_HEADER
from flamenco_p2p.wire.farm_info import Cluster
from flamenco_p2p.wire.older_nodes import (
    may_need_update,
    update_advice,
    with_advice,
)
from flamenco_p2p.wire.route import USUAL_LIMIT_S

_CONNECT_LIMIT_S: Final = 5.0
_SILENCE_LIMIT_S: Final = 60.0  # for streams; a node sends something at least every 30 s
_USE_HTTP: Final = "Write the address with http://, unless a proxy adds HTTPS."


def node_url(text: str) -> str:
    """Return an address that a person typed, with `http://` and without a slash at its end."""
    url = "".join(text.split()).strip("<>")  # mail programs wrap and bracket links
    return (url if "://" in url else f"http://{url}").rstrip("/")


def new_session(
    *, sockets: aiohttp.SocketFactoryType | None = None, **options: Any
) -> aiohttp.ClientSession:
    """Return a session without cookies, and without a limit of connections: long polls hold some.

    All sessions of the program are made here. `options`: of `aiohttp.ClientSession`.
    """
    options.setdefault("cookie_jar", aiohttp.DummyCookieJar())
    trust = SystemTrust(ssl.PROTOCOL_TLS_CLIENT)  # see `cli.program.without_certificates`
    connector = aiohttp.TCPConnector(limit=0, socket_factory=sockets, ssl=trust)
    return aiohttp.ClientSession(connector=connector, **options)


class Answer(Struct, frozen=True):
    """The answer to a request, whatever its status."""

    url: str
    status: int
    headers: Mapping[str, str]
    body: bytes

    def read_as[T](self, wanted: type[T]) -> T:
        """Decode the JSON body. Raises `StrangeAnswer`."""
        try:
            return msgspec.json.decode(self.body, type=wanted)
        except msgspec.DecodeError as error:
            raise StrangeAnswer(self.url, str(error)) from error

    def must_be(self, *statuses: int) -> Self:
        """Raise `FarmSaid` if the status is none of these."""
        if self.status in statuses:
            return self
        said = _Message(f"The node answered with status {self.status}.")
        with suppress(msgspec.DecodeError):
            said = msgspec.json.decode(self.body, type=_Message)
        raise FarmSaid(self.status, said.message, is_for_other_machine=said.is_for_other_machine)


class _Message(msgspec.Struct):
    message: str
    is_for_other_machine: bool = False


class Connection:
    """A connection to a node, for `async with`. `credentials` may be set later, as a worker does.

    `user`: the person's name for the farm's journal. `addressee`: the id of the only node that may
    answer; "": any.
    """

    def __init__(self, url: str, user: str = "", addressee: str = "") -> None:
        self.url = node_url(url)
        self._headers = {"User-Agent": f"flamenco-p2p/{__version__}", "From": quote(user)}
        if addressee:
            self._headers[ADDRESSEE_HEADER] = addressee
        self.credentials: tuple[str, str] | None = None
        self._session: aiohttp.ClientSession | None = None

    async def __aenter__(self) -> Self:
        self._session = new_session(headers=self._headers, cookie_jar=aiohttp.CookieJar())
        return self

    async def __aexit__(self, *_error: object) -> None:
        if self._session is not None:
            await self._session.close()

    async def call(
        self,
        method: str,
        path: str,
        *,
        body: bytes | AsyncIterator[bytes] | None = None,
        kind: str = "application/json",
        headers: Mapping[str, str] | None = None,
        limit_s: float | None = USUAL_LIMIT_S,
    ) -> Answer:
        """Send a request; return the whole answer, whatever its status.

        `limit_s`: None: no limit while bytes arrive now and then; infinite: no limit while
        connected. Raises `FarmUnreachable`.
        """
        sent = dict(headers or {})
        if body is not None:
            sent["Content-Type"] = kind
        async with self._request(method, path, limit_s, sent, body) as response:
            return await self._answer(path, response)

    async def _answer(self, path: str, response: aiohttp.ClientResponse) -> Answer:
        status, body = response.status, await response.read()
        if may_need_update(status, body) and path != GET_CLUSTER.path:
            body = with_advice(status, body, await self.update_advice())
        return Answer(self.url, status, response.headers, body)

    async def update_advice(self) -> str:
        """Return the remedy if the node or its manager is older than this program; else ""."""
        try:
            farm = (await self.call("GET", GET_CLUSTER.path)).must_be(200).read_as(Cluster)
        except FarmError:  # another program, or a wrong address
            return ""
        manager = None if farm.manager is None else farm.manager.id
        itself = f"http://{URL(self.url).host_port_subcomponent}/"  # as a node lists itself
        asked = (one for one in farm.nodes if one.id == manager or one.url == itself)
        own = version_key(__version__)
        return update_advice(
            {one.name: one.version for one in asked if version_key(one.version) < own}
        )

    @asynccontextmanager
    async def stream(self, path: str) -> AsyncIterator[AsyncIterator[bytes]]:
        """Read an answer of any length in chunks. Raises `FarmUnreachable`, `FarmSaid`."""
        async with self._request("GET", path, limit_s=None, headers={}, body=None) as response:
            if response.status != 200:
                (await self._answer(path, response)).must_be(200)
            yield response.content.iter_any()

    @asynccontextmanager
    async def _request(
        self,
        method: str,
        path: str,
        limit_s: float | None,
        headers: dict[str, str],
        body: bytes | AsyncIterator[bytes] | None,
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        if self._session is None:
            raise RuntimeError("the connection is used outside its `async with`")
        limit = aiohttp.ClientTimeout(
            total=None if limit_s == math.inf else limit_s,
            sock_connect=_CONNECT_LIMIT_S,
            sock_read=_SILENCE_LIMIT_S if limit_s is None else None,
        )
        if self.credentials is not None:
            pair = ":".join(self.credentials).encode()
            headers["Authorization"] = f"Basic {b64encode(pair).decode()}"
        try:
            url = URL(self.url + path, encoded=True)
            async with self._session.request(
                method, url, data=body, headers=headers, timeout=limit, allow_redirects=False
            ) as response:
                yield response
        except TimeoutError as error:
            raise FarmUnreachable(self.url, TOO_SLOW) from error
        except aiohttp.ClientConnectorCertificateError as error:
            reason = getattr(error.certificate_error, "verify_message", "") or str(error)
            why, remedy = certificate_problem(reason, "this machine")
            raise FarmUnreachable(self.url, why, remedy=remedy) from error
        except aiohttp.ClientConnectorSSLError as error:
            raise FarmUnreachable(self.url, "HTTPS fails there", remedy=_USE_HTTP) from error
        except (aiohttp.ClientError, OSError) as error:
            cause = getattr(error, "os_error", None)
            if self.url.startswith("https:") and isinstance(cause, ConnectionResetError):
                raise FarmUnreachable(self.url, "HTTPS fails there", remedy=_USE_HTTP) from error
            raise FarmUnreachable(self.url, _system_message(error)) from error


def _system_message(error: Exception) -> str:
    """Return the system's error text, without the library's text about sockets and certificates."""
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return "no machine of this name is known"
    if isinstance(error, aiohttp.ClientConnectorError) and error.os_error.errno:
        return connection_error_text(error.os_error)
    return str(error) or type(error).__name__


def as_json(value: Any) -> bytes:
    return msgspec.json.encode(value)
