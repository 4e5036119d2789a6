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

from ...common.protocol.pictures import (
    ANSWER_FILE,
    PICTURE_FILE,
    REQUEST_FILE,
    ConversionAnswer,
    ConversionRequest,
)
from ..scene import compositor

# Previews show the first of these passes that an image has.
_PREVIEW_PASSES = ("Composite.Combined", "Composite.Image", "Combined", "Image")
# The values of these passes have no fixed range, so they are normalized.
_UNLIMITED_PASSES = ("Depth", "IndexOB", "IndexMA", "Object Index", "Material Index")
_BACKGROUND = 10_000  # the Normalize node ignores values beyond this
_EXR_WINDOW = b"dataWindow\0box2i\0\x10\0\0\0"
_EXR_HEADER_BYTES = 8 << 20  # Cryptomatte lists all objects there


def _size(image: Any, path: str) -> tuple[int, int]:
    """Return an image's width and height. For an EXR with layers, only its header tells them."""
    if image.type != "MULTILAYER":
        return image.size[0], image.size[1]
    with Path(path).open("rb") as file:
        window = file.read(_EXR_HEADER_BYTES).partition(_EXR_WINDOW)[2][:16]
    left, top, right, bottom = struct.unpack("<4i", window)
    return right - left + 1, bottom - top + 1


def _choices(node: Any, name: str) -> list[str]:
    """Return the choices of a node's enum property, such as the layers of its image."""
    try:
        setattr(node, name, "\n")
    except TypeError as error:  # only the error about a wrong choice lists them
        return re.findall(r"'(.*?)'(?=, '|,?\)$)", str(error).partition(" not found in ")[2])
    return []


def _outputs(node: Any, layer: str) -> dict[str, Any]:
    """Switch to a layer; return its passes by their full names."""
    if layer:
        node.layer = layer
    return {
        f"{layer}.{output.name}".lstrip("."): output for output in node.outputs if output.enabled
    }


def _choose_pass(node: Any, wanted: str, scene_layers: list[str]) -> tuple[list[str], str, Any]:
    """Switch a node to the wanted pass, or else to the pass that previews show.

    Return the names of all passes, the name of the chosen one, and its output socket.
    """
    ranks = {name: rank for rank, name in enumerate(scene_layers)}
    layers = sorted(_choices(node, "layer"), key=lambda layer: ranks.get(layer, len(ranks)))
    # This check also covers one view of several.
    if node.image.type != "MULTILAYER" and not node.image.size[0]:
        raise ValueError("it is damaged, or its format is unknown")
    eyes = [view for view in _choices(node, "view") if view != "ALL"]
    passes = {
        f"{name} ({eye})" if eye else name: (name, layer, eye)
        for layer in layers or [""]
        for name in _outputs(node, layer)
        for eye in (eyes if len(eyes) > 1 else [""])
    }
    if wanted not in passes:
        wanted = next(
            label
            for ending in (*_PREVIEW_PASSES, "")
            for label, (name, _, _) in passes.items()
            if name.endswith(ending)
        )
    name, layer, eye = passes[wanted]
    if eye:
        node.view = eye
    return [*passes], wanted, _outputs(node, layer)[name]


def _set_curves(mapping: Any, values: list[Any]) -> None:
    """Set the curves of the colour management to those in a job's `view_settings`."""
    mapping.black_level, mapping.white_level, mapping.tone, mapping.extend, curves = values
    mapping.use_clip = False
    for index, points in enumerate(curves):
        curve_points = mapping.curves[index].points
        for _ in points[2:]:
            curve_points.new(0, 0)
        for number, (x, y, handle) in enumerate(points):
            curve_points[number].location = (x, y)
            curve_points[number].handle_type = handle
    mapping.update()


def _has_custom_ocio() -> bool:
    """Return whether `OCIO` names another colour configuration than Blender's own."""
    bundled = bpy.utils.system_resource("DATAFILES")  # Blender 5.2 sets the variable itself
    return not (os.getenv("OCIO") or bundled).startswith(bundled)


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
                if not _has_custom_ocio():
                    missing.append(name)
            else:
                setattr(view, name, value)
        except (AttributeError, LookupError, TypeError, ValueError):  # as in an older Blender
            if "white_balance" not in name or wanted.get("use_white_balance"):
                missing.append(name)
    names = ", ".join(missing).replace("_", " ")
    return f"The colours may be wrong. Not taken from the scene: {names}." if names else ""


