"""Runs inside Blender: the parts of a first version, and the edits that give it another look.

`SETUPS` change what the engine hands over, and with `UNSUITED` parts a frame needs more than that.
`LOOKS` must not need a render, and `NEW_RENDERS` must.
"""

from contextlib import suppress

import bpy

SETUPS, UNSUITED, LOOKS, NEW_RENDERS = {}, {}, {}, {}
VERSION = bpy.app.version
# These read other files or scenes, or they are no nodes by themselves.
_OTHER_NODES = ("OutputFile", "RLayers", "Composite", "Group", "CustomGroup", "Viewer")


def part(table):
    def add(function):
        table[function.__name__] = function
        return function

    return add


def _switch_on(owner, random, prefix, share):
    for name in dir(owner):
        is_switch = name.startswith(prefix) and isinstance(getattr(owner, name), bool)
        if is_switch and name != "use_pass_debug_sample_count" and random.random() < share:
            with suppress(AttributeError):  # it is read-only
                setattr(owner, name, True)


def _choose(shot, owner, name, values):
    """Set one of some values, of which this Blender or this format may refuse a few."""
    for value in shot.random.sample(values, len(values)):
        with suppress(TypeError):
            return setattr(owner, name, value)
    return None


def _set_format(settings, kind):
    if VERSION >= (5, 0):
        settings.media_type = "MULTI_LAYER_IMAGE" if "MULTI" in kind else "IMAGE"
    settings.file_format = kind


def _compositor(shot):
    """Return the compositor's tree, and the socket for its result."""
    scene = shot.scene
    if VERSION < (5, 0):
        scene.use_nodes = True
        return scene.node_tree, scene.node_tree.nodes["Composite"].inputs[0]
    if "Look" not in bpy.data.node_groups:
        if bpy.app.build_platform == b"Windows":  # Wine has no OpenGL, not even in software
            scene.render.compositor_device = "CPU"
        tree = bpy.data.node_groups.new("Look", "CompositorNodeTree")
        tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
        source, end = map(tree.nodes.new, ("CompositorNodeRLayers", "NodeGroupOutput"))
        tree.links.new(source.outputs[0], end.inputs[0])
        if VERSION < (5, 3):
            scene.compositing_node_group = tree
        else:
            scene.compositor_effects.new("Look").node_group = tree
    tree = bpy.data.node_groups["Look"]
    return tree, tree.nodes["Group Output"].inputs[0]


def append_node(shot, kind):
    """Return a new last node of the compositor."""
    tree, end = _compositor(shot)
    picture, node = end.links[0].from_socket, tree.nodes.new(kind)
    if inputs := [one for one in node.inputs if one.enabled and one.type == "RGBA"]:
        tree.links.new(picture, inputs[0])
    if outputs := [one for one in node.outputs if one.enabled]:
        tree.links.new(outputs[0], end)
    return node


def _passes(shot):
    """Return the sockets of all passes of all view layers."""
    tree, found = _compositor(shot)[0], []
    for layer in shot.scene.view_layers:
        node = tree.nodes.new("CompositorNodeRLayers")
        node.layer = layer.name
        found += [one for one in node.outputs if one.enabled]
    return found


def node_kinds():
    names = (name for name in dir(bpy.types) if name.startswith("CompositorNode"))
    kinds = (name for name in names if issubclass(getattr(bpy.types, name), bpy.types.Node))
    return [
        name for name in kinds if name.removeprefix("CompositorNode") not in ("", *_OTHER_NODES)
    ]


@part(SETUPS)
def view_layers(shot):
    hidden = bpy.data.collections.new("Only in one layer")
    shot.scene.collection.children.link(hidden)
    hidden.objects.link(cube := shot.cube())
    shot.scene.collection.objects.unlink(cube)
    for name in ("Front.001", "Tür"):
        layer = shot.scene.view_layers.new(name)
        layer.layer_collection.children[0].exclude = layer.use_pass_mist = True
    layer.use = shot.random.random() < 0.5


