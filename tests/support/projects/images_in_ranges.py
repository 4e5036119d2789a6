"""Renders scenes as Blender does, and in ranges as the farm does. Runs in Blender.

Arguments: a folder, and names of scenes (default: all). Each scene gets a folder with `shot.blend`,
with `alone` and `ranges` for the files, and with `made.txt`, which says of what the image is made.
"""

from __future__ import annotations

import contextlib
import io
import runpy
import sys
from pathlib import Path

import bpy

sys.path.insert(0, str(Path(__file__).parent))
from in_blender import add_compositor, add_file_output

LOADER = Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"
calls = runpy.run_path(str(LOADER))["load"]()

from flamenco_p2p_loaded.in_blender.outputs import render_outputs  # noqa: E402
from flamenco_p2p_loaded.in_blender.ranges import range_rendering  # noqa: E402
from flamenco_p2p_loaded.in_blender.rendering import render_calls  # noqa: E402

FRAME = 3
SCENES = {}


def named(function):
    SCENES[function.__name__] = function
    return function


def plain_scene():
    bpy.ops.wm.read_homefile(use_factory_startup=True)  # keeps the add-ons: they load slowly
    scene = bpy.context.scene
    scene.render.engine, scene.frame_current = "CYCLES", FRAME
    scene.render.resolution_x, scene.render.resolution_y = (
        12,
        70,
    )  # ranges need many rows, but few columns
    scene.render.image_settings.compression = 0
    cycles = scene.cycles
    cycles.samples, cycles.use_adaptive_sampling, cycles.use_denoising = 20, False, False
    bpy.ops.mesh.primitive_plane_add(size=6, location=(0, 0, -1))
    bpy.ops.mesh.primitive_monkey_add(location=(1, -1.5, 1))
    return scene


def save_as(scene, file_format):
    settings = scene.render.image_settings
    if hasattr(settings, "media_type"):
        settings.media_type = "MULTI_LAYER_IMAGE" if "LAYER" in file_format else "IMAGE"
    settings.file_format, settings.color_depth = file_format, "32"


@named
def plain(scene):
    pass


@named
def exr(scene):
    save_as(scene, "OPEN_EXR")


@named
def few_samples(scene):
    scene.cycles.samples = 3


@named
def many_samples(scene):
    scene.cycles.samples, scene.render.resolution_percentage = 300, 34


@named
def adaptive(scene):
    cycles = scene.cycles
    cycles.samples, cycles.use_adaptive_sampling, cycles.adaptive_threshold = 128, True, 0.05
    save_as(scene, "OPEN_EXR")


@named
def compositor(scene):
    tree, picture = add_compositor(scene)
    end, glare = picture.links[0].to_socket, tree.nodes.new("CompositorNodeGlare")
    tree.links.new(picture, glare.inputs[0])
    tree.links.new(glare.outputs[0], end)
    scene.view_layers[0].use_pass_normal = True
    add_file_output(tree, picture.node.outputs["Normal"], "//passes/", "normal")


@named
def simple_passes(scene):
    layer = scene.view_layers[0]
    layer.use_pass_z = layer.use_pass_mist = layer.use_pass_normal = layer.use_pass_emit = True
    layer.use_pass_object_index = layer.use_pass_position = layer.use_pass_diffuse_color = True
    layer.lightgroups.add(name="key")
    bpy.data.objects["Light"].lightgroup = "key"
    save_as(scene, "OPEN_EXR_MULTILAYER")


@named
def all_passes(scene):
    layer = scene.view_layers[0]
    for owner in (layer, layer.cycles):
        for name in dir(owner):
            if name.startswith("use_pass_") and "catcher" not in name and "pencil" not in name:
                setattr(owner, name, True)
    save_as(scene, "OPEN_EXR_MULTILAYER")


@named
def cryptomatte(scene):
    scene.view_layers[0].use_pass_cryptomatte_object = True
    tree, picture = add_compositor(scene)
    end, matte = picture.links[0].to_socket, tree.nodes.new("CompositorNodeCryptomatteV2")
    matte.scene, matte.matte_id = scene, "Cube"
    tree.links.new(picture, matte.inputs[0])
    tree.links.new(matte.outputs[0], end)


@named
def view_layers(scene):
    scene.view_layers.new("without").layer_collection.children[0].holdout = True
    scene.view_layers.new("unused").use = False
    save_as(scene, "OPEN_EXR_MULTILAYER")


@named
def samples_of_a_layer(scene):
    scene.view_layers.new("coarse").samples = 2
    save_as(scene, "OPEN_EXR_MULTILAYER")


@named
def second_scene(scene):
    other = scene.copy()
    other.cycles.seed = 5
    tree, picture = add_compositor(scene)
    end, over = picture.links[0].to_socket, tree.nodes.new("CompositorNodeAlphaOver")
    layers = tree.nodes.new("CompositorNodeRLayers")
    layers.scene, scene.render.film_transparent = other, True
    back, front = (one for one in over.inputs if one.type == "RGBA")
    for source, target in ((layers.outputs[0], back), (picture, front), (over.outputs[0], end)):
        tree.links.new(source, target)


@named
def region(scene):
    render = scene.render
    render.use_border, render.border_min_x, render.border_max_x = True, 0.13, 0.77
    render.border_min_y, render.border_max_y = 0.21, 0.9


