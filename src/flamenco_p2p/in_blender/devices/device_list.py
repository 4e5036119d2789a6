"""List what this Blender can render with: its features, graphics cards, and what draws."""

from __future__ import annotations

import json
from contextlib import suppress
from typing import Any

import bpy

from ...common.protocol import lines
from ...common.protocol.devices import Card, DeviceFacts, Drawer, numbered
from ..console import print_lines

_BUILD_OPTIONS = ("ALEMBIC", "CYCLES", "OPENVDB", "USD")
_SOFTWARE_RENDERERS = ("llvmpipe", "softpipe", "swiftshader", "software", "basic render")


def list_devices(types: str, features: str) -> None:
    """Print which features are missing, the cards that Cycles can use, and what draws for EEVEE.

    Each of the three is a `DeviceFacts`. The card `types` and the `features` are separated by
    commas. Drawing comes last, because Blender aborts where that is impossible.
    """
    print_answer({"missing_features": _missing_features(features.split(","))})
    cards: list[Card] = []
    outdated: dict[str, str] = {}
    for kind in filter(None, types.split(",")):
        cards += [
            {"type": kind, "name": name, "id": card.id}
            for name, card in cards_of_type(kind).items()
        ]
        if names := cards_of_type(kind, usable=False):
            outdated |= dict.fromkeys(names, _needed_driver(kind))
    print_answer({"cards": cards, "outdated": outdated})
    eevee = _drawing_device()
    print_answer({"eevee": eevee, "renderer": renderer_name() if eevee == "gpu" else ""})


def print_answer(answer: DeviceFacts) -> None:
    print_lines(f"{lines.DEVICES}{json.dumps(answer)}")


def _missing_features(features: list[str]) -> list[str]:
    """Return which of these features this Blender lacks, as far as it can tell."""
    try:
        import _cycles  # type: ignore[import-not-found] # a part of Blender
    except ImportError:
        _cycles = None
    formats = bpy.types.ImageFormatSettings.bl_rna.properties["file_format"].enum_items
    known = {
        **{name: getattr(bpy.app.build_options, name.lower(), True) for name in _BUILD_OPTIONS},
        "OPENIMAGEDENOISE": getattr(_cycles, "with_openimagedenoise", True),
        **dict.fromkeys(formats.keys(), True),
    }
    return [feature for feature in features if not known.get(feature)]


def cycles_preferences() -> Any:
    """Return the preferences of Cycles, or None if its add-on is off."""
    addon = bpy.context.preferences.addons.get("cycles")
    return None if addon is None else addon.preferences


def cards_of_type(kind: str, *, usable: bool = True) -> dict[str, Any]:
    """Return the cards of a type by their names; none if this Blender does not know the type.

    Since 5.3, Cycles also lists those whose driver is too old, but leaves them out when it renders.
    """
    preferences = cycles_preferences()
    try:
        found = [] if preferences is None else preferences.get_devices_for_type(kind)
    except (RuntimeError, TypeError, ValueError):
        return {}
    cards = [
        card
        for card in found
        if card.type == kind and getattr(card, "meets_driver_requirement", True) == usable
    ]
    # Cycles marks the cards that also show the desktop.
    names = numbered(str(card.name).removesuffix(" (Display)") for card in cards)
    return dict(zip(names, cards, strict=True))


def _needed_driver(kind: str) -> str:
    """Return a sentence such as "Requires NVIDIA driver version 580 or newer", or "".

    Only the panel of the preferences says this, so it is drawn into a mock of its layout.
    """
    from unittest.mock import MagicMock

    preferences = cycles_preferences()
    layout = MagicMock()
    with suppress(Exception):  # the function is private to Cycles
        preferences._draw_devices(layout, kind, preferences.get_device_list(kind))
    labels = [
        call.kwargs.get("text", "") for call in layout.mock_calls if call[0].endswith("label")
    ]
    return str(labels[0]) if labels else ""


def _drawing_device() -> Drawer:
    """Return what draws: "gpu", "cpu", or "none" if Blender cannot draw.

    Blender only knows this after it has drawn. An empty picture of the Workbench needs the same
    as EEVEE, but not the many seconds for EEVEE's shaders.
    """
    scene = bpy.context.scene
    for obj in list(bpy.data.objects):
        if obj != scene.camera:
            bpy.data.objects.remove(obj)
    render = scene.render
    render.engine = "BLENDER_WORKBENCH"
    render.resolution_x = render.resolution_y = 16
    try:
        if "FINISHED" not in bpy.ops.render.render():
            return "none"
    except RuntimeError:
        return "none"
    return _named_drawer()


def has_drawn_on_card() -> bool:
    """Return whether this Blender has drawn anything so far, and not in software."""
    import gpu

    try:
        # Before anything is drawn, Blender 3 crashes if it is asked for the renderer's name.
        is_ready = gpu.platform.device_type_get() != "UNKNOWN"
    except (AttributeError, SystemError):  # it is older than that function, or has not drawn
        return False
    return is_ready and _named_drawer() == "gpu"


def _named_drawer() -> Drawer:
    return "cpu" if is_software(renderer_name()) else "gpu"


def renderer_name() -> str:
    """Return the name of the device that has drawn. Blender must have drawn before."""
    import gpu

    name = str(gpu.platform.renderer_get())
    return str(gpu.platform.vendor_get()) if name == "Metal API" else name


def is_software(renderer: str) -> bool:
    """Judge by the name, as older Blenders do not tell the type of a device."""
    return any(name in renderer.lower() for name in _SOFTWARE_RENDERERS)
