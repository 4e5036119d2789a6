"""Handlers for the status of job files: which machines have them, and what this node stores."""

import asyncio
import math
import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import Final

from aiohttp import web
from msgspec import UNSET, json

from flamenco_p2p import clock
from flamenco_p2p.api.access import is_from_this_machine, is_local_user
from flamenco_p2p.api.request_context import FARM, Farm, entry_node_of, request_id
from flamenco_p2p.common.errors import NotAllowed, Unknown
from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.events import StallsReported
from flamenco_p2p.farm.ids import JobId, NodeId, format_id, parse_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.files.folders import open_folder
from flamenco_p2p.files.output_folder import folder_of_frames
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.files.transfer_mode import OUTPUT_PATH_SETTING, local_path
from flamenco_p2p.rules.jobs.awaited_transfers import stalled_delivery_note
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files import transferred_files as wire
from flamenco_p2p.wire.files.stalls import StallReport, parse_stalls
from flamenco_p2p.wire.json import BadBody

_FOLDER_SETTING: Final = "folder"  # Job types without an output path name a folder in this setting.


async def fetch_job_files(request: web.Request, farm: Farm, job_id: JobId) -> wire.JobFiles:
    job = await farm.manager.job_control.job(job_id)
    if (checkout := job.spec.checkout) is None:
        return wire.JobFiles(way="shared")
    submitter = await farm.manager.files.delivery_node(checkout)
    folder = scripted = ""
    if submitter == farm.node_id and is_local_user(request):
        folder = str(await asyncio.to_thread(farm.output_folders.folder, checkout.folder_id) or "")
        scripted = folder and await scripted_folder(farm, job, folder)
    outputs = await farm.manager.files.count_results(job.id)
    trouble = farm.transfers.problem_of(job.id) if submitter == farm.node_id else ""
    if outputs.delivered < outputs.files:
        trouble = trouble or _stall_note(farm, job)
    return wire.JobFiles(
        way="peer",
        home=UNSET if submitter is None else _file_locations(farm, [submitter])[0],
        folder=folder or UNSET,
        scripted_folder=scripted or UNSET,
        inputs=wire.JobInputs(
            files=checkout.files,
            size_bytes=checkout.size_bytes,
            holders=_file_locations(farm, await farm.manager.files.locations(job.id)),
        ),
        outputs=outputs,
        trouble=trouble or UNSET,
    )


def _stall_note(farm: Farm, job: Job) -> str:
    state = farm.manager.live_state
    late = state.transfers_of(job.id).results
    if late is None or not late.holders:
        return ""
    title = state.title(job.id, job.spec.name)
    return stalled_delivery_note([title], late.receiver_name, late.holders)


def _file_locations(farm: Farm, nodes: Iterable[NodeId]) -> list[wire.Holder]:
    known = {node.id: node for node in farm.cluster.view().nodes}
    return [
        wire.Holder(
            id=format_id(id_),
            name=known[id_].name if id_ in known else "",
            online=id_ in known and known[id_].online,
        )
        for id_ in nodes
    ]


async def fetch_node_files(farm: Farm) -> wire.NodeFiles:
    transfers, now_s = farm.transfers, clock.steady_s()
    share = await transfers.disk_cache.share()
    retained = await transfers.disk_cache.retained_jobs()
    jobs = {entry.job: await farm.reads.job(entry.job) for entry in retained}
    return wire.NodeFiles(
        used_bytes=share.used_bytes,
        raw_passes_bytes=await asyncio.to_thread(transfers.disk_cache.raw_passes.size_bytes),
        quota_bytes=share.quota_bytes,
        free_bytes=share.free_bytes,
        kept=[
            wire.KeptForJob(
                job_id=format_id(entry.job),
                name=job.spec.name,
                inputs_bytes=entry.inputs_bytes,
                results_bytes=entry.results_bytes,
                spare=entry.is_releasable,
            )
            for entry in retained
            if (job := jobs[entry.job]) is not None
        ],
        coming_bytes=transfers.downloader.incoming.left_bytes,
        coming_bytes_per_s=transfers.downloader.incoming.rate.per_s(now_s),
        going_bytes_per_s=transfers.uploads.rate.per_s(now_s),
        trouble=transfers.problem or UNSET,
    )


async def forget_lost_folder(farm: Farm, job_id: JobId) -> None:
    await farm.transfers.delivery.forget_lost_folder(job_id)


async def report_file_locations(request: web.Request, farm: Farm, body: wire.Holdings) -> None:
    if (node := parse_id(body.node)) is None:
        raise BadBody("The `node` must be the node's id, a UUID.")
    if node != entry_node_of(request):
        raise NotAllowed(
            "A node can only report its own files.", remedy="Send the report to that node."
        )
    held = tuple(wire.parse_held(location) for location in body.held)
    await farm.manager.output_tracking.record_locations(NodeId(node), held, request_id(request))


