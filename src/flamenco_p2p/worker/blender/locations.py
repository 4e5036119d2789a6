"""Where people, installers and shops put Blender. Everything here blocks."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.farm.patterns import lazy_pattern

STORE_PROBLEM: Final = (
    "Blender from the Microsoft Store cannot render for the farm, as Windows does not let other "
    "programs start it. Install the same version from blender.org; you can keep both."
)
_STEAM_KEY: Final = r"Software\Valve\Steam"
_STEAM_FOLDERS: Final = (
    "Library/Application Support/Steam",
    ".steam/steam",
    ".local/share/Steam",
    ".var/app/com.valvesoftware.Steam/.local/share/Steam",
    "snap/steam/common/.local/share/Steam",
)
_STEAM_LIBRARY: Final = lazy_pattern(r'"path"\s+"(.+)"')


def installed_blenders() -> Iterator[Path]:
    """Yield the Blenders in the usual folders, and in Steam's libraries."""
    if sys.platform == "win32":
        program = "blender.exe"
        places = {os.environ.get(name) for name in ("ProgramFiles", "ProgramW6432")}
        roots = [(Path(place), f"Blender Foundation/*/{program}") for place in places if place]
    elif sys.platform == "darwin":
        program = "Blender*.app/Contents/MacOS/Blender"
        roots = [(Path("/Applications"), program), (Path.home() / "Applications", program)]
    else:
        program = "blender"
        roots = [
            (Path("/opt"), "[bB]lender*/blender"),
            (Path.home(), "[bB]lender*/blender"),
            (Path("/usr/local"), "[bB]lender*/blender"),
            (Path("/usr/local/bin"), "blender*"),
            (Path("/snap/bin"), "blender"),
        ]
    roots += [(library / "steamapps/common/Blender", program) for library in _steam_libraries()]
    for root, pattern in roots:
        with suppress(OSError):  # such as a library on a drive that is locked or gone
            for path in sorted(root.glob(pattern)):
                if path.is_file() and os.access(path, os.X_OK):
                    yield path


def _steam_libraries() -> Iterator[Path]:
    for steam in _steam_folders():
        yield steam
        with suppress(OSError):
            listed = (steam / "steamapps/libraryfolders.vdf").read_text("utf-8", "replace")
            yield from (Path(one.replace("\\\\", "\\")) for one in _STEAM_LIBRARY.findall(listed))


def _steam_folders() -> Iterator[Path]:
    if sys.platform == "win32":
        import winreg

        with suppress(OSError), winreg.OpenKey(winreg.HKEY_CURRENT_USER, _STEAM_KEY) as key:
            yield Path(winreg.QueryValueEx(key, "SteamPath")[0])
        if programs := os.environ.get("PROGRAMFILES(X86)"):  # for a node of another user
            yield Path(programs, "Steam")
    else:
        yield from (Path.home() / folder for folder in _STEAM_FOLDERS)


def is_from_store(path: str) -> bool:
    """Return whether a program belongs to the Microsoft Store."""
    return "/windowsapps/" in path.lower().replace("\\", "/")


def has_store_blender() -> bool:
    """Return whether this user has Blender from the Microsoft Store; only its alias is visible."""
    local = os.environ.get("LOCALAPPDATA")
    with suppress(OSError):
        return local is not None and any(Path(local, "Microsoft/WindowsApps").glob("blender*.exe"))
    return False
