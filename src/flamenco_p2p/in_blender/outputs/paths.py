"""Convert between Blender's output paths, which may be templates, and those on the disk."""

# Paths are texts, as they may begin with // or end with a slash.
# ruff: noqa: PTH100

from __future__ import annotations

import os
import posixpath
from typing import Any

import bpy

from ...common.formats.path_templates import PathTemplates, safe_name
from ...common.formats.windows_names import template_with_stand_ins

_FIRST_WITH_TEMPLATES = (4, 5, 0)


def valid_path(path: str) -> str:
    """Return a path that this system can save; Windows needs stand-ins for some signs."""
    return template_with_stand_ins(path) if os.name == "nt" else path


def artists_file() -> str:
    """Return the artist's file, also if a baked copy of it is open."""
    path: str = bpy.path.abspath(bpy.context.scene.get("baked_from", bpy.data.filepath))
    return os.path.abspath(path)


def resolve(path: str, owner: Any = None, **names: str) -> str:
    """Return a path without the variables of file and project, which may stand for folders."""
    if "{" not in path:
        return path
    library = owner and owner.id_data.library
    templates = PathTemplates(bpy.app.version, artists_file())
    names = {key: safe_name(name) for key, name in names.items()}
    library_path = bpy.path.abspath(library.filepath) if library else ""
    return templates.resolve(path, library_path, **names)


def with_slashes(path: str) -> str:
    """Return a path with forward slashes, except in its first two characters.

    The path of a Windows server would otherwise begin with //, which means the .blend's folder.
    """
    return path[:2] + path[2:].replace("\\", "/")


def folder_names(folder: str) -> list[str]:
    """Return the names in a path with slashes, without its drive and without `.` and `..`."""
    return [name for name in folder.split("/") if name.strip(". ") and not name.endswith(":")]


def path_below(path: str, folder: str) -> str | None:
    """Return a path as seen from a folder; None if it is not in there."""
    path = posixpath.normpath(path) + "/"
    start = posixpath.normpath(folder).rstrip("/") + "/"
    return path[len(start) : -1] if path.startswith(start) else None


def escape_braces(path: str) -> str:
    """Return the output path with which this Blender writes to `path`."""
    if bpy.app.version < _FIRST_WITH_TEMPLATES:
        return path
    return path.replace("{", "{{").replace("}", "}}")


def unescape_braces(path: str) -> str:
    """Undo `escape_braces`."""
    if bpy.app.version < _FIRST_WITH_TEMPLATES:
        return path
    return path.replace("{{", "{").replace("}}", "}")
