"""Install and enable the add-on for this user, or remove it; in Blender 3.1 and newer."""

from __future__ import annotations

import shutil
from pathlib import Path

import addon_utils
import bpy

from ..common.protocol import lines
from .console import print_lines

_EXTENSION = "flamenco_p2p"


def change_addon(archive: str, name: str) -> None:
    """Install the add-on from an archive, or remove it if `archive` is empty.

    `name` is the add-on's module before Blender 4.2, where it is not an extension.
    """
    if archive:
        _install(archive, name)
    elif not _remove(name):
        print_lines(lines.ADDON_NOT_INSTALLED)
        return
    bpy.ops.wm.save_userpref()


def _remove(name: str) -> bool:
    """Remove the add-on and the extension; return whether either was installed."""
    was_installed = _remove_legacy_addon(name)
    if bpy.app.version < (4, 2, 0):
        return was_installed
    for index, repository in enumerate(bpy.context.preferences.extensions.repos):
        if Path(repository.directory, _EXTENSION).is_dir():
            bpy.ops.extensions.package_uninstall(repo_index=index, pkg_id=_EXTENSION)
            was_installed = True
    return was_installed


def _install(archive: str, name: str) -> None:
    """Install the add-on for this user, replacing another version."""
    if bpy.app.version < (4, 2, 0):
        addon_utils.disable(name, default_set=True)
        bpy.ops.preferences.addon_install(filepath=archive, overwrite=True)
        bpy.ops.preferences.addon_enable(module=name)
        installed = addon_utils.check(name)[1]
    else:
        _remove_legacy_addon(name)
        bpy.ops.extensions.package_install_files(
            filepath=archive, repo="user_default", enable_on_install=True, overwrite=True
        )
        addons = bpy.context.preferences.addons.keys()
        installed = any(module.startswith(f"bl_ext.user_default.{_EXTENSION}") for module in addons)
    if not installed:
        raise SystemExit("Blender did not install the add-on")


def _remove_legacy_addon(name: str) -> bool:
    """Remove the add-on, but keep a linked folder; return whether it was installed."""
    was_installed = False
    for folder in [Path(path) / name for path in addon_utils.paths()]:
        if folder.is_dir():
            was_installed = True
            addon_utils.disable(name, default_set=True)
            if not folder.is_symlink():
                # As Blender's own operator does, which fails without a window.
                shutil.rmtree(folder)  # noqa: TID251
    return was_installed
