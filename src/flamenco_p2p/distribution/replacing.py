"""Replaces a program's files for the installer, while its starts are forwarded to a whole copy.

All functions block, and raise `OSError`.
"""

import os
import shlex
import shutil
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from flamenco_p2p.common.machine.own_folders import (
    BYTECODE,
    MARK,
    delete_bytecode,
    delete_files,
    delete_tree,
    is_link,
    list_text,
    listed_files,
)
from flamenco_p2p.common.machine.program_folder import DOWNLOADS, Staging, package_in, start_file
from flamenco_p2p.distribution.packing import script
from flamenco_p2p.system import disk

SET_ASIDE: Final = "replaced-program"
_WINDOWS_BINARIES: Final = (".exe", ".dll", ".pyd")
_FLUSHES_AT_ONCE: Final = 16  # a disk commits simultaneous flushes together


def is_copy(folder: Path, *, of: Path) -> bool:
    """Return whether a folder has all files of a program, unchanged."""
    names = files_in(of)
    return bool(names) and all(_are_equal(of / name, folder / name) for name in names)


def copy_durably(source: Path, target: Path) -> None:
    """Make a new copy of a program in a marked folder, which survives a power failure."""
    delete_tree(target)
    target.mkdir()
    names = files_in(source)
    for folder in {name.parent for name in names}:
        (target / folder).mkdir(parents=True, exist_ok=True)
    for name in names:
        # The installer runs from the source, and Windows would lock links to its libraries, too.
        if name.suffix in _WINDOWS_BINARIES or not disk.link(source / name, target / name):
            shutil.copy(source / name, target / name)
    _flush(target, names)


def in_the_way(place: Path, program: Path) -> Path | None:
    """Return a person's file or link that installing a program in `place` would replace or pass."""
    if _has_unlisted_program(place):  # `set_aside` frees all names
        return None
    names, own = {*files_in(program)}, listed_files(place) or set()
    for folder in sorted({parent for name in names for parent in name.parents} - {Path()}):
        if is_link(place / folder) or ((place / folder).is_file() and folder not in own):
            return place / folder
    for name in sorted(names):
        if is_link(target := place / name):
            return target
        if target.is_dir():
            if others := {name / file for file in files_in(target)} - own:
                return place / min(others)
        elif name not in own and target.exists() and not _are_equal(program / name, target):
            return target
    return None


def set_aside(place: Path, program: Path) -> None:
    """If `place` has a program without a list, move away the entries whose names `program` needs.

    Nothing tells that program's files from a person's, so none may be deleted. And a mixture of two
    programs may not start. After an interruption, call this again.
    """
    if not _has_unlisted_program(place) or (start := start_file(place)) is None:
        return
    needed = {place / name.parts[0] for name in files_in(program)}
    (aside := disk.unused_path(place, f"{SET_ASIDE}-")).mkdir()
    # The entries by which a repeated call recognises the program go last.
    for entry in sorted(needed, key=lambda one: (one.match(DOWNLOADS), one in start.parents)):
        if os.path.lexists(entry):
            disk.rename_durably(entry, aside / entry.name)


def _has_unlisted_program(place: Path) -> bool:
    if (start := start_file(place)) is None or listed_files(place) is not None:
        return False
    # A person's own Python for Windows has a `python.exe`, too, and may lie beside a download.
    return package_in(place) is not None or (start.suffix != ".exe" and any(place.glob(DOWNLOADS)))


def write_list(folder: Path, names: Collection[Path], place: Path, staging: Staging) -> None:
    """Record which files are the program's in a folder that is or becomes `place`."""
    _write(folder / MARK, list_text(place.name, names), staging, mode=0o644)


def overwrite(place: Path, staging: Staging) -> None:
    """Give `place` the files of the staged program. After an interruption, call it again."""
    names, former = files_in(staging.program), listed_files(place) or set()
    write_list(place, {*former, *names}, place, staging)
    entries = _forward_starts(place, staging)
    obsolete = (former | {entry.relative_to(place) for entry in entries}) - {*names}
    delete_files(place, _with_names_of_the_other_kind(obsolete, names))
    for name in sorted(names, key=lambda name: _turn(place / name)):
        if place / name not in entries:
            _put(name, place, staging)
    delete_files(place, obsolete)
    delete_bytecode(place, names)
    _flush(place, {name.parent for name in names})
    for name in names:
        if place / name in entries:
            _put(name, place, staging)
            disk.flush(place / name.parent)
    write_list(place, names, place, staging)


def _with_names_of_the_other_kind(obsolete: set[Path], names: list[Path]) -> list[Path]:
    """Return the former files that take the name of a new folder, or lie where a new file goes."""
    files, folders = {*names}, {parent for name in names for parent in name.parents}
    return [one for one in obsolete if one in folders or not files.isdisjoint(one.parents)]


def _delete_part(part: Path) -> None:
    if os.path.lexists(part):
        disk.delete_file(part)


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


def _turn(target: Path) -> tuple[bool, bool]:
    """Order the files: Python needs its libraries first."""
    return target.suffix == ".exe", target.exists()


def _put(name: Path, place: Path, staging: Staging) -> None:
    source, target, part = staging.program / name, place / name, staging.folder / "part"
    # An equal file may be in use. But nodes recognise a new installation by their own files.
    if "flamenco_p2p" not in name.parts and _are_equal(source, target):
        return
    if not target.is_file():
        target.parent.mkdir(parents=True, exist_ok=True)
    _delete_part(part)
    if not disk.link(source, part):
        shutil.copy(source, part)
        disk.flush(part)
    disk.replace(part, target)


def _write(target: Path, content: bytes, staging: Staging, mode: int = 0o755) -> None:
    _delete_part(part := staging.folder / "part")
    part.write_bytes(content)
    part.chmod(mode)
    disk.flush(part)
    target.parent.mkdir(parents=True, exist_ok=True)
    disk.rename_durably(part, target)


def files_in(folder: Path) -> list[Path]:
    """Return the relative paths of an unpacked program's files."""
    files: list[Path] = []
    for parent, _, names in os.walk(folder):
        if (below := Path(parent).relative_to(folder)).name != BYTECODE:
            files += (below / name for name in names)
    return sorted({*files} - {Path(MARK)})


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
