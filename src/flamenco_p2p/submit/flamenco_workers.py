"""Protect people's files in a shared folder from Flamenco's workers, which overwrite in place.

The manager does the same before each task, but it may not see the folder.
"""

import asyncio

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.frames.output_files import overwritten_files
from flamenco_p2p.common.results.own_workers import is_own_worker
from flamenco_p2p.files.protection import protect
from flamenco_p2p.rules.frames.frame_ranges import InvalidFrames, listed_frames


async def protect_from_flamenco_workers(job: AnyJson, url: str) -> None:
    """Back up people's files that a new job would replace, if any worker would overwrite them.

    Workers that are off count, as they may be back in time. Raises `FarmError`.
    """
    if not (paths := await asyncio.to_thread(_files_at_risk, job)):
        return
    async with FarmClient(url) as farm:
        listed = await farm.call(routes.FETCH_WORKERS)
    if not all(is_own_worker(one.version) for one in listed.workers):
        await protect(paths)


def _files_at_risk(job: AnyJson) -> list[str]:
    settings = job["settings"]
    kept = {one.frame for one in job["keep"].get("files", ())} if job.get("keep") else set()
    try:
        frames = listed_frames(str(settings.get("frames", "")))
    except InvalidFrames:  # The job type will report invalid frames.
        return []
    return overwritten_files(settings, [frame for frame in frames if frame not in kept])
