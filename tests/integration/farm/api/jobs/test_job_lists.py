"""Lists of jobs and tasks: filters, search, order, pages and counts."""

import asyncio
import uuid
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest

from flamenco_p2p import clock
from flamenco_p2p.cli.hints import typed_command
from flamenco_p2p.cli.jobs import watch
from flamenco_p2p.cli.jobs.progress import JobProgress, LineDisplay
from flamenco_p2p.cli.summary import state_phrase
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.wire.jobs import Job
from tests.integration.farm.api.requests import V3, Farm
from tests.integration.farm.api.shapes import JOB, TASK_SUMMARY, fits

P2P = "/api/p2p/v1"


@pytest.fixture
def project(farm: Farm) -> str:
    """A word in the metadata of three jobs, and nowhere else.

    The submitter chooses their ids: here the oldest job has the greatest id.
    """
    word = f"Äpfel-{uuid.uuid4()}"
    for number, priority in enumerate((50, 70, 60), start=1):
        key = f"{9 - number}{str(uuid.uuid4())[1:]}"
        farm.submit(key=key, name=f"shot {number}", priority=priority, metadata={"project": word})
    return word


def listed(farm: Farm, **query: str | int) -> Any:
    """Return a list of jobs."""
    return farm.get(f"/jobs?{urlencode(query)}")


def names(answer: Any) -> list[str]:
    """Return the names of the jobs in a response."""
    return [job["name"] for job in answer["jobs"]]


def test_without_parameters_there_is_no_total(farm: Farm, project: str) -> None:
    assert {*farm.get("/jobs")} == {"jobs"}
    job = farm.get("/jobs")["jobs"][0]["id"]
    assert {*farm.get(f"/jobs/{job}/tasks")} == {"tasks"}
    assert {*farm.get("/jobs?unknown=1")} == {"jobs"}


def test_jobs_are_found_by_their_metadata_ignoring_case(farm: Farm, project: str) -> None:
    found = fits(listed(farm, search=project.upper()), {"jobs": [JOB], "total": int})
    assert names(found) == ["shot 1", "shot 2", "shot 3"]
    assert found["total"] == 3


def test_a_job_is_found_by_its_name_with_the_version(farm: Farm) -> None:
    name = f"shot-{uuid.uuid4()}"
    for _ in range(3):
        farm.submit(name=name)
    _, second, _ = listed(farm, search=name)["jobs"]
    assert [job["id"] for job in listed(farm, search=f"{name} V2")["jobs"]] == [second["id"]]


@pytest.mark.parametrize(
    ("order", "expected"),
    [("oldest", "123"), ("newest", "321"), ("priority", "231")],
)
def test_pages_in_any_order_contain_all_jobs(
    farm: Farm, project: str, order: str, expected: str
) -> None:
    seen: list[str] = []
    after: dict[str, Any] = {}
    for _ in range(3):
        page = listed(farm, search=project, order=order, limit=1, **after)
        assert page["total"] == 3
        seen += names(page)
        after = {"after": page["jobs"][-1]["id"]}
    assert seen == [f"shot {number}" for number in expected]
    assert names(listed(farm, search=project, order=order, limit=1, **after)) == []


def test_jobs_are_found_by_status_and_type(farm: Farm, project: str) -> None:
    paused = listed(farm, search=project)["jobs"][1]["id"]
    farm.set_job(paused, "paused").says(204)
    assert names(listed(farm, search=project, status="paused")) == ["shot 2"]
    assert names(listed(farm, search=project, status="paused,queued")) == [
        "shot 1",
        "shot 2",
        "shot 3",
    ]
    assert listed(farm, search=project, status="failed") == {"jobs": [], "total": 0}
    assert listed(farm, search=project, type="echo-sleep-test")["total"] == 3
    assert listed(farm, search=project, type="simple-blender-render")["total"] == 0


def test_paging_after_a_deleted_job_works_by_age_but_not_by_priority(
    farm: Farm,
) -> None:
    gone = "00000000-0000-7000-8000-000000000000"
    assert "jobs" in listed(farm, after=gone, limit=1)
    refusal = farm.ask("GET", f"{V3}/jobs?order=priority&after={gone}").says(400)
    assert "Begin with the first page" in refusal.message


@pytest.mark.parametrize(
    "query",
    ["status=sleeping", "order=random", "limit=0", "limit=-1", "limit=x", "limit=10001", "after=x",
     "tag=x", "limit=%C2%B2"],
)  # fmt: skip
def test_invalid_query_parameters_are_refused(farm: Farm, query: str) -> None:
    farm.ask("GET", f"{V3}/jobs?{query}").says(400)


