"""A command or a script waits for a job's results, and the job changes meanwhile."""

import logging
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

import flamenco_p2p
from tests.integration.farm.studio import NO_VIDEO, patiently, save_scene
from tests.integration.farm.terminal import LIMIT_S, Farm, read_until

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]

TROUBLE = "is in the place of a folder"


def test_a_job_that_is_reopened_before_its_results_arrive_is_followed_again(
    farm: Farm, tmp_path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "flamenco_p2p")
    save_scene(scene := tmp_path / "shot.blend")
    output = tmp_path / "frames"
    options = "--paused", "--frames", "1", "--way", "peer", "--output", str(output), *NO_VIDEO
    with (
        ThreadPoolExecutor() as pool,
        farm.running("submit", str(scene), *options, "--wait") as command,
    ):
        read_until(command, "0 of 1")
        job = flamenco_p2p.Farm(data_dir=farm.data_dir).job("shot")
        script = pool.submit(job.wait, LIMIT_S)
        shutil.rmtree(output, ignore_errors=True)
        output.write_text("in the way")
        farm.run("resume", "shot")
        read_until(command, TROUBLE)
        patiently(lambda: TROUBLE in caplog.text)
        farm.run("pause", "--farm")
        farm.run("frames", "shot", "1")
        farm.run("cancel", "shot")
        said, _ = command.communicate(timeout=LIMIT_S)
        assert (command.returncode, script.result().status) == (1, "canceled"), said
        assert "shot is canceled" in said
