"""Change each writable property of a rich scene in turn. If the key stays, so must the pixels."""

import random
from contextlib import suppress

import bpy

from tests.support.projects.in_blender import add_compositor
from tests.trials.frame_keys import stage
from tests.trials.frame_keys.properties import all_properties, other_value
from tests.trials.frame_keys.stage import (
    NoKeys,
    add,
    assign,
    cube,
    dumped_key,
    key,
    make_keys,
    pixels,
    shade,
)

_FRAME = 2
_CHANGES_PER_DRAWN_PICTURE = 25  # without a graphics card, such a picture takes seconds


def _build(folder, engine, *, drawn):
    scene = stage.new_scene(folder, engine)
    scene.render.use_motion_blur = True
    image = bpy.data.images.load(stage.save_image("wall.png", 0.5))
    surface = shade(cube(), "BsdfPrincipled")
    texture = assign(surface.id_data.nodes.new("ShaderNodeTexImage"), image=image)
    surface.id_data.links.new(texture.outputs[0], surface.inputs[0])
    assign(cube().modifiers.new("smooth", "SUBSURF"), render_levels=1)
    stage.add_hair(cube()).settings.count = 10
    floor = stage.add_cube("floor", location=(0, 0, -4), size=5)
    floor.data.color_attributes.new("paint", "BYTE_COLOR", "CORNER")
    shade(floor, "VertexColor", layer_name="paint")
    scene.collection.children.link(stage.collect(floor))
    prop = stage.add_cube("prop", location=(2, 2, 0), size=1)
    shade(prop, "TexCoord", "Object", object=add("empty"))
    copy = add("copy", instance_type="COLLECTION", instance_collection=stage.collect(prop))
    stage.animate(copy, "location", {1: (0, 0, 0), 4: (-2, 0, 0)})
    text = add("text", assign(bpy.data.curves.new("text", "FONT"), body="A", size=2))
    shade(assign(text, location=(-2.5, -2.5, 0)), "TexCoord", "Generated")
    add("spot", assign(bpy.data.lights.new("spot", "SPOT"), energy=300), location=(0, 0, 5))
    assign(scene.camera.data.dof, use_dof=True, focus_object=copy, aperture_fstop=0.3)
    tree, picture = add_compositor(scene)
    curves = tree.nodes.new("CompositorNodeCurveRGB")
    tree.links.new(curves.outputs[0], picture.links[0].to_socket)
    tree.links.new(picture, curves.inputs["Image"])
    if drawn:
        drawing = assign(stage.add_drawing(), location=(1, -1, 3), scale=(0.5, 0.5, 0.5))
        drawing.shader_effects.new("tint", "FX_COLORIZE")
    bpy.ops.wm.save_mainfile()


def _change(path, name, seed, *, is_animated=False):
    """Change a property, at once or from the first frame to the next; return whether it can be."""
    print("Changing", path, name, flush=True)  # noqa: T201 -- in case Blender crashes
    chance = random.Random(f"{seed} {path} {name}")
    with suppress(AttributeError, IndexError, RuntimeError, TypeError, ValueError):
        owner = bpy.data.path_resolve(path)
        value = getattr(owner, name)
        if is_animated and not owner.keyframe_insert(name, frame=_FRAME - 1):
            return False
        setattr(owner, name, other_value(owner.bl_rna.properties[name], value, chance))
        return owner.keyframe_insert(name, frame=_FRAME) if is_animated else value is not None
    return False


def _revert():
    bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath)


def _key_and_inputs():
    with suppress(NoKeys):
        return dumped_key(_FRAME)
    return None, None


def _try_animated(properties, seed):
    """Check that a frame has the same key after another one, whose digests are remembered."""
    for one in properties:
        _revert()
        if _change(*one, seed, is_animated=True):
            with suppress(NoKeys):
                later = make_keys(bpy.context.scene, [_FRAME - 1, _FRAME])[_FRAME].key
                yield ".".join(one), "" if later == key(_FRAME) else "an old digest is used"


def _try_changed(properties, seed, per_picture):
    """Check the pixels after the changes that keep the key. Some may share one picture."""
    _revert()
    first_key, first_inputs, first_pixels = key(_FRAME), dumped_key(_FRAME)[1], pixels(_FRAME)

    def keep_pixels(changes):
        _revert()
        return all(_change(*one, seed) for one in changes) and pixels(_FRAME) == first_pixels

    unnoticed = []
    for one in properties:
        _revert()
        if not _change(*one, seed):
            continue
        found, inputs = _key_and_inputs()
        if found == first_key:
            unnoticed.append(one)
        else:
            yield ".".join(one), "the key has changed, but not its dump" * (inputs == first_inputs)
    for start in range(0, len(unnoticed), per_picture):
        changes = unnoticed[start : start + per_picture]
        are_harmless = keep_pixels(changes)
        for one in changes:
            is_harmless = are_harmless or keep_pixels([one])
            yield ".".join(one), "" if is_harmless else "the pixels have changed, but not the key"


def sweep(folder, engine, *, count=None, seed=0, animated=False, drawn=False, only=""):
    """Yield the path of each changed property with its failure, or with ""."""
    _build(folder, engine, drawn=drawn)
    _revert()
    properties = [one for one in all_properties() if only in ".".join(one)]
    random.Random(seed).shuffle(properties)
    if animated:
        return _try_animated(properties[:count], seed)
    is_slow = drawn or engine != "CYCLES"
    return _try_changed(properties[:count], seed, _CHANGES_PER_DRAWN_PICTURE if is_slow else 1)
