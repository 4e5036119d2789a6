"""`examples/start_on_slurm.sh` starts temporary nodes on a real Slurm."""

import os
import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import Image

from tests.integration.farm.running import ROOT
from tests.integration.farm.studio import (
    NO_VIDEO,
    Studio,
    before_each_frame,
    patiently,
    save_scene,
    studio_in,
)
from tests.integration.farm.terminal import command
from tests.integration.network.lab.namespaces import run
from tests.integration.network.lab.slurm import running_slurm, slurm_jobs

EXAMPLE = str(ROOT / "examples" / "start_on_slurm.sh")


@pytest.fixture
def studio(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Studio]:
    """Yield a farm without workers, on Slurm's computer."""
    monkeypatch.setattr("flamenco_p2p.features.provider.manager.PATIENCE_S", 0.0)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    with running_slurm(tmp_path / "slurm.log"), studio_in(tmp_path / "data") as farm:
        farm.run("settings", "provider.cooling_time", "0s")
        farm.run("settings", "provider.finish_within", "0s")
        yield farm


def install(variables: str) -> None:
    """Provide the compute nodes' `flamenco-p2p`, which notes its data folder."""
    program = Path("flamenco-p2p")
    program.write_text(
        f'#!/bin/sh\necho "$@" >>starts\n{variables} exec {shlex.join(command())} "$@"\n'
    )
    program.chmod(0o755)


def lock(studio: Studio) -> Path:
    """Lock the farm; return the file with a link for its temporary machines."""
    studio.run("lock", "--yes")
    (file := Path("link.txt")).write_text(
        studio.run("links", "add", "slurm", "--role", "everything")
    )
    return file


def log_of(job: str) -> str:
    file = Path(f"slurm-{job}.out")
    return file.read_text() if file.exists() else ""


def wait_until_all_have_left(studio: Studio) -> None:
    """Wait for less time than the farm keeps a machine that has not signed off."""
    patiently(lambda: "Temporary machines: 0" in studio.run("provider"), 100)
    patiently(lambda: {*slurm_jobs().values()} <= {"COMPLETED", "CANCELLED"}, 100)
    folders = re.findall("--data-dir (.+)", Path("starts").read_text())
    assert folders
    assert not any(map(os.path.exists, folders))


def test_the_time_limit_and_scancel_end_nodes_in_good_order(studio: Studio) -> None:
    install("PATH= FLAMENCO_P2P_TASK_TYPES=misc")
    settings = {"message": "long", "sleep_duration_seconds": 600, "sleep_repeats": 1}
    studio.submit(name="shot", type="echo-sleep-test", settings=settings)
    studio.run("provider", "set", "--max", 1, "--", "sh", EXAMPLE, lock(studio), "--time=10")
    patiently(lambda: "task sleep" in log_of("1_1"), 60)
    run("scontrol", "update", "JobId=1_1", "TimeLimit=2")  # Slurm looks every 30 seconds
    patiently(lambda: "task sleep" in log_of("2_1"), 100)
    studio.run("provider", "off")
    run("scancel", "2_1")
    wait_until_all_have_left(studio)
    assert slurm_jobs() == {"1_1": "COMPLETED", "2_1": "CANCELLED"}
    assert "failed" not in studio.run("attempts", "shot/2")

    variables = os.environ | {"FLAMENCO_MACHINES": "2", "FLAMENCO_JOIN": "127.0.0.1"}
    waits = ("sh", EXAMPLE, "--hold")
    assert [subprocess.call(waits, env=variables) for _ in range(2)] == [0, 75]


@pytest.mark.long
@pytest.mark.blender
@pytest.mark.parametrize("farm", ["open", "locked"])
def test_a_job_of_100_frames_outlasts_its_machines(
    studio: Studio, tmp_path: Path, farm: str
) -> None:
    install("FLAMENCO_P2P_LEAVE_AFTER=20s")
    save_scene(
        scene := tmp_path / "shot.blend",
        "scene.frame_end = 100\n" + before_each_frame("time.sleep(3)"),
    )
    link = [lock(studio)] if farm == "locked" else []
    # The signal comes two minutes early, so each machine has a minute at most.
    studio.run("provider", "set", "--max", 3, "--", "sh", EXAMPLE, *link, "--time=3")
    studio.run("submit", scene, "--output", tmp_path / "frames", *NO_VIDEO)

    def frames() -> list[Path]:
        return sorted((tmp_path / "frames").rglob("*.png"))

    patiently(lambda: len(frames()) >= 10)
    run("scancel", next(job for job, state in slurm_jobs().items() if state == "RUNNING"))
    patiently(lambda: len(frames()) == 100, 500)
    wait_until_all_have_left(studio)
    print(slurm_jobs(), studio.run("provider"), sep="\n")  # noqa: T201 -- for -s
    assert [int(re.findall(r"\d+", one.stem)[-1]) for one in frames()] == [*range(1, 101)]
    for frame in frames():
        with Image.open(frame) as image:
            image.verify()
    assert "done, 100 frames" in studio.run("jobs", "shot")
    assert "no errors" in studio.run("errors", "shot")
    assert len(slurm_jobs()) > 4
    assert not any("were not copied" in log_of(job) for job in slurm_jobs())
