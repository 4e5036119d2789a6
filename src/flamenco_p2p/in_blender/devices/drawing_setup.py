"""Tell with which back end and graphics cards this Blender draws by its preferences."""

from __future__ import annotations

from pathlib import Path

import bpy

from ..protocol.devices import VulkanCard
from .device_list import is_software, print_answer


def list_drawing_setup() -> None:
    """Print two `DeviceFacts`. The cards come last, as starting Vulkan may crash Blender."""
    import gpu

    system = bpy.context.preferences.system
    file = Path(bpy.utils.user_resource("CONFIG"), "userpref.blend")
    print_answer({"backend": system.gpu_backend.lower(), "preferences": str(file)})
    if system.gpu_backend != "VULKAN" or not hasattr(gpu.platform, "devices_get"):
        return
    gpu.init()
    cards = [
        VulkanCard(
            id=card.identifier,
            name=card.name,
            is_software=is_software(card.name),
            is_preferred=card.identifier == system.gpu_preferred_device,
        )
        for card in gpu.platform.devices_get()
    ]
    if gpu.platform.backend_type_get() == "VULKAN":  # else Blender has fallen back to OpenGL
        print_answer({"vulkan_cards": cards})
