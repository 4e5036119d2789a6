"""The responses that Flamenco's own worker relies on, over the same bytes that it sends."""

import io
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import Image

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Farm
from tests.integration.farm.api.workers.flamenco_worker import Reply, StockWorker

NOBODY = "0d5c7f1a-0000-4000-8000-000000000002"
STARTED = {"activity": "Started", "taskStatus": "active"}
COMPLETED = {"activity": "Completed", "taskStatus": "completed"}


@pytest.fixture
def worker(farm: Farm) -> Iterator[StockWorker]:
    """One of Flamenco's workers, awake; its task is requeued afterwards."""
    with StockWorker(farm.url) as worker:
        worker.registers()
        assert worker.signs_on() == "awake"
        yield worker
        worker.ask("POST", "sign-off")


def asked_for(farm: Farm, worker: StockWorker, status: str, *, lazy: bool = False) -> None:
    change = {"status": status, "is_lazy": lazy}
    farm.ask("POST", f"{V3}/worker-mgt/workers/{worker.id}/setstatus", change).says(204)


def picture() -> bytes:
    data = io.BytesIO()
    Image.new("RGB", (64, 36), "teal").save(data, "JPEG")
    return data.getvalue()


def test_a_worker_understands_every_response_from_registration_to_sign_off(farm: Farm) -> None:
    job = farm.submit(settings={"message": "hi"})["id"]
    with StockWorker(farm.url) as worker:
        assert worker.registers().signs_on() == "awake"
        task = worker.ask("POST", "task").json
        assert (task["job"], task["status"], task["task_type"]) == (job, "active", "misc")
        task_id = task["uuid"]
        assert worker.reports(task_id, **STARTED) == Reply(204, None)
        assert worker.reports(task_id, log='echo: "hi"\n') == Reply(204, None)
        assert worker.reports(task_id, activity="Progress", steps_completed=1) == Reply(204, None)
        may = worker.ask("GET", f"task/{task_id}/may-i-run")
        assert may.json == {"mayKeepRunning": True, "reason": "", "statusChangeRequested": False}
        shown = worker.send("POST", f"task/{task_id}/output-produced", picture(), "image/jpeg")
        assert shown == Reply(202, None)
        assert worker.reports(task_id, **COMPLETED) == Reply(204, None)
        assert worker.ask("POST", "task") == Reply(204, None)
        assert worker.becomes("asleep") == Reply(204, None)
        assert worker.ask("GET", "state") == Reply(204, None)
        asked_for(farm, worker, "awake")
        assert worker.ask("GET", "state") == Reply(200, {"status_requested": "awake"})
        assert worker.becomes("awake") == Reply(204, None)
        assert worker.ask("POST", "sign-off") == Reply(204, None)
    assert farm.job(job)["status"] == "completed"


@pytest.mark.parametrize(
    ("method", "what", "body", "status"),
    [
        ("POST", "sign-on", {"name": "x"}, 400),
        ("POST", "task/nonsense", {}, 400),
        ("POST", f"task/{NOBODY}", {"log": "x"}, 404),
        ("POST", f"task/{NOBODY}", {"taskStatus": "finished"}, 400),
        ("GET", "task/nonsense/may-i-run", None, 400),
        ("POST", f"task/{NOBODY}/output-produced", {}, 400),
        ("POST", "state-changed", {"status": "dancing"}, 400),
    ],
)
def test_every_error_is_json_that_the_worker_can_read(
    worker: StockWorker, method: str, what: str, body: object, status: int
) -> None:
    reply = worker.ask(method, what, body)
    assert (reply.status, reply.json["code"]) == (status, status)


def test_missing_credentials_get_403_and_never_401(farm: Farm) -> None:
    with StockWorker(farm.url) as worker:
        for method, what in (("POST", "task"), ("GET", "state"), ("POST", "sign-off")):
            assert worker.ask(method, what).status == 403


def test_a_worker_gets_the_same_task_until_it_is_done(farm: Farm, worker: StockWorker) -> None:
    job = farm.submit()["id"]
    first = worker.ask("POST", "task").json
    for _ in range(2):
        assert worker.reports(first["uuid"], **STARTED) == Reply(204, None)
    again = worker.ask("POST", "task").json
    assert (again["uuid"], again["attempt"]) == (first["uuid"], first["attempt"])
    assert farm.statuses(job) == ["active", "queued", "queued"]


