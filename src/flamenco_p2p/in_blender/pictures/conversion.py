"""Save one pass of an image as a PNG, and list all its passes."""

from __future__ import annotations

import json
import os
import re
import struct
from array import array
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import bpy

from ..protocol.pictures import (
    ANSWER_FILE,
    PICTURE_FILE,
    REQUEST_FILE,
    ConversionAnswer,
    ConversionRequest,
)
from ..scene import compositor

_FIRST = ("Composite.Combined", "Composite.Image", "Combined", "Image")
_UNLIMITED = ("Depth", "IndexOB", "IndexMA", "Object Index", "Material Index")
_BACKGROUND = 10_000  # Normalize ignores what is beyond
_EXR_WINDOW = b"dataWindow\0box2i\0\x10\0\0\0"
_EXR_HEADER_BYTES = 8 << 20  # Cryptomatte lists all objects there


def _size(image: Any, path: str) -> tuple[int, int]:
    """Blender does not tell the size of an EXR with layers."""
    if image.type != "MULTILAYER":
        return image.size[0], image.size[1]
    with Path(path).open("rb") as file:
        window = file.read(_EXR_HEADER_BYTES).partition(_EXR_WINDOW)[2][:16]
    left, top, right, bottom = struct.unpack("<4i", window)
    return right - left + 1, bottom - top + 1


def _choices(node: Any, name: str) -> list[str]:
    try:
        setattr(node, name, "\n")
    except TypeError as error:  # nothing else lists them
        return re.findall(r"'(.*?)'(?=, '|,?\)$)", str(error).partition(" not found in ")[2])
    return []


def _outputs(node: Any, layer: str) -> dict[str, Any]:
    """Switch to a layer; return its passes by their full names."""
    if layer:
        node.layer = layer
    return {f"{layer}.{one.name}".lstrip("."): one for one in node.outputs if one.enabled}


def _choose_pass(node: Any, wanted: str, scene_layers: list[str]) -> tuple[list[str], str, Any]:
    """Return all passes, and name and output of the wanted one, or else of that in the preview."""
    ranks = {name: rank for rank, name in enumerate(scene_layers)}
    layers = sorted(_choices(node, "layer"), key=lambda one: ranks.get(one, len(ranks)))
    if node.image.type != "MULTILAYER" and not node.image.size[0]:  # also one view of several
        raise ValueError("it is damaged, or its format is unknown")
    eyes = [one for one in _choices(node, "view") if one != "ALL"]
    passes = {
        f"{name} ({eye})" if eye else name: (name, layer, eye)
        for layer in layers or [""]
        for name in _outputs(node, layer)
        for eye in (eyes if len(eyes) > 1 else [""])
    }
    if wanted not in passes:
        wanted = next(
            one for end in (*_FIRST, "") for one in passes if passes[one][0].endswith(end)
        )
    name, layer, eye = passes[wanted]
    if eye:
        node.view = eye
    return [*passes], wanted, _outputs(node, layer)[name]


def _set_curves(mapping: Any, values: list[Any]) -> None:
    mapping.black_level, mapping.white_level, mapping.tone, mapping.extend, curves = values
    mapping.use_clip = False
    for index, points in enumerate(curves):
        own = mapping.curves[index].points
        for _ in points[2:]:
            own.new(0, 0)
        for at, (x, y, handle) in enumerate(points):
            own[at].location, own[at].handle_type = (x, y), handle
    mapping.update()


def _set_view(view: Any, wanted: dict[str, Any]) -> str:
    """Set the scene's colour management; return a sentence about what is missing."""
    needed = ["view_transform", "curves"] if wanted.get("use_curve_mapping") else ["view_transform"]
    missing = [name for name in needed if name not in wanted]
    for name, value in wanted.items():
        try:
            if name == "curves":
                if view.use_curve_mapping:
                    _set_curves(view.curve_mapping, value)
            elif name == "OCIO_configuration":
                own = bpy.utils.system_resource("DATAFILES")  # Blender 5.2 sets the variable itself
                missing += [name] if (os.getenv("OCIO") or own).startswith(own) else []
            else:
                setattr(view, name, value)
        except (AttributeError, LookupError, TypeError, ValueError):  # as in an older Blender
            if "white_balance" not in name or wanted.get("use_white_balance"):
                missing.append(name)
    names = ", ".join(missing).replace("_", " ")
    return names and f"The colours may be wrong. Not taken from the scene: {names}."


