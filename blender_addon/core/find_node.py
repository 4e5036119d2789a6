"""Finds this machine's node by its data folder, without using the network.

The node writes the files `address` and `token` there, for other programs of the same user.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from flamenco_p2p.common.machine.blender_variables import save_start_script
from flamenco_p2p.common.machine.node_search import (
    NODE_FILE,
    data_folder_in,
    read_address,
    read_token,
    usual_folders,
)

PROGRAM = "flamenco-p2p"
# This file exists in an add-on that was downloaded from a node, and names that node.
ORIGIN = Path(__file__).with_name("origin.json")
DATA_DIR = "FLAMENCO_P2P_DATA_DIR"


@dataclass(frozen=True)
class Node:
    url: str
    # The token proves that the caller is this machine's user. Empty for other machines' nodes.
    token: str = ""
    # Only the node with this id may answer. Empty if any node may.
    id: str = field(default="", compare=False)

    @property
    def is_here(self) -> bool:
        """Whether the node runs on this machine, and may be asked to read the artist's files."""
        return bool(self.token)

    @property
    def address(self) -> str:
        """The URL for messages, without the secret of a locked farm's link."""
        return self.url.partition("/as/")[0]


def own_node(environ: Mapping[str, str] = os.environ) -> Node | None:
    """Return this machine's node, or None if its data folder has no address and token.

    A node that was killed leaves these files behind, so the returned node may not be running.
    """
    for folder in data_folders(environ):
        if (url := read_address(folder)) and (token := read_token(folder)):
            identity = _read_json(folder / NODE_FILE) or {}
            return Node(url.rstrip("/"), token, identity.get("node_id", ""))
    return None


def artists_blender(program: str, environ: Mapping[str, str] = os.environ) -> str:
    """Tell this machine's node how the running Blender was started, and return `program`."""
    for folder in filter(read_address, data_folders(environ)) if program else ():
        with suppress(OSError):  # Most Blenders need no script that sets their environment.
            save_start_script(folder, program, environ)
    return program


def origin() -> Mapping[str, str]:
    """Return `data_dir` and `url` of the node that handed out this add-on, as far as known."""
    return {key: str(value) for key, value in (_read_json(ORIGIN) or {}).items() if value}


def recorded_program(environ: Mapping[str, str]) -> tuple[str, ...]:
    """Return the command that last started a node here; () if it is unknown or its file is gone."""
    for folder in data_folders(environ):
        command = _read_json(folder / "program")
        if isinstance(command, list) and command and Path(str(command[0])).exists():
            return tuple(map(str, command))
    return ()


def data_folders(environ: Mapping[str, str] = os.environ) -> Iterator[Path]:
    """Yield the possible data folders of this machine's node, the likeliest first."""
    if named := environ.get(DATA_DIR):
        yield data_folder_in(Path(named))
        return
    if installed_by := origin().get("data_dir"):
        yield data_folder_in(Path(installed_by))
    yield from usual_folders(environ)


def _read_json(path: Path) -> Any:
    try:
        return json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return None
