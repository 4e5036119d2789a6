"""The services that all parts of this package use, and a base class that holds them."""

from collections.abc import Callable, Set

from msgspec import Struct

from flamenco_p2p.farm.files import FileLocation
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import Workspaces
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.transfers.disk_cache import DiskCache
from flamenco_p2p.transfers.download import Downloader


class TransferContext(Struct, frozen=True):
    node: NodeId  # The id of the node that runs this code.
    platform: str  # This node's operating system, which decides what file names are valid.
    up: Callable[[], Set[NodeId]]  # Returns the reachable nodes, including this node.
    files: FileReads
    blobs: BlobStore
    workspaces: Workspaces
    output_folders: OutputFolders
    downloader: Downloader
    disk_cache: DiskCache
    report: Callable[[FileLocation], None]  # Tells the farm which files this node has.


class TransferPart:
    def __init__(self, context: TransferContext) -> None:
        self._node, self._files, self._report = context.node, context.files, context.report
        self._downloader, self._blobs = context.downloader, context.blobs
        self._disk_cache, self._retention = context.disk_cache, context.disk_cache.retention
        self._workspaces, self._output_folders = context.workspaces, context.output_folders
        self._platform, self._up = context.platform, context.up
