"""Whatever a shot costs, its job takes little longer than the best possible."""

import pytest

from flamenco_p2p.in_blender.costs import Costs
from flamenco_p2p.in_blender.raw_passes.saving_cost import SavingCost
from flamenco_p2p.rules.plan import choice, pace
from tests.simulation.plan.cases import OPENING_S, Case, Machine, case_of
from tests.simulation.plan.farm import render

HEAVY_SET = Case("plain", 240, frame_s=0.1, set_s=10, passes_share=0.05)
SIMULATION = Case("simulation", 120, 2, 1, (Machine(),) * 4, left_out_share=0.2)


@pytest.mark.parametrize("case", [HEAVY_SET, SIMULATION, *map(case_of, range(16))], ids=str)
async def test_a_job_ends_within_its_limit(case, tmp_path):
    outcome = await render(case, tmp_path)
    assert outcome.seconds <= outcome.case.limit_s


@pytest.mark.parametrize("kind", ["plain", "twos", "simulation", "kept", "new look"])
async def test_a_lone_blender_never_goes_back(kind, tmp_path):
    outcome = await render(Case(kind, 240, 0.5, 10, passes_share=0.05), tmp_path)
    assert outcome.jumps_back == 0


@pytest.mark.parametrize("length", [48, 96])
async def test_a_heavy_set_on_twos_saves_a_third_of_its_time(length, tmp_path):
    case = Case("twos", length, frame_s=1.5, set_s=2)
    every_frame_s = OPENING_S + case.set_s + length * case.frame_s
    assert (await render(case, tmp_path)).seconds <= 0.65 * every_frame_s


def count_every_frame_as_steady(patch):
    add_frame = Costs.add_frame

    def add_as_steady(costs, seconds, *, is_steady):
        costs.begin_request()
        add_frame(costs, seconds, is_steady=True)

    patch.setattr(Costs, "add_frame", add_as_steady)
    patch.setattr(SavingCost, "_add_regret", lambda cost, _: cost.note_closed_animation())


def always_take_turns(patch):
    patch.setattr(pace.Pace, "are_turns_costly", lambda *_: False)


def take_over_nothing(patch):
    patch.setattr(choice, "far_end_for", lambda *_: None)


@pytest.mark.parametrize(
    ("fault", "case"),
    [
        (count_every_frame_as_steady, HEAVY_SET),
        (always_take_turns, SIMULATION),
        (take_over_nothing, SIMULATION),
    ],
)
async def test_a_planted_fault_makes_a_job_late(fault, case, tmp_path, monkeypatch):
    fault(monkeypatch)
    outcome = await render(case, tmp_path)
    assert outcome.seconds > outcome.case.limit_s
