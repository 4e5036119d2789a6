"""The settings of the chosen job type as Blender properties of every scene.

Values are stored in the .blend by key, so they are kept when the job type changes, and shared by
all types with such a setting.

A setting may have two more properties: `autoeval_KEY`, whether it follows the scene, and
`shown_KEY`, the resulting value. Expressions may do anything, so they never run while Blender
draws: the panel shows their last values.
"""

import os
from pathlib import Path
from zlib import crc32

import bpy
from bpy import props

from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE, default_output_root
from flamenco_p2p.in_blender.submission.scene_output import NODE_FOLDERS, BadOutputPath, output_of
from flamenco_p2p.in_blender.submission.setting_values import evaluate_all, names_for

from ..core.errors import FarmError
from ..core.frames import frames_of
from ..core.growing_image import IMAGE_JOB_TYPE
from .session import session

NAME = "flamenco_p2p_settings"
LINK = "autoeval_"
SHOWN = "shown_"
FRAMES, OUTPUT_ROOT, OUTPUT_PATH = "frames", "render_output_root", "render_output_path"
VIDEO_FOLDER = "video_folder"
PATH_PARTS = "add_path_components"
# These keys and `SKIPS` name texts in `_shown` that are not settings. The slash keeps them apart
# from the keys of settings.
OUTPUT, STILLS, DISTANT_PASSES = (
    "/output",
    "/stills",
    "/distant passes",
)
SKIPS = "/skips"  # The text with this key is not empty if existing frames are skipped.
SHARE_OF_LABELS = 0.4  # Blender's own panels give labels this share of a row's width.
_SUBTYPES = {
    "file_path": "FILE_PATH",
    "dir_path": "DIR_PATH",
    "file_name": "FILE_NAME",
    "hashed_file_path": "FILE_PATH",
}
_PATHS = ("file_path", "dir_path", "hashed_file_path")
_NUMBERS = {"int32": (props.IntProperty, int), "float": (props.FloatProperty, float)}
_LIMITS = ("min", "max", "soft_min", "soft_max")
_WHOLE_NUMBERS = ("step", "precision")  # A float property takes these arguments as integers.

_registered_class = None
_type = None  # This is the job type whose settings are registered.
# For each scene name, this has the texts that the panel shows, by setting.
_shown: dict[str, dict[str, str]] = {}
_errors: dict[str, dict[str, str]] = {}
stale = True


def apply_job_type(scene):
    """Register the settings of a scene's job type as properties, and return the type or None.

    Call this only after a click, in a script, or while no settings are registered. Blender crashes
    if a property is removed while the artist is editing it.
    """
    wanted = session().watch.view.job_type(scene.flamenco_p2p.job_type)
    if wanted is None:
        return None
    if wanted != _type:
        _register_properties(wanted)
        _fill_from_scene(scene, wanted)
        mark_stale()
    return wanted


def choices(scene):
    """Return the values that the artist may change after a submission was refused.

    They cover the frames and their output. If they differ later, the refusal is out of date.
    """
    render, chosen = scene.render, scene.flamenco_p2p
    job_type = current_job_type(scene)
    return (
        (bpy.data.filepath, scene.name, scene.frame_start, scene.frame_end, scene.frame_step),
        (render.filepath, render.use_overwrite, render.image_settings.file_format),
        (chosen.output, chosen.job_type, chosen.job_name, chosen.worker_tag),
        job_type and chosen_values(scene, job_type),
    )


def current_job_type(scene):
    """Return the scene's job type if its settings are the registered ones, else None."""
    return _type if _type is not None and _type.name == scene.flamenco_p2p.job_type else None


def chosen_values(scene, job_type):
    """Return the values that the artist has chosen, without those that follow the scene."""
    group = getattr(scene, NAME)
    chosen = {
        one.key: getattr(group, one.key)
        for one in job_type.settings
        if one.shown and one.editable and not (one.linkable and getattr(group, LINK + one.key))
    }
    if scene.flamenco_p2p.output == "SCENE" and has_scene_output(job_type):
        chosen.pop(OUTPUT_ROOT, None)  # The output root only applies to jobs that get a new folder.
    return chosen


def _register_properties(job_type):
    """Register a job type's settings as properties; without limits, if Blender rejects them."""
    global _registered_class, _type
    unregister_properties()
    for limited in (True, False):
        members = {"__annotations__": _properties(job_type, limited=limited)}
        group = type("FlamencoP2PSettings", (bpy.types.PropertyGroup,), members)
        try:
            bpy.utils.register_class(group)
        except ValueError:
            if not limited:
                raise
            continue  # Blender has rejected the limits, so try again without them.
        break
    setattr(bpy.types.Scene, NAME, props.PointerProperty(type=group))
    _registered_class, _type = group, job_type


