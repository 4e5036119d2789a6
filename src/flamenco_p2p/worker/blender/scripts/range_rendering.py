"""Runs inside Blender: render a range of an image, so that it merges into what Cycles would make.

Ranges of samples are added up. Where that would differ from the whole, ranges are rows.
"""

from __future__ import annotations

import json
import sys
import time
from array import array
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import bpy

MARGIN = 8
"""Rows on both sides of a range, where Cycles samples a pixel by what its neighbours show."""

_FEWEST_SAMPLES = 16
_MOST_REPEATABLE_SAMPLES = 256  # above, the pattern of Blender 3 depends on their number
_AVERAGED = (
    *("Combined", "Noisy Image", "Mist", "Normal", "UV", "Emit", "Emission", "Env", "Environment"),
    *("DiffCol", "GlossCol", "TransCol", "Diffuse Color", "Glossy Color", "Transmission Color"),
    *("Denoising Normal", "Denoising Albedo", "Denoising Depth"),
)

Script = Callable[[str], Any]


class Changes:
    """Settings that are changed for a while."""

    def __init__(self) -> None:
        self._before: list[tuple[Any, str, Any]] = []
        self._wanted: dict[tuple[Any, str], Any] = {}

    def __enter__(self) -> Changes:
        return self

    def __exit__(self, *_: object) -> None:
        self.undo()

    def keep(self, owner: Any, *names: str) -> None:
        """Restore these settings in the end, the last one first."""
        self._before += [(owner, one, getattr(owner, one)) for one in names if hasattr(owner, one)]

    def set(self, owner: Any, **values: Any) -> None:
        """Change settings, as far as this Blender has them."""
        known = {name: value for name, value in values.items() if hasattr(owner, name)}
        self.keep(owner, *known)
        for name, value in known.items():
            setattr(owner, name, value)
            self._wanted[owner, name] = getattr(owner, name)

    def are_in_place(self) -> bool:
        """Return whether no keyframe, driver or script has changed them again."""
        return all(getattr(*setting) == value for setting, value in self._wanted.items())

    def undo(self) -> None:
        """Restore all settings."""
        for owner, name, value in reversed(self._before):
            if getattr(owner, name) != value:
                with suppress(TypeError):  # it had none of the values that Blender offers
                    setattr(owner, name, value)
        self._before, self._wanted = [], {}


def save_as_exr(scene: Any, path: Path, *, has_layers: bool, bits: int = 32) -> None:
    """Save the pixels that a scene has just rendered, as they are."""
    settings = scene.render.image_settings
    # No file may have the name before it is complete: the task may go on after a crash.
    unfinished = path.with_name("unfinished.exr")
    path.parent.mkdir(parents=True, exist_ok=True)
    with Changes() as changes:
        _keep_format(changes, settings)
        Changes().set(
            settings, media_type="MULTI_LAYER_IMAGE" if has_layers else "IMAGE",
            file_format="OPEN_EXR_MULTILAYER" if has_layers else "OPEN_EXR",
            color_mode="RGBA", color_depth=str(bits), exr_codec="ZIP", use_exr_interleave=True,
        )  # fmt: skip
        if getattr(settings, "color_management", "") == "OVERRIDE":  # changing it loses settings
            settings.linear_colorspace_settings.name = "Non-Color"
        bpy.data.images["Render Result"].save_render(str(unfinished), scene=scene)
    unfinished.replace(path)


def _keep_format(changes: Changes, settings: Any) -> None:
    """Each of these may change the ones before it, so they are restored in the other order."""
    if getattr(settings, "color_management", "") == "OVERRIDE":
        changes.keep(settings.linear_colorspace_settings, "name")
    changes.keep(settings, "use_exr_interleave", "exr_codec", "color_depth", "color_mode")
    changes.keep(settings, "file_format", "media_type")


def denoised_layers(scene: Any) -> list[Any]:
    """Return the view layers that Cycles denoises."""
    layers = scene.view_layers if scene.cycles.use_denoising else ()
    return [layer for layer in layers if layer.use and layer.cycles.use_denoising]


