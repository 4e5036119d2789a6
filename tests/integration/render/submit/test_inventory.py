"""What the inventories of two real files prove. `trials/changed_frames` judges it by renders."""

import json
from pathlib import Path

import msgspec
import pytest
import zstandard

from flamenco_p2p.common.notices import changes as codes
from flamenco_p2p.common.notices import words
from flamenco_p2p.rules.changes.comparison import MAIN, compare
from flamenco_p2p.rules.changes.inventories import Inventory
from flamenco_p2p.submit.blend.inventory import read_inventory
from tests.support.projects.blenders import run_script

pytestmark = [pytest.mark.bpy("5.0"), pytest.mark.each_wheel]

FRAMES = [*range(1, 21)]
FIXED = [*range(6, 15)]  # by `fix()`
LATER = "scene.frame_set(7)"
SOCKET = "nodes['Principled BSDF'].inputs['Roughness']"
NLA = (
    "data = cube.animation_data; strip = data.nla_tracks.new().strips.new('A', 1, data.action);"
    "action = data.action; data.action = None"
)
INPUT = """
modifier = cube.modifiers.new('Nodes', 'NODES')
modifier.node_group = tree = bpy.data.node_groups.new('Tree', 'GeometryNodeTree')
name = tree.interface.new_socket('Size', socket_type='NodeSocketFloat').identifier
if bpy.app.version < (5, 2): key(modifier, f'["{name}"]', 1, 0.0, 9, 1.0)
else: key(getattr(modifier.properties.inputs, name), 'value', 1, 0.0, 9, 1.0)
"""
GROUP = (
    "bag = cube.animation_data.action.layers[0].strips[0].channelbags[0];"
    "curves(cube)[0].group = group = bag.groups.new('A')"
)
EVERYTHING = f"""
bone = rig().pose.bones[0]
key(bone, 'location', 1, (0, 0, 0), 9, (1, 1, 1)); key(bone, '["ik"]', 1, 0.0, 9, 1.0)
key(cube, 'hide_render', 1, False, 3, True); key(cube, 'color', 1, [0] * 4, 9, [1] * 4)
key(light.data, 'energy', 1, 1, 9, 2); key(light.data, 'color', 1, [0] * 3, 9, [1] * 3)
key(camera.data, 'lens', 1, 30, 9, 50); key(camera.data.dof, 'focus_distance', 1, 3, 9, 5)
key({SOCKET}, 'default_value', 1, 0, 9, 1); key(scene.view_settings, 'exposure', 1, 0, 9, 1)
cube.shape_key_add(); key(cube.shape_key_add(), 'value', 1, 0, 9, 1)
key(cube.modifiers.new('Bevel', 'BEVEL'), 'width', 1, 0, 9, 1)
key(light.constraints.new('LIMIT_SCALE'), 'influence', 1, 0, 9, 1)
drive(light, 'scale', 0, 'sin(frame) + var', cube, 'location.x')
for at, one in ((1, camera), (5, add('Other', camera.data))):
    scene.timeline_markers.new('Cut', frame=at).camera = one
{INPUT}
scene.frame_set(1)
"""

