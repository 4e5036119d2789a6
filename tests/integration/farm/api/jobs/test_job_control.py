"""Changes of jobs and tasks that people request, and their effects."""

import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.integration.farm.api import shapes
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Answer, Farm, Worker, eventually
from tests.integration.farm.api.shapes import fits


@pytest.fixture
def worker(farm: Farm) -> Worker:
    """A worker that is awake."""
    return farm.worker()


def completed(farm: Farm, worker: Worker) -> str:
    """Return a completed job."""
    job = str(farm.submit()["id"])
    for _ in range(3):
        worker.does()
    assert farm.job(job)["status"] == "completed"
    return job


# --- jobs


@pytest.mark.parametrize("requested", ["pause-requested", "paused"])
def test_pausing_lets_the_running_task_finish_first(
    farm: Farm, worker: Worker, requested: str
) -> None:
    job = farm.submit()["id"]
    task = worker.gets()["uuid"]
    farm.set_job(job, requested).says(204)
    assert farm.job(job)["status"] == "pause-requested"
    assert farm.statuses(job) == ["active", "paused", "paused"]
    worker.completes(task)
    assert farm.job(job)["status"] == "paused"
    assert farm.statuses(job) == ["completed", "paused", "paused"]
    worker.ask().says(204)


@pytest.mark.parametrize("requested", ["requeueing", "queued", "active"])
def test_a_paused_job_resumes_where_it_stopped(farm: Farm, worker: Worker, requested: str) -> None:
    job = farm.submit()["id"]
    worker.does()
    farm.set_job(job, "paused").says(204)
    farm.set_job(job, requested).says(204)
    assert farm.statuses(job) == ["completed", "queued", "queued"]
    worker.does()
    worker.does()
    assert farm.job(job)["status"] == "completed"


def test_a_canceled_job_can_be_paused_and_resumed(farm: Farm, worker: Worker) -> None:
    job = farm.submit()["id"]
    other = farm.worker("berta")
    worker.fails(worker.gets()["uuid"])
    before = farm.statuses(job)
    for requested in ("canceled", "paused", "queued"):
        farm.set_job(job, requested).says(204)
    assert farm.statuses(job) == before == ["soft-failed", "queued", "queued"]
    other.does()


@pytest.mark.parametrize("requested", ["cancel-requested", "canceled"])
def test_canceling_a_job_ends_its_unfinished_tasks(
    farm: Farm, worker: Worker, requested: str
) -> None:
    job = farm.submit()["id"]
    worker.does()
    task = worker.gets()["uuid"]
    farm.set_job(job, requested).says(204)
    shown = farm.job(job)
    assert shown["status"] == "canceled"
    assert "a test" in shown["activity"]
    assert farm.statuses(job) == ["completed", "canceled", "canceled"]
    assert not worker.may_run(task)["mayKeepRunning"]
    worker.ask().says(204)


def test_a_paused_job_is_canceled_with_all_its_tasks(farm: Farm) -> None:
    job = farm.submit(initial_status="paused")["id"]
    farm.set_job(job, "cancel-requested").says(204)
    assert farm.job(job)["status"] == "canceled"
    assert {*farm.statuses(job)} == {"canceled"}


def test_a_requeued_canceled_job_keeps_its_completed_tasks(farm: Farm, worker: Worker) -> None:
    job = farm.submit()["id"]
    worker.does()
    farm.set_job(job, "canceled").says(204)
    farm.set_job(job, "requeueing").says(204)
    assert farm.statuses(job) == ["completed", "queued", "queued"]


def test_a_requeued_completed_job_starts_again(farm: Farm, worker: Worker) -> None:
    job = completed(farm, worker)
    farm.set_job(job, "requeueing").says(204)
    shown = farm.job(job)
    assert (shown["status"], shown["steps_completed"]) == ("queued", 0)
    assert farm.statuses(job) == ["queued", "queued", "queued"]
    for _ in range(3):
        worker.does()
    assert farm.job(job)["status"] == "completed"


def test_a_job_can_be_set_to_failed_and_requeued(farm: Farm, worker: Worker) -> None:
    job = farm.submit()["id"]
    farm.set_job(job, "failed").says(204)
    assert farm.job(job)["status"] == "failed"
    assert {*farm.statuses(job)} == {"canceled"}
    farm.set_job(job, "queued").says(204)
    assert farm.job(job)["status"] == "queued"
    assert {*farm.statuses(job)} == {"queued"}


def test_requesting_the_present_status_of_a_job_is_allowed(farm: Farm, worker: Worker) -> None:
    job = completed(farm, worker)
    farm.set_job(job, "completed").says(204)
    assert farm.job(job)["status"] == "completed"


@pytest.mark.parametrize("requested", ["completed", "under-construction"])
def test_statuses_that_follow_from_tasks_cannot_be_requested(farm: Farm, requested: str) -> None:
    job = farm.submit()["id"]
    answer = farm.set_job(job, requested).says(422)
    assert "follows from its tasks" in answer.message
    assert "Cancel, pause or requeue" in answer.message


