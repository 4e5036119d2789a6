"""Decide whether the ranges of an image give the same picture as one render, and of what kind."""

from __future__ import annotations

from typing import Any

import bpy

from ..scene.judged_settings import RENDER_SETTINGS, Judged, used_blocks
from ..scene.sequencer import top_strips
from . import range_merging

OTHER_DENOISER = "another denoiser than OpenImageDenoise, or one that this Blender lacks"

_FEWEST_SAMPLES = 16
_MOST_REPEATABLE_SAMPLES = 256  # above, the pattern of Blender 3 depends on their number
_AVERAGED_PASSES = (
    "Combined",
    "Noisy Image",
    "Mist",
    "Normal",
    "UV",
    "Emit",
    "Emission",
    "Env",
    "Environment",
    "DiffCol",
    "GlossCol",
    "TransCol",
    "Diffuse Color",
    "Glossy Color",
    "Transmission Color",
    "Denoising Normal",
    "Denoising Albedo",
    "Denoising Depth",
)

_UNSAFE = {
    "render.use_multiview": "stereoscopy",
    "render.use_freestyle": "Freestyle",
    "cycles.time_limit": "a time limit",
    "cycles.use_sample_subset": "a subset of samples",
    "cycles.use_guiding": "path guiding",
    "cycles.use_pixel_jitter": "pixel jitter",
    "view_layer.cycles.pass_debug_sample_count": "the pass Sample Count",
    "view_layer.cycles.pass_render_time": "the pass Render Time",
    "view_layer.cycles.denoising_store_motion_passes": "motion passes for denoising",
}
"""The switches with which ranges differ from the whole; the others in `judged_settings` are safe.

Some are only safe in the combinations that `why_in_one_piece` and `samples_add_up` allow.
"""


def denoised_layers(scene: Any) -> list[Any]:
    """Return the view layers that Cycles renders and denoises."""
    layers = scene.view_layers if scene.cycles.use_denoising else ()
    return [layer for layer in layers if layer.use and layer.cycles.use_denoising]


def why_in_one_piece(scene: Any) -> str:
    """Return what a scene uses for which ranges would give another picture; "" if nothing."""
    render = scene.render
    if render.engine != "CYCLES":
        return "another engine than Cycles"
    is_denoised = bool(denoised_layers(scene))
    reasons = {
        "the sequencer": render.use_sequencer and len(top_strips(scene)) > 0,
        "Grease Pencil": any(obj.type in ("GPENCIL", "GREASEPENCIL") for obj in _used_objects()),
        # A denoiser that this Blender lacks has no name.
        OTHER_DENOISER: is_denoised and scene.cycles.denoiser != "OPENIMAGEDENOISE",
        "a denoised shadow catcher": is_denoised and _has_shadow_catcher(),
    }
    found = next((reason for reason, applies in reasons.items() if applies), "")
    return found or _unsafe_setting(scene) or _unjudged_setting(scene)


def _used_objects() -> list[Any]:
    return [obj for obj in bpy.data.objects if obj.users and not obj.hide_render]


def _has_shadow_catcher() -> bool:
    return any(obj.is_shadow_catcher and obj.type != "LIGHT" for obj in _used_objects())


def looks_at_neighbours(scene: Any) -> bool:
    """Return whether Cycles samples a pixel by what its neighbours show.

    Adaptive sampling does, and since Blender 5 so do volumes.
    """
    trees = (
        block.node_tree for block in (*bpy.data.materials, *bpy.data.worlds) if block.node_tree
    )
    has_volume = len(bpy.data.volumes) > 0 or any(
        link.to_socket.name == "Volume"
        for tree in (*trees, *bpy.data.node_groups)
        for link in tree.links
    )
    return bool(scene.cycles.use_adaptive_sampling or (has_volume and bpy.app.version >= (5, 0)))


def samples_add_up(scene: Any) -> bool:
    """Return whether ranges of samples give the whole image; otherwise ranges must be rows."""
    cycles = scene.cycles
    layers = [layer for layer in scene.view_layers if layer.use]
    mergeable = {*_AVERAGED_PASSES, *range_merging.OF_FIRST_SAMPLE}
    pattern_varies = not hasattr(cycles, "use_sample_subset") and (
        cycles.samples > _MOST_REPEATABLE_SAMPLES
        or bpy.app.version >= (4, 2)
        or cycles.sample_offset > 0
        or cycles.auto_scrambling_distance
    )
    return not (
        pattern_varies
        or cycles.samples < _FEWEST_SAMPLES
        or looks_at_neighbours(scene)
        or _has_shadow_catcher()
        or scene.render.film_transparent  # an alpha of exactly one half is rounded either way
        or any(layer.samples for layer in layers)
        or any(
            name not in mergeable and not name.startswith("Combined_") and name not in layer.aovs
            for layer in layers
            for name, _, _ in range_merging.cycles_passes(scene, layer)
        )
    )


def _unsafe_setting(scene: Any) -> str:
    """Return the words for the first switch of `_UNSAFE` that is on; "" if none is."""
    owners = [("render", scene.render), ("cycles", scene.cycles)]
    owners += [("view_layer.cycles", layer.cycles) for layer in scene.view_layers if layer.use]
    for path, words in _UNSAFE.items():
        place, _, name = path.rpartition(".")
        if any(getattr(owner, name, False) for owner_path, owner in owners if owner_path == place):
            return words
    return ""


def _unjudged_setting(scene: Any) -> str:
    """Return the words for the first unjudged setting that a scene uses; "" if there is none.

    Nothing checks an image later, so the engine's switches also count if they are on by default.
    """
    with Judged() as judged:
        for unjudged in judged.find(used_blocks(scene)):
            is_of_engine = type(unjudged.owner).__name__ in RENDER_SETTINGS
            if unjudged.is_used or (
                is_of_engine and getattr(unjudged.owner, unjudged.name, None) is True
            ):
                return unjudged.words
    return ""
