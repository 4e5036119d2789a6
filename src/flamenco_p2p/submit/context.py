"""The services that a submission uses, and helpers for the jobs that a new job waits for."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from pathlib import Path
from typing import Any

import msgspec
from msgspec import Struct

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.protocol.scenes import AskBlender
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import Blob, Retouches
from flamenco_p2p.farm.ids import parse_id
from flamenco_p2p.files.blobs.workspaces import Workspaces
from flamenco_p2p.rules.files.awaited_results import (
    LIST_PLACE,
    OUTPUT_SETTINGS,
    AwaitedFiles,
    AwaitedJob,
    saved_folders,
)
from flamenco_p2p.rules.files.placement import ExpectedJob
from flamenco_p2p.rules.files.transfer_mode import (
    OUTPUT_PATH_SETTING,
    is_inside,
    with_forward_slashes,
)
from flamenco_p2p.store.local.digests import DigestCache
from flamenco_p2p.submit.blend.scan_messages import ANY_JOB, NeededFile
from flamenco_p2p.submit.file_upload import FileUpload, OnStored, Progress
from flamenco_p2p.submit.keys.spare_blenders import SpareBlenders
from flamenco_p2p.submit.upload_targets import UploadTarget

HeadStart = Callable[[ExpectedJob], AbstractAsyncContextManager[OnStored]]


async def _start_nothing(_version: tuple[int, int], _need: DeviceNeed) -> None:
    """Do nothing. This is the default for a command without a node, which renders nothing."""


class SubmissionContext(Struct, frozen=True, kw_only=True):
    """The services that a submission uses. A node provides them, or a command without a node.

    `url` returns the address of the node that takes the job. `shared_folders` returns the local
    paths of the folders that all machines see. `folder` is for temporary files, and `sources` is
    the folder for the records of `job_sources`. `outlasts` is true if this process keeps running
    after the job exists, so that it can do slow work afterwards.

    Four functions use this machine's records of output folders, and all of them block.
    `register_output_folder` returns the job's fields `home` and `home_id` for a folder.
    `find_output_folder` returns the folder of a `home_id`, if that is on this machine.
    `add_retouches` records retouched files for the deliveries into a folder, and
    `retouches_among` returns which of some blobs were recorded as retouches.

    `start_blender` starts a version of Blender on free machines, for the job's first frames. It is
    called again once the devices that the scene needs are known. `waiting_blender` returns this
    machine's waiting Blender, if that was started with the given command. While the context of
    `head_start` is open, stored files are copied to other machines.

    `blob_path` and `workspaces` are None unless files are stored on this machine. They locate a
    stored file, and lay out a checkout. `blender_for_keys` returns the command of the Blender that
    makes keys, given the artist's Blender and the version that saved the file. `runs_scripts` says
    whether this machine's worker runs the scripts in submitted files. `inventory_turn` lets only
    one inventory be made at a time. `denoises_on_gpu` is the machine's setting `denoise_on_gpu`.
    """

    url: Callable[[], str]
    shared_folders: Callable[[], Iterable[str]]
    # This says whether a shared folder has different paths on different operating systems.
    shared_paths_differ: Callable[[], bool] = lambda: False
    target: UploadTarget
    register_output_folder: Callable[[Path], Mapping[str, str]]
    digests: DigestCache
    folder: Path
    start_blender: Callable[[tuple[int, int], DeviceNeed], Awaitable[None]] = _start_nothing
    waiting_blender: Callable[[Sequence[str]], AskBlender | None] = lambda _: None
    head_start: HeadStart = lambda _: nullcontext(lambda _: None)
    find_output_folder: Callable[[str], Path | None] = lambda _: None
    add_retouches: Callable[[Path, Retouches], None] = lambda _folder, _retouches: None
    retouches_among: Callable[[Iterable[Blob]], set[Blob]] = lambda _: set()
    sources: Path | None = None
    outlasts: bool = False
    blob_path: Callable[[Blob], str] | None = None
    workspaces: Workspaces | None = None
    blender_for_keys: Callable[[str, tuple[int, int]], Awaitable[Sequence[str]]] | None = None
    spare_blenders: SpareBlenders = msgspec.field(default_factory=SpareBlenders)
    runs_scripts: Callable[[], bool] = lambda: False
    denoises_on_gpu: Callable[[], bool] = lambda: False
    inventory_turn: asyncio.Lock = msgspec.field(default_factory=asyncio.Lock)

    async def awaited_jobs(self, ids: Sequence[str]) -> list[AwaitedJob]:
        """Return the jobs among `ids` that deliver results to this machine. Raises `FarmError`."""
        found = []
        for job_id in filter(parse_id, ids):
            try:
                async with FarmClient(self.url()) as farm:
                    job = await farm.call(routes.FETCH_JOB, job_id, fresh=True)
                    outputs = (await farm.call(routes.FETCH_JOB_FILES, job_id, fresh=True)).outputs
            except FarmSaid as error:
                if error.answered == 404:
                    continue
                raise
            home_id = job.storage.files.home_id if job.storage and job.storage.files else ""
            if outputs and (root := await asyncio.to_thread(self.find_output_folder, home_id)):
                awaited = AwaitedJob(
                    id=job_id, name=job.name, root=root.as_posix().encode(errors="surrogateescape"),
                    folders=saved_folders(as_record(job.settings, dict[str, Any]), job.name),
                    is_delivered=job.status == "completed" and outputs.delivered >= outputs.files,
                )  # fmt: skip
                found.append(awaited)
        return found

    def file_upload(self, progress: Progress) -> FileUpload:
        return FileUpload(self.target, self.digests, self.folder, progress)


def awaited_ids(job: Mapping[str, Any]) -> list[str]:
    """Return the ids of the jobs that a new job waits for. The farm validates them later."""
    match job:
        case {"conditions": {"after": list(dependencies)}}:
            return [str(one.get("job_id")) for one in dependencies if isinstance(one, dict)]
        case _:
            return []


def wait_for_whole_jobs(
    job: Mapping[str, Any], other_frames: Collection[str], *, is_shared: bool
) -> bool:
    """Stop a new job from waiting frame by frame where that is unsafe; return whether it changed.

    `other_frames` names the jobs from which a frame reads more than the file with its own number.
    The new job must wait until these jobs are complete. In a shared folder, it is unknown which job
    makes which files, so one such sequence affects all jobs.
    """
    dependencies = [
        one
        for one in (job["conditions"]["after"] if awaited_ids(job) else ())
        if isinstance(one, dict) and one.get("by_frame") is True
        if (ANY_JOB if is_shared else str(one.get("job_id"))) in other_frames
    ]
    for one in dependencies:
        one["by_frame"] = False
    return bool(dependencies)


def awaited_settings(
    settings: Mapping[str, Any], jobs: Sequence[AwaitedJob], own_output: str
) -> list[str]:
    """Return the paths in a job's own output folder that its settings name as inputs.

    These paths lead to results of the awaited `jobs`. Jobs often share their output folder, but
    not the folders with their frames.
    """
    frames = with_forward_slashes(str(settings.get(OUTPUT_PATH_SETTING) or f"{own_output}/"))
    own = frames.rpartition("/")[0]
    return [
        value
        for key, value in settings.items()
        if key not in OUTPUT_SETTINGS and isinstance(value, str) and is_inside(value, own_output)
        if any(job.saves_into(value) and not job.saves_into(own) for job in jobs)
    ]


def list_file(listed: Sequence[AwaitedFiles], folder: Path) -> NeededFile:
    """Write into `folder` the list of other jobs' results that workers add to the checkout.

    Blocks.
    """
    path = folder / LIST_PLACE
    path.write_bytes(msgspec.json.encode(listed))
    return NeededFile.of(path, LIST_PLACE)
