"""Tells this machine's node that a scene will be submitted soon, so that it starts Blender.

That Blender may also read the scene's settings, which saves the start of another one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import partial
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import msgspec

from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.library.target import TargetNode, local_node_token
from flamenco_p2p.submit.job_settings import AskNode
from flamenco_p2p.wire.jobs.submissions import ExpectedSubmission, SceneQuestion, WantedWay

_LIMIT_S: Final = 1.0
_READING_LIMIT_S: Final = 5.0
"""The node's Blender has a low priority, so on a busy machine another one is quicker."""

_LARGEST_BYTES: Final = 200 * 1024**2
"""A larger file may not open within that time, and two Blenders would then hold it."""


def announce_submission(
    target: TargetNode, blendfile: Path, way: WantedWay, blender: Sequence[str] = ()
) -> AskNode | None:
    """Announce a submission, if a node runs on this machine. Blocks briefly.

    Returns how to ask the node about the scene, if the Blender with this command waits there.
    `FarmClient` could announce it, too, but importing it takes as long as half of Blender's start.
    """
    if (token := local_node_token(target)) is None:
        return None
    connection = HTTPConnection(urlsplit(target.url()).netloc, timeout=_LIMIT_S)
    # The submission itself reports problems.
    with closing(connection), suppress(OSError, HTTPException):
        blender = tuple(blender) if blendfile.stat().st_size <= _LARGEST_BYTES else ()
        expected = ExpectedSubmission(blendfile=str(blendfile), way=way, blender=blender)
        connection.request(
            "POST",
            "/api/p2p/v1/expected-submissions",
            msgspec.json.encode(expected),
            {"Authorization": f"Bearer {token}", "Content-Type": "application/json"},
        )
        if connection.getresponse().status == HTTPStatus.ACCEPTED:  # an older node answers 404
            return partial(_ask, target, token, blender)
    return None


async def _ask(
    target: TargetNode, token: str, blender: tuple[str, ...], request: dict[str, Any]
) -> bytes:
    with suppress(FarmError, OSError, TimeoutError, UnicodeError):
        folder = str(await asyncio.to_thread(Path.cwd))
        question = SceneQuestion(blender=blender, folder=folder, request=request)
        async with asyncio.timeout(_READING_LIMIT_S), target.connect() as farm:
            return (await farm.ask_about_scene(token, question)).answer.encode()
    return b""
