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
from flamenco_p2p.common import handshake
from flamenco_p2p.common.errors import FarmError, OtherVersion
from flamenco_p2p.routes import GET_VERSION
from flamenco_p2p.rules.errors import certificate_problem
from flamenco_p2p.system.errors import connection_error_text
from flamenco_p2p.wire.cluster.peer_protocol import ADDRESSEE_HEADER
from flamenco_p2p.wire.route import USUAL_LIMIT_S

NODE_VERSION: Final = {handshake.VERSION_HEADER: __version__}
"""The header of a node's requests to other nodes."""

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
        """Raise `FarmSaid` or `OtherVersion` if the status is none of these."""
        if self.status in statuses:
            return self
        said = _Message(f"The node answered with status {self.status}.")
        with suppress(msgspec.DecodeError):
            said = msgspec.json.decode(self.body, type=_Message)
        if self.status == OtherVersion.status and handshake.VERSION_HEADER in self.headers:
            raise OtherVersion(said.message)
        raise FarmSaid(self.status, said.message, is_for_other_machine=said.is_for_other_machine)


class _Message(msgspec.Struct):
    message: str
    is_for_other_machine: bool = False


class _Build(msgspec.Struct):
    git: str


class Connection:
    """A connection to a node, for `async with`. `credentials` may be set later, as a worker does.

    `user`: the person's name for the farm's journal. `addressee`: the id of the only node that may
    answer; "": any.
    """

    def __init__(self, url: str, user: str = "", addressee: str = "") -> None:
        self.url = node_url(url)
        self._headers = {"User-Agent": handshake.user_agent(__version__), "From": quote(user)}
        if addressee:
            self._headers[ADDRESSEE_HEADER] = addressee
        self.credentials: tuple[str, str] | None = None
        self._session: aiohttp.ClientSession | None = None
        self._unstated_version: str | None = None  # of a server whose answers lack the header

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
            return await self._answer(response)

    async def _answer(self, response: aiohttp.ClientResponse) -> Answer:
        return Answer(self.url, response.status, response.headers, await response.read())

    async def require_same_version(self, headers: Mapping[str, str]) -> None:
        """Raise `OtherVersion` if an answer is from a node that does not check versions itself.

        Such nodes, up to 0.5.0, lack the header. So do Flamenco's manager and a proxy's errors,
        which pass.
        """
        if handshake.VERSION_HEADER in headers:
            return
        if self._unstated_version is None:
            self._unstated_version = await self._ask_version()
        if self._unstated_version not in ("", __version__):
            raise handshake.other_version(
                handshake.CallerKind.PROGRAM,
                __version__,
                self._unstated_version,
                str(URL(self.url).origin()),
            )

    async def _ask_version(self) -> str:
        """Return the node's version; "" if something else answers, or nothing."""
        with suppress(FarmError):
            answer = await self.call("GET", GET_VERSION.path)
            return handshake.version_in_build(answer.must_be(200).read_as(_Build).git)
        return ""

    @asynccontextmanager
    async def stream(self, path: str) -> AsyncIterator[AsyncIterator[bytes]]:
        """Read an answer of any length in chunks. Raises `FarmError`."""
        async with self._request("GET", path, limit_s=None, headers={}, body=None) as response:
            await self.require_same_version(response.headers)
            if response.status != 200:
                (await self._answer(response)).must_be(200)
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
