"""The effects of failing workers on tasks, workers and jobs."""

from typing import Any

from tests.integration.farm.api.requests import Farm, Worker


def workers_of(farm: Farm, *names: str) -> list[Worker]:
    """Return workers that are awake."""
    return [farm.worker(name) for name in names]


def failed_by(farm: Farm, task: str) -> set[str]:
    """Return the names of the workers that failed a task."""
    return {worker["name"] for worker in farm.task(task)["failed_by_workers"]}


MANY: list[dict[str, Any]] = [{}] * 30  # so that a few failures are less than ten percent


def test_a_task_fails_after_three_workers_have_tried_it(own_farm: Farm) -> None:
    anna, berta, carl, dora = workers_of(own_farm, "anna", "berta", "carl", "dora")
    job = own_farm.made_to_measure(*[{"priority": 90}] * 2, *MANY)
    dora.does()
    task = own_farm.tasks(job)[1]["id"]
    for tried, worker in enumerate((anna, berta), start=1):
        assert worker.gets()["uuid"] == task
        worker.fails(task)
        assert own_farm.task(task)["status"] == "soft-failed"
        assert len(failed_by(own_farm, task)) == tried
    assert carl.gets()["uuid"] == task
    carl.fails(task)
    assert own_farm.task(task)["status"] == "failed"
    assert failed_by(own_farm, task) == {"anna", "berta", "carl"}
    assert dora.gets()["uuid"] != task
    assert own_farm.job(job)["status"] == "active"


def test_a_worker_does_not_get_a_task_that_it_failed_again(own_farm: Farm) -> None:
    anna, berta = workers_of(own_farm, "anna", "berta")
    own_farm.made_to_measure({"priority": 90}, *MANY)
    first = anna.gets()["uuid"]
    anna.fails(first)
    second = anna.gets()["uuid"]
    assert second != first
    assert berta.gets()["uuid"] == first


def test_a_worker_is_blocked_at_its_third_failed_task_if_others_complete_them(
    own_farm: Farm,
) -> None:
    anna, berta = workers_of(own_farm, "anna", "berta")
    job = own_farm.made_to_measure(*MANY)
    anna.gets_blocked(berta)
    anna.ask().says(204)
    assert own_farm.get(f"/jobs/{job}/blocklist")[0]["worker_name"] == "anna"
    assert berta.gets()["job"] == job


def test_tasks_failed_by_a_blocked_worker_are_retried_by_others(own_farm: Farm) -> None:
    anna, berta, carl, dora = workers_of(own_farm, "anna", "berta", "carl", "dora")
    job = own_farm.made_to_measure(*[{"priority": 90}] * 2, *MANY)
    dora.does()
    first = own_farm.tasks(job)[1]["id"]
    for worker in (berta, carl, anna):
        assert worker.gets()["uuid"] == first
        worker.fails(first)
    assert own_farm.task(first)["status"] == "failed"
    anna.gets_blocked(dora)
    assert own_farm.task(first)["status"] == "queued"
    assert failed_by(own_farm, first) == set()
    assert dora.gets()["uuid"] == first


def test_a_task_has_three_tries_where_there_is_only_one_worker(own_farm: Farm) -> None:
    (anna,) = workers_of(own_farm, "anna")
    own_farm.worker("zoe", "blender")
    job = own_farm.made_to_measure({})
    for status in ("soft-failed", "soft-failed", "failed"):
        task = anna.gets()["uuid"]
        anna.fails(task)
        assert own_farm.task(task)["status"] == status
    assert own_farm.job(job)["status"] == "failed"


def test_with_two_workers_both_try_a_task(own_farm: Farm) -> None:
    anna, berta = workers_of(own_farm, "anna", "berta")
    own_farm.made_to_measure(*MANY)
    task = anna.gets()["uuid"]
    anna.fails(task)
    assert own_farm.task(task)["status"] == "soft-failed"
    assert berta.gets()["uuid"] == task


def test_a_job_goes_on_however_many_tasks_have_failed(own_farm: Farm) -> None:
    job = own_farm.made_to_measure(*[{}] * 4)
    worker = own_farm.worker()
    for task in own_farm.tasks(job)[:3]:
        own_farm.set_task(task["id"], "failed").says(204)
    assert own_farm.job(job)["status"] in ("queued", "active")
    worker.completes(worker.gets()["uuid"])
    assert own_farm.job(job)["status"] == "failed"
    assert own_farm.statuses(job) == [*["failed"] * 3, "completed"]


def test_a_job_of_which_no_task_can_be_completed_ends_soon(own_farm: Farm) -> None:
    anna, berta = workers_of(own_farm, "anna", "berta")
    job = own_farm.made_to_measure(*MANY)
    for _ in range(3):
        for worker in (anna, berta):
            if own_farm.job(job)["status"] != "failed":
                worker.fails(worker.gets()["uuid"])
    shown = own_farm.job(job)
    assert shown["status"] == "failed"
    assert "All frames tried so far fail alike" in shown["activity"]


def test_requeueing_a_job_clears_its_blocklist_and_failures(own_farm: Farm) -> None:
    anna, berta = workers_of(own_farm, "anna", "berta")
    job = own_farm.made_to_measure(*MANY)
    failed = anna.gets_blocked(berta)
    anna.ask().says(204)
    own_farm.set_job(job, "requeueing").says(204)
    assert own_farm.get(f"/jobs/{job}/blocklist") == []
    assert failed_by(own_farm, failed) == set()
    assert anna.gets()["job"] == job


def test_requeueing_a_task_clears_its_failures(own_farm: Farm) -> None:
    anna, _ = workers_of(own_farm, "anna", "berta")
    own_farm.made_to_measure(*MANY)
    task = anna.gets()["uuid"]
    anna.fails(task)
    own_farm.set_task(task, "queued").says(204)
    assert failed_by(own_farm, task) == set()
    assert anna.gets()["uuid"] == task


def test_failures_are_explained_in_the_log(own_farm: Farm) -> None:
    anna, _ = workers_of(own_farm, "anna", "berta")
    own_farm.made_to_measure(*MANY)
    task = anna.gets()["uuid"]
    anna.fails(task)
    tail = own_farm.ask("GET", f"/api/v3/tasks/{task}/logtail").says(200).body.decode()
    assert "the task may be tried 2 more times" in tail
    assert "assigned to worker anna" in tail
    assert "active → soft-failed" in tail
