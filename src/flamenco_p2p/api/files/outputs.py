"""Handlers for the output files of jobs: list them, and download them from any node.

A node that lacks a file first fetches it from a node that has it.
"""

import asyncio
import json
import time
import zipfile
from collections.abc import AsyncIterator, Mapping, Set
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final
from urllib.parse import quote

from aiohttp import hdrs, web
from msgspec import UNSET

from flamenco_p2p import routes
from flamenco_p2p.api.queries import parse_number, read_limit
from flamenco_p2p.api.request_context import Farm, task_in_path_or_404
from flamenco_p2p.api.streaming import blob_response, disconnect, requested_range
from flamenco_p2p.common.errors import FarmError, Refused, TemporarilyUnavailable, Unknown
from flamenco_p2p.common.jobs.variants import download_folders
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.files import Blob, OutputFile
from flamenco_p2p.farm.ids import JobId, format_id, format_task_id
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.frames.blender_arguments import FrameNames, is_frame_of_video
from flamenco_p2p.rules.frames.frame_state import name_in_folder
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.store.reads.files import ResultDetails
from flamenco_p2p.system import drives
from flamenco_p2p.transfers.file_locations import NoSource
from flamenco_p2p.wire.files.transferred_files import MadeFile, MadeFiles

PAGE_SIZE: Final = 500
CHUNK_BYTES: Final = 1024 * 1024
# The wait for a file from another node is short, as the browser shows an empty page meanwhile.
FETCH_TIMEOUT_S: Final = 5.0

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

_FIRST_YEAR: Final = 1980  # Zip archives cannot store earlier dates.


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
    # A result that a newer one has replaced is left out, unless it is undelivered. A client that
    # fetches the job must see that result in order to report its task as delivered.
    newest = {(one.task, one.file) for one in await files.newest([one.result for one in shown])}
    shown = [
        one for one in shown
        if one.result.state.is_undelivered or (one.result.task, one.result.file) in newest
    ]  # fmt: skip
    usable = await farm.transfers.task_files.available_versions([one.result for one in shown])
    page = MadeFiles(
        outputs=[_render_output(farm, *one) for one in zip(shown, usable, strict=True)]
    )
    if checkout is not None and checkout.submitting_node == farm.node_id:
        folder = await asyncio.to_thread(farm.output_folders.folder, checkout.folder_id)
        has_video = job.status is JobStatus.COMPLETED or await files.has_made_video(job_id)
        withheld = await asyncio.to_thread(farm.output_folders.withheld_paths, job_id)
        for output in (one for one in page.outputs if one.path in withheld):
            output.home, output.withheld = False, True

        def look_into_folder(folder: Path) -> None:
            for one, output in drives.each(zip(shown, page.outputs, strict=True)):
                if output.home:
                    _add_place(farm, folder, output, one.versions, has_video=has_video)

        if folder is not None and any(output.home for output in page.outputs):
            with suppress(drives.NotAnswering):  # The list is still useful for downloads.
                await drives.run(folder, look_into_folder, folder)
    if not after:
        page.total = (await files.count_results(job_id)).files
    if len(details) == limit:
        last = details[-1].result
        page.next = f"{last.task.no}/{last.file.path}"
    return page


def _add_place(
    farm: Farm, folder: Path, output: MadeFile, versions: Set[Blob], *, has_video: bool
) -> None:
    """Note in `output` whether its delivered file was renamed, changed or deleted here. Blocks."""
    blob = Blob(output.sha, output.size)
    delivered = farm.output_folders.delivered_as(folder, delivered_path(output.path, os_name()))
    if (name := name_in_folder(delivered, blob, versions)) != output.path:
        output.saved_as = name
    size: int | None
    try:
        size = (folder / name).stat().st_size
    except FileNotFoundError, NotADirectoryError:
        size = None
    except OSError:  # The file may be there, but locked or unreadable.
        size = output.size
    # If a scene's output is a video, its frames are deleted once the video is made. If this job has
    # not made its video yet, they were deleted for another job's video, and count as missing.
    if size is None and has_video and is_frame_of_video(output.path):
        output.in_video = True
    elif size is None:
        output.missing = True
    elif size not in {one.size for one in (blob, *delivered[name])}:
        output.changed = True
    if size is not None and delivered[name] and blob not in delivered[name]:
        if versions & delivered[name]:  # Both parts of a split farm have rendered the frame.
            output.other_version = True
        else:
            output.replaced = True
    is_gone = size is None or output.replaced or output.changed or output.other_version
    if is_gone and not farm.blobs.has(blob):
        output.holders = [one for one in output.holders if one != format_id(farm.node_id)]


