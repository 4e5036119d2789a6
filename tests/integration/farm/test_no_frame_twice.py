"""Whatever happens to the tasks of a real worker, it renders no other frame twice."""

import asyncio
import json
import os
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest

from flamenco_p2p.farm.job_decisions import HandBackTasks
from flamenco_p2p.manager.work import claims
from flamenco_p2p.rules.frames import batches
from flamenco_p2p.system.resources import IdleCores
from flamenco_p2p.worker import state_machine
from flamenco_p2p.worker.commands import blender
from flamenco_p2p.worker.frames_at_once import FramesAtOnce
from flamenco_p2p.worker.tasks import purposes, task_run, task_runner
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, eventually
from tests.integration.farm.studio import patiently
from tests.integration.farm.terminal import LIMIT_S, ORRERY
from tests.support import stand_in_blender

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

SEQUENCES = int(os.environ.get("FLAMENCO_TEST_SEQUENCES", "12"))
SHORT_S, LONG_S = 0.004, 0.15
P2P = "/api/p2p/v1"


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[NodeInAThread]:
    """Return a node for which a tenth of a second is long."""
    monkeypatch.setattr(batches, "BATCH_S", 0.03)
    monkeypatch.setattr(blender, "BATCH_LIMIT_S", 0.06)
    monkeypatch.setattr(state_machine, "SHORT_TASK_S", 0.1)
    monkeypatch.setattr(state_machine, "FIRST_MAY_RUN_AFTER_S", 0.005)
    monkeypatch.setattr(task_run, "TURN_WITHIN_S", 0.12)
    monkeypatch.setattr(purposes, "LAST_FRAME_S", LIMIT_S)  # for a busy machine
    monkeypatch.setattr(IdleCores, "measure", lambda _: 0)
    with NodeInAThread(tmp_path / "node", worker=True) as running:
        yield running


def submit(farm: Farm, token: str, folder: Path, seconds: dict[int, float], **more: object) -> str:
    """Submit a job with a task for each frame; return its id. `more`: for the stand-in's file."""
    folder.mkdir()
    (folder / "scene").write_text(json.dumps(seconds | more))
    program = folder.with_name("blender")
    if not program.exists():
        program.write_text(
            f'#!/bin/sh\nexec "{sys.executable}" -IS "{stand_in_blender.__file__}"\n'
        )
        program.chmod(0o755)
    tasks = [
        {"type": "blender", "commands": [{"name": "blender-render", "parameters": {
            "exe": str(program), "blendfile": str(folder / "scene"),
            "args": ["-o", "{outputs}/####", "-f", str(frame)],
        }}]}
        for frame in seconds
    ]  # fmt: skip
    job = farm.submission(type="made-to-measure", settings={"tasks": json.dumps(tasks)})
    body = {"blendfile": str(ORRERY), "way": "peer", "output": str(folder / "frames"), "job": job}
    headers = {"Authorization": f"Bearer {token}", "Prefer": "wait=1"}
    state = farm.ask("POST", f"{P2P}/submissions", body, headers=headers).json()
    while state["state"] != "done":
        assert state["state"] != "failed", state
        state = farm.ask("GET", f"{P2P}/submissions/{state['id']}", headers=headers).json()
    return state["job_id"]


def disturb(node: NodeInAThread, farm: Farm, job: str, random: Random) -> set[int]:
    """Cancel running tasks, and take them away as from a silent worker; return their frames."""
    manager, disturbed = node.farm.manager, set()
    for _ in range(random.randint(0, 3)):
        time.sleep(random.uniform(0, 0.15))
        for lease in list(manager.live_state.claims.leases.values()):
            disturbed.add(lease.task.no)
            if random.random() < 0.5:
                farm.set_task(farm.tasks(job)[lease.task.no - 1]["id"], "canceled")
            else:
                lost = HandBackTasks(worker=lease.worker, attempt=lease.attempt, activity="silent")
                node.do(manager.dispatch._proposer.propose(lost))
    return disturbed


@pytest.mark.timeout(60 * SEQUENCES)
def test_no_frame_is_rendered_twice_or_thrown_away(node: NodeInAThread, tmp_path: Path) -> None:
    farm, token = Farm(node.url), (tmp_path / "node" / "token").read_text().strip()
    for seed in range(SEQUENCES):
        random, folder = Random(seed), tmp_path / str(seed)
        frames = range(1, random.randint(3, 30))
        seconds = {frame: LONG_S if random.random() < 0.08 else SHORT_S for frame in frames}
        job = submit(farm, token, folder, seconds)
        disturbed = disturb(node, farm, job, random)
        patiently(lambda job=job: {*farm.statuses(job)} <= {"completed", "canceled"})
        statuses = dict(zip(frames, farm.statuses(job), strict=True))
        completed = {frame for frame, status in statuses.items() if status == "completed"}
        assert {*frames} - completed <= disturbed, seed
        for frame in completed:
            eventually((folder / "frames" / f"{frame:04}.frame").exists, LIMIT_S)
        rendered = Counter(map(int, (folder / "rendered").read_text().split()))
        assert {frame for frame in frames if rendered[frame] != 1} <= disturbed, (seed, rendered)
    farm.close()


