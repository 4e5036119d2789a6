"""Tell with which back end and graphics cards this Blender draws by its preferences."""

from __future__ import annotations

from pathlib import Path

import bpy

from ...common.protocol.devices import VulkanCard, numbered
from .device_list import is_software, print_answer, renderer_name


def list_drawing_setup() -> None:
    """Print two `DeviceFacts`. The cards come last, as starting Vulkan may crash Blender."""
    import gpu

    system = bpy.context.preferences.system
    file = Path(bpy.utils.user_resource("CONFIG"), "userpref.blend")
    print_answer({"backend": system.gpu_backend.lower(), "preferences": str(file)})
    if system.gpu_backend != "VULKAN" or not hasattr(gpu.platform, "devices_get"):
        return
    gpu.init()
    listed = gpu.platform.devices_get()
    # Blender only tells the name of its card. Among equal cards, its preferences decide.
    equal = [card.identifier for card in listed if card.name == renderer_name()]
    default = [one for one in equal if one == system.gpu_preferred_device] or equal[:1]
    cards = [
        VulkanCard(
            id=card.identifier,
            name=name,
            is_software=is_software(card.name),
            is_default=card.identifier in default,
        )
        for name, card in zip(numbered(card.name for card in listed), listed, strict=True)
    ]
    if gpu.platform.backend_type_get() == "VULKAN":  # else Blender has fallen back to OpenGL
        print_answer({"vulkan_cards": cards})
