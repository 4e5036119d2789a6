"""Send one request on to the manager, and relay its response; see `forwarding`.

Bodies are kept as bytes until there is a response. Long responses are streamed, and so are long
uploads, which can be sent only once.
"""

from __future__ import annotations

import asyncio
import math
import socket
import struct
import sys
from collections.abc import AsyncIterator
from typing import Final

import aiohttp
from aiohttp import AddrInfoType, hdrs, web
from msgspec import Struct
from yarl import URL

from flamenco_p2p import __version__
from flamenco_p2p.api.operations.definition import RoutingPolicy
from flamenco_p2p.api.operations.table import routing_of
from flamenco_p2p.api.request_context import (
    CHUNK_BYTES,
    FORWARDED,
    FORWARDED_FOR,
    MAX_JSON_BYTES,
    RESENT,
    Farm,
    caller_of,
    client_disconnected,
    context_of,
    iter_body,
    read_body,
    request_id,
    requested_wait_s,
)
from flamenco_p2p.api.streaming import disconnect
from flamenco_p2p.background import background
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.farm.cluster import Manager
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.rules.software.rollout import numbers
from flamenco_p2p.wire.access import CALLER_HEADER, format_caller
from flamenco_p2p.wire.cluster.peer_protocol import ADDRESSEE_HEADER
from flamenco_p2p.wire.older_nodes import lacks_route, may_need_update, update_advice, with_advice

NOT_MANAGER: Final = "X-Flamenco-Not-Manager"
APPLIED_INDEX: Final = "X-Farm-Index"
"""The index up to which the manager had applied the log when it answered a change."""

DISCONNECT_POLL_S = 1.0  # how soon a disconnected client is noticed
CATCH_UP_TIMEOUT_S = 1.0
CONNECT_TIMEOUT_S = 5.0

FORWARDED_REQUEST_HEADERS: Final = (
    hdrs.AUTHORIZATION, hdrs.CONTENT_TYPE, hdrs.CONTENT_ENCODING, hdrs.ACCEPT, hdrs.RANGE,
    hdrs.IF_RANGE, hdrs.IF_NONE_MATCH, hdrs.IF_MODIFIED_SINCE, hdrs.USER_AGENT,
    hdrs.FROM, hdrs.CACHE_CONTROL,
    "Last-Event-ID", "X-Shaman-Can-Defer-Upload", "X-Shaman-Original-Filename",
)  # fmt: skip
DROPPED_RESPONSE_HEADERS: Final = frozenset(
    name.lower()
    for name in (hdrs.CONNECTION, hdrs.KEEP_ALIVE, hdrs.TRANSFER_ENCODING, hdrs.DATE, hdrs.SERVER,
                 APPLIED_INDEX)
)  # fmt: skip


class _ForwardedRequest(Struct, eq=False):
    """A request sent to a manager. `timeout` cancels it; `response`: its streamed response."""

    request: web.Request
    manager: Manager
    timeout: asyncio.Timeout
    response: web.StreamResponse | None = None