def test_tasks_are_found_by_status_name_type_and_worker(farm: Farm) -> None:
    job = farm.submit(settings={"message": "hi", "sleep_duration_seconds": 1, "sleep_repeats": 4})
    worker = farm.worker()
    worker.does()
    running = worker.gets()["uuid"]
    path = f"/jobs/{job['id']}/tasks"

    def ids(query: str) -> list[str]:
        found = fits(farm.get(f"{path}?{query}"), {"tasks": [TASK_SUMMARY], "total": int})
        return [task["id"] for task in found["tasks"]]

    everything = [task["id"] for task in farm.tasks(job["id"])]
    assert ids("limit=100") == everything
    assert ids("status=active") == [running]
    assert ids("status=completed,active") == everything[:2]
    assert ids("search=SLEEP") == everything[1:]
    assert ids("search=%25") == []
    assert ids("type=misc") == everything
    assert ids("type=blender") == []
    assert ids(f"worker={worker.id}") == everything[:2]
    page = farm.get(f"{path}?status=queued&limit=2")
    assert page["total"] == 3
    assert [task["id"] for task in page["tasks"]] == everything[2:4]
    rest = farm.get(f"{path}?status=queued&limit=2&after={everything[3]}")
    assert (rest["total"], [task["id"] for task in rest["tasks"]]) == (3, everything[4:])


def test_the_tasks_that_changed_last_come_first(farm: Farm) -> None:
    job = farm.submit(settings={"message": "hi", "sleep_duration_seconds": 1, "sleep_repeats": 4})
    ids = [task["id"] for task in farm.tasks(job["id"])]
    farm.set_task(ids[3], "canceled").says(204)
    newest = farm.get(f"/jobs/{job['id']}/tasks?newest=2")["tasks"]
    assert [task["id"] for task in newest] == [ids[3], ids[0]]
    farm.ask("GET", f"{V3}/jobs/{job['id']}/tasks?newest=0").says(400)


def test_a_large_job_is_followed_without_reading_all_tasks(
    farm: Farm, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watch, "MAX_TASKS", 2)
    job = farm.submit()["id"]
    farm.worker().does()
    farm.set_job(job, "canceled").says(204)
    final = JobProgress(job, "large")
    asyncio.run(watch.follow(TargetNode(tmp_path, farm.url), final, LineDisplay()))
    assert (final.progress, final.tasks) == ("1 of 3 tasks", {})


def test_a_followed_job_has_the_farms_estimate(own_farm: Farm, tmp_path: Path) -> None:
    job, anna = own_farm.made_to_measure(*[{}] * 20), own_farm.worker("anna", "misc")
    followed = JobProgress(job, "shot")
    watcher = watch._Watcher(TargetNode(tmp_path, own_farm.url), followed, LineDisplay())
    for has_estimate in (False, False, True):
        anna.does()
        asyncio.run(watcher.poll())
        assert (followed.left_s is not None) is has_estimate
    own_farm.set_job(job, "paused").says(204)
    asyncio.run(watcher.poll())
    assert followed.left_s is None


def test_a_followed_job_has_its_version_and_says_how_to_approve_it(
    node, own_farm: Farm, tmp_path: Path
) -> None:
    own_farm.made_to_measure({})
    job = own_farm.made_to_measure({"type": "pause"}, {})
    node.look(clock.now_ms())
    typed_command()
    followed, screen = JobProgress(job, "shot"), LineDisplay()
    asyncio.run(watch._Watcher(TargetNode(tmp_path, own_farm.url), followed, screen).poll())
    assert f"flamenco-p2p resume {short_id(job)}" in screen.last_notice
    assert followed.title == "shot v2"
    listed = as_record({"summary": {"state": followed.state}}, Job)
    assert state_phrase(listed) == "waiting for approval"


def test_an_unknown_job_has_no_tasks(farm: Farm) -> None:
    unknown = "00000000-0000-7000-8000-000000000000"
    assert farm.get(f"/jobs/{unknown}/tasks?limit=5") == {"tasks": [], "total": 0}


def test_tasks_are_found_by_the_status_that_people_see(farm: Farm) -> None:
    job = farm.submit()["id"]
    farm.set_job(job, "paused").says(204)
    assert farm.get(f"/jobs/{job}/tasks?status=paused")["total"] == 3
    assert farm.get(f"/jobs/{job}/tasks?status=queued")["total"] == 0
    farm.set_job(job, "canceled").says(204)
    assert farm.get(f"/jobs/{job}/tasks?status=canceled")["total"] == 3


def test_jobs_are_counted_by_status(own_farm: Farm) -> None:
    assert own_farm.ask("GET", f"{P2P}/jobs/counts").says(200).json() == {"total": 0, "jobs": {}}
    jobs = [own_farm.submit()["id"] for _ in range(3)]
    own_farm.set_job(jobs[1], "paused").says(204)
    counts = own_farm.ask("GET", f"{P2P}/jobs/counts").says(200).json()
    assert counts == {"total": 3, "jobs": {"queued": 2, "paused": 1}}
