"""Determine the values of a job type's settings from the open scene. Runs inside Blender.

The script needs only `bpy`, Python 3.10, scripts of the worker and of the add-on, so that
settings get the same values wherever a job is submitted. `job_settings` starts it. It never saves
the file.

    blender -b FILE.blend --python read_scene.py -- answer.json

Blender starts while the request is still being prepared, which is a line on stdin. Or a Blender
that waits for the job calls `answer_and_forget`; see `submissions`.

request  {"job_name": str, "blendfile": path, "settings": […], "given": {key: value},
          "job_type": name, "overrides": {name: script}, "core": folder of these modules,
          "scene_output": whether to save where the scene says,
          "ends": the first and the last of the given frames}
answer   a `SceneAnswer`, as a file, since Blender prints other text to stdout

The request {"blendfile": path, "contents": true} gets `variants.Contents`. After it, Blender stays
for any number of requests; also after one with {"stays": true}. They may name other files.
"""

from __future__ import annotations

import ast
import importlib
import json
import os
import runpy
import sys
import types
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

_MAX_NAMES = 30
_HELD_OVERRIDES = Path(__file__).parents[1] / "worker/blender/scripts/held_overrides.py"
_EARLIER_FRAMES = _HELD_OVERRIDES.with_name("earlier_frames.py")
_COMPOSITOR = "worker.blender.scripts.compositor"


def _module(name: str) -> Any:
    """Return a module of the program, which Blender lacks; the add-on's can then import it."""
    if (whole := f"flamenco_p2p.{name}") not in sys.modules:
        path = Path(__file__).parents[1].joinpath(*name.split(".")).with_suffix(".py")
        sys.modules[whole] = types.ModuleType(whole)
        vars(sys.modules[whole]).update(runpy.run_path(str(path)))
    return sys.modules[whole]


def scene_output(bpy: Any, keys: set[str], frames: list[int], *, is_still: bool) -> dict[str, Any]:
    """Return those settings among `keys` with which a job writes to where Blender itself would.

    Or only "refusal", with a problem and its remedy.
    """
    _module(_COMPOSITOR)
    _module("files.path_templates")
    module = importlib.import_module("scene_output")
    with_nodes = module.NODE_FOLDERS in keys
    try:
        output = module.output_of(bpy, bpy.context.scene, with_nodes=with_nodes, frames=frames)
    except module.BadOutputPath as error:
        return {"refusal": error.args}
    if is_still and output.video:  # among the video's frames, it would be deleted with them
        output = replace(output, pattern=f"{Path(output.video).with_suffix('')}_######", video="")
    return {key: value for key, value in output.settings.items() if key in keys}


def apply_overrides(bpy: Any, scripts: dict[str, str]) -> dict[str, str]:
    """Set the overrides as a worker does; return what is wrong with the first that fails."""
    if not scripts:
        return {}
    held = runpy.run_path(str(_HELD_OVERRIDES))
    script = "\n".join(scripts.values())
    try:
        held["Overrides"](script, needs_files=False)
    except held["DoesNotHold"] as error:
        name, why = error.args
        return {name: why + _existing_names(bpy, name, scripts.get(name, ""))}
    return {}


def _existing_names(bpy: Any, override: str, script: str) -> str:
    """Return a sentence with the names that exist where a script's path has a wrong one, or ""."""
    names = {"bpy": bpy, "scene": bpy.context.scene}
    known = []
    if override == "camera":
        known = [one.name for one in bpy.context.scene.objects if one.type == "CAMERA"]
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

                close = difflib.get_close_matches(node.attr, owner.bl_rna.properties.keys(), 5, 0)
                return f". The closest names are: {', '.join(close)}"
    more = f" and {len(known) - _MAX_NAMES:,} more" if len(known) > _MAX_NAMES else ""
    return f". There are: {', '.join(known[:_MAX_NAMES])}{more}" if known else ""


