"""Lets this machine's node start Blender for `submit` before the command is even imported.

A trick like this stays if it saves half a second for a single frame, or 2 % of a realistic job.
"""

import json
import os
from collections.abc import Sequence
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from flamenco_p2p.common.machine.node_search import (
    data_folder_in,
    read_address,
    read_token,
    usual_folders,
)

_LIMIT_S: Final = 1.0
_RENDERS_NOTHING_HERE: Final = frozenset(
    {"--check", "--changed", "--paused", "--manager", "--help", "-h"}
)


def announce_early(arguments: Sequence[str], data_dir: Path | None) -> None:
    """Announce the scene of a `submit`. Blocks briefly.

    The arguments are not parsed yet. A wrong guess only starts Blender later, or in vain.
    """
    if "submit" not in arguments or os.environ.get("FLAMENCO_P2P_MANAGER"):
        return
    if _RENDERS_NOTHING_HERE.isdisjoint(word.partition("=")[0] for word in arguments):
        for word in arguments:
            if word.lower().endswith(".blend") and "=" not in word:
                folders = [data_folder_in(data_dir)] if data_dir else usual_folders(os.environ)
                if running := next(filter(read_address, folders), None):
                    _announce(running, Path(word), changed_frames="--changed-frames" in arguments)
                return


def _announce(data_dir: Path, blendfile: Path, *, changed_frames: bool) -> None:
    """Send an `ExpectedSubmission` without the client, whose import Blender's start overlaps."""
    if not (address := read_address(data_dir)) or not (token := read_token(data_dir)):
        return
    with suppress(OSError, ValueError, HTTPException):  # the submission itself reports problems
        expected = {
            "blendfile": str(blendfile.absolute()),
            "only_blender": True,
            "changed_frames": changed_frames,
        }
        body = json.dumps(expected, ensure_ascii=False).encode()
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        with closing(HTTPConnection(urlsplit(address).netloc, timeout=_LIMIT_S)) as connection:
            connection.request("POST", "/api/p2p/v1/expected-submissions", body, headers)
            connection.getresponse().close()
