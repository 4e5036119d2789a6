"""Download and lay out a task's files before it starts; check and store its results after it."""

import asyncio
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple
from uuid import NAMESPACE_OID, uuid5

from msgspec.structs import replace

from flamenco_p2p.common.errors import Refused, TemporarilyUnavailable
from flamenco_p2p.common.formats.image_names import is_image
from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.common.units import size_text
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.files import (
    JOB_INPUTS,
    Blob,
    FileLocation,
    OutputFile,
    ReplicaState,
    ReportProgress,
    TaskFilesRequest,
    TaskFolders,
)
from flamenco_p2p.farm.ids import FINAL_VIDEO_TASK, NodeId, TaskKey
from flamenco_p2p.farm.stalls import Purpose
from flamenco_p2p.files.blobs import workspaces
from flamenco_p2p.files.blobs.staging import StorageError, StorageFull
from flamenco_p2p.files.blobs.store import FileChanged
from flamenco_p2p.files.blobs.workspaces import InputMissing, manifest_files, put_manifest
from flamenco_p2p.files.images import ImageState, check_image
from flamenco_p2p.rules.files.awaited_results import AwaitedFiles, place_results, require_files
from flamenco_p2p.rules.files.file_names import validate_file_path
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.store.reads.files import Holders, JobResult
from flamenco_p2p.system.background import background
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.disk_cache import DiskShareFull
from flamenco_p2p.transfers.file_locations import NoSource
from flamenco_p2p.transfers.folder_frames import FolderFrames
from flamenco_p2p.transfers.shared_storage import SharedStorage
from flamenco_p2p.transfers.stalls import Transfer
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile

FIRST_REPORT_S: Final = 2.0
RANGE_TIMEOUT_S: Final = 5.0
REPORT_EVERY_S: Final = 20.0
ROOM_WITHIN_S: Final = 20.0  # After waiting this long for space, the worker returns its task.
OPEN_TRIES: Final = 5
SAVES_AT_ONCE: Final = 4
# If all results together are smaller than this, saving them in threads costs more than it gains.
SMALL_BYTES: Final = 32 * 1024 * 1024
TRIES: Final = 3


class IncompleteOutput(Refused):
    """A task has left an empty or broken file."""


class TaskInputs(NamedTuple):
    """The input files of a task, as a manifest lists them."""

    manifest: Blob
    is_shared: bool  # True if the job's other tasks have the same input files.


class EarlierResults(NamedTuple):
    """The results of other tasks that a task needs, such as the frames of a video."""

    blobs: dict[str, Blob]  # The keys are the results' paths.
    lost: tuple[str, ...] = ()  # No connected machine has the results with these paths.
    may_lack_retouches: bool = False  # True if the output folder could not be read.


