"""Make the keys or miniatures of a shot for a submission, with the settings of workers."""

from __future__ import annotations

import json
import os
import threading
import time
from contextlib import nullcontext, suppress
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol.keys import NeedsEarlierFrames, NoKeys
from ...common.protocol.shot_keys import (
    LONGEST_WAIT_S,
    KeyAnswer,
    KeyRequest,
    MiniatureRequest,
    PixelFormat,
)
from ..check.checker import Checker
from ..check.miniatures import render_miniatures
from ..keys.dump import dumping
from ..keys.key_pass import key_maker, make_keys
from ..overrides import enforcement
from ..raw_passes.limits import why_no_passes
from ..rendering.command_line import open_for_rendering
from ..rendering.scene_settings import set_format
from ..scene.stamps import frame_stamps

_POLL_S = 0.01


def answer_and_end(request_path: str) -> None:
    """Write the answer to a request, and end Blender without the time for freeing the scene."""
    _end_with_submission()
    began_s = time.perf_counter()
    request = _await_request(Path(request_path))
    waiting_s = time.perf_counter() - began_s
    if request["opening"]:
        open_for_rendering(request["opening"], later_script=request["overrides"])
    answer = KeyAnswer(
        maker=key_maker(),
        keys={},
        pixels=None,
        can_finish_again=False,
        stamps={},
        obstacle="",
        needs_earlier_frames=False,
        miniatures=[],
        confirmed=[],
        differing=None,
        waiting_s=waiting_s,
        working_s=0.0,
        inputs=[],
    )
    try:
        _require_code_of_workers(request)
        scene = _set_up(request)
        began_s = time.perf_counter()
        if (miniatures := request["miniatures"]) is None:
            _add_keys(answer, scene, request)
        else:
            _add_miniatures(answer, scene, request, miniatures)
        answer["working_s"] = time.perf_counter() - began_s
    except NoKeys as obstacle:
        answer["obstacle"] = str(obstacle)
        answer["needs_earlier_frames"] = isinstance(obstacle, NeedsEarlierFrames)
    Path(request["answer_path"]).write_text(json.dumps(answer), encoding="ascii")
    os._exit(0)


def _await_request(path: Path) -> KeyRequest:
    """Return the request once its file is complete. Stdin may not reach this process."""
    end_s = time.monotonic() + LONGEST_WAIT_S
    while True:
        is_late = time.monotonic() > end_s
        with suppress(OSError, ValueError):
            request: KeyRequest = json.loads(path.read_bytes())
            return request
        if is_late:
            os._exit(1)
        time.sleep(_POLL_S)


def _add_keys(answer: KeyAnswer, scene: Any, request: KeyRequest) -> None:
    image = scene.render.image_settings
    answer["pixels"] = PixelFormat(mode=image.color_mode, depth=int(image.color_depth or 8))
    answer["can_finish_again"] = not why_no_passes(scene)
    frames, limit_s = request["frames"], request["limit_s"]
    with dumping(answer["inputs"]) if request["with_inputs"] else nullcontext():
        keys = make_keys(scene, frames, limit_s, is_earlier=request["is_earlier"])
    for frame, found in keys.items():
        answer["keys"][frame] = found.keys
        with suppress(ValueError):
            stamps = frame_stamps(scene, frame).items()
            answer["stamps"][frame] = {name.decode(): text.decode() for name, text in stamps}


def _add_miniatures(
    answer: KeyAnswer, scene: Any, request: KeyRequest, wanted: MiniatureRequest
) -> None:
    folder, checker = Path(wanted["folder"]), Checker(scene)
    with suppress(ValueError):  # full frames are checked instead
        answer["miniatures"] = render_miniatures(
            scene, request["frames"], folder, request["limit_s"], is_raw=wanted["is_raw"]
        )
    sources = dict(wanted["sources"])
    answer["confirmed"] = checker.confirmed(sources, Path(wanted["of_later"]), folder)
    answer["differing"] = checker.failure["frame"] if checker.failure else None


def _end_with_submission() -> None:
    """End Blender when stdin ends. On Windows, a read from stdin itself would block imports."""
    source = os.dup(0)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)

    def wait() -> None:
        if os.read(source, 1):  # else a program that starts Blender keeps stdin for itself
            os.read(source, 1)
            os._exit(1)

    threading.Thread(target=wait, daemon=True).start()


def _require_code_of_workers(request: KeyRequest) -> None:
    """Raise `NoKeys` if workers may run Python code that does not run here."""
    if bpy.app.autoexec_fail:
        raise NoKeys("scripts that do not run here without “Auto Run Python Scripts”")
    for module, title in request["addons"].items():
        if module not in bpy.context.preferences.addons:
            raise NoKeys(f"the add-on “{title}”")


def _set_up(request: KeyRequest) -> Any:
    """Choose the job's scene, and give it the job's overrides and format."""
    for scene in bpy.data.scenes:
        library = scene.library.name if scene.library else ""
        is_named = (scene.name, library) == (request["scene"], request["scene_library"])
        if is_named and scene != bpy.context.scene:
            bpy.context.window.scene = scene
    if request["scene"] not in ("", bpy.context.scene.name):
        raise NoKeys(f"the missing scene “{request['scene']}”")
    if request["overrides"]:
        enforcement.hold(request["overrides"])
    set_format(request["format"])
    return bpy.context.scene
