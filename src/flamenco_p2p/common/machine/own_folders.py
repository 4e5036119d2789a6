"""Marks the folders that this program makes, and deletes only those. All functions block.

A mark is a hidden file. Its first line is the folder's name, so a person's copy under another name
is not the program's. Further lines list the program's files; without them, it owns the whole
folder.
"""

from __future__ import annotations

import errno
import os
import shutil
import stat
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

MARK = ".made-by-flamenco-p2p"
BYTECODE = "__pycache__"
_JUNCTION = 0xA0000003  # IO_REPARSE_TAG_MOUNT_POINT


class Contents(NamedTuple):
    """The program's part of a folder, in the order of deletion. `folders` go if they are empty."""

    paths: list[Path]
    folders: list[Path]


def make_folder(folder: Path, *, beside: bool = False) -> None:
    """Create and mark a folder, unless the program has done so already.

    `beside`: put the mark next to the folder, because all files in it count as results. Raises
    `FileExistsError` if somebody else's things have this name, or another `OSError`.
    """
    if os.path.lexists(folder) and not (is_own(folder) or _is_empty(folder)):
        raise FileExistsError(errno.EEXIST, "flamenco-p2p has not made it", str(folder))
    folder.mkdir(parents=True, exist_ok=True)
    if not _read_mark(folder):
        mark_folder(folder, beside=beside)


def mark_folder(folder: Path, *, beside: bool = False) -> None:
    """Record that the program has made a whole folder. Raises `OSError`."""
    if beside:
        mark_beside(folder).touch()
    else:
        (folder / MARK).write_bytes(os.fsencode(folder.name) + b"\n")


def list_text(name: str, files: Iterable[Path]) -> bytes:
    """Return the mark for a folder of this name, in which the program owns only these files."""
    lines = (name, MARK, *sorted({file.as_posix() for file in files} - {MARK}))
    return b"".join(os.fsencode(line) + b"\n" for line in lines)


def listed_files(folder: Path) -> set[Path] | None:
    """Return the relative paths that a folder's mark lists, under whichever name; else None."""
    paths = {Path(line) for line in (_read_mark(folder) or ())[1:]}
    inside = {path for path in paths if not path.anchor and ".." not in path.parts}
    return inside - {Path(MARK), Path()} if paths else None


def mark_beside(folder: Path) -> Path:
    return folder.with_name(f".{folder.name}{MARK}")


def is_own(folder: Path) -> bool:
    """Return whether a folder has the program's mark. A link is never the program's folder."""
    if is_link(folder):
        return False
    if (lines := _read_mark(folder)) is not None:
        return lines[0] == folder.name if lines else _names_in(folder) == {MARK}  # after a kill
    return os.path.lexists(mark_beside(folder)) and not os.path.isfile(folder)  # noqa: PTH113 -- never raises


def own_folders_in(parent: Path) -> list[Path]:
    """Return the marked folders in a folder, also those of which only the mark is left."""
    names = (_names_in(parent) or set()) - {MARK}
    marked = {name[1:].removesuffix(MARK) if name.endswith(MARK) else name for name in names}
    return [parent / name for name in sorted(marked) if name and is_own(parent / name)]


def is_link(path: Path) -> bool:
    """Return whether a path is a symbolic link, or a junction of Windows."""
    try:
        status = path.lstat()
    except OSError:
        return False
    return stat.S_ISLNK(status.st_mode) or getattr(status, "st_reparse_tag", 0) == _JUNCTION


def delete_tree(
    folder: Path, *, ignore_errors: bool = False, has_other_record: bool = False
) -> bool:
    """Delete the program's part of a folder, never through a link; return whether it is gone.

    That is what its mark names, or everything if the folder above is wholly the program's. The mark
    goes last, so an interrupted call can be repeated. `has_other_record`: the caller has proof that
    all of it may go, such as a job's command. Raises the first `OSError`, after trying all files.
    """
    try:
        if _is_wholly_own(folder) or (has_other_record and not is_link(folder)):
            _delete_whole(folder)
        elif is_own(folder):
            _delete_listed(folder, listed_files(folder) or ())
        elif _is_empty(folder):  # a kill may have come between the folder and its mark
            folder.rmdir()
    except OSError:
        if not ignore_errors:
            raise
    return not os.path.lexists(folder)


def delete_files(folder: Path, files: Collection[Path]) -> None:
    """Delete files by their relative paths, and the folders that this empties. Raises `OSError`."""
    delete_paths(_listed_contents(folder, files))


