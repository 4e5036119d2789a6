"""Finds and deletes the program's files among those of people, by a table of `own_names`.

All functions block.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from .own_folders import Contents, delete_paths, is_link
from .own_names import DATA_FOLDER, Names


def files_in(folder: Path, place: str) -> list[Path]:
    """Return the node's files in a folder whose path in the data folder is `place`."""
    named = (path for path in _entries(folder) if DATA_FOLDER.has_file(f"{place}/{path.name}"))
    return [path for path in named if path.is_file()]


def find(root: Path, names: Names, place: str = "") -> Contents:
    """Return the files and folders of a table, without following links. `place`: only below it."""
    found = Contents([], [])
    for path, is_folder in _walk(root / place, names, f"{place}/" if place else ""):
        (found.folders if is_folder else found.paths).append(path)
    found.folders.append(root / place)
    return found


def delete(root: Path, names: Names, place: str = "") -> None:
    """Delete what `find` returns; folders with other files stay. Raises `OSError`."""
    if not (place and is_link(root / place)):
        delete_paths(find(root, names, place))


def _walk(folder: Path, names: Names, prefix: str) -> Iterator[tuple[Path, bool]]:
    for entry in _entries(folder):
        name = prefix + entry.name
        if is_link(entry):
            continue
        if entry.is_dir() and names.has_folder(name):
            yield from _walk(entry, names, f"{name}/")
            yield entry, True
        elif entry.is_file() and names.has_file(name):
            yield entry, False


def _entries(folder: Path) -> list[Path]:
    with suppress(FileNotFoundError, NotADirectoryError):
        return [*folder.iterdir()]
    return []
