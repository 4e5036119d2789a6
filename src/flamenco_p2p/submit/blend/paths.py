"""Resolve paths as Blender and other programs write them, and find the folder of a project.

Returned paths have forward slashes.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.submit.blend.colour_config import read_colour_config

# These characters begin a wildcard or a placeholder for a number, as in “f_{n}.ply”.
VARIABLE: Final = re.compile("[{%#<*]")
_OF_A_NODE: Final = frozenset({"node.json", "raft.db"})
# A folder that contains any of these names is the root of a project.
MARKERS: Final = (".blender_project", ".git", ".svn", ".hg", ".subversion")
PROJECT_SETTINGS: Final = ".blender_project/project.toml"


def absolute(text: str, blendfile: str) -> str:
    """Return the absolute path for a path in a .blend.

    “//” begins a path relative to the .blend, and two backslashes begin a path on a server.
    """
    if text.startswith("//") or not is_absolute(text):
        text = f"{blendfile.rpartition('/')[0]}/{text.removeprefix('//')}"
    return os.path.normpath(text.replace("\\", "/")).replace(os.sep, "/")


def is_absolute(text: str) -> bool:
    """Return whether a path is absolute on any system."""
    return text.startswith(("/", "\\")) or text[1:3] in (":/", ":\\")


def linked_path(text: str, folder: str) -> str | None:
    """Return the absolute path that a file in `folder` names; None if it names no file."""
    text = text.removeprefix("file://").replace("\\", "/")
    if "://" in text or not text.strip("/."):
        return None
    text = re.sub(r"(\.usdz)\[.*\]$", r"\1", text)  # A USDZ package is copied as a whole.
    path = text if is_absolute(text) else f"{folder}/{text}"
    return os.path.normpath(path).replace(os.sep, "/")


def split_built_path(text: str) -> tuple[str, str]:
    """Split a path that a scene completes at run time into its fixed folder and the rest."""
    end = VARIABLE.split(text)[0].replace("\\", "/").rfind("/") + 1
    return text[:end], text[end:]


def files_below(folder: str, matching: str = "") -> Iterator[str]:
    """Yield the files below a folder, or only the files whose relative paths match a pattern.

    A pattern without a slash is not applied to subfolders. The data folder of a node is left out,
    because it has secrets and changes all the time.
    """
    for parent, folders, names in os.walk(folder):
        if _OF_A_NODE.issubset(names):
            folders.clear()
            continue
        if matching and "/" not in matching:
            folders.clear()
        parent = parent.replace(os.sep, "/")
        for name in sorted(names):
            path = f"{parent}/{name}"
            if not matching or re.fullmatch(matching, path[len(folder) :].lstrip("/"), re.DOTALL):
                yield path


def project_of(blendfile: str, markers: tuple[str, ...] = MARKERS) -> str:
    """Return the nearest folder above a .blend that has a marker, or else the .blend's folder."""
    folder = Path(blendfile).parent
    for each in (folder, *folder.parents):
        if any((each / marker).exists() for marker in markers):
            return each.as_posix()
    return folder.as_posix()


def project_settings_files(root: str) -> Iterator[str]:
    """Yield a Blender project's settings file and colour configuration, even if one is missing."""
    if (config := project_colours(root)) is not None:
        yield f"{root}/{PROJECT_SETTINGS}"
    if config:
        yield config
        with suppress(OSError):
            tables = read_colour_config(Path(config)).files.values()
            yield from (os.path.normpath(one).replace(os.sep, "/") for one in tables)


def project_colours(root: str) -> str | None:
    """Return the path of a Blender project's colour configuration.

    Returns "" if the project's settings name none, and None if there are no readable settings.
    """
    try:
        text = Path(root, PROJECT_SETTINGS).read_text(encoding="utf-8")
        import tomllib  # The import is late because few projects have settings.

        config = str(tomllib.loads(text).get("ocio_config")).replace("{project_root}", root)
    except OSError, ValueError:
        return None  # Blender ignores unreadable settings, too.
    return (is_absolute(config) and linked_path(config, root)) or ""
