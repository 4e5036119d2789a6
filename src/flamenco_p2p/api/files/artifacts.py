"""Serve task logs and previews, with support for ranges.

A log consists of parts if several managers wrote it. The parts are served as one file.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from aiohttp import hdrs, web

from flamenco_p2p.api.request_context import CHUNK_BYTES, FARM, Farm
from flamenco_p2p.api.streaming import FileResponse, range_response, requested_range
from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.farm.ids import UUID, AttemptId, JobId, TaskKey, parse_id, parse_task_id
from flamenco_p2p.files.artifacts.attempt_logs import find_attempt
from flamenco_p2p.files.artifacts.previews import to_ppm

ARTIFACT_PATH = re.compile(
    rf"job-(?P<start>[0-9a-f]{{4}})/(?P<job>{UUID})/"
    rf"(?:task-(?P<task>{UUID})\.txt|(?P<picture>last-rendered(?:-small|-tiny)?\.jpg))"
)
TEXT_TYPE = "text/plain; charset=utf-8"
# For the add-on: Blender would decode a JPEG while it draws.
PIXMAP_TYPE = "image/x-portable-pixmap"
JOB_DELETED_REMEDY = "Its job may have been deleted."


async def serve_artifact(request: web.Request) -> web.StreamResponse:
    """GET /job-files/job-xxxx/{job}/{name}"""
    farm = request.app[FARM]
    match = ARTIFACT_PATH.fullmatch(request.match_info["path"])
    job = None if match is None else parse_id(match["job"])
    if match is None or job is None or not match["job"].startswith(match["start"]):
        raise Unknown("There is no such file.")
    await farm.manager.job_control.job(JobId(job))
    if match["picture"]:
        return await _serve_picture(request, JobId(job), match["picture"])
    task = parse_task_id(match["task"])
    if task is None or task.job != job:
        raise Unknown("There is no such file.")
    paths, sizes = await _log_parts(farm, task)
    if not paths:
        raise Unknown("There is no such file.", remedy=JOB_DELETED_REMEDY)
    if len(paths) == 1:
        return FileResponse(paths[0], headers=_headers(TEXT_TYPE))
    return await _serve_joined(request, paths, sizes)


async def _serve_picture(request: web.Request, job: JobId, name: str) -> web.StreamResponse:
    farm = request.app[FARM]
    await farm.artifact_replication.fetch_previews(job)
    if (path := await farm.previews.find(job, name)) is None:
        raise Unknown("There is no such file.", remedy=JOB_DELETED_REMEDY)
    if request.headers.get(hdrs.ACCEPT) == PIXMAP_TYPE:
        pixels = await asyncio.to_thread(to_ppm, path)
        return web.Response(body=pixels, headers=_headers(PIXMAP_TYPE))
    return FileResponse(path, headers=_headers("image/jpeg"))


async def _log_parts(farm: Farm, task: TaskKey) -> tuple[list[Path], list[int]]:
    """Return the files of a task's whole log, and their sizes."""
    await farm.artifact_replication.fetch_log(task)
    await farm.logs.size(task)  # writes buffered lines
    parts = await asyncio.to_thread(farm.files.log_parts, task)
    return [farm.files.part(part) for part, _ in parts], [size for _, size in parts]


async def send_attempt_log(
    request: web.Request, task: TaskKey, attempt: AttemptId
) -> web.StreamResponse | None:
    """Send an attempt's part of a task's log; return None if there is none."""
    paths, sizes = await _log_parts(request.app[FARM], task)
    section = await asyncio.to_thread(find_attempt, paths, sizes, attempt)
    if section is None:
        return None
    response = web.StreamResponse(headers=_headers(TEXT_TYPE))
    response.content_length = section.stop - section.start
    return await _send(request, response, _read_chunks(paths, sizes, section.start, section.stop))


def _headers(content_type: str) -> dict[str, str]:
    return {hdrs.CONTENT_TYPE: content_type, "X-Content-Type-Options": "nosniff"}


async def _serve_joined(
    request: web.Request, paths: Sequence[Path], sizes: Sequence[int]
) -> web.StreamResponse:
    """Send files of these sizes one after the other, or the requested range of them."""
    size = sum(sizes)
    start, stop = requested_range(request, size)
    response = range_response(request, _headers(TEXT_TYPE), size, start, stop)
    return await _send(request, response, _read_chunks(paths, sizes, start, stop))


async def _send(
    request: web.Request, response: web.StreamResponse, chunks: Iterator[bytes]
) -> web.StreamResponse:
    await response.prepare(request)
    while request.method != hdrs.METH_HEAD and (
        chunk := await asyncio.to_thread(next, chunks, b"")
    ):
        await response.write(chunk)
    return response


def _read_chunks(
    paths: Sequence[Path], sizes: Sequence[int], start: int, stop: int
) -> Iterator[bytes]:
    offset = 0  # the start of a file in the joined log
    for path, size in zip(paths, sizes, strict=True):
        first, last = max(start - offset, 0), min(stop - offset, size)
        offset += size
        if first >= last:
            continue
        with path.open("rb") as file:
            file.seek(first)
            while first < last and (chunk := file.read(min(CHUNK_BYTES, last - first))):
                first += len(chunk)
                yield chunk
