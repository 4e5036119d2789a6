"""Handlers for other nodes: connections, snapshots, job files, logs and pictures."""

import asyncio
import functools
import logging
from collections.abc import AsyncIterator
from concurrent.futures import Executor
from contextlib import suppress
from socket import SHUT_RDWR

import msgspec
from aiohttp import hdrs, web

from flamenco_p2p.api import request_context, streaming
from flamenco_p2p.api.access import host_with_zone
from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import Farm, caller_of, read_body, read_job_id
from flamenco_p2p.common.errors import FarmError, Refused, Unknown
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, NodeId, parse_id, parse_task_id
from flamenco_p2p.files.artifacts.store import ArtifactStore
from flamenco_p2p.system.background import run_cancellable
from flamenco_p2p.system.disk import PIECE_BYTES
from flamenco_p2p.transfers.uploads import OpenFile
from flamenco_p2p.wire.cluster import peer_protocol
from flamenco_p2p.wire.files import artifacts
from flamenco_p2p.wire.files import peers as wire

log = logging.getLogger(__name__)

CLOSE_TIMEOUT_S = 1.0
# A receiver that takes longer for one write is disconnected, as other nodes wait for their turn.
WRITE_TIMEOUT_S = 20.0
GENERATION_ID_BYTES = 16

_WRITE_BYTES = 256 * 1024

# A node may take this long to read one page of the list of logs and pictures, because it downloads
# the listed files in between.
ARTIFACT_WRITE_TIMEOUT_S = 60.0


async def connect_peer(request: web.Request, farm: Farm) -> web.StreamResponse:
    port = request.get_extra_info("peername", ("", 0))[1]
    host = host_with_zone(request.transport)
    websocket = await _open_websocket(request)
    await farm.transport.accept(websocket, host, caller_of(request).key, port)
    return websocket


async def ping_peer() -> None:
    """Send an empty answer, which proves that the caller has reached the node that it meant."""


async def relay_connection(request: web.Request, farm: Farm) -> web.StreamResponse:
    caller = NodeId(parse_id(request.headers.get(peer_protocol.NODE_HEADER, "")) or b"")
    node = NodeId(parse_id(request.match_info["node_id"]) or b"")
    websocket = await _open_websocket(request)
    await farm.transport.relay.serve(caller, node, websocket)
    return websocket


async def take_call(request: web.Request, farm: Farm) -> web.StreamResponse:
    websocket = await _open_websocket(request)
    await farm.transport.relay.take_call(request.match_info["call"], websocket)
    return websocket


async def _open_websocket(request: web.Request) -> web.WebSocketResponse:
    websocket = web.WebSocketResponse(
        autoping=False,
        compress=False,
        max_msg_size=peer_protocol.MAX_FRAME_BYTES,
        timeout=CLOSE_TIMEOUT_S,
    )
    if not websocket.can_prepare(request).ok:
        raise Refused(
            "This address is for nodes, which connect with a WebSocket.",
            remedy="Use the other operations of the API.",
        )
    await websocket.prepare(request)
    return websocket


async def serve_snapshot(request: web.Request, farm: Farm) -> web.StreamResponse:
    gid, least = _requested_snapshot(request)
    caller = parse_id(request.headers.get(peer_protocol.NODE_HEADER, ""))
    is_temporary = caller in farm.cluster.temporary_nodes()
    async with farm.snapshots.serve(gid, least, is_for_temporary=is_temporary) as stream:
        sha256, size = stream.snapshot.sha256, stream.size
        start = _range_start(request, f'"{sha256}"', size)
        response = web.StreamResponse(
            status=206 if start else 200,
            headers={
                hdrs.CONTENT_TYPE: "application/octet-stream",
                hdrs.CONTENT_LENGTH: str(size - start),
                hdrs.ACCEPT_RANGES: "bytes",
                hdrs.ETAG: f'"{sha256}"',
                peer_protocol.SHA256_HEADER: sha256,
                peer_protocol.INDEX_HEADER: str(stream.snapshot.index),
            },
        )
        if start:
            response.headers[hdrs.CONTENT_RANGE] = f"bytes {start}-{size - 1}/{size}"
        await streaming.send_chunks(request, response, stream.chunks(start), WRITE_TIMEOUT_S)
        return response


