"""Handlers for other nodes: list, download and store copies of logs and pictures."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import AsyncIterator

import msgspec
from aiohttp import web

from flamenco_p2p.api.peers.transport import require_peer
from flamenco_p2p.api.request_context import FARM, json_response, read_body, read_job_id
from flamenco_p2p.api.streaming import FileResponse, send_chunks
from flamenco_p2p.farm.errors import Refused, Unknown
from flamenco_p2p.farm.ids import parse_task_id
from flamenco_p2p.files.artifacts.store import ArtifactStore
from flamenco_p2p.manager.files.artifact_sync import ArtifactSync
from flamenco_p2p.wire.files.artifact_replication import (
    PartChunk,
    StoredPart,
    format_part_line,
    parse_part_path,
)

WRITE_TIMEOUT_S = 60.0  # for a page of the list; the client downloads files in between


async def list_parts(request: web.Request) -> web.StreamResponse:
    """GET /api/p2p/v1/peer/files?task=…, ?job=… for its pictures, ?stills=…; default: everything"""
    pages = _pages(_artifact_replication(request).parts, request)
    response = web.StreamResponse(headers={"Content-Type": "text/plain; charset=utf-8"})
    lines = ("".join(map(format_part_line, page)).encode() async for page in pages)
    await send_chunks(request, response, lines, WRITE_TIMEOUT_S)
    return response


def _pages(parts: ArtifactStore, request: web.Request) -> AsyncIterator[list[StoredPart]]:
    files = parts.files
    if (text := request.query.get("task")) is not None:
        if (task := parse_task_id(text)) is None:
            raise Refused("The task's id is not a UUID.")
        return parts.one_page(functools.partial(files.log_parts, task))
    for name, find in (("job", files.picture_parts), ("stills", files.thumbnail_parts)):
        if (text := request.query.get(name)) is not None:
            return parts.one_page(functools.partial(find, read_job_id(text)))
    return _all_parts(parts)


async def _all_parts(parts: ArtifactStore) -> AsyncIterator[list[StoredPart]]:
    for job in await parts.jobs():
        async for page in parts.pages(job):
            yield page


async def serve_part(request: web.Request) -> web.StreamResponse:
    """GET /api/p2p/v1/peer/file?part=…"""
    parts = _artifact_replication(request).parts
    part = parse_part_path(request.query.get("part", ""))
    if part is None or not await asyncio.to_thread((path := parts.files.part(part)).is_file):
        raise Unknown("There is no such file.")
    return FileResponse(path, headers={"Content-Type": "application/octet-stream"})


async def receive_pieces(request: web.Request) -> web.Response:
    """POST /api/p2p/v1/peer/files"""
    replication = _artifact_replication(request)
    try:
        pieces = msgspec.msgpack.decode(await read_body(request), type=list[PartChunk])
    except msgspec.DecodeError:
        raise Refused("The body is not a list of file parts.") from None
    return json_response(await replication.receive(pieces))


def _artifact_replication(request: web.Request) -> ArtifactSync:
    require_peer(request)
    return request.app[FARM].artifact_replication
