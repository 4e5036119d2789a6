"""Tells this machine's node of a submission, without importing a library for HTTP.

Importing one takes as long as a third of Blender's start, for which the node is being asked.
"""

from __future__ import annotations

import json
import socket
from contextlib import suppress
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from flamenco_p2p.system.node_search import read_address, read_token

_LIMIT_S: Final = 1.0


def expect_submission(data_dir: Path, blendfile: Path, **more: object) -> bool:
    """Send an `ExpectedSubmission`; return whether the node can read its scene. Blocks briefly.

    The submission itself reports problems.
    """
    if not (address := read_address(data_dir)) or not (token := read_token(data_dir)):
        return False
    with suppress(OSError, ValueError):
        url, body = urlsplit(address), {"blendfile": str(blendfile.absolute()), **more}
        content = json.dumps(body, ensure_ascii=False).encode()
        head = (
            f"POST /api/p2p/v1/expected-submissions HTTP/1.0\r\nHost: {url.netloc}\r\n"
            f"Authorization: Bearer {token}\r\nContent-Type: application/json\r\n"
            f"Content-Length: {len(content)}\r\n\r\n"
        )
        with socket.create_connection((url.hostname, url.port or 80), _LIMIT_S) as line:
            line.sendall(head.encode() + content)
            return line.recv(4096).split()[1:2] == [b"202"]  # an older node answers 404
    return False