@pytest.mark.parametrize(
    "requested", ["canceled", "cancel-requested", "paused", "failed", "queued"]
)
def test_a_completed_job_can_only_be_requeued(farm: Farm, worker: Worker, requested: str) -> None:
    job = completed(farm, worker)
    assert "Requeue it" in farm.set_job(job, requested).says(422).message
    assert farm.job(job)["status"] == "completed"


@pytest.mark.parametrize(
    "wrong", [{}, {"status": "paused"}, {"reason": "x"}, {"status": "sleeping", "reason": ""}]
)
def test_a_status_change_needs_a_status_and_a_reason(farm: Farm, wrong: dict[str, str]) -> None:
    job = farm.submit()["id"]
    task = farm.tasks(job)[0]["id"]
    farm.ask("POST", f"{V3}/jobs/{job}/setstatus", wrong).says(400)
    farm.ask("POST", f"{V3}/tasks/{task}/setstatus", wrong).says(400)


# --- single tasks


def test_requeueing_a_task_also_requeues_its_dependents(
    own_farm: Farm,
) -> None:
    job = own_farm.made_to_measure(
        {"name": "frame 1"}, {"name": "frame 2"}, {"name": "video", "after": [0, 1]}
    )
    worker = own_farm.worker()
    for _ in range(3):
        worker.does()
    first = own_farm.tasks(job)[0]["id"]
    own_farm.set_task(first, "queued").says(204)
    assert own_farm.statuses(job) == ["queued", "completed", "queued"]
    assert own_farm.job(job)["status"] in ("active", "queued")
    assert worker.does() == first
    worker.does()
    assert own_farm.job(job)["status"] == "completed"


def test_requeueing_a_running_task_takes_it_from_its_worker(farm: Farm, worker: Worker) -> None:
    farm.submit()
    first = worker.gets()
    farm.set_task(first["uuid"], "queued").says(204)
    again = worker.gets()
    assert again["uuid"] == first["uuid"]
    assert again["attempt"] != first["attempt"]


@pytest.mark.parametrize("status", ["canceled", "failed", "completed"])
def test_a_person_can_end_a_task(farm: Farm, status: str) -> None:
    job = farm.submit()["id"]
    task = farm.tasks(job)[0]["id"]
    farm.set_task(task, status).says(204)
    shown = farm.task(task)
    assert (shown["status"], shown["activity"]) == (status, "a test")


def test_dependents_start_after_a_person_completed_the_task(farm: Farm, worker: Worker) -> None:
    job = farm.submit()["id"]
    farm.set_task(farm.tasks(job)[0]["id"], "completed").says(204)
    assert worker.gets()["name"] == "sleep"


@pytest.mark.parametrize("status", ["active", "soft-failed"])
def test_a_task_that_is_set_to_an_unfinished_status_runs_again(
    farm: Farm, worker: Worker, status: str
) -> None:
    farm.submit()
    task = worker.does()
    farm.set_task(task, status).says(204)
    assert worker.gets()["uuid"] == task
    farm.set_task(task, "active").says(204)
    assert worker.may_run(task)["mayKeepRunning"]


def test_a_single_task_cannot_be_paused(farm: Farm) -> None:
    task = farm.tasks(farm.submit()["id"])[0]["id"]
    answer = farm.set_task(task, "paused").says(422)
    assert "pause the whole job" in answer.message


def test_a_task_of_a_canceled_job_cannot_be_requeued_alone(farm: Farm) -> None:
    job = farm.submit()["id"]
    farm.set_job(job, "canceled").says(204)
    answer = farm.set_task(farm.tasks(job)[0]["id"], "queued").says(409)
    assert "Requeue the job" in answer.message


def test_a_finished_task_cannot_be_canceled(farm: Farm, worker: Worker) -> None:
    farm.submit()
    task = worker.does()
    farm.set_task(task, "canceled").says(409)
    assert farm.task(task)["status"] == "completed"


# --- many tasks


def set_tasks(farm: Farm, job: str, numbers: list[int], status: str) -> Answer:
    """Request a status for many tasks."""
    body = {"tasks": numbers, "status": status}
    return farm.ask("POST", f"/api/p2p/v1/jobs/{job}/tasks/setstatus", body)


def test_many_tasks_are_canceled_or_requeued_with_one_request(farm: Farm, worker: Worker) -> None:
    job = farm.submit()["id"]
    worker.does()
    worker.gets()
    set_tasks(farm, job, [1, 2, 3], "canceled").says(204)
    assert farm.statuses(job) == ["completed", "canceled", "canceled"]
    set_tasks(farm, job, [1, 2, 3], "queued").says(204)
    assert farm.statuses(job) == ["queued"] * 3


