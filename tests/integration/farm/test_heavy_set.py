"""A node evaluates a heavy set as seldom as Blender alone does, however short the frames are."""

import asyncio
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.system.resources import IdleCores
from flamenco_p2p.worker import frames_at_once
from flamenco_p2p.worker.commands import blender
from tests.bench.render.shot_files import generate
from tests.integration.farm.studio import NO_VIDEO, studio_in
from tests.integration.farm.terminal import LIMIT_S
from tests.integration.farm.test_batches import log_of
from tests.support.projects.blenders import run_script


@pytest.fixture(autouse=True)
def one_blender(monkeypatch: pytest.MonkeyPatch) -> None:
    """A further Blender would evaluate a set of its own."""
    monkeypatch.setattr(IdleCores, "measure", lambda _: 0)


def render_both_ways(shot: Path, frames: int) -> tuple[str, str]:
    """Return what Blender alone prints for some frames, and what a node's Blender does."""
    argv = ["blender", "-b", "-y", shot, "-o", shot.parent / "alone/#", "-e", str(frames), "-a"]
    alone = subprocess.check_output(argv, stderr=subprocess.STDOUT, text=True, timeout=5 * LIMIT_S)
    with studio_in(shot.parent / "node", worker=True) as farm:
        options = ("--frames", f"1-{frames}", *NO_VIDEO, "--output", shot.parent / "farm")
        farm.run("submit", shot, "--wait", *options)
        logs = [log_of(farm, task) for task in farm.tasks(farm.by_name()["shot"]["id"])]
    assert len(logs) == frames
    return alone, "".join(logs)


@pytest.mark.real_blender
def test_240_short_frames_take_at_most_three_more_evaluations(tmp_path, monkeypatch):
    """Blender itself tells of each, as a script that counts would prevent keys and raw passes."""
    asyncio.run(generate("workbench", shot := tmp_path / "shot.blend", size=0.5))
    (telling := tmp_path / "bin/blender").parent.mkdir()
    telling.write_text(f'#!/bin/sh\nexec {shutil.which("blender")} --debug-depsgraph-eval "$@"\n')
    telling.chmod(0o755)
    monkeypatch.setenv("PATH", f"{telling.parent}{os.pathsep}{os.environ['PATH']}")
    alone, on_farm = render_both_ways(shot, 240)
    evaluated = "BKE_object_eval_uber_data on OBIcosphere ("
    assert 0 < on_farm.count(evaluated) <= alone.count(evaluated) + 3


@pytest.mark.blender
@pytest.mark.usefixtures("forked_blender")
def test_blender_does_not_go_back_for_frames_that_a_batch_has_left(tmp_path, monkeypatch):
    monkeypatch.setattr(frames_at_once, "wanted_size", lambda _: 8)
    monkeypatch.setattr(blender, "BATCH_LIMIT_S", 1e-6)  # each ends after its first frame
    run_script("installed", "make_sets", shot := tmp_path / "shot.blend", "heavy")
    alone, on_farm = render_both_ways(shot, 24)
    evaluated = "The set is evaluated."
    assert 0 < on_farm.count(evaluated) <= alone.count(evaluated) + 3