@pytest.mark.parametrize(("away", "back"), [("paused", "queued"), ("canceled", "requeueing")])
def test_two_machines_repeat_no_batch_after_a_short_interruption(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, away: str, back: str
) -> None:
    monkeypatch.setattr(purposes, "LAST_FRAME_S", LIMIT_S)
    monkeypatch.setattr(claims, "REPORT_S", LIMIT_S)
    monkeypatch.setattr(IdleCores, "measure", lambda _: 0)
    folder, frames = tmp_path / "job", range(1, 41)
    finished, interrupted, report = threading.Event(), threading.Event(), purposes.Batch.report

    async def report_late(self: purposes.Batch) -> None:
        finished.set()
        await asyncio.to_thread(interrupted.wait, LIMIT_S)
        await report(self)

    monkeypatch.setattr(purposes.Batch, "report", report_late)

    def rendered() -> list[int]:
        return [*map(int, (folder / "rendered").read_text().split())]

    with NodeInAThread(tmp_path / "anna", worker=True, name="anna") as anna:
        joins = {"solo": False, "discovery": False, "join": (anna.url.removeprefix("http://"),)}
        # Without a vote it cannot become the manager, however busy this machine is.
        with NodeInAThread(tmp_path / "bert", worker=True, name="bert", temporary=True, **joins):
            farm, token = Farm(anna.url), (tmp_path / "anna" / "token").read_text().strip()
            workers = anna.farm.manager.live_state.workers
            eventually(
                lambda: [one.status for one in [*workers.values()]] == ["awake"] * 2, LIMIT_S
            )
            job = submit(farm, token, folder, dict.fromkeys(frames, SHORT_S))
            assert finished.wait(LIMIT_S)
            farm.set_job(job, away)
            farm.set_job(job, back)
            interrupted.set()
            patiently(lambda: farm.job(job)["status"] == "completed")
            assert {*farm.statuses(job)} == {"completed"}
            farm.close()
    assert {*rendered()} == {*frames}
    assert len(rendered()) <= len(frames) + 4  # a single frame of each machine, and its next one


class TwoLongBatches(FramesAtOnce):
    """A rule that wants two batches at once from the start."""

    count, batch = 2, 50


def test_a_batch_beside_another_one_keeps_its_frames_when_its_job_is_canceled(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    beside: list[task_run.TaskRun] = []

    watch = task_runner.TaskRunner._watch

    async def note_and_watch(self: task_runner.TaskRunner, run: task_run.TaskRun) -> None:
        beside.extend([run] * bool(run.task.batch))
        await watch(self, run)

    monkeypatch.setattr(task_runner, "FramesAtOnce", TwoLongBatches)
    monkeypatch.setattr(task_runner.TaskRunner, "_watch", note_and_watch)
    monkeypatch.setattr(blender, "BATCH_LIMIT_S", LIMIT_S)
    monkeypatch.setattr(purposes, "LAST_FRAME_S", LIMIT_S)
    folder, seconds = tmp_path / "job", dict.fromkeys(range(1, 201), LONG_S)

    def rendered() -> list[int]:
        return sorted(map(int, (folder / "rendered").read_text().split()))

    def completed() -> list[int]:
        return [no for no, status in enumerate(farm.statuses(job), 1) if status == "completed"]

    with NodeInAThread(tmp_path / "node", worker=True) as node:
        farm, token = Farm(node.url), (tmp_path / "node" / "token").read_text().strip()
        job = submit(farm, token, folder, seconds)
        eventually(lambda: beside and 1 in completed(), LIMIT_S)
        # The first Blender's task may be no batch: a cancellation kills it, even while it saves.
        following = [one.frame for one in beside[0].task.batch]
        batch = {following[0] - 1, *following}
        eventually(lambda: following[0] in rendered(), LIMIT_S)
        farm.set_job(job, "canceled")
        eventually(lambda: beside[0].programs_have_ended, LIMIT_S)
        eventually(lambda: batch & {*completed()} == batch & {*rendered()}, LIMIT_S)
        assert 1 < beside[0].purpose.tasks_done < 50
        farm.close()
