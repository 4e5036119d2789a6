"""Forward requests about one machine to its node, and record this machine's load."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import aiohttp
from aiohttp import hdrs, web
from yarl import URL

from flamenco_p2p import clock
from flamenco_p2p.api.forwarding import response_headers
from flamenco_p2p.api.request_context import FARM, read_body
from flamenco_p2p.api.streaming import disconnect, send_chunks
from flamenco_p2p.client.connection import NODE_VERSION, new_session
from flamenco_p2p.client.lines import NotAMember
from flamenco_p2p.common.errors import TemporarilyUnavailable, Unknown, WrongNode
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import format_id, parse_id
from flamenco_p2p.system import hardware
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.cluster.peer_protocol import ADDRESSEE_HEADER
from flamenco_p2p.wire.machines import Busy, Hardware, Load, MachinePast

CONNECT_TIMEOUT_S: Final = 2.0
COMMAND_TIMEOUT_S: Final = 150.0

SAMPLE_INTERVAL_S: Final = 15
MAX_SAMPLES: Final = 80  # The samples cover twenty minutes.
# After a request for the load history, the GPU is measured for this many seconds.
GPU_SAMPLING_S: Final = 120.0

COMMAND_LOCK: Final = web.AppKey("command_lock", asyncio.Lock)
NODE_CLIENT: Final = web.AppKey("node_client", aiohttp.ClientSession)


def named_node(request: web.Request) -> NodeView | None:
    """Return the node in the path; None if it is this node. Raises `Unknown`."""
    farm, node_id = request.app[FARM], parse_id(request.match_info["node_id"])
    if node_id == farm.node_id:
        return None
    target = next((node for node in farm.cluster.view().nodes if node.id == node_id), None)
    if target is None or not target.url:
        raise Unknown("There is no such node.", remedy="See the list of the farm's nodes.")
    return target


async def forward_to_node(request: web.Request, node: NodeView) -> web.Response:
    session = request.app[NODE_CLIENT]
    timeout = aiohttp.ClientTimeout(total=COMMAND_TIMEOUT_S, sock_connect=CONNECT_TIMEOUT_S)
    target = node.url.rstrip("/") + request.path
    body = await read_body(request) if request.body_exists else None
    headers: dict[str, str] = {hdrs.CONTENT_TYPE: request.content_type} if body else {}
    if hdrs.FROM in request.headers:  # The journal names this person.
        headers[hdrs.FROM] = request.headers[hdrs.FROM]
    # The header names the intended node. If another node has taken over its address, that node
    # would otherwise forward the request to itself.
    headers[ADDRESSEE_HEADER] = format_id(node.id)
    try:
        async with request.app[FARM].lock.connector.request(
            session, request.method, target, data=body, headers=headers, timeout=timeout
        ) as response:
            if response.status == WrongNode.status:
                raise NotAMember
            body = await response.read()
            return web.Response(
                body=body, status=response.status, content_type=response.content_type
            )
    except (aiohttp.ClientError, OSError, TimeoutError) as error:
        raise TemporarilyUnavailable(
            "That machine does not answer.", remedy="Check whether it is switched on."
        ) from error


async def first_success(
    request: web.Request, nodes: Iterable[NodeView]
) -> web.StreamResponse | None:
    """Send a request to one node after the other, and stream the first successful answer.

    Return None if no node has succeeded.
    """
    # Another node has passed this request on, and tries the remaining nodes itself.
    if ADDRESSEE_HEADER in request.headers:
        return None
    timeout = aiohttp.ClientTimeout(sock_read=COMMAND_TIMEOUT_S, sock_connect=CONNECT_TIMEOUT_S)
    part = {"Range": request.headers[hdrs.RANGE]} if hdrs.RANGE in request.headers else {}
    response = None
    for node in nodes:
        url = URL(node.url.rstrip("/") + request.rel_url.raw_path_qs, encoded=True)
        headers = part | {ADDRESSEE_HEADER: format_id(node.id), "Accept-Encoding": "identity"}
        with suppress(aiohttp.ClientError, OSError):
            async with request.app[FARM].lock.connector.request(
                request.app[NODE_CLIENT], request.method, url, headers=headers, timeout=timeout
            ) as answer:
                if not answer.ok:
                    continue
                response = web.StreamResponse(
                    status=answer.status, headers=response_headers(answer)
                )
                await send_chunks(request, response, answer.content.iter_any(), COMMAND_TIMEOUT_S)
                return response
        if response is not None:
            disconnect(request)
            break
    return response


class LoadHistory:
    """Records this machine's load over the last minutes, with the free space at `folder`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._loads: deque[Load] = deque(maxlen=MAX_SAMPLES)
        self._sample_gpu_until_s = 0.0

    async def run(self) -> None:
        while True:
            await clock.aligned_sleep(SAMPLE_INTERVAL_S)
            with suppress(OSError):  # A failing disk must not end the node.
                self._loads.append(await self._sample())

    async def current(self) -> Load:
        if not self._loads:
            self._loads.append(await self._sample())
        return self._loads[-1]

    async def _sample(self) -> Load:
        with_gpu = clock.steady_s() < self._sample_gpu_until_s
        return await asyncio.to_thread(hardware.load, self._folder, of_graphics=with_gpu)

    def history(self, machine_hardware: Hardware) -> MachinePast:
        """Return the load of the last minutes, and include the GPU in the next samples."""
        self._sample_gpu_until_s = clock.steady_s() + GPU_SAMPLING_S
        busy = [
            Busy(
                round(load.processor),
                round(100 - 100 * load.memory_free_bytes / machine_hardware.memory_bytes),
                round(100 - 100 * load.disk_free_bytes / machine_hardware.disk_bytes),
                -1 if load.graphics is None else round(load.graphics),
                -1 if load.graphics_memory is None else round(load.graphics_memory),
            )
            for load in self._loads
        ]
        return MachinePast(pace_s=SAMPLE_INTERVAL_S, busy=busy)


LOAD_HISTORY: Final = web.AppKey("load_history", LoadHistory)


async def monitoring_context(app: web.Application) -> AsyncIterator[None]:
    """Measure this machine's load and hold a client for other nodes while the application runs."""
    app[COMMAND_LOCK] = asyncio.Lock()
    app[LOAD_HISTORY] = LoadHistory(app[FARM].files.root.parent)
    sockets = app[FARM].lock.connector.new_socket
    async with (
        new_session(headers=NODE_VERSION, sockets=sockets) as app[NODE_CLIENT],
        background(app[LOAD_HISTORY].run()),
    ):
        yield