class ManagerClient:
    """This node's requests to the manager."""

    def __init__(self, farm: Farm) -> None:
        self._cluster = farm.cluster
        self._node = format_id(farm.node_id)
        self._lines = lines_of(farm.node_id)
        self._forwarded: set[_ForwardedRequest] = set()
        self._is_forwarding = asyncio.Event()
        self._session: aiohttp.ClientSession

    async def session_context(self, _: web.Application) -> AsyncIterator[None]:
        """Hold a client for other nodes while the application runs."""
        async with (
            aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(limit=0, socket_factory=self._new_socket),
                timeout=aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_S),
                cookie_jar=aiohttp.DummyCookieJar(),
                auto_decompress=False,
            ) as self._session,
            background(self._cancel_stale_requests()),
        ):
            yield

    async def send(self, manager: Manager, request: web.Request) -> web.StreamResponse | None:
        """Return another node's response; None if it does not answer or is not the manager."""
        url = URL(manager.url.rstrip("/") + request.rel_url.raw_path_qs, encoded=True)
        headers = self._request_headers(request) | {ADDRESSEE_HEADER: format_id(manager.id)}
        body: bytes | AsyncIterator[bytes] | None = None
        if _has_streamed_body(request):
            body = iter_body(request)
            if (length := request.headers.get(hdrs.CONTENT_LENGTH)) is not None:
                headers[hdrs.CONTENT_LENGTH] = length
        elif request.body_exists:
            body = await read_body(request)
        forwarded = _ForwardedRequest(request, manager, asyncio.timeout(None))
        try:
            async with forwarded.timeout:
                self._forwarded.add(forwarded)
                self._is_forwarding.set()
                async with self._lines.request(
                    self._session, request.method, url, data=body, headers=headers
                ) as answer:
                    return await self._relay_response(forwarded, answer)
        except (aiohttp.ClientError, OSError, TimeoutError):
            response = forwarded.response
            if response is None or response.content_type == "text/event-stream":
                return response  # the client reconnects, and continues with the next manager
            disconnect(request)
            return response
        finally:
            self._forwarded.discard(forwarded)

    async def _relay_response(
        self, forwarded: _ForwardedRequest, answer: aiohttp.ClientResponse
    ) -> web.StreamResponse | None:
        if answer.status == 421:  # it is not the manager, or another node has its address
            return None
        if _is_short_response(answer):
            body = await relayed_body(answer, self._cluster, forwarded.manager.id)
            short = web.Response(body=body, status=answer.status)
            short.headers.update(response_headers(answer))
            if body:  # it may have changed
                short.headers[hdrs.CONTENT_LENGTH] = str(len(body))
            await self._wait_until_applied(answer)
            return short
        response = web.StreamResponse(status=answer.status, headers=response_headers(answer))
        forwarded.response = response
        await response.prepare(forwarded.request)
        async for chunk in answer.content.iter_any():
            await response.write(chunk)
        return response

    def _request_headers(self, request: web.Request) -> dict[str, str]:
        context = context_of(request)
        headers: dict[str, str] = {
            name: request.headers[name]
            for name in FORWARDED_REQUEST_HEADERS
            if name in request.headers
        }
        if headers.get(hdrs.AUTHORIZATION, "").startswith("Bearer"):
            del headers[hdrs.AUTHORIZATION]  # the token is only valid on this node
        headers[hdrs.ACCEPT_ENCODING] = "identity"
        headers[FORWARDED] = self._node
        headers[CALLER_HEADER] = format_caller(caller_of(request))
        headers[FORWARDED_FOR] = context.client_address
        if request.method not in (hdrs.METH_GET, hdrs.METH_HEAD):
            headers["Idempotency-Key"] = format_id(request_id(request))
        if wait_s := requested_wait_s(request):
            headers["Prefer"] = f"wait={math.ceil(wait_s)}"
        if context.resent:
            headers[RESENT] = "1"
        return headers

    async def _wait_until_applied(self, answer: aiohttp.ClientResponse) -> None:
        """Wait until this node, too, has applied the change that the manager made."""
        index = answer.headers.get(APPLIED_INDEX, "")
        if index.isdecimal():
            await self._cluster.replica.wait_applied(int(index), CATCH_UP_TIMEOUT_S)

    async def _cancel_stale_requests(self) -> None:
        """Cancel requests to a former manager, and requests whose client has disconnected."""
        while True:
            if not self._forwarded:
                self._is_forwarding.clear()
                await self._is_forwarding.wait()
            await self._cluster.wait_for_change(self._cluster.manager(), DISCONNECT_POLL_S)
            manager = self._cluster.manager()
            for forwarded in tuple(self._forwarded):
                if forwarded.manager != manager or client_disconnected(forwarded.request):
                    self._forwarded.discard(forwarded)
                    forwarded.timeout.reschedule(asyncio.get_running_loop().time())

    def _new_socket(self, address: AddrInfoType) -> socket.socket:
        """Return a socket that sends nothing more after it is closed.

        Otherwise the system keeps trying. When a broken cable is repaired, the manager would get a
        change that was made here long ago, and take it for the latest one.
        """
        created = self._lines.new_socket(address)
        no_linger = struct.pack("hh" if sys.platform == "win32" else "ii", 1, 0)
        created.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, no_linger)
        return created


async def relayed_body(
    answer: aiohttp.ClientResponse, cluster: ClusterStatus, node: bytes | None
) -> bytes:
    """Return another node's answer; if that node is too old for the request, it says so."""
    status, body = answer.status, await answer.read()
    if not may_need_update(status, body):
        return body
    older = {
        one.name: one.version
        for one in cluster.nodes()
        if one.id == node
        and (lacks_route(status, body) or numbers(one.version) < numbers(__version__))
    }
    return with_advice(status, body, update_advice(older))


def _has_streamed_body(request: web.Request) -> bool:
    """Return whether a request has a long body, which is streamed instead of kept."""
    if (
        routing_of(request.match_info.route.name) is not RoutingPolicy.MANAGER_UPLOAD
        or not request.body_exists
    ):
        return False
    return request.content_length is None or request.content_length > MAX_JSON_BYTES


def _is_short_response(answer: aiohttp.ClientResponse) -> bool:
    length = answer.content_length
    return answer.status in (204, 304) or (length is not None and length <= CHUNK_BYTES)


def response_headers(answer: aiohttp.ClientResponse) -> dict[str, str]:
    """Return the headers of another node's answer that are passed on."""
    return {
        name: value
        for name, value in answer.headers.items()
        if name.lower() not in DROPPED_RESPONSE_HEADERS
    }
