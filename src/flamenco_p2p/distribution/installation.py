"""Where the running program is installed, and the commands and shortcuts that start it.

`installer` puts the program in its place. On Windows, `setup.nsi` makes the shortcuts.
"""

import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct

from flamenco_p2p.bundled_files import bundled_file, installed_python, standalone_folder
from flamenco_p2p.common.machine.node_search import OWN_FOLDER, UNPACKED_FOLDER
from flamenco_p2p.common.machine.program_folder import DOWNLOADS, LINUX_START, package_in
from flamenco_p2p.system.disk import real_path, replace

NAME: Final = "flamenco-p2p"
_MODULE: Final = ("-P", "-m", "flamenco_p2p.cli")
_USERS_PLACE: Final = f"{OWN_FOLDER}/{UNPACKED_FOLDER.as_posix()}"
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


class Shortcuts(Struct, frozen=True):
    """The command and the menu entry for the program in a user's folder on Linux. Methods block."""

    place: Path
    home: Path

    @property
    def command(self) -> Path:
        """The link that makes `flamenco-p2p` a command in the user's terminals."""
        return self.home / ".local" / "bin" / NAME

    @property
    def menu_entry(self) -> Path:
        return self.place.parents[2] / "applications" / f"{NAME}.desktop"

    @property
    def start(self) -> Path:
        """The link; the program's own script if the link is another installation's."""
        return self.command if self._is_own_command() else self.place / LINUX_START

    def write(self) -> None:
        """Raises `OSError`."""
        script = self.place / LINUX_START
        if self._is_own_command() or not self.command.exists():
            self.command.parent.mkdir(parents=True, exist_ok=True)
            part = self.command.with_name(f".{NAME}.part")
            part.unlink(missing_ok=True)
            part.symlink_to(script)
            replace(part, self.command)
        self.menu_entry.parent.mkdir(parents=True, exist_ok=True)
        command = desktop_command((str(script), "--open"))
        package = package_in(self.place)
        icon = package / _ICON if package else bundled_file(_ICON)
        self.menu_entry.write_text(_ENTRY.format(command=command, icon=icon), encoding="utf-8")

    def paths(self) -> list[Path]:
        """Return the files that exist, and are this installation's."""
        command = [self.command] if self._is_own_command() else []
        return [*command, *([self.menu_entry] if self.menu_entry.exists() else [])]

    def _is_own_command(self) -> bool:
        return self.command.is_symlink() and self.place.parent in self.command.readlink().parents


def shortcuts_to(place: Path | None) -> Shortcuts | None:
    """Return None unless the place is that in a user's folder, with a program for Linux. Blocks."""
    if place is None or not place.match(_USERS_PLACE) or not (place / LINUX_START).is_file():
        return None
    return Shortcuts(place, Path.home())


def users_place() -> Path | None:
    """Return the place in a user's folder if the running program is installed there. Blocks."""
    if (folder := standalone_folder()) is None:
        return None
    # During an installation, the program runs from a folder beside the place.
    places = (above / UNPACKED_FOLDER.name for above in folder.parents)
    return next((place for place in places if place.match(_USERS_PLACE)), None)


def runs_from(folder: Path) -> bool:
    """Return whether the installed program's Python is in a folder. Blocks."""
    return real_path(Path(installed_python().prefix)).is_relative_to(real_path(folder))


def setup_files() -> list[Path]:
    """Return the downloads that the running program came from, for other machines."""
    if (folder := standalone_folder()) is None:
        return []
    # The add-on keeps its zip beside the program: a file inside would break an app's signature.
    return sorted((users_place() or folder).glob(DOWNLOADS))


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
    if (shortcuts := shortcuts_to(users_place())) is not None:
        return shortcuts.start
    folder = standalone_folder()
    if sys.platform == "darwin" and folder is not None:
        return folder.parent / "MacOS" / NAME
    return None


def lasting_command() -> tuple[str, ...]:
    """Return a command that starts this program, also after an update of it. Blocks."""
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
