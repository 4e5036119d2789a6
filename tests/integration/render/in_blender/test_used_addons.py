"""An add-on is offered for copying if the file may need it, and tools for the interface are not."""

import json
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.worker.programs import BlenderProgram
from tests.support.forked_blender import OPTIONS

pytestmark = [pytest.mark.real_program, pytest.mark.each_wheel]

HEADER = """
import bpy, functools
from bpy import props, types
from bpy.app import driver_namespace, handlers
from bpy.utils import register_class
bl_info = {"name": __name__, "blender": (3, 0, 0)}
def register(): pass
def idle(*_): pass
class Settings(types.PropertyGroup):
    size: props.FloatProperty(default=2)
def group():
    register_class(Settings)
    return props.PointerProperty(type=Settings)
"""
SCENE = """
import addon_utils, bpy, os, sys
sys.path += [{folder!r}, os.path.join({folder!r}, "modules")]
for name in {addons!r}:
    assert addon_utils.enable(name, default_set=True), name
scene, cube = bpy.context.scene, bpy.data.objects["Cube"]
tree = bpy.data.materials["Material"].node_tree
bpy.ops.object.armature_add()
rig = bpy.context.object
def drive(expression):
    socket = tree.nodes.new("ShaderNodeValue").outputs[0]
    driver = socket.driver_add("default_value").driver
    driver.expression = expression
    return driver
def read(block, path):
    target = drive("var").variables.new().targets[0]
    target.id_type, target.id = type(block).__name__.upper(), block
    target.data_path = path
{uses}
bpy.ops.wm.save_as_mainfile(filepath=os.path.join({folder!r}, "scene.blend"))
"""
ENGINE = """
class Base(types.RenderEngine): pass
class Engine(Base):
    bl_idname = bl_label = __name__.upper()
register_class(Engine)
"""
NODE = """
class Node(types.ShaderNodeCustomGroup):
    bl_idname = bl_label = __name__
register_class(Node)
"""
OPERATOR = """
class Operator(types.Operator):
    bl_idname = bl_label = "object." + __name__
register_class(Operator)
"""
MOVER = """
class Mover:
    def move(self, *_): pass
    __call__ = move
"""
ON_EDITS = "\nhandlers.depsgraph_update_post.append(idle)"
SCRIPT = "text = bpy.data.texts.new('run.py')\ntext.use_module = True\ntext.write({!r})"

