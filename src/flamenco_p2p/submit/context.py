"""What submissions work with, in a node or without one, and the jobs that a new job waits for."""

from __future__ import annotations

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
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import Blob, Retouches
from flamenco_p2p.farm.ids import parse_id
from flamenco_p2p.files.blobs.workspaces import Workspaces
from flamenco_p2p.in_blender.protocol.scenes import AskBlender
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
from flamenco_p2p.submit.upload_targets import UploadTarget

HeadStart = Callable[[ExpectedJob], AbstractAsyncContextManager[OnStored]]


async def _start_nothing(_version: tuple[int, int], _need: DeviceNeed) -> None:
    """Start no Blender, as this program renders nothing."""


class SubmissionContext(Struct, frozen=True, kw_only=True):
    """What a submission works with.

    `url`: of the node that takes the job. `shared_folders`: those that all machines see, as paths
    on this machine. `register_output_folder`: returns the job's fields `home` and `home_id` for a
    folder of this machine; it blocks. `folder`: for temporary files. `start_blender`: starts the
    given version for the job's first frames, on machines that are free; again with what the scene
    needs, once that is known. `waiting_blender`: this machine's, if it has this command.
    `head_start`: copies stored files to other machines while its context is open.
    `find_output_folder`: returns the folder of a `home_id`, if it is on this machine; it blocks.
    `add_retouches`: records them for the deliveries into a folder; it blocks.
    `retouches_among`: returns the results that were recorded like that; it blocks.
    `sources`: the folder for `job_sources`. `outlasts`: it may work on once the job exists.
    `blob_path`: if files are stored on this machine. `inventory_turn`: see `inventories.keep`.
    `workspaces`: lays out such stored files. `blender_for_keys`: takes the artist's Blender and a
    file's version. `runs_scripts`: a worker on this machine runs the scripts of submitted files.
    """

    url: Callable[[], str]
    shared_folders: Callable[[], Iterable[str]]
    shared_paths_differ: Callable[[], bool] = lambda: False  # from system to system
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
    runs_scripts: Callable[[], bool] = lambda: False
    inventory_turn: asyncio.Lock = msgspec.field(default_factory=asyncio.Lock)

    async def awaited_jobs(self, ids: Sequence[str]) -> list[AwaitedJob]:
        """Return those of these jobs that deliver their results here. Raises `FarmError`."""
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
    """Return the jobs that a new job waits for; the farm refuses conditions that are invalid."""
    match job:
        case {"conditions": {"after": list(dependencies)}}:
            return [str(one.get("job_id")) for one in dependencies if isinstance(one, dict)]
        case _:
            return []


def wait_for_whole_jobs(
    job: Mapping[str, Any], other_frames: Collection[str], *, is_shared: bool
) -> bool:
    """Let a new job wait for all of the jobs of which it reads other frames; True if that is new.

    In a shared folder, it is unknown which job makes which files.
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
    """Return the settings that name results of these jobs, although they are in `own_output`.

    Jobs often share their output folder, but not the folders with their frames.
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
    """Return the file that tells machines which results to add. `folder`: for it. Blocks."""
    path = folder / LIST_PLACE
    path.write_bytes(msgspec.json.encode(listed))
    return NeededFile.of(path, LIST_PLACE)
