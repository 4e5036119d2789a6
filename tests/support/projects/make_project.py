"""Creates a project that uses all kinds of files, each visible in the picture. Runs in Blender:

    blender -b --factory-startup --python make_project.py -- FOLDER

FOLDER/Projekt Größe 1/   the project (`.blender_project` marks it)
    shots/sh 010/shot.blend        the file to render: 4 x 4 tiles, one per kind of file
    lib/set.blend, lib/deep/paint.blend    linked two levels deep
FOLDER/else where/        files outside the project
"""

from __future__ import annotations

import itertools
import os
import shutil
import struct
import sys
import wave
from collections.abc import Callable
from pathlib import Path
from typing import Any

import bpy
from mathutils import Matrix

sys.path.append(str(Path(__file__).parent))
from in_blender import add_compositor, add_file_output, set_quick_rendering, strips

SIZE = 8
TILES = 4
POSITIONS = itertools.count()
COLOURS = iter([(0.1 + 0.8 * ((i * 5) % 17) / 17, (i % 7) / 7, (i % 3) / 3) for i in range(1, 60)])


def save_picture(path: Path) -> Path:
    """Save a picture in a colour that no other one has."""
    path.parent.mkdir(parents=True, exist_ok=True)
    image = bpy.data.images.new("made", SIZE, SIZE)
    image.pixels = [*next(COLOURS), 1.0] * (SIZE * SIZE)
    image.filepath_raw = str(path)
    image.file_format = "PNG"
    image.save()
    bpy.data.images.remove(image)
    return path


def start_file() -> None:
    """Start an empty file that renders 64 x 64 pixels quickly."""
    bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
    scene = bpy.context.scene
    set_quick_rendering(scene, 64)
    scene.render.image_settings.file_format = "PNG"
    scene.view_settings.view_transform = "Standard"
    scene.frame_start, scene.frame_end = 1, 2
    scene.frame_set(1)


def save(path: Path, *, compress: bool = False) -> None:
    """Save the open file without changing the paths in it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    bpy.ops.wm.save_as_mainfile(
        filepath=str(path), compress=compress, relative_remap=False, check_existing=False
    )


def emission_material(name: str, image: Any) -> Any:
    """Return a material that emits a picture's colours."""
    material = bpy.data.materials.new(name)
    material.use_nodes = True
    nodes, links = material.node_tree.nodes, material.node_tree.links
    nodes.clear()
    out, glow = nodes.new("ShaderNodeOutputMaterial"), nodes.new("ShaderNodeEmission")
    links.new(glow.outputs[0], out.inputs[0])
    if image is not None:
        texture = nodes.new("ShaderNodeTexImage")
        texture.interpolation = "Closest"
        texture.image = image
        texture.image_user.frame_duration = 100
        texture.image_user.use_auto_refresh = True
        links.new(texture.outputs[0], glow.inputs[0])
    return material


def next_position() -> tuple[float, float, float]:
    """Return the position of the next tile."""
    number = next(POSITIONS)
    return number % TILES, number // TILES, 0


def add_tile(name: str, uv: float = 1.0) -> Any:
    """Add a square at the next position."""
    mesh = bpy.data.meshes.new(name)
    mesh.from_pydata([(0, 0, 0), (0.9, 0, 0), (0.9, 0.9, 0), (0, 0.9, 0)], [], [(0, 1, 2, 3)])
    layer = mesh.uv_layers.new()
    for loop, corner in zip(layer.data, [(0, 0), (uv, 0), (uv, 1), (0, 1)], strict=True):
        loop.uv = corner
    obj = bpy.data.objects.new(name, mesh)
    obj.location = next_position()
    bpy.context.scene.collection.objects.link(obj)
    return obj


def add_picture(name: str, path: str, uv: float = 1.0, **properties: Any) -> Any:
    """Add a tile with the picture at `path`, and store this path unchanged."""
    image = bpy.data.images.new(name, 1, 1)
    image.source = "FILE"
    image.filepath_raw = path
    for key, value in properties.items():
        setattr(image, key, value)
    obj = add_tile(name, uv)
    obj.data.materials.append(emission_material(name, image))
    return image


