"""The comparison of a faster setting tolerates the noise of a card that assists the processor."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from flamenco_p2p.farm.devices import NO_DEVICE_NEED
from flamenco_p2p.worker.commands.context import TaskSetup
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.tasks import purposes


@pytest.mark.parametrize("card_assists", [True, False])
async def test_a_job_for_processors_is_compared_as_on_a_card_if_one_has_assisted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, card_assists: bool
) -> None:
    frame = tmp_path / "0002.png"
    frame.touch()

    async def render(comparison: purposes.Comparison, _: object, frames: str, **__: bool) -> set:
        comparison._frames_s += [1.0 for _ in frames.split(",")]
        return {frame}

    look_the_same = AsyncMock(return_value=False)
    monkeypatch.setattr(purposes.Comparison, "_render", render)
    monkeypatch.setattr(purposes, "look_the_same", look_the_same)
    slot = Mock(resident_blender=AsyncMock(card_assists=card_assists))
    setup = TaskSetup(
        programs=Programs(), slot=slot, card=None, shared_card=Mock(), required_blender=None,
        device_need=NO_DEVICE_NEED, oom_score_adjust=None, measured=Mock(),
    )  # fmt: skip
    await purposes.Comparison(Mock(setup=setup, prepare=AsyncMock()), 1, 2).execute()
    assert look_the_same.await_args.kwargs == {"is_exact": not card_assists}