@part(SETUPS)
def passes(shot):
    for layer in shot.scene.view_layers:
        _switch_on(layer, shot.random, "use_pass_", 0.4)
        _switch_on(layer.cycles, shot.random, "use_pass_", 0.4)


@part(SETUPS)
def aovs_and_light_groups(shot):
    layer = shot.scene.view_layers[0]
    layer.aovs.add().type = "VALUE"
    layer.aovs.add().name = "Dirt"
    lamp = next(one for one in shot.scene.objects if one.type == "LIGHT")
    lamp.lightgroup = layer.lightgroups.add(name="Key").name


@part(SETUPS)
def cryptomatte(shot):
    layer = shot.scene.view_layers[0]
    layer.use_pass_cryptomatte_object = layer.use_pass_cryptomatte_material = True


@part(SETUPS)
def denoising(shot):
    shot.scene.cycles.use_denoising = True
    shot.scene.view_layers[0].cycles.denoising_store_passes = shot.random.random() < 0.5


@part(SETUPS)
def transparency(shot):
    shot.scene.render.film_transparent = True


@part(SETUPS)
def shadow_catcher(shot):
    shot.cube().is_shadow_catcher = shot.scene.render.film_transparent = True
    shot.scene.view_layers[0].cycles.use_pass_shadow_catcher = shot.random.random() < 0.5


@part(SETUPS)
def border(shot):
    render = shot.scene.render
    render.use_border, render.use_crop_to_border = True, shot.random.random() < 0.5
    render.border_min_x, render.border_max_x, render.border_min_y = 0.2, 0.83, 0.31


@part(SETUPS)
def stereo(shot):
    shot.scene.render.use_multiview = True


@part(SETUPS)
def odd_size(shot):
    render = shot.scene.render
    render.resolution_x, render.resolution_percentage = 67, 55


@part(SETUPS)
def wide_pixels(shot):
    shot.scene.render.pixel_aspect_x = 1.5


@part(SETUPS)
def grease_pencil(shot):
    shot.drawing()
    shot.scene.view_layers[0].use_pass_z = True


@part(SETUPS)
def eevee(shot):
    _choose(shot, shot.scene.render, "engine", ["BLENDER_EEVEE", "BLENDER_EEVEE_NEXT"])


@part(SETUPS)
def workbench(shot):
    shot.scene.render.engine = "BLENDER_WORKBENCH"


@part(SETUPS)
def motion_blur(shot):
    shot.scene.render.use_motion_blur = True


@part(SETUPS)
def persistent_data(shot):
    shot.scene.render.use_persistent_data = True


@part(SETUPS)
def earlier_look(shot):
    for name in shot.random.sample([*LOOKS], 2):
        LOOKS[name](shot)


@part(LOOKS)
def exposure(shot):
    view = shot.scene.view_settings
    view.exposure, view.gamma = shot.random.uniform(-2, 2), shot.random.uniform(0.7, 1.5)


@part(LOOKS)
def view_transform(shot):
    view = shot.scene.view_settings
    _choose(shot, view, "view_transform", ["AgX", "Filmic", "Raw", "Khronos PBR Neutral"])
    _choose(shot, view, "look", ["AgX - Punchy", "High Contrast"])


@part(LOOKS)
def display_and_curves(shot):
    _choose(shot, shot.scene.display_settings, "display_device", ["Display P3", "Rec.1886"])
    view = shot.scene.view_settings
    view.use_curve_mapping = view.use_white_balance = True
    view.curve_mapping.curves[0].points.new(0.4, 0.6)
    view.white_balance_temperature = shot.random.uniform(3000, 9000)


@part(LOOKS)
def dither(shot):
    shot.scene.render.dither_intensity = shot.random.uniform(0, 2)


