"""Handlers for the output files of jobs: list them, and download them from any node.

A node that lacks a file first fetches it from a node that has it.
"""

from __future__ import annotations

import asyncio
import json
import time
import zipfile
from collections.abc import AsyncIterator, Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import Final
from urllib.parse import quote

from aiohttp import hdrs, web
from msgspec import UNSET

from flamenco_p2p import routes
from flamenco_p2p.api.queries import parse_number, read_limit
from flamenco_p2p.api.request_context import Farm, task_in_path_or_404
from flamenco_p2p.api.streaming import blob_response, disconnect, requested_range
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.errors import FarmError, Refused, TemporarilyUnavailable, Unknown
from flamenco_p2p.farm.files import Blob, OutputFile
from flamenco_p2p.farm.ids import JobId, TaskKey, format_id, format_task_id
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.files.output_folder import intended_path
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.frames.blender_arguments import FrameNames, is_frame_of_video
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.store.reads.files import ResultDetails
from flamenco_p2p.submit.variants import download_folders
from flamenco_p2p.transfers.file_locations import NoSource
from flamenco_p2p.transfers.local_task_files import with_local_versions
from flamenco_p2p.wire.files.transferred_files import MadeFile, MadeFiles

PAGE_SIZE: Final = 500
CHUNK_BYTES: Final = 1024 * 1024
FETCH_TIMEOUT_S: Final = 5.0  # the browser shows an empty page meanwhile

_IMAGE_TYPES: Final = {
    ".png": "image/png", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".webp": "image/webp",
    ".gif": "image/gif", ".bmp": "image/bmp", ".tif": "image/tiff", ".tiff": "image/tiff",
    ".avif": "image/avif",
}  # fmt: skip
_VIDEO_TYPES: Final = {
    ".mp4": "video/mp4", ".webm": "video/webm", ".mkv": "video/x-matroska",
    ".mov": "video/quicktime", ".ogv": "video/ogg",
}  # fmt: skip
CONTENT_TYPES: Final = _IMAGE_TYPES | _VIDEO_TYPES

_FIRST_YEAR: Final = 1980  # of zip archives


async def fetch_job_outputs(request: web.Request, farm: Farm, job_id: JobId) -> MadeFiles:
    job = await farm.manager.job_control.job(job_id)
    checkout = job.spec.checkout
    limit = read_limit(request.query) or PAGE_SIZE
    files = farm.manager.files
    after = request.query.get("after", "")
    number, _, path = (after or "0").partition("/")
    if (task := parse_number(number)) is None:
        raise Refused("`after` must be the `next` of the previous page.")
    details = await files.result_details(job_id, (task, path), limit)
    with_ranges = request.query.get("ranges") == "true"
    shown = [one for one in details if with_ranges or not is_range_file(one.result.file.path)]
    usable = await with_local_versions(files, farm.blobs, [*map(_task_and_file, shown)])
    page = MadeFiles(
        outputs=[_render_output(farm, *one) for one in zip(shown, usable, strict=True)]
    )
    if checkout is not None and checkout.submitting_node == farm.node_id:
        folder = await asyncio.to_thread(farm.output_folders.folder, checkout.folder_id)
        other = {}
        has_made_video = job.status is JobStatus.COMPLETED or await files.has_made_video(job_id)
        if folder is not None:
            renamed = await _other_names(farm, folder, job_id, shown)
            other = await asyncio.to_thread(_add_places, farm, folder, renamed, page.outputs)
        for one, output in zip(shown, page.outputs, strict=True):
            # Both parts of a split farm may have rendered a frame; either result is the job's own.
            there = other.get((output.path, output.sha))
            if there and there & await files.versions(one.result.task, output.path):
                output.other_version = True
            elif there:
                output.replaced = True
            # Until a job has made its video, they were deleted with the video of another one.
            if output.missing and is_frame_of_video(output.path) and has_made_video:
                output.missing, output.in_video = UNSET, True
        await asyncio.to_thread(_correct_own_copies, farm, page.outputs)
    if not after:
        page.total = (await files.count_results(job_id)).files
    if len(details) == limit:
        last = details[-1].result
        page.next = f"{last.task.no}/{last.file.path}"
    return page


def _correct_own_copies(farm: Farm, outputs: Sequence[MadeFile]) -> None:
    """Leave this node out of the holders of what it has delivered, but has no more. Blocks."""
    here = format_id(farm.node_id)
    for one in outputs:
        is_gone = one.missing or one.replaced or one.changed or one.other_version or one.in_video
        if is_gone and not farm.blobs.has(Blob(one.sha, one.size)):
            one.holders = [node for node in one.holders if node != here]