def test_a_requested_status_is_repeated_until_it_is_confirmed(
    farm: Farm, worker: StockWorker
) -> None:
    farm.submit()
    asked_for(farm, worker, "asleep")
    for _ in range(2):
        assert worker.ask("POST", "task") == Reply(423, {"status_requested": "asleep"})
    assert worker.becomes("starting") == Reply(204, None)
    assert worker.ask("POST", "task") == Reply(423, {"status_requested": "asleep"})
    assert worker.becomes("asleep") == Reply(204, None)
    assert worker.ask("POST", "task").status == 409


@pytest.mark.parametrize("status", ["offline", "restart"])
def test_signing_off_fulfils_a_request_to_shut_down_or_restart(
    farm: Farm, worker: StockWorker, status: str
) -> None:
    asked_for(farm, worker, status)
    assert worker.ask("POST", "task") == Reply(423, {"status_requested": status})
    assert worker.ask("POST", "sign-off") == Reply(204, None)
    assert worker.signs_on() == "awake"


def test_a_lazy_request_takes_effect_after_the_task(farm: Farm, worker: StockWorker) -> None:
    farm.submit()
    task = worker.ask("POST", "task").json["uuid"]
    asked_for(farm, worker, "asleep", lazy=True)
    assert worker.ask("GET", f"task/{task}/may-i-run").json["mayKeepRunning"]
    assert worker.reports(task, **COMPLETED) == Reply(204, None)
    assert worker.ask("POST", "task") == Reply(423, {"status_requested": "asleep"})


def test_may_i_run_gets_200_even_for_an_unknown_task(worker: StockWorker) -> None:
    reply = worker.ask("GET", f"task/{NOBODY}/may-i-run")
    assert (reply.status, reply.json["mayKeepRunning"]) == (200, False)


def test_steps_start_again_with_each_attempt(farm: Farm, worker: StockWorker) -> None:
    job = farm.submit(settings={"message": "hi"})["id"]
    task = worker.ask("POST", "task").json["uuid"]
    worker.reports(task, steps_completed=1)
    worker.ask("POST", "sign-off")
    assert worker.signs_on() == "awake"
    assert worker.ask("POST", "task").json["uuid"] == task
    worker.reports(task, **STARTED)
    assert farm.task(task)["steps_completed"] == 0
    worker.reports(task, steps_completed=1)
    assert farm.job(job)["steps_completed"] == 1


def test_late_reports_after_an_outage_are_conflicts(farm: Farm, worker: StockWorker) -> None:
    farm.submit()
    task = worker.ask("POST", "task").json["uuid"]
    worker.ask("POST", "sign-off")
    with StockWorker(farm.url, "other") as other:
        assert other.registers().signs_on() == "awake"
        assert other.ask("POST", "task").json["uuid"] == task
        kept = (STARTED, {"log": "a\n"}, {"steps_completed": 1}, COMPLETED)
        assert [worker.reports(task, **update).status for update in kept[:3]] == [409] * 3
        assert other.reports(task, **COMPLETED) == Reply(204, None)
        other.ask("POST", "sign-off")


def test_a_worker_is_known_after_a_restart_of_the_node(tmp_path: Path) -> None:
    with NodeInAThread(tmp_path / "node") as node, StockWorker(node.url) as worker:
        worker.registers().signs_on()
        kept = worker.credentials
    with NodeInAThread(tmp_path / "node") as node, StockWorker(node.url) as worker:
        worker.credentials = kept
        assert worker.signs_on() == "awake"


@pytest.mark.parametrize(
    ("platform", "exe"), [("linux", "blender"), ("darwin", "blender"), ("windows", "blender.exe")]
)
def test_platforms_have_the_names_of_go(own_farm: Farm, platform: str, exe: str) -> None:
    settings = {
        "frames": "1", "chunk_size": 1, "render_output_root": "/r", "blendfile": "/a.blend",
        "render_output_path": "/r/{timestamp}/######", "fps": 24, "format": "PNG",
        "image_file_extension": ".png", "has_previews": False, "scene": "Scene",
        "add_path_components": 0,
    }  # fmt: skip
    own_farm.submit(type="simple-blender-render", settings=settings)
    with StockWorker(own_farm.url) as worker:
        assert worker.registers(platform).signs_on() == "awake"
        (command,) = worker.ask("POST", "task").json["commands"]
    assert command["parameters"]["exe"] == exe
    assert command["parameters"]["exeArgs"] == "-b -y"


def test_a_worker_can_continue_after_a_minute_of_silence(
    node: NodeInAThread, own_farm: Farm
) -> None:
    own_farm.submit()
    with StockWorker(node.url) as worker:
        assert worker.registers().signs_on() == "awake"
        node.look(int(time.time() * 1000) + 66_000)
        assert worker.ask("POST", "task").status == 200