@part(LOOKS)
def burnt_in_text(shot):
    render = shot.scene.render
    render.use_stamp = render.use_stamp_note = True
    render.use_stamp_date = render.use_stamp_render_time = render.use_stamp_filename = False
    render.stamp_note_text, render.stamp_font_size = f"v{shot.random.randrange(99)}", 8


@part(LOOKS)
def file_format(shot):
    settings = shot.scene.render.image_settings
    _set_format(settings, shot.random.choice(["PNG", "JPEG", "TIFF", "OPEN_EXR", "WEBP"]))
    _choose(shot, settings, "color_depth", ["8", "16", "32"])
    _choose(shot, settings, "color_mode", ["BW", "RGB", "RGBA"])


@part(LOOKS)
def all_passes_in_the_file(shot):
    _set_format(shot.scene.render.image_settings, "OPEN_EXR_MULTILAYER")


@part(LOOKS)
def glare(shot):
    inputs = append_node(shot, "CompositorNodeGlare").inputs
    next(one for one in inputs if one.name.endswith("Threshold")).default_value = 0.1


@part(LOOKS)
def denoise_node(shot):
    node, sockets = append_node(shot, "CompositorNodeDenoise"), _passes(shot)
    for name in ("Normal", "Albedo"):
        for socket in [one for one in sockets if one.name == f"Denoising {name}"][:1]:
            node.id_data.links.new(socket, node.inputs[name])


@part(LOOKS)
def any_node(shot):
    with suppress(RuntimeError):  # it belongs into another kind of tree
        append_node(shot, shot.random.choice(node_kinds()))


@part(LOOKS)
def pass_over_the_picture(shot):
    node = append_node(shot, "CompositorNodeAlphaOver")
    second = [one for one in node.inputs if one.type == "RGBA"][1]
    node.id_data.links.new(shot.random.choice(_passes(shot)), second)
    next(one for one in node.inputs if one.type == "VALUE").default_value = 0.5


@part(LOOKS)
def matte(shot):
    node = append_node(shot, "CompositorNodeCryptomatteV2")
    node.scene, node.matte_id = shot.scene, "Cube"


@part(LOOKS)
def file_outputs(shot):
    tree = _compositor(shot)[0]
    node, sockets = tree.nodes.new("CompositorNodeOutputFile"), _passes(shot)
    kind = shot.random.choice(["PNG", "OPEN_EXR", "OPEN_EXR_MULTILAYER"])
    _set_format(node.format, kind)
    setattr(node, "directory" if VERSION >= (5, 0) else "base_path", f"//out/{node.name}/")
    for at, socket in enumerate(shot.random.sample(sockets, min(5, len(sockets)))):
        if VERSION >= (5, 0):
            node.file_output_items.new(socket.type.replace("VALUE", "FLOAT"), f"pass{at}_")
        else:
            node.file_slots.new(f"pass{at}_")
        tree.links.new(socket, node.inputs[f"pass{at}_"])


@part(LOOKS)
def compositor_switched_off(shot):
    shot.scene.render.use_compositing = False
    exposure(shot)


@part(NEW_RENDERS)
def new_pass(shot):
    shot.scene.view_layers[0].aovs.add().name = "New"


@part(NEW_RENDERS)
def exposure_of_cycles(shot):
    shot.scene.render.engine, shot.scene.cycles.film_exposure = "CYCLES", 2


@part(NEW_RENDERS)
def other_background(shot):
    shot.scene.render.film_transparent ^= True


@part(UNSUITED)
def freestyle(shot):
    shot.scene.render.use_freestyle = True
    shot.scene.view_layers[0].freestyle_settings.linesets.new("Lines")


@part(UNSUITED)
def other_scene_in_the_compositor(shot):
    other = shot.scene.copy()
    append_node(shot, "CompositorNodeRLayers").scene = other


@part(UNSUITED)
def unused_layer_in_the_compositor(shot):
    shot.scene.view_layers.new("Off").use = False
    append_node(shot, "CompositorNodeRLayers").layer = "Off"