def main(answer_path: str) -> None:
    """Answer requests. If Blender could not open the file, or nobody asks, write no answer."""
    import bpy

    if not bpy.data.filepath or not (line := sys.stdin.buffer.readline()):
        return
    write_answer(bpy, before := json.loads(line), answer_path)
    stays = "contents" in before or before.get("stays")
    for request in map(json.loads, sys.stdin.buffer if stays else ()):
        file = request["blendfile"]
        is_other = file != before["blendfile"]
        if is_other or not ("contents" in before or _replaces_all(before, request)):
            with suppress(RuntimeError):  # also for mere warnings
                bpy.ops.wm.open_mainfile(filepath=file, load_ui=False, use_scripts=False)
            if not Path(file).samefile(bpy.data.filepath):
                break
        write_answer(bpy, before := request, answer_path)
    os._exit(0)  # Blender would first free its memory


def _replaces_all(before: dict[str, Any], request: dict[str, Any]) -> bool:
    """Return whether only the camera changes, so that a large file need not be opened again."""
    old, new = before["overrides"], request["overrides"]
    return (
        before["scene"] == request["scene"]
        and [name for name in new if "camera" in name] == ["camera"]
        and old | {"camera": ""} == new | {"camera": ""}
    )


def answer_and_forget(request: dict[str, Any], folder: str, answer_path: str) -> None:
    """Answer in a Blender that renders afterwards: leave nothing behind. `folder`: to work in."""
    import bpy

    own_folder, paths = Path.cwd(), [*sys.path]
    try:
        os.chdir(folder)
        bpy.ops.wm.open_mainfile(filepath=request["blendfile"], load_ui=False, use_scripts=False)
        write_answer(bpy, request, answer_path)
    finally:
        os.chdir(own_folder)
        sys.path[:] = paths
        for name in ("setting_values", "scene_output"):
            sys.modules.pop(name, None)
        bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True, load_ui=False)


def write_answer(bpy: Any, request: dict[str, Any], answer_path: str) -> None:
    if "contents" in request:
        variants = runpy.run_path(str(Path(__file__).with_name("variants.py")))
        answer = variants["read_contents"](bpy, _module(_COMPOSITOR).composed_layers)
    else:
        answer = _evaluate(bpy, request)
    unfinished = Path(f"{answer_path}.new")
    unfinished.write_text(json.dumps(answer), encoding="utf-8")
    unfinished.replace(answer_path)


def _evaluate(bpy: Any, request: dict[str, Any]) -> dict[str, Any]:
    keys = {setting["key"] for setting in request["settings"]}
    if "single_layer" in keys and any(one.render.use_single_layer for one in bpy.data.scenes):
        # Only the file's window knows the active view layer.
        with suppress(RuntimeError):  # warnings, which the first opening has had, too
            bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath, load_ui=True, use_scripts=False)
    chosen = bpy.data.scenes.get(request["scene"])
    # The open scene may be linked, and have the name of another one.
    if chosen is not None and chosen.name != bpy.context.scene.name:
        bpy.context.window.scene = chosen
    wrong_overrides = apply_overrides(bpy, request["overrides"])
    sys.path.insert(0, request["core"])
    setting_values = importlib.import_module("setting_values")
    names = setting_values.names_for(bpy, request["blendfile"], request["job_name"])
    given = dict(request["given"])
    if request["scene_output"]:
        given |= scene_output(
            bpy, keys, request.get("ends", []), is_still=request.get("job_type") == "render-image"
        )
    refusal = given.pop("refusal", None)
    # Asked here, too, since loading that script takes time.
    spreads = given.get("whole_shot_first", bpy.context.scene.get("flamenco_p2p_whole_shot_first"))
    if spreads:
        order_settings = runpy.run_path(str(_EARLIER_FRAMES))["order_settings"]
        given |= order_settings(bpy.context.scene, request.get("job_type", ""), given)
    values, errors = setting_values.evaluate_all(request["settings"], given, names)
    scene = bpy.context.scene
    return {
        "values": values,
        "errors": errors,
        "refusal": refusal,
        "wrong_overrides": wrong_overrides,
        "scene": {
            "name": scene.name,
            "overwrite": scene.render.use_overwrite or scene.render.is_movie_format,
            "gpu": scene.render.engine == "CYCLES" and scene.cycles.device == "GPU",
            "whole_shot_first": bool(spreads),
            "scenes": sorted(bpy.data.scenes.keys()),
        },
    }


if __name__ == "__main__":
    main(sys.argv[-1])
