"""What the parts of `software` use of their node."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.config import Config, os_name
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.transfers.transfer_service import TransferService

if TYPE_CHECKING:
    from flamenco_p2p.worker.service import WorkerService


class SoftwareContext(Struct, frozen=True, kw_only=True):
    node: NodeId
    config: Config
    data_dir: Path
    cluster: ClusterStatus
    live_state: LiveState
    settings: Settings
    blobs: BlobStore
    transfers: TransferService
    worker: Callable[[], WorkerService | None]  # None: this machine does not render
    is_submitting: Callable[[], bool]

    def neighbours(self) -> list[NodeView]:
        """Return the other members that are connected, and have this version."""
        return [one for one in self.cluster.other_nodes() if one.online and one.url]

    def connected_nodes(self) -> list[NodeView]:
        """Return the other nodes that are connected, whatever their versions."""
        return [*self.neighbours(), *(one for one in self.cluster.other_versions() if one.url)]

    def own_workers(self) -> list[Worker]:
        return [one for one in self.live_state.workers.values() if one.node == self.node]

    def named_blender(self) -> str:
        """Return the variable `{blender}` for this system, if it is a path; or ""."""
        path = self.settings.variables.expand("{blender}", platform=os_name())
        return path if os.path.isabs(path) else ""  # noqa: PTH117 -- as people have written it