def _range_start(request: web.Request, tag: str, size: int) -> int:
    """Return the first requested byte. Raises 416 if the file is shorter."""
    if request.headers.get(hdrs.IF_RANGE, tag) != tag or not streaming.has_range(request):
        return 0
    start = request.http_range.start or 0
    if start < 0 or (start and start >= size):
        raise web.HTTPRequestRangeNotSatisfiable
    return start


def _requested_snapshot(request: web.Request) -> tuple[bytes, int]:
    gid, least = request.query.get("gid", ""), parse_number(request.query.get("least", "0"))
    try:
        raw = bytes.fromhex(gid)
    except ValueError:
        raw = b""
    if len(raw) != GENERATION_ID_BYTES or least is None:
        raise Refused("A snapshot request needs `gid`, 32 hex digits, and `least`, a number.")
    return raw, least


async def list_available_blobs(request: web.Request, farm: Farm) -> web.Response:
    uploads, blobs = farm.transfers.uploads, await _read_blobs(request)
    offer = msgspec.msgpack.encode(await uploads.offer(blobs))
    return web.Response(body=offer, content_type="application/octet-stream")


async def serve_small_blobs(request: web.Request, farm: Farm) -> web.StreamResponse:
    uploads, blobs = farm.transfers.uploads, await _read_blobs(request)
    async with uploads.reading_bundle(blobs) as chunks:
        response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: "application/octet-stream"})
        await streaming.send_chunks(request, response, chunks, WRITE_TIMEOUT_S)
    return response


async def accept_offered_blobs(request: web.Request, farm: Farm) -> web.StreamResponse:
    blobs = wire.decode_blob_query(await read_body(request))
    job_bytes = parse_number(request.query.get("job_bytes", ""))
    if blobs is None or job_bytes is None:
        raise Refused("An offer needs a list of files as its body, and `job_bytes`, a number.")
    response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: "application/octet-stream"})
    await response.prepare(request)
    try:
        await farm.transfers.head_start.accept(blobs, job_bytes, lambda: response.write(b"\n"))
    except* (FarmError, ConnectionError) as errors:
        log.debug("stopped downloading offered files: %r", errors.exceptions)
        streaming.disconnect(request)
    return response


async def serve_blob(request: web.Request, farm: Farm) -> web.StreamResponse:
    uploads = farm.transfers.uploads
    blob = request_context.blob_in_path(request)
    start, stop = streaming.requested_range(request, blob.size)
    async with uploads.reading(blob, start, stop) as open_file:
        response = streaming.blob_response(request, blob, start, stop)
        if request.secure:
            await response.prepare(request)
            if request.method != hdrs.METH_HEAD:
                await _send_encrypted(
                    request, response, uploads.threads, open_file, range(start, stop, PIECE_BYTES)
                )
            return response
        if request.transport is not None:
            # With a buffer limit of 0, `drain` waits until the headers are sent, so that the file's
            # bytes cannot overtake them.
            request.transport.set_write_buffer_limits(0)
        writer = await response.prepare(request)
        if writer is not None and request.method != hdrs.METH_HEAD:
            await writer.drain()
            await _send_file(request, uploads.threads, open_file, start, stop - start)
    return response


async def _send_encrypted(
    request: web.Request,
    response: web.StreamResponse,
    threads: Executor,
    open_file: OpenFile,
    pieces: range,
) -> None:
    """Send a part of a file over TLS.

    `sendfile` cannot do this, because only the event loop has the keys of the connection.
    """

    def read(start: int) -> bytes:
        with open_file() as file:
            file.seek(start)
            return file.read(min(pieces.step, pieces.stop - start))

    try:
        for start in pieces:
            piece = await asyncio.get_running_loop().run_in_executor(threads, read, start)
            if len(piece) < min(pieces.step, pieces.stop - start):
                raise EOFError
            for at in range(0, len(piece), _WRITE_BYTES):
                async with asyncio.timeout(WRITE_TIMEOUT_S):
                    await response.write(memoryview(piece)[at : at + _WRITE_BYTES])
    except OSError, EOFError, FarmError:
        streaming.disconnect(request)


