"""People read what a machine renders with."""

import pytest

from flamenco_p2p.farm.devices import (
    Drawing,
    GraphicsCard,
    RenderDevices,
    describe_cycles,
    describe_eevee,
)

A4000 = GraphicsCard(type="OPTIX", name="RTX A4000", memory_mib=16376)


@pytest.mark.parametrize(
    ("cards", "text"),
    [
        ((), "processor"),
        ((A4000, GraphicsCard(type="CUDA", name="RTX A4000")), "OptiX: RTX A4000 (16 GB)"),
        ((A4000, A4000), "OptiX: 2x RTX A4000 (16 GB)"),
        ((GraphicsCard(type="HIP", name="Radeon"),), "HIP: Radeon"),
    ],
)
def test_the_cards_that_cycles_uses_are_named(cards: tuple[GraphicsCard, ...], text: str) -> None:
    assert describe_cycles(RenderDevices(cards=cards)) == text


def test_it_is_said_why_eevee_cannot_render() -> None:
    devices = RenderDevices(eevee=Drawing.IMPOSSIBLE, eevee_problem="No driver.")
    assert describe_eevee(devices) == "EEVEE cannot render. No driver."
    assert describe_eevee(RenderDevices()) == ""
