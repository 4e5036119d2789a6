"""What the integrations, hooks and the provider use of their node."""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.store.reads.farm import FarmReads

if TYPE_CHECKING:
    from flamenco_p2p.worker.process import ProcessRegistry


class HookContext(Struct, frozen=True, kw_only=True):
    node: NodeId
    data_dir: Path
    reads: FarmReads
    settings: Settings
    output_folders: Callable[[], OutputFolders]
    url: Callable[[], str]  # the node's address on this machine
    public_url: Callable[[], str]  # the farm's address for other machines
    commands: ProcessRegistry  # their running processes
