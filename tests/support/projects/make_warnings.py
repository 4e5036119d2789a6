"""Creates a file with missing files, most of which the rendering does not need. Runs in Blender:

    blender -b --factory-startup --python make_warnings.py -- FOLDER

FOLDER/warnings/shot.blend   all its pictures are missing; each is named after what uses it
FOLDER/warnings/lib.blend    has an unbaked cloth, which the shot overrides and bakes
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import add_camera


def missing_image(name: str) -> Any:
    """Add a picture whose file is missing."""
    image = bpy.data.images.new(name, 1, 1)
    image.source, image.filepath = "FILE", f"//{name}.png"
    return image


def add_square(name: str, collection: Any, *, muted: bool = False) -> Any:
    """Add a square with its own missing picture to a collection."""
    mesh = bpy.data.meshes.new(name)
    mesh.from_pydata([(0, 0, 0), (1, 0, 0), (1, 1, 0), (0, 1, 0)], [], [(0, 1, 2, 3)])
    obj = bpy.data.objects.new(name, mesh)
    collection.objects.link(obj)
    material = bpy.data.materials.new(name)
    material.use_nodes = True
    tree = material.node_tree
    texture = tree.nodes.new("ShaderNodeTexImage")
    texture.image, texture.mute = missing_image(name), muted
    surface = next(node for node in tree.nodes if node.type == "BSDF_PRINCIPLED")
    tree.links.new(texture.outputs[0], surface.inputs[0])
    mesh.materials.append(material)
    return obj


def add_zone(name: str, obj: Any) -> None:
    """Let a missing picture pass through a simulation of an object."""
    tree = bpy.data.node_groups.new(name, "GeometryNodeTree")
    if not hasattr(tree, "interface"):  # an old Blender without simulations
        add_square(name, bpy.context.scene.collection)
        return
    tree.interface.new_socket("Geometry", in_out="OUTPUT", socket_type="NodeSocketGeometry")
    start, end = (tree.nodes.new(f"GeometryNodeSimulation{one}put") for one in ("In", "Out"))
    start.pair_with_output(end)
    end.state_items.new("FLOAT", "colour")
    texture = tree.nodes.new("GeometryNodeImageTexture")
    texture.inputs[0].default_value = missing_image(name)
    tree.links.new(texture.outputs[0], start.inputs["colour"])
    tree.links.new(end.outputs[0], tree.nodes.new("NodeGroupOutput").inputs[0])
    obj.modifiers.new("nodes", "NODES").node_group = tree


def simulate_body(obj: Any, kind: str) -> None:
    """Add an object to its scene's rigid body simulation."""
    (scene,) = obj.users_scene
    bpy.context.window.scene = scene
    bpy.ops.rigidbody.world_add()
    scene.rigidbody_world.collection = bpy.data.collections.new("bodies")
    scene.rigidbody_world.collection.objects.link(obj)
    obj.rigid_body.type = kind


def paint_with(image: Any) -> None:
    """Choose a brush with a picture."""
    brush = bpy.data.brushes.new("brush", mode="TEXTURE_PAINT")
    brush.texture = bpy.data.textures.new("brush", "IMAGE")
    brush.texture.image = image
    if bpy.app.version < (4, 3, 0):  # later ones choose brushes from asset libraries
        bpy.context.scene.tool_settings.image_paint.brush = brush


def add_cloth(name: str, collection: Any) -> Any:
    """Add an object with a cloth simulation to a collection."""
    obj = bpy.data.objects.new(name, bpy.data.meshes["plain"])
    collection.objects.link(obj)
    return obj.modifiers.new("cloth", "CLOTH")


def move_by_file(child: Any, collection: Any, path: str) -> None:
    """Animate `child` with a missing file, through parents that are not rendered."""
    bpy.ops.cachefile.open(filepath=path)
    near, far = (bpy.data.objects.new(name, None) for name in ("near", "far"))
    for parent in (near, far):
        collection.objects.link(parent)
        parent.hide_render = True
    child.parent, near.parent = near, far
    far.constraints.new("TRANSFORM_CACHE").cache_file = bpy.data.cache_files[0]


def cut_by_linked(obj: Any, collection: Any, path: Path) -> None:
    """Cut `obj` with a linked object that is not rendered, but adds its material."""
    with bpy.data.libraries.load(str(path), link=True) as (_, data_to):
        data_to.objects = ["cut out"]
    collection.objects.link(data_to.objects[0])
    obj.modifiers.new("cut", "BOOLEAN").object = data_to.objects[0]


