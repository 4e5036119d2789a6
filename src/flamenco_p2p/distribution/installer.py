"""Installs an unpacked version of the program. Every way of installing calls `install`.

A whole version starts after a failure or a kill at any step; `README.md` lists the steps. All
functions block.
"""

import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Final

import psutil

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.machine.own_folders import (
    MARK,
    delete_tree,
    is_link,
    listed_files,
    mark_folder,
)
from flamenco_p2p.common.machine.program_folder import Staging, rank_of, start_command, version_of
from flamenco_p2p.distribution import replacing
from flamenco_p2p.system import disk
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.system.tools import NO_WINDOW, output_of

RUN_LIMIT_S: Final = 120.0
END_LIMIT_S: Final = 10.0
LOCK_LIMIT_S: Final = 600.0
_POLL_S: Final = 0.25
_LOCK: Final = "lock"

CommandFor = Callable[[Path, Sequence[str]], tuple[Sequence[str], Mapping[str, str]]]
"""Returns the command and the environment that run the program in a folder with some arguments."""


class NewerInstalled(Conflict):
    """The program in `folder` is newer than the offered one, and stays."""

    def __init__(self, folder: Path) -> None:
        super().__init__(
            f"A newer flamenco-p2p ({version_of(folder)}) is installed in {folder}.",
            remedy="To repair or update it, use a newer download.",
        )


def _with_own_python(folder: Path, arguments: Sequence[str]) -> tuple[list[str], dict[str, str]]:
    if not (command := start_command(folder)):
        raise Conflict("The download is incomplete.", remedy="Download it again.")
    # With the real data folder, the node's update would answer in place of this program.
    return [*command, *arguments], os.environ | {"FLAMENCO_P2P_DATA_DIR": str(folder)}


def install(
    unpacked: Path,
    place: Path,
    *,
    others: Iterable[Path] = (),
    allow_older: bool = False,
    command_for: CommandFor = _with_own_python,
) -> None:
    """Make `place` a copy of the program in `unpacked`, which the caller deletes afterwards.

    `others` are further installed versions, which the new one supersedes. Replacing a program stops
    the node. Raises `NewerInstalled`, `Conflict`.
    """
    staging = Staging(place)
    try:
        if not _is_staging_folder(staging.folder):
            raise _not_own(staging.folder, place)
        with _only_installer(staging):
            if staging.ready.exists():  # an earlier installer was interrupted
                _replace(place, staging)
            newest = max((place, *others), key=rank_of)
            if rank_of(unpacked) < rank_of(newest) and not allow_older:
                raise NewerInstalled(newest)
            names = replacing.files_in(unpacked)
            if replacing.is_copy(place, of=unpacked):
                replacing.write_list(place, {*names, *(listed_files(place) or ())}, place, staging)
                return
            if (obstacle := replacing.in_the_way(place, unpacked)) is not None:
                raise _not_own(obstacle, place)
            replacing.copy_durably(unpacked, staging.program)
            replacing.write_list(staging.program, names, place, staging)
            _check_start(*command_for(staging.program, ["--version"]))
            if not _move_to_free_place(staging.program, place):
                _replace(place, staging)
    except OSError as error:
        raise Conflict(
            f"flamenco-p2p cannot be installed in {place}: {file_error_text(error)}.",
            remedy="Free 400 MB there, close programs that use the folder, and try again.",
        ) from error


def _not_own(obstacle: Path, place: Path) -> Conflict:
    return Conflict(
        f"flamenco-p2p cannot be installed in {place}, as it has not made {obstacle}, and needs "
        "that name.",
        remedy="Move that away, or install into another folder.",
    )


def _is_staging_folder(folder: Path) -> bool:
    """Return whether a folder is free, or an installer's. The lock is made before the mark."""
    try:
        names = {path.name for path in folder.iterdir()}
        if is_link(folder) or not names or MARK in names:
            return not is_link(folder)
        return names == {_LOCK} and not (folder / _LOCK).stat().st_size
    except FileNotFoundError:  # another installer may have deleted it just now
        return True
    except NotADirectoryError:
        return not os.path.lexists(folder)


