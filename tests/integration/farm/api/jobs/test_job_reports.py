"""Reports on jobs: waiting reasons, attempts, errors, logs and progress."""

from typing import Any

import pytest

from tests.integration.farm.api.requests import V3, Farm, Worker
from tests.integration.farm.api.shapes import INSTANT, JOB, TASK_WORKER, UUID, fits

P2P = "/api/p2p/v1"
NOBODY = "0d5c7f1a-0000-4000-8000-000000000001"

REASON = {
    "code": str, "sentence": str, "remedy?": str,
    "workers": [{"id": UUID, "name": str, "code": str, "sentence": str}],
}  # fmt: skip
WHY_JOB = {"job_id": UUID, "status": str, "reasons": [REASON]}
WHY_TASK = WHY_JOB | {"task_id": UUID}
ATTEMPTS = {
    "task_id": UUID,
    "attempts": [
        {
            "id": UUID, "worker": TASK_WORKER, "started": INSTANT, "ended?": INSTANT,
            "seconds": float, "outcome": str, "epoch": int, "message": str,
            "error?": {"code": str, "values": dict},
        }
    ],
}  # fmt: skip
ERRORS = {
    "job_id": UUID,
    "errors": [
        {
            "message": str, "remedy?": str, "needs_new_file?": bool, "count": int, "tasks": int,
            "task_numbers": str, "failure?": str, "repair": {None},
            "text": str, "is_consequence": bool, "first": INSTANT, "last": INSTANT,
            "workers": [{"id": UUID, "name": str, "count": int}],
            "example": {"task_id": UUID, "attempt_id": UUID, "message": str},
        }
    ],
}  # fmt: skip
SAID = {
    "job_id": UUID, "logs": int, "size_bytes": int, "next?": str,
    "tasks": [{"task_id": UUID, "no": int, "count": int, "at": int, "line": str}],
}  # fmt: skip
MACHINE_TIME = {
    "job_id": UUID, "seconds": float, "workers": dict,
    "before?": {"job_id": UUID, "name": str, "seconds": float, "workers": dict},
    "uses": dict, "rendering?": float, "summary?": str, "advice?": str,
}  # fmt: skip
GROUPS = {
    "job_id": UUID,
    "groups": [{"name": str, "type": str, "tasks": str, "after": [int], "level": int}],
}
RUNNING = {
    "tasks": [
        {
            "task_id": UUID, "job_id": UUID, "name": str, "job_name": str, "worker_id": UUID,
            "worker_name": str, "ran_s": float, "silent_s": float, "usual_s?": float, "stuck?": str,
            "role": str, "frames?": str,
        }
    ]
}  # fmt: skip
DETAILS = {
    **JOB,
    "tasks": dict, "at_work": [TASK_WORKER], "time_zone?": str,
    "blocklist": [{"worker_id": UUID, "task_type": str, "worker_name": str}],
    "eta?": {"earliest_s?": int, "likely_s?": int, "latest_s?": int, "why?": str,
             "lacks_machine?": bool},
    "frame?": {"done": float, "left_s?": int},
}  # fmt: skip


def ours(farm: Farm, path: str) -> Any:
    """Return the JSON response of one of our own operations."""
    return farm.ask("GET", P2P + path).says(200).json()


def codes(farm: Farm, path: str) -> list[str]:
    """Return the codes of the reasons why a job or task waits."""
    found = fits(ours(farm, f"{path}/why"), WHY_JOB if path.startswith("/jobs") else WHY_TASK)
    return [reason["code"] for reason in found["reasons"]]


def test_a_running_task_is_listed_and_can_be_moved_to_another_worker(own_farm: Farm) -> None:
    own_farm.made_to_measure({"name": "hangs"})
    anna, berta = own_farm.worker("anna", "misc"), own_farm.worker("berta", "misc")
    task = anna.gets()["uuid"]
    (running,) = fits(ours(own_farm, "/running"), RUNNING)["tasks"]
    assert (running["name"], running["worker_name"]) == ("hangs", "anna")
    own_farm.ask("POST", f"{P2P}/tasks/{running['task_id']}/elsewhere").says(204)
    own_farm.ask("POST", f"{P2P}/tasks/{running['task_id']}/elsewhere").says(409)
    assert "to another machine" in ours(own_farm, "/journal")["lines"][0]["what"]
    assert berta.gets()["uuid"] == task


