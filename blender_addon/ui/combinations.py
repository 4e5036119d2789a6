"""Lets the artist tick scenes, cameras, view layers and variants; each combination gets a job."""

import json
import math
import re
import time
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import datetime

import bpy
from bpy.props import BoolProperty, EnumProperty, PointerProperty, StringProperty

from flamenco_p2p.common.jobs import variants
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE, SCRIPT_JOB_TYPE
from flamenco_p2p.common.jobs.stored_variants import BadChoice
from flamenco_p2p.in_blender.submission.contents import read_contents

from ..core.errors import FarmError
from ..core.formatting import counted
from ..core.growing_image import IMAGE_JOB_TYPE
from ..core.sets import request_for_combination
from . import variant_list
from .checks import check_camera
from .job_settings import OUTPUT_PATH
from .property_paths import describe, find, indexed, is_in_data, is_path
from .session import session
from .widgets import draw_button, draw_text

# A job's settings depend on these properties of a scene, which set frames, formats and file names.
_IN_SETTINGS = re.compile(
    r"(bpy\.context\.)?(scene\.)?(frame_|view_settings|compositor_effects|render\.(fps|filepath"
    r"|views|image_settings|ffmpeg|save_output|use_(overwrite|file_extension|multiview|compositing"
    r"|stamp_filename)))"
)


KINDS = (
    ("STILL", "Stills", "The current frame of each combination"),
    ("ANIMATION", "Animations", "All frames of each combination"),
)
# The render button reuses its number of jobs for this many times as long as counting them took.
SLOWNESS_FACTOR = 50

# For each scene name, this has the time until which its count of jobs is reused, and the count.
_counted = {}


def _animate_drafts(self, _context):
    if self.draft:
        self.kind = "ANIMATION"


class FlamencoP2PSet(bpy.types.PropertyGroup):
    unticked_variants: StringProperty(default="[]")  # This is a JSON list of the variants' names.
    draft: BoolProperty(
        name="Draft",
        description="Render with a quick engine, at half the size, with frame numbers. "
        "Animations also get a video",
        update=_animate_drafts,
        options=set(),
    )
    kind: EnumProperty(name="Render", items=KINDS, options=set())
    one_folder: BoolProperty(
        name="One Folder",
        description="Save all stills in one folder, named by camera and variant",
        default=True,
        options=set(),
    )


def _settle_folders(*, one_folder):
    for scene in bpy.data.scenes:
        chosen = scene.flamenco_p2p_set
        with suppress(FarmError):
            if not (scene.library or chosen.is_property_set("one_folder")) and count(scene):
                chosen.one_folder = one_folder


@bpy.app.handlers.persistent
def keep_old_folders(*_):
    """Turn *One Folder* off in files that were saved before this option existed.

    This keeps their earlier behaviour, in which each still of a set gets its own folder.
    """
    _settle_folders(one_folder=False)


@bpy.app.handlers.persistent
def store_folders(*_):
    _settle_folders(one_folder=True)


@contextmanager
def properties():
    kinds = (bpy.types.Scene, bpy.types.Object, bpy.types.ViewLayer)
    bpy.types.Scene.flamenco_p2p_set = PointerProperty(type=FlamencoP2PSet)
    # A tick is stored on the ticked thing itself, so that it survives a renaming.
    for kind in kinds:
        kind.flamenco_p2p_ticked = BoolProperty(
            name="Render on the Farm",
            description="Combine this with everything else that is ticked, each in its own job",
            update=lambda _owner, _context: _counted.clear(),
            options={"LIBRARY_EDITABLE"},
            override={"LIBRARY_OVERRIDABLE"},
        )
    yield
    del bpy.types.Scene.flamenco_p2p_set
    for kind in kinds:
        del kind.flamenco_p2p_ticked


def _cameras(scene):
    cameras = {one.name: one for one in scene.objects if one.type == "CAMERA"}
    return [cameras[name] for name in sorted(cameras)]


def _ticked(things):
    return [one for one in things if one.flamenco_p2p_ticked]


def _choices(shown):
    """Yield each scene to render, with a dictionary of the names that are ticked for it.

    The dictionary's keys are "scene", "camera", "view_layer" and "variant".
    """
    off = variant_list.unticked(shown) | {variants.DRAFT}
    names = [name for name in variant_list.read(shown) if name not in off]
    for scene in _ticked(bpy.data.scenes) or [shown]:
        axes = {"scene": [scene], "camera": _cameras(scene), "view_layer": scene.view_layers}
        each = {axis: [one.name for one in _ticked(things)] for axis, things in axes.items()}
        yield scene, {axis: some for axis, some in (each | {"variant": names}).items() if some}


