"""Managing workers: lists, requested status, tags, sleep schedules and deletion."""

import uuid
from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest

from flamenco_p2p import clock
from tests.integration.farm.api import shapes
from tests.integration.farm.api.events.test_events import listening
from tests.integration.farm.api.requests import V3, Answer, Farm, Worker, eventually
from tests.integration.farm.api.shapes import fits

NOBODY = "0d5c7f1a-0000-4000-8000-000000000001"
MGT = f"{V3}/worker-mgt"
ALWAYS = {"is_active": True, "days_of_week": "", "start_time": "", "end_time": ""}


class Tags:
    """The farm's tags; those created here are deleted afterwards."""

    def __init__(self, farm: Farm) -> None:
        self.farm = farm
        self.made: list[str] = []

    def create(self, name: str, *, key: str = "", **fields: Any) -> Answer:
        """Create a tag."""
        headers = {"Idempotency-Key": key} if key else {}
        body = {"name": name} | fields
        answer = self.farm.ask("POST", f"{MGT}/tags", body, headers=headers)
        if answer.status == 200:
            self.made.append(answer.json()["id"])
        return answer

    def made_tag(self, name: str) -> str:
        """Create a tag; return its id."""
        return str(fits(self.create(name).says(200).json(), shapes.TAG)["id"])

    def all(self) -> list[Any]:
        """Return all tags."""
        return list(fits(self.farm.get("/worker-mgt/tags"), {"tags": [shapes.TAG]})["tags"])

    def give(self, worker: Worker, *tags: str) -> Answer:
        """Set a worker's tags."""
        path = f"{MGT}/workers/{worker.id}/settags"
        return self.farm.ask("POST", path, {"tag_ids": list(tags)})


@pytest.fixture
def tags(farm: Farm) -> Iterator[Tags]:
    """The shared farm's tags."""
    tags = Tags(farm)
    yield tags
    for tag in tags.made:
        farm.ask("DELETE", f"{MGT}/tag/{tag}")


@pytest.fixture
def worker(farm: Farm) -> Worker:
    """A worker that is awake."""
    return farm.worker()


def set_schedule(worker: Worker, **changes: Any) -> Answer:
    """Set a worker's sleep schedule."""
    path = f"{MGT}/workers/{worker.id}/sleep-schedule"
    return worker.farm.ask("POST", path, ALWAYS | changes)


# --- tags


def test_a_tag_is_created_shown_renamed_and_deleted(farm: Farm, tags: Tags) -> None:
    made = tags.create("gpu", description="has one").says(200).json()
    assert made == {"id": made["id"], "name": "gpu", "description": "has one"}
    assert made in tags.all()
    assert farm.get(f"/worker-mgt/tag/{made['id']}") == made
    path = f"{MGT}/tag/{made['id']}"
    farm.ask("PUT", path, {"name": "fast", "id": NOBODY}).says(204)
    assert farm.get(f"/worker-mgt/tag/{made['id']}") == made | {"name": "fast"}
    farm.ask("PUT", path, {"name": "fast", "description": ""}).says(204)
    assert farm.get(f"/worker-mgt/tag/{made['id']}") == {"id": made["id"], "name": "fast"}
    farm.ask("DELETE", path).says(204)
    farm.ask("GET", path).says(404)
    farm.ask("PUT", path, {"name": "fast"}).says(404)
    farm.ask("DELETE", path).says(404)
    assert made["id"] not in [tag["id"] for tag in tags.all()]


def test_the_id_of_a_new_tag_can_be_chosen(tags: Tags) -> None:
    chosen = str(uuid.uuid4())
    assert tags.create("chosen", id=chosen).says(200).json()["id"] == chosen
    tags.create("other", id="other").says(400)
    tags.create("other", id=chosen).says(409)
    assert tags.create("given", id="").says(200).json()["id"] != ""


def test_no_two_tags_have_the_same_name(farm: Farm, tags: Tags) -> None:
    tags.made_tag("gpu")
    other = tags.made_tag("cpu")
    assert "“gpu”" in tags.create(" gpu ").says(409).message
    assert "“gpu”" in farm.ask("PUT", f"{MGT}/tag/{other}", {"name": "gpu"}).says(409).message
    tags.create("  ").says(400)


def test_a_tag_created_again_with_its_key_is_the_same_tag(tags: Tags) -> None:
    key = str(uuid.uuid4())
    first = tags.create("once", key=key).says(200).json()
    assert tags.create("once", key=key).says(200).json() == first


@pytest.mark.parametrize("method", ["GET", "PUT", "DELETE"])
def test_a_tag_in_a_path_must_be_an_id(farm: Farm, method: str) -> None:
    body = {"name": "x"} if method == "PUT" else None
    farm.ask(method, f"{MGT}/tag/gpu", body).says(400)
    farm.ask(method, f"{MGT}/tag/{NOBODY}", body).says(404)


