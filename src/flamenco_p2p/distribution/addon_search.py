"""Finds the add-on in this user's Blenders by its files, enabled or not. All functions block."""

import os
from collections.abc import Iterator, Mapping
from contextlib import closing, suppress
from functools import lru_cache
from pathlib import Path
from typing import Final

import psutil

from flamenco_p2p.common.machine.addon_notes import noted_paths
from flamenco_p2p.distribution.archives import FOLDER
from flamenco_p2p.system.tools import runs_on

_EXTENSION: Final = "flamenco_p2p"
_MOUNT_PARENTS: Final = (
    "/Volumes", "/mnt", "/media", "/media/*", "/run", "/run/media", "/run/media/*",
)  # fmt: skip
_FOLDERS_IN_PREFERENCES: Final = {  # by Blender's type: the field, and the add-on below that folder
    "UserDef": (b"pythondir", f"addons/{FOLDER}"),  # up to Blender 3.5
    "bUserScriptDirectory": (b"dir_path", f"addons/{FOLDER}"),
    "bUserExtensionRepo": (b"custom_dirpath", _EXTENSION),
}


def is_in_usual_place(environ: Mapping[str, str] = os.environ) -> bool:
    """Return whether a Blender has the add-on in the user's home folder."""
    with suppress(OSError):
        return any(_is_addon(one) for folder in _user_folders(environ) for one in _in(folder))
    return False


def is_in_any_blender(environ: Mapping[str, str] = os.environ) -> bool | None:
    """Return whether any Blender has the add-on; None if a place cannot be read or is unplugged."""
    if is_in_usual_place(environ):  # so other drives may sleep
        return True
    is_certain = True
    try:
        for place in _places(environ):
            try:
                if _is_addon(place):
                    return True
                is_certain = is_certain and not _may_be_unplugged(place)
            except OSError:
                is_certain = False
    except OSError:
        return None
    return False if is_certain else None


def _is_addon(folder: Path) -> bool:
    """Raises `OSError`. Windows may keep the folder of an add-on that Blender has uninstalled."""
    try:
        (folder / "__init__.py").stat()
    except FileNotFoundError, NotADirectoryError:
        return False
    return True


def _places(environ: Mapping[str, str]) -> Iterator[Path]:
    """Yield the paths that may be the add-on, or may hide it. Raises `OSError`."""
    yield from noted_paths(environ, ".addon")
    # An add-on notes its folder only once it runs.
    if scripts := environ.get("BLENDER_USER_SCRIPTS"):
        yield from Path(scripts).glob(f"addons/{FOLDER}")
    if extensions := environ.get("BLENDER_USER_EXTENSIONS"):
        yield from Path(extensions).glob(f"*/{_EXTENSION}")
    for folder in (*_user_folders(environ), *_portable_folders(environ)):
        yield from _in(folder)
        if (preferences := folder / "config" / "userpref.blend").is_file():
            yield from _places_in_preferences(preferences, preferences.stat().st_mtime_ns)
    yield from noted_paths(environ, ".path")  # a Blender whose drive is away may be portable


def _in(folder: Path) -> Iterator[Path]:
    """Yield the add-on's places in the folder that a Blender has for its user's files."""
    yield from folder.glob(f"scripts/addons/{FOLDER}")
    yield from folder.glob(f"extensions/*/{_EXTENSION}")


def _user_folders(environ: Mapping[str, str]) -> Iterator[Path]:
    home = Path(os.path.expanduser("~"))  # noqa: PTH111 -- there may be no home folder
    for versions in (
        Path(environ.get("XDG_CONFIG_HOME") or home / ".config", "blender"),
        home / ".var/app/org.blender.Blender/config/blender",
        home / "Library/Application Support/Blender",
        Path(environ.get("APPDATA") or home, "Blender Foundation/Blender"),
    ):
        yield from versions.glob("[0-9]*/")


def _portable_folders(environ: Mapping[str, str]) -> Iterator[Path]:
    if named := environ.get("BLENDER_USER_RESOURCES"):
        yield Path(named)
    for program in noted_paths(environ, ".path"):
        is_app = program.parent.name == "MacOS"
        beside = program.parents[1] / "Resources" if is_app else program.parent
        yield beside / "portable"
        yield from beside.glob("[0-9].[0-9]*/")  # before Blender 4.2


@lru_cache(maxsize=32)
def _places_in_preferences(file: Path, _changed_ns: int) -> tuple[Path, ...]:
    """Return the add-on's places in the script folders and repositories that a person has added."""
    from blender_asset_tracer.blendfile import BlendFile  # a node with its add-on never needs it

    places = []
    # A damaged file raises all kinds of errors. Blender cannot use its folders either.
    with suppress(Exception), closing(BlendFile(file)) as preferences:
        for block in preferences.blocks:
            if block.dna_type_name in _FOLDERS_IN_PREFERENCES:
                field, below = _FOLDERS_IN_PREFERENCES[block.dna_type_name]
                if folder := block.get(field, b""):
                    places.append(Path(os.fsdecode(folder), below))
    return tuple(filter(Path.is_absolute, places))


def _may_be_unplugged(place: Path) -> bool:
    """Judge a missing folder by the nearest one above it that exists. Raises `OSError`."""
    above = next(filter(os.path.lexists, (place, *place.parents)), None)
    if above is None or not above.exists():  # a drive letter or a share, or a link to one
        return True
    if above in (place, Path.home(), Path(Path.home().anchor)):
        return False
    if above == place.parent and place.name in (FOLDER, _EXTENSION):
        return False
    if runs_on("win32"):  # another stick may have got the letter
        sticks = (one.mountpoint for one in psutil.disk_partitions() if "removable" in one.opts)
        return above in map(Path, sticks)
    is_empty = above.is_dir() and not any(above.iterdir())  # as a mount point without its drive
    return is_empty or any(map(above.match, _MOUNT_PARENTS))
