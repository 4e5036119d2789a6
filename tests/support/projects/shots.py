"""A small film: shots that link one library, some of which use the texture wood.png."""

from __future__ import annotations

import shutil
from pathlib import Path

from PIL import Image

from tests.integration.farm.studio import save_scenes

_SHOT = """
scene.frame_end, scene.render.filepath = 1, {output!r}
with bpy.data.libraries.load({library!r}, link=True) as (_, linked):
    linked.objects = ["Cube"]
scene.collection.objects.link(linked.objects[0])
bpy.data.libraries[0].filepath = "//props.blend"
scene.collection.objects.link(bpy.data.objects.new("Side", scene.camera.data))
tree = bpy.data.materials["Material", None].node_tree
node = tree.nodes.new("ShaderNodeTexImage")
node.image = bpy.data.images.new("texture", 1, 1)
node.image.source, node.image.filepath = {source!r}, {path!r}
tree.links.new(node.outputs[0], tree.nodes["Principled BSDF"].inputs[0])
"""
_TEXTURES = {
    "wood": ("FILE", "//wood.png", "//frames/"),
    "smoke": ("SEQUENCE", "//cache/smoke_0001.png", "//frames/"),
    "comp": ("SEQUENCE", "//frames/0001.png", "//frames/comp_"),
}


def save_templates(folder: Path) -> None:
    library = folder / "props.blend"
    shots = {
        folder / f"{name}.blend": _SHOT.format(
            library=str(library), source=source, path=path, output=output
        )
        for name, (source, path, output) in _TEXTURES.items()
    }
    save_scenes({library: "", **shots})


def make_film(templates: Path, folder: Path, **shots: str) -> Path:
    """`shots`: the template of each one."""
    (folder / "cache").mkdir(parents=True)
    paint(folder / "wood.png", "brown")
    paint(folder / "cache/smoke_0001.png", "grey")
    for name, template in {"props": "props", **shots}.items():
        shutil.copy(templates / f"{template}.blend", folder / f"{name}.blend")
    return folder


def paint(path: Path, colour: str) -> None:
    """Save a picture; all have the same number of bytes."""
    Image.new("RGB", (4, 4), colour).save(path, compress_level=0)
