"""Handlers that give a page the frames in full size, and the videos.

The node that is asked fetches a copied file, or reads a shared one, and lets its Blender convert
what browsers cannot show. If it lacks the shared folder or Blender, it asks other nodes.
"""

import asyncio
import math
import re
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Final, NamedTuple
from urllib.parse import quote, urlencode

from aiohttp import hdrs, web
from msgspec import DecodeError, json

from flamenco_p2p.api import request_context
from flamenco_p2p.api.files.outputs import CHUNK_BYTES, CONTENT_TYPES, ensure_local, frame_number
from flamenco_p2p.api.other_nodes import first_success
from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import FARM, Farm, task_in_path_or_404
from flamenco_p2p.api.streaming import FileResponse, disconnect, range_response, requested_range
from flamenco_p2p.common.errors import FarmError, Refused, TemporarilyUnavailable, Unknown
from flamenco_p2p.common.formats.image_names import is_image
from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.files import RANGES_FOLDER, Blob
from flamenco_p2p.farm.jobs import FIRST_EPOCH, Job, Task
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.frames import blender_arguments
from flamenco_p2p.rules.frames.overrides import view_overrides
from flamenco_p2p.rules.jobs.worker_commands import VIDEO_COMMAND, add_rendered_frames
from flamenco_p2p.store.reads.history import TaskHistory
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.artifacts import Picture, Pictures
from flamenco_p2p.worker.blender.pictures import Conversion, convert
from flamenco_p2p.worker.programs import BlenderProgram, find_blenders

_FOR_BROWSERS: Final = (".png", ".jpg", ".jpeg", ".webp", ".bmp", ".avif")
_MAX_STOPS: Final = 20
_MAX_ASKED: Final = 3
_CLOCKS_DIFFER_MS: Final = 60_000  # The clocks of manager and file server may differ this much.


class _File(NamedTuple):
    name: str
    version: str
    place: Blob | Path
    late_ms: int = 0  # The file was written this long after its task's last update.
    size: int = 0  # The size is only set for a file in a shared folder.
    omitted: str = ""  # If the scene saves frames without a file extension, this is that extension.

    @property
    def typed_name(self) -> str:
        return self.name if is_image(self.name) else self.name + self.omitted


async def fetch_pictures(request: web.Request, farm: Farm) -> Pictures | web.StreamResponse:
    task, job = await farm.manager.job_control.task(task_in_path_or_404(request))
    if not (files := await _files(request, task, job)):
        return await _ask_others(request, task, _not_found(task, job))
    view = await _view(farm, task, job)

    async def describe(file: _File) -> Picture:
        query = urlencode({"frame": request.query.get("frame", ""), "version": _tag(file, view)})
        return Picture(
            name=file.name,
            url=f"{request.path}/{quote(file.name, safe='')}?{query}",
            version=file.version,
            converted=_needs_blender(file.typed_name),
            changed=await _is_changed(request, task, file),
        )

    return Pictures(pictures=[await describe(file) for file in files])


async def fetch_picture(request: web.Request, farm: Farm) -> web.StreamResponse:
    name, exposure = request.match_info["path"], _exposure(request)
    task, job = await farm.manager.job_control.task(task_in_path_or_404(request))
    file = next((one for one in await _files(request, task, job) if one.name == name), None)
    if file is None:
        return await _ask_others(request, task, _not_found(task, job))
    view = await _view(farm, task, job)
    is_immutable = request.query.get("version") == _tag(file, view)
    headers = {
        "Cache-Control": "private, max-age=604800, immutable" if is_immutable else "no-cache",
        "X-Content-Type-Options": "nosniff",
    }
    if not _needs_blender(file.typed_name):
        suffix = PurePosixPath(file.typed_name).suffix.lower()
        kind = CONTENT_TYPES.get(suffix, "application/octet-stream")
        headers[hdrs.CONTENT_TYPE] = kind
        if isinstance(file.place, Path):
            return await _send_shared(request, file.place, file.size, headers)
        return FileResponse(await _path(farm, file), headers=headers)
    if (blender := await _newest_blender(farm)) is None:
        no_blender = TemporarilyUnavailable(
            f"Only Blender can show “{name}”.", remedy="Start a machine that has it."
        )
        return await _ask_others(request, task, no_blender)
    wanted = Conversion(
        await _path(farm, file), file.typed_name, request.query.get("pass", ""), exposure, view
    )
    async with request.app[request_context.CONVERTING]:
        if request_context.client_disconnected(request):  # The page has moved on to another frame.
            return web.Response(status=204)
        png, headers["X-Picture"] = await convert(blender, wanted)
    return web.Response(body=png, content_type="image/png", headers=headers)


