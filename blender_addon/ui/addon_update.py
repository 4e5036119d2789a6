"""The button that installs the farm's newer add-on, and loads it without a restart of Blender."""

import importlib
import sys
import traceback
from functools import partial

import addon_utils
import bpy

from ..core import addon_update
from ..core.farm_client import FarmClient
from .session import PACKAGE, session
from .widgets import close_popups, show_message

RETRY_S = 0.5


def draw(layout, view):
    if view.newer_addon is None:
        return
    if _is_updating():
        layout.label(text="Updating the add-on", icon="SORTTIME")
    else:
        column = layout.column(align=True)
        column.label(text="The farm has a newer add-on", icon="INFO")
        column.operator("flamenco_p2p.update_addon", icon="IMPORT")


def _is_updating():
    """Return whether an update of the add-on is running, or waits to be loaded.

    A successful update needs no reset, as loading the new add-on discards the session object.
    """
    work = session().updating
    return work is not None and work.error is None


class FLAMENCO_P2P_OT_update_addon(bpy.types.Operator):
    """Install the farm's version of this add-on. Your preferences stay, and Blender stays open"""

    bl_idname = "flamenco_p2p.update_addon"
    bl_label = "Update the Add-on"

    @classmethod
    def poll(cls, _context):
        return session().watch.view.newer_addon is not None and not _is_updating()

    def execute(self, _context):
        current = session()
        newer = current.watch.view.newer_addon
        update = partial(addon_update.update, FarmClient(newer.node, current.watch.software))
        close_popups()
        current.updating = current.run_in_background(
            "updates the add-on", update, lambda _: _load_soon(newer.version)
        )
        current.stale = True
        # Timers do not run without a window, so the update is loaded at Blender's next start.
        if bpy.app.background:
            current.updating.wait()
            if current.updating.error is not None:
                self.report({"ERROR"}, str(current.updating.error))
                return {"CANCELLED"}
            addon_update.discard_old()
        return {"FINISHED"}


def _load_soon(version):
    """Schedule the loading of the updated add-on.

    This needs a timer of its own, since the add-on's timer and operators end with the old add-on.
    """
    bpy.app.timers.register(partial(_load, version), persistent=True)


def _load(version):
    current = session()
    if current.submitting or current.starting or current.calls:
        return RETRY_S
    close_popups()
    if _reload():
        addon_update.discard_old()
        show_message(f"The add-on is updated to {version}")
    else:
        addon_update.undo()
        _reload()
        show_message(
            f"The add-on {version} does not work in this Blender; the old one stays", "ERROR"
        )
    # Blender's list of add-ons would otherwise still show the old version.
    if PACKAGE.startswith("bl_ext."):
        bpy.ops.extensions.repo_refresh_all()
    else:
        addon_utils.modules_refresh()
    return None


def _reload():
    """Load the add-on from its folder again; return whether that has worked."""
    # `default_set=True` would delete the add-on's preferences.
    addon_utils.disable(PACKAGE, default_set=False)
    for name in [one for one in sys.modules if f"{one}.".startswith(f"{PACKAGE}.")]:
        del sys.modules[name]
    importlib.invalidate_caches()
    return addon_utils.enable(PACKAGE, handle_error=lambda _: traceback.print_exc()) is not None
