"""What submissions work with, in a node and in the terminal of a machine without one."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from contextlib import AbstractAsyncContextManager, nullcontext
from pathlib import Path

from msgspec import Struct

from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.rules.files.awaited_results import AwaitedJob
from flamenco_p2p.rules.files.head_start import ExpectedJob
from flamenco_p2p.store.local.digest_cache import DigestCache
from flamenco_p2p.submit.awaited_jobs import find_awaited_jobs
from flamenco_p2p.submit.file_upload import FileUpload, OnStored, UploadTarget, ignore_blobs
from flamenco_p2p.submit.progress import Progress

CallScript = Callable[[Path, str, Sequence[object]], Awaitable[None]]
"""Calls a function of a script in Blender with these arguments."""


async def start_nothing(_version: tuple[int, int], _need: DeviceNeed) -> None:
    """Start no Blender, as this program renders nothing."""


def _offer_nothing(_: ExpectedJob) -> AbstractAsyncContextManager[OnStored]:
    return nullcontext(ignore_blobs)


class SubmissionContext(Struct, frozen=True, kw_only=True):
    """What a submission works with.

    `url`: of the node that takes the job. `shared_folders`: those that all machines see, as paths
    on this machine. `register_output_folder`: returns the job's fields `home` and `home_id` for a
    folder of this machine; it blocks. `folder`: for temporary files. `start_blender`: starts the
    given version for the job's first frames, on machines that are free; again with what the scene
    needs, once that is known. `waiting_blender`: this machine's, if it has this command.
    `head_start`: copies stored files to other machines while its context is open.
    `find_output_folder`: returns the folder of a `home_id`, if it is on this machine; it blocks.
    """

    url: Callable[[], str]
    shared_folders: Callable[[], Iterable[str]]
    shared_paths_differ: Callable[[], bool] = lambda: False  # from system to system
    target: UploadTarget
    register_output_folder: Callable[[Path], Mapping[str, str]]
    digests: DigestCache
    folder: Path
    threads: Executor
    start_blender: Callable[[tuple[int, int], DeviceNeed], Awaitable[None]] = start_nothing
    waiting_blender: Callable[[Sequence[str]], CallScript | None] = lambda _: None
    head_start: Callable[[ExpectedJob], AbstractAsyncContextManager[OnStored]] = _offer_nothing
    find_output_folder: Callable[[str], Path | None] = lambda _: None

    async def awaited_jobs(self, ids: Sequence[str]) -> list[AwaitedJob]:
        """Return those of these jobs that deliver their results here. Raises `FarmError`."""
        if not ids:
            return []
        async with FarmClient(self.url()) as farm:
            return await find_awaited_jobs(farm, ids, self.find_output_folder)

    def file_upload(self, progress: Progress) -> FileUpload:
        """Return what stores the files of one submission."""
        return FileUpload(self.target, self.digests, self.folder, self.threads, progress)
