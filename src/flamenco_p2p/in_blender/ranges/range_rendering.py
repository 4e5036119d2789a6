"""Render ranges of an image that several machines share, and finish it.

Ranges of samples are added up. Where that would differ from the whole, ranges are rows.

The last request merges and denoises them, and a render engine hands them to Blender, which does the
compositor, the colours, the stamp and the file as after Cycles. Missing ranges are rendered then,
so the image is right whatever became of them.
"""

from __future__ import annotations

import json
import sys
import time
from array import array
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol import lines
from ...common.protocol.frames import RangeFacts
from ..pictures import previews
from ..scene import compositor
from ..temporary_changes import changed
from . import range_merging
from .range_limits import (
    OTHER_DENOISER,
    denoised_layers,
    looks_at_neighbours,
    samples_add_up,
    why_in_one_piece,
)
from .range_merging import Range

_GUIDES = {"RGB": (), "RGB_ALBEDO": ("Albedo",), "RGB_ALBEDO_NORMAL": ("Albedo", "Normal")}

_MARGIN = 8
"""A range gets so many more rows at both sides, if Cycles samples a pixel by its neighbours."""


class ImageSession:
    """Keeps the image of which this Blender renders ranges, from one request to the next."""

    def __init__(self) -> None:
        self._name = ""
        self._ranges: _ImageRanges | None = None
        self._why_whole = ""

    def close(self) -> None:
        """Give the scene its own settings again."""
        if self._ranges is not None:
            self._ranges.close()
        self._name = ""
        self._ranges = None

    def open(self, scene: Any, moment: tuple[int, float], folder: Path, *, why_whole: str) -> None:
        """Go on with an image, or begin it.

        `moment`: its frame and subframe. `folder`: for its ranges. `why_whole`: why it has none.
        """
        if folder.name != self._name:
            self.close()
            self._name = folder.name
            if why_whole:
                self._why_whole = why_in_one_piece(scene) or why_whole
            else:
                self._why_whole = self._begin(scene, moment, folder)
        if self._ranges is not None:
            self._ranges.folder = folder

    def _begin(self, scene: Any, moment: tuple[int, float], folder: Path) -> str:
        """Go to the image's frame and prepare its ranges; return why it can have none, or ""."""
        frame, subframe = moment
        scene.frame_set(frame, subframe=subframe)
        if why := why_in_one_piece(scene):
            return why
        ranges = _ImageRanges(scene, folder)
        if not ranges.keeps_settings():
            return "animated render settings"
        self._ranges = ranges
        return ""

    def render_slices(self, first: int, end: int, slices: int) -> None:
        """Render slices of the open image, or print why it has none."""
        if self._ranges is not None:
            self._ranges.render_slices(first, end, slices)
        elif self._why_whole != OTHER_DENOISER:  # other machines may have it
            sys.stdout.write(f"{lines.EMPTY_SLICES}the image has {self._why_whole}.\n")

    def finish(self, render_frame: Callable[[], object]) -> None:
        """Save the image. `render_frame`: renders and saves the scene's frame as always."""
        if (image := self._ranges) is None:
            sys.stdout.write(f"The image is rendered in one piece: it has {self._why_whole}.\n")
            self.close()
            render_frame()
            return
        scene = image.scene
        found = range_merging.ranges_in(image.folder)
        ranges = range_merging.cover(image.whole, found)
        for missing in [part for part in ranges if part not in found]:
            sys.stdout.write(f"Rendering {missing.file_name}, which no other task has made.\n")
            image.render(missing)
        self.close()
        for layer in denoised_layers(scene):
            self._denoise(image, layer.name, ranges)

        def hand_in(engine: Any, name: str) -> None:
            layer = scene.view_layers[name]
            range_merging.hand_in_layer(engine, scene, layer, image.folder, ranges)

        with self._engine(scene, hand_in):
            render_frame()
        sys.stdout.write(f"The image is made of {len(ranges)} ranges of {image.whole.kind}.\n")

    def _denoise(self, image: _ImageRanges, layer: str, ranges: Sequence[Range]) -> None:
        """Denoise a view layer with the compositor's node, which does the same as Cycles."""
        guides = _GUIDES[image.scene.cycles.denoising_input_passes]
        names = ["Combined", *(f"Denoising {guide}" for guide in guides)]
        scene = bpy.data.scenes.new("Denoising")
        scene.camera = image.scene.camera
        scene.view_layers[0].name = layer
        scene.view_layers[0].cycles.denoising_store_passes = True
        scene.render.resolution_x = image.width
        scene.render.resolution_y = image.height
        scene.render.resolution_percentage = 100

        def hand_in(engine: Any, name: str) -> None:
            range_merging.hand_in(engine, name, image.folder, ranges, names)

        with self._engine(scene, hand_in):
            _add_denoise_node(scene, image.scene.cycles, guides)
            bpy.ops.render.render(scene=scene.name)
            pixels = self._rendered_pixels(scene)
        bpy.data.scenes.remove(scene)
        file = range_merging.denoised_file(image.folder, image.scene, layer)
        file.unlink(missing_ok=True)
        file.write_bytes(pixels)

    def _rendered_pixels(self, scene: Any) -> array[float]:
        """Return what a scene has just rendered; Blender tells it only through a file."""
        path = Path(bpy.app.tempdir, "denoised.exr")
        _save_as_exr(scene, path, has_layers=False)
        picture = bpy.data.images.load(str(path))
        picture.colorspace_settings.is_data = True
        picture.alpha_mode = "CHANNEL_PACKED"
        pixels = array("f", bytes(4 * len(picture.pixels)))
        picture.pixels.foreach_get(pixels)
        bpy.data.images.remove(picture)
        path.unlink()
        return pixels

    @contextmanager
    def _engine(self, scene: Any, hand_in: Callable[[Any, str], None]) -> Iterator[None]:
        """Render a scene with an engine that calls `hand_in` for each view layer."""

        class Ranges(bpy.types.RenderEngine):  # type: ignore[misc]
            """Hands in finished pixels instead of rendering them."""

            bl_idname = "FLAMENCO_P2P_RANGES"
            bl_label = "FLAMENCO_P2P_RANGES"
            bl_use_postprocess = True

            def update_render_passes(self, scene: Any = None, renderlayer: Any = None) -> None:
                range_merging.register_passes(self, scene, renderlayer)

            def render(self, depsgraph: Any) -> None:
                try:
                    hand_in(self, depsgraph.view_layer.name)
                except Exception as error:  # else Blender would save a black picture
                    self.report({"ERROR"}, f"The ranges cannot be merged: {error}")

        bpy.utils.register_class(Ranges)
        try:
            with changed(scene.render, engine=Ranges.bl_idname):
                yield
        finally:
            bpy.utils.unregister_class(Ranges)