def count(shown):
    """Return how many jobs the ticks combine into; 0 if nothing is ticked. Raises `FarmError`."""
    draft = shown.flamenco_p2p_set.draft
    number = sum(math.prod(map(len, each.values())) for _, each in _choices(shown) if each or draft)
    variants.check_count(number, FarmError)
    return number


@indexed()
def requests(shown, plain, request_for):
    """Return a job request for each ticked combination, and a warning or "".

    `plain` is the request for the shown scene without combinations. `request_for(scene, name)`
    returns such a request for another scene. Raises `FarmError`.
    """
    if not count(shown):
        raise FarmError("Nothing is ticked.", "Tick cameras, scenes, view layers or variants.")
    if "scene" not in plain.settings and _ticked(bpy.data.scenes):
        raise FarmError("This job type cannot choose a scene.", "Untick the scenes.")
    if plain.settings.get("cameras"):
        raise FarmError("The options list cameras.", "Clear them, and tick the cameras instead.")
    variant_list.store_names()
    contents, draft = read_contents(bpy), shown.flamenco_p2p_set.draft
    choices = dict(_choices(shown))
    try:
        found = [
            (scene, one)
            for scene, each in choices.items()
            for one in variants.combinations(contents | {"scene": scene.name}, each, draft=draft)
        ]
    except BadChoice as error:
        raise FarmError(*error.args) from None
    folders = variants.distinct_folders([one.folder for _, one in found])
    name, evaluated, made = plain.name, {}, []
    now = datetime.now()  # noqa: DTZ005, TID251 -- folders have local times
    for (scene, one), folder in zip(found, folders, strict=True):
        in_paths = variants.folder_name(name) + (
            "" if OUTPUT_PATH in plain.settings else f"_{folder}"
        )
        try:
            _check_scene(scene, one.overrides)
            _check_names(scene, one.overrides)
            values = _read_by_settings(scene, one.overrides)
            if (key := (scene, in_paths, str(values))) not in evaluated:
                with _changed_copy(scene, values) as source:
                    evaluated[key] = request_for(source, in_paths)
        except FarmError as error:
            raise FarmError(f"{one.job_name(name)}: {error.problem}", error.remedy) from None
        # The request may be read from a copy of the scene, which has lost the name of its library.
        library = {"scene_library": scene.library.name} if scene.library else {}
        placed = replace(one, folder=folder, settings=one.settings | library, submitted=now)
        request = request_for_combination(evaluated[key], name, placed)
        recipe = {**request.recipe, "each": choices[scene], "draft": draft, "contents": contents}
        made.append(replace(request, recipe=recipe, gpu=_uses_gpu(scene, one.overrides)))
    return made, max(one.warning for _, one in found)


def _check_scene(scene, overrides):
    if not scene.users:  # A scene has no users after `scene.copy()` in a script, for instance.
        raise FarmError("Blender does not save this scene.", "Give it a Fake User.")
    for finding in check_camera(scene, overrides):
        raise FarmError(f"{finding.sentence}.")


def _check_names(scene, overrides):
    """Raise `FarmError` if overrides name something that does not exist."""
    # If an override replaces a data-block, such as the camera, later paths through that block lead
    # to other data in the job than here. Such paths are not checked.
    replaced = ()
    for path, value in overrides.items():
        if path == "camera":
            find(f"scene.objects[{value!r}]", scene)
        elif path == "world" and not is_in_data(value):
            find(f"worlds[{value!r}]", scene)
        elif path == "view_layers":
            for layer in str(value).split(","):
                find(f"view_layers[{layer.strip()!r}]", scene)
        elif not path.removeprefix("scene.").startswith(replaced):
            describe(path, value, scene)
        if is_in_data(value) or path in ("camera", "world"):
            replaced += (path.removeprefix("scene.") + ".",)


def _read_by_settings(scene, overrides):
    values = {
        path: v for path, v in overrides.items() if is_path(path) and _IN_SETTINGS.match(path)
    }
    if "camera" in overrides and "{camera_name" in scene.render.filepath:
        values["scene.camera"] = scene.objects[overrides["camera"]]
    return values