def test_a_worker_shows_the_tags_it_was_given(farm: Farm, worker: Worker, tags: Tags) -> None:
    assert "tags" not in fits(worker.shown(), shapes.WORKER)
    gpu, night = tags.made_tag("gpu"), tags.made_tag("night")
    tags.give(worker, night, gpu, NOBODY, "nonsense").says(204)
    shown = fits(worker.shown(), shapes.WORKER)
    assert shown["tags"] == [{"id": gpu, "name": "gpu"}, {"id": night, "name": "night"}]
    farm.ask("DELETE", f"{MGT}/tag/{night}").says(204)
    assert [tag["name"] for tag in worker.shown()["tags"]] == ["gpu"]
    tags.give(worker).says(204)
    assert "tags" not in worker.shown()
    farm.ask("POST", f"{MGT}/workers/{NOBODY}/settags", {"tag_ids": []}).says(404)
    farm.ask("POST", f"{MGT}/workers/nobody/settags", {"tag_ids": []}).says(400)


def test_changes_to_tags_have_events(farm: Farm, worker: Worker, tags: Tags) -> None:
    with listening(farm, "/workertags", "/workers") as listener:
        gpu = tags.made_tag("gpu")
        _, made = listener.until("workertags")[-1]
        assert made == {"tag": {"id": gpu, "name": "gpu", "description": ""}}
        tags.give(worker, gpu).says(204)
        listener.until("workers", id=worker.id)
        farm.ask("DELETE", f"{MGT}/tag/{gpu}").says(204)
        _, gone = listener.until("workertags", was_deleted=True)[-1]
        assert gone["tag"] == {"id": gpu, "name": ""}


# --- sleep schedules


def test_a_worker_without_a_schedule_shows_none(farm: Farm, worker: Worker) -> None:
    farm.ask("GET", f"{MGT}/workers/{worker.id}/sleep-schedule").says(204)
    farm.ask("GET", f"{MGT}/workers/{NOBODY}/sleep-schedule").says(204)
    farm.ask("GET", f"{MGT}/workers/nobody/sleep-schedule").says(400)
    farm.ask("POST", f"{MGT}/workers/{NOBODY}/sleep-schedule", ALWAYS).says(404)


def test_a_schedule_is_shown_in_a_normal_form(farm: Farm, worker: Worker) -> None:
    times = {"days_of_week": " Friday mo", "start_time": "22:00", "end_time": "6:00"}
    set_schedule(worker, is_active=False, **times).says(204)
    shown = farm.get(f"/worker-mgt/workers/{worker.id}/sleep-schedule")
    assert fits(shown, shapes.SLEEP) == {
        "is_active": False, "days_of_week": "mo fr", "start_time": "22:00", "end_time": "06:00",
    }  # fmt: skip
    assert worker.shown()["sleep_schedule"] == shown
    set_schedule(worker, is_active=False, time_zone="Asia/Tokyo", is_lazy=True).says(204)
    shown = farm.get(f"/worker-mgt/workers/{worker.id}/sleep-schedule")
    assert (shown["time_zone"], shown["is_lazy"]) == ("Asia/Tokyo", True)


@pytest.mark.parametrize(
    "wrong",
    [
        {"start_time": "25:99"},
        {"end_time": "later"},
        {"days_of_week": "mo-fr"},
        {"days_of_week": "m"},
        {"time_zone": "Mars/Base"},
        {"is_lazy": "yes"},
        {"is_active": None},
    ],
    ids=str,
)
def test_an_invalid_schedule_is_refused(
    farm: Farm, worker: Worker, wrong: dict[str, object]
) -> None:
    assert set_schedule(worker, **wrong).says(400).message
    farm.ask("GET", f"{MGT}/workers/{worker.id}/sleep-schedule").says(204)


def test_a_sleep_schedule_interrupts_the_running_task(farm: Farm, worker: Worker) -> None:
    farm.submit()
    task = worker.gets()["uuid"]
    with worker.held("GET", f"/worker/task/{task}/may-i-run", wait_s=15) as answer:
        set_schedule(worker).says(204)
        assert not answer().says(200).json()["mayKeepRunning"]
    assert worker.shown()["status_change"] == {"status": "asleep", "is_lazy": False}
    assert worker.ask().says(423).json() == {"status_requested": "asleep"}
    worker.becomes("asleep").says(204)
    assert farm.task(task)["status"] == "queued"


def test_a_lazy_schedule_lets_the_worker_finish_its_task(farm: Farm, worker: Worker) -> None:
    farm.submit()
    task = worker.gets()["uuid"]
    set_schedule(worker, is_lazy=True).says(204)
    assert worker.may_run(task)["mayKeepRunning"]
    worker.completes(task)
    assert worker.ask().says(423).json() == {"status_requested": "asleep"}


def test_switching_a_schedule_off_wakes_the_worker_at_once(worker: Worker) -> None:
    set_schedule(worker).says(204)
    worker.becomes("asleep").says(204)
    with worker.held("GET", "/worker/state", wait_s=15) as answer:
        set_schedule(worker, is_active=False).says(204)
        assert answer().says(200).json() == {"status_requested": "awake"}


