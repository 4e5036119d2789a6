"""What the download for Linux installs in the user's home folder: program, command, menu entry.

`installer` puts the program in its folder; this module does the rest. On Windows, `setup.nsi` does.
"""

import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import psutil
from msgspec import Struct

from flamenco_p2p.bundled_files import bundled_file, installed_python, standalone_folder
from flamenco_p2p.common.machine.node_search import UNPACKED_FOLDER
from flamenco_p2p.common.machine.own_folders import delete_files, delete_tree, own_folders_in
from flamenco_p2p.common.machine.program_folder import (
    DOWNLOADS,
    LINUX_START,
    Staging,
    delete_programs,
    package_in,
    programs_in,
    rank_of,
)
from flamenco_p2p.rules.files.network_filesystems import network_filesystem
from flamenco_p2p.system.disk import mounts, real_path, replace
from flamenco_p2p.system.tools import runs_on

NAME: Final = "flamenco-p2p"
_MODULE: Final = ("-P", "-m", "flamenco_p2p.cli")
_ICON: Final = "icons/favicon.png"
_ENTRY: Final = """\
[Desktop Entry]
Type=Application
Name=Render Farm
Comment=Make this computer part of a Blender render farm
Exec={command}
Icon={icon}
Categories=Graphics;3DGraphics;
"""


class Installation(Struct, frozen=True):
    """An installation. `program`: the folder of the running version. All methods block."""

    program: Path
    home: Path

    @property
    def versions(self) -> Path:
        return self.program.parent

    @property
    def command(self) -> Path:
        """The link that makes `flamenco-p2p` a command in the user's terminals."""
        return self.home / ".local" / "bin" / NAME

    @property
    def menu_entry(self) -> Path:
        return self.versions.parents[1] / "applications" / f"{NAME}.desktop"

    @property
    def lasting_command(self) -> Path:
        """The link, which leads to the newest version; the program if the link is another's."""
        return self.command if self._is_own_command() else self.program / "bin" / NAME

    def update(self) -> None:
        """Add missing files, and remove versions that are not in use. Raises `OSError`."""
        newest = max((self.program, *programs_in(self.versions)), key=rank_of)
        self._point_to(newest)
        for unused in self._unused_versions(newest):
            with suppress(OSError):  # without this file, a half-deleted folder is no program
                delete_files(unused, [Path(LINUX_START)])
            delete_tree(unused, ignore_errors=True)

    def supersede(self) -> None:
        """Let the command and the menu entry of an earlier version start this one."""
        with suppress(OSError):  # a node tries again when it starts, and reports a failure
            if self._is_own_command():
                self._point_to(self.program)

    def _point_to(self, program: Path) -> None:
        start = program / LINUX_START
        if self._is_own_command() or not self.command.exists():
            self.command.parent.mkdir(parents=True, exist_ok=True)
            part = self.command.with_name(f".{NAME}.part")
            part.unlink(missing_ok=True)
            part.symlink_to(start)
            replace(part, self.command)
        self.menu_entry.parent.mkdir(parents=True, exist_ok=True)
        command = desktop_command((str(start), "--open"))
        package = package_in(program)
        icon = package / _ICON if package else bundled_file(_ICON)
        self.menu_entry.write_text(_ENTRY.format(command=command, icon=icon), encoding="utf-8")

    def installed_paths(self) -> list[Path]:
        own = [self.command] if self._is_own_command() else []
        return [*own, *(path for path in (self.menu_entry, self.versions) if path.exists())]

    def remove(self) -> None:
        """Remove the installation. Raises `OSError`."""
        for path in self.installed_paths():
            if path == self.versions:
                delete_programs(path)
            else:
                path.unlink()
        with suppress(OSError):  # fails if it still contains a node's data
            self.versions.parent.rmdir()

    def _is_own_command(self) -> bool:
        return self.command.is_symlink() and self.versions in self.command.readlink().parents

    def _unused_versions(self, newest: Path) -> Iterator[Path]:
        if network_filesystem(str(self.versions), mounts()) is not None:
            return  # another machine may be running one of them
        running = {Path(one.info["exe"] or "/") for one in psutil.process_iter(["exe"])}
        folders = own_folders_in(self.versions)
        kept = {self.program, newest, Staging(newest).folder}
        for folder in folders:
            pid = folder.suffix[1:]
            if pid.isdecimal() and psutil.pid_exists(int(pid)):  # a start script installs it
                place = folder.with_suffix("")
                kept |= {folder, place, Staging(place).folder}
        for folder in folders:
            if folder not in kept and not any(folder in program.parents for program in running):
                yield folder


def installation() -> Installation | None:
    """Return the running program's installation, if it is a download that unpacked itself."""
    folder = standalone_folder()
    if not runs_on("linux") or folder is None or not folder.parent.match(f"{NAME}/program"):
        return None
    return Installation(folder, Path.home())


def runs_from(folder: Path) -> bool:
    """Return whether the installed program's Python is in a folder. Blocks."""
    return real_path(Path(installed_python().prefix)).is_relative_to(real_path(folder))


def setup_files() -> list[Path]:
    """Return the downloads that the running program came from, for other machines."""
    if (folder := standalone_folder()) is None:
        return []
    # The add-on keeps its zip beside the program: a file inside would break an app's signature.
    place = next((one for one in folder.parents if one.match(str(UNPACKED_FOLDER))), folder)
    return sorted(place.glob(DOWNLOADS))


def desktop_command(command: Sequence[str]) -> str:
    """Return a command as the line `Exec` of desktop entries needs it."""
    if "%" in command[0]:  # GLib looks for the program before it turns "%%" into "%"
        command = ("/bin/sh", "-c", 'exec "$0" "$@"', *command)
    return " ".join(map(_desktop_word, command))


def _desktop_word(text: str) -> str:
    for character in '\\"`$':
        text = text.replace(character, f"\\{character}")
    return '"' + text.replace("\\", "\\\\").replace("%", "%%") + '"'


def program_command() -> tuple[str, ...]:
    """Return the command that starts the running version, for children of this process."""
    return (sys.executable, *_MODULE)


def installed_command() -> tuple[str, ...]:
    """Return the command that starts the installed program, which hands over to its update."""
    return (installed_python().executable, *_MODULE)


def download_command() -> Path | None:
    """Return the script that starts this program, if it is a download for Linux or macOS."""
    if (download := installation()) is not None:
        return download.lasting_command
    folder = standalone_folder()
    if sys.platform == "darwin" and folder is not None:
        return folder.parent / "MacOS" / NAME
    return None


def lasting_command() -> tuple[str, ...]:
    """Return a command that starts this program, also after an update of it. Raises `OSError`."""
    if (download := installation()) is not None:
        download.update()  # it may not have run as a node yet
    script = download_command()
    return installed_command() if script is None else (str(script),)


def write_file(path: Path, content: bytes) -> None:
    """Write an autostart entry, with its folders. Raises `OSError`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        path.write_bytes(content)
    except OSError as error:
        with suppress(OSError):
            path.unlink()  # a part of an entry would count as "on"
        error.filename = str(path)
        raise


def remove_file(path: Path, above: Path) -> None:
    """Remove an entry, and its folders below `above` if nothing else is in them."""
    path.unlink(missing_ok=True)
    with suppress(OSError):  # not empty, or missing
        for folder in path.parents:
            if above not in folder.parents:
                break
            folder.rmdir()