@named
def cropped_region_in_rows(scene):
    region(scene)
    adaptive(scene)
    scene.render.use_crop_to_border = True


@named
def depth_of_field(scene):
    dof = scene.camera.data.dof
    dof.use_dof, dof.focus_distance, dof.aperture_fstop = True, 5, 0.2


@named
def motion_blur(scene):
    cube, scene.render.use_motion_blur = bpy.data.objects["Cube"], True
    for frame in (1, 5):
        cube.location.y = frame - FRAME
        cube.keyframe_insert("location", frame=frame)
    scene.frame_set(FRAME)


@named
def between_frames(scene):
    motion_blur(scene)
    scene.frame_set(FRAME, subframe=0.5)


@named
def passes_of_two_layers(scene):
    """With Persistent Data, the Cycles of Blender 3.4 fills these passes with garbage."""
    scene.render.use_motion_blur, scene.cycles.samples = True, 2
    first = scene.view_layers[0]
    first.use_pass_environment = first.use_pass_uv = first.use_pass_position = True
    sharp = scene.view_layers.new("sharp")
    sharp.use_motion_blur, sharp.use_pass_vector = False, True
    save_as(scene, "OPEN_EXR_MULTILAYER")


@named
def volume(scene):
    tree = bpy.data.materials["Material"].node_tree
    output = next(node for node in tree.nodes if node.type == "OUTPUT_MATERIAL")
    tree.links.remove(output.inputs[0].links[0])
    tree.links.new(tree.nodes.new("ShaderNodeVolumePrincipled").outputs[0], output.inputs[1])


@named
def transparent(scene):
    scene.render.film_transparent, scene.cycles.film_exposure = True, 2


@named
def stamp(scene):
    render = scene.render
    render.resolution_x = 32
    render.use_stamp = render.use_stamp_frame = True
    render.use_stamp_date = render.use_stamp_render_time = render.use_stamp_filename = False


@named
def shadow_catcher(scene):
    bpy.data.objects["Plane"].is_shadow_catcher = scene.render.film_transparent = True


@named
def colour_settings(scene):
    scene.view_settings.exposure, scene.render.dither_intensity = 1.5, 2
    scene.render.image_settings.color_management = "OVERRIDE"
    scene.render.image_settings.view_settings.view_transform = "Standard"


@named
def colour_space_of_the_file(scene):
    save_as(scene, "OPEN_EXR")
    settings, scene.cycles.samples = scene.render.image_settings, 3
    settings.color_management = "OVERRIDE"
    settings.linear_colorspace_settings.name = "ACEScg" if bpy.app.version >= (4, 0) else "XYZ"


@named
def jpeg_with_persistent_data(scene):
    scene.render.image_settings.file_format = "JPEG"
    scene.render.use_persistent_data = True


@named
def animated_samples(scene):
    scene.cycles.keyframe_insert("samples", frame=1)
    scene.cycles.keyframe_insert("use_denoising", frame=1)


@named
def stereo(scene):
    scene.render.use_multiview, scene.cycles.samples = True, 1


@named
def guiding(scene):
    scene.cycles.use_guiding = True


@named
def denoised(scene):
    scene.cycles.use_denoising = True


@named
def denoised_rows(scene):
    adaptive(scene)
    region(scene)
    scene.cycles.use_denoising, scene.cycles.denoising_prefilter = True, "FAST"
    scene.cycles.denoising_input_passes = "RGB_ALBEDO"
    scene.view_layers.new("noisy").cycles.use_denoising = False
    scene.render.film_transparent = True
    save_as(scene, "OPEN_EXR_MULTILAYER")


def render_frame(folder):
    """Render the frame, with what File Output nodes save, into a folder."""
    scene = bpy.context.scene
    scene.render.filepath = f"{folder}/######"
    render_outputs.follow_outputs(str(folder))
    if scene.frame_subframe:  # as F12
        scene.render.filepath = f"{folder}/{FRAME:06}"
        bpy.ops.render.render(write_still=True)
    else:
        render_calls.render_frames(scene, FRAME, FRAME)


def compare(folder, name):
    folder.mkdir(parents=True)
    SCENES[name](plain_scene())
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "shot.blend"), compress=False)
    bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath)
    render_frame(folder / "alone")
    # Two machines. Their ranges overlap, and nobody has rendered the last ones.
    for parts in ([(0, 0), (0, 1), (21, 40), (30, 33)], [(1, 21), (40, 57)]):
        bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath)
        session = range_rendering.ImageSession()
        moment = FRAME, bpy.context.scene.frame_subframe
        session.open(bpy.context.scene, moment, folder / "parts", why_whole="")
        for first, end in parts:
            session.render_slices(first, end, 64)
    with contextlib.redirect_stdout(io.StringIO()) as said:
        session.finish(lambda: render_frame(folder / "ranges"))
    (folder / "made.txt").write_text(said.getvalue(), encoding="utf-8")


if __name__ == "__main__":
    top, *names = sys.argv[sys.argv.index("--") + 1 :]
    can_denoise = __import__("_cycles").with_openimagedenoise
    for one in names or SCENES:
        if can_denoise or not one.startswith("denoised"):
            compare(Path(top, one), one)
