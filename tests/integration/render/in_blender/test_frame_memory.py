"""Scripts that set values after the frame's number are told from those that may remember frames."""

import json
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.worker.programs import BlenderProgram

FORGET = (
    'bpy.data.objects["Cube"].location.x = scene.frame_current / 2',
    'scene.objects["Cube"].location[0] = math.sin(scene.frame_current)',
    'cube = bpy.data.objects["Cube"]; cube.hide_render = scene.frame_current % 2 == 0',
    'bpy.data.curves["Text"].body = f"{scene.frame_current:04} of {scene.frame_end}"',
    "x = 1; x += scene.frame_current; scene.objects['Cube'].location.x = x",
    "CUBE.location.x = HEIGHTS[scene.frame_current % 2]",
    """
    for one in bpy.data.objects:
        if one.type == "MESH":
            one.color[3] = scene.frame_current / 10
    """,
    """
    if scene.frame_current > 3:
        CUBE.location.x = 1
    else:
        CUBE.location.x = 2
    """,
    "bpy.data.curves[0].body = f'{Path(bpy.data.filepath).stem} {scene.frame_current}'",
    "bpy.data.curves[0].body = os.path.basename(scene.render.filepath)",
    "print(scene.frame_current)",
)
MAY_REMEMBER = (
    "CUBE.location.x += 1",
    "CUBE.location.x = CUBE.location.x + 1",
    "CUBE.location.x = CUBE.matrix_world[0][3]",
    'CUBE["count"] = CUBE.get("count", 0) + 1',
    'scene.objects["Cube"].location.x = scene["count"]',
    "HEIGHTS.append(1)",
    "HEIGHTS[0] = 1",
    "global CUBE; CUBE = None",
    "CUBE.location.x = random.random()",
    "if scene.frame_current == 3: CUBE.location.x = 2",
    "bpy.data.objects[scene.frame_current % 2].location.x = 1",
    "scene.camera.location.x = 3",
    "(lambda: CUBE.update_tag())()",
    "other(scene)",
    """
    cube = CUBE
    if scene.frame_current > 3:
        cube = bpy.data.objects[0]
    else:
        cube = bpy.data.objects[1]
    cube.location.x = 1
    """,
)
READ_ALL = """
import bpy, json, sys
from flamenco_p2p_loaded.in_blender.scripts.script_memory import handlers_remember
texts = sys.argv[-1]
answers = []
for text in json.loads(texts):
    one = bpy.data.texts.new("handler.py")
    one.write(text)
    exec(compile(text, "/scene.blend/handler.py", "exec"), {})  # as Blender runs it
    answers.append(handlers_remember())
    bpy.app.handlers.frame_change_pre.clear()
    bpy.data.texts.remove(one)
print("ANSWERS", json.dumps(answers))
"""
HANDLER = """
import bpy, math, os, random
from pathlib import Path
CUBE, HEIGHTS = bpy.data.objects["Cube"], [1, 2]
def other(scene):
    CUBE.location.x += 1
def place(scene, depsgraph=None):
    {code}
bpy.app.driver_namespace["no_driver_calls_this"] = other
bpy.app.handlers.frame_change_pre.append(place)
"""


@pytest.mark.blender
def test_only_handlers_that_follow_the_frames_number_forget_frames(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    script = tmp_path / "read_all.py"
    script.write_text(READ_ALL)
    texts = [HANDLER.format(code=code.strip()) for code in (*FORGET, *MAY_REMEMBER)]
    argv = [*forked_embedded.argv, "-b", "--factory-startup", "--python", script, "--"]
    output = subprocess.run(
        [*argv, json.dumps(texts)], check=True, capture_output=True, text=True, timeout=60
    ).stdout
    (line,) = (one for one in output.splitlines() if one.startswith("ANSWERS"))
    answers = dict(zip((*FORGET, *MAY_REMEMBER), json.loads(line.split(" ", 1)[1]), strict=True))
    assert [code for code in FORGET if answers[code]] == []
    assert [code for code in MAY_REMEMBER if not answers[code]] == []
