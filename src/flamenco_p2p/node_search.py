"""How programs find this machine's node: the places of its data folder, its address and token.

Blender's add-on contains this file, so it only uses the standard library of Python 3.10.
"""

from __future__ import annotations

import hashlib
import os
import platform
import sys
import uuid
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

OWN_FOLDER = "flamenco-p2p"
ADDRESS_FILE = "address"
TOKEN_FILE = "token"  # noqa: S105 -- the file's name, not the token
TOKEN_BYTES = 32


def read_address(folder: Path) -> str | None:
    """Return the address of the node with this data folder; None if it does not run."""
    try:
        return (folder / ADDRESS_FILE).read_text(encoding="utf-8").strip() or None
    except (OSError, ValueError):
        return None


def read_token(folder: Path) -> str | None:
    """Return the token of the node with this data folder; None if it cannot be read."""
    try:
        text = (folder / TOKEN_FILE).read_text(encoding="ascii").strip()
        return text if len(bytes.fromhex(text)) == TOKEN_BYTES else None
    except (OSError, ValueError):
        return None


def usual_folders(environ: Mapping[str, str]) -> Iterator[Path]:
    """Yield the data folders that a node may choose by itself, the likeliest first."""
    machine = folder_name(machine_id())
    for place in _base_folders(environ):
        yield place / machine
    if sys.platform != "win32":
        yield Path(f"/var/tmp/{OWN_FOLDER}-{os.getuid()}-{machine}")  # noqa: S108 -- see `data_folder`


def _base_folders(environ: Mapping[str, str]) -> Iterator[Path]:
    home = Path.home()
    if sys.platform == "win32":
        local = Path(environ.get("LOCALAPPDATA") or home / "AppData" / "Local") / OWN_FOLDER
        yield from (local, local / "Cache")
    elif sys.platform == "darwin":
        yield home / "Library" / "Application Support" / OWN_FOLDER
        yield home / "Library" / "Caches" / OWN_FOLDER
    else:
        # In a Flatpak, Blender has other folders than the node.
        for name, usual in (
            ("XDG_DATA_HOME", ".local/share"),
            ("XDG_STATE_HOME", ".local/state"),
            ("XDG_CACHE_HOME", ".cache"),
        ):
            if chosen := environ.get(name):
                yield Path(chosen) / OWN_FOLDER
            yield home / usual / OWN_FOLDER


def machine_id() -> str:
    """Return the system's id of this machine; "" if it has no permanent one."""
    if sys.platform == "win32":
        import winreg

        where = r"SOFTWARE\Microsoft\Cryptography"
        with suppress(OSError), winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, where) as key:
            return str(winreg.QueryValueEx(key, "MachineGuid")[0])
    else:
        for path in ("/etc/machine-id", "/var/lib/dbus/machine-id"):
            try:
                text = Path(path).read_text(encoding="ascii").strip()
            except (OSError, ValueError):
                continue
            if len(text) == 32:  # not “uninitialized”
                return text
    return ""


def folder_name(system_id: str) -> str:
    """Return the name of a machine's data folder: home folders may be shared between machines."""
    return hashlib.sha256((system_id or _mac_or_host_name()).encode()).hexdigest()[:12]


def _mac_or_host_name() -> str:
    """Return the hardware address of this machine, or its name if it has no network card."""
    card = uuid.getnode()
    is_random = card & 1 << 40  # then it differs in each process
    return platform.node() if is_random else f"{card:x}"