def _save(render: Any, path: Path, file_format: str, depth: str) -> str:
    with suppress(TypeError):  # its add-on is off
        render.engine = "CYCLES"  # the others need a graphics card, even with nothing to render
    render.image_settings.file_format, render.image_settings.color_depth = file_format, depth
    render.filepath = str(path)
    bpy.ops.render.render(write_still=True, scene=render.id_data.name)
    return str(path)


def _range(render: Any, folder: Path) -> str:
    """Return the range of the compositor's result, whose pixels only a file reveals."""
    image = bpy.data.images.load(_save(render, folder / "values.exr", "OPEN_EXR", "32"))
    pixels = array("f", [0]) * len(image.pixels)
    image.pixels.foreach_get(pixels)
    values = array("f", (one for one in pixels[:: image.channels] if abs(one) <= _BACKGROUND))
    return f"{min(values):.4g} (dark) to {max(values):.4g} (bright)" if values else "empty"


def flattened(paths: Sequence[str], target: Path, scene_layers: list[str]) -> Iterator[str]:
    """Yield each EXR with only the layer that previews show: itself, or `target` for a moment."""
    scene = bpy.data.scenes.new("")  # one for all, as Blender keeps the result of each
    tree, result = compositor.replace(bpy, scene)
    node = tree.nodes.new("CompositorNodeImage")
    render, window, own = scene.render, bpy.context.window, bpy.context.scene
    render.resolution_percentage, render.image_settings.exr_codec = 100, "NONE"
    for at, path in enumerate(paths):
        image = node.image = bpy.data.images.load(path)
        if len(_choices(node, "layer")) < 2:
            yield from paths[at:]
            break
        if window is not None:
            window.scene = scene  # Blender evaluates this one after each render
        tree.links.new(_choose_pass(node, "", scene_layers)[2], result)
        render.resolution_x, render.resolution_y = _size(image, path)
        yield _save(render, target, "OPEN_EXR", "32")
        bpy.data.images.remove(image)
    if window is not None:
        window.scene = own
    bpy.data.scenes.remove(scene)


def convert(folder: Path) -> None:
    """Convert the image that a folder requests; see `protocol/pictures`."""
    request: ConversionRequest = json.loads((folder / REQUEST_FILE).read_bytes())
    scene = bpy.context.scene
    render, view = scene.render, scene.view_settings
    tree, result = compositor.replace(bpy, scene)
    node = tree.nodes.new("CompositorNodeImage")
    node.image = bpy.data.images.load(request["path"])
    passes, name, output = _choose_pass(
        node, request["render_pass"], request["view"].pop("layers", [])
    )
    tree.links.new(output, result)
    render.resolution_x, render.resolution_y = _size(node.image, request["path"])
    render.dither_intensity, note = 0, ""
    if request["is_linear"]:
        render.image_settings.color_mode = "RGB"  # a PNG with alpha loses light that covers nothing
    if re.fullmatch(r"Crypto\w+\d\d", output.name):
        label = view.view_transform = "Raw"
        note = "Cryptomatte is no picture: green is coverage, red and blue are IDs."
    elif output.type != "RGBA":
        label = view.view_transform = "Raw"
    elif request["is_linear"]:
        note, label = _set_view(view, request["view"]), view.view_transform
    else:
        label, view.view_transform = "colours as saved", "Standard"
    if output.name in _UNLIMITED:
        label = _range(render, folder)
        normalize = tree.nodes.new("CompositorNodeNormalize")
        tree.links.new(output, normalize.inputs[0])
        tree.links.new(normalize.outputs[0], result)
    view.exposure += request["exposure"]
    _save(render, folder / PICTURE_FILE, "PNG", "8")
    answer: ConversionAnswer = {"passes": passes, "pass": name, "view": label, "note": note}
    (folder / ANSWER_FILE).write_text(json.dumps(answer), encoding="ascii")
