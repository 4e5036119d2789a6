"""Submits jobs from a machine that runs no node.

It does the work of a node (flamenco_p2p.submit) here: the farm's shared folders and the upload
target come from the node that takes the job, and file hashes are cached for this user.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing

from flamenco_p2p import clock, routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.config import os_name
from flamenco_p2p.data_folder import cache_folder
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.files.output_folder import existing_output
from flamenco_p2p.library.lookup import connected_node
from flamenco_p2p.library.results import download_history
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.files.transfer_mode import choose_transfer_mode
from flamenco_p2p.store.local import DigestCache
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.file_upload import AT_ONCE
from flamenco_p2p.submit.preflight import preflight
from flamenco_p2p.submit.submission_run import SubmissionRun
from flamenco_p2p.submit.upload_targets import RemoteUploadTarget
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted
from flamenco_p2p.wire.submissions import Preflight, PreflightWanted, Submission, SubmissionWanted


async def preflight_directly(target: TargetNode, request: PreflightWanted) -> Preflight:
    async with submission_context(target) as context:
        return await preflight(request, context)


async def existing_output_directly(
    target: TargetNode, wanted: ExistingOutputWanted
) -> ExistingOutput:
    async with connected_node(target) as farm:
        shared = await _shared_folders(farm)
    mode = choose_transfer_mode(wanted.blendfile, shared, wanted.way).mode
    with closing(await asyncio.to_thread(download_history)) as records:
        return await asyncio.to_thread(
            existing_output, wanted, records, writes_there=mode == "shared"
        )


async def submit_directly(
    target: TargetNode, request: SubmissionWanted, key: str, show: Callable[[Submission], None]
) -> Submission:
    async with submission_context(target) as context, asyncio.TaskGroup() as group:
        submission = SubmissionRun(request, key, context)
        task = group.create_task(submission.run())
        try:
            while not submission.is_over:
                show(submission.view())
                await clock.wait_for(submission.changed, 0.25)
                submission.changed.clear()
        except asyncio.CancelledError:
            if submission.cancel():
                task.cancel()
            raise
    return submission.view()


@asynccontextmanager
async def submission_context(target: TargetNode) -> AsyncIterator[SubmissionContext]:
    """Yield what a `SubmissionRun` needs to submit to another machine's node."""
    async with connected_node(target) as farm:
        shared = await _shared_folders(farm)
        url = await asyncio.to_thread(target.url)
        cache = cache_folder() / "digests.db"
        digests = await asyncio.to_thread(DigestCache, cache, clock.now_ms())
        threads = ThreadPoolExecutor(AT_ONCE, "submitting")
        async with temporary_folder() as folder:
            try:
                yield SubmissionContext(
                    url=lambda: url,
                    shared_folders=lambda: shared,
                    target=RemoteUploadTarget(farm),
                    register_output_folder=lambda _: {},
                    digests=digests,
                    folder=folder,
                    threads=threads,
                )
            finally:
                await asyncio.to_thread(threads.shutdown)
                await asyncio.to_thread(digests.close)


async def _shared_folders(farm: FarmClient) -> list[str]:
    """Return the folders that all machines see, as paths of this machine."""
    platform = os_name()
    variables = await farm.call(routes.GET_VARIABLES, "workers", platform)
    folders = [one.value for one in variables.values() if one.is_twoway]
    settings = (await farm.call(routes.FETCH_SETTINGS)).settings
    if any(one.key == "shared_storage_path" and one.value for one in settings):
        folders.insert(0, await farm.shared_storage("workers", platform))
    return folders