def _properties(job_type, *, limited):
    properties = {}
    for setting in job_type.settings:
        if not setting.shown:
            continue
        if setting.editable:
            properties[setting.key] = _property(setting, limited=limited)
        if setting.linkable:
            properties[LINK + setting.key] = props.BoolProperty(
                name=f"{setting.label}: {setting.link_description or 'from the scene'}",
                description="Follow the scene, or enter a value",
                default=True,
                update=mark_stale,
                options=set(),
            )
        if setting.linkable or not setting.editable:
            properties[SHOWN + setting.key] = props.StringProperty(
                name=setting.label,
                description=setting.link_description or setting.description,
                get=_shown_getter(setting.key),
                options=set(),
            )
    return properties


def _fill_from_scene(scene, job_type):
    """Initialize unset settings with the values of their expressions."""
    group = getattr(scene, NAME)
    empty = [
        one.key
        for one in job_type.settings
        if one.shown and one.editable and one.expression and not one.linkable and not one.default
        if not group.is_property_set(one.key)
    ]
    if empty:
        # The scene's own output root may be invalid, so the default is used.
        given = {OUTPUT_ROOT: default_output_root(bpy.data.filepath)}
        found, _ = evaluate_settings(scene, job_type, given)
        for key in empty:
            if key in found:
                setattr(group, key, found[key])


def _property(setting, *, limited):
    arguments = {
        "name": setting.label,
        "description": setting.description,
        "options": set(),
        "update": mark_stale,
    }
    if setting.choices:
        # Blender stores an item's number in the .blend, so the number is derived from the text and
        # never changes.
        items = [(one, one, "", crc32(one.encode()) >> 1) for one in setting.choices]
        if setting.default in setting.choices:
            arguments["default"] = setting.default
        return props.EnumProperty(items=items, **arguments)
    if setting.kind in _NUMBERS:
        make, number = _NUMBERS[setting.kind]
        limits = setting.limits if limited else {}
        limits_given = {name: number(limits[name]) for name in _LIMITS if name in limits}
        if setting.kind == "float":
            limits_given |= {name: int(limits[name]) for name in _WHOLE_NUMBERS if name in limits}
        return make(default=number(setting.default or 0), **limits_given, **arguments)
    if subtype := _SUBTYPES.get(setting.subtype):
        arguments["subtype"] = subtype
    default = setting.default
    if setting.kind == "string":
        return props.StringProperty(default="" if default is None else str(default), **arguments)
    return props.BoolProperty(default=bool(default), **arguments)


# Blender checks the number of a getter's parameters, so the key is passed in a closure.
def _shown_getter(key):
    return lambda group: shown_value(group.id_data, key)


def unregister_properties():
    global _registered_class, _type
    if _registered_class is not None:
        delattr(bpy.types.Scene, NAME)
        bpy.utils.unregister_class(_registered_class)
    _registered_class = _type = None


def has_scene_output(job_type):
    """Return whether jobs of this type can save their frames where Blender would."""
    # A job for a single image gets its own folder, or it would replace a frame of the animation.
    has_own_folder = job_type.name in (IMAGE_JOB_TYPE, SCRIPT_JOB_TYPE)
    path = None if has_own_folder else job_type.setting(OUTPUT_PATH)
    return path is not None and not path.editable and job_type.setting(FRAMES) is not None


def scene_output(scene, job_type, given, **more):
    """Return where Blender would save the frames; None if the job gets a folder of its own.

    `given` has the values that the artist has chosen for the job's settings. Raises `FarmError`.
    """
    is_chosen = scene.flamenco_p2p.output == "SCENE" and has_scene_output(job_type)
    if not is_chosen or given.get(OUTPUT_ROOT) or given.get(OUTPUT_PATH):
        return None
    frames = frames_of(str(given.get(FRAMES, ""))) if scene.render.is_movie_format else ()
    with_nodes = job_type.setting(NODE_FOLDERS) is not None
    try:
        return output_of(bpy, scene, with_nodes=with_nodes, frames=frames, **more)
    except BadOutputPath as error:
        raise FarmError(*error.args) from None


class Context:
    """Stands in for `bpy.context` in the expressions of settings, but has the given scene."""

    def __init__(self, scene):
        self.scene = scene
        shown = getattr(bpy.context.view_layer, "name", "")
        self.view_layer = scene.view_layers.get(shown, scene.view_layers[0])

    def __getattr__(self, name):
        return getattr(bpy.context, name)


def file_name():
    return Path(bpy.data.filepath).stem or "untitled"


def evaluate_settings(scene, job_type, given, job_name=""):
    """Return the values of all settings, and an error message for each setting without a value.

    Expressions see `job_name` as the job's name. It defaults to the name in the scene's options.
    """
    blendfile = bpy.data.filepath
    given = dict(given)
    if job_type.setting("blendfile") is not None:
        given["blendfile"] = blendfile
    if (output := scene_output(scene, job_type, given)) is not None:
        given |= {key: one for key, one in output.settings.items() if job_type.setting(key)}
    elif job_type.setting(OUTPUT_ROOT) is not None and not given.get(OUTPUT_ROOT):
        given[OUTPUT_ROOT] = default_output_root(blendfile)
    for setting in job_type.settings:
        if setting.subtype in _PATHS and str(given.get(setting.key, "")).startswith("//"):
            given[setting.key] = bpy.path.abspath(given[setting.key])
    names = names_for(bpy, blendfile, job_name or scene.flamenco_p2p.job_name)
    names["C"] = Context(scene)
    return evaluate_all([one.raw for one in job_type.settings], given, names)


