"""Answer the questions of a submission about a scene, such as the values of a job's settings.

The add-on uses the same modules, so settings get the same values wherever a job is submitted.
`protocol/scenes` declares questions and answers. The file is never saved.
"""

from __future__ import annotations

import ast
import json
import os
import sys
from contextlib import nullcontext, suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol.scenes import SceneAnswer, SceneQuestion, SceneSummary, SettingsQuestion
from ..devices.device_choice import wants_card
from ..overrides.enforcement import DoesNotHold, Overrides
from ..scene.viewport import may_read_geometry, without_modifiers
from . import setting_values
from .contents import read_contents
from .frame_order import WHOLE_SHOT_FIRST, order_settings
from .scene_output import NODE_FOLDERS, BadOutputPath, output_of
from .used_addons import used_addons

_MAX_NAMES = 30


def _output_settings(keys: set[str], frames: list[int], *, is_still: bool) -> dict[str, Any]:
    """Return those settings among `keys` with which a job writes to where Blender itself would.

    If the output path cannot be used, the only key is "refusal", with the problem and its remedy.
    """
    with_nodes = NODE_FOLDERS in keys
    try:
        output = output_of(bpy, bpy.context.scene, with_nodes=with_nodes, frames=frames)
    except BadOutputPath as error:
        return {"refusal": error.args}
    if is_still and output.video:  # an image among the video's frames would be deleted with them
        output = replace(output, pattern=f"{Path(output.video).with_suffix('')}_######", video="")
    return {key: value for key, value in output.settings.items() if key in keys}


def _apply_overrides(scripts: dict[str, str]) -> dict[str, str]:
    """Set the overrides as a worker does; return what is wrong with the first that fails."""
    if not scripts:
        return {}
    script = "\n".join(scripts.values())
    try:
        Overrides(script, needs_files=False)
    except DoesNotHold as error:
        name, why = error.args
        return {name: why + _existing_names(name, scripts.get(name, ""))}
    return {}


def _existing_names(override: str, script: str) -> str:
    """Return a sentence with the names that exist where a script's path has a wrong one, or ""."""
    names = {"bpy": bpy, "scene": bpy.context.scene}
    known = []
    if override == "camera":
        known = [obj.name for obj in bpy.context.scene.objects if obj.type == "CAMERA"]
    elif override == "view_layers":
        known = bpy.context.scene.view_layers.keys()
    for node in ast.walk(ast.parse(script)):
        if not isinstance(node, (ast.Attribute, ast.Subscript)):
            continue
        with suppress(Exception):  # the wrong name comes earlier in the path
            owner = eval(ast.unparse(node.value), names)  # noqa: S307 -- a checked path
            if isinstance(node, ast.Subscript) and ast.literal_eval(node.slice) not in owner:
                known = list(owner.keys())
            elif isinstance(node, ast.Attribute) and not hasattr(owner, node.attr):
                import difflib

                properties = owner.bl_rna.properties.keys()
                close = difflib.get_close_matches(node.attr, properties, n=5, cutoff=0)
                return f". The closest names are: {', '.join(close)}"
    more = f" and {len(known) - _MAX_NAMES:,} more" if len(known) > _MAX_NAMES else ""
    return f". There are: {', '.join(known[:_MAX_NAMES])}{more}" if known else ""


def answer_questions(answer_path: str) -> None:
    """Answer the questions on stdin, then end Blender.

    If Blender could not open the file, or nobody asks, no answer is written.
    """
    if not bpy.data.filepath or not (line := sys.stdin.buffer.readline()):
        return
    first: SceneQuestion = json.loads(line)
    _write_answer(first, answer_path)
    if first["stays"]:
        _answer_further_questions(first, answer_path)
    os._exit(0)  # Blender would first free its memory


def _answer_further_questions(before: SceneQuestion, answer_path: str) -> None:
    """Answer until stdin ends or a file cannot be opened. Opening undoes earlier overrides."""
    for line in sys.stdin.buffer:
        request: SceneQuestion = json.loads(line)
        file = request["blendfile"]
        is_other_file = file != before["blendfile"]
        if is_other_file or not ("contents" in before or _changes_only_camera(before, request)):
            with suppress(RuntimeError):  # Blender also raises it for mere warnings
                bpy.ops.wm.open_mainfile(filepath=file, load_ui=False, use_scripts=False)
            if not Path(file).samefile(bpy.data.filepath):
                return
        _write_answer(request, answer_path)
        before = request


