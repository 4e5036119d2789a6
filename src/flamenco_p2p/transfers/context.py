"""What the parts that move the files of jobs share."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from flamenco_p2p.farm.files import FileLocation
from flamenco_p2p.farm.ids import NodeId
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