def update_shown(scene):
    """Evaluate the settings for display in the panel, and return whether any text has changed."""
    global stale
    if (job_type := current_job_type(scene)) is None:
        return False
    stale, given = False, chosen_values(scene, job_type)
    root = bpy.path.abspath(given.get(OUTPUT_ROOT) or default_output_root(bpy.data.filepath))
    try:
        output = scene_output(scene, job_type, given, patience_s=0.5)
    except FarmError:  # The path may be half typed. A submission reports the error if it remains.
        output, given = None, given | {OUTPUT_PATH: scene.render.filepath}
    found, errors = evaluate_settings(scene, job_type, given)
    texts = {key: str(value) for key, value in found.items()}
    # A new folder's name is not known yet, so only the place where it will be is shown.
    new_folder = texts.get(OUTPUT_PATH, "").partition("{timestamp}")[0]
    texts[OUTPUT] = new_folder if output is None else output.shown_path
    texts[STILLS] = f"{Path(root, scene.flamenco_p2p.job_name)}{os.sep}" * bool(bpy.data.filepath)
    if not bpy.data.filepath and (output is None or scene.render.filepath.startswith("//")):
        texts[OUTPUT] = ""  # The output path depends on where the file will be saved.
    texts[SKIPS] = "" if output is None or output.overwrite else "yes"
    places = {} if output is None else output.node_folders
    texts[DISTANT_PASSES] = ", ".join(named for named, place in places.items() if not place)
    if (texts, errors) == (_shown.get(scene.name), _errors.get(scene.name)):
        return False
    _shown[scene.name], _errors[scene.name] = texts, errors
    return True


def are_known(scene):
    """Return whether the panel's texts for a scene's settings are evaluated and up to date."""
    return scene.name in _shown and not stale


def shown_value(scene, key):
    return _shown.get(scene.name, {}).get(key, "")


def mark_stale(_properties=None, _context=None):
    global stale
    stale = True


def has_frames(scene):
    """Return whether the artist chooses the job's frames."""
    job_type, group = current_job_type(scene), getattr(scene, NAME, None)
    if job_type is None or not hasattr(group, FRAMES):
        return False
    return job_type.name != SCRIPT_JOB_TYPE or (group.for_each == "frame" and not group.item_list)


def draw(layout, scene):
    """Draw the job type's settings. Settings for a new folder appear only if the job gets one."""
    job_type = current_job_type(scene)
    if job_type is None:
        return
    # The farm's job type has changed since its settings were registered.
    if session().watch.view.job_type(job_type.name) not in (None, job_type):
        layout.operator("flamenco_p2p.refresh", text="Update the Settings", icon="FILE_REFRESH")
    group = getattr(scene, NAME)
    has_choice = has_scene_output(job_type)
    # The setting for frames is hidden here, as the main panel has a field for it.
    hidden = {FRAMES} if hasattr(group, FRAMES) else set()
    if has_choice or job_type.name in (IMAGE_JOB_TYPE, SCRIPT_JOB_TYPE):
        hidden |= {OUTPUT_PATH}
    if has_choice and scene.flamenco_p2p.output == "SCENE":
        hidden |= {OUTPUT_ROOT, PATH_PARTS}
    for setting in job_type.settings:
        if setting.shown and setting.key not in hidden:
            _draw_setting(layout, scene, group, setting)


def _draw_setting(layout, scene, group, setting):
    key = setting.key
    if key == "script_text" and _type.name == SCRIPT_JOB_TYPE:
        layout.prop_search(group, key, bpy.data, "texts")
        return
    linked = setting.linkable and getattr(group, LINK + key)
    can_edit = setting.editable and not linked
    if can_edit and not setting.linkable:
        layout.prop(group, key)
        return
    row = value_row(layout, setting.label)
    if can_edit:
        row.prop(group, key, text="")
    else:
        shown = row.row(align=True)
        shown.enabled = False
        shown.prop(group, SHOWN + key, text="")
    if setting.linkable:
        row.prop(group, LINK + key, text="", icon="LINKED" if linked else "UNLINKED")
    if error := _errors.get(scene.name, {}).get(key):
        wrong = value_row(layout, "")
        wrong.alert = True
        wrong.label(text=error, icon="ERROR")


def value_row(layout, label):
    """Return a row for a value and its buttons, aligned with Blender's values."""
    split = layout.split(factor=SHARE_OF_LABELS)
    left = split.row()
    left.alignment = "RIGHT"
    left.label(text=label)
    row = split.row(align=True)
    row.use_property_split = False
    return row
