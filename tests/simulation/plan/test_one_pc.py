"""A PC with a card takes half of Blender's time where that leaves the card idle."""

from dataclasses import replace

import pytest

from flamenco_p2p.manager.work import frame_plans
from flamenco_p2p.worker import frames_at_once
from tests.simulation.plan.one_pc import Shot, Work, render

# The first shot follows a character in EEVEE on a real card, saved as 16-bit PNG in Full HD.
# The costs of the others are assumed.
SAVING = Shot((Work(0.05, cores=4), Work(0.03, None), Work(0.17)), frames=480)
DENOISING = Shot((Work(0.4), Work(0.3, None), Work(1.0, cores=5), Work(0.3)), frames=60)
BUSY_CARD = Shot((Work(0.1), Work(1.9, None)), frames=30)
LATE_START = replace(SAVING, frames=54, compiling_s=18)
HALVED = {
    "saving": SAVING,
    "denoising": DENOISING,
    "cold starts": replace(SAVING, compiling_s=18),
    "a card that fills": replace(SAVING, card_memory=0.26),
    "eight cores": replace(SAVING, cores=8),
}
NOT_DELAYED = {
    "a busy card": BUSY_CARD,
    "a card for one": Shot((Work(0.3), Work(0.2, None)), frames=60, card_memory=0.6),
    "busy cores": replace(DENOISING, cores=2, frame=(Work(0.2, None), Work(1.8, cores=2))),
    "a start that outlasts the job": LATE_START,
    "slow frames and starts": replace(DENOISING, frames=8, compiling_s=60),
    "few frames": replace(SAVING, frames=12),
}


def limit_s(shot):
    return 1.05 * shot.alone_s + 3


@pytest.mark.parametrize("name", HALVED)
async def test_two_minutes_of_frames_take_at_most_one(name, tmp_path):
    assert await render(HALVED[name], tmp_path) <= 0.5 * HALVED[name].alone_s


@pytest.mark.parametrize("name", NOT_DELAYED)
async def test_further_blenders_delay_no_job(name, tmp_path):
    assert await render(NOT_DELAYED[name], tmp_path) <= limit_s(NOT_DELAYED[name])


async def test_a_shot_that_fills_card_and_cores_in_turn_still_gains(tmp_path):
    """The Blenders fall into step, so the card waits while all of them denoise."""
    shot = Shot((Work(0.6), Work(1.1, None), Work(0.9, cores=16), Work(0.4)), frames=40)
    assert await render(shot, tmp_path) <= 0.7 * shot.alone_s


async def test_a_job_is_late_if_a_cold_blender_keeps_its_frame(tmp_path, monkeypatch):
    monkeypatch.setattr(frame_plans, "should_take_over", lambda *_: False)
    assert await render(LATE_START, tmp_path) > limit_s(LATE_START)


async def test_a_job_is_late_if_the_cards_memory_is_ignored(tmp_path, monkeypatch):
    monkeypatch.setattr(frames_at_once, "_ROOMY_CARD_SHARE", 99)
    monkeypatch.setattr(frames_at_once, "FULL_CARD_SHARE", 99)
    shot = NOT_DELAYED["a card for one"]
    assert await render(shot, tmp_path) > limit_s(shot)
