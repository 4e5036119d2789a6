"""Creates a scene for every setting that may change rendered frames. Runs in Blender.

Each scene differs from the first one in a single property. Introspection finds the properties, so
those of new Blender versions are included. `settings.json` lists each scene's changed property and
job settings.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import evaluate_settings, set_quick_rendering

# Properties that only have an effect if others are set, by the beginning of their names.
REQUIREMENTS = (
    ("render.border_", {"render.use_border": True}),
    ("render.use_crop_to_border", {"render.use_border": True}),
    ("render.use_stamp_filename", {"render.use_stamp": True, "render.resolution_x": 1200}),
    ("render.use_stamp_", {"render.use_stamp": True, "render.resolution_x": 150}),
    ("render.stamp_", {"render.use_stamp": True, "render.use_stamp_frame": True}),
    ("render.simplify_", {"render.use_simplify": True}),
    ("render.motion_blur_", {"render.use_motion_blur": True}),
    ("render.use_spherical_stereo", {"render.use_multiview": True}),
    ("render.views_format", {"render.use_multiview": True}),
    ("render.image_settings.views_format", {"render.use_multiview": True}),
    ("render.image_settings.exr_codec", {"render.image_settings.file_format": "OPEN_EXR"}),
    ("render.image_settings.use_preview", {"render.image_settings.file_format": "OPEN_EXR"}),
    ("render.image_settings.tiff_codec", {"render.image_settings.file_format": "TIFF"}),
    ("render.image_settings.quality", {"render.image_settings.file_format": "JPEG"}),
    ("render.image_settings.jpeg2k_", {"render.image_settings.file_format": "JPEG2000"}),
    ("render.image_settings.use_jpeg2k_", {"render.image_settings.file_format": "JPEG2000"}),
    ("render.image_settings.cineon_", {"render.image_settings.file_format": "DPX"}),
    ("render.image_settings.use_cineon_", {"render.image_settings.file_format": "DPX"}),
)
# Properties of all data-blocks; and the engine: EEVEE takes minutes without a graphics card.
EXCLUDED = {one.identifier for one in bpy.types.ID.bl_rna.properties} | {"engine"}
OWNERS = {"": "Scene", "render.": "RenderSettings", "render.image_settings.": "ImageFormatSettings"}
MAX_CHOICES = 20  # per property


def first_scene() -> Any:
    """Return a scene with a turning, glowing cube and two cameras."""
    bpy.ops.wm.read_factory_settings(use_empty=True)
    scene = bpy.context.scene
    set_quick_rendering(scene, 32)
    scene.render.stamp_font_size = 8
    for name in dir(scene.render):
        if name.startswith("use_stamp_"):  # files contain these, and some always differ
            setattr(scene.render, name, False)
    scene.frame_start, scene.frame_end = 1, 2
    scene.world = bpy.data.worlds.new("world")
    bpy.ops.mesh.primitive_cube_add()
    cube = bpy.context.object
    material = bpy.data.materials.new("glow")
    material.use_nodes = True
    nodes = material.node_tree
    nodes.nodes.clear()
    output = nodes.nodes.new("ShaderNodeOutputMaterial")
    glow = nodes.nodes.new("ShaderNodeEmission")
    coordinates = nodes.nodes.new("ShaderNodeTexCoord")
    nodes.links.new(coordinates.outputs["Generated"], glow.inputs["Color"])
    nodes.links.new(glow.outputs[0], output.inputs["Surface"])
    cube.data.materials.append(material)
    for frame, angle in ((1, 0.3), (3, 0.9)):
        cube.rotation_euler = (angle, angle, 0)
        cube.keyframe_insert("rotation_euler", frame=frame)
    for name, x in (("left", -1.0), ("right", 1.0)):
        camera = bpy.data.objects.new(name, bpy.data.cameras.new(name))
        camera.location = (x, 0, 5)
        scene.collection.objects.link(camera)
    scene.camera = bpy.data.objects["left"]
    scene.view_layers[0].freestyle_settings.linesets.new("lines")
    scene.timeline_markers.new("second", frame=2)
    return scene


def properties() -> Iterator[tuple[str, Any]]:
    """Yield the path of each writable property, relative to the scene, and its description."""
    for path, owner in OWNERS.items():
        for one in getattr(bpy.types, owner).bl_rna.properties:
            if not one.is_readonly and one.identifier not in EXCLUDED:
                yield path + one.identifier, one


def other_values(scene: Any, path: str, description: Any) -> Iterator[Any]:
    """Yield the other values to test for a property."""
    current = scene.path_resolve(path)
    if getattr(description, "is_array", False):
        yield [0.25 if description.type == "FLOAT" else not one for one in current]
    elif description.type == "BOOLEAN":
        yield not current
    elif description.type in ("INT", "FLOAT"):
        step = 1 if description.type == "INT" else 0.3
        yield current + step if current + step <= description.hard_max else current - step
    elif description.type == "ENUM" and not description.is_enum_flag:
        choices = [one.identifier for one in description.enum_items]
        yield from [one for one in choices[:MAX_CHOICES] if one != current]
    elif description.type == "STRING":
        yield "words"
    elif path == "camera":
        yield bpy.data.objects["right"]


def set_property(scene: Any, path: str, value: Any) -> None:
    """Set a property; its path is relative to the scene."""
    owner, _, name = path.rpartition(".")
    if path == "render.image_settings.file_format" and hasattr(
        scene.render.image_settings, "media_type"
    ):
        kinds = {"OPEN_EXR_MULTILAYER": "MULTI_LAYER_IMAGE", "FFMPEG": "VIDEO"}
        scene.render.image_settings.media_type = kinds.get(value, "IMAGE")
    setattr(scene.path_resolve(owner) if owner else scene, name, value)


def scenes() -> Iterator[tuple[Any, str]]:
    """Create a scene for every value of every property; yield it with a text "property=value"."""
    first = first_scene()
    yield first, ""
    for path, description in list(properties()):
        requirements = next(
            (requirements for start, requirements in REQUIREMENTS if path.startswith(start)), {}
        )
        for value in other_values(first, path, description):
            scene = first.copy()
            scene.use_fake_user = True  # otherwise Blender would not save it
            for lines in scene.view_layers[0].freestyle_settings.linesets:
                lines.linestyle = lines.linestyle or bpy.data.linestyles.new("lines")
            try:
                for needed, required in requirements.items():
                    set_property(scene, needed, required)
                set_property(scene, path, value)
            except (AttributeError, TypeError, ValueError, RuntimeError):
                bpy.data.scenes.remove(scene)  # this Blender does not allow the value
                continue
            yield scene, f"{path}={getattr(value, 'name', value)}"


def main(folder: Path, settings: str) -> None:
    """Save the scenes, and a file with their job settings for a job type with these `settings`."""
    blendfile = folder / "settings.blend"
    answers = []
    created = list(scenes())
    bpy.ops.wm.save_as_mainfile(filepath=str(blendfile))  # some settings contain its name
    for number, (scene, changed) in enumerate(created):
        scene.name = f"{number}"
        values, errors = evaluate_settings(scene, str(blendfile), settings)
        answers.append({"changed": changed, "settings": values, "errors": errors})
    (folder / "settings.json").write_text(json.dumps(answers), encoding="utf-8")
    bpy.ops.wm.save_as_mainfile(filepath=str(blendfile))


if __name__ == "__main__":
    main(Path(sys.argv[-2]), sys.argv[-1])
