"""Handlers for task logs, previews and thumbnails.

A log consists of parts if several managers wrote it. The parts are served as one file.
"""

import asyncio
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from aiohttp import hdrs, web

from flamenco_p2p import clock
from flamenco_p2p.api import request_context
from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import CHUNK_BYTES, FARM, Farm, empty_response, read_id
from flamenco_p2p.api.streaming import FileResponse, range_response, requested_range
from flamenco_p2p.common.errors import Refused, Unknown
from flamenco_p2p.farm import ids
from flamenco_p2p.farm.ids import UUID, JobId, TaskKey, WorkerId, format_id, parse_task_id
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.files.artifacts.previews import to_ppm
from flamenco_p2p.files.artifacts.task_logs import find_attempt, search_logs
from flamenco_p2p.rules.frames.blender_arguments import frame_in_name
from flamenco_p2p.wire.files import artifacts as wire

ARTIFACT_PATH = re.compile(
    rf"job-(?P<start>[0-9a-f]{{4}})/(?P<job>{UUID})/"
    rf"(?:task-(?P<task>{UUID})\.txt|(?P<picture>last-rendered(?:-small|-tiny)?\.jpg))"
)
TEXT_TYPE = "text/plain; charset=utf-8"
# The add-on asks for raw pixels, because Blender would decode a JPEG while it draws the panel.
PIXMAP_TYPE = "image/x-portable-pixmap"
JOB_DELETED_REMEDY = "Its job may have been deleted."

MAX_NEWEST: Final = 1000
_DIGITS: Final = re.compile(r"[0-9]{1,18}")
_MAX_FRAME: Final = 2**32 - 1
_MAGIC_BYTES: Final = {b"RIFF": "image/webp", b"\xff\xd8\xff": "image/jpeg"}


async def serve_artifact(request: web.Request) -> web.StreamResponse:
    farm = request.app[FARM]
    match = ARTIFACT_PATH.fullmatch(request.match_info["path"])
    job = None if match is None else ids.parse_id(match["job"])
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
    start, stop = requested_range(request, sum(sizes))
    response = range_response(request, _headers(TEXT_TYPE), sum(sizes), start, stop)
    return await _send(request, response, _read_chunks(paths, sizes, start, stop))


async def _serve_picture(request: web.Request, job: JobId, name: str) -> web.StreamResponse:
    farm = request.app[FARM]
    await farm.artifact_replication.fetch_previews(job)
    if (path := await farm.previews.find(job, name)) is None:
        raise Unknown("There is no such file.", remedy=JOB_DELETED_REMEDY)
    if request.headers.get(hdrs.ACCEPT) == PIXMAP_TYPE:
        try:
            pixels = await asyncio.to_thread(to_ppm, path)
        except FileNotFoundError:
            raise Unknown(
                "A newer picture has just replaced this one.", remedy="Ask again."
            ) from None
        return web.Response(body=pixels, headers=_headers(PIXMAP_TYPE))
    return FileResponse(path, headers=_headers("image/jpeg"))


async def fetch_task_log_tail(farm: Farm, task_id: TaskKey) -> web.Response:
    await farm.manager.job_control.task(task_id)
    await farm.artifact_replication.fetch_log(task_id)
    tail = await farm.logs.tail(task_id)
    if not tail:
        return empty_response()
    return web.Response(body=tail, headers={"Content-Type": "text/plain; charset=UTF-8"})


async def fetch_task_log_info(farm: Farm, task_id: TaskKey) -> wire.TaskLogInfo | None:
    await farm.manager.job_control.task(task_id)
    await farm.artifact_replication.fetch_log(task_id)
    size = await farm.logs.size(task_id)
    return wire.render_task_log_info(task_id, size) if size else None


async def fetch_attempt_log(
    request: web.Request, farm: Farm, task_id: TaskKey
) -> web.StreamResponse:
    attempt_id = ids.AttemptId(
        read_id(request.match_info["attempt_id"], "attempt", "the task's attempts")
    )
    attempts = await farm.manager.job_reports.attempts(task_id)
    if attempt_id not in {attempt.id for attempt in attempts}:
        raise Unknown("There is no such attempt.", remedy="See the task's attempts.")
    paths, sizes = await _log_parts(farm, task_id)
    if not (sections := await asyncio.to_thread(find_attempt, paths, sizes, attempt_id)):
        return empty_response()
    response = web.StreamResponse(headers=_headers(TEXT_TYPE))
    response.content_length = sum(stop - start for start, stop in sections)
    chunks = (one for section in sections for one in _read_chunks(paths, sizes, *section))
    return await _send(request, response, chunks)


async def search_job_logs(request: web.Request, farm: Farm, job_id: JobId) -> wire.SaidInLogs:
    text, after = request.query.get("text", ""), parse_number(request.query.get("after", "0"))
    if not text or "\n" in text:
        raise Refused("The `text` to find must be a part of one line.")
    if after is None:
        raise Refused("`after` must be the `next` of the previous response.")
    await farm.manager.job_control.job(job_id)
    return await asyncio.to_thread(search_logs, farm.files, job_id, text, after)


async def _log_parts(farm: Farm, task: TaskKey) -> tuple[list[Path], list[int]]:
    """Return the files of a task's whole log, and their sizes."""
    await farm.artifact_replication.fetch_log(task)
    await farm.logs.size(task)  # This call also writes the buffered lines to the file.
    parts = await asyncio.to_thread(farm.files.log_parts, task)
    return [farm.files.part(part) for part, _ in parts], [size for _, size in parts]