async def _other_names(
    farm: Farm, folder: Path, job: JobId, results: Sequence[ResultDetails]
) -> dict[str, dict[str, str]]:
    """Return the other names that versions of results have got, by path and hash."""
    recorded = await asyncio.to_thread(
        farm.output_folders.deliveries_of(job).with_other_names, folder
    )
    names: dict[str, dict[Blob, str]] = {}
    for path, blob in recorded:  # also those of other jobs, once any job may replace them
        names.setdefault(intended_path(path), {})[blob] = path
    found: dict[str, dict[str, str]] = {}
    for task, file in map(_task_and_file, results):
        if given := names.get(delivered_path(file.path, os_name())):
            own = given.keys() & await farm.manager.files.versions(task, file.path)
            found.setdefault(file.path, {}).update({blob.sha: given[blob] for blob in own})
    return found


def _add_places(
    farm: Farm, folder: Path, renamed: Mapping[str, Mapping[str, str]], outputs: Sequence[MadeFile]
) -> dict[tuple[str, str], frozenset[Blob]]:
    """Mark delivered results that were renamed, changed or deleted in the folder here. Blocks.

    Return what is there instead of results, by their path and hash.
    """
    instead = {}
    present = farm.output_folders.deliveries_in(folder)
    for output in (one for one in outputs if one.home):
        usual = delivered_path(output.path, os_name())
        has_own_name = Blob(output.sha, output.size) in present.get(usual, ())
        # After a merge, the result that counts may not be the one that was delivered.
        names = {} if has_own_name else renamed.get(output.path, {})
        if (path := names.get(output.sha) or min(names.values(), default=usual)) != output.path:
            output.saved_as = path
        try:
            size = (folder / path).stat().st_size
        except (FileNotFoundError, NotADirectoryError):
            output.missing = True
            continue
        except OSError:  # it may be there, but locked or unreadable
            size = output.size
        if size not in {output.size, *(blob.size for blob in present.get(path, ()))}:
            output.changed = True
        if path in present and Blob(output.sha, output.size) not in present[path]:
            instead[output.path, output.sha] = present[path]
    return instead


def _task_and_file(details: ResultDetails) -> tuple[TaskKey, OutputFile]:
    return details.result.task, details.result.file


def _render_output(farm: Farm, details: ResultDetails, file: OutputFile) -> MadeFile:
    """`file`: the result, or this node's other version of it."""
    task = details.result.task
    output = MadeFile(
        path=file.path,
        size=file.size,
        sha=file.sha,
        task_id=format_task_id(task),
        epoch=details.epoch,
        home=not details.result.away,
        holders=[format_id(node) for node in details.holders],
        url=routes.FETCH_OUTPUT.url(format_task_id(task), file.path),
        at=details.at_ms,
    )
    if (frame := frame_number(file.path, details.names)) is not None:
        output.frame = frame
    if file != details.result.file:
        output.url += f"?version={file.sha}"
        output.holders, output.other_version = [format_id(farm.node_id)], output.home or UNSET
    return output


def frame_number(path: str, names: FrameNames) -> int | None:
    """Return the frame that a file shows; None for videos and other files."""
    name = PurePosixPath(path)
    if is_range_file(path) or name.suffix.lower() in _VIDEO_TYPES:
        return None
    return names.frame_of(name.name) if names.frames else None


async def fetch_output(request: web.Request, farm: Farm) -> web.StreamResponse:
    task = task_in_path_or_404(request)
    file = await farm.manager.files.output(task, request.match_info["path"])
    if file is not None and (sha := request.query.get("version")):
        versions = await farm.manager.files.versions(task, file.path)
        file = next((OutputFile(file.path, *one) for one in versions if one.sha == sha), None)
    if file is None:
        raise Unknown("The task has no such output file.", remedy="It may be rendering again.")
    start, stop = requested_range(request, file.size)
    await ensure_local(farm, file.path, file.blob)
    response = blob_response(request, file.blob, start, stop)
    name = PurePosixPath(file.path)
    content_type = CONTENT_TYPES.get(name.suffix.lower())
    disposition = "attachment" if content_type is None else "inline"
    response.headers[hdrs.CONTENT_DISPOSITION] = (
        f"{disposition}; filename*=UTF-8''{quote(name.name)}"
    )
    response.headers["X-Content-Type-Options"] = "nosniff"
    response.headers[hdrs.CACHE_CONTROL] = "private, no-cache"
    if content_type is not None:
        response.content_type = content_type
    await response.prepare(request)
    if request.method != hdrs.METH_HEAD:
        try:
            async for chunk in _chunks(farm, file.blob, start, stop):
                await response.write(chunk)
        except FileNotFoundError:
            disconnect(request)
    return response


async def _chunks(farm: Farm, blob: Blob, start: int, stop: int) -> AsyncIterator[bytes]:
    """Raises `FileNotFoundError` if the file is deleted meanwhile."""
    while start < stop:
        size = min(CHUNK_BYTES, stop - start)
        if not (chunk := await asyncio.to_thread(farm.blobs.read, blob, start, size)):
            raise FileNotFoundError
        yield chunk
        start += len(chunk)


