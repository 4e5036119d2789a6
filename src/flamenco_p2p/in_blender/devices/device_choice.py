"""Choose the best graphics cards for a scene.

Blender's preferences say which graphics cards Cycles uses. They are empty on most machines of a
farm, and then Cycles renders with the processor without a word.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from typing import Any

import bpy

from ...common.protocol import lines
from ...common.tables.engines import DRAWING_ENGINES, OPTIX_DENOISER_NUMBER
from ..console import end_answer, print_lines
from ..handlers import forgets_frames
from ..scene import compositor, grease_pencil
from ..scene.sequencer import all_strips
from .device_list import cards_of_type, cycles_preferences, has_drawn_on_card

_FIRST_WITH_OSL_ON_OPTIX = (3, 5)


def use_best_device(
    types: str, names: str, processor_allowed: str, number: str = "", processor_denoises: str = ""
) -> None:
    """Render scenes that are set to GPU with the best graphics cards, whatever the preferences say.

    `types` lists the types of cards to try, the best first, separated by commas. `names` lists the
    cards to use, one in each line; "" means all. `number` picks only one of these, counted from 0.
    A device that the command line names has priority.

    If there is no such card and `processor_allowed` is "", Blender ends before it renders. Unless
    `processor_denoises` is "", the processor denoises, whatever the scene says.
    """
    is_chosen = "--cycles-device" in sys.argv
    has_drawn = False

    @forgets_frames
    def choose(scene: Any, *_: Any) -> None:
        nonlocal is_chosen, has_drawn
        if not has_drawn and any(map(_draws_besides, _rendered_scenes(scene))):
            has_drawn = True
            print_lines(lines.DRAWS)
        _choose_denoiser(scene, may_use_card=not processor_denoises)
        with_osl = list(filter(_uses_osl, _rendered_scenes(scene)))
        if with_osl and not bpy.app.build_options.cycles_osl:
            print_lines(lines.WITHOUT_OSL)
        is_chosen = is_chosen or _choose_cards(
            list(_rendered_scenes(scene)),
            types,
            names,
            number,
            may_use_processor=bool(processor_allowed),
        )

    # Until a render begins, scripts and arguments may still change the scene and its device.
    handlers = bpy.app.handlers.render_init
    for handler in list(handlers):
        if getattr(handler, "__qualname__", "") == choose.__qualname__:
            handlers.remove(handler)  # an earlier job in the same Blender has added it
    vars(choose)["chooses_device"] = True  # jobtypes/run_script.js looks for this attribute
    handlers.append(bpy.app.handlers.persistent(choose))


def _choose_cards(
    scenes: list[Any], types: str, names: str, number: str, *, may_use_processor: bool
) -> bool:
    """Enable the cards that some scenes need; return whether there are any."""
    on_card = list(filter(wants_card, scenes))
    needs_optix, needs_osl = any(map(denoises_with_optix, scenes)), any(map(_uses_osl, on_card))
    if not (on_card or needs_optix):
        return False
    for kind in filter(None, types.split(",")):
        fits = (kind == "OPTIX" or not needs_optix) and (not needs_osl or _runs_osl(kind))
        if fits and (used := _enable_cards(kind, names.splitlines(), number)):
            if on_card:
                print_lines(f"{lines.RENDERS_WITH}{kind}: {', '.join(used)}")
            return True
    if needs_optix:  # Cycles would take another denoiser without a word, and the shot would flicker
        end_answer(lines.NO_OPTIX)
        os._exit(1)
    _fall_back_to_processor(is_allowed=may_use_processor, needs_osl=needs_osl)
    return False


def _fall_back_to_processor(*, is_allowed: bool, needs_osl: bool) -> None:
    """Render with the processor as no card fits, or end Blender if the job forbids that."""
    if not is_allowed:
        problem = lines.NO_OSL_CARD if needs_osl else lines.NO_CARD
        print_lines(f"{problem}, but the scene is set to GPU Compute")
        os._exit(1)  # after an exception, Blender would render with the processor
    if (preferences := cycles_preferences()) is not None:
        preferences.compute_device_type = "NONE"  # they may name a card that is too small
    print_lines(f"{lines.ON_PROCESSOR}, as the job allows")


def _choose_denoiser(scene: Any, *, may_use_card: bool) -> None:
    """Report the scenes that denoise on a graphics card, or make them use the processor."""
    for rendered in filter(wants_card, _rendered_scenes(scene)):
        if rendered.cycles.use_denoising and getattr(rendered.cycles, "denoising_use_gpu", False):
            if may_use_card:
                print_lines(lines.DENOISES_ON_CARD)
            else:
                rendered.cycles.denoising_use_gpu = False


def wants_card(scene: Any) -> bool:
    cycles = getattr(scene, "cycles", None)
    return scene.render.engine == "CYCLES" and getattr(cycles, "device", "CPU") == "GPU"


def denoises_with_optix(scene: Any) -> bool:
    """Return whether a scene is set to the denoiser that only runs on a card with OptiX."""
    cycles = getattr(scene, "cycles", None) if scene.render.engine == "CYCLES" else None
    if (
        cycles is None
        or not cycles.use_denoising
        or cycles.get("denoiser") != OPTIX_DENOISER_NUMBER
    ):
        return False
    return any(layer.use and layer.cycles.use_denoising for layer in scene.view_layers)


def _runs_osl(kind: str) -> bool:
    """Return whether a type of card runs OSL. On others, Cycles silently leaves out the scripts."""
    return kind == "OPTIX" and bpy.app.version >= _FIRST_WITH_OSL_ON_OPTIX


def _uses_osl(scene: Any) -> bool:
    """Return whether Cycles needs Open Shading Language, for shaders or for the camera's lens."""
    if scene.render.engine != "CYCLES" or not hasattr(scene, "cycles"):
        return False
    lens = scene.camera and getattr(scene.camera.data, "type", "")
    return bool(scene.cycles.shading_system or lens == "CUSTOM")