# By name: the code that prepares the old version, the edit, and what is expected.
ONLY_SAVED = {
    "nothing": ("", ""),
    "another frame": (EVERYTHING, LATER),
    "another frame of the NLA": (NLA, LATER),
    "selection": ("", "activate(light); cube.select_set(False); cube.hide_set(True)"),
    "selected bones": (
        "rig()", "bpy.ops.pose.select_all(action='SELECT'); activate(bpy.context.object)",
    ),
    "selected keys": ("", "curves(cube)[0].keyframe_points[1].select_control_point = False"),
    "selected vertices": (
        "", "activate(cube, 'EDIT'); bpy.ops.mesh.select_random(); activate(cube)",
    ),
    "a selected texture": (
        "one, _ = (nodes.new('ShaderNodeTexImage') for _ in 'AB')", "nodes.active = one",
    ),
    "the Graph Editor's view": (GROUP, "group.show_expanded_graph = group.use_pin = True"),
    "tools": ("", "scene.cursor.location.x = 1; scene.tool_settings.use_snap = True"),
    "moved nodes": ("", "nodes[0].location.x += 9; nodes[0].select = False"),
    "unused data": ("", "bpy.data.materials.new('Unused').use_fake_user = True"),
    "a copy of the action": ("", "cube.animation_data.action = cube.animation_data.action.copy()"),
    "the panel": ("", "scene['flamenco_p2p_settings'] = {'frames': '1-3'}; cube.cycles.name"),
    "a simulation": ("cube.modifiers.new('Cloth', 'CLOTH')", "activate(light)"),
}  # fmt: skip
SOME_FRAMES = {
    "a key": ("", f"fix(); {LATER}", FIXED),
    "a key among others": (EVERYTHING, f"fix(); {LATER}", FIXED),
    "first keys": ("", "key(camera, 'location', 8, 0, 10, 1, 13, 0, index=2)", [9, 10, 11, 12]),
    "a flash": ("", "key(light.data, 'energy', 8, 10, 9, 99, 10, 10)", [9]),
    "a node's key": (
        f"key({SOCKET}, 'default_value', 1, 0, 18, 0, 20, 1)",
        f"key({SOCKET}, 'default_value', 20, 0.5)", [19, 20],
    ),
    "motion blur": ("render.use_motion_blur = True", "fix()", [5, *FIXED, 15]),
    "a long shutter": (
        "render.use_motion_blur = True; render.motion_blur_shutter = 1.5", "fix()",
        [4, 5, *FIXED, 15, 16],
    ),
    "vectors": ("scene.view_layers[0].use_pass_vector = True", "fix()", [5, *FIXED, 15]),
    "IK": (
        "ik = (obj := rig()).pose.bones['Lower'].constraints.new('IK');"
        "ik.target, ik.subtarget = obj, 'Target'", "fix()", FIXED,
    ),
    "a cutter": (
        "cutter = add('Cutter', cube.data.copy()); cutter.parent = cube;"
        "cube.modifiers.new('Cut', 'BOOLEAN').object = cutter", "fix()", FIXED,
    ),
    "a stashed action": (
        f"{NLA}; data.action = action; data.nla_tracks[0].mute = True", "fix()", FIXED,
    ),
    "a note": (
        "render.use_stamp = render.use_stamp_note = render.use_stamp_lens = True;"
        "render.use_stamp_marker = True; render.use_stamp_labels = False;"
        "render.use_stamp_date = render.use_stamp_filename = render.use_stamp_render_time = False;"
        "render.use_stamp_memory = False", "fix()", FIXED,
    ),
}  # fmt: skip
ALL_FRAMES = {
    "a light": ("", "light.data.energy = 5", "the light “Key”"),
    "a vertex": ("", "cube.data.vertices[0].co.x += 1", "the mesh “Cube”"),
    "a socket": ("", f"{SOCKET}.default_value = 0", "the material “Paint”"),
    "samples": ("", "scene.cycles.samples = 3", "the scene “Scene”"),
    "a new object": ("", "add('Bottle')", "the object “Bottle”"),
    "visibility": ("", "cube.hide_render = True", "the object “Cube”"),
    "beside an animated value": ("", "cube.location.y = 1", "the object “Cube”"),
    "under a muted curve": (
        "curves(cube)[0].mute = True", "cube.location.x = 9", "the object “Cube”",
    ),
    "under a muted group": (
        f"{GROUP}; group.mute = True", "cube.location.x = 9", "the object “Cube”",
    ),
    "the wrench of a channel": (
        "curves(cube)[0].modifiers.new('NOISE')", "set_flag(curves(cube)[0], 6, mute=4)",
        "the animation of “Cube” in frames 1\u201320",
    ),
    "an unknown flag of a curve": (
        "", "set_flag(curves(cube)[0], 14, mute=4)", "the object “Cube”",
    ),
    "an unknown flag of a group": (GROUP, "set_flag(group, 14, mute=4)", "the object “Cube”"),
    "an unknown flag of an action": (
        "", "set_flag(cube.animation_data.action, 20, use_cyclic=13)", "the object “Cube”",
    ),
    "an unknown flag of animation data": (
        "", "set_flag(cube.animation_data, 25, use_nla=1)", "the object “Cube”",
    ),
    "the texture of Workbench": (
        f"render.engine = 'BLENDER_WORKBENCH'; {ONLY_SAVED['a selected texture'][0]};"
        "nodes.active = _", "nodes.active = one", "the material “Paint”",
    ),
    "a pinned shape key": (
        "cube.shape_key_add(); cube.shape_key_add(); cube.show_only_shape_key = True",
        "cube.active_shape_key_index = 1", "the object “Cube”",
    ),
    "a key of the NLA": (
        NLA, "action.layers[0].strips[0].channelbags[0].fcurves[0].keyframe_points[2].co.y = 7",
        "the action “CubeAction”",
    ),
    "the time of a strip": (
        f"{NLA}; strip.use_animated_time = True", "strip.strip_time = 5", "the object “Cube”",
    ),
    "a repeated curve": (
        "curves(cube)[0].modifiers.new('CYCLES')", "fix()",
        "the animation of “Cube” in frames 1\u201320",
    ),
    "a keyed value of another scene": (
        "key(other := bpy.data.scenes.new('B'), '[\"a\"]', 1, 0.0, 9, 1.0);"
        "drive(light, 'scale', 0, 'var', other, '[\"a\"]')", "other['a'] = 5.0",
        "the scene “Scene”",
    ),
    "the single layer": (
        "render.use_single_layer = True; other = scene.view_layers.new('Other')",
        "bpy.context.window.view_layer = other", "the scene “Scene”",
    ),
}  # fmt: skip
BESIDES = {
    "a longer range": ("", "scene.frame_end = 99", codes.RANGE),
    "another path": ("", "render.filepath = '//other'", codes.OUTPUT),
    "a sound strip": (
        "", "scene.sequence_editor_create().strips.new_sound('A', sound, 1, 1)", codes.SOUND,
    ),
    "a fade": (
        "strip = scene.sequence_editor_create().strips.new_sound('A', sound, 1, 1)",
        "key(strip, 'volume', 1, 1, 5, 0)", codes.SOUND,
    ),
    "a speaker": ("one = add('S', bpy.data.speakers.new('S'))", "one.data.volume = 0", codes.SOUND),
    "variants": ("", "bpy.data.texts.new('Farm Variants').write('{}')", codes.VARIANTS),
}  # fmt: skip
ATTRIBUTE = "node = nodes.new('ShaderNodeAttribute'); node.attribute_type, node.attribute_name = "
OBSTACLES = {
    "cloth": ("cube.modifiers.new('Cloth', 'CLOTH')", "fix()", codes.SIMULATION),
    "rigid bodies": ("bpy.ops.rigidbody.world_add()", "fix()", codes.SIMULATION),
    "a zone": (f"{INPUT}tree.nodes.new('GeometryNodeSimulationOutput')", "fix()", codes.SIMULATION),
    "particles": ("cube.modifiers.new('P', 'PARTICLE_SYSTEM')", "fix()", codes.UNJUDGED),
    "stretched time": ("render.frame_map_new = 50", "fix()", codes.UNJUDGED),
    "Freestyle": ("render.use_freestyle = True", "fix()", codes.UNJUDGED),
    "a keyed shutter": ("key(render, 'motion_blur_shutter', 1, 0, 9, 9)", "fix()", codes.UNJUDGED),
    "a scene strip": (
        "scene.sequence_editor_create().strips.new_scene('A', bpy.data.scenes.new('B'), 1, 1)",
        "fix()", codes.UNJUDGED,
    ),
    "a script": (
        "bpy.data.texts.new('a.py').use_module = True", "activate(light)", codes.READS_ALL,
    ),
    "Python": ("drive(light, 'scale', 0, 'len(bpy.data.images)')", "fix()", codes.READS_ALL),
    "the cursor": (
        "drive(light, 'scale', 0, 'var', scene, 'cursor.location.x')",
        "scene.cursor.location.x = 1",
        codes.READS_ALL,
    ),
    "a node's place": (
        "drive(light, 'scale', 0, 'var', material, 'node_tree.nodes[0].location[0]')",
        "nodes[0].location.x = 1", codes.READS_ALL,
    ),
    "the active slot": (f"{ATTRIBUTE}'OBJECT', 'active_material_index'", "fix()", codes.READS_ALL),
    "a selection in a shader": (f"{ATTRIBUTE}'GEOMETRY', '.select_vert'", "fix()", codes.READS_ALL),
    "a mask of bones": (
        "cube.modifiers.new('M', 'MASK').mode = 'ARMATURE'", "fix()", codes.READS_ALL,
    ),
    "a namesake": (
        f"cube['frame_end'] = 1; {ATTRIBUTE}'VIEW_LAYER', 'frame_end'", "scene.frame_end = 99",
        codes.READS_RANGE,
    ),
    "a counter": (
        "drive(light, 'scale', 0, 'var + 1', light, 'scale.x')", "fix()", codes.READS_ALL,
    ),
    "a cycle": (
        "light.parent = cube; cube.constraints.new('TRACK_TO').target = light", "fix()",
        codes.READS_ALL,
    ),
    "a cycle of IK": (
        "obj = rig(); activate(obj, 'EDIT'); bones = obj.data.edit_bones;"
        "bones['Target'].parent = bones['Upper']; activate(obj);"
        "ik = obj.pose.bones['Lower'].constraints.new('IK');"
        "ik.target, ik.subtarget = obj, 'Target'",
        "fix()", codes.READS_ALL,
    ),
    "a driver of the range": (
        "drive(light, 'scale', 0, 'var', scene, 'frame_end')", "scene.frame_end = 99",
        codes.READS_RANGE,
    ),
    "the stamped frame": (SOME_FRAMES["a note"][0], "scene.frame_end = 100", codes.READS_RANGE),
    "the date": ("render.use_stamp = True", "fix()", codes.STAMP),
    "Edit Mode": ("", "activate(cube, 'EDIT')", codes.EDIT_MODE),
}  # fmt: skip
PROP = "cube.name = 'Prop'; cube['a'] = 0.0; cube.property_overridable_library_set('[\"a\"]', True)"
LINKING = {
    "library": (PROP, "fix()"),
    "library later": (PROP, LATER),
    "linked": ("link('Prop')", "activate(light)"),
    "overridden": (
        "obj = link('Prop', override=True); obj.animation_data.action = None;"
        "key(obj, 'scale', 1, [1] * 3, 9, [2] * 3); key(obj, '[\"a\"]', 1, 0.0, 9, 1.0);"
        "scene.frame_set(1)", LATER,
    ),
}  # fmt: skip


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("versions")
    cases = LINKING | ONLY_SAVED | SOME_FRAMES | ALL_FRAMES | BESIDES | OBSTACLES
    (folder / "cases.json").write_text(json.dumps({k: v[:2] for k, v in cases.items()}), "utf-8")
    run_script("embedded", "make_edited_versions", folder)
    return folder


