"""What Blender tells of the devices that it can render with."""

from __future__ import annotations

from typing import Literal, TypedDict

Drawer = Literal["gpu", "cpu", "none"]


class Card(TypedDict):
    """A graphics card as Cycles knows it. The same card may have several types, such as CUDA."""

    type: str
    name: str
    id: str


class VulkanCard(TypedDict):
    """A device that draws. `id`: for `--gpu-device`. `is_preferred`: the preferences name it."""

    id: str
    name: str
    is_software: bool
    is_preferred: bool


class DeviceFacts(TypedDict, total=False):
    """A part of the answer. Each part is printed at once, as a driver may crash Blender."""

    missing_features: list[str]
    cards: list[Card]
    outdated: dict[str, str]  # by the name of a card: which driver it needs, if known
    eevee: Drawer
    backend: str  # of the preferences, as for `--gpu-backend`
    preferences: str  # the path of their file
    vulkan_cards: list[VulkanCard]