def _rendered_scenes(scene: Any) -> Iterator[Any]:
    """Yield the scene, and those that its compositor and its sequencer render."""
    yield scene
    yield from (other for other in compositor.composed_scenes(scene) if other != scene)
    if scene.render.use_sequencer:
        for strip in all_strips(scene):
            if strip.type == "SCENE" and strip.scene is not None and not strip.mute:
                yield strip.scene


def _enable_cards(kind: str, names: list[str], number: str) -> list[str]:
    """Make Cycles use cards of a type and nothing else; return their names.

    `names` and `number` choose among the cards, as `use_best_device` describes.
    """
    cards = cards_of_type(kind)
    used = [name for name in cards if not names or name in names]
    if number and used:
        used = [used[int(number) % len(used)]]
    preferences = cycles_preferences()
    if not used:
        return []
    try:
        preferences.compute_device_type = kind
    except TypeError:  # this Blender was built without that type
        return []
    for device in preferences.devices:
        device.use = device.type == kind and device.id in {cards[name].id for name in used}
    # Cycles' own count also knows reasons of later versions to leave out a card.
    return used if preferences.get_num_gpu_devices() else []


def is_drawn(scene: Any) -> bool:
    """Return whether a scene's engine draws with OpenGL, Vulkan or Metal, on a single card."""
    return scene.render.engine in DRAWING_ENGINES


def count_cards(scene: Any) -> int:
    """Return how many graphics cards render a scene, or 0 if the processor does."""
    if scene.render.engine != "CYCLES":
        return 1
    preferences = cycles_preferences()
    if preferences is None or not any(map(wants_card, _rendered_scenes(scene))):
        return 0
    return int(preferences.get_num_gpu_devices())


def uses_card(scene: Any) -> bool:
    """Return whether a graphics card has a part in the frames that this Blender has rendered."""
    return count_cards(scene) > 0 or is_assisted_by_card(scene)


def is_assisted_by_card(scene: Any) -> bool:
    """Return whether a card has composited, drawn or denoised for a frame of the processor.

    A machine without a card does that in software, which is only known after a render.
    """
    if count_cards(scene):
        return False
    scenes = list(_rendered_scenes(scene))
    has_drawn = any(map(_draws_besides, scenes)) and has_drawn_on_card()
    return has_drawn or any(map(denoises_with_optix, scenes))


def _draws_besides(scene: Any) -> bool:
    """Return whether a scene needs OpenGL, Vulkan or Metal, whatever device Cycles has."""
    # New scenes of Blender 5.2 are set to the GPU compositor, but it only runs if they have nodes.
    has_nodes = any(tree.nodes for tree in compositor.trees(scene))
    composites = has_nodes and getattr(scene.render, "compositor_device", "CPU") == "GPU"
    return composites or is_drawn(scene) or grease_pencil.is_shown(scene)
