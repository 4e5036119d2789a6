"""Creates a file with unusual references to other files. Runs in Blender:

    blender -b --factory-startup --python make_oddities.py -- FOLDER

FOLDER/oddities/odd.blend   the file; the files that it uses are beside it

Most of them are no real ones: the tests only check which ones are found.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import strips


def touch(path: Path) -> str:
    """Create a file with any content."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"-")
    return str(path)


def cube(name: str) -> Any:
    """Add a cube, active and selected."""
    bpy.ops.mesh.primitive_cube_add()
    obj = bpy.context.object
    obj.name = name
    return obj


def simulations(folder: Path) -> None:
    """Add simulations with caches in their own folder, in a chosen one, and beside the file."""
    domain = cube("domain").modifiers.new("fluid", "FLUID")
    domain.fluid_type, domain.show_viewport = "DOMAIN", False
    domain.domain_settings.cache_directory = str(folder / "smoke")
    touch(folder / "smoke/data/fluid_data_0001.vdb")
    touch(folder / "smoke/not of the cache.txt")
    cloth = cube("cloth").modifiers.new("cloth", "CLOTH")
    cloth.point_cache.use_disk_cache = True  # this empties the cache folder
    external = cube("external").modifiers.new("cloth", "CLOTH")
    external.point_cache.use_external = True
    external.point_cache.filepath = "//chosen"
    external.point_cache.name = "run"
    touch(folder / "chosen/run_000001_00.bphys")
    touch(folder / "chosen/other_000001_00.bphys")


def nodes(folder: Path) -> None:
    """Add nodes that use files."""
    material = bpy.data.materials.new("lamp")
    material.use_nodes = True
    tree = material.node_tree
    light = tree.nodes.new("ShaderNodeTexIES")
    light.mode, light.filepath = "EXTERNAL", touch(folder / "lamp.ies")
    script = tree.nodes.new("ShaderNodeScript")
    script.mode, script.filepath = "EXTERNAL", touch(folder / "shade.osl")
    cube("lit").data.materials.append(material)
    group = bpy.data.node_groups.new("reads a file", "GeometryNodeTree")
    group.nodes.new("FunctionNodeInputString").string = touch(folder / "points.ply")
    cube("read").modifiers.new("nodes", "NODES").node_group = group
    if hasattr(bpy.types.Camera, "custom_filepath"):  # since Blender 5
        lens = bpy.data.cameras.new("lens")
        lens.type, lens.custom_mode = "CUSTOM", "EXTERNAL"
        lens.custom_filepath = touch(folder / "lens.osl")
        bpy.context.scene.collection.objects.link(bpy.data.objects.new("lens", lens))


def clips(folder: Path) -> None:
    """Add a movie clip, a strip with images, and one with a movie that has proxies."""
    for frame in (1, 2):
        picture = bpy.data.images.new("frame", 8, 8)
        (folder / "film").mkdir(exist_ok=True)
        picture.filepath_raw, picture.file_format = str(folder / f"film/f{frame:04}.png"), "PNG"
        picture.save()
        bpy.data.images.remove(picture)
    clip = bpy.data.movieclips.load(str(folder / "film/f0001.png"))
    clip.use_fake_user = True
    for name in ("one.png", "two.png", "unused.png"):
        (folder / "cut").mkdir(exist_ok=True)
        (folder / "cut" / name).write_bytes((folder / "film/f0001.png").read_bytes())
    strip = strips(bpy.context.scene).new_image("cut", str(folder / "cut/one.png"), 1, 1)
    strip.elements.append("two.png")
    (proxies := folder / "cut/BL_proxy/phone.mp4").mkdir(parents=True)
    for path in (
        folder / "cut/phone.mp4",
        proxies / "record_run.blen_tc",
        proxies / "proxy_25.avi",
    ):
        path.write_bytes((folder / "film/f0001.png").read_bytes())
    strips(bpy.context.scene).new_movie("phone", str(folder / "cut/phone.mp4"), 2, 1)


def volumes(folder: Path) -> None:
    """Add a single volume and a sequence."""
    for name in ("alone.vdb", "smoke_1.vdb", "smoke_2.vdb"):
        touch(folder / name)
    for name, path, has_frames in (("a", "//alone.vdb", False), ("b", "//smoke_1.vdb", True)):
        volume = bpy.data.volumes.new(name)
        volume.filepath, volume.is_sequence = path, has_frames
        bpy.context.scene.collection.objects.link(bpy.data.objects.new(name, volume))


def main(folder: Path, more: Callable[[Path], None] = lambda _: None) -> None:
    """Create the file. `more`: adds more to it."""
    folder.mkdir(parents=True)
    bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
    blendfile = str(folder / "odd.blend")
    bpy.ops.wm.save_as_mainfile(filepath=blendfile, relative_remap=False)
    for add_part in (simulations, nodes, clips, volumes, more):
        add_part(folder)
    missing = bpy.data.images.new("gone", 1, 1)
    missing.source, missing.filepath = "FILE", "//gone.png"
    missing.use_fake_user = True
    bpy.ops.wm.save_as_mainfile(filepath=blendfile, relative_remap=False)
    touch(folder / "blendcache_odd/636C6F7468_000001_00.bphys")


if __name__ == "__main__":
    main(Path(os.path.abspath(sys.argv[-1])) / "oddities")  # noqa: PTH100 -- as Blender's own paths
