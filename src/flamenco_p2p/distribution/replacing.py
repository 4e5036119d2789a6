"""Replaces a program's files for the installer, while its starts are forwarded to a whole copy.

All functions block, and raise `OSError`.
"""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from flamenco_p2p.distribution.packing import script
from flamenco_p2p.distribution.program_folder import DOWNLOADS, Staging, start_file
from flamenco_p2p.system import disk

_BYTECODE: Final = "__pycache__"
_WINDOWS_BINARIES: Final = (".exe", ".dll", ".pyd")
_FLUSHES_AT_ONCE: Final = 16  # a disk commits simultaneous flushes together


def is_copy(folder: Path, *, of: Path) -> bool:
    """Return whether a folder has all files of a program, unchanged."""
    names = _files_in(of)
    return bool(names) and all(_are_equal(of / name, folder / name) for name in names)


def copy_durably(source: Path, target: Path) -> None:
    """Make a new copy of a program that survives a power failure."""
    delete(target)
    target.mkdir()
    names = _files_in(source)
    for folder in {name.parent for name in names}:
        (target / folder).mkdir(parents=True, exist_ok=True)
    for name in names:
        # The installer runs from the source, and Windows would lock links to its libraries, too.
        if name.suffix in _WINDOWS_BINARIES or not disk.link(source / name, target / name):
            shutil.copy(source / name, target / name)
    _flush(target, names)


def overwrite(place: Path, staging: Staging) -> None:
    """Give `place` the files of the staged program. After an interruption, call it again."""
    names = _files_in(staging.program)
    entries = _forward_starts(place, staging)
    for name in sorted(names, key=lambda name: _turn(place / name)):
        if place / name not in entries:
            _put(name, place, staging)
        if name.match(DOWNLOADS):
            for former in {*(place / name).parent.glob(DOWNLOADS)} - {place / name}:
                delete(former)
    for path in _obsolete(place, staging.program):
        delete(path)
    _flush(place, {name.parent for name in names})
    for name in names:
        if place / name in entries:
            _put(name, place, staging)
            disk.flush(place / name.parent)


def delete(path: Path) -> None:
    """Delete a file or a folder, if it exists."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    elif os.path.lexists(path):
        disk.delete_file(path)


def _forward_starts(place: Path, staging: Staging) -> list[Path]:
    """Make the program in `place` run the staged one; return the files that do so."""
    if (start := start_file(staging.program)) is None:
        return []
    own_start = place / start.relative_to(staging.program)
    if start.suffix == ".exe":
        forwarder = script(
            "sitecustomize_forward.py", PYTHON=start.parent.relative_to(staging.folder).as_posix()
        )
        _write(staging.folder / "sitecustomize.py", forwarder, staging)
        # Each series of Python reads its module path from a file with a name of its own.
        path_files = (*own_start.parent.glob("*._pth"), *start.parent.glob("*._pth"))
        entries = sorted({own_start.with_name(file.name) for file in path_files})
        folders = (staging.folder, start.with_name("Lib"))
        lines = [*(os.path.relpath(folder, own_start.parent) for folder in folders), "import site"]
    else:
        entries = [own_start]
        lines = ["#!/bin/sh", f'exec {shlex.quote(str(start))} "$@"']
    for entry in entries:
        _write(entry, os.fsencode("\n".join((*lines, ""))), staging)
    return entries


def _turn(target: Path) -> tuple[bool, bool, bool]:
    """Order the files: older add-ons need the download first, and Python its libraries."""
    return not target.match(DOWNLOADS), target.suffix == ".exe", target.exists()


def _put(name: Path, place: Path, staging: Staging) -> None:
    source, target, part = staging.program / name, place / name, staging.folder / "part"
    # An equal file may be in use. But nodes recognise a new installation by their own files.
    if "flamenco_p2p" not in name.parts and _are_equal(source, target):
        return
    if not target.is_file():
        _make_room(name, place)
    delete(part)
    if not disk.link(source, part):
        shutil.copy(source, part)
        disk.flush(part)
    disk.replace(part, target)


def _make_room(name: Path, place: Path) -> None:
    """Make a new file's folders. The former version may have used each name for the other kind."""
    for folder in name.parents:
        if (place / folder).is_file():
            delete(place / folder)
    delete(place / name)
    (place / name).parent.mkdir(parents=True, exist_ok=True)


def _write(target: Path, content: bytes, staging: Staging) -> None:
    delete(part := staging.folder / "part")
    part.write_bytes(content)
    part.chmod(0o755)
    disk.flush(part)
    target.parent.mkdir(parents=True, exist_ok=True)
    disk.rename_durably(part, target)


def _obsolete(place: Path, program: Path) -> list[Path]:
    """Return what a program's folders no longer have. Files beside them may be the user's."""
    return [
        path
        for folder in program.iterdir()
        for path in (place / folder.name).rglob("*")
        if path.name == _BYTECODE or not (program / path.relative_to(place)).exists()
    ]


def _files_in(folder: Path) -> list[Path]:
    files: list[Path] = []
    for parent, _, names in os.walk(folder):
        if (below := Path(parent).relative_to(folder)).name != _BYTECODE:
            files += (below / name for name in names)
    return sorted(files)


def _are_equal(source: Path, target: Path) -> bool:
    try:
        return source.read_bytes() == target.read_bytes()
    except OSError:  # the target is missing, or a folder
        return False


def _flush(folder: Path, names: Collection[Path]) -> None:
    parents = {name.parent for name in names}
    above = {path for parent in parents for path in parent.parents}
    paths = [folder / name for name in {*names, *parents, *above}]
    with ThreadPoolExecutor(_FLUSHES_AT_ONCE) as threads:
        list(threads.map(disk.flush, paths))
