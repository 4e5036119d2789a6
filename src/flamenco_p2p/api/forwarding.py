"""Forward requests to the manager if only the manager can answer them.

If the manager vanishes before it answers, the request is sent to the next manager with the same
request id. A request is forwarded only once: a node that gets a forwarded request answers it as the
manager, or with status 421 and the header `NOT_MANAGER`, which clients never see.
"""

import asyncio
import math
import socket
import struct
import sys
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Final

import aiohttp
from aiohttp import AddrInfoType, hdrs, web
from aiohttp.typedefs import Handler
from msgspec import DecodeError, Struct, json
from yarl import URL

from flamenco_p2p import clock
from flamenco_p2p.api import request_context
from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import Farm, client_disconnected, context_of, routing_of
from flamenco_p2p.api.streaming import EVENT_STREAM_TYPE, disconnect
from flamenco_p2p.client.connection import NODE_VERSION, new_session
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.common.errors import NotManager, OtherVersion, TemporarilyUnavailable, WrongNode
from flamenco_p2p.farm.cluster import Manager
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.cluster.peer_protocol import ADDRESSEE_HEADER
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.lock import CALLER_HEADER, format_caller
from flamenco_p2p.wire.route import Routing

MANAGER_WAIT_S = 10.0
RETRY_DELAY_S = 0.05
_READS: Final = (Routing.FRESH_REPLICA, Routing.ANY_REPLICA, Routing.MANAGER_READ)
_WITHOUT_ERRORS: Final = (Routing.WORKER_REPORT, Routing.WORKER_POLL, Routing.WORKER_KEEP_ALIVE)

NOT_MANAGER: Final = "X-Flamenco-Not-Manager"
APPLIED_INDEX: Final = "X-Farm-Index"
"""The index up to which the manager had applied the log when it answered a change."""

DISCONNECT_POLL_S = 1.0  # A disconnected client is noticed within this time.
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

LOG_POSITION_HEADER: Final = "X-Farm-Known"
"""Carries the id of a client's last state event. The answering node must have caught up to it."""


def no_manager_error() -> TemporarilyUnavailable:
    return TemporarilyUnavailable(
        "The farm is choosing a new manager.",
        remedy="Try again in a few seconds; nothing that was accepted is lost.",
    )


