"""A scene that leaves its denoising to the processor is told so when it is submitted."""

import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests.integration.farm.studio import SCENE, studio_in
from tests.integration.farm.terminal import LIMIT_S
from tests.support.forked_blender import python_with_bpy

OVERRIDE = "cycles.denoising_use_gpu"
ON_CARD = 'scene.cycles.device, scene.cycles.use_denoising = "GPU", True'


@pytest.fixture(scope="module")
def scenes(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("scenes")
    changes = {"slow": ON_CARD, "fast": f"{ON_CARD}; scene.{OVERRIDE} = True"}
    script = "".join(
        SCENE.format(change=change, path=str(folder / f"{name}.blend"))
        for name, change in changes.items()
    )
    argv = [python_with_bpy(), EMBEDDED_SCRIPT, "-b", "--python-expr", script]
    subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S)
    return folder


def offers(job: dict) -> list[str]:
    notices = (one for one in job["view"].get("notices", ()) if one["topic"] == "speed-up")
    return [action["value"] for one in notices for action in one["actions"]]


def test_the_job_offers_it_at_once_and_changes_nothing(scenes: Path, tmp_path: Path) -> None:
    with studio_in(tmp_path / "node") as farm:
        said = farm.run("submit", scenes / "slow.blend", "--output", tmp_path / "slow")
        assert "slightly different pixels" in " ".join(said.split())
        job = farm.by_name()["slow"]
        assert (offers(job), job.get("overrides")) == ([OVERRIDE], None)
        assert not job["summary"].get("warnings")
        farm.run("override", "slow", f"{OVERRIDE}=true")
        assert offers(farm.by_name()["slow"]) == []

        said = farm.run("submit", scenes / "fast.blend", "--output", tmp_path / "fast")
        assert "pixels" not in said


def test_a_machine_can_always_accept_it(scenes: Path, tmp_path: Path) -> None:
    with studio_in(tmp_path / "node", denoise_on_gpu=True) as farm:
        said = farm.run("submit", scenes / "slow.blend", "--output", tmp_path / "slow")
        job = farm.by_name()["slow"]
        assert (offers(job), job["overrides"]) == ([], {OVERRIDE: True})
        assert "pixels" not in said
