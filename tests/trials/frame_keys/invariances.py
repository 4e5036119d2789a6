"""What must not change keys, and what a key pass must not change. Each case checks by itself."""

import os
import shutil
from contextlib import contextmanager
from pathlib import Path, PureWindowsPath

import bmesh
import bpy

from tests.support.projects.in_blender import add_compositor, add_file_output
from tests.trials.frame_keys import stage
from tests.trials.frame_keys.stage import add, animate, assign, cube, make_keys, of_farm

_FRAMES = range(1, 6)


@contextmanager
def _same_keys(scene):
    """Give the cube a texture and a way to go, and compare the keys around a context."""
    stage.shade(cube(), "TexImage", image=bpy.data.images.load(stage.save_image("wall.png", 0.5)))
    animate(cube(), "location", {1: (0, 0, 0), 5: (1, 0, 0)})
    before = make_keys(scene, _FRAMES)
    assert len(set(before.values())) == len(_FRAMES)
    yield
    assert make_keys(bpy.context.scene, _FRAMES) == before


def state_of_the_editor(scene):
    with _same_keys(scene):
        scene.frame_set(4)
        assign(scene, frame_start=2, frame_end=300, audio_volume=0.5).cursor.location = 1, 2, 3
        scene.timeline_markers.new("note", frame=2)
        bpy.ops.object.mode_set(mode="EDIT")
        bpy.ops.mesh.select_all(action="DESELECT")
        bpy.ops.object.mode_set(mode="OBJECT")
        cube().select_set(False)
        cube().hide_set(True)
        assign(cube().active_material.node_tree.nodes[0], location=(9, 9), select=False, hide=True)


def playhead_with_a_keyed_holdout(scene):
    animate(cube(), "is_holdout", {3: True, 1: False})
    with _same_keys(scene):
        scene.frame_set(4)


def settings_of_a_worker(scene):
    node = add_file_output(*add_compositor(scene), "//passes/", "colour")
    with _same_keys(scene):
        of_farm("rendering.scene_settings").prepare_scenes("", "", has_output=True)
        assign(scene.render, use_overwrite=False, use_placeholder=True, use_persistent_data=True)
        assign(scene.render, filepath="//other/", threads_mode="FIXED", threads=1)
        setattr(node, "directory" if hasattr(node, "directory") else "base_path", "//other/")
        stage.pixels(3)
        scene.cycles.denoising_use_gpu = True
        scene.render.ffmpeg.gopsize = 3
        scene["baked_from"] = "//shot.blend"


def nodes_without_an_effect(scene):
    tree, picture = add_compositor(scene)
    with _same_keys(scene):
        tree.nodes.new("NodeFrame")
        tree.links.new(picture, tree.nodes.new("CompositorNodeViewer").inputs[0])
        cube().active_material.node_tree.nodes.new("ShaderNodeTexNoise")


def which_node_saves_which_pass(scene):
    tree, picture = add_compositor(scene)
    first, second = (add_file_output(tree, picture, f"//{name}/", "pass") for name in "ab")
    name = "directory" if hasattr(first, "directory") else "base_path"

    def key_with(*folders):
        for node, folder in zip((first, second), folders, strict=True):
            setattr(node, name, folder)
        return stage.key(2)

    assert key_with("//a/", "//b/") == key_with("//v2/a/", "//v2/b/") != key_with("//b/", "//a/")


def uv_map_that_nothing_reads(scene):
    other = stage.add_cube("other")
    stage.shade(other, "TexCoord", "Object")
    with _same_keys(scene):
        other.data.uv_layers[0].data.foreach_set("uv", [0.5] * 48)


def properties_of_an_addon(scene):
    with _same_keys(scene):
        bpy.types.Object.rating = bpy.props.IntProperty()
        cube().rating = 3
    del bpy.types.Object.rating


def name_and_folder_of_the_file(scene):
    with _same_keys(scene):
        bpy.ops.wm.save_mainfile()
        old = Path(bpy.data.filepath)
        folder = shutil.move(old.parent, old.parent.with_name("elsewhere"))
        bpy.ops.wm.open_mainfile(filepath=str((folder / old.name).rename(folder / "shot1.blend")))


def number_of_the_frame(scene):
    scene.render.use_motion_blur = True
    stage.drive(scene.camera.data, "lens", "40 + fmod(frame, 4)")
    keys = make_keys(scene, [2, 3, 6])
    assert keys[2] == keys[6] != keys[3]


def time_for_one_frame(scene):
    scene.view_layers.new("second")
    assert make_keys(scene, [4, 2, 3], limit_s=0) == make_keys(scene, [4])


def override_after_a_cut(scene):
    close = add("close", bpy.data.cameras.new("close"))
    scene.timeline_markers.new("wide", frame=1).camera = scene.camera
    scene.timeline_markers.new("close", frame=3).camera = close
    of_farm("overrides.enforcement").hold(
        "scene.camera.data.lens = 20\nscene.render.engine = 'CYCLES'"
    )
    held = make_keys(scene, _FRAMES)
    stage.pixels(3)
    close.data.lens = 20
    assert make_keys(scene, _FRAMES) == held