class LocalTaskFiles(TransferPart):
    """Gives this node's worker the files of its tasks, and stores their results.

    Implements `TaskFileProvider`.
    """

    def __init__(
        self, context: TransferContext, shared_storage: SharedStorage, folder_frames: FolderFrames
    ) -> None:
        super().__init__(context)
        self._folder_frames = folder_frames
        self.require_shared = shared_storage.require_shared
        # Each attempt's id maps to the results of other tasks that were put into its folder.
        self._earlier_results: dict[str, dict[str, Blob]] = {}
        # Each attempt's id maps to the contexts that protect its inputs and results from cleanup.
        self._holds: dict[str, ExitStack] = {}
        # Each attempt's id maps to a hash of all that its frames depend on. If the attempt is
        # interrupted, its frames are kept under that hash for the next attempt.
        self._chunks: dict[str, str] = {}

    async def open(self, request: TaskFilesRequest, on_progress: ReportProgress) -> TaskFolders:
        await self._disk_cache.require_free_disk()
        deadline = None
        for _ in range(OPEN_TRIES - 1):
            try:
                with suppress(InputMissing):  # A file was damaged or just deleted, so try again.
                    return await self._open_and_hold(request, on_progress)
            except DiskShareFull as error:
                if not error.may_pass:
                    raise
                deadline = deadline or asyncio.get_running_loop().time() + ROOM_WITHIN_S
                await self._wait_for_room(deadline)
        return await self._open_and_hold(request, on_progress)

    async def _wait_for_room(self, deadline: float) -> None:
        try:
            async with asyncio.timeout_at(deadline):
                await self._blobs.holds.until_ended()
        except TimeoutError:
            raise TemporarilyUnavailable(
                "Other tasks or transfers use this machine's share of the disk.",
                remedy="It tries again later.",
            ) from None

    async def _open_and_hold(
        self, request: TaskFilesRequest, on_progress: ReportProgress
    ) -> TaskFolders:
        with ExitStack() as stack:
            hold = stack.enter_context(self._disk_cache.keep_incoming())
            folders = await self._open(request, on_progress)
            hold.is_growing = False
            self._holds.setdefault(request.attempt, ExitStack()).push(stack.pop_all())
        return folders

    async def _write[T](self, action: Callable[[], T], sizes: Callable[[], Iterable[int]]) -> T:
        """Run an action that may copy files. If the disk is full, make room and run it again.

        `sizes` returns the sizes of these files. They take no space if the disk can link them.
        """
        with suppress(StorageFull):
            return await self._blobs.in_thread(action)
        await self._disk_cache.free_disk(await self._blobs.in_thread(lambda: sum(sizes())))
        return await self._blobs.in_thread(action)

    async def programs_begin(self) -> tuple[str, ...]:
        return await self._blobs.in_thread(lambda: self._workspaces.command_prefix)

    async def require_free_disk(self) -> None:
        # No cleanup is made, as that would hide whether a full disk has made the task fail.
        await self._disk_cache.require_free_disk(tidied=False)

    async def room_for_raw_passes(self) -> tuple[str, int]:
        return str(self._disk_cache.raw_passes.path), await self._disk_cache.room_for_raw_passes()

    async def _open(self, request: TaskFilesRequest, on_progress: ReportProgress) -> TaskFolders:
        await self._fetch_inputs(request, on_progress)
        inputs = await self._add_awaited_results(request, on_progress)
        if request.task.no == FINAL_VIDEO_TASK:
            earlier = await self._fetch_present_frames(request.task, request.attempt, on_progress)
        else:
            earlier = EarlierResults(await self._fetch_earlier_results(request.task, on_progress))
        earlier_results = earlier.blobs
        self._downloader.stalls.forget(Transfer(request.task.job, Purpose.TASK))
        self._earlier_results[request.attempt] = earlier_results
        if request.chunk:
            facts = ascii((request.chunk, inputs.manifest, earlier_results))
            name = self._chunks[request.attempt] = str(uuid5(NAMESPACE_OID, facts))
            await self._blobs.in_thread(self._workspaces.move_outputs, name, request.attempt)
        blobs = self._retention.manifest_blobs(inputs.manifest)
        folders = await self._write(
            lambda: self._lay_out(request, inputs, earlier_results),
            lambda: (blob.size for blob in (*blobs, *earlier_results.values())),
        )
        if self._node not in await self._files.locations(request.task.job):
            self._report(FileLocation(request.task.job, JOB_INPUTS, 0, ReplicaState.HELD))
        return replace(folders, lost=earlier.lost, may_lack_retouches=earlier.may_lack_retouches)

    def _lay_out(
        self, request: TaskFilesRequest, inputs: TaskInputs, earlier_results: Mapping[str, Blob]
    ) -> TaskFolders:
        checkout = self._workspaces.enter(
            request.attempt, inputs.manifest, keep=inputs.is_shared, alone=request.own_checkout
        )
        outputs = self._workspaces.prepare_outputs(request.attempt, earlier_results)
        return TaskFolders(
            checkout=str(Path(checkout)),
            outputs=str(Path(outputs)),
            programs_begin=self._workspaces.command_prefix,
            results=dict(earlier_results),
        )

    async def _fetch_inputs(self, request: TaskFilesRequest, on_progress: ReportProgress) -> None:
        manifest = request.manifest
        # Only a job's first task on this machine has to download anything.
        if await self._blobs.in_thread(self._has_inputs, manifest):
            return
        holders = [await self._files.locations(request.task.job)]
        origin = TaskKey(request.task.job, JOB_INPUTS)
        with self._watching(request.task, {manifest: origin}):
            await self._downloader.fetch([manifest], is_stranded=partial(self._are_off, holders))
        path = self._blobs.path(manifest)
        await self._blobs.in_thread(workspaces.check_manifest, path)
        origins = await self._blobs.in_thread(
            lambda: {file.blob: origin for file in manifest_files(path)}
        )
        with self._watching(request.task, origins):
            await self._fetch(origins, on_progress, holders)

    def _watching(
        self, task: TaskKey, origins: Mapping[Blob, TaskKey]
    ) -> AbstractContextManager[None]:
        return self._downloader.stalls.watching(Transfer(task.job, Purpose.TASK), origins)

    def _are_off(self, holders: Iterable[Collection[NodeId]]) -> bool:
        """Return whether some files are out of reach, because all nodes that have them are off.

        `holders` has one group of nodes for each set of files.
        """
        return any(nodes and self._up().isdisjoint(nodes) for nodes in holders)

    def _has_inputs(self, manifest: Blob) -> bool:
        if not self._blobs.touch_intact(manifest):
            return False
        path = self._blobs.path(manifest)
        return not self._blobs.missing(file.blob for file in manifest_files(path))

    async def _fetch(
        self,
        blobs: Iterable[Blob],
        on_progress: ReportProgress,
        holders: Collection[Collection[NodeId]] = (),
        *,
        are_ranges: bool = False,
    ) -> None:
        """Download the missing blobs for a task, make room for them, and report the progress.

        `holders` lists, for each set of these blobs, the nodes that should have it. With
        `are_ranges`, the blobs are ranges of a split image. Lost ranges are skipped, because the
        task renders them again.

        Raises `DiskShareFull` and the errors of `Downloader.fetch`.
        """
        missing = await self._blobs.in_thread(self._blobs.missing, blobs)
        if not missing:
            return
        total, received = sum(blob.size for blob in missing), 0

        def count(size: int) -> None:
            nonlocal received
            received += size

        async def report() -> None:  # Without reports, the worker would count as stalled.
            pause_s = FIRST_REPORT_S
            while True:
                await asyncio.sleep(pause_s)
                pause_s = min(2 * pause_s, REPORT_EVERY_S)
                if received:
                    progress = f"{size_text(received)} of {size_text(max(total, received))}"
                    await on_progress(f"Downloading the job's files: {progress}")

        with single_error():
            async with self._disk_cache.room_for(missing, is_urgent=True), background(report()):
                if are_ranges:
                    await self._downloader.fetch_available(
                        missing, count, idle_timeout_s=RANGE_TIMEOUT_S
                    )
                else:
                    are_off = partial(self._are_off, holders)
                    await self._downloader.fetch(missing, count, is_stranded=are_off)

    async def _fetch_results(
        self, results: Mapping[str, Blob], on_progress: ReportProgress, holders: set[Holders]
    ) -> None:
        try:
            await self._fetch(results.values(), on_progress, holders)
        except NoSource as error:
            path = next(path for path, blob in results.items() if blob == error.blob)
            raise TemporarilyUnavailable(
                f"No machine that is connected has “{path.rpartition('/')[2]}”.",
                remedy="Connect the machine that has rendered it.",
            ) from None

    async def _add_awaited_results(
        self, request: TaskFilesRequest, on_progress: ReportProgress
    ) -> TaskInputs:
        """Return a task's input files, with the results of the jobs that its job waits for.

        These results are downloaded, and listed with the job's own files in a new manifest.
        """
        files, blobs = self._files, self._blobs
        listed = await blobs.in_thread(workspaces.awaited_files, blobs, request.manifest)
        if not listed:
            return TaskInputs(request.manifest, is_shared=True)
        dependencies = await files.job_dependencies(request.task.job)
        added: dict[str, Blob] = {}
        required: list[tuple[AwaitedFiles, bool]] = []
        holders: set[Holders] = set()
        origins: dict[Blob, TaskKey] = {}
        is_shared = True
        for job in sorted({one.job for one in listed}):  # The newest job comes last, and wins.
            own, dependency = [one for one in listed if one.job == job], dependencies.get(job)
            by_frame, only_newer = dependency is not None and dependency.by_frame, own[0].only_newer
            results = await files.of_jobs_before.read(
                request.task, job, by_frame=by_frame, only_newer=only_newer
            )
            # The other job was requeued, or this node has not heard of its completion yet.
            if dependency is not None and not results.is_done:
                raise TemporarilyUnavailable(f"The job “{own[0].job_name}” is not completed yet.")
            if only_newer and not results.files:
                continue
            added |= place_results(own, [one.file for one in results.files])
            holders |= results.holders
            origins |= {one.file.blob: one.task for one in results.files}
            is_shared &= results.is_done and not results.is_part
            # There is no dependency any more if a person has let the job continue anyway.
            if dependency is not None:
                required += [(one, results.is_part) for one in own]

        if not (added or required):
            return TaskInputs(request.manifest, is_shared=True)

        def combine() -> Blob:
            places = {one.path: one.blob for one in manifest_files(blobs.path(request.manifest))}
            places |= added
            for one, is_part in required:
                require_files(one, places, by_frame=is_part)
            return put_manifest(blobs, (ManifestFile(path, *blob) for path, blob in places.items()))

        with self._watching(request.task, origins):
            await self._fetch_results(added, on_progress, holders)
        return TaskInputs(await blobs.in_thread(combine), is_shared)

    async def available_versions(self, results: Sequence[JobResult]) -> list[OutputFile]:
        """Return the files of these results, with a substitute for each file that no node offers.

        If both parts of a split farm have rendered a frame, the machine whose picture counts may be
        gone, while this node has the other picture. Such a substitute is only for showing to
        people. A task must not use it, or the wrong picture would stay in its result for good.
        """
        if not (others := await self._files.other_versions(results)):
            return [one.file for one in results]
        has = self._blobs.has
        here = await self._blobs.in_thread(
            lambda: {file: other for file, other in others if has(other) and not has(file.blob)}
        )
        gone = await self._downloader.unavailable([file.blob for file in here], if_silent=True)
        instead = {file: OutputFile(file.path, *here[file]) for file in here if file.blob in gone}
        return [instead.get(one.file, one.file) for one in results]

    async def _fetch_earlier_results(
        self, task: TaskKey, on_progress: ReportProgress
    ) -> dict[str, Blob]:
        made = await self._files.dependency_outputs(task)
        results = {one.file.path: one.file.blob for one in made}
        if not results:
            return results
        ranges = {blob for path, blob in results.items() if is_range_file(path)}
        needed = {path: blob for path, blob in results.items() if not is_range_file(path)}
        if await self._blobs.in_thread(self._blobs.missing, needed.values()):
            holders = await self._files.holders_of_dependencies(task)
            with self._watching(task, {one.file.blob: one.task for one in made}):
                await self._fetch_results(needed, on_progress, holders)
        await self._fetch(ranges, on_progress, are_ranges=True)
        lost = set(await self._blobs.in_thread(self._blobs.missing, ranges))
        return {path: blob for path, blob in results.items() if blob not in lost}

    async def _fetch_present_frames(
        self, task: TaskKey, attempt: str, on_progress: ReportProgress
    ) -> EarlierResults:
        """Download the frames of a final video. Lost frames are reported, and not waited for."""
        made = {one.file.path: one.file for one in await self._files.dependency_outputs(task)}
        frames = [file for path, file in made.items() if not is_video(path)]
        files, is_compared = await self._folder_frames.present(
            task.job, attempt, frames, on_progress
        )
        missing = await self._blobs.in_thread(self._blobs.missing, [one.blob for one in files])
        nowhere = await self._downloader.unavailable([*missing])
        blobs = {one.path: one.blob for one in files if one.blob not in nowhere}
        await self._fetch_results(blobs, on_progress, set())
        lost = tuple(one.path for one in files if one.blob in nowhere)
        return EarlierResults(blobs, lost, may_lack_retouches=not is_compared)

    async def save_outputs(
        self, request: TaskFilesRequest, only: Collection[str] | None = None
    ) -> tuple[OutputFile, ...]:
        """Store a task's results durably, and return them. `only` limits this to some paths."""
        keeping = self._holds.setdefault(request.attempt, ExitStack())
        keeping.enter_context(self._disk_cache.keep_incoming())

        def outputs() -> list[tuple[str, str]]:
            earlier = self._earlier_results[request.attempt]
            made = self._workspaces.new_outputs(request.attempt, earlier)
            return [one for one in made if only is None or one[0] in only]

        saved = await self._write(
            lambda: self._save_all(outputs()),
            lambda: (Path(source).stat().st_size for _, source in outputs()),
        )
        return tuple(saved)

    def _save_all(self, outputs: list[tuple[str, str]]) -> list[OutputFile]:
        if len(outputs) < 2:  # Most tasks have a single result, which needs no threads.
            return [*map(self._save, outputs)]
        if sum(Path(source).stat().st_size for _, source in outputs) < SMALL_BYTES:
            for output in outputs:
                _check(*output)
            with suppress(FileChanged, StorageError):  # After a failure, each file is tried singly.
                blobs = self._blobs.put_files([source for _, source in outputs])
                return [OutputFile(one[0], *blob) for one, blob in zip(outputs, blobs, strict=True)]
        with ThreadPoolExecutor(SAVES_AT_ONCE, "results") as threads:
            return list(threads.map(self._save, outputs))

    def _save(self, output: tuple[str, str]) -> OutputFile:
        path, source = output
        _check(path, source)
        for _ in range(TRIES - 1):
            # No program writes to the file any more, but some disks show the last change late.
            with suppress(FileChanged):
                return OutputFile(path, *self._blobs.put_file(source))
        return OutputFile(path, *self._blobs.put_file(source))

    async def close(self, request: TaskFilesRequest, *, is_interrupted: bool = False) -> None:
        """Delete the folders of an attempt.

        The frames of an interrupted chunk stay for the next attempt, until `disk_cache` deletes
        them.
        """
        self._earlier_results.pop(request.attempt, None)
        chunk = self._chunks.pop(request.attempt, "")

        def leave() -> None:
            self._workspaces.leave(request.attempt)
            if chunk and is_interrupted:
                self._workspaces.move_outputs(request.attempt, chunk)
            self._workspaces.delete_outputs(request.attempt)

        # The attempt's folders link to the blobs, which stay protected until the folders are gone.
        with self._holds.pop(request.attempt, ExitStack()):
            await self._blobs.in_thread(leave)


def _check(path: str, source: str) -> None:
    """Raise `Refused` if a result cannot be used."""
    validate_file_path(path)
    if not (is_image(path) or is_video(path) or Path(source).stat().st_size):
        return  # Other files may be empty, such as the labels of a frame that shows nothing.
    if check_image(Path(source)) is ImageState.BROKEN:
        raise IncompleteOutput(
            f"The task's result “{path}” is empty or incomplete.",
            remedy="Check the task's log and the free disk space.",
        )