def test_machine_time_includes_that_of_the_previous_job(own_farm: Farm) -> None:
    worker = own_farm.worker("anna", "misc")
    jobs = []
    for name in ("a", "b", "a"):
        settings = {"tasks": "[{}]", "blendfile": f"/shots/{name}.blend"}
        jobs.append(own_farm.submit(name=name, type="made-to-measure", settings=settings)["id"])
        worker.does()
    first, other, again = (ours(own_farm, f"/jobs/{job}/machine-time") for job in jobs)
    assert fits(again, MACHINE_TIME)["before"] == {
        "job_id": jobs[0], "name": "a", "seconds": first["seconds"], "workers": first["workers"],
    }  # fmt: skip
    assert first["workers"] == {worker.id: first["seconds"]}
    assert "before" not in first
    assert "before" not in other


def test_the_share_of_rendering_is_known_only_from_workers_that_report_times(
    own_farm: Farm,
) -> None:
    worker = own_farm.worker("anna", "misc")
    own_farm.made_to_measure({}, {})
    first = worker.gets()
    times = {"rendering": 30, "saving": 0.25}  # more than the attempt took
    worker.report(first["uuid"], taskStatus="completed", times=times).says(204)
    path = f"/jobs/{first['job']}/machine-time"
    time = fits(ours(own_farm, path), MACHINE_TIME)
    assert (time["rendering"], time["summary"]) == (1, "100 % of it rendering")
    worker.does()  # without times, as Flamenco's own worker
    time = fits(ours(own_farm, path), MACHINE_TIME)
    assert "unknown" in time["uses"]
    assert not {"rendering", "summary", "advice"} & {*time}


def test_the_task_groups_of_a_job_are_listed(own_farm: Farm) -> None:
    frames = [{"name": f"render-{no}"} for no in range(1, 4)]
    job = own_farm.made_to_measure(*frames, {"name": "video", "after": [0, 1, 2]})
    groups = fits(ours(own_farm, f"/jobs/{job}/groups"), GROUPS)["groups"]
    assert [(one["name"], one["tasks"], one["after"]) for one in groups] == [
        ("render-…", "1-3", []),
        ("video", "4", [0]),
    ]


# --- waiting reasons


def test_the_waiting_reason_follows_the_state_of_the_job(own_farm: Farm) -> None:
    job = own_farm.made_to_measure({"name": "first"}, {"name": "second", "after": [0]})
    path = f"/jobs/{job}"
    first, second = (task["id"] for task in own_farm.tasks(job))
    assert codes(own_farm, path) == ["no-workers"]
    worker = own_farm.worker("anna", "misc")
    assert codes(own_farm, path) == codes(own_farm, f"/tasks/{first}") == ["soon"]
    assert codes(own_farm, f"/tasks/{second}") == ["dependencies"]
    own_farm.set_job(job, "paused").says(204)
    assert codes(own_farm, path) == codes(own_farm, f"/tasks/{second}") == ["paused"]
    own_farm.set_job(job, "active").says(204)
    worker.gets()
    assert codes(own_farm, path) == ["running", "dependencies"]
    assert codes(own_farm, f"/tasks/{first}") == ["running"]
    worker.completes(first)
    worker.does()
    assert codes(own_farm, path) == codes(own_farm, f"/tasks/{second}") == ["completed"]


def test_a_worker_of_another_type_is_distinguished_from_a_sleeping_one(own_farm: Farm) -> None:
    job = own_farm.made_to_measure({})
    own_farm.worker("anna", "blender")
    assert codes(own_farm, f"/jobs/{job}") == ["no-type"]
    own_farm.worker("berta", "misc").becomes("asleep").says(204)
    (reason,) = ours(own_farm, f"/jobs/{job}/why")["reasons"]
    assert reason["code"] == "not-awake"
    assert [(one["name"], one["code"]) for one in reason["workers"]] == [
        ("berta", "asleep"),
        ("anna", "type"),
    ]
    assert "berta" in reason["remedy"]


def test_jobs_with_a_higher_priority_are_counted(own_farm: Farm) -> None:
    late = own_farm.made_to_measure({}, priority=10)
    own_farm.made_to_measure({}, {}, {}, priority=90)
    own_farm.worker("anna", "misc").gets()
    (reason,) = ours(own_farm, f"/jobs/{late}/why")["reasons"]
    assert reason["code"] == "busy"
    assert "in the queue: 1 job, as “a test's job v2” has the priority 90." in reason["sentence"]


