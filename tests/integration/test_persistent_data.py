"""A real Blender finds out whether Persistent Data makes a scene faster without changing it."""

from __future__ import annotations

import logging
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.browser.test_same_everywhere import in_terminal
from tests.integration.api.node_in_a_thread import NodeInAThread
from tests.integration.api.requests import Farm, eventually
from tests.integration.terminal import LIMIT_S, command, environment
from tests.projects.blenders import BOTH, make

LOGGER = "flamenco_p2p.manager.frames.persistent_data"


@pytest.fixture(scope="module", params=BOTH)
def scenes(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("scenes")
    make(request.param, folder, "make_slow_preparation")
    return folder


@pytest.fixture
def farm(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> Iterator[Farm]:
    caplog.set_level(logging.INFO, LOGGER)
    with NodeInAThread(tmp_path / "node", worker=True, job_types="") as node:
        farm = Farm(node.url)
        yield farm
        farm.close()


def submit(farm: Farm, folder: Path, scene: Path, *options: str) -> tuple[str, str]:
    """Return the new job, and what `submit` has said. The node's data is in `folder/node`."""
    done = subprocess.run(
        command("submit", str(scene), "--set", "fps=0", "--output", str(folder / "out"), *options),
        env=environment(folder / "node"), capture_output=True, text=True, timeout=LIMIT_S,
        check=True,
    )  # fmt: skip
    return farm.get("/jobs?order=newest&limit=1")["jobs"][0]["id"], done.stderr


def findings(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [text for text in caplog.messages if text.startswith("comparison for")]


def test_a_scene_that_gains_is_offered_it_after_its_test_frames_and_at_the_next_submission(
    farm: Farm, scenes: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    job, _ = submit(farm, tmp_path, scenes / "heavy.blend", "--set", "test_first=true")
    eventually(lambda: findings(caplog), LIMIT_S)
    assert "Frame 998 is the same" in findings(caplog)[0]
    eventually(lambda: "speed_up" in farm.job(job)["summary"])
    eventually(lambda: farm.job(job)["status"] == "paused", LIMIT_S)
    summary = farm.job(job)["summary"]
    assert not list((tmp_path / "out").rglob("*0998.png"))  # the compared one
    offer = f"{summary['speed_up']['sentence']} To use it for the rest: flamenco-p2p override"
    assert offer in in_terminal(farm.url, "jobs", job)
    assert offer in submit(farm, tmp_path, scenes / "heavy.blend")[1]
    assert offer in in_terminal(farm.url, "status")


def test_a_scene_whose_pictures_change_is_not_offered_it(
    farm: Farm, scenes: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    job, _ = submit(farm, tmp_path, scenes / "simplified.blend")
    eventually(lambda: findings(caplog), LIMIT_S)
    done = farm.job(job)["summary"]["done"]
    eventually(lambda: farm.job(job)["summary"]["done"] > done, LIMIT_S)
    (finding,) = findings(caplog)
    assert "Frame 1001 has other pixels" in finding
    assert "speed_up" not in farm.job(job)["summary"]
    assert not list((tmp_path / "out").rglob("*1001.png"))


def test_a_plain_scene_is_not_compared(
    farm: Farm, scenes: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    submit(farm, tmp_path, scenes / "plain.blend", "--frames", "1-40", "--wait")
    assert "compares a frame" not in caplog.text