def _headers(content_type: str) -> dict[str, str]:
    return {hdrs.CONTENT_TYPE: content_type, "X-Content-Type-Options": "nosniff"}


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
    offset = 0  # This is where the current file begins within the joined log.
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


async def store_thumbnail(request: web.Request, farm: Farm, worker: WorkerId) -> None:
    task, _ = await farm.manager.job_control.task(request_context.task_in_path_or_404(request))
    thumbnail = wire.NewThumbnail(
        task=ids.format_task_id(task.key),
        digits=request.match_info["digits"],
        picture=await request_context.read_body(request),
    )
    await _store(farm, worker, [(task.key, thumbnail)], {task.key: (task.role, task.frames)})


async def store_thumbnails(farm: Farm, worker: WorkerId, body: wire.NewThumbnails) -> None:
    thumbnails = [
        (key, one) for one in body.thumbnails if (key := parse_task_id(one.task)) is not None
    ]
    roles = await farm.reads.roles_of({key for key, _ in thumbnails})
    await _store(farm, worker, [one for one in thumbnails if one[0] in roles], roles)


async def _store(
    farm: Farm,
    worker: WorkerId,
    thumbnails: Sequence[tuple[TaskKey, wire.NewThumbnail]],
    roles: Mapping[TaskKey, tuple[TaskRole, str]],
) -> None:
    farm.manager.live_state.mark_seen(worker, clock.now_ms())
    kept = []
    for task, thumbnail in thumbnails:
        if not _DIGITS.fullmatch(thumbnail.digits):
            raise Refused("The file's name must end in a number.")
        if _image_type(thumbnail.picture) is None:
            raise Refused("Only JPEG and WebP pictures are accepted.", remedy="Convert it first.")
        role, frames = roles[task]
        frame = frame_in_name(thumbnail.digits, frames if role.shows_frames else "")
        if frame is not None and frame <= _MAX_FRAME and role is not TaskRole.PROBE:
            kept.append((task, frame, thumbnail.picture))
    await farm.manager.second_attempts.add_thumbnails(worker, kept)


def _image_type(picture: bytes) -> str | None:
    return next((kind for magic, kind in _MAGIC_BYTES.items() if picture.startswith(magic)), None)


async def fetch_newest_thumbnails(farm: Farm) -> wire.NewestStills:
    by_job = await farm.thumbnails.newest()
    newest = sorted(by_job.items(), key=lambda one: -one[1].at_ms)[:MAX_NEWEST]
    return wire.NewestStills(
        stills=[
            wire.NewestStill(job_id=format_id(job), frame=one.frame, task=one.task, at=one.at_ms)
            for job, one in newest
        ]
    )


async def fetch_job_thumbnails(farm: Farm, job_id: JobId) -> wire.JobStills:
    await farm.artifact_replication.fetch_thumbnails(job_id)
    with suppress(OSError):  # If copying fails, the other thumbnails are still listed.
        await farm.manager.kept_thumbnails.copy_missing(job_id)
    found = await farm.thumbnails.of_job(job_id)
    return wire.JobStills(stills=[wire.Still(*one) for one in found])


async def fetch_doubtful_frames(farm: Farm, job_id: JobId) -> wire.DoubtfulFrames:
    await farm.artifact_replication.fetch_thumbnails(job_id)
    faults = await farm.manager.frame_checks.faults(job_id)
    found = [wire.DoubtfulFrame(frame=frame, fault=fault) for frame, fault in faults.items()]
    return wire.DoubtfulFrames(frames=found)


async def fetch_thumbnail(request: web.Request, farm: Farm, job_id: JobId) -> web.Response:
    """Serve the thumbnail of a frame.

    An address with `?at=…` stands for one version of the picture, so browsers may cache it.
    """
    frame = request.match_info["frame"]
    if not _DIGITS.fullmatch(frame):
        picture = None
    elif (picture := await farm.thumbnails.read(job_id, int(frame))) is None:
        await farm.artifact_replication.fetch_thumbnails(job_id)
        picture = await farm.thumbnails.read(job_id, int(frame))
    if not picture or (content_type := _image_type(picture)) is None:
        raise Unknown("There is no picture of this frame.")
    cache_control = "private, max-age=604800, immutable" if "at" in request.query else "no-cache"
    headers = _headers(content_type) | {"Cache-Control": cache_control}
    return web.Response(body=picture, headers=headers)


async def fetch_job_last_rendered(
    farm: Farm, job_id: JobId
) -> wire.JobLastRenderedImageInfo | None:
    """Return where to find a job's newest preview picture; None if there is none.

    A job that keeps frames of an earlier version shows that version's picture, until it has
    rendered a frame itself.
    """
    await farm.artifact_replication.fetch_previews(job_id)
    if await farm.previews.has(job_id):
        return wire.render_last_rendered(job_id)
    job = await farm.reads.job(job_id)
    kept = await farm.manager.keeping.summary(job) if job else None
    earlier = ids.parse_id(kept.versions[0].job_id) if kept else None
    return await fetch_job_last_rendered(farm, JobId(earlier)) if earlier else None


async def fetch_global_last_rendered(farm: Farm) -> wire.JobLastRenderedImageInfo | None:
    job = farm.previews.last_job
    if job is None or await farm.reads.job(job) is None:
        return None
    return await fetch_job_last_rendered(farm, job)