def _add_denoise_node(scene: Any, cycles: Any, guides: Sequence[str]) -> None:
    """Give a new scene a compositor that denoises with the settings of Cycles."""
    tree, result = compositor.replace(bpy, scene)
    layers = tree.nodes.new("CompositorNodeRLayers")
    node = tree.nodes.new("CompositorNodeDenoise")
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
    tree.links.new(node.outputs[0], result)


class _Changes(ExitStack):
    """Changes settings until it is closed."""

    def __init__(self) -> None:
        super().__init__()
        self._wanted: dict[tuple[Any, str], Any] = {}

    def set(self, owner: Any, **values: Any) -> None:
        """Change settings, as far as this Blender has them."""
        self.enter_context(changed(owner, **values))
        known = (name for name in values if hasattr(owner, name))
        self._wanted |= {(owner, name): getattr(owner, name) for name in known}

    def are_in_place(self) -> bool:
        """Return whether no keyframe, driver or script has changed them again."""
        return all(getattr(*setting) == value for setting, value in self._wanted.items())


def _save_as_exr(scene: Any, path: Path, *, has_layers: bool, bits: int = 32) -> None:
    """Save the pixels that a scene has just rendered, as they are."""
    settings = scene.render.image_settings
    # No file may have the name before it is complete: the task may go on after a crash.
    unfinished = path.with_name("unfinished.exr")
    path.parent.mkdir(parents=True, exist_ok=True)
    with _Changes() as changes:
        changes.set(
            settings,
            media_type="MULTI_LAYER_IMAGE" if has_layers else "IMAGE",
            file_format="OPEN_EXR_MULTILAYER" if has_layers else "OPEN_EXR",
            color_mode="RGBA",
            color_depth=str(bits),
            exr_codec="ZIP",
            use_exr_interleave=True,
        )
        if getattr(settings, "color_management", "") == "OVERRIDE":  # changing it loses settings
            changes.set(settings.linear_colorspace_settings, name="Non-Color")
        bpy.data.images["Render Result"].save_render(str(unfinished), scene=scene)
    unfinished.replace(path)


def _pixels(share: float, size: int) -> int:
    """Return a share of a size in pixels, rounded with 32 bits as by Blender."""
    return int(array("f", [share * size])[0])


