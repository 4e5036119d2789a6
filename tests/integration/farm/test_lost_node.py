"""What commands and scripts do when the artist's own node is frozen or gone."""

import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from flamenco_p2p import Farm, FarmError
from flamenco_p2p.cli.node import run
from flamenco_p2p.client.connection import USUAL_LIMIT_S, Connection
from flamenco_p2p.library import results
from flamenco_p2p.library.members import polling_pause_s
from tests.integration.farm import terminal
from tests.integration.farm.studio import NO_VIDEO, patiently, save_scene, studio_in

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_nodes")

FROZEN = "This machine's node is running, but does not respond. If that lasts"


def test_a_request_that_timed_out_does_not_delay_the_next_poll_for_minutes() -> None:
    assert [polling_pause_s(2, took_s) for took_s in (0.01, 0.25, USUAL_LIMIT_S)] == [2, 5, 10]


def test_a_frozen_node_is_not_called_absent(
    stopped: terminal.Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    stopped.start("--no-worker")
    monkeypatch.setitem(Connection.call.__kwdefaults__, "limit_s", 0.1)
    monkeypatch.setattr(run, "_ANSWER_S", 0.1)
    stopped.node.send_signal(signal.SIGSTOP)
    try:
        assert FROZEN in stopped.run("status", expect=2).stderr
        with pytest.raises(FarmError, match=FROZEN):
            run._responding_url(stopped.data_dir)
        with pytest.raises(FarmError, match=FROZEN):
            Farm(data_dir=stopped.data_dir).jobs()
    finally:
        stopped.stop(signal.SIGKILL)


@pytest.mark.blender
def test_submit_waits_at_another_node_which_tells_of_undelivered_frames(tmp_path: Path) -> None:
    save_scene(tmp_path / "shot.blend")
    anna = terminal.Farm(tmp_path)
    submit = "submit", "shot.blend", "--paused", "--frames", "1", "--output", "frames", *NO_VIDEO
    with studio_in(tmp_path / "ben", name="ben", worker=True) as ben, ExitStack() as own_node:
        joins = {"solo": False, "discovery": False, "join": (ben.address,)}
        own_node.enter_context(studio_in(anna.data_dir, name="anna", **joins))
        patiently(lambda: "voter" in ben.run("nodes"))
        with anna.running(*submit, "--wait") as waiting:
            terminal.read_until(waiting, "0 of 1")
            patiently(lambda: "ben" in ben.run("files", "shot"))
            own_node.close()
            ben.run("resume", "shot")
            output, _ = waiting.communicate(timeout=60)
        assert waiting.returncode == 0, output
        assert len([*tmp_path.glob("frames/**/*.png")]) == 1
        note = "“shot” are not delivered yet, as far as is known: anna cannot be reached."
        patiently(lambda: note in ben.run("status"), 20)
        assert "fetch JOB" not in ben.run("status") + ben.run("files", "shot")


def test_several_waiting_commands_begin_their_first_download_at_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(results, "cache_folder", lambda: tmp_path / "cache")
    with ThreadPoolExecutor(8) as pool:
        for history in [pool.submit(results.download_history) for _ in range(8)]:
            history.result().close()
