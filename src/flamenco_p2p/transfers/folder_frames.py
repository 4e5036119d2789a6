"""Find the frames for a final video as they are in the output folder, with people's retouches.

The worker that makes the video asks for the frames when it begins, so the request may come from any
node. The node with the folder stores the files as blobs, and records which retouches the video got.
"""

import asyncio
import logging
import stat
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p import routes
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.common.errors import FarmError, TemporarilyUnavailable
from flamenco_p2p.common.results.marks import has_output_mark
from flamenco_p2p.farm.files import Checkout, OutputFile, ReportProgress
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.files import output_folder
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.frames.frame_state import name_in_folder
from flamenco_p2p.system import drives
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.file_locations import Peer
from flamenco_p2p.wire.files.peers import ResultFiles

log = logging.getLogger(__name__)

# A request for frames is small, so that a slow drive can read them before the asking node gives up.
MAX_FILES: Final = 50
MAX_BYTES: Final = 32 * 1024 * 1024


class PresentFrames(NamedTuple):
    """The frames from which a final video is made."""

    files: list[OutputFile]
    is_compared: bool  # False if the output folder could not be read, so retouches may be missing.


class FolderFrames(TransferPart):
    def __init__(
        self, context: TransferContext, session: PeerSession, peers: Callable[[], Sequence[Peer]]
    ) -> None:
        super().__init__(context)
        self._session = session
        self._peers = peers

    async def present(
        self, job: JobId, attempt: str, results: Sequence[OutputFile], on_progress: ReportProgress
    ) -> PresentFrames:
        """Return a job's results, each with the blob of its retouch if it has one."""
        jobs = await self._files.jobs_with_files()
        checkout = next((one.checkout for one in jobs if one.job == job), None)
        if checkout is None or checkout.submitting_node is None:  # The job has no output folder.
            return PresentFrames([*results], is_compared=True)
        files: list[OutputFile] = []
        try:
            for page in _pages(results):
                await on_progress(f"Looking for retouched frames: {len(files)} of {len(results)}")
                files += await self._ask(job, checkout, ResultFiles(page, attempt))
        except (FarmError, OSError) as error:
            log.info("cannot compare frames with their output folder: %s", error)
            return PresentFrames([*files, *results[len(files) :]], is_compared=False)
        return PresentFrames(files, is_compared=True)

    async def _ask(self, job: JobId, checkout: Checkout, page: ResultFiles) -> list[OutputFile]:
        if checkout.submitting_node == self._node:
            return await self.store(job, checkout, page)
        peer = next((one for one in self._peers() if one.id == checkout.submitting_node), None)
        if peer is None:
            raise TemporarilyUnavailable("The machine with the folder is not connected.")
        route, url = routes.STORE_FOLDER_FRAMES, peer.url.rstrip("/")
        return (await self._session.call(url, route, format_id(job), body=page)).files

    async def store(self, job: JobId, checkout: Checkout, page: ResultFiles) -> list[OutputFile]:
        """Store these results as they now are in this machine's output folder, and return them.

        A retouched result is returned with the blob of its retouch. Raises `FarmError`, `OSError`.
        """
        folders = self._output_folders
        folder = await asyncio.to_thread(folders.claim_folder, checkout.folder_id, job)
        if folder is None:
            raise TemporarilyUnavailable("This machine does not know the job's output folder.")
        disk = await asyncio.to_thread(folders.mount_point, checkout.folder_id)
        await drives.run(folder, output_folder.require_mounted, folder, disk)
        with self._disk_cache.keep_incoming():
            found = [await drives.run(folder, self._store, folder, one) for one in page.files]
        await asyncio.to_thread(folders.note_video_frames, job, page.attempt, page.files, found)
        return found

    def _store(self, folder: Path, result: OutputFile) -> OutputFile:
        """Store the file that is at a result's place, and return the result with that file's blob.

        The result is returned unchanged if its file is gone, or is another job's by now. Blocks.
        """
        own_name = delivered_path(result.path, self._platform)
        delivered = self._output_folders.delivered_as(folder, own_name)
        name = name_in_folder(delivered, result.blob)
        path = folder / name
        if result.blob not in delivered[name] or not _is_filled(path):
            return result
        contents = self._output_folders.contents
        blob = output_folder.content_of(folder, name, contents)
        is_delivered = blob in delivered[name] and contents.has_made(blob.sha)
        if blob != result.blob and (is_delivered or has_output_mark(str(path))):
            return result
        if not self._blobs.touch_intact(blob):
            blob = self._blobs.put_file(str(path))
        return OutputFile(result.path, *blob)


def _is_filled(path: Path) -> bool:
    """Return whether a path is a regular file with content.

    A symbolic link does not count, because it could lead out of the folder.
    """
    try:
        status = path.lstat()
    except FileNotFoundError, NotADirectoryError:
        return False
    return stat.S_ISREG(status.st_mode) and status.st_size > 0


def _pages(files: Sequence[OutputFile]) -> Iterator[list[OutputFile]]:
    page: list[OutputFile] = []
    for file in files:
        page.append(file)
        if len(page) == MAX_FILES or sum(one.size for one in page) >= MAX_BYTES:
            yield page
            page = []
    if page:
        yield page
