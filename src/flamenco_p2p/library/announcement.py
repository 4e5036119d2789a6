"""Tells this machine's node that a scene will be submitted soon, so that it starts Blender.

That Blender may also read the scene's settings, which saves the start of another one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.library.own_node import expect_submission
from flamenco_p2p.library.target import TargetNode, local_node_token
from flamenco_p2p.submit.job_settings import AskNode
from flamenco_p2p.wire.jobs.submissions import SceneQuestion, WantedWay

_READING_LIMIT_S: Final = 5.0
"""The node's Blender may have a low priority, so on a busy machine another one is quicker."""

_LARGEST_BYTES: Final = 200 * 1024**2
"""A larger file may not open within that time, and two Blenders would then hold it."""


def announce_submission(
    target: TargetNode, blendfile: Path, way: WantedWay, blender: Sequence[str] = ()
) -> AskNode | None:
    """Announce a submission, if a node runs on this machine. Blocks briefly.

    Returns how to ask the node about the scene, if the Blender with this command waits there.
    """
    if (token := local_node_token(target)) is not None:
        with suppress(OSError):  # the submission itself reports problems
            blender = tuple(blender) if blendfile.stat().st_size <= _LARGEST_BYTES else ()
            if expect_submission(target.data_dir, blendfile, way=way, blender=blender):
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