def _render_output(farm: Farm, details: ResultDetails, file: OutputFile) -> MadeFile:
    """Return the API's record for a result.

    `file` is usually the result's own file. If no node offers that, it may be the picture that the
    other part of a split farm has rendered for the same frame.
    """
    task, state = details.result.task, details.result.state
    output = MadeFile(
        path=file.path,
        size=file.size,
        sha=file.sha,
        task_id=format_task_id(task),
        epoch=state.epoch,
        home=not state.is_undelivered,
        holders=[format_id(node) for node in details.holders],
        url=routes.FETCH_OUTPUT.url(format_task_id(task), file.path),
        at=state.ended_ms,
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
    """Yield a byte range of a blob. Raises `FileNotFoundError` if the blob is deleted meanwhile."""
    while start < stop:
        size = min(CHUNK_BYTES, stop - start)
        if not (chunk := await asyncio.to_thread(farm.blobs.read, blob, start, size)):
            raise FileNotFoundError
        yield chunk
        start += len(chunk)


async def ensure_local(farm: Farm, path: str, blob: Blob) -> None:
    """Download a blob unless this node has it. `path` names the file in an error message.

    Raises `TemporarilyUnavailable` if no node has the blob, or if there is no room for it.
    """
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
    """A write-only file object that buffers a zip archive's bytes until `take` removes them."""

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
    title = farm.manager.live_state.title(job_id, job.spec.name)
    return await _send_archive(request, farm, "job", title, {job_id: ""})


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
    """Send the results of some jobs as one zip archive.

    `folders` maps each job to the prefix of its paths in the archive. `noun` is "job" or "set".
    """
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
    except FileNotFoundError:  # A file was deleted while it was being sent.
        disconnect(request)
    return response


async def _archive(farm: Farm, folders: Mapping[JobId, str], platform: str) -> AsyncIterator[bytes]:
    """Yield a zip archive of any size in pieces.

    The files are stored without compression, because frames are compressed already.
    """
    pipe, missing = _Pipe(), list[str]()
    pages = [page for job in folders async for page in farm.manager.files.result_pages(job)]
    pages = [await farm.manager.files.newest(page) for page in pages]
    results = [one for page in pages for one in page if not is_range_file(one.file.path)]
    # Several tasks may have made the same file name. The newest result gets the plain name.
    by_age = sorted(results, key=lambda one: one.state.order)
    newest = {folders[one.task.job] + one.file.path: one.task for one in by_age}
    archive = zipfile.ZipFile(pipe, "w")  # type: ignore[call-overload]  # it needs no more methods
    for result in results:
        task, (file,) = result.task, await farm.transfers.task_files.available_versions([result])
        if newest[name := folders[task.job] + file.path] != task:
            name = f"{folders[task.job]}task {task.no}/{file.path}"
        try:
            await ensure_local(farm, file.path, file.blob)
        except FarmError as error:
            missing.append(f"{name}: {error}")
            continue
        moment = time.localtime(result.state.ended_ms / 1000)
        date = (max(_FIRST_YEAR, moment.tm_year), *moment[1:6])
        entry = zipfile.ZipInfo(delivered_path(name, platform), date)
        entry.external_attr = 0o644 << 16
        with archive.open(entry, "w", force_zip64=True) as target:
            async for chunk in _chunks(farm, file.blob, 0, file.size):
                # The write computes a checksum, so it runs in a thread.
                await asyncio.to_thread(target.write, chunk)
                yield pipe.take()
    if missing:
        archive.writestr("missing files.txt", "\n".join(missing))
    archive.close()
    yield pipe.take()
