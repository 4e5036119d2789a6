"""Begin the search for changed frames while their file is still being saved, read and stored."""

import asyncio
import logging

from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.submit import inventories
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.job_sources import JobSources
from flamenco_p2p.submit.keys.key_blender import KeyBlender
from flamenco_p2p.submit.keys.stored_keys import read_keys
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.submit.preflight import checked_blend
from flamenco_p2p.wire.submissions import ExpectedSubmission

log = logging.getLogger(__name__)


async def prepare_search(request: ExpectedSubmission, context: SubmissionContext) -> None:
    """Start the Blenders for keys, and compare the file with its last version.

    This only saves time, so the submission itself reports any problem.
    """
    try:
        await _prepare(request, context)
    except* (FarmError, OSError) as errors:
        log.debug("the search in “%s” is not prepared: %r", request.blendfile, errors)
    except* Exception:  # An unexpected file must not stop the node.
        log.exception("preparing the search in “%s” failed", request.blendfile)


async def _prepare(request: ExpectedSubmission, context: SubmissionContext) -> None:
    sources = JobSources(context.sources or context.folder, context.digests)
    async with FarmClient(context.url()) as farm:
        earlier = await Comparison(farm, sources).jobs_of_numbered_files(request.blendfile)
    if not earlier:
        return
    last = earlier[0]
    saved_by = request.saved_by or (await checked_blend(request.blendfile))[1]
    blender = await KeyBlender.find(context, last.wanted.blender_path, saved_by)
    has_keys = (await asyncio.to_thread(read_keys, sources, last.job_id)).keys
    async with asyncio.TaskGroup() as group:
        for _ in range(1 if has_keys else 2):  # One for each version that lacks keys.
            group.create_task(blender.keep_spare(last))
        if not request.saved_by and last.is_its_blend(request.blendfile):
            await inventories.compare(sources, last)  # It stores its answer.
