"""HTTP with other members of the farm: connections that stay open, time limits, errors."""

from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from typing import Any, Final, Self, cast

import aiohttp
import msgspec
from yarl import URL

from flamenco_p2p.client.connection import NODE_VERSION, as_json, new_session
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable, StrangeAnswer, as_unreachable
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from flamenco_p2p.wire.route import Route

SILENCE_S: Final = 10.0
CONNECT_S: Final = 2.0
READ_BYTES: Final = 512 * 1024


class PeerSession:
    """A session for `async with`. `node`: this node's id."""

    def __init__(self, node: NodeId) -> None:
        self._node = node
        self._session: aiohttp.ClientSession | None = None

    async def __aenter__(self) -> Self:
        self._session = new_session(
            headers={
                NODE_HEADER: format_id(self._node),
                "Accept-Encoding": "identity",
                **NODE_VERSION,
            },
            timeout=aiohttp.ClientTimeout(sock_connect=CONNECT_S, sock_read=SILENCE_S),
            sockets=lines_of(self._node).new_socket,
            read_bufsize=READ_BYTES,
        )
        return self

    async def __aexit__(self, *_error: object) -> None:
        session, self._session = self._session, None
        if session is not None:
            await session.close()

    @asynccontextmanager
    async def asked(
        self,
        method: str,
        url: str,
        *,
        query: Mapping[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
        body: bytes | None = None,
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a request. Raises `FarmUnreachable`, `FarmSaid`."""
        if self._session is None:
            raise FarmUnreachable(url, "this node is starting or stopping")
        with as_unreachable(url, aiohttp.ClientError):
            async with lines_of(self._node).request(
                self._session, method, URL(url).with_query(query), headers=headers, data=body
            ) as response:
                if response.status >= 300:
                    raise FarmSaid(response.status, f"Status {response.status} from {url}.")
                yield response

    async def call[BodyT, T](
        self, url: str, route: Route[BodyT, T], *ids: str, body: BodyT | None = None, **more: Any
    ) -> T:
        """Call a JSON route of the member at `url`. Raises as `decoded` does.

        The answer is decoded strictly: this node acts on it, and relies on the record's checks.
        """
        if body is not None:
            more |= {"body": as_json(body), "headers": {"Content-Type": "application/json"}}
        wanted = route.answers.get(200)
        decode = msgspec.json.Decoder(wanted).decode if wanted else lambda _: None
        return cast("T", await self.decoded(decode, route.method, url + route.url(*ids), **more))

    async def decoded[T](
        self, decode: Callable[[bytes], T], method: str, url: str, **more: Any
    ) -> T:
        """Return the whole answer to `asked`, decoded. Raises `StrangeAnswer`, too."""
        async with self.asked(method, url, **more) as response:
            body = await response.read()
        try:
            return decode(body)
        except (msgspec.DecodeError, UnicodeError) as error:
            raise StrangeAnswer(str(URL(url).origin()), str(error)) from error
