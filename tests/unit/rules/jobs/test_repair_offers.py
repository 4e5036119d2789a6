"""Processors are offered only if a card is the cause, and if they change how the job renders."""

import pytest
from msgspec.structs import replace

from flamenco_p2p.common.notices import Notice, errors, said
from flamenco_p2p.farm.devices import CYCLES, DeviceNeed
from flamenco_p2p.farm.job_reports import RepairKind
from flamenco_p2p.farm.jobs import Overrides
from flamenco_p2p.rules.errors import join_errors
from flamenco_p2p.rules.jobs.repairs import repair_of_failure
from tests.unit.wire import examples as the

ON_PROCESSORS = DeviceNeed(features=(CYCLES,))
ON_CARDS = DeviceNeed(gpu=True, features=(CYCLES,))
NOT_READ = DeviceNeed()
MENTIONS_CARD = said("Blender says: the GPU is lost")


def offers_processors(part: Notice, need: DeviceNeed, overrides: Overrides | None = None) -> bool:
    spec = replace(the.PLAIN_SPEC, device=need, overrides=overrides or {})
    repair = repair_of_failure(join_errors([part]), replace(the.PLAIN_JOB, spec=spec))
    return repair is not None and repair.kind is RepairKind.CPU


@pytest.mark.parametrize(
    "need", [ON_PROCESSORS, DeviceNeed(eevee=True), DeviceNeed(features=("LUXCORE",))]
)
def test_a_job_without_cycles_on_cards_is_not_offered_processors(need: DeviceNeed) -> None:
    assert not offers_processors(MENTIONS_CARD, need)


@pytest.mark.parametrize("overrides", [{"device": "CPU"}, {"engine": "eevee"}])
def test_a_job_whose_override_avoids_the_cards_is_not_offered_processors(
    overrides: Overrides,
) -> None:
    assert not offers_processors(MENTIONS_CARD, ON_CARDS, overrides)


@pytest.mark.parametrize("code", [errors.SCRIPT, errors.SCRIPT_TO_RUN])
@pytest.mark.parametrize("need", [ON_CARDS, NOT_READ])
def test_an_exception_that_mentions_the_gpu_does_not_blame_the_card(
    code: str, need: DeviceNeed
) -> None:
    why = "AttributeError: module 'gpu' has no attribute 'platform'"
    assert not offers_processors(Notice(code, {"why": why}), need)


@pytest.mark.parametrize("need", [ON_CARDS, NOT_READ])
def test_a_job_that_may_render_on_cards_is_offered_processors(need: DeviceNeed) -> None:
    assert offers_processors(MENTIONS_CARD, need)


def test_a_scene_that_a_script_has_moved_to_a_card_is_offered_processors() -> None:
    assert offers_processors(Notice(errors.USED_CARD, {"type": "CUDA"}), ON_PROCESSORS)
