"""Which workers may run a job (tags and blocklist), and the deletion of many jobs."""

import uuid
from datetime import datetime, timedelta

import pytest

from flamenco_p2p import clock
from tests.integration.farm.api.requests import V3, Farm, Worker, eventually
from tests.integration.farm.api.shapes import UUID, fits

NOBODY = "0d5c7f1a-0000-4000-8000-000000000001"
BLOCKED = {"worker_id": UUID, "task_type": str, "worker_name": str}


@pytest.fixture
def tag(farm: Farm) -> str:
    """The id of a new tag."""
    body = {"name": f"gpu {uuid.uuid4()}"}
    return str(farm.ask("POST", f"{V3}/worker-mgt/tags", body).says(200).json()["id"])


def set_tag(farm: Farm, job: str, body: object, status: int = 204) -> None:
    farm.ask("POST", f"{V3}/jobs/{job}/settag", body).says(status)


# --- tags


def test_a_job_with_a_tag_is_for_workers_that_have_it(farm: Farm, tag: str) -> None:
    job = farm.submit(worker_tag=tag)
    assert job["worker_tag"] == tag
    worker = farm.worker()
    worker.ask().says(204)
    change = {"tag_ids": [tag]}
    farm.ask("POST", f"{V3}/worker-mgt/workers/{worker.id}/settags", change).says(204)
    assert worker.gets()["job"] == job["id"]


@pytest.mark.parametrize("path", ["/jobs", "/jobs/check"])
@pytest.mark.parametrize("unknown", [NOBODY, "gpu"])
def test_a_job_for_an_unknown_tag_is_refused(farm: Farm, path: str, unknown: str) -> None:
    answer = farm.ask("POST", V3 + path, farm.submission(worker_tag=unknown)).says(400)
    assert "no worker tag" in answer.message


def test_an_empty_tag_means_no_tag(farm: Farm) -> None:
    assert "worker_tag" not in farm.submit(worker_tag="")


def test_a_jobs_tag_is_set_by_id_or_name_and_removed_by_an_empty_object(
    farm: Farm, tag: str
) -> None:
    job = farm.submit()["id"]
    name = farm.get(f"/worker-mgt/tag/{tag}")["name"]
    for body in ({"id": tag}, {"name": name}, {"id": tag, "name": "of no meaning then"}):
        set_tag(farm, job, body)
        assert farm.job(job)["worker_tag"] == tag
        assert [one["id"] for one in farm.get(f"/jobs?tag={tag}")["jobs"]] == [job]
        set_tag(farm, job, {})
        assert "worker_tag" not in farm.job(job)


@pytest.mark.parametrize("body", [{"id": NOBODY}, {"id": "gpu"}, {"name": "no such tag"}])
def test_an_unknown_tag_is_not_set(farm: Farm, body: object) -> None:
    set_tag(farm, farm.submit()["id"], body, 406)


def test_a_tag_for_an_unknown_job_is_not_set(farm: Farm, tag: str) -> None:
    set_tag(farm, NOBODY, {"id": tag}, 404)


def test_a_deleted_tag_is_not_shown_any_more(farm: Farm, tag: str) -> None:
    job = farm.submit(worker_tag=tag)["id"]
    farm.ask("DELETE", f"{V3}/worker-mgt/tag/{tag}").says(204)
    assert "worker_tag" not in farm.job(job)
    assert farm.job(job)["summary"]["has_deleted_tag"]
    assert all("worker_tag" not in one for one in farm.get("/jobs")["jobs"] if one["id"] == job)


# --- blocklist


def blocked(farm: Farm) -> tuple[str, Worker]:
    """Return a job and a worker that is blocked from it."""
    job = farm.made_to_measure(*[{}] * 60)
    bad, good = farm.worker("berta"), farm.worker("anna")
    bad.gets_blocked(good)
    bad.ask().says(204)
    return job, bad


def test_blocked_workers_are_listed_and_can_be_unblocked(own_farm: Farm) -> None:
    job, bad = blocked(own_farm)
    entries = fits(own_farm.get(f"/jobs/{job}/blocklist"), [BLOCKED])
    assert [(one["worker_id"], one["worker_name"]) for one in entries] == [(bad.id, "berta")]
    also_unknown = [{"worker_id": NOBODY, "task_type": "misc"}, {"worker_id": "x", "task_type": ""}]
    own_farm.ask("DELETE", f"{V3}/jobs/{job}/blocklist", entries + also_unknown).says(204)
    assert own_farm.get(f"/jobs/{job}/blocklist") == []
    bad.gets()


