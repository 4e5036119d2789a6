"""Does what this machine's node would do for a submission, where none runs.

The same code (`flamenco_p2p.submit`) runs here: it uploads to the node that takes the job, and
caches file hashes for this user. Loading it takes a while, so `node_submission` does that on use.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager, closing
from functools import partial
from pathlib import Path

from flamenco_p2p import clock, routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.config import load_config, os_name
from flamenco_p2p.data_folder import cache_folder
from flamenco_p2p.farm.files import Blob, Retouches
from flamenco_p2p.files.existing_output import existing_output
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.library.lookup import connected_node
from flamenco_p2p.library.results import download_history
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.files.transfer_mode import choose_transfer_mode
from flamenco_p2p.store.local.digests import DigestCache
from flamenco_p2p.submit import job_sources
from flamenco_p2p.submit.changed_frames import ask
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.preflight import preflight
from flamenco_p2p.submit.submission_run import SubmissionRun
from flamenco_p2p.submit.upload_targets import RemoteUploadTarget
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted
from flamenco_p2p.wire.submissions import (
    ChangedFrames,
    Preflight,
    PreflightWanted,
    Submission,
    SubmissionWanted,
)
from flamenco_p2p.worker.own_blenders import blender_for_keys


async def run_preflight(target: TargetNode, request: PreflightWanted) -> Preflight:
    async with _local_context(target) as context:
        return await preflight(request, context)


async def find_changed_frames(target: TargetNode, wanted: SubmissionWanted) -> ChangedFrames:
    async with _local_context(target) as context:
        return (await ask(context, wanted)).changes


async def find_existing_output(target: TargetNode, wanted: ExistingOutputWanted) -> ExistingOutput:
    async with connected_node(target) as farm:
        choice = choose_transfer_mode(wanted.blendfile, await _shared_folders(farm), wanted.way)
    is_shared = choice.mode == "shared"
    with closing(await asyncio.to_thread(download_history)) as records:
        return await drives.run(
            wanted.folder, lambda: existing_output(wanted, records, writes_there=is_shared)
        )


async def submit_scene(
    target: TargetNode, request: SubmissionWanted, key: str, show: Callable[[Submission], None]
) -> Submission:
    async with _local_context(target) as context, asyncio.TaskGroup() as group:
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
async def _local_context(target: TargetNode) -> AsyncIterator[SubmissionContext]:
    """Yield what a `SubmissionRun` needs to submit to another machine's node."""
    async with connected_node(target) as farm:
        shared = await _shared_folders(farm)
        url = await asyncio.to_thread(target.url)
        cache = cache_folder() / "digests.db"
        digests = await asyncio.to_thread(DigestCache, cache, clock.now_ms())
        settings = await asyncio.to_thread(load_config, target.data_dir, os.environ, {})
        async with temporary_folder() as folder:
            try:
                yield SubmissionContext(
                    url=lambda: url,
                    shared_folders=lambda: shared,
                    target=RemoteUploadTarget(farm),
                    register_output_folder=lambda _: {},
                    add_retouches=_add_retouches,
                    retouches_among=_retouches_among,
                    digests=digests,
                    sources=cache_folder() / job_sources.FOLDER,
                    folder=folder,
                    blender_for_keys=partial(blender_for_keys, target.data_dir),
                    denoises_on_gpu=lambda: settings.config.denoise_on_gpu,
                )
            finally:
                await asyncio.to_thread(digests.close)


def _add_retouches(folder: Path, retouches: Retouches) -> None:
    with closing(download_history()) as records:
        records.add_retouches(folder, retouches)


def _retouches_among(blobs: Iterable[Blob]) -> set[Blob]:
    with closing(download_history()) as records:
        return records.retouches_among(blobs)


async def _shared_folders(farm: FarmClient) -> list[str]:
    """Return the folders that all machines see, as paths of this machine."""
    platform = os_name()
    variables = await farm.call(routes.GET_VARIABLES, "workers", platform)
    folders = [one.value for one in variables.values() if one.is_twoway]
    settings = (await farm.call(routes.FETCH_SETTINGS)).settings
    if any(one.key == "shared_storage_path" and one.value for one in settings):
        folders.insert(
            0, (await farm.call(routes.GET_SHARED_STORAGE, "workers", platform)).location
        )
    return folders