def link(path: str, kind: str, name: str) -> Any:
    """Link a data-block from another file, and store its path unchanged."""
    with bpy.data.libraries.load(path, link=True) as (_, wanted):
        setattr(wanted, kind, [name])
    return getattr(wanted, kind)[0]


def create_libraries(project: Path, outside: Path) -> None:
    """Create the linked files: one with a material, one with a tile, one outside the project."""
    start_file()
    save_picture(project / "lib/deep/tex/paint.png")
    image = bpy.data.images.new("paint", 1, 1)
    image.source, image.filepath_raw = "FILE", "//tex/paint.png"
    unused = save_picture(project / "lib/deep/tex/nobody uses this.png")
    other = bpy.data.images.new("unused", 1, 1)
    other.source, other.filepath_raw = "FILE", str(unused)
    for material in (emission_material("paint", image), emission_material("unused", other)):
        material.use_fake_user = True
    save(project / "lib/deep/paint.blend", compress=True)

    start_file()
    save(project / "lib/set.blend")
    square = add_tile("linked")
    square.location = (0, 0, 0)
    square.data.materials.append(link("//deep/paint.blend", "materials", "paint"))
    group = bpy.data.collections.new("set")
    group.objects.link(square)
    group.use_fake_user = True
    save(project / "lib/set.blend")

    start_file()
    save_picture(outside / "props/skin.png")
    image = bpy.data.images.new("skin", 1, 1)
    image.source, image.filepath_raw = "FILE", "//skin.png"
    emission_material("skin", image).use_fake_user = True
    save(outside / "props/prop.blend")


def save_mesh_cache(path: Path) -> None:
    """Save a point cache (MDD) that moves the corners of a tile."""
    path.parent.mkdir(parents=True, exist_ok=True)
    frames = [[(0, 0), (0.5 + f / 10, 0), (0.9, 0.9), (0, 0.9)] for f in range(4)]
    content = struct.pack(">2i4f", 4, 4, *range(4))
    for corners in frames:
        content += b"".join(struct.pack(">3f", x, y, 0) for x, y in corners)
    path.write_bytes(content)


def add_alembic_tile(path: Path) -> None:
    """Add a tile that has its normal size only if its Alembic file is found."""
    exported = add_tile("alembic")
    position = exported.location.copy()
    bpy.ops.object.select_all(action="DESELECT")
    exported.select_set(True)
    bpy.ops.wm.alembic_export(filepath=str(path), selected=True, start=1, end=2)
    bpy.data.objects.remove(exported)
    bpy.ops.wm.alembic_import(filepath=str(path), always_add_cache_reader=True)
    bpy.data.cache_files[0].filepath = "//../../cache/tile.abc"
    imported = bpy.context.object
    imported.location = position
    imported.data.transform(Matrix.Scale(0.1, 4))
    imported.data.materials.clear()
    imported.data.materials.append(emission_material("alembic", None))


def add_volume(path: Path) -> None:
    """Add a volume that emits light where its OpenVDB file has density."""
    path.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(Path(__file__).with_name("cloud.vdb"), path)
    volume = bpy.data.volumes.new("cloud")
    volume.filepath = "//../../cache/cloud.vdb"
    material = emission_material("cloud", None)
    nodes, links = material.node_tree.nodes, material.node_tree.links
    density = nodes.new("ShaderNodeAttribute")
    density.attribute_name = "density"
    links.new(density.outputs["Fac"], nodes["Emission"].inputs["Strength"])
    links.new(nodes["Emission"].outputs[0], nodes["Material Output"].inputs["Volume"])
    links.remove(nodes["Material Output"].inputs["Surface"].links[0])
    volume.materials.append(material)
    if hasattr(bpy.context.scene.cycles, "volume_biased"):  # else a frame takes seconds
        bpy.context.scene.cycles.volume_biased = True
    obj = bpy.data.objects.new("cloud", volume)
    obj.location = next_position()
    bpy.context.scene.collection.objects.link(obj)


