"""How a node reacts when its worker is told to restart or to stop."""

import asyncio
import signal
import subprocess
from contextlib import AsyncExitStack, closing, suppress
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.submit.blend.paths import files_below
from flamenco_p2p.submit.job_settings import SceneAnswer
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.worker.own_blenders import own_blenders
from tests.bench.many_workers import farm_of
from tests.integration.farm.api.requests import Farm as Doors
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import patiently
from tests.integration.farm.terminal import LIMIT_S, Farm, command, environment

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_nodes")

ALONE = ("--host", "127.0.0.1", "--port", "0", "--name", "anna", "--solo")


def doors(farm: Farm) -> Doors:
    return Doors((farm.data_dir / "address").read_text().strip())


def worker_of(at: Doors) -> str:
    """Return the worker's id, once it is awake."""

    def awake() -> list[str]:
        workers = at.get("/worker-mgt/workers")["workers"]
        return [one["id"] for one in workers if one["status"] == "awake"]

    eventually(awake, within_s=LIMIT_S)
    return awake()[0]


def ask_for(at: Doors, worker: str, status: str) -> None:
    request = {"status": status, "is_lazy": False}
    at.ask("POST", f"/api/v3/worker-mgt/workers/{worker}/setstatus", request).says(204)


def said_in_log(farm: Farm, words: str) -> int:
    logs: list[Path] = list((farm.data_dir / "logs").glob("*.log"))
    return sum(path.read_text("utf-8").count(words) for path in logs)


def test_a_worker_restarts_without_its_node(started: Farm) -> None:
    at = doors(started)
    worker = worker_of(at)
    assert at.get(f"/worker-mgt/workers/{worker}")["can_restart"]
    ask_for(at, worker, "restart")
    eventually(lambda: said_in_log(started, "worker restarts, as requested"), within_s=LIMIT_S)
    assert worker_of(at) == worker
    at.close()
    assert started.stop(signal.SIGTERM)[0] == 0


def test_a_supervised_node_exits_with_the_configured_status(stopped: Farm) -> None:
    stopped.data_dir.mkdir()
    (stopped.data_dir / "flamenco-p2p.toml").write_text("restart_exit_code = 47\n")
    stopped.start()
    at = doors(stopped)
    worker = worker_of(at)
    ask_for(at, worker, "restart")
    assert stopped.node is not None
    said, _ = stopped.node.communicate(timeout=LIMIT_S)
    assert stopped.node.returncode == 47
    assert said.splitlines()[-1] == "The node has stopped."
    at.close()
    stopped.start()
    at = doors(stopped)
    assert worker_of(at) == worker
    at.close()
    assert stopped.stop(signal.SIGTERM)[0] == 0


def test_a_node_started_with_once_stops_after_one_task(stopped: Farm) -> None:
    stopped.start("--no-worker")
    at = doors(stopped)
    job = at.submit()["id"]
    at.jobs.clear()
    at.close()
    stopped.stop()
    assert stopped.run_apart(*ALONE, "--once").stdout.splitlines()[-1] == "The node has stopped."
    stopped.start("--no-worker")
    at = doors(stopped)
    assert sorted(at.statuses(job)) == ["completed", "queued", "queued"]
    (worker,) = at.get("/worker-mgt/workers")["workers"]
    assert worker["status"] == "offline"
    at.close()


def test_a_node_whose_terminal_is_closed_stops_in_good_order(started: Farm) -> None:
    node, started.node = started.node, None
    with node:
        node.stdout.close()
        for _ in ("from the shell", "from the system"):
            node.send_signal(signal.SIGHUP)
        assert node.wait(LIMIT_S) == 0
    started.start("--no-worker")
    assert [one["status"] for one in started.answer("workers")["workers"]] == ["offline"]


def test_a_node_started_with_nohup_outlives_its_terminal(stopped: Farm) -> None:
    argv, variables = command(*ALONE, "--no-worker"), environment(stopped.data_dir)
    stopped.node = subprocess.Popen(
        ["nohup", *argv], env=variables, stdout=subprocess.PIPE, text=True
    )
    assert any(line.startswith("Submit a scene") for line in stopped.node.stdout)
    stopped.node.send_signal(signal.SIGHUP)
    stopped.run("jobs")
    assert stopped.stop() == (0, "The node has stopped.\n")


