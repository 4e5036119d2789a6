"""How programs find this machine's node: the places of its data folder, its address and token."""

from __future__ import annotations

import hashlib
import os
import platform
import sys
import uuid
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

OWN_FOLDER = "flamenco-p2p"
ADDRESS_FILE = "address"
TOKEN_FILE = "token"  # noqa: S105 -- the file's name, not the token
TOKEN_BYTES = 32
NODE_FILE = "node.json"
LEFT_FARMS_FILE = "left-farms"
UNPACKED_FOLDER = Path("program", "current")
"""In the `user_folder`: the program from the add-on, a line of `/get` or the download for Linux."""
FOR_ADDON = "_FLAMENCO_P2P_FOR_ADDON"  # a variable: the add-on runs this command
DATA_MARK = ".flamenco-p2p-node"
"""It makes a folder a node's data folder."""
SUBFOLDER = "flamenco-p2p-data"
_NAME_DIGITS = 12
_NODE_DATA = {NODE_FILE: b'"private_key"', "raft.db": b"SQLite format 3"}
_BEFORE_THE_FIRST_START = frozenset(
    (
        *("flamenco-p2p.toml", "job-types", "hooks"),  # people prepare these for a node
        *("addons-to-copy.json", "start-scripts", "logs/last-failure.txt"),  # commands write these
        *("lost+found", ".DS_Store", "desktop.ini", "Thumbs.db"),  # systems make these
    )
)


def data_folder_in(named: Path) -> Path:
    """Return the data folder for a path that a person has named.

    A folder that has other things does not become the node's: the node uses a subfolder of it.
    """
    try:
        if (named / DATA_MARK).exists():
            return named
        names = {path.name for path in named.iterdir()}
    except OSError:  # it is new, or the node will say what is wrong with it
        return named
    if "logs" in names:
        names = names - {"logs"} | {f"logs/{path.name}" for path in named.glob("logs/*")}
    is_free = DATA_MARK in names or names <= _BEFORE_THE_FIRST_START
    if is_free or has_node_data(named) or named in usual_folders(os.environ):
        return named
    return data_folder_in(named / SUBFOLDER)


def has_node_data(folder: Path) -> bool:
    """Return whether a folder has a node's identity or log, with or without the hidden mark."""
    for name, content in _NODE_DATA.items():
        with suppress(OSError), (folder / name).open("rb") as file:
            if content in file.read(4096):
                return True
    return False


def read_address(folder: Path) -> str | None:
    """Return the address of the node with this data folder; None if it does not run."""
    try:
        return (folder / ADDRESS_FILE).read_text(encoding="utf-8").strip() or None
    except (OSError, ValueError):
        return None


def read_token(folder: Path) -> str | None:
    try:
        text = (folder / TOKEN_FILE).read_text(encoding="ascii").strip()
        return text if len(bytes.fromhex(text)) == TOKEN_BYTES else None
    except (OSError, ValueError):
        return None


def user_folder(environ: Mapping[str, str]) -> Path:
    """Return the folder for this user's programs; usually it also has the data folder."""
    return next(_base_folders(environ))


def usual_folders(environ: Mapping[str, str]) -> Iterator[Path]:
    """Yield the data folders that a node may choose by itself, the likeliest first."""
    return folders_in(_base_folders(environ), machine_id())


def folders_in(places: Iterable[Path], system_id: str) -> Iterator[Path]:
    """Yield a machine's data folder in each of these places, then one outside the home folder."""
    for place in places:
        yield _folder_in(place, "", system_id)
    if sys.platform != "win32":
        yield _folder_in(Path("/var/tmp"), f"{OWN_FOLDER}-{os.getuid()}-", system_id)  # noqa: S108 -- `data_folder` checks its owner


def _folder_in(place: Path, prefix: str, system_id: str) -> Path:
    """Return a machine's data folder in one place.

    A Mac's stored folder may be named by a hardware address, and name no machine. Of several
    folders, one that names this machine counts, then the last used.
    """
    found: list[tuple[bool, float, Path]] = []
    if sys.platform == "darwin":
        import json

        for folder in place.glob(prefix + "[0-9a-f]" * _NAME_DIGITS):
            with suppress(OSError, ValueError, AttributeError):
                machine = json.loads((folder / NODE_FILE).read_bytes()).get("machine", "")
                if machine in ("", machine_hash(system_id)):
                    found.append((machine != "", folder.stat().st_mtime, folder))
    return max(found)[-1] if found else place / (prefix + folder_name(system_id))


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
    elif sys.platform == "darwin":
        import ctypes

        host, five_seconds = ctypes.create_string_buffer(16), (ctypes.c_long * 2)(5, 0)
        if ctypes.CDLL(None).gethostuuid(host, five_seconds) == 0:
            return host.raw.hex()
    else:
        for path in ("/etc/machine-id", "/var/lib/dbus/machine-id"):
            try:
                text = Path(path).read_text(encoding="ascii").strip()
            except (OSError, ValueError):
                continue
            if len(text) == 32:  # not “uninitialized”
                return text
    return ""


def machine_hash(system_id: str) -> str:
    """Return how the node's identity names its machine; "" for a machine without an id."""
    return hashlib.sha256(system_id.encode()).hexdigest()[:32] if system_id else ""


def folder_name(system_id: str) -> str:
    """Return the name of a machine's data folder: home folders may be shared between machines."""
    return hashlib.sha256((system_id or _mac_or_host_name()).encode()).hexdigest()[:_NAME_DIGITS]


def _mac_or_host_name() -> str:
    card = uuid.getnode()
    is_random = card & 1 << 40  # then it differs in each process
    return platform.node() if is_random else f"{card:x}"
