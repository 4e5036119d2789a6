"""Runs inside Blender: serve the requests for an image that several machines render.

The last request finishes it: the ranges are merged and denoised, and a render engine hands them to
Blender, which does the compositor, the colours, the stamp and the file as after Cycles. Ranges that
are missing are rendered then, so the image is right whatever became of them.
"""

from __future__ import annotations

import sys
from array import array
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import bpy

_GUIDES = {"RGB": (), "RGB_ALBEDO": ("Albedo",), "RGB_ALBEDO_NORMAL": ("Albedo", "Normal")}


class ImageSession:
    """The image of which this Blender has rendered ranges."""

    def __init__(self, script: Callable[[str], Any]) -> None:
        """`script` returns another script in this folder."""
        self._script = script
        self._merging, self._rendering = script("range_merging"), script("range_rendering")
        self._name = ""
        self._ranges: Any = None
        self._why_whole = ""

    def close(self) -> None:
        """Give the scene its own settings again."""
        if self._ranges is not None:
            self._ranges.close()
        self._name, self._ranges = "", None

    def open(self, scene: Any, moment: tuple[int, float], folder: Path, *, why_whole: str) -> None:
        """Go on with an image, or begin it.

        `moment`: its frame and subframe. `folder`: for its ranges. `why_whole`: why it has none.
        """
        if folder.name != self._name:
            self.close()
            self._name = folder.name
            if why_whole:
                self._why_whole = self._rendering.why_in_one_piece(scene, self._script) or why_whole
            else:
                self._why_whole = self._begin(scene, moment, folder)
        if self._ranges is not None:
            self._ranges.folder = folder

    def _begin(self, scene: Any, moment: tuple[int, float], folder: Path) -> str:
        scene.frame_set(moment[0], subframe=moment[1])
        if why := self._rendering.why_in_one_piece(scene, self._script):
            return str(why)
        ranges = self._rendering.ImageRanges(scene, folder, self._script)
        if not ranges.keeps_settings():
            return "animated render settings"
        self._ranges = ranges
        return ""

    def render_slices(self, first: int, end: int, slices: int) -> None:
        """Render slices, unless the image is rendered in one piece."""
        if self._ranges is not None:
            self._ranges.render_slices(first, end, slices)

    def finish(self, render_frame: Callable[[], object]) -> None:
        """Save the image. `render_frame`: renders and saves the scene's frame as always."""
        if (image := self._ranges) is None:
            sys.stdout.write(f"The image is rendered in one piece: it has {self._why_whole}.\n")
            self.close()
            render_frame()
            return
        scene, found = image.scene, self._merging.ranges_in(image.folder)
        ranges = self._merging.cover(image.whole, found)
        for missing in [one for one in ranges if one not in found]:
            sys.stdout.write(f"Rendering {missing.file_name}, which no other task has made.\n")
            image.render(missing)
        self.close()
        for layer in self._rendering.denoised_layers(scene):
            self._denoise(image, layer.name, ranges)

        def hand_in(engine: Any, name: str) -> None:
            layer = scene.view_layers[name]
            self._merging.hand_in_layer(engine, scene, layer, image.folder, ranges)

        with self._engine(scene, hand_in):
            render_frame()
        sys.stdout.write(f"The image is made of {len(ranges)} ranges of {image.whole.kind}.\n")

    def _denoise(self, image: Any, layer: str, ranges: Sequence[Any]) -> None:
        """Denoise a view layer with the compositor's node, which does the same as Cycles."""
        guides = _GUIDES[image.scene.cycles.denoising_input_passes]
        names = ["Combined", *(f"Denoising {guide}" for guide in guides)]
        scene = bpy.data.scenes.new("Denoising")
        scene.camera, scene.view_layers[0].name = image.scene.camera, layer
        scene.view_layers[0].cycles.denoising_store_passes = True
        scene.render.resolution_x, scene.render.resolution_y = image.width, image.height
        scene.render.resolution_percentage = 100

        def hand_in(engine: Any, name: str) -> None:
            self._merging.hand_in(engine, name, image.folder, ranges, names)

        with self._engine(scene, hand_in):
            _add_denoise_node(scene, image.scene.cycles, guides)
            bpy.ops.render.render(scene=scene.name)
            pixels = self._rendered_pixels(scene)
        bpy.data.scenes.remove(scene)
        file = self._merging.denoised_file(image.folder, image.scene, layer)
        file.unlink(missing_ok=True)
        file.write_bytes(pixels)

    def _rendered_pixels(self, scene: Any) -> array[float]:
        """Return what a scene has just rendered; Blender tells it only through a file."""
        path = Path(bpy.app.tempdir, "denoised.exr")
        self._rendering.save_as_exr(scene, path, has_layers=False)
        picture = bpy.data.images.load(str(path))
        picture.colorspace_settings.is_data, picture.alpha_mode = True, "CHANNEL_PACKED"
        pixels = array("f", bytes(4 * len(picture.pixels)))
        picture.pixels.foreach_get(pixels)
        bpy.data.images.remove(picture)
        path.unlink()
        return pixels

    @contextmanager
    def _engine(self, scene: Any, hand_in: Callable[[Any, str], None]) -> Iterator[None]:
        """Render a scene with an engine that calls `hand_in` for each view layer."""
        register_passes = self._merging.register_passes

        class Ranges(bpy.types.RenderEngine):  # type: ignore[misc]
            bl_idname = bl_label = "FLAMENCO_P2P_RANGES"
            bl_use_postprocess = True

            def update_render_passes(self, scene: Any = None, renderlayer: Any = None) -> None:
                register_passes(self, scene, renderlayer)

            def render(self, depsgraph: Any) -> None:
                try:
                    hand_in(self, depsgraph.view_layer.name)
                except Exception as error:  # else Blender would save a black picture
                    self.report({"ERROR"}, f"The ranges cannot be merged: {error}")

        bpy.utils.register_class(Ranges)
        try:
            with self._rendering.Changes() as changes:
                changes.set(scene.render, engine=Ranges.bl_idname)
                yield
        finally:
            bpy.utils.unregister_class(Ranges)


def _add_denoise_node(scene: Any, cycles: Any, guides: Sequence[str]) -> None:
    """Give a new scene a compositor that denoises with the settings of Cycles."""
    if hasattr(scene, "compositing_node_group"):  # since 5.0
        tree = scene.compositing_node_group = bpy.data.node_groups.new("", "CompositorNodeTree")
        tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
        result = tree.nodes.new("NodeGroupOutput")
    else:
        scene.use_nodes = True
        tree = scene.node_tree
        tree.nodes.clear()
        result = tree.nodes.new("CompositorNodeComposite")
    layers, node = map(tree.nodes.new, ("CompositorNodeRLayers", "CompositorNodeDenoise"))
    layers.scene = scene
    for name in ("prefilter", "quality"):
        value = getattr(cycles, f"denoising_{name}", None)
        if name.title() in node.inputs:
            node.inputs[name.title()].default_value = str(value).title()
        elif hasattr(node, name):
            setattr(node, name, value)
    tree.links.new(layers.outputs["Image"], node.inputs["Image"])
    for guide in guides:
        tree.links.new(layers.outputs[f"Denoising {guide}"], node.inputs[guide])
    tree.links.new(node.outputs[0], result.inputs[0])
