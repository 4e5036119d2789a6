"""What Blender tells of the devices that it can render with."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from typing import Literal, TypedDict

Drawer = Literal["gpu", "cpu", "none"]

_NUMBER = re.compile(r" #\d+$")
_DRIVERS_WORDS = re.compile(r"(?i)^Mesa |\((?:R|TM)\)|/(?:PCIe|SSE2)| \(.*\)")


class Card(TypedDict):
    """A graphics card as Cycles knows it. The same card may have several types, such as CUDA."""

    type: str
    name: str
    id: str


class VulkanCard(TypedDict):
    """A device that draws. `id`: for `--gpu-device`. `is_default`: Blender takes it unasked."""

    id: str
    name: str
    is_software: bool
    is_default: bool


class DeviceFacts(TypedDict, total=False):
    """A part of the answer. Each part is printed at once, as a driver may crash Blender."""

    missing_features: list[str]
    cards: list[Card]
    outdated: dict[str, str]  # by the name of a card: which driver it needs, if known
    eevee: Drawer
    renderer: str  # the name of what has drawn
    backend: str  # of the preferences, as for `--gpu-backend`
    preferences: str  # the path of their file
    vulkan_cards: list[VulkanCard]


def numbered(names: Iterable[str]) -> list[str]:
    """Tell cards of one model apart: the second one's name ends with " #2"."""
    seen: Counter[str] = Counter()
    found = []
    for name in names:
        seen[name] += 1
        found.append(f"{name} #{seen[name]}" if seen[name] > 1 else name)
    return found


def model_of(name: str) -> str:
    """Return the name of a card without the number that `numbered` has added."""
    return _NUMBER.sub("", name)


def plain_name(name: str) -> str:
    """Return the name that a card has whether Cycles, OpenGL or Vulkan has told it."""
    return _DRIVERS_WORDS.sub("", name)
