"""Installs an older add-on and updates it: `blender -b --python THIS -- KIND ZIP SEEN`."""

import importlib
import json
import sys
from pathlib import Path

import addon_utils
import bpy

KIND, ARCHIVE, SEEN = sys.argv[-3:]
PACKAGE = "flamenco_p2p_addon" if KIND == "legacy" else "bl_ext.user_default.flamenco_p2p"


def module(name):
    return importlib.import_module(f"{PACKAGE}.{name}")


def install():
    if KIND == "legacy":
        bpy.ops.preferences.addon_install(filepath=ARCHIVE)
        bpy.ops.preferences.addon_enable(module=PACKAGE)
    else:
        bpy.ops.extensions.package_install_files(
            filepath=ARCHIVE, repo="user_default", enable_on_install=True
        )
    module("ui.session").preferences().copied_addons = "mine"


def load():
    """Do what the timers do in a window."""
    module("ui.session").session().calls.clear()
    module("ui.addon_update")._load("new")


def state():
    module("ui.session").session().watch.refresh()
    (listed,) = (one for one in addon_utils.modules(refresh=False) if one.__name__ == PACKAGE)
    folder = module("core.addon_update").FOLDER
    in_status_bar = bpy.types.STATUSBAR_HT_header.draw._draw_funcs
    return {
        "buttons in the status bar": sum(PACKAGE in one.__module__ for one in in_status_bar),
        "runs": module("core").VERSION,
        "listed": ".".join(map(str, addon_utils.module_bl_info(listed)["version"])),
        "offered": bpy.ops.flamenco_p2p.update_addon.poll(),
        "preference": module("ui.session").preferences().copied_addons,
        "farm": module("core.find_node").origin()["url"],
        "carried": module("core.own_program").carried().read_text(),
        "beside it": [one.name for one in folder.parent.glob("*flamenco*") if one != folder],
    }


install()
state()
updates = module("core.addon_update")
mismatch = module("ui.session").session().watch.view.mismatch
updates.update(module("core.farm_client").FarmClient(mismatch.node))
with (updates.FOLDER / "ui" / "__init__.py").open("a") as code:
    code.write("timer.running = None\n")  # it fails in the last step of `register`
load()
seen = {"after a broken one": state()}
bpy.ops.flamenco_p2p.update_addon()
load()
Path(SEEN).write_text(json.dumps(seen | {"after the click": state()}), encoding="utf-8")
