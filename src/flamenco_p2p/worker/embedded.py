"""Gets the embedded Blender for a machine that lacks a Blender."""

import asyncio
import sys
from collections.abc import Callable

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution import blender_wheel
from flamenco_p2p.worker import process
from flamenco_p2p.worker.programs import BlenderRequirement, Programs


async def fetch_blender(show: Callable[[str], None]) -> None:
    """Fetch it unless it is there; `show` gets the progress. Raises `Conflict`.

    A child does the work, so that a cancellation ends it at once.
    """
    last = "The fetch was ended from outside."

    async def on_line(line: str) -> None:
        nonlocal last
        if line.startswith(blender_wheel.PROGRESS):
            show(line.removeprefix(blender_wheel.PROGRESS))
        elif line.strip():
            last = line

    argv = (sys.executable, "-P", "-m", "flamenco_p2p.distribution.blender_fetch")
    try:
        status = await process.run(argv, on_line=on_line, keeps_priority=True)
    except process.CannotStart as error:
        raise Conflict(str(error)) from None
    if status:
        raise Conflict(f"Blender was not fetched. {last}")


async def fetch_if_needed(
    programs: Programs,
    need: BlenderRequirement,
    show: Callable[[str], None],
    announce: Callable[[str], None] | None = None,
) -> bool:
    """Fetch it if nothing else meets a need, and the extra allows it; return whether it came.

    `announce` gets one lasting line: there is no progress to show while the node does the fetch.
    """
    if not (programs.needs_fetch(need) and await asyncio.to_thread(blender_wheel.is_asked_for)):
        return False
    if announce and programs.fetchable:
        announce(f"{programs.fetchable.offer} is being fetched. This goes on once it is here.")
    await fetch_blender(show)
    return True
