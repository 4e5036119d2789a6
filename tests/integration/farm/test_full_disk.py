"""A node starts although its disk is full, and works although it is tight."""

import json
import os
import signal
from itertools import pairwise
from pathlib import Path

import pytest

from flamenco_p2p.rules.files.placement import RESERVED_FREE_BYTES
from tests.integration.farm.api import requests
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.terminal import ORRERY, Farm
from tests.support.small_disk import small_disk

pytestmark = pytest.mark.usefixtures("forked_nodes")


def test_a_node_starts_on_a_full_disk(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", 64) as disk:
        if not disk.is_mounted:
            pytest.skip("Only root can mount a small disk")
        farm = Farm(disk.folder)
        farm.start("--no-worker")
        farm.stop()
        disk.fill()
        for _ in range(2):
            farm.start("--no-worker")
            assert farm.stop()[0] == 0


def test_a_node_that_was_killed_starts_on_a_full_disk(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", 64) as disk:
        if not disk.is_mounted:
            pytest.skip("Only root can mount a small disk")
        farm = Farm(disk.folder)
        farm.start("--no-worker")
        farm.stop(
            signal.SIGKILL
        )  # its databases keep their side files, and open without more space
        disk.fill()
        farm.start("--no-worker")
        assert farm.stop()[0] == 0


JOB_MIB = 24


def submit(farm: requests.Farm, token: str, folder: Path) -> str:
    """Submit a paused job with a large file, whose two tasks note when they run; return its id."""
    (folder / "textures").mkdir(parents=True)
    (folder / "textures" / "large").write_bytes(os.urandom(1024) * 1024 * JOB_MIB)
    tasks = [
        {"type": "misc", "commands": [{"name": "exec", "parameters": {
            "exe": "/bin/sh", "args": ["-c", 'date +%s.%N > "$0"', f"{{outputs}}/{no}.time"],
        }}]}
        for no in range(2)
    ]  # fmt: skip
    settings = {"tasks": json.dumps(tasks)}
    body = {
        "blendfile": str(ORRERY), "way": "peer", "output": str(folder / "frames"),
        "whole_folders": [str(folder / "textures")],
        "job": farm.submission(type="made-to-measure", settings=settings, initial_status="paused"),
    }  # fmt: skip
    path = "/api/p2p/v1/submissions"
    headers = {"Authorization": f"Bearer {token}", "Prefer": "wait=1"}
    state = farm.ask("POST", path, body, headers=headers).json()
    while state["state"] != "done":
        assert state["state"] != "failed", state
        state = farm.ask("GET", f"{path}/{state['id']}", headers=headers).json()
    (folder / "textures" / "large").unlink()
    return state["job_id"]


def test_ten_jobs_pass_through_a_machine_with_room_for_one(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", 2200) as disk:
        if not disk.is_mounted:
            pytest.skip("Only root can mount a small disk")
        with NodeInAThread(tmp_path / "anna", name="anna") as anna:
            joins = {"solo": False, "discovery": False, "join": (anna.url.removeprefix("http://"),)}
            with NodeInAThread(disk.folder / "bert", name="bert", worker=True, **joins):
                requests.eventually(lambda: anna.farm.manager.live_state.workers)
                disk.leave_free(RESERVED_FREE_BYTES + ((2 * JOB_MIB - 1) << 20))
                farm, token = requests.Farm(anna.url), (tmp_path / "anna" / "token").read_text()
                jobs = [submit(farm, token.strip(), tmp_path / f"job{no}") for no in range(10)]
                for job in jobs:
                    farm.set_job(job, "queued")
                requests.eventually(lambda: len([*tmp_path.glob("job*/frames/*.time")]) == 20, 60)
                farm.close()
    times_s = sorted(float(path.read_text()) for path in tmp_path.glob("job*/frames/*.time"))
    assert max(later - earlier for earlier, later in pairwise(times_s)) < 5