class Forwarding:
    def __init__(self, farm: Farm) -> None:
        self._cluster = farm.cluster
        self.client = ManagerClient(farm)

    @web.middleware
    async def middleware(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        policy = routing_of(request.match_info.route.name)
        if policy in (Routing.THIS_NODE, Routing.NAMED_NODE):
            return await handler(request)
        if context_of(request).forwarded:
            return await self._answer_member(request, handler, policy)
        if policy in _READS:
            return await self._handle_read(request, handler, policy)
        return await self._handle_on_manager(request, handler, policy)

    async def _answer_member(
        self, request: web.Request, handler: Handler, policy: Routing
    ) -> web.StreamResponse:
        manager = self._cluster.manager()
        if manager is None or not manager.here:
            return _not_manager_response()
        if policy in _READS and _wants_latest(request) and not await self._has_latest_state():
            return _not_manager_response()
        try:
            response = await handler(request)
        except NotManager:
            return _not_manager_response()
        if policy is Routing.MANAGER_WRITE:
            response.headers[APPLIED_INDEX] = str(self._cluster.replica.applied_index)
        return response

    async def _handle_read(
        self, request: web.Request, handler: Handler, policy: Routing
    ) -> web.StreamResponse:
        await self._cluster.wait_started()
        manager = self._cluster.manager()
        if manager is not None:
            if await self._can_answer_locally(request, manager, policy):
                return await handler(request)
            response = None if manager.here else await self.client.send(manager, request)
            if response is not None:
                return response
        await self._cluster.wait_own_tables()
        context_of(request).data_age_s = self._cluster.view().age_s
        return await handler(request)

    async def _can_answer_locally(
        self, request: web.Request, manager: Manager, policy: Routing
    ) -> bool:
        if policy is Routing.ANY_REPLICA:
            return manager.here or self._cluster.replica.applies_log
        if _wants_latest(request):
            return await self._has_latest_state() and (
                manager.here or policy is Routing.FRESH_REPLICA
            )
        if manager.here or policy is not Routing.FRESH_REPLICA or not self._cluster.is_in_touch():
            return manager.here
        # A node whose copy of the data lags waits until it has caught up. It does not forward the
        # request, since the manager cannot see this node's output folders.
        replica = self._cluster.replica
        known = parse_log_position(self._cluster, request.headers.get(LOG_POSITION_HEADER, ""))
        index = max(known or 0, replica.applied_index + replica.lag)
        return index == replica.applied_index or await replica.wait_applied(
            index, CATCH_UP_TIMEOUT_S
        )

    async def _has_latest_state(self) -> bool:
        """Return whether this node has applied all changes that were acknowledged so far."""
        replica = self._cluster.replica
        index = await replica.read_index(CATCH_UP_TIMEOUT_S)
        return index is not None and await replica.wait_applied(index, CATCH_UP_TIMEOUT_S)

    async def _handle_on_manager(
        self, request: web.Request, handler: Handler, policy: Routing
    ) -> web.StreamResponse:
        """Let the manager handle a request, and send it again if the manager changes meanwhile.

        Raises `TemporarilyUnavailable` if the farm has no manager for too long.
        """
        context = context_of(request)
        patience_s = MANAGER_WAIT_S
        if policy is Routing.WORKER_SIGN_ON:
            patience_s = math.inf
        elif policy is Routing.WORKER_KEEP_ALIVE:
            patience_s = min(MANAGER_WAIT_S, request_context.requested_wait_s(request))
        manager, failed = self._cluster.manager(), None
        while True:
            if manager is None:
                start_s = clock.steady_s()
                manager = await self._wait_for_manager(request, patience_s, failed)
                patience_s -= clock.steady_s() - start_s
            if manager.here:
                with suppress(NotManager):
                    return await handler(request)
            elif (response := await self.client.send(manager, request)) is not None:
                if response.status == 503 and policy in _WITHOUT_ERRORS:
                    raise TemporarilyUnavailable(_error_message(response))
                return response
            if context.body_started:
                raise no_manager_error()  # A body that was partly read cannot be sent again.
            context.resent, failed, manager = True, manager, None

    async def _wait_for_manager(
        self, request: web.Request, patience_s: float, failed: Manager | None
    ) -> Manager:
        deadline = clock.steady_s() + patience_s
        while not client_disconnected(request) and (left_s := deadline - clock.steady_s()) > 0:
            manager = await self._cluster.wait_for_manager(min(left_s, DISCONNECT_POLL_S), failed)
            if manager is not None:
                if manager == failed:
                    await asyncio.sleep(RETRY_DELAY_S)  # Do not flood the failing manager.
                return manager
        raise no_manager_error()


async def add_age_header(request: web.Request, response: web.StreamResponse) -> None:
    if (age_s := context_of(request).data_age_s) is not None:
        response.headers[hdrs.AGE] = str(round(age_s))


def _wants_latest(request: web.Request) -> bool:
    """Return whether the answer must contain all changes that were acknowledged so far."""
    if EVENT_STREAM_TYPE in request.headers.get(hdrs.ACCEPT, ""):
        # Browsers always send "no-cache" for an event stream, so it means nothing there. The stream
        # brings all later changes anyway.
        return False
    return "no-cache" in request.headers.get(hdrs.CACHE_CONTROL, "").lower()


def _not_manager_response() -> web.Response:
    return web.Response(status=421, headers={NOT_MANAGER: "1"})


def _error_message(answer: web.StreamResponse) -> str:
    try:
        body = answer.body if isinstance(answer, web.Response) else None
        return json.decode(body if isinstance(body, bytes) else b"", type=Error).message
    except DecodeError:
        return "The farm's manager cannot do this now."


class _ForwardedRequest(Struct, eq=False):
    """A request that this node has sent on to a manager, and that is still open."""

    request: web.Request
    manager: Manager
    timeout: asyncio.Timeout  # Letting this timeout expire cancels the request.
    response: web.StreamResponse | None = None  # None until a long response is being streamed.


class ManagerClient:
    """Sends the requests of this node's clients on to the manager, and relays the responses.

    Bodies are kept as bytes until there is a response. Long responses are streamed, and so are long
    uploads, which can be sent only once.
    """

    def __init__(self, farm: Farm) -> None:
        self._cluster = farm.cluster
        self._node = format_id(farm.node_id)
        self._connector = lines_of(farm.node_id)
        self._forwarded: set[_ForwardedRequest] = set()
        self._is_forwarding = asyncio.Event()
        self._session: aiohttp.ClientSession

    async def session_context(self, _: web.Application) -> AsyncIterator[None]:
        async with (
            new_session(
                headers=NODE_VERSION,
                sockets=self._new_socket,
                timeout=aiohttp.ClientTimeout(sock_connect=CONNECT_TIMEOUT_S),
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
        is_upload = routing_of(request.match_info.route.name) is Routing.MANAGER_UPLOAD
        size = request.content_length
        is_long = size is None or size > request_context.MAX_JSON_BYTES
        if request.body_exists and is_upload and is_long:
            body = request_context.iter_body(request)
            if (length := request.headers.get(hdrs.CONTENT_LENGTH)) is not None:
                headers[hdrs.CONTENT_LENGTH] = length
        elif request.body_exists:
            body = await request_context.read_body(request)
        forwarded = _ForwardedRequest(request, manager, asyncio.timeout(None))
        try:
            async with forwarded.timeout:
                self._forwarded.add(forwarded)
                self._is_forwarding.set()
                async with self._connector.request(
                    self._session, request.method, url, data=body, headers=headers
                ) as answer:
                    return await self._relay_response(forwarded, answer)
        except aiohttp.ClientError, OSError, TimeoutError:
            response = forwarded.response
            if response is None or response.content_type == EVENT_STREAM_TYPE:
                return response  # A stream's client reconnects, and gets the next manager.
            disconnect(request)
            return response
        finally:
            self._forwarded.discard(forwarded)

    async def _relay_response(
        self, forwarded: _ForwardedRequest, answer: aiohttp.ClientResponse
    ) -> web.StreamResponse | None:
        # The node is not the manager, another node has its address, or it has just been updated.
        if answer.status in (WrongNode.status, OtherVersion.status):
            return None
        length = answer.content_length
        is_short = length is not None and length <= request_context.CHUNK_BYTES
        if is_short or answer.status in (204, 304):
            short = web.Response(body=await answer.read(), status=answer.status)
            short.headers.update(response_headers(answer))
            # Wait until this node has applied the change, so that the client finds it here, too.
            if (index := answer.headers.get(APPLIED_INDEX, "")).isdecimal():
                await self._cluster.replica.wait_applied(int(index), CATCH_UP_TIMEOUT_S)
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
            del headers[hdrs.AUTHORIZATION]  # The token is valid only on this node.
        headers[hdrs.ACCEPT_ENCODING] = "identity"
        headers[request_context.FORWARDED] = self._node
        headers[CALLER_HEADER] = format_caller(request_context.caller_of(request))
        headers[request_context.FORWARDED_FOR] = context.client_address
        if request.method not in (hdrs.METH_GET, hdrs.METH_HEAD):
            headers["Idempotency-Key"] = format_id(request_context.request_id(request))
        if wait_s := request_context.requested_wait_s(request):
            headers["Prefer"] = f"wait={math.ceil(wait_s)}"
        if context.resent:
            headers[request_context.RESENT] = "1"
        return headers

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

        An ordinary socket keeps trying to send. When a broken cable is repaired, the manager would
        then get a change that was made here long ago, and take it for the latest one.
        """
        created = self._connector.new_socket(address)
        no_linger = struct.pack("hh" if sys.platform == "win32" else "ii", 1, 0)
        created.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, no_linger)
        return created


def response_headers(answer: aiohttp.ClientResponse) -> dict[str, str]:
    return {
        name: value
        for name, value in answer.headers.items()
        if name.lower() not in DROPPED_RESPONSE_HEADERS
    }


def format_log_position(cluster: ClusterStatus, index: int) -> str:
    return f"{cluster.view().generation.hex()}-{index}"


def parse_log_position(cluster: ClusterStatus, text: str) -> int | None:
    """Return the index in a log position; None if it is invalid or from another generation."""
    generation, _, index = text.rpartition("-")
    return parse_number(index) if generation == cluster.view().generation.hex() else None
