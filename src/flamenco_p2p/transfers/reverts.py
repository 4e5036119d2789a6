"""Go back to a version: deliver a completed job's results again, in place of those of later jobs.

All blobs are fetched before the first file changes. Then the revert is recorded, so that it is
completed after a crash or a failure. The results that it replaces are stored as blobs first, so
that the artist can return to the later version.
"""

import asyncio
import logging
import math
import os
from collections import defaultdict
from collections.abc import Callable, Sequence, Set
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.common.errors import Conflict, FarmError, Refused
from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.common.results.writer import Writer
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm.files import Blob, OutputFile
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.files import output_folder
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.files.reverting import LOST, Place, Standing, makes_room, standing
from flamenco_p2p.rules.frames.blender_arguments import is_frame_of_video
from flamenco_p2p.rules.frames.frame_state import IfTaken
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.store.reads.files import JobWithFiles
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import repeat
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.delivery import IDLE_TIMEOUT_S, Delivery
from flamenco_p2p.wire.job_versions import Reverted

log = logging.getLogger(__name__)

RESUME_EVERY_S: Final = 10.0


class _Result(NamedTuple):
    """A result of a job, and what has become of its file in the output folder."""

    file: OutputFile
    name: str  # This is the file's path within the folder, as the disk spells it.
    place: Place
    standing: Standing


class Survey(NamedTuple):
    """What has become of a job's results in its output folder."""

    job: JobWithFiles
    folder: Path
    disk: Path | None  # This is the mount point of the folder, if it is known.
    results: list[_Result]
    is_returning: bool  # True if a revert to this job has begun and is not complete.

    def having(self, *standings: Standing) -> list[_Result]:
        return [one for one in self.results if one.standing in standings]