def delete_bytecode(folder: Path, files: Collection[Path]) -> None:
    """Delete what Python has compiled from these files. Raises `OSError`."""
    paths, folders = _listed_contents(folder, files)
    compiled = [path for path in paths if path.parent.name == BYTECODE]
    delete_paths(Contents(compiled, [one for one in folders if one.name == BYTECODE]))


def delete_paths(contents: Contents) -> None:
    """Delete single files, and then the folders that are empty. Raises the first `OSError`."""
    try:
        _delete_each(path for path in contents.paths if not path.is_dir())
    finally:
        for folder in contents.folders:
            with suppress(OSError):  # it has other files
                if not is_link(folder):
                    folder.rmdir()


def contents_of(folder: Path) -> Contents:
    """Return what `delete_tree` would delete, for a program that does so later."""
    if not is_own(folder):
        return Contents([], [])
    if (files := listed_files(folder)) is None:
        return Contents([*filter(os.path.lexists, (folder, mark_beside(folder)))], [])
    paths, folders = _listed_contents(folder, files)
    return Contents([*paths, folder / MARK], [*folders, folder])


def _read_mark(folder: Path) -> list[str] | None:
    try:
        return [os.fsdecode(line) for line in (folder / MARK).read_bytes().splitlines()]
    except (OSError, ValueError):
        return None


def _names_in(folder: Path) -> set[str] | None:
    try:
        return {path.name for path in folder.iterdir()}
    except OSError:
        return None


def _is_empty(folder: Path) -> bool:
    return not is_link(folder) and _names_in(folder) == set()


def _is_wholly_own(folder: Path) -> bool:
    owners = () if is_link(folder) else (folder, folder.parent)
    return any(one.name and is_own(one) and listed_files(one) is None for one in owners)


def _delete_whole(folder: Path) -> None:
    if folder.is_dir():
        with suppress(OSError):
            if not os.access(folder, os.R_OK | os.W_OK | os.X_OK):
                folder.chmod(stat.S_IRWXU)
        _delete_each([path for path in folder.iterdir() if path.name != MARK])
        _delete_each([folder / MARK])
        with suppress(FileNotFoundError):
            folder.rmdir()
    _delete_each([mark_beside(folder)])


def _delete_listed(folder: Path, files: Collection[Path]) -> None:
    delete_files(folder, files)
    _delete_each([folder / MARK])
    with suppress(OSError):  # it has other files
        folder.rmdir()


def _listed_contents(folder: Path, files: Collection[Path]) -> Contents:
    """Add the bytecode that Python has written, and leave out what lies behind a link."""
    above = {parent for file in files for parent in file.parents}
    above |= {file.parent / BYTECODE for file in files if file.suffix == ".py"}
    reachable = {Path()}
    for one in sorted(above):
        if one.parent in reachable and (folder / one).is_dir() and not is_link(folder / one):
            reachable.add(one)
    paths = [folder / file for file in sorted(files) if file.parent in reachable]
    for one in reachable:
        paths += (folder / one).glob("*.pyc*") if one.name == BYTECODE else ()
    folders = [folder / one for one in sorted(reachable - {Path()}, reverse=True)]
    return Contents([path for path in paths if path.is_file() and not is_link(path)], folders)


def _delete_each(paths: Iterable[Path]) -> None:
    """Delete files, links and whole folders. Raises the first `OSError`, after trying all."""
    errors: list[OSError] = []

    def retry(action: Callable[..., Any], target: str, details: Any) -> None:
        try:
            _make_writable(Path(target))
            if action not in (os.unlink, os.rmdir):
                raise details[1]
            action(target)
        except FileNotFoundError:
            pass
        except OSError as error:
            errors.append(error)

    for path in paths:
        try:
            if path.is_dir() and not is_link(path):
                shutil.rmtree(path, onerror=retry)  # noqa: TID251 -- the one place
            else:
                path.unlink(missing_ok=True)
        except OSError as error:
            retry(os.unlink, str(path), (None, error))
    if errors:
        raise errors[0]


def _make_writable(path: Path) -> None:
    """The program's files are read-only, and tasks may do the same to their folders."""
    for one in (path.parent, path):
        with suppress(OSError):
            if not is_link(one) and (one.is_dir() or os.name == "nt"):
                one.chmod(stat.S_IMODE(one.stat().st_mode) | stat.S_IRWXU)
