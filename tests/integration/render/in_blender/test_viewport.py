"""A file's modifiers are evaluated for the viewport only if a picture could depend on that."""

import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.programs import BlenderProgram
from tests.support.forked_blender import OPTIONS

pytestmark = [pytest.mark.real_program, pytest.mark.each_wheel]

OPENS = """
import bpy, runpy
runpy.run_path({loader!r})["load"]()
from flamenco_p2p_loaded.in_blender.rendering.render_session import _open

def add_script(event, body):
    text = bpy.data.texts.new("script.py")
    text.write(f"import bpy\\ndef handle(scene):\\n    {{body}}\\n")
    text.write(f"handle.forgets_frames = True\\nbpy.app.handlers.{{event}}.append(handle)")
    text.use_module = True

cube, arguments = bpy.data.objects["Cube"], []
cube.modifiers.new("row", "ARRAY")
cube.modifiers.new("hidden", "ARRAY").show_viewport = False
{change}
bpy.ops.wm.save_as_mainfile(filepath={file!r})
_open(["-y", {file!r}, *arguments])
cube = bpy.data.objects["Cube"]
assert [one.show_viewport for one in cube.modifiers[:2]] == [True, False]
print("Corners:", len(cube.evaluated_get(bpy.context.evaluated_depsgraph_get()).data.vertices))
"""
MOVES = 'scene.objects["Light"].location.x = '


@pytest.mark.parametrize(
    ("change", "is_evaluated"),
    [
        ("", False),
        (f"add_script('frame_change_pre', '{MOVES}scene.frame_current')", False),
        (f"add_script('render_pre', '{MOVES}scene.objects[0].dimensions.x')", True),
        ("add_script('load_post', 'pass')", True),
        ("cube.driver_add('location', 1).driver.expression = 'self.dimensions.x'", True),
        ("cube.modifiers.new('', 'CLOTH')", True),
        ("arguments = ['--python-expr', 'import bpy; bpy.context.object.dimensions']", True),
    ],
    ids=["plain", "known handler", "other handler", "on load", "driver", "cloth", "job's script"],
)
def test_the_viewport_is_left_out_unless_something_may_read_its_geometry(
    program: BlenderProgram, tmp_path: Path, change: str, *, is_evaluated: bool
) -> None:
    code = OPENS.format(loader=loader.__file__, change=change, file=str(tmp_path / "a.blend"))
    argv = [*program.argv, *OPTIONS, "--python-exit-code", "3", "--python-expr", code]
    done = subprocess.run(argv, check=True, capture_output=True, text=True, timeout=120)
    assert f"Corners: {16 if is_evaluated else 8}\n" in done.stdout
