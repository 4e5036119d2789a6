"""A card that is kept out of the farm renders nothing, under whichever name Blender knows it."""

import pytest

from flamenco_p2p.common.protocol.devices import plain_name
from flamenco_p2p.farm.devices import DeviceNeed, Drawing, GraphicsCard, RenderDevices
from flamenco_p2p.worker.blender.card_use import card_names, with_usable_cards
from flamenco_p2p.worker.blender.devices import device_choice
from flamenco_p2p.worker.programs import BlenderProgram, DeviceAnswer, Programs

FIRST, SECOND = "NVIDIA GeForce RTX 4090", "NVIDIA GeForce RTX 3060"
CARDS = tuple(
    GraphicsCard(type=kind, name=name) for kind in ("OPTIX", "CUDA") for name in (FIRST, SECOND)
)
ANSWER = DeviceAnswer(RenderDevices(cards=CARDS, eevee=Drawing.GPU), f"{FIRST}/PCIe/SSE2")
MACHINE = Programs((BlenderProgram((5, 2, 0), "installed", ("/b",), "/b", answer=ANSWER),))


@pytest.mark.parametrize(
    ("unused", "cycles", "eevee"),
    [
        ([SECOND], ("OPTIX", FIRST), Drawing.GPU),
        ([FIRST], ("OPTIX", SECOND), Drawing.IMPOSSIBLE),
        ([FIRST, SECOND], ("", ""), Drawing.IMPOSSIBLE),
    ],
)
def test_neither_engine_gets_an_unused_card(unused: list, cycles: tuple, eevee: Drawing) -> None:
    programs = with_usable_cards(MACHINE, unused)
    assert device_choice(("/b",), programs, DeviceNeed(gpu=True))[:2] == cycles
    assert programs.blenders[0].devices.eevee is eevee
    assert card_names(programs) == [SECOND, FIRST]
    assert with_usable_cards(programs, []).blenders[0].devices == ANSWER.devices


@pytest.mark.parametrize(
    "names",
    [
        ("AMD Radeon RX 6800 (radeonsi, navi21, LLVM 15.0.6)", "AMD Radeon RX 6800 (RADV NAVI21)"),
        ("Intel(R) Arc(TM) A770 Graphics", "Mesa Intel(R) Arc(tm) A770 Graphics (DG2)"),
        ("Apple M3 (GPU - 10 cores)", "Apple M3"),
        ("AMD Radeon RX 6800 (RADV NAVI21) #2", "AMD Radeon RX 6800 #2"),
    ],
)
def test_a_card_has_one_name_with_all_drivers(names: tuple[str, str]) -> None:
    assert plain_name(names[0]) == plain_name(names[1])
