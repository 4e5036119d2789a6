"""Look at the files of the open .blend, which people may save again in a shared folder."""

from __future__ import annotations

from pathlib import Path

import bpy

from ...common.protocol.shared_files import FileVersion

FileStates = dict[str, tuple[int, int] | None]


def _state(path: str) -> tuple[int, int] | None:
    try:
        status = Path(path).stat()
    except (OSError, ValueError):
        return None
    return status.st_size, status.st_mtime_ns


def files_on_disk() -> FileStates:
    """Return the size and time of each file that the .blend uses, or None for a missing one."""
    paths = bpy.utils.blend_paths(absolute=True)
    own = bpy.app.tempdir or "\0"  # its files change with each frame; see `rehearsal`
    return {path: _state(path) for path in paths if not path.startswith(own)}


def opened_files(blend: str) -> list[FileVersion]:
    """Return the present states of a .blend and its libraries."""
    libraries = {
        bpy.path.abspath(one.filepath) for one in bpy.data.libraries if not one.packed_file
    }
    files = []
    for path in (blend, *sorted(libraries)):
        size, mtime_ns = _state(path) or (0, 0)
        files.append(FileVersion(Path(path).name, size, mtime_ns // 10**6))
    return files