def _changes_only_camera(before: SettingsQuestion, request: SceneQuestion) -> bool:
    """Return whether only the camera changes, so that a large file need not be opened again."""
    if "contents" in request:
        return False
    old, new = before["overrides"], request["overrides"]
    return (
        before["scene"] == request["scene"]
        and [name for name in new if "camera" in name] == ["camera"]
        and old | {"camera": ""} == new | {"camera": ""}
    )


def answer_and_forget(request: SceneQuestion, folder: str, answer_path: str) -> None:
    """Answer a question, and leave nothing behind, as this Blender renders afterwards.

    `folder` is the working directory of the submission.
    """
    own_folder = Path.cwd()
    try:
        os.chdir(folder)
        with nullcontext() if _reads_geometry(request) else without_modifiers():
            bpy.ops.wm.open_mainfile(
                filepath=request["blendfile"], load_ui=False, use_scripts=False
            )
        _write_answer(request, answer_path)
    finally:
        os.chdir(own_folder)
        bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True, load_ui=False)


def _reads_geometry(request: SceneQuestion) -> bool:
    """Return whether a job type's settings may read what modifiers make."""
    settings = [] if "contents" in request else request["settings"]
    return may_read_geometry(setting.get("eval") or "" for setting in settings)


def _write_answer(request: SceneQuestion, answer_path: str) -> None:
    """Write the answer to a question as JSON. The file appears only when it is complete."""
    answer = read_contents(bpy) if "contents" in request else asdict(_evaluate(request))
    unfinished = Path(f"{answer_path}.new")
    unfinished.write_text(json.dumps(answer), encoding="utf-8")
    unfinished.replace(answer_path)


def _show_scene(name: str, *, needs_active_layer: bool) -> None:
    """Make the scene of this name the open one, if the file has it."""
    if needs_active_layer and any(scene.render.use_single_layer for scene in bpy.data.scenes):
        # Only the file's window knows the active view layer.
        with suppress(RuntimeError):  # the first opening has had the same warnings
            bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath, load_ui=True, use_scripts=False)
    chosen = bpy.data.scenes.get(name)
    # The open scene may be linked, and have the name of another one.
    if chosen is not None and chosen.name != bpy.context.scene.name:
        bpy.context.window.scene = chosen


def _evaluate(request: SettingsQuestion) -> SceneAnswer:
    """Evaluate a job's settings in the requested scene, with the job's overrides set."""
    keys = {setting["key"] for setting in request["settings"]}
    _show_scene(request["scene"], needs_active_layer="single_layer" in keys)
    wrong_overrides = _apply_overrides(request["overrides"])
    names = setting_values.names_for(bpy, request["blendfile"], request["job_name"])
    given = dict(request["given"])
    if request["scene_output"]:
        given |= _output_settings(
            keys, request.get("ends", []), is_still=request.get("job_type") == "render-image"
        )
    refusal = given.pop("refusal", None)
    whole_shot_first = given.get("whole_shot_first", bpy.context.scene.get(WHOLE_SHOT_FIRST))
    given |= order_settings(bpy.context.scene, request.get("job_type", ""), given)
    values, errors = setting_values.evaluate_all(request["settings"], given, names)
    scene = bpy.context.scene
    summary = SceneSummary(
        name=scene.name,
        overwrite=scene.render.use_overwrite or scene.render.is_movie_format,
        gpu=wants_card(scene),
        scenes=tuple(sorted(bpy.data.scenes.keys())),
        whole_shot_first=bool(whole_shot_first),
    )
    return SceneAnswer(values, errors, wrong_overrides, summary, refusal)


def write_profile(answer_path: str) -> None:
    """Name the scene's add-ons and texture cache, unless Blender could not open it; then end."""
    if bpy.data.filepath:
        cache = getattr(bpy.context.preferences.filepaths, "texture_cache_directory", "")
        profile = {"addons": used_addons(), "texture_cache": cache}
        Path(answer_path).write_text(json.dumps(profile), encoding="utf-8")
    os._exit(0)  # Blender would first free its memory