def version(folder, name, library=None):
    files = {MAIN: name, "library": library} if library else {MAIN: name}
    found = {key: read_inventory(folder / f"{one}.blend") for key, one in files.items()}
    return msgspec.msgpack.decode(msgspec.msgpack.encode(found), type=dict[str, Inventory])


def changes(folder, name, **more):
    return compare(version(folder, name), version(folder, f"{name}, edited"), FRAMES, **more)


def test_a_file_that_was_only_saved_has_not_changed(folder):
    found = {name: changes(folder, name)[:4] for name in ONLY_SAVED}
    assert found == dict.fromkeys(ONLY_SAVED, ([], [], [], None))


def test_keys_change_the_frames_around_them(folder):
    found = {name: changes(folder, name).frames for name in SOME_FRAMES}
    assert found == {name: case[2] for name, case in SOME_FRAMES.items()}
    [named] = changes(folder, "a key").named
    assert (named.code, named.values["name"]) == (codes.ANIMATION, "Cube")


def test_other_edits_change_all_frames_and_are_named(folder):
    found = {name: changes(folder, name) for name in ALL_FRAMES}
    named = {k: (v.frames, [words(one).line for one in v.named][-1:]) for k, v in found.items()}
    assert named == {name: (FRAMES, [case[2]]) for name, case in ALL_FRAMES.items()}


