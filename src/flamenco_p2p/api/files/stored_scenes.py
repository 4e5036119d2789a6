"""Find the .blend of a job among the files that the farm has stored."""

import asyncio
from contextlib import suppress

from msgspec import json

from flamenco_p2p.api.files.outputs import ensure_local
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.files.blobs.workspaces import manifest_files
from flamenco_p2p.rules.files.transfer_mode import CHECKOUT_REFERENCE
from flamenco_p2p.submit.job_sources import JobSource


async def stored_scene(farm: Farm, job: Job, source: JobSource) -> Blob | None:
    """Return a job's .blend, if a machine that can be reached has it."""
    blob = unedited_scene(source) or await _listed_scene(farm, job)
    return blob if blob and await _is_available(farm, blob) else None


def unedited_scene(source: JobSource) -> Blob | None:
    """Return the artist's .blend, if the farm has stored it without changing its paths."""
    if (main := source.blends.get("")) is None or main[1] not in source.copies:
        return None
    return Blob(main[1], main[0].size)


async def _listed_scene(farm: Farm, job: Job) -> Blob | None:
    if (checkout := job.spec.checkout) is None or not await _is_available(farm, checkout.manifest):
        return None
    blendfile = str(json.decode(job.spec.settings).get("blendfile"))
    place = blendfile.removeprefix(f"{CHECKOUT_REFERENCE}/")

    def find() -> Blob | None:
        files = manifest_files(farm.blobs.path(checkout.manifest))
        return next((one.blob for one in files if one.path == place), None)

    with suppress(FarmError, FileNotFoundError):  # The manifest may just have been deleted.
        await ensure_local(farm, place, checkout.manifest)
        return await asyncio.to_thread(find)
    return None


async def _is_available(farm: Farm, blob: Blob) -> bool:
    if await asyncio.to_thread(farm.blobs.has, blob):
        return True
    return not await farm.transfers.downloader.unavailable([blob], if_silent=True)
