"""Choose the back end and the graphics card with which a Blender draws.

EEVEE, Workbench, Grease Pencil and the GPU compositor draw on one card. Only Vulkan lets a command
line choose which one, so a machine whose preferences say OpenGL keeps to the system's choice.
"""

import re
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from msgspec import Struct

from flamenco_p2p.common.protocol.devices import model_of, plain_name

VULKAN: Final = "vulkan"
OPENGL: Final = "opengl"
FIRST_WITH_VULKAN: Final = (4, 3)
FIRST_WITH_CARD_CHOICE: Final = (5, 2)

BACKEND_OPTION: Final = "--gpu-backend"
CARD_OPTION: Final = "--gpu-device"

_LEAST_MEMORY_MIB: Final = 4000
# These report the main memory that is reserved for them, which may be more than any card has.
_BUILT_INTO_PROCESSOR: Final = re.compile(r"Radeon.* (?:\d{3}M|Graphics)\b")


class DrawingCard(NamedTuple):
    """A graphics card that Vulkan lists.

    `id` is its maker, its model and its place in the list, such as "10de/2684/0". `memory_mib` is 0
    if unknown. `is_default` says that Blender alone draws with it.
    """

    id: str
    name: str
    memory_mib: int = 0
    is_software: bool = False
    is_default: bool = False

    @property
    def maker(self) -> str:
        return self.id.partition("/")[0]

    @property
    def is_weak(self) -> bool:
        return self.memory_mib < _LEAST_MEMORY_MIB or bool(_BUILT_INTO_PROCESSOR.search(self.name))


class DrawingSetup(Struct, frozen=True, kw_only=True):
    """How a Blender draws by the preferences of its machine.

    `backend` is named as on Blender's command line, or "" if unknown. `listed` are all of Vulkan's
    cards. `cards` are the ids of those that the farm uses, the best first; it is empty if there is
    no choice. `preferences` is the path of the preferences, and `preferences_ns` their modification
    time, or 0 if missing.
    """

    backend: str = ""
    listed: tuple[DrawingCard, ...] = ()
    cards: tuple[str, ...] = ()
    preferences: str = ""
    preferences_ns: int = 0


def usable_cards(cards: Sequence[DrawingCard], unused: Collection[str] = ()) -> tuple[str, ...]:
    """Return the ids of the cards that draw, the best first; () if there is no choice.

    The best one is Blender's own choice, as only Blender knows which cards are separate ones. Cards
    of another maker do not join it, as they draw slightly different pictures. `unused` has the
    plain names of the cards that are kept out of the farm.
    """
    has_hardware = not all(one.is_software for one in cards)
    allowed = [
        one
        for one in cards
        if plain_name(one.name) not in unused and not (one.is_software and has_hardware)
    ]
    if len(cards) < 2 or not allowed or not any(one.is_default for one in cards):
        return ()
    best, *others = sorted(
        allowed, key=lambda one: (not one.is_default, one.is_weak, -one.memory_mib)
    )
    further = [
        one
        for one in others
        if one.maker == best.maker
        and (not one.is_weak or model_of(one.name) == model_of(best.name))
    ]
    return tuple(one.id for one in (best, *further))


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