def test_range_output_and_sound_keep_all_pictures(folder):
    found = {name: changes(folder, name) for name in BESIDES}
    kept = {k: (v.frames, v.named, [one.code for one in v.besides]) for k, v in found.items()}
    assert kept == {name: ([], [], [case[2]]) for name, case in BESIDES.items()}


def test_where_nothing_can_be_proved_it_says_why(folder):
    found = {name: changes(folder, name) for name in OBSTACLES}
    why = {k: (v.frames, bool(v.named), v.obstacle and v.obstacle.code) for k, v in found.items()}
    assert why == {name: (FRAMES, True, case[2]) for name, case in OBSTACLES.items()}


def test_libraries_count(folder):
    def changed(name, library):
        old, new = version(folder, name, "library"), version(folder, f"{name}, edited", library)
        return compare(old, new, FRAMES).frames

    assert changed("linked", "library") == changed("overridden", "library") == []
    assert changed("linked", "library, edited") == FIXED
    assert changed("linked", "library later, edited") == []
    assert changed("overridden", "library later, edited") == FRAMES  # it lacks that animation
    assert changes(folder, "linked").frames == []  # missing in both


def test_compression_does_not_count(folder, tmp_path):
    with zstandard.open(folder / "nothing.blend") as packed:
        (tmp_path / "plain.blend").write_bytes(packed.read())
    assert version(tmp_path, "plain") == version(folder, "nothing")


@pytest.mark.parametrize("size", [0, 20, 5000, -100])
def test_a_damaged_file_proves_nothing(folder, tmp_path, size):
    with zstandard.open(folder / "nothing.blend") as packed:
        (tmp_path / "cut.blend").write_bytes(packed.read()[:size])
    found = compare(version(folder, "nothing"), version(tmp_path, "cut"), FRAMES)
    assert (found.frames, found.obstacle.code) == (FRAMES, codes.UNREADABLE)


def test_an_older_file_is_only_known_to_equal_itself(tmp_path):
    example = Path(__file__).parents[4] / "examples/orrery.blend"
    old = read_inventory(example)
    assert old.blender < 500
    assert compare({MAIN: old}, {MAIN: old}, FRAMES).frames == []
    new = msgspec.structs.replace(old, content=b"other")
    assert compare({MAIN: old}, {MAIN: new}, FRAMES).obstacle.code == codes.OLD_BLENDER
