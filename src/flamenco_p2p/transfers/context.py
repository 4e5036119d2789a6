"""What the parts that move the files of jobs share."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from msgspec import Struct

from flamenco_p2p.farm.files import FileLocation
from flamenco_p2p.farm.ids import NodeId, TaskKey
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.transfers.disk_cache import DiskCache
from flamenco_p2p.transfers.download import Downloader


class TransferContext(Struct, frozen=True):
    """`node`: this one. `report` tells the farm which files it has."""

    node: NodeId
    files: FileReads
    downloader: Downloader
    blobs: BlobStore
    disk_cache: DiskCache
    report: Callable[[FileLocation], None]


class TransferPart:
    """The base of these parts."""

    def __init__(self, context: TransferContext) -> None:
        self._node, self._files, self._report = context.node, context.files, context.report
        self._downloader, self._blobs = context.downloader, context.blobs
        self._disk_cache = context.disk_cache

    async def _has_results(self, task: TaskKey) -> bool:
        """Return whether all results of a task are on this machine."""
        async for page in self._files.output_pages(task):
            if not await asyncio.to_thread(all, (self._blobs.has(file.blob) for file in page)):
                return False
        return True