def test_a_worker_that_signs_on_in_its_sleeping_time_must_sleep(farm: Farm) -> None:
    worker = farm.registered()
    set_schedule(worker).says(204)
    assert worker.sign_on().says(200).json() == {"status_requested": "asleep"}
    worker.asked_for("awake").says(204)
    assert worker.sign_on().says(200).json() == {"status_requested": "awake"}


# --- requested status


def test_requesting_the_present_status_withdraws_a_request(farm: Farm, worker: Worker) -> None:
    farm.submit()
    worker.asked_for("asleep", lazy=True).says(204)
    worker.asked_for("awake").says(204)
    assert "status_change" not in worker.shown()
    worker.gets()


def test_only_possible_worker_statuses_can_be_requested(farm: Farm, worker: Worker) -> None:
    for status in ("starting", "error", "testing"):
        assert "cannot be set" in worker.asked_for(status).says(422).message
    worker.asked_for("restart").says(412)
    worker.sign_on(can_restart=True).says(200)
    worker.becomes("awake").says(204)
    worker.asked_for("restart", lazy=True).says(204)
    assert worker.ask().says(423).json() == {"status_requested": "restart"}


# --- deletion


def test_a_deleted_worker_loses_its_task_and_access(farm: Farm, worker: Worker) -> None:
    farm.submit()
    task = worker.gets()["uuid"]
    with listening(farm, "/workers") as listener:
        farm.ask("DELETE", f"{MGT}/workers/{worker.id}").says(204)
        while "deleted_at" not in listener.until("workers", id=worker.id)[-1][1]:
            pass  # there were other events before
    assert farm.task(task)["status"] == "queued"
    worker.ask().says(403)
    worker.sign_on().says(403)
    worker.becomes("awake").says(403)
    worker.call("GET", f"/worker/task/{task}/may-i-run").says(403)
    farm.ask("GET", f"{MGT}/workers/{worker.id}").says(404)
    farm.ask("DELETE", f"{MGT}/workers/{worker.id}").says(404)
    farm.ask("DELETE", f"{MGT}/workers/nobody").says(400)
    assert worker.id not in [one["id"] for one in farm.get("/worker-mgt/workers")["workers"]]
    assert farm.worker("berta").gets()["uuid"] == task


# --- lists


def listed(farm: Farm, query: str) -> tuple[list[str], int]:
    """Return the names on a page of workers, and the total number."""
    shape = {"workers": [shapes.WORKER_SUMMARY], "total": int}
    answer = fits(farm.get(f"/worker-mgt/workers?{query}"), shape)
    return [worker["name"] for worker in answer["workers"]], answer["total"]


def test_all_workers_are_listed_as_in_flamenco(farm: Farm, worker: Worker) -> None:
    assert {*farm.get("/worker-mgt/workers")} == {"workers"}
    assert {*farm.get("/worker-mgt/workers?colour=red")} == {"workers"}


def test_workers_are_found_by_name_status_and_tag(farm: Farm, tags: Tags) -> None:
    names = [f"found-{name}" for name in ("anna", "berta", "carl")]
    anna, berta, carl = [farm.worker(name) for name in names]
    berta.becomes("asleep").says(204)
    gpu = tags.made_tag("gpu")
    tags.give(anna, gpu).says(204)
    tags.give(carl, gpu).says(204)
    assert listed(farm, "search=FOUND-") == (names, 3)
    assert listed(farm, "search=found-&status=asleep,offline") == (names[1:2], 1)
    assert listed(farm, f"search=found-&tag={gpu}") == ([names[0], names[2]], 2)
    assert listed(farm, f"search=found-&tag={gpu}&status=awake&limit=1") == (names[:1], 2)
    assert listed(farm, f"search=found-&limit=5&after={anna.id}") == (names[1:], 3)
    assert listed(farm, "search=nobody-is-called-so") == ([], 0)


@pytest.mark.parametrize(
    "query", ["status=sleepy", "tag=nothing", "limit=0", "limit=x", "limit=10001", "after=anna"]
)
def test_invalid_query_parameters_are_refused(farm: Farm, query: str) -> None:
    assert farm.ask("GET", f"{MGT}/workers?{query}").says(400).message


def is_past(instant_ms: int) -> bool:
    return clock.now_ms() > instant_ms


def test_tags_are_listed_in_the_order_of_their_creation(own_farm: Farm) -> None:
    for name in ("night", "gpu", "office"):
        own_farm.ask("POST", f"{V3}/worker-mgt/tags", {"name": name}).says(200)
        eventually(partial(is_past, clock.now_ms()))  # ids tell the millisecond
    listed = own_farm.get("/worker-mgt/tags")["tags"]
    assert [tag["name"] for tag in listed] == ["night", "gpu", "office"]