def test_simultaneous_changes_to_tasks_of_one_job_all_succeed(
    farm: Farm,
) -> None:
    settings = {"message": "", "sleep_duration_seconds": 1, "sleep_repeats": 30}
    job = farm.submit(settings=settings)["id"]
    with ThreadPoolExecutor(15) as askers:
        answers = askers.map(lambda no: set_tasks(farm, job, [no], "queued"), range(1, 31))
        assert {answer.status for answer in answers} == {204}


@pytest.mark.parametrize(
    ("numbers", "status", "says"),
    [([9], "queued", 404), ([1, 9], "canceled", 404), ([], "queued", 400), ([1], "failed", 400)],
)
def test_an_invalid_request_changes_none_of_many_tasks(
    farm: Farm, numbers: list[int], status: str, says: int
) -> None:
    job = farm.submit()["id"]
    set_tasks(farm, job, numbers, status).says(says)
    assert farm.statuses(job) == ["queued"] * 3


# --- repeated requests


def test_a_job_submitted_again_with_its_key_is_the_same_job(farm: Farm, worker: Worker) -> None:
    key = str(uuid.uuid4())
    first = farm.submit(key=key)
    worker.gets()
    second = farm.submit(key=key, name="not this name")
    assert second["id"] == first["id"]
    assert second["name"] == first["name"]
    assert second["status"] == "active"
    assert [j["id"] for j in farm.get("/jobs")["jobs"]].count(first["id"]) == 1


def test_submissions_without_a_key_are_jobs_of_their_own(farm: Farm) -> None:
    assert farm.submit()["id"] != farm.submit()["id"]


def test_a_change_repeated_with_its_key_is_made_once(farm: Farm, worker: Worker) -> None:
    job = completed(farm, worker)
    key = str(uuid.uuid4())
    farm.set_job(job, "requeueing", key=key).says(204)
    worker.does()
    farm.set_job(job, "requeueing", key=key).says(204)
    assert farm.statuses(job) == ["completed", "queued", "queued"]


def test_a_key_that_is_not_a_uuid_is_refused(farm: Farm) -> None:
    headers = {"Idempotency-Key": "once"}
    farm.ask("POST", f"{V3}/jobs", farm.submission(), headers=headers).says(400)


# --- deletion


def test_a_deleted_job_is_gone_with_its_tasks_and_files(
    node: NodeInAThread, own_farm: Farm
) -> None:
    job = own_farm.made_to_measure({}, {})
    worker = own_farm.worker()
    task = worker.gets()["uuid"]
    worker.report(task, log="hello").says(204)
    folder = node.farm.files.root / f"job-{job[:4]}" / job
    assert folder.is_dir()
    own_farm.ask("DELETE", f"{V3}/jobs/{job}").says(204)
    eventually(lambda: own_farm.ask("GET", f"{V3}/jobs/{job}").status == 404)
    assert own_farm.get("/jobs") == {"jobs": []}
    assert own_farm.tasks(job) == []
    own_farm.ask("GET", f"{V3}/tasks/{task}").says(404)
    worker.report(task, taskStatus="completed", log="too late").says(404)
    assert not worker.may_run(task)["mayKeepRunning"]
    worker.ask().says(204)
    eventually(lambda: not folder.parent.exists())


def test_a_job_that_is_being_deleted_shows_it_and_gets_no_workers(
    node: NodeInAThread, own_farm: Farm
) -> None:
    node.farm.manager.housekeeping.run_once = _look_away  # type: ignore[method-assign]
    job = own_farm.made_to_measure({}, {})
    worker = own_farm.worker()
    own_farm.ask("DELETE", f"{V3}/jobs/{job}").says(204)
    shown = fits(own_farm.job(job), shapes.JOB)
    assert "delete_requested_at" in shown
    assert [j["id"] for j in own_farm.get("/jobs")["jobs"]] == [job]
    worker.ask().says(204)
    own_farm.ask("DELETE", f"{V3}/jobs/{job}").says(204)


def test_a_deleted_job_is_not_listed_and_can_be_restored(own_farm: Farm) -> None:
    job = own_farm.made_to_measure({}, {})
    path = f"/api/p2p/v1/jobs/{job}/bin"
    worker = own_farm.worker()
    own_farm.ask("POST", path).says(204)
    assert own_farm.get("/jobs") == {"jobs": []}
    assert own_farm.get("/jobs?limit=9")["total"] == 0
    assert [one["id"] for one in own_farm.get("/jobs?bin=true")["jobs"]] == [job]
    assert "binned_at" in own_farm.job(job)
    worker.ask().says(204)
    own_farm.ask("DELETE", path).says(204)
    assert [one["id"] for one in own_farm.get("/jobs")["jobs"]] == [job]
    worker.gets()
    own_farm.ask("POST", f"/api/p2p/v1/jobs/{uuid.uuid4()}/bin").says(404)


async def _look_away(now_ms: int) -> None:
    """Skip the housekeeping, so that no job is deleted."""
