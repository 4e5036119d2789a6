"""Paths as Blender and other programs write them, and project folders. Results have slashes."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.submit.blend.colour_config import read_colour_config

VARIABLE: Final = re.compile("[{%#<*]")  # begins a place for a number or a wildcard: “f_{n}.ply”
_OF_A_NODE: Final = frozenset({"node.json", "raft.db"})
# The folder of a project contains one of these.
MARKERS: Final = (".blender_project", ".git", ".svn", ".hg", ".subversion")
PROJECT_SETTINGS: Final = ".blender_project/project.toml"


def absolute(text: str, blendfile: str) -> str:
    """Return the absolute path for a path in a .blend.

    “//” begins a path relative to the file, and two backslashes one on a server.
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
    text = re.sub(r"(\.usdz)\[.*\]$", r"\1", text)  # a file in a package
    path = text if is_absolute(text) else f"{folder}/{text}"
    return os.path.normpath(path).replace(os.sep, "/")


def split_built_path(text: str) -> tuple[str, str]:
    """Return the folder with which a built path begins, as it is written, and the rest."""
    end = VARIABLE.split(text)[0].replace("\\", "/").rfind("/") + 1
    return text[:end], text[end:]


def files_below(folder: str, matching: str = "") -> Iterator[str]:
    """Yield the files below a folder: all, or those whose relative paths match a pattern.

    A pattern without a slash is for the folder's own files. The data folder of a node is left out:
    it has secrets, and changes all the time.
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
    """Return the project folder of a .blend: its nearest parent with a marker, or its own one."""
    folder = Path(blendfile).parent
    for each in (folder, *folder.parents):
        if any((each / marker).exists() for marker in markers):
            return each.as_posix()
    return folder.as_posix()


def project_settings_files(root: str) -> Iterator[str]:
    """Yield the files of the settings of the project in `root`, even missing ones."""
    if (config := project_colours(root)) is not None:
        yield f"{root}/{PROJECT_SETTINGS}"
    if config:
        yield config
        with suppress(OSError):
            tables = read_colour_config(Path(config)).files.values()
            yield from (os.path.normpath(one).replace(os.sep, "/") for one in tables)


def project_colours(root: str) -> str | None:
    """Return the file of a project's colour configuration; "" for none, None without settings."""
    try:
        text = Path(root, PROJECT_SETTINGS).read_text(encoding="utf-8")
        import tomllib  # few projects have settings

        config = str(tomllib.loads(text).get("ocio_config")).replace("{project_root}", root)
    except (OSError, ValueError):
        return None  # Blender does not read it either
    return (is_absolute(config) and linked_path(config, root)) or ""