def add_instanced_asset(excluded_collection: Any, visible: Any) -> None:
    """Add an asset that only its instance shows; its object is in a nested collection."""
    asset, part = (bpy.data.collections.new(name) for name in ("asset here", "part"))
    excluded_collection.children.link(asset)
    asset.children.link(part)
    add_square("instanced", part)
    shown = bpy.data.objects.new("instance", None)
    shown.instance_type, shown.instance_collection = "COLLECTION", asset
    visible.objects.link(shown)


def start_file() -> Any:
    """Start an empty file with a camera."""
    bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
    scene = bpy.context.scene
    scene.frame_start, scene.frame_end = 1, 2
    scene.camera = add_camera(scene)
    mesh = bpy.data.meshes.new("plain")
    mesh.from_pydata([(0, 0, 0), (1, 0, 0), (1, 1, 0)], [], [(0, 1, 2)])
    return scene


def create_library(path: Path) -> None:
    """Create the library with the cloth."""
    scene = start_file()
    asset = bpy.data.collections.new("asset")
    scene.collection.children.link(asset)
    add_cloth("baked in the shot", asset)
    add_square("cut out", scene.collection).hide_render = True
    bpy.ops.wm.save_as_mainfile(filepath=str(path))


def bake_override(scene: Any, path: Path) -> None:
    """Link, override and bake the cloth."""
    with bpy.data.libraries.load(str(path), link=True) as (_, data_to):
        data_to.collections = ["asset"]
    linked = data_to.collections[0]
    scene.collection.children.link(linked)  # else Blender 5.3 overrides nothing
    override = linked.override_hierarchy_create(scene, scene.view_layers[0], do_fully_editable=True)
    if linked in scene.collection.children.values():
        scene.collection.children.unlink(linked)
    override.all_objects[0].modifiers["cloth"].point_cache.frame_end = 2
    bpy.ops.ptcache.bake_all(bake=True)


def bake_to_disk(path: Path) -> None:
    cache = add_cloth("flag", start_file().collection).point_cache
    bpy.ops.wm.save_as_mainfile(filepath=str(path))
    cache.frame_end, cache.use_disk_cache = 2, True
    bpy.ops.ptcache.bake_all(bake=True)
    bpy.ops.wm.save_as_mainfile(filepath=str(path))


def main(folder: Path) -> None:
    """Create all files."""
    folder.mkdir(parents=True)
    bake_to_disk(folder / "baked.blend")
    create_library(folder / "lib.blend")
    scene = start_file()
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "shot.blend"))
    bake_override(scene, folder / "lib.blend")
    visible = scene.collection
    move_by_file(add_square("needed", visible), visible, str(folder / "moves.abc"))
    cut_by_linked(bpy.data.objects["needed"], visible, folder / "lib.blend")
    add_square("hidden", visible).hide_render = True
    appearing = add_square("needed later", visible)
    appearing.hide_render = True
    appearing.keyframe_insert("hide_render", frame=1)
    add_square("muted", visible, muted=True)
    add_square("not connected", visible)
    bpy.data.materials["not connected"].node_tree.links.clear()
    if bpy.app.version < (5, 0, 0):  # later ones cannot switch nodes off
        add_square("without nodes", visible)
        bpy.data.materials["without nodes"].use_nodes = False
    excluded_collection = bpy.data.collections.new("excluded")
    visible.children.link(excluded_collection)
    add_square("excluded", excluded_collection)
    add_instanced_asset(excluded_collection, visible)
    scene.view_layers[0].layer_collection.children["excluded"].exclude = True
    reference = bpy.data.objects.new("reference", None)
    reference.empty_display_type, reference.data = "IMAGE", missing_image("reference")
    visible.objects.link(reference)
    scene.camera.data.background_images.new().image = missing_image("background")
    paint_with(missing_image("brush"))
    viewed = missing_image("viewed")
    viewed.use_fake_user = viewed["flamenco_p2p_shown"] = True
    bpy.data.images["needed"]["flamenco_p2p_shown"] = True
    other = add_square("other scene", bpy.data.scenes.new("other").collection)
    simulate_body(other, "ACTIVE")
    simulate_body(bpy.data.objects["needed"], "PASSIVE")  # nothing moves
    add_cloth("not baked", visible)
    add_zone("needed in a zone", bpy.data.objects["not baked"])
    add_cloth("switched off", visible).show_render = False
    add_cloth("hidden cloth", visible)
    bpy.data.objects["hidden cloth"].hide_render = True
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "shot.blend"))


if __name__ == "__main__":
    main(Path(os.path.abspath(sys.argv[-1])) / "warnings")  # noqa: PTH100 -- as Blender's own paths