def test_a_task_that_waits_for_a_failed_one_names_it(own_farm: Farm) -> None:
    job = own_farm.made_to_measure({"name": "bad"}, {"name": "after it", "after": [0]}, *[{}] * 20)
    bad, behind = (task["id"] for task in own_farm.tasks(job)[:2])
    own_farm.set_task(bad, "failed").says(204)
    (reason,) = ours(own_farm, f"/tasks/{behind}/why")["reasons"]
    assert reason["code"] == "dependency-failed"
    assert "“bad” (failed)" in reason["sentence"]


def test_a_task_that_a_worker_has_failed_waits_for_another_one(own_farm: Farm) -> None:
    job = own_farm.made_to_measure(*[{}] * 20)
    anna = own_farm.worker("anna", "misc")
    berta = own_farm.worker("berta", "misc")
    task = anna.gets()["uuid"]
    anna.fails(task)
    (reason,) = ours(own_farm, f"/tasks/{task}/why")["reasons"]
    assert [(one["name"], one["code"]) for one in reason["workers"]] == [
        ("berta", "free"),
        ("anna", "failed"),
    ]
    berta.becomes("asleep").says(204)
    assert anna.gets()["uuid"] != task  # it is tried again when nothing else is left
    assert codes(own_farm, f"/jobs/{job}") == ["running", "busy"]


# --- attempts


def test_each_attempt_has_its_worker_outcome_and_log(
    own_farm: Farm,
) -> None:
    own_farm.made_to_measure(*[{}] * 20)
    anna, berta = own_farm.worker("anna", "misc"), own_farm.worker("berta", "misc")
    task = anna.gets()["uuid"]
    anna.report(task, log="it smells of smoke\n").says(204)
    anna.fails(task)
    assert berta.gets()["uuid"] == task
    berta.report(task, log="all is well").says(204)
    shown = fits(ours(own_farm, f"/tasks/{task}/attempts"), ATTEMPTS)["attempts"]
    assert [(one["worker"]["name"], one["outcome"]) for one in shown] == [
        ("anna", "failed"),
        ("berta", "running"),
    ]
    assert "it broke" in shown[0]["message"]
    assert "ended" not in shown[1]
    logs = [
        own_farm.ask("GET", f"{P2P}/tasks/{task}/attempts/{one['id']}/log").says(200).body.decode()
        for one in shown
    ]
    assert "it smells of smoke" in logs[0]
    assert "active → soft-failed" in logs[0]
    assert "it smells of smoke" not in logs[1]
    assert "all is well" in logs[1]
    whole = own_farm.get(f"/tasks/{task}/log")
    assert len("".join(logs).encode()) == whole["size"]
    berta.completes(task)
    assert ours(own_farm, f"/tasks/{task}/attempts")["attempts"][1]["outcome"] == "completed"


def test_task_logs_can_be_searched(own_farm: Farm) -> None:
    job = own_farm.made_to_measure({}, {}, {})
    anna = own_farm.worker("anna", "misc")
    for words in ("it smells of smoke", "all is well", "more SMOKE\nand smoke"):
        task = anna.gets()["uuid"]
        anna.report(task, log=words).says(204)
        anna.completes(task)
    found = fits(ours(own_farm, f"/jobs/{job}/logs?text=Smoke"), SAID)
    assert [(one["no"], one["count"], one["line"]) for one in found["tasks"]] == [
        (1, 1, "it smells of smoke"),
        (3, 2, "more SMOKE"),
    ]
    assert found["logs"] == 3
    own_farm.ask("GET", f"{P2P}/jobs/{job}/logs").says(400)
    own_farm.ask("GET", f"{P2P}/jobs/{job}/logs?text=smoke&after=x").says(400)


def test_a_new_task_has_no_attempts(farm: Farm) -> None:
    task = farm.tasks(farm.submit()["id"])[0]["id"]
    assert ours(farm, f"/tasks/{task}/attempts") == {"task_id": task, "attempts": []}
    farm.ask("GET", f"{P2P}/tasks/{task}/attempts/{NOBODY}/log").says(404)
    farm.ask("GET", f"{P2P}/tasks/{task}/attempts/nonsense/log").says(400)
    farm.ask("GET", f"{P2P}/tasks/{NOBODY}/attempts").says(404)
    farm.ask("GET", f"{P2P}/tasks/nonsense/attempts").says(400)


# --- errors


def test_errors_that_differ_only_in_numbers_are_grouped(own_farm: Farm) -> None:
    job = own_farm.made_to_measure(*[{}] * 60)
    workers = [own_farm.worker(name, "misc") for name in ("anna", "berta", "carla")]
    for number, worker in enumerate((workers[0], workers[0], workers[1])):
        task = worker.gets()["uuid"]
        words = f"no file /render/{number:04}.exr"
        worker.report(task, taskStatus="failed", activity=words).says(204)
    fits(found := ours(own_farm, f"/jobs/{job}/errors"), ERRORS)
    (error,) = found["errors"]
    assert (error["message"], error["count"]) == ("no file <path>", 3)
    assert [(one["name"], one["count"]) for one in error["workers"]] == [("anna", 2), ("berta", 1)]
    assert error["example"]["message"] == "no file /render/0002.exr"


