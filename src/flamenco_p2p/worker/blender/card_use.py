"""Decide which of the cards that a machine's Blenders have listed the farm uses.

People keep a card out of the farm by its plain name, in the machine's setting `unused_cards`.
"""

from collections.abc import Collection
from typing import Final

from msgspec import structs

from flamenco_p2p.common.protocol.devices import plain_name
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, Drawing
from flamenco_p2p.worker.blender import drawing
from flamenco_p2p.worker.programs import BlenderProgram, Programs

_ONE_CARD: Final = (
    "It uses only one card. To use all, choose Vulkan in Blender's Preferences > System."
)
_KEPT_OUT: Final = "Blender draws with {card}, which is kept out of the farm."


def card_names(programs: Programs) -> list[str]:
    """Return the plain names of all cards of this machine, and of all that its setting names."""
    names: list[str] = []
    for blender in programs.blenders:
        if blender.answer is not None:
            names += [*(card.name for card in blender.answer.devices.cards), _renderer(blender)]
        if blender.drawing is not None:
            names += [card.name for card in blender.drawing.listed if not card.is_software]
    return sorted({*map(plain_name, filter(None, names)), *programs.unused_cards})


def with_usable_cards(programs: Programs, unused: Collection[str] | None = None) -> Programs:
    """Derive each Blender's devices from its answers. `unused` replaces the machine's setting."""
    unused = programs.unused_cards if unused is None else tuple(unused)
    blenders = tuple(_with_devices(_with_drawing(one, unused), unused) for one in programs.blenders)
    return structs.replace(programs, blenders=blenders, unused_cards=unused)


def is_kept_from_drawing(blender: BlenderProgram) -> bool:
    """Return whether a Blender could render with EEVEE, were its card not kept out of the farm."""
    if blender.answer is None or blender.devices is None:
        return False
    return blender.devices.eevee is not blender.answer.devices.eevee


def _with_drawing(blender: BlenderProgram, unused: Collection[str]) -> BlenderProgram:
    if blender.drawing is None:
        return blender
    cards = drawing.usable_cards(blender.drawing.listed, unused)
    return structs.replace(blender, drawing=structs.replace(blender.drawing, cards=cards))


def _with_devices(blender: BlenderProgram, unused: Collection[str]) -> BlenderProgram:
    if blender.answer is None:
        return blender
    listed, setup = blender.answer.devices, blender.drawing or drawing.DrawingSetup()
    cards = tuple(card for card in listed.cards if plain_name(card.name) not in unused)
    devices = structs.replace(listed, cards=cards)
    if devices.eevee is Drawing.GPU and not setup.cards:
        has_choice = blender.version[:2] >= drawing.FIRST_WITH_CARD_CHOICE
        has_more = len(devices.cards_for(NO_DEVICE_NEED)) > 1 and setup.backend == drawing.OPENGL
        if (card := plain_name(_renderer(blender))) in unused:
            problem = _KEPT_OUT.format(card=card)
            devices = structs.replace(devices, eevee=Drawing.IMPOSSIBLE, eevee_problem=problem)
        elif has_choice and has_more:
            devices = structs.replace(devices, eevee_problem=_ONE_CARD)
    return structs.replace(blender, devices=devices)


def _renderer(blender: BlenderProgram) -> str:
    """Return the name of the card with which a Blender draws unasked; "" if that is unknown."""
    listed = () if blender.drawing is None else blender.drawing.listed
    defaults = (card.name for card in listed if card.is_default and not card.is_software)
    return next(defaults, "" if blender.answer is None else blender.answer.renderer)