class _ImageRanges:
    """Renders ranges of the open scene's present frame into a folder.

    Cycles keeps the scene from range to range, until `close`. That does not change the picture, as
    the frame stays the same.
    `whole`: the range of all samples or rows. `width`, `height`: of the scene's render region.
    """

    def __init__(self, scene: Any, folder: Path) -> None:
        self.scene = scene
        self.folder = folder
        self._lasting = _Changes()
        render = scene.render
        width = render.resolution_x * render.resolution_percentage // 100
        self._full_height = height = render.resolution_y * render.resolution_percentage // 100
        self._border = (0.0, 1.0, 0.0, 1.0)
        if render.use_border:
            self._border = (
                render.border_min_x,
                render.border_max_x,
                render.border_min_y,
                render.border_max_y,
            )
        left, right, bottom, top = self._border
        self._bottom = _pixels(bottom, height)
        self.width = _pixels(right, width) - _pixels(left, width)
        self.height = _pixels(top, height) - self._bottom
        if samples_add_up(scene):
            kind = range_merging.SAMPLES
            total = scene.cycles.samples
            margin = 0
        else:
            kind = range_merging.ROWS
            total = self.height
            margin = _MARGIN if looks_at_neighbours(scene) else 0
        self.whole = Range(kind, 0, total, total, margin)

    def keeps_settings(self) -> bool:
        """Return whether the settings of ranges stay, when Blender goes to the frame."""
        with _Changes() as changes:
            self._choose(changes, self.whole._replace(first=self.whole.total // 2))
            self.scene.frame_set(self.scene.frame_current, subframe=self.scene.frame_subframe)
            return changes.are_in_place() and min(self.width, self.height) > 0

    def close(self) -> None:
        """Let Cycles forget the scene."""
        self._lasting.close()

    def render_slices(self, first: int, end: int, slices: int) -> None:
        """Render slices of the image; none: a sketch. Print its time and its picture."""
        total = self.whole.total
        part = self.whole._replace(first=total * first // slices, end=total * end // slices)
        if first == end:
            part = Range(range_merging.SKETCH, 0, 1, 1)
        if part.first == part.end:
            return
        began_s = time.perf_counter()
        self.render(part)
        picture = Path(bpy.app.tempdir, part.file_name).with_suffix(".jpg")
        previews.save_picture(self.scene, picture)
        shown = RangeFacts(
            kind=part.kind,
            first=part.first,
            end=part.end,
            total=part.total,
            margin=part.margin,
            image=self.folder.name,
        )
        sys.stdout.write(f"Rendered {part.file_name}\n Time: {time.perf_counter() - began_s:.2f}\n")
        sys.stdout.write(f"{lines.RANGE_PICTURE}{json.dumps([str(picture), shown])}\n")

    def render(self, part: Range) -> None:
        """Render a range, and save it in the folder."""
        # From one view layer to the next, Cycles may fill passes with garbage otherwise.
        can_keep = sum(layer.use for layer in self.scene.view_layers) == 1
        if self.scene.render.use_persistent_data != can_keep:
            self._lasting.set(self.scene.render, use_persistent_data=can_keep)
        with _Changes() as changes:
            self._choose(changes, part)
            bpy.ops.render.render()
        bits = 16 if part.kind == range_merging.SKETCH else 32
        _save_as_exr(self.scene, self.folder / part.file_name, has_layers=True, bits=bits)

    def _choose(self, changes: _Changes, part: Range) -> None:
        """Set Blender up for a range, without all that is done to the whole image."""
        scene = self.scene
        cycles = self.scene.cycles
        is_sketch = part.kind == range_merging.SKETCH
        for layer in () if is_sketch else denoised_layers(scene):
            changes.set(layer.cycles, denoising_store_passes=True)
        changes.set(cycles, use_denoising=False)
        changes.set(scene.render, use_compositing=False, use_sequencer=False, use_stamp=False)
        left, right, bottom, top = self._border
        if part.kind == range_merging.ROWS:
            # A quarter of a pixel further, both ways of rounding give the same row.
            bottom, top = (
                (self._bottom + row + 0.25) / self._full_height
                for row in (part.with_margin.start, part.with_margin.stop)
            )
        elif is_sketch:
            changes.set(cycles, samples=1, use_layer_samples="IGNORE")
        elif hasattr(cycles, "use_sample_subset"):
            changes.set(cycles, use_sample_subset=True, sample_offset=part.first)
            changes.set(cycles, sample_subset_length=part.end - part.first)
        else:
            changes.set(cycles, sample_offset=part.first, samples=part.end - part.first)
        changes.set(
            scene.render,
            use_border=True,
            use_crop_to_border=True,
            border_min_x=left,
            border_max_x=right,
            border_min_y=bottom,
            border_max_y=top,
        )
