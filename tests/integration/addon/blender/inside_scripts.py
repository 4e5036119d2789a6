"""Tests of the whole shot first and of scripts that run inside Blender; see `inside`."""

import bpy
from artist import choose, findings, module, saved_scene, submit

HANDLER = """import bpy
def move(scene):
    bpy.data.objects["Cube"].location.x {} scene.frame_current
bpy.app.handlers.frame_change_pre.append(move)
"""


def test_the_whole_shot_is_first_unless_a_script_remembers():
    saved_scene()
    choose("simple-blender-render")
    scene = bpy.context.scene
    scene.flamenco_p2p.whole_shot_first = True
    assert scene["flamenco_p2p_whole_shot_first"]
    text = bpy.data.texts.new("move.py")
    text.use_module = True
    for code, is_in_order in (
        ("import bpy\ndef draw(self, context): self.layout.separator()", False),
        (HANDLER.format("="), False),
        (HANDLER.format("+="), True),
        ("import studio_tools", True),
    ):
        text.from_string(code)
        settings = module("job_request").request_for(scene).settings
        assert settings["whole_shot_first"] is not is_in_order, code
        assert any("“move.py” may remember" in one for one in findings()) is is_in_order


def test_a_script_is_submitted_for_the_selected_objects_without_a_camera():
    saved_scene().with_name("export.py").write_text("pass")
    bpy.data.objects.remove(bpy.data.objects["Camera"])
    bpy.data.objects["Light"].select_set(True)
    settings = choose("run-script")
    settings.script, settings.for_each = "//export.py", "selected"
    assert not findings()
    job = submit()
    assert "2 items" in job.progress
