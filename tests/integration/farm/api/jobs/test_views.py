"""Whole views of jobs and sets, from any node."""

import uuid
from contextlib import closing
from pathlib import Path

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import parse_id
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, eventually

P2P = "/api/p2p/v1"


def codes(view: dict) -> list[str]:
    return [one["code"] for one in view.get("notices", ())]


def whole(farm: Farm, job: str) -> dict:
    return farm.ask("GET", f"{P2P}/jobs/{job}?notices=all").says(200).json()["view"]


def test_only_the_whole_view_says_why_a_job_waits(own_farm: Farm) -> None:
    job = own_farm.submit(warnings=["One.", "Two."])
    assert codes(job["view"]) == codes(own_farm.get("/jobs")["jobs"][0]["view"]) == ["warnings"]
    notices = whole(own_farm, job["id"])["notices"]
    assert [one["topic"] for one in notices] == ["waiting", "submission", "submission"]


def test_a_part_of_a_list_has_the_view_of_the_whole_set(own_farm: Farm) -> None:
    member = {"id": str(uuid.uuid4()), "name": "chair", "size": 3}
    first, second = (own_farm.submit(set=member)["id"] for _ in range(2))
    own_farm.set_job(first, "failed").says(204)
    [listed] = own_farm.get("/jobs?status=failed")["jobs"]
    assert listed["set_view"]["states"] == "1 failed, 1 waiting, 1 missing"
    path = f"{P2P}/sets/{member['id']}/view"
    assert "waits-no-workers" in codes(own_farm.ask("GET", path).says(200).json())
    for job in (first, second):
        own_farm.ask("POST", f"{P2P}/jobs/{job}/bin").says(204)
    for gone in (path, f"{P2P}/sets/{uuid.uuid4()}/view"):
        own_farm.ask("GET", gone).says(404)


def test_a_job_behind_a_chain_that_has_failed_has_a_warning(own_farm: Farm) -> None:
    jobs = [own_farm.submit()["id"]]
    for _ in range(2):
        jobs.append(own_farm.submit(conditions={"after": [{"job_id": jobs[-1]}]})["id"])

    def severities() -> list[str]:
        return [whole(own_farm, job)["notices"][0]["severity"] for job in jobs[1:]]

    assert severities() == ["info", "info"]
    own_farm.set_job(jobs[0], "canceled").says(204)
    assert severities() == ["error", "warning"]
    assert [one["id"] for one in whole(own_farm, jobs[0])["notices"][0]["jobs"]] == jobs[1:]


def test_another_node_tells_what_only_the_manager_knows(tmp_path: Path) -> None:
    usual = {"solo": False, "discovery": False}
    with (
        NodeInAThread(tmp_path / "anna", **usual) as anna,
        closing(Farm(anna.url)) as farm,
        NodeInAThread(tmp_path / "ben", join=(farm.address,), **usual) as ben,
    ):
        eventually(lambda: len(anna.farm.cluster.view().voters) == 2)
        job = farm.submit()["id"]
        anna.look(clock.now_ms())
        manager, other = (anna, ben) if anna.farm.cluster.manager().here else (ben, anna)
        manager.farm.manager.ready_tasks.held_back |= {parse_id(job)}
        eventually(lambda: other.farm.manager.live_state.jobs and other.farm.cluster.is_fresh())
        assert codes(whole(Farm(other.url), job)) == ["waits-held-back"]
