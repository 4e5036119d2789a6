"""Copy the folder of a program from one machine to another.

The machine that has it stores its files as blobs, with a listing. So they travel like the files of
a job: checked by their digests, from all machines that have them, and only if they are missing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from flamenco_p2p.farm.errors import Conflict
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.program_folders import FoundFolder, lay_out
from flamenco_p2p.rules.units import size_text
from flamenco_p2p.transfers.context import TransferPart
from flamenco_p2p.transfers.disk_cache import DiskShareFull
from flamenco_p2p.wire.files.peers import FolderListing, ListedFile, decode_listing, encode_listing

FILES_AT_ONCE: Final = 32  # a node that stops waits for so many
IDLE_TIMEOUT_S: Final = 20.0


class FolderCopies(TransferPart):
    """Stores folders for other machines, and fetches theirs. All methods raise `FarmError`."""

    async def store(self, folder: FoundFolder) -> Blob:
        """Store the files of a folder; return the blob of their listing."""
        files: list[ListedFile] = []
        with self._disk_cache.keep_incoming():
            await self._make_room(sum(one.size for one in folder.files))
            for start in range(0, len(folder.files), FILES_AT_ONCE):
                some = folder.files[start : start + FILES_AT_ONCE]
                blobs = await asyncio.to_thread(self._blobs.put_files, [one.place for one in some])
                files += [
                    ListedFile(one.path, blob, one.is_executable)
                    for one, blob in zip(some, blobs, strict=True)
                ]
            return await self._put(
                encode_listing(FolderListing(files, folder.links, folder.folders))
            )

    async def store_contents(self, contents: Mapping[str, bytes]) -> Blob:
        """Store a folder that is in memory, by path; return the blob of its listing."""
        with self._disk_cache.keep_incoming():
            await self._make_room(sum(map(len, contents.values())))
            files = [ListedFile(path, await self._put(each)) for path, each in contents.items()]
            return await self._put(encode_listing(FolderListing(files)))

    async def fetch(
        self,
        listed: Blob,
        folder: Path,
        *,
        as_links: bool,
        on_progress: Callable[[float], None] = lambda _: None,
    ) -> FolderListing:
        """Make a folder from the blob of its listing, and return the listing.

        `on_progress` gets the share that is here. `as_links`: see `lay_out`.
        """
        with self._disk_cache.keep_incoming():
            await self._downloader.fetch([listed], idle_timeout_s=IDLE_TIMEOUT_S)
            content = await self._blobs.in_thread(self._blobs.read, listed, 0, listed.size)
            listing = decode_listing(content)
            blobs = {one.blob for one in listing.files if one.blob.size}
            total = sum(blob.size for blob in blobs)
            left = await asyncio.to_thread(
                lambda: sum(blob.size for blob in blobs if not self._blobs.touch(blob))
            )

            def count(size: int) -> None:
                nonlocal left
                left = max(0, left - size)
                on_progress(1 - left / total)

            await self._make_room(left)
            await self._downloader.fetch(blobs, count, idle_timeout_s=IDLE_TIMEOUT_S)
            await self._blobs.in_thread(lay_out, self._blobs, listing, folder, as_links=as_links)
        return listing

    async def _put(self, content: bytes) -> Blob:
        return await asyncio.to_thread(self._blobs.put_pieces, [content])

    async def _make_room(self, size: int) -> None:
        try:
            await self._disk_cache.make_room(size, may_exceed_share=True)
        except DiskShareFull as error:
            raise Conflict(
                f"The program needs {size_text(error.needed_bytes)} on the disk.",
                remedy="Free some disk space.",
            ) from None
