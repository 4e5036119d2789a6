"""Find the files of Cycles' texture cache, whose textures are filtered unlike their images."""

from __future__ import annotations

from collections import defaultdict
from functools import lru_cache
from pathlib import Path
from typing import Any

import bpy

from ...common.formats.texture_cache import CACHE_FOLDER


def only_reads_cache(render: Any) -> bool:
    """Return whether Cycles would use the cached files that exist, but generate no others."""
    return (
        getattr(render, "use_texture_cache", False) and not render.use_auto_generate_texture_cache
    )


def cached_files(image: Path) -> list[str]:
    """Return the names of the cached files that Cycles accepts: those with their image's time."""
    chosen = bpy.context.preferences.filepaths.texture_cache_directory or CACHE_FOLDER
    names = set()
    for folder in {image.parent / bpy.path.abspath(chosen), image.parent / CACHE_FOLDER}:
        if folder.is_dir() and image.is_file():
            found = _files_by_image(folder, folder.stat().st_mtime_ns).get(image.name, ())
            names |= {path.name for path in found if _saved_s(path) == _saved_s(image)}
    return sorted(names)


@lru_cache(1 << 8)
def _files_by_image(folder: Path, _version: int) -> dict[str, list[Path]]:
    files = defaultdict(list)
    for path in folder.glob("*.tx"):
        files[path.name.rsplit(".", 2)[0]].append(path)
    return files


def _saved_s(path: Path) -> int:
    return int(path.stat().st_mtime)
