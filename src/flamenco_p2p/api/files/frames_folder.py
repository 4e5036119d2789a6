"""Handlers for the folder on this machine that gets a job's frames; only for browsers here.

Other machines never learn the paths of an artist's folders.
"""

from __future__ import annotations

import asyncio
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import Final

from aiohttp import web
from msgspec import json

from flamenco_p2p.api.local_user import is_from_this_machine
from flamenco_p2p.api.request_context import FARM, Farm, job_in_path
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.errors import NotAllowed, Unknown
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.files.file_manager import open_folder
from flamenco_p2p.files.output_folder import folder_of_frames
from flamenco_p2p.rules.files.transfer_mode import OUTPUT_PATH_SETTING, local_path
from flamenco_p2p.wire.files.transferred_files import FramesFolder

_FOLDER_SETTING: Final = "folder"  # of job types that name no files


async def fetch_frames_folder(request: web.Request) -> FramesFolder:
    """GET /api/p2p/v1/jobs/{job_id}/folder"""
    return FramesFolder(folder=await _frames_folder(request))


async def open_frames_folder(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/folder"""
    if not is_from_this_machine(request):
        raise NotAllowed(
            "A folder can only be opened on the machine that shows it.",
            remedy="Open the farm's page there.",
        )
    if not (folder := await _frames_folder(request)):
        raise Unknown(
            "This machine does not get the frames of this job.",
            remedy="Download them under Files.",
        )
    await asyncio.to_thread(open_folder, Path(folder))


async def _frames_folder(request: web.Request) -> str:
    """Return the folder as a path of this machine; "" if it has none, or for browsers elsewhere."""
    farm = request.app[FARM]
    job = await farm.reads.job(job_in_path(request))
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
    """Return the folder of a job's frames if it is not the one that its settings name, else ""."""
    planned, paths = _planned_folder(job, outputs), await farm.manager.files.first_paths(job.id)
    folder = folder_of_frames(paths, outputs, planned, os_name())
    return "" if folder == planned else folder


def _planned_folder(job: Job, outputs: str) -> str:
    path = _planned_path(job)
    known = local_path(path, outputs)
    return outputs if known == path else _parent(known)


def _planned_path(job: Job) -> str:
    settings = json.decode(job.spec.settings)
    if video_folder := settings.get("video_folder"):  # its frames do not stay
        return f"{video_folder}/video"
    path = settings.get(OUTPUT_PATH_SETTING)
    return path if isinstance(path, str) else ""


def _parent(path: str) -> str:
    """Return the folder of a path, which another system may have written."""
    return str((PureWindowsPath if "\\" in path else PurePosixPath)(path).parent)
