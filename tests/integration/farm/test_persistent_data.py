"""A real Blender finds out whether Persistent Data makes a scene faster without changing it."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from flamenco_p2p.rules.frames import batches
from flamenco_p2p.rules.jobs import speed_ups
from flamenco_p2p.system.resources import IdleCores
from tests.integration.farm.api.requests import Farm
from tests.integration.farm.studio import patiently, run_command, studio_in
from tests.integration.page.test_same_everywhere import in_terminal
from tests.support.on_disk import files_below
from tests.support.projects.blenders import BOTH, make

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy")

LOGGER = "flamenco_p2p.manager.work.comparisons"


@pytest.fixture(scope="module", params=BOTH)
def scenes(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("scenes")
    make(request.param, folder, "make_slow_preparation")
    return folder


@pytest.fixture
def farm(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Farm]:
    """Return a farm with one Blender and short batches: tests wait for their ends."""
    monkeypatch.setattr(IdleCores, "measure", lambda _: 0)
    monkeypatch.setattr(batches, "MOST_FRAMES", 3)
    caplog.set_level(logging.INFO, LOGGER)
    with studio_in(tmp_path / "node", worker=True) as studio:
        yield studio


def submit(farm: Farm, folder: Path, scene: Path, *options: str) -> tuple[str, str]:
    """Return the new job, and what `submit` has said. The node's data is in `folder/node`."""
    command = ("submit", scene, "--set", "fps=0", "--output", folder / "out", *options)
    with ThreadPoolExecutor(1) as pool:  # in tests of the page, this thread has an event loop
        done = pool.submit(run_command, folder / "node", *command).result()
    return farm.get("/jobs?order=newest&limit=1")["jobs"][0]["id"], done.stderr


def findings(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [text for text in caplog.messages if text.startswith("comparison for")]


def test_a_scene_that_gains_is_offered_it_after_its_test_frames_and_at_the_next_submission(
    farm: Farm, scenes: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    job, _ = submit(farm, tmp_path, scenes / "heavy.blend", "--set", "test_first=true")
    patiently(lambda: findings(caplog))
    assert "Frame 998 is the same" in findings(caplog)[0]
    patiently(lambda: "speed_up" in farm.job(job)["summary"])
    patiently(lambda: farm.job(job)["status"] == "paused")
    summary = farm.job(job)["summary"]
    assert not files_below(tmp_path / "out", "*0998.png")  # the compared one
    offer = f"{summary['speed_up']['sentence']} To use it for the rest: flamenco-p2p override"
    for said in (
        in_terminal(farm.url, "jobs", job),
        submit(farm, tmp_path, scenes / "heavy.blend", "--frames", "1-9")[1],
        in_terminal(farm.url, "status"),
    ):
        assert offer in " ".join(said.split())


def test_the_time_of_a_handler_counts_in_the_gain(
    farm: Farm, scenes: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    submit(farm, tmp_path, scenes / "scripted.blend", "--set", "test_first=true")
    patiently(lambda: findings(caplog))
    assert float(re.search(r"takes (\S+) s", findings(caplog)[0])[1]) > 0.3  # 2, but for delays


def test_a_scene_whose_pictures_change_is_not_offered_it(
    farm: Farm, scenes: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch
) -> None:
    monkeypatch.setattr(speed_ups, "_LEAST_SAVING_S", 15.0)  # so a smaller scene will do
    job, _ = submit(farm, tmp_path, scenes / "simplified.blend")
    patiently(lambda: findings(caplog))
    done = farm.job(job)["summary"]["done"]
    patiently(lambda: farm.job(job)["summary"]["done"] > done)
    (finding,) = findings(caplog)
    assert "Frame 1001 has other pixels" in finding
    assert "speed_up" not in farm.job(job)["summary"]
    assert not files_below(tmp_path / "out", "*1001.png")


def test_a_plain_scene_is_not_compared(
    farm: Farm, scenes: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    submit(farm, tmp_path, scenes / "plain.blend", "--frames", "1-12", "--wait")
    assert "compares a frame" not in caplog.text