@contextmanager
def _changed_copy(scene, values):
    """Provide a temporary copy of a scene with some values changed, or the scene if none differs.

    Changing the scene itself and restoring the values would not do, as some properties change
    others.
    """
    if all(find(path, scene).value == value for path, value in values.items()):
        yield scene
        return
    name, copy = scene.name, scene.copy()
    try:
        if not scene.library:
            scene.name, copy.name = "Being submitted", name
        if "scene.camera" in values:
            copy.timeline_markers.clear()
        for path, value in values.items():
            found = find(path, copy)
            try:
                setattr(found.owner, found.name, value)
            except (AttributeError, TypeError, ValueError):
                remedy = "Add the values that it depends on to the variant first."
                raise FarmError(f"{path} cannot be “{value}”.", remedy) from None
        yield copy
    finally:
        bpy.data.scenes.remove(copy)
        if not scene.library:
            scene.name = name


def _uses_gpu(scene, overrides):
    engine = overrides.get("engine", overrides.get("render.engine", scene.render.engine))
    if str(engine).upper() != "CYCLES":
        return False
    device = overrides.get("device", overrides.get("cycles.device", scene.cycles.device))
    return str(device).upper() == "GPU"


def button(scene):
    """Return the text, icon and arguments of the button that renders the ticked combinations.

    The result is None if the ticks give no jobs.
    """
    if (began_s := time.monotonic()) >= _counted.get(scene.name, (0,))[0]:
        try:
            number = count(scene)  # Counting visits all objects of the scene, so it is cached.
        except FarmError:  # The Variants panel shows this error.
            number = 0
        _counted[scene.name] = began_s + SLOWNESS_FACTOR * (time.monotonic() - began_s), number
    chosen, job_type = scene.flamenco_p2p_set, scene.flamenco_p2p.job_type
    if not (number := _counted[scene.name][1]):
        return None
    if job_type == SCRIPT_JOB_TYPE:
        return f"Run the Script in {counted(number, 'Job')}", "SCRIPT", {"combinations": True}
    if chosen.kind == "STILL":
        settings = json.dumps({variants.ONE_FOLDER: True} if chosen.one_folder else {})
        arguments = {"job_type": IMAGE_JOB_TYPE, "settings": settings}
    else:
        is_image = job_type in (IMAGE_JOB_TYPE, "single-image-render")
        arguments = {"job_type": DEFAULT_JOB_TYPE if is_image else job_type}
    text = f"Render {counted(number, 'Draft ' * chosen.draft + chosen.kind.title())}"
    return text, f"RENDER_{chosen.kind}", arguments | {"combinations": True}


def asked_for(scene):
    """Return the arguments for a button that submits again after a problem.

    They are those of the refused submission, or else those of the ticked combinations.
    """
    if session().submission_error is not None:
        return session().submitted_with
    return of_set[2] if (of_set := button(scene)) else {}


@indexed()
def draw(layout, width, scene):
    chosen = scene.flamenco_p2p_set
    try:
        count(scene)
    except FarmError as error:
        draw_text(layout, width, str(error), "ERROR")
    if scene.flamenco_p2p.job_type != SCRIPT_JOB_TYPE:
        layout.row().prop(chosen, "kind", expand=True)
    row = layout.row()
    row.prop(chosen, "draft")
    if chosen.kind == "STILL":
        row.prop(chosen, "one_folder")
    _draw_ticks(layout, "Scenes", bpy.data.scenes)
    scenes = _ticked(bpy.data.scenes) or [scene]
    for one in scenes:
        whose = "" if scenes == [scene] else f" of {one.name}"
        _draw_ticks(layout, f"Cameras{whose}", _cameras(one))
        _draw_ticks(layout, f"View Layers{whose}", one.view_layers)
    with suppress(FarmError):  # The error is already shown at the top of this panel.
        variant_list.draw(layout, width, scene)
    # The button below renders only the plain scene. It uses the same job type as the set, because
    # the panel shows the frames and the output of that type.
    if of_set := button(scene):
        kind = of_set[2].get("job_type", "")
        text = f"{f'Render 1 {chosen.kind.title()}' if kind else 'Run'} Without Variants"
        draw_button(layout, "flamenco_p2p.submit_job", text, missing_ok=False, job_type=kind)


def _draw_ticks(layout, title, things):
    if len(things) > 1 or _ticked(things):
        column = layout.column(align=True)
        column.label(text=title)
        grid = column.grid_flow(row_major=True, columns=2, even_columns=True, align=True)
        for one in things:
            grid.prop(one, "flamenco_p2p_ticked", text=one.name, translate=False)
