"""The user interface of the add-on: everything that uses `bpy`.

Operators and panels read Blender's data only on the main thread, and never wait for the network or
a disk. `session` keeps the connection to the farm and the work in threads; `timer` brings their
results to the screen. The docstrings of operators and menus are their tooltips.
"""

from contextlib import ExitStack, contextmanager

import bpy
from bpy.props import PointerProperty, StringProperty

from . import (
    addon_update,
    checks,
    combinations,
    farm,
    frame_choices,
    job_settings,
    jobs,
    many_files,
    network_obstacle,
    new_version,
    own_node,
    panels,
    problem_report,
    render_image,
    saved_file,
    scene_properties,
    session,
    shown_frames,
    submitting,
    timer,
    variant_list,
    versions,
    when_done,
    widgets,
)
from .scene_properties import FlamencoP2PConditions, FlamencoP2PScene

_undo = ExitStack()


def register():
    """Register the whole add-on with Blender, or nothing if a step fails.

    A failed update must leave nothing behind, so that the previous version can be loaded again.
    """
    try:
        _register()
    except Exception:
        unregister()
        raise


def _register():
    _undo.enter_context(session.running())
    _undo.enter_context(widgets.icons())
    _register_classes(widgets, farm, scene_properties, checks, saved_file, frame_choices)
    _register_classes(variant_list, combinations, many_files, own_node, network_obstacle)
    _register_classes(addon_update, problem_report)
    _register_classes(jobs, versions, shown_frames, submitting, render_image, when_done, panels)
    _undo.enter_context(_properties())
    _undo.enter_context(combinations.properties())
    _register_callbacks()
    # The properties for a job type's settings are registered later, once a type is chosen.
    _undo.callback(job_settings.unregister_properties)
    _undo.callback(render_image.stop_following)
    if (stored := session.preferences()) is not None:
        farm.apply_address(stored, None)
    _undo.enter_context(timer.running())


def unregister():
    """Remove all that `register` has added. The values of properties stay in the .blend files."""
    _undo.close()


def _register_classes(*modules):
    """Register the modules' classes whose names have the add-on's prefix, in definition order."""
    for module in modules:
        for name, cls in vars(module).items():
            if name.startswith(("FLAMENCO_P2P_", "FlamencoP2P")):
                bpy.utils.register_class(cls)
                _undo.callback(bpy.utils.unregister_class, cls)


@contextmanager
def _properties():
    bpy.types.Scene.flamenco_p2p = PointerProperty(type=FlamencoP2PScene)
    bpy.types.Scene.flamenco_p2p_conditions = PointerProperty(type=FlamencoP2PConditions)
    # Scripts read the id of the last submitted job from this property.
    bpy.types.WindowManager.flamenco_p2p_job = StringProperty(
        name="Newest Job", description="ID of the last submitted job"
    )
    # The status bar is not an area that can be tagged for a redraw. But Blender redraws it whenever
    # a property with an `update` function changes.
    bpy.types.WindowManager.flamenco_p2p_progress = StringProperty(
        options={"HIDDEN", "SKIP_SAVE"}, update=lambda _manager, _context: None
    )
    yield
    del bpy.types.Scene.flamenco_p2p, bpy.types.Scene.flamenco_p2p_conditions
    del bpy.types.WindowManager.flamenco_p2p_job, bpy.types.WindowManager.flamenco_p2p_progress


def _register_callbacks():
    on = bpy.app.handlers
    for place, function in (
        (on.load_post, checks.forget_findings),
        (on.load_post, saved_file.mark_changed),
        (on.save_post, saved_file.mark_changed),
        (on.load_post, variant_list.remember_names),
        (on.save_pre, variant_list.store_names),
        (on.load_post, combinations.keep_old_folders),
        (on.save_pre, combinations.store_folders),
        ([] if bpy.app.background else on.depsgraph_update_post, new_version.note_edit),
        # Blender has the context menu of buttons only since version 3.3.
        (getattr(bpy.types, "UI_MT_button_context_menu", []), variant_list.draw_in_context_menu),
        (bpy.types.TOPBAR_MT_render, panels.draw_in_menu),
        (bpy.types.STATUSBAR_HT_header, panels.draw_in_status_bar),
    ):
        place.append(function)
        _undo.callback(place.remove, function)