def why_in_one_piece(scene: Any, script: Script) -> str:
    """Return what a scene uses for which ranges would give another picture; "" if nothing."""
    render = scene.render
    if render.engine != "CYCLES":
        return "another engine than Cycles"
    editor, is_denoised = scene.sequence_editor, bool(denoised_layers(scene))
    strips = getattr(editor, "strips", getattr(editor, "sequences", ()))
    reasons = {
        "the sequencer": render.use_sequencer and len(strips) > 0,
        "Grease Pencil": any(one.type in ("GPENCIL", "GREASEPENCIL") for one in _used_objects()),
        # One that this Blender lacks has no name.
        "another denoiser than OpenImageDenoise, or one that this Blender lacks": (
            is_denoised and scene.cycles.denoiser != "OPENIMAGEDENOISE"
        ),
        "a denoised shadow catcher": is_denoised and _has_shadow_catcher(),
    }
    unsafe: str = script("shareable_settings").unsafe_setting(scene)
    return next((reason for reason, applies in reasons.items() if applies), unsafe)


def _used_objects() -> list[Any]:
    return [one for one in bpy.data.objects if one.users and not one.hide_render]


def _has_shadow_catcher() -> bool:
    return any(one.is_shadow_catcher and one.type != "LIGHT" for one in _used_objects())


def _looks_at_neighbours(scene: Any) -> bool:
    """Adaptive sampling does, and since Blender 5 so do volumes."""
    trees = (one.node_tree for one in (*bpy.data.materials, *bpy.data.worlds) if one.node_tree)
    has_volume = len(bpy.data.volumes) > 0 or any(
        link.to_socket.name == "Volume"
        for tree in (*trees, *bpy.data.node_groups)
        for link in tree.links
    )
    return bool(scene.cycles.use_adaptive_sampling or (has_volume and bpy.app.version >= (5, 0)))


def _samples_add_up(scene: Any, merging: Any) -> bool:
    cycles = scene.cycles
    layers = [layer for layer in scene.view_layers if layer.use]
    simple = {*_AVERAGED, *merging.OF_FIRST_SAMPLE}
    pattern_varies = not hasattr(cycles, "use_sample_subset") and (
        cycles.samples > _MOST_REPEATABLE_SAMPLES
        or bpy.app.version >= (4, 2)
        or cycles.sample_offset > 0
        or cycles.auto_scrambling_distance
    )
    return not (
        pattern_varies
        or cycles.samples < _FEWEST_SAMPLES
        or _looks_at_neighbours(scene)
        or _has_shadow_catcher()
        or scene.render.film_transparent  # an alpha of exactly one half is rounded either way
        or any(layer.samples for layer in layers)
        or any(
            name not in simple and not name.startswith("Combined_") and name not in layer.aovs
            for layer in layers
            for name, _, _ in merging.cycles_passes(scene, layer)
        )
    )


def _pixels(share: float, size: int) -> int:
    return int(array("f", [share * size])[0])  # rounded as by Blender