async def report_stalls(request: web.Request, farm: Farm, body: StallReport) -> None:
    if (node := entry_node_of(request)) is not None:
        farm.bus.publish([StallsReported(node=NodeId(node), stalls=parse_stalls(body))])


async def fetch_frames_folder(request: web.Request, job_id: JobId) -> wire.FramesFolder:
    return wire.FramesFolder(folder=await _frames_folder(request, job_id))


async def open_frames_folder(request: web.Request, job_id: JobId) -> None:
    await _open(request, await _frames_folder(request, job_id))


async def fetch_set_folder(request: web.Request, farm: Farm, set_id: str) -> wire.FramesFolder:
    """Return the folder that contains the output folders of all jobs of a set.

    The first and the last job differ in everything that varies within the set, so it is enough to
    compare their folders.
    """
    jobs = await farm.manager.job_control.jobs_of_set(set_id)
    folders = [await _frames_folder(request, job.id) for job in (jobs[0], jobs[-1])]
    with suppress(ValueError):  # The folders are on different drives, or only one is here.
        return wire.FramesFolder(folder=os.path.commonpath(folders))
    return wire.FramesFolder(folder="")


async def open_set_folder(request: web.Request, farm: Farm, set_id: str) -> None:
    await _open(request, (await fetch_set_folder(request, farm, set_id)).folder)


async def _open(request: web.Request, folder: str) -> None:
    if not is_from_this_machine(request):
        raise NotAllowed(
            "A folder can only be opened on the machine that shows it.",
            remedy="Open the farm's page there.",
        )
    if not folder:
        raise Unknown(
            "This machine does not get the frames of this job.",
            remedy="Download them on its page.",
        )
    await drives.run(folder, open_folder, Path(folder), step_s=math.inf)


async def _frames_folder(request: web.Request, job_id: JobId) -> str:
    """Return the folder of a job's frames on this machine; "" if there is none.

    Callers on other machines also get "", so they never learn the paths of an artist's folders.
    """
    farm = request.app[FARM]
    job = await farm.reads.job(job_id)
    if job is None or not is_from_this_machine(request):
        return ""
    if (checkout := job.spec.checkout) is None:
        path = _planned_path(job)
        folder = _parent(path) if path else json.decode(job.spec.settings).get(_FOLDER_SETTING)
        return folder if isinstance(folder, str) and not folder.startswith("{") else ""
    if checkout.submitting_node != farm.node_id:
        return ""
    outputs = await asyncio.to_thread(farm.output_folders.folder, checkout.folder_id)
    if outputs is None:
        return ""
    return await scripted_folder(farm, job, str(outputs)) or _planned_folder(job, str(outputs))


async def scripted_folder(farm: Farm, job: Job, outputs: str) -> str:
    """Return where a job's frames are if that differs from the path in its settings, else ""."""
    planned, paths = _planned_folder(job, outputs), await farm.manager.files.first_paths(job.id)
    paths = await asyncio.to_thread(_delivered_names, farm, Path(outputs), paths) or paths
    folder = folder_of_frames(paths, outputs, planned, os_name())
    start, number, _ = local_path(_planned_path(job), outputs).partition("#")
    files = (Path(outputs, one) for one in paths if not is_video(one))
    names = [str(one) for one in files if not one.is_relative_to(Path(planned, "test"))]
    is_renamed = names and number and not any(one.startswith(str(Path(start))) for one in names)
    return "" if folder == planned and not is_renamed else folder


def _delivered_names(farm: Farm, folder: Path, paths: Iterable[str]) -> list[str]:
    """Return the names under which this node has really delivered these results. Blocks.

    They can differ from `paths`, as some disks forbid characters that their system allows.
    """
    own_names = (delivered_path(one, os_name()) for one in paths)
    recorded = (farm.output_folders.delivered_as(folder, one) for one in own_names)
    return [name for names in recorded for name, blobs in names.items() if blobs]


def _planned_folder(job: Job, outputs: str) -> str:
    path = _planned_path(job)
    known = local_path(path, outputs)
    return outputs if known == path else _parent(known)


def _planned_path(job: Job) -> str:
    settings = json.decode(job.spec.settings)
    # If the scene's output is a video, the job leaves only that video, and no frames.
    if video_folder := settings.get("video_folder"):
        return f"{video_folder}/video"
    path = settings.get(OUTPUT_PATH_SETTING)
    return path if isinstance(path, str) else ""


def _parent(path: str) -> str:
    """Return the folder of a path, which another system may have written."""
    return str((PureWindowsPath if "\\" in path else PurePosixPath)(path).parent)
