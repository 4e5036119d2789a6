"""What the parts of `software` use of their node."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.config import Config
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.transfers.folder_copies import FolderCopies

if TYPE_CHECKING:
    from flamenco_p2p.worker.service import WorkerService


class SoftwareContext(Struct, frozen=True, kw_only=True):
    """The parts of a node. `worker`: None if this machine does not render."""

    node: NodeId
    config: Config
    data_dir: Path
    cluster: ClusterStatus
    live_state: LiveState
    settings: Settings
    peers: PeerSession
    folders: FolderCopies
    worker: Callable[[], WorkerService | None]
    is_submitting: Callable[[], bool]

    def neighbours(self) -> list[NodeView]:
        """Return the other members that are connected."""
        return [one for one in self.cluster.other_nodes() if one.online and one.url]

    def own_workers(self) -> list[Worker]:
        """Return this machine's worker as the farm knows it, if it does."""
        return [one for one in self.live_state.workers.values() if one.node == self.node]