@contextmanager
def _only_installer(staging: Staging) -> Iterator[None]:
    """Keep other installers out. Delete the staging folder at the end, unless it is needed."""
    path = staging.folder / _LOCK
    lock = _wait_for_lock(path)
    try:
        mark_folder(staging.folder)
        yield
    finally:
        with lock, suppress(OSError):
            if not staging.ready.exists():
                for leftover in {*staging.folder.iterdir()} - {path, staging.folder / MARK}:
                    if leftover.is_dir():
                        delete_tree(leftover)
                    else:
                        disk.delete_file(leftover)
                (staging.folder / MARK).unlink()
            if sys.platform == "win32":  # Windows deletes only files that nobody has open
                lock.close()
            path.unlink()
            staging.folder.rmdir()


def _wait_for_lock(path: Path) -> IO[bytes]:
    began_s = clock.steady_s()
    while clock.steady_s() - began_s < LOCK_LIMIT_S:
        path.parent.mkdir(parents=True, exist_ok=True)
        with suppress(FileNotFoundError):  # the other installer has just deleted the folder
            file = path.open("a+b")
            if _takes_lock(file, path):
                return file
            file.close()
        time.sleep(_POLL_S)
    raise Conflict("Another installer of flamenco-p2p is running.", remedy="End it, and try again.")


def _takes_lock(file: IO[bytes], path: Path) -> bool:
    try:
        return disk.lock(file) and os.path.samestat(os.fstat(file.fileno()), path.stat())
    except FileNotFoundError:
        return False
    except OSError:  # the disk has no locks
        return True


def _check_start(argv: Sequence[str], variables: Mapping[str, str]) -> None:
    try:
        done = subprocess.run(  # noqa: S603 -- this program
            argv,
            env=variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=RUN_LIMIT_S,
            creationflags=NO_WINDOW,
            check=False,
        )
    except subprocess.TimeoutExpired:
        output = "nothing, as it does not end"
    else:
        if done.returncode == 0:
            return
        output = done.stdout.decode(errors="replace").strip().rpartition("\n")[2][:200]
    raise Conflict(
        f"The new version does not start (its output: {output or 'nothing'}).",
        remedy="Download it again, or try another version.",
    )


def _move_to_free_place(program: Path, place: Path) -> bool:
    if place.exists():
        return False
    try:
        disk.rename_durably(program, place)
    except PermissionError:  # Windows refuses while a virus scanner reads one of the files
        return False
    return True


def _replace(place: Path, staging: Staging) -> None:
    if command := start_command(place):
        output_of(*command, "stop", limit_s=RUN_LIMIT_S)  # it fails if no node runs
        _wait_until_unused(place, staging.program)
    disk.write_atomically(staging.ready, b"")
    disk.flush(staging.folder)
    replacing.set_aside(place, staging.program)
    replacing.overwrite(place, staging)
    disk.delete_file(staging.ready)
    disk.flush(staging.folder)


def _wait_until_unused(*folders: Path) -> None:
    real_folders, began_s = {*map(disk.real_path, folders)}, clock.steady_s()
    while any(real_folders.intersection(python.parents) for python in _running_pythons()):
        if clock.steady_s() - began_s > END_LIMIT_S:
            raise Conflict(
                "flamenco-p2p is running.",
                remedy="Press Quit on its page, or close its window. Then try again.",
            )
        time.sleep(_POLL_S)


def _running_pythons() -> Iterator[Path]:
    for process in psutil.process_iter():
        with suppress(psutil.Error, OSError):  # Windows does not tell it for each process
            if (program := Path(process.exe())).name.startswith("python"):
                yield disk.real_path(program)
