"""Find the add-ons and colour configuration that a scene needs, for submissions from a terminal.

To find the add-ons and the texture cache, a second Blender opens the scene with the artist's
preferences. That takes time, so it is skipped without saved preferences or added scripts.
"""

import asyncio
import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import msgspec
from msgspec import structs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.machine.blender_variables import chosen_colours, colour_context
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.submit.blend.paths import project_colours, project_of
from flamenco_p2p.submit.job_settings import running_blender
from flamenco_p2p.system.process_activity import idle_timeout
from flamenco_p2p.wire.submissions import BlenderProfile

_IDLE_S: Final = 60.0
_FOLDERS: Final = {
    "win32": "~/AppData/Roaming/Blender Foundation/Blender",
    "darwin": "~/Library/Application Support/Blender",
}
_STUDIO_VARIABLES: Final = ("BLENDER_SYSTEM_SCRIPTS", "BLENDER_SYSTEM_EXTENSIONS")
_USED_FOLDERS: Final = ("scripts/addons", "scripts/startup", "extensions/*")
_IGNORED_PREFIXES: Final = (".", "__pycache__", "flamenco")


async def find_profile(
    blender: Sequence[str], blendfile: Path, saved_by: tuple[int, int]
) -> BlenderProfile:
    """Return the colour configuration and add-ons that a scene needs from the artist's Blender.

    `blender` is the command that starts Blender. If Blender fails, no add-ons are reported.
    """
    profile = await asyncio.to_thread(artists_colours, blendfile, saved_by)
    if not blender or not await asyncio.to_thread(_may_have_addons, Path(blender[0])):
        return profile
    found = await _ask(blender, blendfile)
    return structs.replace(profile, addons=found.addons, texture_cache=found.texture_cache)


def artists_colours(blendfile: str | Path, series: tuple[int, ...]) -> BlenderProfile:
    """Return the colour configuration that a job from this process gets. Blocks."""
    colours = chosen_colours(os.environ, series)
    if colours and "://" not in colours:
        colours = str(Path(colours).absolute())
    used = colours or project_colours(project_of(str(blendfile))) or ""
    return BlenderProfile(colours=colours, colour_context=colour_context(used, os.environ))


def _may_have_addons(program: Path) -> bool:
    is_portable = (program.resolve().parent / "portable").is_dir()
    if is_portable or any(map(os.environ.get, _STUDIO_VARIABLES)):
        return True
    own = os.environ.get("BLENDER_USER_CONFIG")
    configs = [Path(own)] if own else [one / "config" for one in _versioned_folders()]
    if any(os.path.lexists(config / "userpref.blend") for config in configs):
        return True  # Saved preferences can enable add-ons outside the folders searched below.
    return any(
        not one.name.startswith(_IGNORED_PREFIXES)
        for folder in _addon_folders()
        if folder.is_dir() and not folder.name.startswith(".")
        for one in folder.iterdir()
    )


def _addon_folders() -> Iterator[Path]:
    if scripts := os.environ.get("BLENDER_USER_SCRIPTS"):
        yield from (Path(scripts, "addons"), Path(scripts, "startup"))
    if extensions := os.environ.get("BLENDER_USER_EXTENSIONS"):
        yield from Path(extensions).glob("*")
    for versioned in _versioned_folders():
        for pattern in _USED_FOLDERS:
            yield from versioned.glob(pattern)


def _versioned_folders() -> list[Path]:
    resources = os.environ.get("BLENDER_USER_RESOURCES")
    default = os.environ.get("XDG_CONFIG_HOME") or "~/.config"
    home = Path(_FOLDERS.get(sys.platform, f"{default}/blender")).expanduser()
    return [Path(resources)] if resources else list(home.glob("*.*"))


async def _ask(blender: Sequence[str], blendfile: Path) -> BlenderProfile:
    argv = [*blender, "-b", str(blendfile)]
    try:
        async with temporary_folder() as folder:
            answer = folder / "answer.json"
            argv += call_arguments(calls.write_profile, str(answer))
            async with (
                running_blender(argv, folder / "log.txt") as process,
                idle_timeout(_IDLE_S) as watch,
            ):
                watch(process.pid)
                await process.wait()
            found = await asyncio.to_thread(answer.read_bytes)
            return msgspec.json.decode(found, type=BlenderProfile)
    except Refused, OSError, TimeoutError, msgspec.DecodeError:
        return BlenderProfile()
