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

_LEAST_MEMORY_MIB: Final = 4000  # Integrated graphics report less memory than this, or none.


class DrawingSetup(Struct, frozen=True, kw_only=True):
    """How a Blender draws by the preferences of its machine.

    `backend` is named as on Blender's command line, or "" if unknown. `cards` are the Vulkan ids of
    the cards that the farm uses, the best first; it is empty if there is no choice. `preferences`
    is the path of the preferences, and `preferences_ns` their modification time, or 0 if missing.
    """

    backend: str = ""
    cards: tuple[str, ...] = ()
    preferences: str = ""
    preferences_ns: int = 0


class DrawingCard(NamedTuple):
    """A graphics card that Vulkan lists.

    `memory_mib` is 0 if unknown. `is_preferred` says that Blender's preferences name the card.
    """

    id: str
    name: str
    memory_mib: int = 0
    is_software: bool = False
    is_preferred: bool = False


def usable_cards(cards: Sequence[DrawingCard]) -> tuple[str, ...]:
    """Return the ids of the best card, and of further cards that are not much weaker.

    With only one card, or if the best card is unknown, () leaves the choice to Blender.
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

    `card` is an index into the setup's cards; None means the best card.
    """
    backend = (BACKEND_OPTION, setup.backend) if has_factory_settings and setup.backend else ()
    if not setup.cards:
        return backend
    return *backend, CARD_OPTION, setup.cards[(card or 0) % len(setup.cards)]


def has_own_choice(own_args: Sequence[str]) -> bool:
    return BACKEND_OPTION in own_args or CARD_OPTION in own_args
