"""Choose the back end and the graphics card with which a Blender draws.

EEVEE, Workbench, Grease Pencil and the GPU compositor draw on one card. Only Vulkan lets a command
line choose which one, so a machine whose preferences say OpenGL keeps to the system's choice.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from msgspec import Struct

VULKAN: Final = "vulkan"
OPENGL: Final = "opengl"
FIRST_WITH_VULKAN: Final = (4, 3)
FIRST_WITH_CARD_CHOICE: Final = (5, 2)

BACKEND_OPTION: Final = "--gpu-backend"
CARD_OPTION: Final = "--gpu-device"

_LEAST_MEMORY_MIB: Final = 4000  # graphics in a processor tell of less, or of none


class DrawingSetup(Struct, frozen=True, kw_only=True):
    """How a Blender draws by the preferences of its machine.

    `backend`: as on its command line; "": unknown. `cards`: Vulkan's ids of those that the farm
    uses, the best first; none if there is no choice. `preferences`: their file, which had the time
    `preferences_ns` then; 0: it did not exist.
    """

    backend: str = ""
    cards: tuple[str, ...] = ()
    preferences: str = ""
    preferences_ns: int = 0


class DrawingCard(NamedTuple):
    """`memory_mib`: 0 if unknown. `is_preferred`: Blender's preferences name it."""

    id: str
    name: str
    memory_mib: int = 0
    is_software: bool = False
    is_preferred: bool = False


def usable_cards(cards: Sequence[DrawingCard]) -> tuple[str, ...]:
    """Return the ids of the best card, and of those that would not hold a job up beside it.

    Without a choice, or if nothing tells the best one, Blender's own choice stays.
    """
    if len(cards) < 2:
        return ()
    best, *others = sorted(
        cards, key=lambda one: (not one.is_preferred, one.is_software, -one.memory_mib)
    )
    further = [
        one for one in others if one.name == best.name or one.memory_mib >= _LEAST_MEMORY_MIB
    ]
    is_known = best.is_preferred or best.memory_mib >= _LEAST_MEMORY_MIB or further == others
    return (best.id, *(one.id for one in further)) if is_known else ()


def drawing_arguments(
    setup: DrawingSetup, card: int | None = None, *, has_factory_settings: bool
) -> tuple[str, ...]:
    """Return the arguments with which Blender draws as its machine is set up.

    `card`: its number among the setup's; None: the best one.
    """
    backend = (BACKEND_OPTION, setup.backend) if has_factory_settings and setup.backend else ()
    if not setup.cards:
        return backend
    return *backend, CARD_OPTION, setup.cards[(card or 0) % len(setup.cards)]


def has_own_choice(own_args: Sequence[str]) -> bool:
    return BACKEND_OPTION in own_args or CARD_OPTION in own_args
