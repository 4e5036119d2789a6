"""Deletes a stopped node and the program, for `uninstall`, the add-on and the page alike.

All functions block.
"""

import os
import shlex
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import nullcontext, suppress
from pathlib import Path

from flamenco_p2p.autostart import switch
from flamenco_p2p.bundled_files import installed_python, standalone_folder
from flamenco_p2p.cli.node import own_data
from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.common.machine import own_files
from flamenco_p2p.common.machine.node_search import OWN_FOLDER, user_folder
from flamenco_p2p.common.machine.own_folders import (
    Contents,
    contents_of,
    delete_tree,
    is_link,
    own_folders_in,
)
from flamenco_p2p.common.machine.own_names import CACHE_FOLDER, USER_FOLDER
from flamenco_p2p.common.machine.program_folder import delete_programs
from flamenco_p2p.data_folder import NODE_FILE, DataFolder, cache_folder, default_folder
from flamenco_p2p.distribution import blender_wheel, service
from flamenco_p2p.distribution.installation import shortcuts_to, users_place
from flamenco_p2p.system.late_deletion import delete_after_exit
from flamenco_p2p.system.tools import runs_on


def removal_summary(data_dir: Path, blenders: Sequence[str]) -> Iterator[str]:
    if (data_dir / NODE_FILE).exists():
        yield f"this machine's node: its settings and its copy of the farm's data, in {data_dir}"
    if (autostart := switch.read_state()).is_on:
        yield f"what starts it by itself: {autostart.started_by}"
    for blender in blenders:
        yield f"the farm's add-on, if this Blender has it (Blender stays): {blender}"
    if service.is_this_process():
        yield f"the program in {service.PROGRAM}, and the user {service.USER}"
    if (place := users_place()) is not None:
        for path in (*_shortcut_files(place), place.parent):
            yield f"the program: {path}"
    if (uninstaller := _windows_uninstaller()) is not None:
        yield f"the program: {uninstaller.parent}"


def remove_everything(folder: DataFolder | None) -> Iterator[str]:
    """Delete autostart, data and program, and yield what stays. Raises `FarmError`.

    The caller must not import anything afterwards, and ends with `finish_on_windows`.
    """
    switch.switch_off()
    try:
        if folder is not None:
            yield from _remove_data(folder)
        remove_caches()
        yield remove_program()
    except OSError as error:
        raise InternalError(
            f"{error.filename} could not be deleted: {error.strerror}.",
            remedy="Delete it yourself.",
        ) from None


def finish_on_windows(folder: DataFolder | None, *, with_program: bool = True) -> None:
    """Let other programs delete the files that Windows keeps while this program runs."""
    if not runs_on("win32"):
        return
    found = [own_data.find(folder.path)] if folder is not None else []
    if with_program and (place := users_place()) is not None:
        for program in own_folders_in(place.parent):
            delete_tree(program, ignore_errors=True)
            found.append(contents_of(program))
        found.append(Contents([], [place.parent]))
    if in_use := [path for contents in found for path in contents.paths]:
        folders = [path for contents in found for path in contents.folders]
        delete_after_exit(in_use, if_empty=[*folders, user_folder(os.environ)])
    if (uninstaller := _windows_uninstaller()) is not None:
        subprocess.Popen([uninstaller, "/S"], cwd=uninstaller.anchor)  # noqa: S603 -- this program's own


def _remove_data(folder: DataFolder) -> Iterator[str]:
    """Delete a node's data and release its folder; yield a sentence for each folder that stays."""
    path = folder.path
    # Windows keeps the update that is running.
    with suppress(PermissionError) if runs_on("win32") else nullcontext():
        own_data.delete(folder)
    in_use = own_data.find(path).paths
    files = (each for each in path.rglob("*") if not each.is_dir() or is_link(each))
    of_people = (file for file in files if not any(map(file.is_relative_to, in_use)))
    for kept in sorted({file.parent for file in of_people}):
        yield _stays(kept)


def _stays(folder: Path) -> str:
    return f"This folder stays, as it has files that flamenco-p2p did not make: {folder}"


def remove_program() -> str:
    """Delete the program as far as possible; return the remaining steps. Raises `OSError`."""
    if service.is_this_process():  # root removes the rest
        service.clear_home()
        return "The node and its data are removed."
    done = "flamenco-p2p is removed from this machine."
    if (place := users_place()) is not None:
        programs = place.parent
        for shortcut in _shortcut_files(place):
            shortcut.unlink()
        if runs_on("win32"):
            return f"{done} Its folder is deleted in a moment: {programs}"
        if not delete_programs(programs):
            return f"{done} {_stays(programs)}"
        with suppress(OSError):  # the user's own files stay
            programs.parent.rmdir()
        return done
    if _windows_uninstaller() is not None:
        return f"{done} Its folder is deleted in a moment; Windows may ask for permission."
    if (folder := standalone_folder()) is not None:
        app = folder.parents[1] if folder.parent.name == "Contents" else folder
        return f"To finish, delete the program: {app}"
    return f"To finish, run: {_package_uninstall_command()}"


def _shortcut_files(place: Path) -> list[Path]:
    return [] if (shortcuts := shortcuts_to(place)) is None else shortcuts.paths()


def _windows_uninstaller() -> Path | None:
    folder = standalone_folder()
    path = None if folder is None else folder / "uninstall.exe"
    return path if path is not None and path.exists() else None


def _package_uninstall_command() -> str:
    python = installed_python()
    above = {parent.name for parent in Path(python.prefix).parents}
    if "pipx" in above:
        return "pipx uninstall flamenco-p2p"
    if {"uv", "tools"} <= above:
        return "uv tool uninstall flamenco-p2p"
    is_windows = sys.platform == "win32"
    if Path(python.prefix).name == ".flamenco-p2p":  # the line of `/get` made it for this program
        remove = "Remove-Item -Recurse -LiteralPath" if is_windows else "rm -r"
        return f"{remove} {_quoted(python.prefix)}"
    return f"{'& ' if is_windows else ''}{_quoted(python.executable)} -m pip uninstall flamenco-p2p"


def _quoted(path: str) -> str:
    """Return a path as one word for the shell; on Windows, for PowerShell."""
    return "'" + path.replace("'", "''") + "'" if sys.platform == "win32" else shlex.quote(path)


def remove_caches() -> None:
    """Delete the caches and the embedded Blender, but not the folders of nodes beside them."""
    own_files.delete(cache_folder(), CACHE_FOLDER)
    delete_tree(blender_wheel.usual_folder())
    own_files.delete(user_folder(os.environ), USER_FOLDER)
    with suppress(OSError):  # it may contain the program, or the data of other nodes
        if (shared := default_folder().parent).name == OWN_FOLDER:
            shared.rmdir()
