"""Understand paths as Blender and other programs write them. Absolute ones get slashes."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from typing import Final

from flamenco_p2p.farm.patterns import lazy_pattern

VARIABLE: Final = lazy_pattern("[{%#<]")  # begins a place for a number, as in “f_{frame}.ply”
_OF_A_NODE: Final = frozenset({"node.json", "raft.db"})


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


def files_below(folder: str, pattern: re.Pattern[str]) -> Iterator[str]:
    """Yield the files below a folder whose relative paths match the pattern.

    The data folder of a node is left out: it has secrets, and changes all the time.
    """
    for parent, folders, names in os.walk(folder):
        if _OF_A_NODE.issubset(names):
            folders.clear()
            continue
        parent = parent.replace(os.sep, "/")
        for name in sorted(names):
            path = f"{parent}/{name}"
            if pattern.fullmatch(path[len(folder) :].lstrip("/")):
                yield path