def test_the_data_of_a_node_is_no_file_of_a_project_around_it(started: Farm) -> None:
    (started.folder / "slate.txt").touch()
    assert [*files_below(str(started.folder))] == [f"{started.folder}/slate.txt"]


def waiting_blenders(farm: Farm) -> set[int]:
    found = set()
    for child in psutil.Process(farm.node.pid).children(recursive=True):
        with suppress(psutil.NoSuchProcess):  # it has just ended
            if "serve_frames_without_file" in " ".join(child.cmdline()):
                found.add(child.pid)
    return found


def announce(at: Doors, data_dir: Path) -> None:
    headers = {"Authorization": f"Bearer {(data_dir / 'token').read_text().strip()}"}
    announced = {"blendfile": str(bundled_folder("examples") / "orrery.blend")}
    at.ask("POST", "/api/p2p/v1/expected-submissions", announced, headers=headers).says(204)


@pytest.mark.blender
def test_blender_waits_for_an_announced_job_until_the_worker_sleeps(started: Farm) -> None:
    with closing(doors(started)) as at:
        worker = worker_of(at)
        announce(at, started.data_dir)
        eventually(lambda: waiting_blenders(started), within_s=LIMIT_S)
        ask_for(at, worker, "asleep")
        eventually(lambda: not waiting_blenders(started), within_s=LIMIT_S)


@pytest.mark.blender
async def test_an_idle_machine_starts_blender_for_the_scene_of_another_one(tmp_path: Path) -> None:
    def has_blender() -> bool:
        with closing(Doors(laptop.url)) as at, suppress(psutil.NoSuchProcess):
            announce(at, laptop.folder)  # again, as the worker may not be awake yet
            return any(
                "serve_frames_without_file" in " ".join(c.cmdline()) for c in desktop.children()
            )
        return False

    async with AsyncExitStack() as stack:
        desktop, laptop = await farm_of(2, tmp_path, stack, worker=True)
        await asyncio.to_thread(patiently, has_blender)


@pytest.mark.blender
def test_the_waiting_blender_reads_the_scene_if_it_is_the_wanted_one(
    started: Farm, small_scene: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(job_builder, "_ANNOUNCEMENT_LIMIT_S", LIMIT_S)
    monkeypatch.setattr(job_builder, "_READING_LIMIT_S", LIMIT_S)
    with closing(doors(started)) as at:
        worker_of(at)
    target = TargetNode(data_dir=started.data_dir, manager=None)
    request = job_builder.JobRequest(file=small_scene)
    scene = job_builder.check_request(request)
    frames = {"key": "last", "type": "int32", "eval": "C.scene.frame_end"}

    async def read() -> SceneAnswer:
        programs = await own_blenders(target.data_dir)
        while True:  # the worker may not know yet that it is awake
            async with job_builder.scene_in_blender(request, scene, programs, target) as opened:
                if opened.process is None:
                    return await replace(opened, start=None).evaluate(
                        job_type=as_record({"settings": [frames]}, AvailableJobType),
                        given={},
                        job_name="shot",
                    )

    answer = asyncio.run(asyncio.wait_for(read(), LIMIT_S))
    assert answer.values == {"last": 16}
    assert (
        asyncio.run(job_builder.announce_submission(target, small_scene, "auto", ["another"]))
        is None
    )


@pytest.mark.blender
def test_after_a_job_a_blender_waits_for_the_next_version(started: Farm, small_scene: Path) -> None:
    def blenders() -> int:
        with suppress(psutil.NoSuchProcess):  # one has just ended
            children = psutil.Process(started.node.pid).children(recursive=True)
            return sum("serve_frames" in " ".join(child.cmdline()) for child in children)
        return 0

    started.run("submit", str(small_scene), "--frames", "1", "--set", "fps=0", "--wait")
    eventually(lambda: blenders() == 2, within_s=LIMIT_S)  # the first one has the file open
