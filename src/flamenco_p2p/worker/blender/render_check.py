"""Render a test frame of the shipped scene, to check that this machine can render."""

from __future__ import annotations

import asyncio
import tempfile
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.bundled_files import example_scene
from flamenco_p2p.farm.errors import InternalError
from flamenco_p2p.rules.errors.remedies import quote_error
from flamenco_p2p.worker import process
from flamenco_p2p.worker.programs import NoBlender, Programs, format_version
from flamenco_p2p.worker.tasks.task_files import make_thumbnail_and_preview

RENDER_LIMIT_S: Final = 120.0
FRAME: Final = 5


class TestFrame(NamedTuple):
    """The result. `picture`: a thumbnail."""

    blender: str
    seconds: float
    picture: bytes


async def render_test_frame(programs: Programs) -> TestFrame:
    """Render the test frame. Raises `InternalError` with Blender's error."""
    blender = programs.choose_blender(None)
    if isinstance(blender, NoBlender):
        raise InternalError(blender.reason)
    scene = example_scene()
    began_s = clock.steady_s()
    lines: list[str] = []

    async def on_line(line: str) -> None:
        lines.append(line)

    with await asyncio.to_thread(tempfile.TemporaryDirectory, prefix="flamenco-test-") as folder:
        argv = (
            *blender.argv, "-b", str(scene), "-o", f"{folder}/####", "-F", "PNG", "-f", str(FRAME),
        )  # fmt: skip
        try:
            async with asyncio.timeout(RENDER_LIMIT_S):
                await process.run(argv, on_line=on_line)
        except TimeoutError:
            raise InternalError(
                f"Blender needed more than {RENDER_LIMIT_S:.0f} s.",
                remedy="Try again: its first start is the slowest.",
            ) from None
        except process.CannotStart as error:
            raise InternalError(str(error)) from error
        pictures = await asyncio.to_thread(
            make_thumbnail_and_preview, Path(folder, f"{FRAME:04}.png")
        )
    if pictures is None:
        raise InternalError("Blender rendered no frame.", remedy=quote_error(lines))
    return TestFrame(
        format_version(blender.version), clock.steady_s() - began_s, pictures.thumbnail
    )
