"""Enable the artist's add-ons that a job has brought along.

They are used where the job's files are, so nothing is installed on this machine.
"""

from __future__ import annotations

import importlib
import json
import platform
import sys
import types
import zipfile
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol import lines
from .addon_failures import diagnose

_ADDONS_FOLDER = "addons"
_SYSTEMS = {"linux": "linux", "darwin": "macosx", "win32": "win"}  # as in the names of wheels


def use_profile(description: str) -> None:
    """Enable the add-ons in the JSON file `description`, except those that are enabled already."""
    path = Path(description)
    for addon in json.loads(path.read_text(encoding="utf-8")).get("addons", ()):
        name = addon["module"]
        if getattr(sys.modules.get(name), "__addon_enabled__", False):
            continue
        try:
            _enable(path.with_name(_ADDONS_FOLDER), name, addon.get("preferences", {}))
        except Exception as error:
            title = addon.get("title") or name
            failure, cause = diagnose(error, name)
            raise RuntimeError(f"{lines.addon_fails(title, failure)}{cause!r}") from error


def _enable(folder: Path, name: str, preferences: dict[str, Any]) -> None:
    """Import and register an add-on with its wheels, and set the artist's preferences for it."""
    _add_to_path(folder, name)
    addon_folder = folder.joinpath(*name.split("."))
    for wheel in sorted(addon_folder.glob("wheels/*.whl")):
        if _fits_this_machine(wheel.stem):
            _add_wheel(wheel)
    module = importlib.import_module(name)
    addons = bpy.context.preferences.addons
    entry = addons.get(name) or addons.new()
    entry.module = name
    if hasattr(module, "register"):
        module.register()
    vars(module).update(__addon_enabled__=True, __addon_persistent__=True)
    for key, value in preferences.items():
        setattr(entry.preferences, key, value)


def _add_to_path(folder: Path, name: str) -> None:
    """Let Python find an add-on. An extension is in the package of its repository."""
    *parents, _ = name.split(".")
    search_paths = sys.path
    for depth in range(1, len(parents) + 1):
        package = ".".join(parents[:depth])
        module = sys.modules.setdefault(package, types.ModuleType(package))
        search_paths = vars(module).setdefault("__path__", [])
    parent_folder = str(folder.joinpath(*parents))
    if parent_folder not in search_paths:
        search_paths.insert(0, parent_folder)


def _fits_this_machine(wheel: str) -> bool:
    """Return whether a wheel, by its name, is for this machine and its Python."""
    *_, python, abi, system = wheel.split("-")
    version = f"cp{sys.version_info[0]}{sys.version_info[1]}"
    if system == "any":
        return True
    machine = platform.machine().lower()
    is_for_python = version in python or abi in ("abi3", "none")
    is_for_machine = machine in system.lower() or system.endswith("universal2")
    return is_for_python and is_for_machine and _SYSTEMS.get(sys.platform, "?") in system


def _add_wheel(wheel: Path) -> None:
    """Unpack a wheel until Blender ends: a library in it cannot be loaded from an archive."""
    target = Path(bpy.app.tempdir, wheel.stem)
    if not target.exists():
        with zipfile.ZipFile(wheel) as archive:
            archive.extractall(target)
    sys.path.append(str(target))