class Reverts(TransferPart):
    """Brings the results of an earlier version back into their output folder.

    `on_reverted` records that the job is now the last version for later submissions. It blocks,
    and may be called more than once for a revert.
    """

    def __init__(
        self,
        context: TransferContext,
        delivery: Delivery,
        title: Callable[[JobId, str], str],
        on_reverted: Callable[[JobId], None],
    ) -> None:
        super().__init__(context)
        self._delivery, self._title, self._on_reverted = delivery, title, on_reverted
        self._locks: dict[Path, asyncio.Lock] = {}  # A hanging folder must not block other folders.
        self._may_have_unfinished = True

    async def survey(self, job_id: JobId) -> Survey:
        """Find out what has become of a job's results in its folder, without reading the files.

        Raises `FarmError`, `OSError`.
        """
        jobs = {one.job: one for one in await self._files.jobs_with_files()}
        if (job := jobs.get(job_id)) is None:
            raise Refused("The farm has no files of this job.")
        folder, disk = await asyncio.to_thread(self._delivery.folder_for, job_id, job.checkout)
        files, made = await self._results_of(job_id)

        def look() -> list[_Result]:
            output_folder.require_mounted(folder, disk)
            return [self._look_at(folder, one, made[one.path]) for one in drives.each(files)]

        is_returning = await self.is_unfinished(job_id)
        return Survey(job, folder, disk, await drives.run(folder, look), is_returning)

    async def is_unfinished(self, job_id: JobId) -> bool:
        """Return whether going back to a job has begun, and is not complete."""
        return job_id in await asyncio.to_thread(self._output_folders.unfinished_reverts)

    async def obstacle(self, survey: Survey) -> Conflict | None:
        """Return why a job's results cannot return to its folder now, if they cannot."""
        if not survey.job.ended:
            return Conflict("Its results are still arriving.", remedy="Wait for them.")
        for other in await self._delivery.jobs_in_its_place(survey.job):
            if not (other.ended or other.is_withdrawn):
                return Conflict(
                    f"“{self._title(other.job, other.name)}” still saves to the same files.",
                    remedy="Cancel that job, or wait for its end.",
                )
        wanted = [one.file.blob for one in survey.having(*LOST)]
        elsewhere = await asyncio.to_thread(self._not_stored, wanted)
        if nowhere := await self._downloader.unavailable(elsewhere, if_silent=True):
            count = sum(blob in nowhere for blob in wanted)
            return Conflict(
                f"The farm no longer has {count_noun(count, 'file')} of this version.",
                remedy="Switch on the machines that rendered it, or render its scene again.",
            )
        return None

    async def revert(self, job_id: JobId) -> Reverted:
        """Bring a job's results back into its folder. Raises `FarmError`, `OSError`."""
        async with self._lock_of((await self.survey(job_id)).folder):
            # Look again: another revert may have changed the folder while this one waited.
            survey = await self.survey(job_id)
            if obstacle := await self.obstacle(survey):
                raise obstacle
            await self._fetch(survey)
            newest_ms = max(one.created_ms for one in await self._files.jobs_with_files())
            await asyncio.to_thread(self._output_folders.begin_revert, job_id, newest_ms)
            try:
                returned, moved_aside = await self._carry_out(survey)
            except BaseException:
                self._may_have_unfinished = True
                raise
        return Reverted(
            folder=str(survey.folder),
            returned=returned,
            moved_aside=moved_aside,
            left=await self._left_by_later_jobs(survey),
        )

    async def run(self) -> None:
        await repeat(self.resume, RESUME_EVERY_S, "going back to a version")

    async def resume(self) -> None:
        """Complete the reverts that a crash or a failure has interrupted."""
        if not self._may_have_unfinished:
            return
        self._may_have_unfinished = False
        for job_id in await asyncio.to_thread(self._output_folders.unfinished_reverts):
            try:
                await self._resume(job_id)
            except (FarmError, OSError) as error:
                self._may_have_unfinished = True
                log.debug("cannot complete going back to a version yet: %s", error)

    async def _resume(self, job_id: JobId) -> None:
        async with self._lock_of((await self.survey(job_id)).folder):
            survey = await self.survey(job_id)
            if not survey.is_returning:  # A person has meanwhile completed the revert by a retry.
                return
            if await self._is_overtaken(survey):
                await asyncio.to_thread(self._output_folders.end_revert, job_id)
                return
            await self._fetch(survey)
            await self._carry_out(survey)

    async def _is_overtaken(self, survey: Survey) -> bool:
        """Return whether the artist has deleted the job, or chosen another version since."""
        jobs = [survey.job, *await self._delivery.jobs_in_its_place(survey.job)]
        own, *others = await asyncio.to_thread(list, map(self._delivery.rank, jobs))
        return survey.job.is_withdrawn or any(other > own for other in others)

    def _lock_of(self, folder: Path) -> asyncio.Lock:
        return self._locks.setdefault(folder, asyncio.Lock())

    async def _results_of(self, job_id: JobId) -> tuple[list[OutputFile], dict[str, set[Blob]]]:
        """Return the files that a completed job leaves in its folder.

        The second value has, for each path, all blobs that the job's tasks have made there.
        """
        made, newest = defaultdict[str, set[Blob]](set), []
        async for page in self._files.result_pages(job_id):
            for one in page:
                made[one.file.path].add(one.file.blob)
            newest += await self._files.newest(page)
        newest.sort(key=lambda one: one.state.order)
        by_path = {one.file.path: one.file for one in newest}
        lasting = (path for path in by_path if not (is_range_file(path) or is_frame_of_video(path)))
        return [by_path[path] for path in sorted(lasting)], made

    def _look_at(self, folder: Path, file: OutputFile, own: Set[Blob]) -> _Result:
        own_name = delivered_path(file.path, self._platform)
        names = self._output_folders.delivered_as(folder, own_name)
        spellings = output_folder.name_candidates(folder, file.path, self._platform)
        name = next((one for one in spellings if names.get(one)), own_name)
        beside = (one for one, blobs in names.items() if one != name and file.blob in blobs)
        is_beside = any(os.path.lexists(folder / one) for one in beside)
        place = Place(names[name], os.path.lexists(folder / name), is_beside)
        return _Result(file, name, place, standing(file.blob, place, own))

    def _not_stored(self, blobs: Sequence[Blob]) -> list[Blob]:
        """Return the blobs that this node lacks. Blocks.

        Unlike `missing`, this does not mark the stored blobs as used. Otherwise an open web page,
        which keeps asking, would prevent their deletion.
        """
        return [blob for blob in {*blobs} if not self._blobs.has(blob)]

    async def _fetch(self, survey: Survey) -> None:
        """Fetch the blobs of the job's results, and make room to store the files they replace."""
        due = survey.having(*LOST, Standing.UNSETTLED)
        blobs = [blob for one in due for blob in (one.file.blob, *one.place.recorded)]
        with self._disk_cache.keep_incoming():
            missing = {*await asyncio.to_thread(self._blobs.missing, blobs)}
            size = sum(blob.size for blob in missing)
            await self._disk_cache.make_room(size, may_exceed_share=True)
            files = [one.file for one in due if one.file.blob in missing]
            await drives.run(survey.folder, self._take_from_folder, survey.folder, files)
            wanted = [file.blob for file in files]
            await self._downloader.fetch(wanted, idle_timeout_s=IDLE_TIMEOUT_S)

    def _take_from_folder(self, folder: Path, files: Sequence[OutputFile]) -> None:
        for file in files:
            if path := output_folder.find_delivered(folder, file.path, file.blob, self._platform):
                self._blobs.put_file(str(path))

    async def _carry_out(self, survey: Survey) -> tuple[int, tuple[str, ...]]:
        """Replace the files in the folder with the job's results, and record that this is done.

        Return how many files have come back, and the new names of the files that were set aside.
        """
        job, due = survey.job.job, survey.having(*LOST, Standing.UNSETTLED)
        made = await self._made_by_jobs(survey, {b for one in due for b in one.place.recorded})
        await asyncio.to_thread(self._on_reverted, job)
        done = await drives.run(survey.folder, self._replace, survey, due, made, step_s=math.inf)
        await asyncio.to_thread(self._output_folders.end_revert, job)
        await self._delivery.forget_lost_folder(job)
        return done

    async def _made_by_jobs(self, survey: Survey, blobs: Set[Blob]) -> set[Blob]:
        """Return those `blobs` that are results of any job with the same output folder."""
        made, folder_of = set[Blob](), self._output_folders.folder
        for job in reversed(await self._files.jobs_with_files()):
            if made == blobs:
                break
            if await asyncio.to_thread(folder_of, job.checkout.folder_id) == survey.folder:
                async for page in self._files.result_pages(job.job):
                    made |= {one.file.blob for one in page if one.file.blob in blobs}
        return made

    def _replace(
        self, survey: Survey, due: Sequence[_Result], made: Set[Blob]
    ) -> tuple[int, tuple[str, ...]]:
        """Put the `due` results in place; return their number and the names of files set aside.

        Each file is checked just before it is replaced, because a job that is submitted meanwhile
        keeps its own files.
        """
        job, returned, moved = survey.job, 0, []
        records = self._output_folders.deliveries_of(job.job)
        for result in drives.each(due):
            others = records.other_jobs_at(survey.folder, result.name)
            if any(self._delivery.ranks_above(other, job) for other in others):
                continue
            moved.append(self._clear_place(survey, result, made))
            records.take_over(survey.folder, result.name, others.__contains__)
            delivered = self._delivery.deliver_files(
                job.job, survey.folder, survey.disk, [result.file], {}, IfTaken.REPLACE
            )
            moved += (one.backup for one in delivered)
            returned += 1
        return returned, tuple(one.relative_to(survey.folder).as_posix() for one in moved if one)

    def _clear_place(self, survey: Survey, result: _Result, made: Set[Blob]) -> Path | None:
        """Preserve the file that a result will replace; return its new path if it was renamed."""
        folder, target, place = survey.folder, survey.folder / result.name, result.place
        try:
            if not target.is_file() or target.is_symlink():
                return None
            writer = Writer(self._output_folders.contents, drives.progress)
            if place.recorded and writer.is_retouch(target):
                return None  # The delivery's writer decides whether a retouch stays.
            found = output_folder.content_of(folder, result.name, self._output_folders.contents)
            if makes_room(found, result.file.blob, place, made, overwrites=survey.job.overwrites):
                return writer.set_aside(target)
            if found in made and not self._blobs.touch_intact(found):
                self._blobs.put_file(str(target))
        except OSError as error:
            raise output_folder.Unwritable(folder, error) from error
        return None

    async def _left_by_later_jobs(self, survey: Survey) -> tuple[str, ...]:
        """Return the files that only later versions have, such as extra frames, and that remain."""
        own = {one.file.path for one in survey.results}
        others = set[str]()
        for job in await self._delivery.jobs_in_its_place(survey.job):
            if job.created_ms > survey.job.created_ms:
                files, _ = await self._results_of(job.job)
                others |= {one.path for one in files} - own
        return await drives.run(survey.folder, self._existing, survey.folder, others)

    def _existing(self, folder: Path, paths: Set[str]) -> tuple[str, ...]:
        """Return those `paths` that exist in the folder.

        Videos come first, because a message names only a few files, and a leftover video might be
        sent to a client.
        """
        names = (delivered_path(path, self._platform) for path in drives.each(paths))
        existing = (name for name in names if os.path.lexists(folder / name))
        return tuple(sorted(existing, key=lambda name: (not is_video(name), name)))