def no_trace_of_a_pass(scene):
    scene.view_layers[0].use_pass_diffuse_color = True
    tree, picture = add_compositor(scene)
    colour = next(one for one in picture.node.outputs if one.enabled and "Diff" in one.name)
    add_file_output(tree, colour, "//pictures/", "colour")
    scene.timeline_markers.new("wide", frame=1).camera = scene.camera
    scene.timeline_markers.new("close", frame=7).camera = add("close", scene.camera.data)
    scene.frame_set(7)
    before = stage.pixels(2)
    folder = Path(bpy.path.abspath("//"))
    shutil.rmtree(folder / "pictures")
    of_farm("console").flush_output()
    printed = os.fstat(1).st_size
    make_keys(scene, _FRAMES)
    of_farm("console").flush_output()
    assert os.fstat(1).st_size == printed
    assert [path.name for path in folder.iterdir()] == ["shot.blend"]
    assert (scene.frame_current, scene.camera.name, scene.render.engine) == (7, "close", "CYCLES")
    assert stage.pixels(2) == before


def path_on_a_server(scene):
    text = r"\\server\share\wall.png"
    path = of_farm("keys.files").path_of(scene, text)
    assert PureWindowsPath(str(path)) == PureWindowsPath(text)


def path_of_a_missing_file(scene):
    image = bpy.data.images.load(stage.save_image("wall.png", 0.5))
    user = stage.shade(cube(), "TexImage", image=image).image_user
    image.filepath = "//oak/wall1.png"
    before = stage.key(2)
    image.filepath = "//pine/wall1.png"
    assert stage.key(2) != before
    image.source, user.frame_duration = "SEQUENCE", 8
    assert len(set(make_keys(scene, _FRAMES).values())) == len(_FRAMES)


def device_of_the_scene_but_not_of_the_worker(scene):
    on_processor = make_keys(scene, [2])[2].keys
    scene.cycles.device = "GPU"
    assert make_keys(scene, [2])[2].keys.of_render != on_processor.of_render
    with _same_keys(scene):
        of_farm("devices.device_choice").use_best_device("", "", "allowed")
        stage.pixels(2)
        bpy.app.handlers.render_init.pop()


@stage.needs(5, 2)
def texture_cache_unless_it_is_generated(scene):
    scene.render.use_auto_generate_texture_cache = True
    with _same_keys(scene):
        stage.pixels(2)
    scene.render.use_auto_generate_texture_cache = False
    with_cache = stage.key(2)
    (cached,) = Path(bpy.path.abspath("//blender_tx")).iterdir()
    os.utime(cached, (0, 0))
    outdated = stage.key(2)
    cached.unlink()
    assert stage.key(2) == outdated != with_cache


def _key_of_render_follows(scene, **view_settings):
    before = make_keys(scene, [2])[2].keys
    assign(scene.view_settings, **view_settings)
    after = make_keys(scene, [2])[2].keys
    assert after.of_look != before.of_look
    return after.of_render != before.of_render


def exposure_is_only_a_look_outside_eevee(scene):
    assert not _key_of_render_follows(scene, exposure=1)
    scene.render.engine = "BLENDER_WORKBENCH"
    assert not _key_of_render_follows(scene, exposure=2)
    is_renamed = (4, 2) <= bpy.app.version < (5, 0)
    scene.render.engine = "BLENDER_EEVEE_NEXT" if is_renamed else "BLENDER_EEVEE"
    assert _key_of_render_follows(scene, exposure=3)
    assert not _key_of_render_follows(scene, gamma=2, view_transform="Filmic")


def _follows_order_of_edges():
    before = stage.key(2)
    mesh = bmesh.new()
    mesh.from_mesh(cube().data)
    mesh.edges.sort(key=lambda edge: -edge.index)
    mesh.to_mesh(cube().data)
    cube().data.update()
    return stage.key(2) != before


@stage.needs(4, 5)
def order_of_edges_unless_it_may_show(scene):
    cube().data.shade_smooth()
    cube().data.edges[0].use_edge_sharp = True
    stage.shade(stage.add_cube("worn"), "NewGeometry", "Pointiness")
    stage.shade(cube(), "Wireframe")
    before = stage.pixels(2)
    assert not _follows_order_of_edges()
    assert stage.pixels(2) == before
    with of_farm("temporary_changes").changed(scene.render, use_freestyle=True):
        assert _follows_order_of_edges()
    stage.shade(cube(), "NewGeometry", "Random Per Island")
    assert _follows_order_of_edges()


@stage.needs(4, 5)
def boolean_that_is_evaluated_again(_):
    bpy.ops.mesh.primitive_uv_sphere_add(location=(0.7, 0.3, 0.5))
    solver = "FLOAT" if bpy.app.version >= (5, 0) else "FAST"
    assign(cube().modifiers.new("bite", "BOOLEAN"), object=bpy.context.object, solver=solver)
    assert len({stage.key(2) for _ in range(12)}) == 1
