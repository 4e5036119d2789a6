"""Finds the Blenders with which this machine opens scenes for submissions."""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path

from flamenco_p2p.common.frames.keys import KEYS_SINCE
from flamenco_p2p.common.machine.blender_variables import start_script
from flamenco_p2p.config import load_config
from flamenco_p2p.files.copy_folder import CopyFolder
from flamenco_p2p.worker.embedded import fetch_if_needed
from flamenco_p2p.worker.programs import BlenderRequirement, NoBlender, Programs, find_blenders


async def own_blenders(data_dir: Path, named: str = "") -> Programs:
    """Find the Blenders of this machine. `named` adds the path of the artist's own Blender."""
    settings = await asyncio.to_thread(load_config, data_dir, {}, {})
    copies = await asyncio.to_thread(CopyFolder(data_dir).blenders)
    # The add-on saves a start script if the artist's Blender may need environment variables.
    script = start_script(data_dir, named)
    artists = [str(script), named] if await asyncio.to_thread(script.exists) else [named]
    return await find_blenders([*filter(None, artists), *settings.config.blenders], copies)


async def blenders_for(
    need: BlenderRequirement,
    data_dir: Path,
    named: str,
    show: Callable[[str], None],
    announce: Callable[[str], None],
) -> Programs:
    """Find this machine's Blenders, after fetching the embedded one if it is due."""
    programs = await own_blenders(data_dir, named)
    has_fetched = await fetch_if_needed(programs, need, show, announce)
    return await own_blenders(data_dir, named) if has_fetched else programs


async def blender_for_keys(data_dir: Path, named: str, saved_by: tuple[int, int]) -> Sequence[str]:
    """Return the command of a Blender that can make the frame keys of a file; () if there is none.

    `saved_by` is the version of the Blender that has saved the file.
    """
    programs = await own_blenders(data_dir, named)
    blender = programs.choose_blender(BlenderRequirement(saved_by, newer_allowed=True))
    return () if isinstance(blender, NoBlender) or blender.version < KEYS_SINCE else blender.argv
