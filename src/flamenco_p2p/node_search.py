"""The system's id of this machine, and the name of its data folder.

Blender's add-on contains this file, so it only uses the standard library of Python 3.10.
"""

from __future__ import annotations

import hashlib
import platform
import sys
import uuid
from pathlib import Path


def machine_id() -> str:
    """Return the system's id of this machine; "" if it has no permanent one."""
    if sys.platform == "win32":
        import winreg

        where = r"SOFTWARE\Microsoft\Cryptography"
        try:
            with winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, where) as key:
                return str(winreg.QueryValueEx(key, "MachineGuid")[0])
        except OSError:
            return ""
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
