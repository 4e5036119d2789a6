"""Report what a job's output folder contains, without making page or panel wait for a large one."""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.results.ledger import ledger_of
from flamenco_p2p.farm.folders import FolderContents
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.files import output_folder
from flamenco_p2p.rules.files.folder_contents import unreadable_folder
from flamenco_p2p.rules.jobs.shots import shot_version
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.folders import FolderReads
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import FailureLog
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.delivery import Delivery
from flamenco_p2p.transfers.folder_contents.look import FolderLook
from flamenco_p2p.transfers.folder_contents.observers import DeliveredFiles, ReadFiles, SharedFiles

# Only this many versions of a shot are examined. Frames of older ones count as an unrelated job's.
MOST_VERSIONS: Final = 20
MOST_ANSWERS: Final = 50
# If reading a folder was slow, the answer is reused for this many times as long as that took.
RESTS_PER_LOOK: Final = 5
LONGEST_REST_S: Final = 60.0


class _Answer(NamedTuple):
    contents: FolderContents
    lasts_until_s: float


class FolderReader(TransferPart):
    """Reads what the output folders of jobs contain, and caches the answers that took long.

    `to_local` translates a path in a shared folder into that path on this machine.
    """

    def __init__(
        self,
        context: TransferContext,
        delivery: Delivery,
        title: Callable[[JobId, str], str],
        to_local: Callable[[str], str],
    ) -> None:
        super().__init__(context)
        self._delivery, self._title, self._to_local = delivery, title, to_local
        self._reads: FarmReads = context.files.farm
        self._folder_reads, self._read_files = FolderReads(self._reads), ReadFiles()
        self._looks: dict[JobId, asyncio.Task[FolderContents]] = {}
        self._slow_answers: dict[JobId, _Answer] = {}
        self._group: asyncio.TaskGroup | None = None  # None unless `run` is running.
        self._failures = FailureLog("reading an output folder")

    async def contents(self, job: Job) -> FolderContents:
        """Read a job's folder now, however long that takes."""
        try:
            look = await (self._of_copied if job.spec.checkout else self._of_shared)(job)
            return await look.contents() if look else FolderContents()
        except FarmError as error:
            return unreadable_folder(error.problem)
        except OSError as error:
            return unreadable_folder(f"{file_error_text(error)}.")

    async def contents_within(self, job: Job, wait_s: float) -> FolderContents:
        """Return what a job's folder contains, but wait no longer than `wait_s`.

        If reading takes longer, the previous answer is returned. The reading then goes on, so that
        a later request gets its result.
        """
        last = self._slow_answers.get(job.id, _Answer(FolderContents(), 0.0))
        if clock.steady_s() < last.lasts_until_s:
            return last.contents
        if self._group is not None:
            if (look := self._looks.get(job.id)) is None:
                look = self._looks[job.id] = self._group.create_task(self._look(job, wait_s))
            await asyncio.wait([look], timeout=wait_s)
            if look.done() and not look.cancelled():
                return look.result()
        return structs.replace(last.contents, is_being_read=True)

    def forget_answers(self) -> None:
        """Let the cached answers expire, because the farm has changed a folder."""
        self._slow_answers = {
            job: one._replace(lasts_until_s=0.0) for job, one in self._slow_answers.items()
        }

    async def run(self) -> None:
        """Host the tasks that read folders, so that they can outlast the requests for them."""
        async with asyncio.TaskGroup() as self._group:
            try:
                await asyncio.Event().wait()
            finally:
                self._group = None

    async def _look(self, job: Job, wait_s: float) -> FolderContents:
        began_s, contents = clock.steady_s(), FolderContents()
        with self._failures:
            contents = await self.contents(job)
        del self._looks[job.id]
        self._slow_answers.pop(job.id, None)
        if (took_s := clock.steady_s() - began_s) >= wait_s:
            answer = _Answer(
                contents, clock.steady_s() + min(RESTS_PER_LOOK * took_s, LONGEST_REST_S)
            )
            self._slow_answers = dict(
                [*self._slow_answers.items(), (job.id, answer)][-MOST_ANSWERS:]
            )
        return contents

    async def _of_copied(self, job: Job) -> FolderLook | None:
        own = next((one for one in await self._files.jobs_with_files() if one.job == job.id), None)
        if own is None or own.checkout.submitting_node != self._node:
            return None
        folder, disk = await asyncio.to_thread(self._delivery.folder_for, job.id, own.checkout)
        await drives.run(folder, output_folder.require_mounted, folder, disk)
        in_place = [own, *await self._delivery.jobs_in_its_place(own)]
        await asyncio.to_thread(in_place.sort, key=self._delivery.rank, reverse=True)
        versions = await self._versions(job, [one.job for one in in_place])
        observer = await asyncio.to_thread(
            DeliveredFiles, folder, self._output_folders, self._read_files, self._platform
        )
        return FolderLook(job, versions, folder, observer, self._folder_reads, self._title)

    async def _of_shared(self, job: Job) -> FolderLook | None:
        folder = Path(self._to_local(shot_version(job).output_path)).parent
        if not folder.is_absolute():
            return None
        ledger = await drives.run(folder, ledger_of, folder)
        if ledger is None and not await drives.run(folder, folder.is_dir):
            return None  # This machine may not have the shared folder.
        others = await self._folder_reads.sharing_output(job.id)
        versions = sorted(await self._versions(job, others), key=lambda one: -one.created_ms)
        observer = SharedFiles(ledger, self._read_files, self._to_local)
        return FolderLook(job, versions, folder, observer, self._folder_reads, self._title)

    async def _versions(self, job: Job, ids: Sequence[JobId]) -> list[Job]:
        found = [await self._reads.job(one) for one in ids[:MOST_VERSIONS]]
        versions = [*filter(None, found)]
        return versions if any(one.id == job.id for one in versions) else [*versions, job]
