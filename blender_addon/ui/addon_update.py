"""The button that installs the farm's add-on, and loads it without a restart of Blender."""

import importlib
import sys
import traceback
from functools import partial

import addon_utils
import bpy

from ..core import addon_update
from ..core.farm_client import FarmClient
from . import own_node
from .session import PACKAGE, session
from .widgets import close_popups, draw_button, draw_text, show_message

RETRY_S = 0.5
UPDATE = "flamenco_p2p.update_addon"


def draw(layout, width, view):
    """Draw that the node has another version, and the buttons that bring both to the same one."""
    if _is_updating():
        layout.label(text="Updating the add-on", icon="SORTTIME")
        return
    draw_text(layout, width, view.problem, "ERROR", f"{view.problem} {view.remedy}")
    if view.mismatch.is_node_newer:
        draw_button(layout, UPDATE, "Update the Add-on", "IMPORT")
        return
    if not (view.mismatch.node.is_here and view.setup.is_outdated):
        draw_text(layout, width, view.remedy, "BLANK1")
        draw_button(layout, "flamenco_p2p.open_page", "Open the Farm's Page", "URL")
    own_node.draw(layout, width, view)
    # The farm may have gone back to its version on purpose.
    draw_button(layout, UPDATE, "Use the Farm's Older Add-on", "LOOP_BACK")


def _is_updating():
    """Return whether an update of the add-on is running, or waits to be loaded.

    A successful update needs no reset, as loading the new add-on discards the session object.
    """
    work = session().updating
    return work is not None and work.error is None


class FLAMENCO_P2P_OT_update_addon(bpy.types.Operator):
    """Install the farm's version of this add-on. Your preferences stay, and Blender stays open"""

    bl_idname = UPDATE
    bl_label = "Update the Add-on"

    @classmethod
    def poll(cls, _context):
        return session().watch.view.mismatch is not None and not _is_updating()

    def execute(self, _context):
        current = session()
        mismatch = current.watch.view.mismatch
        update = partial(addon_update.update, FarmClient(mismatch.node))
        close_popups()
        current.updating = current.run_in_background(
            "updates the add-on", update, lambda _: _load_soon(mismatch.version)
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
