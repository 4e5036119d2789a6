"""A machine copies a Blender only where that lets it render, and takes the one that fits best."""

import pytest

from flamenco_p2p.common.notices import errors
from flamenco_p2p.farm.devices import DeviceNeed, RenderDevices
from flamenco_p2p.farm.software import PortableProgram
from flamenco_p2p.features.software.rules import best_offer, lacks_blender
from flamenco_p2p.rules.jobs.repairs import repair_kinds
from tests.unit.notices import error_of
from tests.unit.rules.jobs.test_one_blender import DENOISER, WITHOUT_DENOISER, job, machine


def offer(version: str, *missing: str) -> PortableProgram:
    return PortableProgram(
        id="0" * 16, kind="blender", version=tuple(map(int, version.split("."))),
        system="linux-x86_64", start="blender", origin="/opt/b", missing_features=missing,
    )  # fmt: skip


@pytest.mark.parametrize(
    ("has", "chosen", "lacks"),
    [([], "", True), (["4.5"], "", True), (["5.2"], "", False), (["5.2"], "5.1@1", True)],
)
def test_a_machine_lacks_a_blender_if_none_of_its_own_may_render_the_job(
    has: list[str], chosen: str, lacks: bool
) -> None:
    assert lacks_blender(job("5.1", chosen), machine(*has)) is lacks


def test_a_machine_without_the_graphics_card_copies_nothing() -> None:
    on_cards = job("5.1", device=DeviceNeed(gpu=True))
    assert not lacks_blender(on_cards, machine("4.5", devices=RenderDevices()))


def test_a_build_with_the_missing_feature_is_copied() -> None:
    denoised = job("3.4", device=DeviceNeed(features=(DENOISER,)))
    assert lacks_blender(denoised, machine("3.4", devices=WITHOUT_DENOISER))
    assert best_offer(denoised, [offer("3.4.1", DENOISER), offer("3.4.0")]) == offer("3.4.0")


def test_the_newest_blender_of_the_nearest_series_is_copied() -> None:
    offers = [offer(one) for one in ("4.5.9", "5.1.0", "5.1.2", "5.2.0")]
    assert best_offer(job("5.0"), offers) == offer("5.1.2")
    assert best_offer(job("5.0", "5.2@1"), offers) == offer("5.2.0")
    assert best_offer(job("5.3"), offers) is None


def test_a_missing_program_is_not_taken_for_a_file_that_may_be_back() -> None:
    text = 'cannot start "/a/blender": no such file or directory'
    assert repair_kinds(error_of(text, errors.CANNOT_START)) == ()
    assert repair_kinds(error_of("cannot read a.png: no such file or directory"))
