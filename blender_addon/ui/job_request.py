"""Reads the job to submit from a scene and its options."""

from pathlib import Path

import bpy

from flamenco_p2p.in_blender.submission.frame_order import order_settings

from ..core.errors import FarmError
from ..core.find_node import artists_blender
from ..core.submission import JobRequest
from . import job_settings
from .job_settings import FRAMES, OUTPUT_ROOT, scene_output
from .saved_file import current_profile, whole_folders
from .scene_properties import chosen_conditions
from .session import session

TEST_FIRST = "test_first"  # Job types that can render test frames first have this setting.
TEST_SIZE = "test_percentage"


def request_for(scene, *, name="", job_type="", settings=None, test=False, source=None, only=""):
    """Return the job request for a scene. Raises `FarmError` if something is missing.

    If `source` is given, that scene is rendered with the options of `scene`. If `only` names
    frames, the job is a new version with all of the scene's frames, but renders only the named
    ones.
    """
    chosen, source = scene.flamenco_p2p, source or scene
    job_type = job_type or chosen.job_type
    if (known := session().watch.view.job_type(job_type)) is None:
        raise FarmError(f"The farm has no job type “{job_type}”.", "Choose another one.")
    chosen_values = {}
    if known.name == chosen.job_type:
        job_settings.apply_job_type(scene)
        chosen_values = job_settings.chosen_values(scene, known)
    elif known.setting(OUTPUT_ROOT) and (shown := job_settings.current_job_type(scene)):
        root = job_settings.chosen_values(scene, shown).get(OUTPUT_ROOT)
        chosen_values = {OUTPUT_ROOT: root} if root else {}
    if only and getattr(known.setting(FRAMES), "linkable", False):
        chosen_values.pop(FRAMES, None)
    chosen_values |= settings or {}
    name = " ".join(name.split()) or chosen.job_name
    if test:
        chosen_values[TEST_FIRST] = True
        if known.setting(TEST_SIZE) is not None:
            chosen_values.setdefault(TEST_SIZE, chosen.test_percentage)
    typed = [key for key, value in chosen_values.items() if value != ""]
    chosen_values |= order_settings(source, known.name, chosen_values)
    values, errors = job_settings.evaluate_settings(source, known, chosen_values, name)
    for key, why in errors.items():
        raise FarmError(f"The setting “{known.setting(key).label}” has no value: {why}")
    return JobRequest(
        blendfile=bpy.data.filepath,
        saved_by=tuple(bpy.app.version[:2]),
        name=name,
        job_type=known.name,
        etag=known.etag,
        settings=values,
        recipe={"name": name, "settings": {key: values[key] for key in typed if key in values}},
        priority=chosen.priority,
        paused=chosen.paused,
        allow_cpu=chosen.allow_cpu,
        holds=chosen.holds,
        only_frames=only,
        profile=current_profile(),
        whole_folders=whole_folders(),
        output=scene_output(source, known, chosen_values),
        blender=artists_blender(bpy.app.binary_path),
        comment=chosen.comment,
        tag=chosen.worker_tag,
        conditions=chosen_conditions(scene),
        metadata={
            "project": Path(bpy.data.filepath).parent.name,
            "scene": source.name,
            "engine": source.render.engine,
        },
    )