def save_sound(path: Path) -> None:
    """Save a short silent sound."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with wave.open(str(path), "wb") as file:
        file.setnchannels(1)
        file.setsampwidth(2)
        file.setframerate(8000)
        file.writeframes(bytes(800))


def create_shot(project: Path, outside: Path) -> None:
    """Create the file to render."""
    global POSITIONS
    POSITIONS = itertools.count()
    start_file()
    blendfile = project / "shots/sh 010/shot.blend"
    save(blendfile)
    save_picture(project / "tex/relative.png")
    add_picture("relative", "//../../tex/relative.png")
    add_picture("absolute", str(save_picture(project / "tex/absolute é.png")))
    save_picture(outside / "far.png")
    add_picture("outside", "//../../../else where/far.png")
    add_picture("outside absolute", str(save_picture(outside / "deep/farther.png")))
    packed = add_picture("packed", str(save_picture(project / "tex/packed.png")))
    packed.pack()
    (project / "tex/packed.png").unlink()
    for frame in (1, 2, 3):
        save_picture(outside / f"seq/wave_{frame:03}_left.png")
    add_picture("sequence", str(outside / "seq/wave_001_left.png"), source="SEQUENCE")
    for number in (1001, 1002):
        save_picture(project / f"tex/udim.{number}.png")
    add_picture("tiles", "//../../tex/udim.<UDIM>.png", uv=2.0, source="TILED")
    save_mesh_cache(project / "cache/corners.mdd")
    moving = add_tile("cached")
    moving.data.materials.append(emission_material("plain", None))
    modifier = moving.modifiers.new("cache", "MESH_CACHE")
    modifier.cache_format, modifier.filepath = "MDD", "//../../cache/corners.mdd"
    add_volume(project / "cache/cloud.vdb")
    if bpy.app.build_options.alembic:  # some distributions build Blender without it
        add_alembic_tile(project / "cache/tile.abc")
    add_text(outside)
    save_sound(project / "sound/hush ü.wav")
    add_sound("//../../sound/hush ü.wav")
    add_linked(project, outside)
    add_camera()
    add_output()
    save(blendfile)


def add_text(outside: Path) -> None:
    """Add text with a font from a file."""
    fonts = Path(bpy.utils.system_resource("DATAFILES")) / "fonts"
    font = outside / "fonts/letters.woff2"
    font.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(fonts / "DejaVuSansMono.woff2", font)
    curve = bpy.data.curves.new("letters", "FONT")
    curve.body, curve.font = "Rg", bpy.data.fonts.load(str(font))
    curve.materials.append(emission_material("ink", None))
    obj = bpy.data.objects.new("letters", curve)
    x, y, z = next_position()
    obj.location = (x, y + 0.3, z)
    obj.scale = (0.7, 0.7, 0.7)
    bpy.context.scene.collection.objects.link(obj)


def add_sound(path: str) -> None:
    """Add a sound to the sequencer."""
    strips(bpy.context.scene).new_sound("hush", path, 1, 1)


def add_linked(project: Path, outside: Path) -> None:
    """Add a linked collection that itself uses a linked material, and a material from outside."""
    instance = bpy.data.objects.new("set", None)
    instance.instance_type = "COLLECTION"
    instance.instance_collection = link("//../../lib/set.blend", "collections", "set")
    instance.location = next_position()
    bpy.context.scene.collection.objects.link(instance)
    skin = add_tile("skin")
    skin.data.materials.append(link(str(outside / "props/prop.blend"), "materials", "skin"))


def add_camera() -> None:
    """Add a camera that shows all tiles from above."""
    eye = bpy.data.cameras.new("eye")
    eye.type, eye.ortho_scale = "ORTHO", TILES
    obj = bpy.data.objects.new("eye", eye)
    obj.location = (TILES / 2, TILES / 2, 5)
    bpy.context.scene.collection.objects.link(obj)
    bpy.context.scene.camera = obj


def add_output() -> None:
    """Add a File Output node that also saves the picture."""
    add_file_output(*add_compositor(bpy.context.scene), "//passes/", "seen_")


def main(folder: Path, more: Callable[[Path], None] = lambda _: None) -> None:
    """Create the project. `more`: creates more files."""
    project, outside = folder / "Projekt Größe 1", folder / "else where"
    project.mkdir(parents=True)
    (project / ".blender_project").mkdir()
    create_libraries(project, outside)
    create_shot(project, outside)
    more(folder)


if __name__ == "__main__":
    main(Path(os.path.abspath(sys.argv[-1])))  # noqa: PTH100 -- as Blender's own paths