def test_a_job_without_failures_has_no_errors(farm: Farm) -> None:
    job = farm.submit()["id"]
    assert ours(farm, f"/jobs/{job}/errors") == {"job_id": job, "errors": []}


# --- job details


def test_job_details_show_progress_and_active_workers(own_farm: Farm) -> None:
    job = own_farm.made_to_measure(*[{}] * 20, comment="for the client", submitter="rosa")
    path = f"/jobs/{job}"
    fits(shown := ours(own_farm, path), DETAILS)
    assert shown["tasks"] == {"queued": 20}
    assert (shown["submitter"], shown["comment"]) == ("rosa", "for the client")
    assert "No machine that can work on it" in shown["eta"]["why"]
    anna, berta = own_farm.worker("anna", "misc"), own_farm.worker("berta", "misc")
    anna.does()
    anna.gets()
    assert "Too early" in ours(own_farm, path)["eta"]["why"]
    berta.fails(berta.gets()["uuid"])
    for _ in range(2):
        berta.does()
    fits(shown := ours(own_farm, path), DETAILS)
    assert shown["tasks"] == {"queued": 15, "active": 1, "soft-failed": 1, "completed": 3}
    assert [worker["name"] for worker in shown["at_work"]] == ["anna"]
    assert shown["eta"]["earliest_s"] <= shown["eta"]["likely_s"] <= shown["eta"]["latest_s"]
    own_farm.set_job(job, "canceled").says(204)
    fits(shown := ours(own_farm, path), DETAILS)
    assert shown["tasks"] == {"canceled": 17, "completed": 3}
    assert "eta" not in shown


def test_job_details_contain_the_blocklist(own_farm: Farm) -> None:
    job = own_farm.made_to_measure(*[{}] * 60)
    bad, good = own_farm.worker("berta"), own_farm.worker("anna")
    bad.gets_blocked(good)
    shown = fits(ours(own_farm, f"/jobs/{job}"), DETAILS)
    assert shown["blocklist"] == own_farm.get(f"/jobs/{job}/blocklist")
    assert [one["worker_name"] for one in shown["blocklist"]] == ["berta"]


@pytest.mark.parametrize("what", ["", "/why", "/errors"])
def test_reports_on_an_unknown_job_are_not_found(farm: Farm, what: str) -> None:
    farm.ask("GET", f"{P2P}/jobs/{NOBODY}{what}").says(404)
    farm.ask("GET", f"{P2P}/jobs/nonsense{what}").says(400)


def test_waiting_reasons_of_an_unknown_task_are_not_found(farm: Farm) -> None:
    farm.ask("GET", f"{P2P}/tasks/{NOBODY}/why").says(404)


# --- settings and job types


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"message": "hi", "sleep_duration_seconds": "long"}, "sleep_duration_seconds"),
        ({"sleep_duration_seconds": 1}, "required"),
        ({"message": ["hi"], "sleep_duration_seconds": 1}, "must be of type string"),
    ],
)
@pytest.mark.parametrize("path", ["/jobs", "/jobs/check"])
def test_settings_that_do_not_fit_the_job_type_are_refused(
    farm: Farm, path: str, settings: dict[str, Any], words: str
) -> None:
    body = farm.submission(name="does not fit", settings=settings)
    assert words in farm.ask("POST", V3 + path, body).says(400).message
    assert "does not fit" not in {job["name"] for job in farm.get("/jobs")["jobs"]}


def test_unknown_settings_are_kept(farm: Farm) -> None:
    settings = {"message": "hi", "sleep_duration_seconds": 1, "shot": {"lens": 35.0}}
    job = farm.submit(settings=settings)["id"]
    assert farm.job(job)["settings"]["shot"] == {"lens": 35.0}


def test_a_running_task_names_its_worker(farm: Farm) -> None:
    job = farm.submit()["id"]
    worker: Worker = farm.worker()
    task = worker.gets()["uuid"]
    (reason,) = ours(farm, f"/tasks/{task}/why")["reasons"]
    assert [one["id"] for one in reason["workers"]] == [worker.id]
    assert ours(farm, f"/jobs/{job}")["at_work"][0]["id"] == worker.id
