"""A request that is sent again after a change of manager changes nothing twice."""

from collections.abc import Iterator
from uuid import uuid4

import pytest

from flamenco_p2p.api.forwarding import NOT_MANAGER
from flamenco_p2p.api.request_context import FORWARDED, RESENT
from flamenco_p2p.farm.cluster import Manager
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Farm

REGISTRATION = {
    "name": "anna",
    "secret": "s3cret" * 10,
    "platform": "linux",
    "supported_task_types": ["misc"],
}


@pytest.fixture
def key() -> dict[str, str]:
    """The idempotency key of a request and of its repetition."""
    return {"Idempotency-Key": str(uuid4())}


@pytest.fixture
def member(node: NodeInAThread, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """The headers of a member that sends a request again; this machine counts as a member."""
    monkeypatch.setattr(type(node.farm.cluster), "is_member_address", lambda *_: True)
    return {FORWARDED: str(uuid4()), RESENT: "1"}


@pytest.fixture
def not_manager(node: NodeInAThread) -> Iterator[None]:
    """The test's own node is not the manager of its farm any more."""
    elsewhere = Manager(node.farm.node_id, "http://127.0.0.1:9", here=False)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(type(node.farm.cluster), "manager", lambda _: elsewhere)
        yield


def test_a_worker_that_registers_twice_with_one_key_is_one_worker(
    own_farm: Farm, key: dict[str, str]
) -> None:
    path = f"{V3}/worker/register-worker"
    first = own_farm.ask("POST", path, REGISTRATION, headers=key).says(200).json()
    assert own_farm.ask("POST", path, REGISTRATION, headers=key).says(200).json() == first
    assert [one["id"] for one in own_farm.get("/worker-mgt/workers")["workers"]] == [first["uuid"]]
    other = own_farm.ask("POST", path, REGISTRATION).says(200).json()
    assert other["uuid"] != first["uuid"]


def test_a_job_submitted_twice_with_one_key_is_one_job(own_farm: Farm, key: dict[str, str]) -> None:
    first = own_farm.submit(key=key["Idempotency-Key"])
    assert own_farm.submit(key=key["Idempotency-Key"])["id"] == first["id"]
    assert len(own_farm.get("/jobs")["jobs"]) == 1


def test_jobs_are_listed_in_the_order_of_submission(own_farm: Farm) -> None:
    ids = [own_farm.submit()["id"] for _ in range(5)]
    assert [job["id"] for job in own_farm.get("/jobs")["jobs"]] == ids


def test_a_repeated_status_report_counts_once(own_farm: Farm, key: dict[str, str]) -> None:
    worker = own_farm.worker()
    worker.call("POST", "/worker/state-changed", {"status": "asleep"}, headers=key).says(204)
    worker.becomes("awake").says(204)
    worker.call("POST", "/worker/state-changed", {"status": "asleep"}, headers=key).says(204)
    assert worker.shown()["status"] == "awake"


def test_a_repeated_failure_report_counts_once(own_farm: Farm, key: dict[str, str]) -> None:
    worker = own_farm.worker()
    own_farm.worker("bert")
    job = own_farm.made_to_measure({})
    path = f"/worker/task/{worker.gets()['uuid']}"
    failed = {"taskStatus": "failed", "activity": "Failed: it broke"}
    for _ in range(2):
        worker.call("POST", path, failed, headers=key).says(204)
    assert own_farm.statuses(job) == ["soft-failed"]


def test_a_repeated_log_is_written_once(own_farm: Farm, member: dict[str, str]) -> None:
    worker = own_farm.worker()
    own_farm.made_to_measure({})
    task = worker.gets()["uuid"]
    worker.report(task, log="Fra:1").says(204)
    path = f"/worker/task/{task}"
    worker.call("POST", path, {"log": "Fra:1"}, headers=member).says(204)
    tail = own_farm.ask("GET", f"{V3}/tasks/{task}/logtail").says(200).body
    assert tail.count(b"Fra:1") == 1


def test_a_retried_deletion_succeeds_if_the_job_is_gone(
    own_farm: Farm, member: dict[str, str]
) -> None:
    path = f"{V3}/jobs/{uuid4()}"
    own_farm.ask("DELETE", path).says(404)
    own_farm.ask("DELETE", path, headers=member).says(204)


@pytest.mark.usefixtures("not_manager")
def test_a_forwarded_request_to_a_former_manager_gets_421(
    own_farm: Farm, member: dict[str, str]
) -> None:
    for method, path in (("GET", "/jobs"), ("POST", "/jobs"), ("POST", "/worker/task")):
        answer = own_farm.ask(method, V3 + path, headers=member)
        assert (answer.status, answer.body) == (421, b"")
        assert NOT_MANAGER in answer.headers
    own_farm.ask("GET", f"{V3}/version", headers=member).says(200)
