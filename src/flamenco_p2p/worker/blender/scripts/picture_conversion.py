"""Runs inside Blender: save one pass of an image as a PNG, and list all its passes.

The last argument is a folder with `request.json`; see `worker/blender/picture_conversion`.
"""

from __future__ import annotations

import json
import re
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import bpy

_FIRST = ("Composite.Combined", "Composite.Image", "Combined", "Image")
_VIEW_SETTINGS = ("view_transform", "look", "exposure", "gamma")
_UNLIMITED = ("Depth", "IndexOB", "IndexMA", "Object Index", "Material Index")


def _compositor(scene: Any) -> tuple[Any, Any]:
    """Return an empty node tree, and its output."""
    if hasattr(scene, "compositing_node_group"):  # since 5.0
        tree = scene.compositing_node_group = bpy.data.node_groups.new("", "CompositorNodeTree")
        tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
        return tree, tree.nodes.new("NodeGroupOutput").inputs[0]
    scene.use_nodes = True
    scene.node_tree.nodes.clear()
    return scene.node_tree, scene.node_tree.nodes.new("CompositorNodeComposite").inputs[0]


def _layers(node: Any) -> list[str]:
    try:
        node.layer = "\n"
    except TypeError as error:  # nothing else lists them
        return re.findall(r"'(.*?)'(?=, '|,?\)$)", str(error).partition(" not found in ")[2])
    return []


def _outputs(node: Any, layer: str) -> dict[str, Any]:
    """Switch to a layer; return its passes by their full names."""
    if layer:
        node.layer = layer
    return {f"{layer}.{one.name}".lstrip("."): one for one in node.outputs if one.enabled}


def _set_view(scene: Any, wanted: list[str]) -> None:
    view = scene.view_settings
    for name, value in zip(_VIEW_SETTINGS, wanted):  # noqa: B905 - older Blenders lack `strict`
        with suppress(TypeError, ValueError):  # this Blender does not know it
            setattr(view, name, type(getattr(view, name))(value))


def convert(folder: Path) -> None:
    """Write `picture.png` and `answer.json`."""
    request = json.loads((folder / "request.json").read_bytes())
    scene, render = bpy.context.scene, bpy.context.scene.render
    tree, result = _compositor(scene)
    node = tree.nodes.new("CompositorNodeImage")
    node.image = image = bpy.data.images.load(request["path"])
    size = request["size"] or image.size[:]
    layers = _layers(node)
    if not layers and not image.size[0]:
        raise ValueError("it is damaged, or its format is unknown")
    passes = {name: layer for layer in layers or [""] for name in _outputs(node, layer)}
    usual = next(name for end in (*_FIRST, "") for name in passes if name.endswith(end))
    name = request["pass"] if request["pass"] in passes else usual
    output = _outputs(node, passes[name])[name]
    if output.type != "RGBA":
        _set_view(scene, ["Raw"])
    else:
        _set_view(scene, request["view"] if request["is_linear"] else ["Standard"])
    if output.name in _UNLIMITED:
        normalize = tree.nodes.new("CompositorNodeNormalize")
        tree.links.new(output, normalize.inputs[0])
        output = normalize.outputs[0]
    tree.links.new(output, result)
    scene.view_settings.exposure += request["exposure"]
    render.resolution_x, render.resolution_y = size
    render.engine = "CYCLES"  # the others need a graphics card, even with nothing to render
    render.dither_intensity, render.filepath = 0, str(folder / "picture.png")
    bpy.ops.render.render(write_still=True)
    answer = {"passes": [*passes], "pass": name, "view": scene.view_settings.view_transform}
    (folder / "answer.json").write_text(json.dumps(answer), encoding="ascii")


if __name__ == "__main__":
    convert(Path(sys.argv[-1]))
