"""Handlers for other nodes that download job files."""

from __future__ import annotations

import asyncio
import logging
from concurrent.futures import Executor
from contextlib import suppress
from socket import SHUT_RDWR

import msgspec
from aiohttp import hdrs, web

from flamenco_p2p.api.operations.query_parameters import parse_number
from flamenco_p2p.api.peers.transport import require_peer
from flamenco_p2p.api.request_context import FARM, blob_in_path, read_body
from flamenco_p2p.api.streaming import blob_response, disconnect, requested_range, send_chunks
from flamenco_p2p.cancellable_threads import run_cancellable
from flamenco_p2p.farm.errors import FarmError, Refused
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.transfers.uploads import PIECE_BYTES, OpenFile, Uploads
from flamenco_p2p.wire.files.peer_blobs import decode_blob_query

log = logging.getLogger(__name__)

WRITE_TIMEOUT_S = 20.0  # for a chunk; the client may have a slow disk
_WRITE_BYTES = 256 * 1024


async def list_available_blobs(request: web.Request) -> web.Response:
    """POST /api/p2p/v1/peer/blobs/which"""
    uploads, blobs = _uploads(request), await _read_blobs(request)
    offer = msgspec.msgpack.encode(await uploads.offer(blobs))
    return web.Response(body=offer, content_type="application/octet-stream")


async def serve_small_blobs(request: web.Request) -> web.StreamResponse:
    """POST /api/p2p/v1/peer/blobs/some"""
    uploads, blobs = _uploads(request), await _read_blobs(request)
    async with uploads.reading_batch(blobs) as chunks:
        response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: "application/octet-stream"})
        # Other nodes wait for their turn.
        await send_chunks(request, response, chunks, WRITE_TIMEOUT_S)
    return response


async def accept_offered_blobs(request: web.Request) -> web.StreamResponse:
    """POST /api/p2p/v1/peer/blobs/offer?job_bytes=…"""
    require_peer(request)
    blobs = decode_blob_query(await read_body(request))
    job_bytes = parse_number(request.query.get("job_bytes", ""))
    if blobs is None or job_bytes is None:
        raise Refused("An offer needs a list of files as its body, and `job_bytes`, a number.")
    response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: "application/octet-stream"})
    await response.prepare(request)
    try:
        await request.app[FARM].transfers.head_start.accept(
            blobs, job_bytes, lambda: response.write(b"\n")
        )
    except* (FarmError, ConnectionError) as errors:
        log.debug("stopped downloading offered files: %r", errors.exceptions)
        disconnect(request)
    return response


async def serve_blob(request: web.Request) -> web.StreamResponse:
    """GET /api/p2p/v1/peer/blobs/{sha}/{size}"""
    uploads = _uploads(request)
    blob = blob_in_path(request)
    start, stop = requested_range(request, blob.size)
    async with uploads.reading(blob, start, stop) as open_file:
        response = blob_response(request, blob, start, stop)
        if request.secure:
            await response.prepare(request)
            if request.method != hdrs.METH_HEAD:
                await _send_encrypted(
                    request, response, uploads.threads, open_file, range(start, stop, PIECE_BYTES)
                )
            return response
        if request.transport is not None:
            request.transport.set_write_buffer_limits(0)  # `drain` then sends all headers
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
    """Send a part of a file through the event loop, which has the keys of the connection."""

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
    except (OSError, EOFError, FarmError):
        disconnect(request)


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
        with suppress(OSError):  # the connection may be closed already
            connection.shutdown(SHUT_RDWR)

    if not await run_cancellable(threads, send, abort):
        disconnect(request)


def _uploads(request: web.Request) -> Uploads:
    require_peer(request)
    return request.app[FARM].transfers.uploads


async def _read_blobs(request: web.Request) -> list[Blob]:
    if (blobs := decode_blob_query(await read_body(request))) is None:
        raise Refused("The body is not a list of files.")
    return blobs
