"""Installs and enables the add-on, or removes it. Runs inside Blender, started by `addon`.

    blender -b --python-exit-code 1 --python addon_in_blender.py -- ARCHIVE.zip NAME

NAME is the add-on's module name in Blenders before 4.2; newer ones install it as an extension. With
an empty ARCHIVE the add-on is removed. The script imports nothing of this project and runs in
Blender 3.1 and newer.
"""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

EXTENSION = "flamenco_p2p"
NOT_INSTALLED = "The add-on is not installed"


def main(archive: str, name: str) -> None:
    import bpy

    if archive:
        install(archive, name)
    elif not remove(name):
        print(NOT_INSTALLED)  # noqa: T201 -- `addon` reads it
        return
    bpy.ops.wm.save_userpref()


def remove(name: str) -> bool:
    """Remove the add-on and the extension; return whether either was installed."""
    import bpy

    was_installed = _remove_legacy_addon(name)
    if bpy.app.version < (4, 2, 0):
        return was_installed
    for at, repository in enumerate(bpy.context.preferences.extensions.repos):
        if Path(repository.directory, EXTENSION).is_dir():
            bpy.ops.extensions.package_uninstall(repo_index=at, pkg_id=EXTENSION)
            was_installed = True
    return was_installed


def install(archive: str, name: str) -> None:
    """Install the add-on for this user, replacing another version."""
    import addon_utils
    import bpy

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
        installed = any(one.startswith(f"bl_ext.user_default.{EXTENSION}") for one in addons)
    if not installed:
        raise SystemExit("Blender did not install the add-on")


def _remove_legacy_addon(name: str) -> bool:
    """Remove the add-on, but keep a linked folder; return whether it was installed."""
    import addon_utils

    was_installed = False
    for folder in [Path(path) / name for path in addon_utils.paths()]:
        if folder.is_dir():
            was_installed = True
            addon_utils.disable(name, default_set=True)
            if not folder.is_symlink():
                shutil.rmtree(folder)
    return was_installed


if __name__ == "__main__":
    main(*sys.argv[-2:])