def _save(render: Any, path: Path, file_format: str, depth: str) -> str:
    """Save the compositor's result; return the file's path."""
    with suppress(TypeError):  # the add-on of Cycles is off
        render.engine = "CYCLES"  # the others need a graphics card, even with nothing to render
    render.image_settings.file_format = file_format
    render.image_settings.color_depth = depth
    render.filepath = str(path)
    bpy.ops.render.render(write_still=True, scene=render.id_data.name)
    return str(path)


def _describe_range(render: Any, folder: Path) -> str:
    """Return the range of the compositor's result, whose pixels only a file reveals."""
    image = bpy.data.images.load(_save(render, folder / "values.exr", "OPEN_EXR", "32"))
    pixels = array("f", [0]) * len(image.pixels)
    image.pixels.foreach_get(pixels)
    values = array("f", (value for value in pixels[:: image.channels] if abs(value) <= _BACKGROUND))
    return f"{min(values):.4g} (dark) to {max(values):.4g} (bright)" if values else "empty"


def flattened(paths: Sequence[str], target: Path, scene_layers: list[str]) -> Iterator[str]:
    """Yield the path of each EXR with only the layer that previews show.

    That is the file itself if it has one layer, or else `target`, which the next file overwrites.
    """
    scene = bpy.data.scenes.new("")  # all files share it, as Blender keeps each scene's result
    tree, result = compositor.replace(bpy, scene)
    node = tree.nodes.new("CompositorNodeImage")
    render = scene.render
    window = bpy.context.window
    open_scene = bpy.context.scene
    render.resolution_percentage = 100
    render.image_settings.exr_codec = "NONE"
    for index, path in enumerate(paths):
        image = node.image = bpy.data.images.load(path)
        if len(_choices(node, "layer")) < 2:
            yield from paths[index:]
            break
        if window is not None:
            window.scene = scene  # Blender evaluates the window's scene after each render
        _, _, output = _choose_pass(node, "", scene_layers)
        tree.links.new(output, result)
        render.resolution_x, render.resolution_y = _size(image, path)
        yield _save(render, target, "OPEN_EXR", "32")
        bpy.data.images.remove(image)
    if window is not None:
        window.scene = open_scene
    bpy.data.scenes.remove(scene)


def _choose_view(view: Any, output: Any, request: ConversionRequest) -> tuple[str, str]:
    """Set the view transform that suits a pass; return its label, and a note for people or ""."""
    if re.fullmatch(r"Crypto\w+\d\d", output.name):
        view.view_transform = "Raw"
        return "Raw", "Cryptomatte is no picture: green is coverage, red and blue are IDs."
    if output.type != "RGBA":
        view.view_transform = "Raw"
        return "Raw", ""
    if request["is_linear"]:
        note = _set_view(view, request["view"])
        return view.view_transform, note
    view.view_transform = "Standard"
    return "colours as saved", ""


def convert(folder: Path) -> None:
    """Convert the image that a folder requests; see `protocol/pictures`."""
    request: ConversionRequest = json.loads((folder / REQUEST_FILE).read_bytes())
    scene = bpy.context.scene
    render = scene.render
    view = scene.view_settings
    tree, result = compositor.replace(bpy, scene)
    node = tree.nodes.new("CompositorNodeImage")
    node.image = bpy.data.images.load(request["path"])
    passes, name, output = _choose_pass(
        node, request["render_pass"], request["view"].pop("layers", [])
    )
    tree.links.new(output, result)
    render.resolution_x, render.resolution_y = _size(node.image, request["path"])
    render.dither_intensity = 0
    if request["is_linear"]:
        render.image_settings.color_mode = "RGB"  # a PNG with alpha loses light that covers nothing
    label, note = _choose_view(view, output, request)
    if output.name in _UNLIMITED_PASSES:
        label = _describe_range(render, folder)
        normalize = tree.nodes.new("CompositorNodeNormalize")
        tree.links.new(output, normalize.inputs[0])
        tree.links.new(normalize.outputs[0], result)
    view.exposure += request["exposure"]
    _save(render, folder / PICTURE_FILE, "PNG", "8")
    answer: ConversionAnswer = {"passes": passes, "pass": name, "view": label, "note": note}
    (folder / ANSWER_FILE).write_text(json.dumps(answer), encoding="ascii")