class ImageRanges:
    """Renders ranges of the open scene's present frame into a folder.

    Cycles keeps the scene from range to range, until `close`. That does not change the picture, as
    the frame stays the same.
    `whole`: the range of all samples or rows. `width`, `height`: of the scene's render region.
    """

    def __init__(self, scene: Any, folder: Path, script: Script) -> None:
        self.scene, self.folder = scene, folder
        self._script, self._merging = script, script("range_merging")
        self._lasting = Changes()
        render = scene.render
        width = render.resolution_x * render.resolution_percentage // 100
        self._full_height = height = render.resolution_y * render.resolution_percentage // 100
        self._border = (0.0, 1.0, 0.0, 1.0)
        if render.use_border:
            self._border = (
                *(render.border_min_x, render.border_max_x),
                *(render.border_min_y, render.border_max_y),
            )
        left, right, bottom, top = self._border
        self._bottom = _pixels(bottom, height)
        self.width = _pixels(right, width) - _pixels(left, width)
        self.height = _pixels(top, height) - self._bottom
        if _samples_add_up(scene, self._merging):
            kind, total, margin = self._merging.SAMPLES, scene.cycles.samples, 0
        else:
            kind, total = self._merging.ROWS, self.height
            margin = MARGIN if _looks_at_neighbours(scene) else 0
        self.whole = self._merging.Range(kind, 0, total, total, margin)

    def keeps_settings(self) -> bool:
        """Return whether the settings of ranges stay, when Blender goes to the frame."""
        with Changes() as changes:
            self._choose(changes, self.whole._replace(first=self.whole.total // 2))
            self.scene.frame_set(self.scene.frame_current, subframe=self.scene.frame_subframe)
            return changes.are_in_place() and min(self.width, self.height) > 0

    def close(self) -> None:
        """Let Cycles forget the scene."""
        self._lasting.undo()

    def render_slices(self, first: int, end: int, slices: int) -> None:
        """Render slices of the image; none: a sketch. Print its time and its picture."""
        total = self.whole.total
        one = self.whole._replace(first=total * first // slices, end=total * end // slices)
        if first == end:
            one = self._merging.Range(self._merging.SKETCH, 0, 1, 1)
        if one.first == one.end:
            return
        began_s = time.perf_counter()
        self.render(one)
        picture = Path(bpy.app.tempdir, one.file_name).with_suffix(".jpg")
        with Changes() as changes:
            _keep_format(changes, self.scene.render.image_settings)
            self._script("frame_previews").save_picture(self.scene, picture)
        shown = {"kind": one.kind, "first": one.first, "end": one.end, "total": one.total}
        shown |= {"margin": one.margin, "image": self.folder.name}
        sys.stdout.write(f"Rendered {one.file_name}\n Time: {time.perf_counter() - began_s:.2f}\n")
        sys.stdout.write(f"Picture of a range: {json.dumps([str(picture), shown])}\n")

    def render(self, one: Any) -> None:
        """Render a range into its file."""
        # From one view layer to the next, Cycles may fill passes with garbage otherwise.
        can_keep = sum(layer.use for layer in self.scene.view_layers) == 1
        if self.scene.render.use_persistent_data != can_keep:
            self._lasting.set(self.scene.render, use_persistent_data=can_keep)
        with Changes() as changes:
            self._choose(changes, one)
            bpy.ops.render.render()
        bits = 16 if one.kind == self._merging.SKETCH else 32
        save_as_exr(self.scene, self.folder / one.file_name, has_layers=True, bits=bits)

    def _choose(self, changes: Changes, one: Any) -> None:
        """Set Blender up for a range, without all that is done to the whole image."""
        scene, cycles = self.scene, self.scene.cycles
        is_sketch = one.kind == self._merging.SKETCH
        for layer in () if is_sketch else denoised_layers(scene):
            changes.set(layer.cycles, denoising_store_passes=True)
        changes.set(cycles, use_denoising=False)
        changes.set(scene.render, use_compositing=False, use_sequencer=False, use_stamp=False)
        left, right, bottom, top = self._border
        if one.kind == self._merging.ROWS:
            # A quarter of a pixel further, both ways of rounding give the same row.
            bottom, top = (
                (self._bottom + row + 0.25) / self._full_height
                for row in (one.with_margin.start, one.with_margin.stop)
            )
        elif is_sketch:
            changes.set(cycles, samples=1, use_layer_samples="IGNORE")
        elif hasattr(cycles, "use_sample_subset"):
            changes.set(cycles, use_sample_subset=True, sample_offset=one.first)
            changes.set(cycles, sample_subset_length=one.end - one.first)
        else:
            changes.set(cycles, sample_offset=one.first, samples=one.end - one.first)
        changes.set(
            scene.render, use_border=True, use_crop_to_border=True,
            border_min_x=left, border_max_x=right, border_min_y=bottom, border_max_y=top,
        )  # fmt: skip