def test_a_removed_workers_name_stays_on_the_blocklist(own_farm: Farm) -> None:
    job, bad = blocked(own_farm)
    own_farm.ask("DELETE", f"{V3}/worker-mgt/workers/{bad.id}").says(204)
    assert [one["worker_name"] for one in own_farm.get(f"/jobs/{job}/blocklist")] == ["berta"]


def test_an_unknown_job_has_an_empty_blocklist(farm: Farm) -> None:
    assert farm.get(f"/jobs/{NOBODY}/blocklist") == []
    farm.ask("GET", f"{V3}/jobs/nonsense/blocklist").says(400)
    entry = {"worker_id": NOBODY, "task_type": "misc"}
    farm.ask("DELETE", f"{V3}/jobs/{NOBODY}/blocklist", [entry]).says(404)


def test_an_empty_list_of_workers_to_unblock_is_refused(farm: Farm) -> None:
    job = farm.submit()["id"]
    farm.ask("DELETE", f"{V3}/jobs/{job}/blocklist", []).says(400)
    farm.ask("DELETE", f"{V3}/jobs/{job}/blocklist").says(400)


# --- mass deletion


def now(**more: float) -> str:
    return (clock.local_now() + timedelta(**more)).isoformat()


def delete_until(farm: Farm, instant: str, status: int = 204, **more: object) -> None:
    body = {"last_updated_max": instant, **more}
    farm.ask("DELETE", f"{V3}/jobs/mass-delete", body).says(status)


def test_mass_deletion_deletes_only_ended_jobs(own_farm: Farm) -> None:
    ended = [own_farm.submit()["id"] for _ in range(5)]
    for job in ended:
        own_farm.set_job(job, "canceled").says(204)
    waiting = own_farm.submit()["id"]
    delete_until(own_farm, now(seconds=-60), 416)
    delete_until(own_farm, now(seconds=1))
    eventually(lambda: [job["id"] for job in own_farm.get("/jobs")["jobs"]] == [waiting])
    delete_until(own_farm, now(seconds=1), 416)


def test_mass_deletion_can_include_active_jobs(own_farm: Farm) -> None:
    own_farm.submit()
    delete_until(own_farm, now(seconds=1), include_active=True)
    eventually(lambda: own_farm.get("/jobs")["jobs"] == [])


def test_the_time_of_a_mass_deletion_is_rounded_up_to_a_second(own_farm: Farm) -> None:
    job = own_farm.submit()["id"]
    own_farm.set_job(job, "canceled").says(204)
    changed = datetime.fromisoformat(own_farm.job(job)["updated"])
    begun = (changed - timedelta(milliseconds=1)).replace(microsecond=0)
    delete_until(own_farm, begun.isoformat(), 416)
    delete_until(own_farm, (begun + timedelta(microseconds=1)).isoformat())


@pytest.mark.parametrize(
    "body",
    [{}, {"last_updated_max": "yesterday"}, {"last_updated_max": "2026-02-03T12:00:00"},
     {"last_updated_max": 5}, {"last_updated_max": None}],
)  # fmt: skip
def test_a_mass_deletion_needs_a_time(farm: Farm, body: object) -> None:
    farm.ask("DELETE", f"{V3}/jobs/mass-delete", body).says(400)


def test_a_deletion_can_be_previewed(farm: Farm) -> None:
    plain = farm.submit()["id"]
    assert farm.get(f"/jobs/{plain}/what-would-delete-do") == {"shaman_checkout": False}
    laid_out = farm.submit(storage={"shaman_checkout_id": "shot/7"})["id"]
    assert farm.get(f"/jobs/{laid_out}/what-would-delete-do") == {"shaman_checkout": True}
    farm.ask("GET", f"{V3}/jobs/{NOBODY}/what-would-delete-do").says(404)
    farm.ask("GET", f"{V3}/jobs/nonsense/what-would-delete-do").says(400)