async def ensure_local(farm: Farm, path: str, blob: Blob) -> None:
    """Fetch a missing file. Raises `TemporarilyUnavailable`, also if there is no room for it."""
    if await asyncio.to_thread(farm.blobs.touch_intact, blob):
        return
    await farm.transfers.disk_cache.make_room(blob.size)
    try:
        await farm.transfers.downloader.fetch([blob], idle_timeout_s=FETCH_TIMEOUT_S)
    except NoSource:
        raise TemporarilyUnavailable(
            f"“{path}” is unavailable: no machine that can be reached has it.",
            remedy="Connect the machine that rendered it.",
        ) from None


class _Pipe:
    """A file that keeps what is written to it until it is taken. It cannot seek."""

    def __init__(self) -> None:
        self._parts: list[bytes] = []

    def write(self, data: bytes) -> int:
        self._parts.append(bytes(data))
        return len(data)

    def flush(self) -> None:
        pass

    def take(self) -> bytes:
        taken, self._parts = b"".join(self._parts), []
        return taken


async def fetch_output_archive(
    request: web.Request, farm: Farm, job_id: JobId
) -> web.StreamResponse:
    job = await farm.manager.job_control.job(job_id)
    return await _send_archive(request, farm, "job", job.spec.name, {job_id: ""})


async def fetch_set_archive(request: web.Request, farm: Farm, set_id: str) -> web.StreamResponse:
    jobs = await farm.manager.job_control.jobs_of_set(set_id)
    members = [job.spec.in_set for job in jobs if job.spec.in_set]
    settings = [json.loads(job.spec.settings) for job in jobs]
    names = download_folders([one.labels for one in members], settings)
    folders = {job.id: name and f"{name}/" for job, name in zip(jobs, names, strict=True)}
    return await _send_archive(request, farm, "set", members[0].name, folders)


async def _send_archive(
    request: web.Request, farm: Farm, noun: str, title: str, folders: Mapping[JobId, str]
) -> web.StreamResponse:
    """`folders`: what the paths of each job begin with."""
    if not sum([(await farm.manager.files.count_results(job)).files for job in folders]):
        raise Unknown(
            f"This {noun} has no files to download.",
            remedy="Wait for its first frame. If all machines use a shared folder, look there.",
        )
    name = quote(f"{title}.zip", safe="")
    response = web.StreamResponse(headers={hdrs.CONTENT_TYPE: "application/zip"})
    response.headers[hdrs.CONTENT_DISPOSITION] = f"attachment; filename*=UTF-8''{name}"
    await response.prepare(request)
    if request.method == hdrs.METH_HEAD:
        return response
    platform = "windows" if "Windows" in request.headers.get(hdrs.USER_AGENT, "") else ""
    try:
        async for part in _archive(farm, folders, platform):
            await response.write(part)
    except FileNotFoundError:  # a file was deleted while it was sent
        disconnect(request)
    return response


async def _archive(farm: Farm, folders: Mapping[JobId, str], platform: str) -> AsyncIterator[bytes]:
    """Yield a zip archive of any size. Frames are compressed already, so it only stores them."""
    pipe, missing = _Pipe(), list[str]()
    newest: dict[str, tuple[int, TaskKey]] = {}  # a frame may have been rendered again
    async for details in (one for job in folders async for one in _results(farm, job)):
        task, path = details.result.task, details.result.file.path
        name = folders[task.job] + path
        newest[name] = max(newest.get(name, (0, task)), (details.at_ms, task))
    archive = zipfile.ZipFile(pipe, "w")  # type: ignore[call-overload]  # it needs no more methods
    async for details in (one for job in folders async for one in _results(farm, job)):
        task, made = details.result.task, [_task_and_file(details)]
        (file,) = await with_local_versions(farm.manager.files, farm.blobs, made)
        name = folders[task.job] + file.path
        if newest.setdefault(name, (0, task))[1] != task:
            name = f"{folders[task.job]}task {task.no}/{file.path}"
        try:
            await ensure_local(farm, file.path, file.blob)
        except FarmError as error:
            missing.append(f"{name}: {error}")
            continue
        moment = time.localtime(details.at_ms / 1000)
        date = (max(_FIRST_YEAR, moment.tm_year), *moment[1:6])
        entry = zipfile.ZipInfo(delivered_path(name, platform), date)
        entry.external_attr = 0o644 << 16
        with archive.open(entry, "w", force_zip64=True) as target:
            async for chunk in _chunks(farm, file.blob, 0, file.size):
                await asyncio.to_thread(target.write, chunk)  # computes the checksum
                yield pipe.take()
    if missing:
        archive.writestr("missing files.txt", "\n".join(missing))
    archive.close()
    yield pipe.take()


async def _results(farm: Farm, job: JobId) -> AsyncIterator[ResultDetails]:
    after = (0, "")
    while page := await farm.manager.files.result_details(job, after, PAGE_SIZE):
        for details in page:
            if not is_range_file(details.result.file.path):
                yield details
        last = page[-1].result
        after = (last.task.no, last.file.path)