async def _send_file(
    request: web.Request, threads: Executor, open_file: OpenFile, start: int, size: int
) -> None:
    """Send a part of a file with `sendfile`, so that its bytes never pass through this program."""
    if size == 0 or request.transport is None:
        return
    connection = request.transport.get_extra_info("socket")

    def send() -> bool:
        with suppress(OSError), connection.dup() as copy, open_file() as file:
            copy.settimeout(WRITE_TIMEOUT_S)
            return bool(copy.sendfile(file, start, size) == size)
        return False

    def abort() -> None:
        with suppress(OSError):  # The connection may be closed already.
            connection.shutdown(SHUT_RDWR)

    if not await run_cancellable(threads, send, abort):
        streaming.disconnect(request)


async def _read_blobs(request: web.Request) -> list[Blob]:
    if (blobs := wire.decode_blob_query(await read_body(request))) is None:
        raise Refused("The body is not a list of files.")
    return blobs


async def list_parts(request: web.Request, farm: Farm) -> web.StreamResponse:
    """List the files of logs and pictures that this node stores, for another node to copy.

    The query may narrow the list: `task` selects a task's log, `job` a job's preview pictures, and
    `stills` a job's thumbnails.
    """
    pages = _pages(farm.artifact_replication.parts, request)
    response = web.StreamResponse(headers={"Content-Type": "text/plain; charset=utf-8"})
    lines = ("".join(map(artifacts.format_part_line, page)).encode() async for page in pages)
    await streaming.send_chunks(request, response, lines, ARTIFACT_WRITE_TIMEOUT_S)
    return response


def _pages(parts: ArtifactStore, request: web.Request) -> AsyncIterator[list[artifacts.StoredPart]]:
    files = parts.files
    if (text := request.query.get("task")) is not None:
        if (task := parse_task_id(text)) is None:
            raise Refused("The task's id is not a UUID.")
        return parts.one_page(functools.partial(files.log_parts, task))
    for name, find in (("job", files.picture_parts), ("stills", files.thumbnail_parts)):
        if (text := request.query.get(name)) is not None:
            return parts.one_page(functools.partial(find, read_job_id(text)))
    return _all_parts(parts)


async def _all_parts(parts: ArtifactStore) -> AsyncIterator[list[artifacts.StoredPart]]:
    for job in await parts.jobs():
        async for page in parts.pages(job):
            yield page


async def serve_part(request: web.Request, farm: Farm) -> web.StreamResponse:
    parts = farm.artifact_replication.parts
    part = artifacts.parse_part_path(request.query.get("part", ""))
    if part is None or not await asyncio.to_thread((path := parts.files.part(part)).is_file):
        raise Unknown("There is no such file.")
    return streaming.FileResponse(path, headers={"Content-Type": "application/octet-stream"})


async def receive_pieces(request: web.Request, farm: Farm) -> web.Response:
    try:
        pieces = msgspec.msgpack.decode(await read_body(request), type=list[artifacts.PartChunk])
    except msgspec.DecodeError:
        raise Refused("The body is not a list of file parts.") from None
    return request_context.json_response(await farm.artifact_replication.receive(pieces))


async def expect_scene(farm: Farm, body: wire.ExpectedScene) -> None:
    if (worker := farm.worker()) is not None:
        variables = farm.manager.settings.variables
        await worker.start_blender_early(body.saved_by, body.device, variables, is_own=False)


async def store_folder_frames(
    farm: Farm, job_id: JobId, body: wire.ResultFiles
) -> wire.ResultFiles:
    if (checkout := (await farm.manager.job_control.job(job_id)).spec.checkout) is None:
        raise Unknown("The job's frames are in a shared folder.")
    return wire.ResultFiles(await farm.transfers.folder_frames.store(job_id, checkout, body))


async def view_shared_folder(request: web.Request, farm: Farm) -> wire.SharedFolder:
    asking = NodeId(parse_id(request.headers[peer_protocol.NODE_HEADER]) or b"")
    view = await farm.transfers.shared_storage.view(request.query.get("name", ""), asking)
    if view is None:
        raise Unknown("This machine does not have this folder.")
    return wire.render_view(view)