# Each add-on's code, and what the artist does in the scene. All are enabled together.
NEEDED = {
    "group_with_defaults": ("types.Scene.stage = group()", "read(scene, 'stage.size')"),
    "property_of_bones": (
        "types.PoseBone.bend = props.FloatProperty()",
        "read(rig, 'pose.bones[\"Bone\"].bend')",
    ),
    "property_of_all_ids": ("types.ID.age = props.IntProperty()", "read(cube, 'data.age')"),
    "extends_cycles": (
        "import cycles\ncycles.properties.CyclesRenderSettings.grain = props.IntProperty()",
        "read(scene, 'cycles.grain')",
    ),
    "computed_property_name": (
        "for n in range(2): setattr(types.Object, f'level_{n}', props.IntProperty())",
        "read(cube, 'level_1')",
    ),
    "property_in_expression": (
        "types.Scene.wind = props.FloatProperty()",
        "drive('bpy.context.scene.wind')",
    ),
    "animated_property": (
        "types.Object.swell = props.FloatProperty(get=lambda _: 1.0, set=lambda _, value: None)",
        "cube.keyframe_insert('swell')",
    ),
    "property_in_shader": (
        "types.Object.tint = props.FloatProperty()",
        "node = tree.nodes.new('ShaderNodeAttribute')\n"
        "node.attribute_type, node.attribute_name = 'OBJECT', 'tint'",
    ),
    "handler_with_defaults": (
        "types.TextCurve.typing = group()\nhandlers.frame_change_pre.append(idle)",
        "",
    ),
    "partial_handler": ("handlers.frame_change_post.append(functools.partial(idle, 1))", ""),
    "method_handler": (MOVER + "handlers.render_pre.append(Mover().move)", ""),
    "object_handler": (MOVER + "handlers.composite_pre.append(Mover())", ""),
    "changes_opened_files": (
        "def fix(): bpy.context.scene.render.fps = 25\nhandlers.load_post.append(lambda _: fix())",
        "",
    ),
    "stores_data_on_bones": (
        "types.Bone.muscle = group()" + ON_EDITS,
        "rig.data.bones[0].muscle.size = 3",
    ),
    "stores_custom_property": ("KEY = 'scatter'" + ON_EDITS, "cube.data['scatter'] = 1"),
    "driver_partial": ("driver_namespace['sway'] = functools.partial(max, 1)", "drive('sway(2)')"),
    "driver_constant": ("driver_namespace['TEMPO'] = 3", "drive('TEMPO * sin(frame)')"),
    "derived_engine": (ENGINE, "scene.render.engine = 'DERIVED_ENGINE'"),
    "second_engine": (ENGINE, "bpy.data.scenes.new('Second').render.engine = 'SECOND_ENGINE'"),
    "shader_node": (NODE, "tree.nodes.new('shader_node')"),
    "imported_by_script": ("", SCRIPT.format("import imported_by_script")),
    "called_by_script": (OPERATOR, SCRIPT.format("bpy.ops.object.called_by_script()")),
    "read_by_addon": ("types.World.season = props.IntProperty()", ""),
    "uses_others": (
        "import studio_library\nhandlers.render_init.append(lambda scene: scene.world.season)",
        "",
    ),
}
UNNEEDED = {
    "operator_with_settings": (OPERATOR + "types.Scene.tool = group()", "scene.tool.size = 5"),
    "settings_only_shown": ("types.Scene.lister = group()" + ON_EDITS, "scene.lister.size"),
    "prepares_interface": (
        "handlers.load_post.append(lambda _: bpy.context.window_manager.keyconfigs.update())",
        "",
    ),
    "logs_opened_files": ("handlers.load_post.append(lambda _: print(bpy.data.filepath))", ""),
    "common_name_in_group": (
        "group()\nSettings.name = props.StringProperty()",
        SCRIPT.format("print(bpy.context.scene.name)"),
    ),
    "beside_script_with_properties": (
        "setattr(types.Scene, 'is_folded', props.BoolProperty())",
        SCRIPT.format("bpy.types.Scene.snaps = bpy.props.BoolProperty()")
        + "\nexec(text.as_string())",
    ),
    "acts_on_saving": ("handlers.save_pre.append(idle)\nhandlers.undo_post.append(idle)", ""),
    "edits_property_of_another": ("def straighten(bone): bone.bend = 0", ""),
    "same_name_on_other_type": (
        "types.Scene.location = props.StringProperty()",
        "read(cube, 'location.x')",
    ),
    "unused_driver_function": ("driver_namespace['rest'] = idle", ""),
    "unused_engine": (ENGINE, ""),
    "unused_node": (NODE, ""),
}


def test_exactly_the_addons_that_the_file_may_need_are_found_in_their_order(
    program: BlenderProgram, tmp_path: Path
) -> None:
    addons = UNNEEDED | NEEDED
    for name, (code, _) in addons.items():
        (tmp_path / name).mkdir()
        (tmp_path / name / "__init__.py").write_text(HEADER + code)
    (tmp_path / "modules").mkdir()
    (tmp_path / "modules/studio_library.py").touch()
    uses = "\n".join(use for _, use in addons.values())
    script, answer = tmp_path / "make.py", tmp_path / "answer.json"
    script.write_text(SCENE.format(folder=str(tmp_path), addons=[*addons], uses=uses))

    argv = [*program.argv, *OPTIONS, "--python", str(script)]
    argv += call_arguments(calls.write_profile, str(answer))
    done = subprocess.run(argv, capture_output=True, text=True, timeout=300, check=False)

    assert answer.exists(), done.stdout + done.stderr
    found = {one["module"]: one for one in json.loads(answer.read_text())["addons"]}
    assert set(found) == {*NEEDED, "studio_library"}
    assert [name for name in found if name in NEEDED] == [*NEEDED]
    assert found["group_with_defaults"]["reason"] == "“Material” uses its properties"
    assert found["derived_engine"]["engines"] == ["DERIVED_ENGINE"]