async def _send_shared(
    request: web.Request, path: Path, size: int, headers: dict[str, str]
) -> web.StreamResponse:
    """Send a file from a shared folder, whose drive may hang.

    `FileResponse` cannot do this, because it would read the drive on the event loop.
    """
    start, stop = requested_range(request, size)
    response = range_response(request, headers, size, start, stop)

    def read(at: int) -> bytes:
        with path.open("rb") as file:
            file.seek(at)
            return file.read(min(CHUNK_BYTES, stop - at))

    await response.prepare(request)
    try:
        for at in range(start, stop, CHUNK_BYTES) if request.method != hdrs.METH_HEAD else ():
            await response.write(await drives.run(path.parent, read, at))
    except OSError, drives.NotAnswering:
        disconnect(request)
    return response


async def _view(farm: Farm, task: Task, job: Job) -> dict[str, object]:
    """Return the colour management with which a task was rendered."""
    view: dict[str, object] = {}
    with suppress(DecodeError):
        setting = str(json.decode(job.spec.settings).get("view_settings"))
        view = json.decode(setting, type=dict[str, object])
    if (state := await TaskHistory(farm.reads).frame_state(task.key)) and state.is_earlier:
        return view
    return {**view, **view_overrides(job.spec.overrides)}


def _tag(file: _File, view: dict[str, object]) -> str:
    """Return a version for a picture's URL, so that browsers can cache it until it changes."""
    return f"{file.version}-{zlib.crc32(json.encode(view))}"


def _needs_blender(name: str) -> bool:
    return is_image(name) and not name.lower().endswith(_FOR_BROWSERS)


def _exposure(request: web.Request) -> float:
    with suppress(ValueError):
        if abs(stops := float(request.query.get("exposure", "0"))) <= _MAX_STOPS:
            return stops
    raise Refused(f"`exposure` must be a number from -{_MAX_STOPS} to {_MAX_STOPS}.")


def _not_found(task: Task, job: Job) -> Unknown:
    if task.state is TaskState.WAITING:
        again = " again" if task.epoch > FIRST_EPOCH else ""
        return Unknown(f"The file comes once its task is rendered{again}.")
    if job.spec.checkout is None:
        return Unknown("The file was not found in the job's output folder.")
    return Unknown("The farm has no such file yet.")


async def _path(farm: Farm, file: _File) -> Path:
    if isinstance(file.place, Path):
        return file.place
    await ensure_local(farm, file.name, file.place)
    return Path(farm.blobs.path(file.place))


async def _newest_blender(farm: Farm) -> BlenderProgram | None:
    worker = farm.worker()
    programs = (worker.found_programs if worker else None) or await find_blenders()
    return max(programs.blenders, key=lambda one: one.version, default=None)


async def _ask_others(request: web.Request, task: Task, error: FarmError) -> web.StreamResponse:
    """Pass a request for a picture on to other rendering machines, and return the first success.

    The machine that has rendered the task is asked first. Raises `error` if no machine can answer.
    """
    farm = request.app[FARM]
    workers = sorted(
        farm.manager.live_state.workers.values(),
        key=lambda one: (one.id != task.worker, not one.blenders),
    )
    online = {one.id: one for one in farm.cluster.view().nodes if one.online and one.url}
    online.pop(farm.node_id, None)
    nodes = [online.pop(one.node) for one in workers if one.node and one.node in online]
    if (response := await first_success(request, nodes[:_MAX_ASKED])) is None:
        raise error
    return response


def _frame(request: web.Request) -> int | None:
    text = request.query.get("frame", "")
    frame = parse_number(text) if text else None
    if text and frame is None:
        raise Refused("`frame` must be a number.")
    return frame


