"""Handlers that save a job's results in a folder of this machine, for its user's browser."""

import asyncio
import math
from contextlib import suppress
from pathlib import Path

import platformdirs
from aiohttp import web

from flamenco_p2p.api.access import require_own_user
from flamenco_p2p.api.own_commands import run_command
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.common.errors import Conflict, FarmError, Refused
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.files.folders import open_folder
from flamenco_p2p.rules.files.file_names import safe_checkout_path
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import FramesFolder
from flamenco_p2p.wire.machines import Said

_DEED = "save results on its machine"


async def suggest_fetch_folder(request: web.Request, farm: Farm, job_id: JobId) -> FramesFolder:
    await require_own_user(request, _DEED)
    job = await farm.manager.job_control.job(job_id)
    title = farm.manager.live_state.title(job_id, job.spec.name)
    name = safe_checkout_path(title.replace("/", "_").strip(". ") or format_id(job_id))
    downloads = await asyncio.to_thread(platformdirs.user_downloads_path)
    return FramesFolder(folder=str(downloads / name))


async def fetch_results(
    request: web.Request, farm: Farm, job_id: JobId, body: FramesFolder
) -> Said:
    await require_own_user(request, _DEED)
    await farm.manager.job_control.job(job_id)
    folder = _typed_folder(body.folder)
    status, lines = await run_command(farm, "fetch", format_id(job_id), str(folder))
    if status:
        raise Conflict(" ".join(lines[-2:]))
    with suppress(FarmError):  # If the folder cannot be shown, the answer still names it.
        await drives.run(folder, open_folder, folder, step_s=math.inf)
    return Said(said=lines)


def _typed_folder(text: str) -> Path:
    """Return the absolute folder that a person has typed or pasted. Raises `Refused`.

    Quotes around it are removed, because “Copy as path” in Windows Explorer adds them.
    """
    with suppress(RuntimeError):  # `expanduser` raises this for an unknown user.
        folder = Path(text.strip().strip('"')).expanduser()
        if folder.is_absolute() and text.isprintable():
            return folder
    raise Refused("That is no whole path of a folder.", remedy="Copy one from your file manager.")
