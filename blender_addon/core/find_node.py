"""Finds this machine's node by its data folder, without using the network.

The files `address` and `token` in that folder are for other programs of the same user.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from flamenco_p2p.system.blender_variables import save_start_script
from flamenco_p2p.system.node_search import (
    NODE_FILE,
    data_folder_in,
    read_address,
    read_token,
    usual_folders,
)

PROGRAM = "flamenco-p2p"
ORIGIN = Path(__file__).with_name("origin.json")  # in the add-on that a node has handed out
DATA_DIR = "FLAMENCO_P2P_DATA_DIR"


@dataclass(frozen=True)
class Node:
    url: str
    token: str = ""  # identifies this machine's user; "" for nodes elsewhere
    id: str = field(default="", compare=False)  # of the only node that may answer; "": any

    @property
    def is_here(self) -> bool:
        """Whether the node runs on this machine and may read its files."""
        return bool(self.token)

    @property
    def address(self) -> str:
        """The URL for messages, without the secret of a locked farm's link."""
        return self.url.partition("/as/")[0]


def own_node(environ: Mapping[str, str] = os.environ) -> Node | None:
    """Return this machine's node if it runs, or ran until it was killed. Reads small files."""
    for folder in data_folders(environ):
        if (url := read_address(folder)) and (token := read_token(folder)):
            identity = _read_json(folder / NODE_FILE) or {}
            return Node(url.rstrip("/"), token, identity.get("node_id", ""))
    return None


def artists_blender(program: str, environ: Mapping[str, str] = os.environ) -> str:
    """Return the program of this Blender, after telling this machine's node how it starts."""
    for folder in filter(read_address, data_folders(environ)) if program else ():
        with suppress(OSError):  # most Blenders start without it
            save_start_script(folder, program, environ)
    return program


def origin() -> Mapping[str, str]:
    """Return `data_dir` and `url` of the node from which the add-on comes, as far as known."""
    return {key: str(value) for key, value in (_read_json(ORIGIN) or {}).items() if value}


def recorded_program(environ: Mapping[str, str]) -> tuple[str, ...]:
    """Return the command that last started a node here; () if there is none or it is gone."""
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