async def _is_changed(request: web.Request, task: Task, file: _File) -> bool:
    """Return whether a file in a shared folder was written again after its task had ended.

    A slightly newer file is put down to clock skew, unless another job wrote there at that time.
    """
    if not 0 < file.late_ms <= _CLOCKS_DIFFER_MS:
        return file.late_ms > 0
    frame, until_ms = _frame(request), task.updated_ms + 2 * _CLOCKS_DIFFER_MS
    own = {*_expected_stems(task.commands, frame)}
    others = await request.app[FARM].reads.commands_of_others(
        task.key.job, task.updated_ms, until_ms
    )
    return await asyncio.to_thread(any, (own & {*_expected_stems(one, frame)} for one in others))


async def _files(request: web.Request, task: Task, job: Job) -> list[_File]:
    """Return a task's images of the frame in the query; without a frame, the task's videos.

    The frame's main image comes before the images of File Output nodes.
    """
    farm, frame = request.app[FARM], _frame(request)
    stems = list(_expected_stems(task.commands, frame))
    names = blender_arguments.FrameNames.of_task(task.commands)
    results = await farm.manager.files.results_of(task.key)
    # A test frame for a deadline lies in a hidden folder, but people need to see and compare it.
    hidden = f"{RANGES_FOLDER}/" if task.role is TaskRole.PROBE else ""
    made = [r for r in results if frame_number(r.file.path.removeprefix(hidden), names) == frame]
    usable = await farm.transfers.task_files.available_versions(made)
    files = [_File(one.path, one.sha, one.blob) for one in usable]
    if job.spec.checkout is None and task.worker is not None:
        # A video's name changes if frames are added to its job. If the video was made before
        # that, it has the planned name, which is tried next.
        if frame is None and stems:
            named = partial(
                add_rendered_frames, task.role, task.commands, settings=job.spec.settings
            )
            commands = await farm.reads.from_dependency_commands(task.key, named)
            files += await _find_shared(farm, task, _expected_stems(commands, None))
        files = files or await _find_shared(farm, task, stems)
    own = tuple(stem.removeprefix("{outputs}/") for stem in stems)
    settings = json.decode(job.spec.settings)
    if frame is not None and settings.get("no_extension"):
        omitted = str(settings.get("image_file_extension") or "")
        files = [one._replace(omitted=omitted) for one in files]
    fitting = (one for one in files if (is_video if frame is None else is_image)(one.typed_name))
    # The names of render passes may also begin with the frame's name, but they are longer than the
    # name of the main image or of a stereo view.
    return sorted(
        fitting, key=lambda one: (len(one.name) if one.name.startswith(own) else math.inf, one.name)
    )


async def _find_shared(farm: Farm, task: Task, stems: Iterable[str]) -> list[_File]:
    paths = (Path(farm.manager.settings.variables.expand(one, platform=os_name())) for one in stems)
    return [file for at in paths for file in await drives.run(at.parent, _shared_files, at, task)]


def _expected_stems(commands: bytes, frame: int | None) -> Iterator[str]:
    """Yield the paths where a task saves a frame, without their extensions.

    If `frame` is None, yield the paths of the task's videos.
    """
    if frame is None:
        for command in json.decode(commands):
            if command["name"] == VIDEO_COMMAND:
                yield str(command["parameters"].get("outputFile")).rpartition(".")[0]
        return
    for command, *_ in blender_arguments.render_commands_of_task(commands):
        if frame in command.frames and (pattern := command.options.get("output")):
            yield blender_arguments.expected_image_paths(pattern, [frame])[frame]


def _shared_files(stem: Path, task: Task) -> list[_File]:
    """Return the files with this stem, also those of stereo views. Blocks."""
    files, name = [], re.compile(rf"{re.escape(stem.name)}(_[LR])?(\.\w+)?")
    with suppress(OSError, ValueError):
        for path in drives.each(stem.parent.iterdir()) if stem.is_absolute() else ():
            if name.fullmatch(path.name) and path.is_file() and not path.is_symlink():
                status = path.stat()
                late_ms = status.st_mtime_ns // 1_000_000 - task.updated_ms
                version = f"{status.st_mtime_ns}-{status.st_size}"
                files.append(_File(path.name, version, path, late_ms, status.st_size))
    return files
