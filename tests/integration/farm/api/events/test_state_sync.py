"""The state stream, with which the page follows the whole farm."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.farm.events import AvailabilityChanged
from flamenco_p2p.farm.ids import WorkerId
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import FRESH, V3, Farm, eventually

P2P = "/api/p2p/v1"


class Follower:
    """A client of the state stream; `last`: the id of the last event."""

    def __init__(self, lines: Iterator[bytes]) -> None:
        self._lines = lines
        self.last = ""

    def next(self) -> Any:
        """Return the next change set."""
        for line in self._lines:
            if line.startswith(b"id: "):
                self.last = line[4:].strip().decode()
            elif line.startswith(b"data: "):
                return json.loads(line[6:])
        raise AssertionError("the stream has ended")

    def until(self, condition: Callable[[Any], object]) -> Any:
        """Return the first change set that fulfils a condition."""
        while not condition(news := self.next()):
            pass
        return news


@contextmanager
def following(farm: Farm, query: str = "", **headers: str) -> Iterator[Follower]:
    """Follow the farm."""
    connection = farm.connect()
    connection.request("GET", f"{P2P}/follow?{query}", headers=FRESH | headers)
    response = connection.getresponse()
    assert response.status == 200, response.read()
    assert response.headers["Content-Type"] == "text/event-stream"
    yield Follower(iter(response.readline, b""))
    connection.close()


def jobs(news: Any) -> dict[str, Any]:
    """Return the jobs in a change set by id."""
    return {job["id"]: job for job in news.get("jobs", ())}


def test_the_stream_starts_with_the_full_state(farm: Farm) -> None:
    worker, job = farm.worker(), farm.submit()["id"]
    with following(farm) as follower:
        first = follower.next()
        assert first["anew"]
        assert jobs(first)[job] == farm.job(job)
        assert worker.id in {one["id"] for one in first["workers"]}
        assert first["cluster"]["manager"]["id"] == first["node"]
        task = worker.gets()["uuid"]
        news = follower.until(lambda news: job in jobs(news))
        assert "anew" not in news
        assert jobs(news)[job]["status"] == "active"
        (work,) = (one for one in news["work"] if one["worker_id"] == worker.id)
        assert (work["job_id"], work["task_id"]) == (job, task)
        worker.completes(task)
        news = follower.until(lambda news: any("job_id" not in one for one in news.get("work", ())))
        assert jobs(news)[job]["tally"]["done"] == 1


def test_rapid_changes_are_combined(farm: Farm, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "flamenco_p2p.api.events.MIN_INTERVAL_S", 0.5
    )  # long enough for a busy machine
    job = farm.submit()["id"]
    with following(farm) as follower:
        follower.next()
        for priority in range(30):
            body = {"priority": priority}
            farm.ask("POST", f"{V3}/jobs/{job}/setpriority", body).says(204)
        events = 0
        while jobs(news := follower.next()).get(job, {"priority": 0})["priority"] < 29:
            events += job in jobs(news)
        assert events < 20


def test_the_tasks_of_one_job_can_be_followed(farm: Farm) -> None:
    worker = farm.worker()
    job, other = farm.submit()["id"], farm.submit(priority=10)["id"]
    with following(farm, f"job={job}") as follower:
        assert "job" not in follower.next()
        task = worker.gets()["uuid"]
        worker.report(task, steps_completed=1, log="hello").says(204)
        news = follower.until(lambda news: news.get("job", {}).get("logged"))
        assert news["job"]["id"] == job
        worker.completes(task)
        done = follower.until(lambda news: "completed" in str(news.get("job")))["job"]["cells"]
        assert [cell[3] for cell in done if cell[0] == 1] == ["completed"]
        farm.set_job(other, "paused").says(204)
        assert "job" not in follower.until(lambda news: other in jobs(news))
        farm.set_job(job, "paused").says(204)
        assert follower.until(lambda news: job in jobs(news))["job"]["anew"]


def test_a_client_that_reconnects_gets_only_the_changes(farm: Farm) -> None:
    worker = farm.worker()
    names = ("quiet", "quiet", "busy", "gone", "first")
    quiet, _, busy, gone, first = (farm.submit(name=name)["id"] for name in names)
    with following(farm) as follower:
        follower.next()
        last = follower.last
    farm.submit(name="first")
    farm.set_job(gone, "canceled")
    farm.ask("DELETE", f"{V3}/jobs/{gone}").says(204)
    farm.ask("POST", f"{V3}/jobs/{busy}/setpriority", {"priority": 90}).says(204)
    worker.does()
    for position in ({"query": f"since={last}&job={busy}"}, {"Last-Event-ID": last}):
        with following(farm, position.pop("query", ""), **position) as follower:
            news = follower.next()
            assert "anew" not in news
            assert busy in jobs(news)
            assert quiet not in jobs(news)
            assert jobs(news)[first]["summary"]["version"] == 1
            if "job" in news:
                assert "completed" in news["job"]["cells"][0]
    with following(farm, f"since={last}") as follower:
        news = follower.next()
        while gone not in news.get("gone", ()):
            news = follower.next()


def test_a_client_with_an_unknown_position_gets_the_full_state(farm: Farm) -> None:
    with following(farm) as follower:
        follower.next()
        history = follower.last.rpartition("-")[0]
    for since in ("0badcafe-7", "nonsense", "-", "%00-1", f"{history}-{'9' * 5000}"):
        with following(farm, f"since={since}") as follower:
            assert follower.next()["anew"]
    farm.ask("GET", f"{P2P}/follow?job=no-job").says(400)


def test_the_full_state_has_only_the_newest_jobs_and_counts_the_others(
    own_farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.manager.state_sync.MAX_JOBS", 2)
    for _ in range(3):
        own_farm.set_job(own_farm.submit()["id"], "canceled").says(204)
    newest = own_farm.submit()["id"]
    with following(own_farm) as follower:
        first = follower.next()
        assert (len(first["jobs"]), first["older"]) == (2, 2)
        assert newest in jobs(first)


def test_task_summaries_are_paged(farm: Farm) -> None:
    job = farm.submit()["id"]
    cells = farm.ask("GET", f"{P2P}/jobs/{job}/cells").says(200).json()
    assert cells["total"] == 3
    assert [cell[0] for cell in cells["cells"]] == [1, 2, 3]
    after = farm.tasks(job)[0]["id"]
    page = farm.ask("GET", f"{P2P}/jobs/{job}/cells?limit=1&after={after}").says(200).json()
    assert page["cells"] == cells["cells"][1:2]


@pytest.mark.parametrize("status", ["completed", "failed", "canceled"])
def test_a_later_change_does_not_move_the_end_of_a_job(farm: Farm, status: str) -> None:
    worker, job = farm.worker(), farm.submit()["id"]
    if status != "completed":
        farm.set_job(job, status).says(204)
    while (before := farm.job(job))["status"] != status:
        worker.does()
    ended_ms = clock.now_ms()
    eventually(lambda: clock.now_ms() > ended_ms)
    with following(farm) as follower:
        follower.next()
        farm.ask("POST", f"{V3}/jobs/{job}/setpriority", {"priority": 7}).says(204)
        news = follower.until(lambda news: jobs(news).get(job, before)["priority"] == 7)
    for after in (jobs(news)[job], farm.job(job)):
        assert after["ended"] == before["updated"] != after["updated"]
    farm.set_job(job, "requeueing").says(204)
    assert "ended" not in farm.job(job)


@pytest.mark.parametrize("moment", ["before the snapshot", "after the snapshot"])
def test_a_client_gets_no_position_whose_changes_it_has_missed_in_a_merge(
    node: NodeInAThread, own_farm: Farm, moment: str
) -> None:
    """These moments are too short to meet them in a real merge."""
    replica, job = node.farm.cluster.replica, own_farm.submit()["id"]

    async def merge() -> None:
        node.farm.bus.publish([AvailabilityChanged(worker=WorkerId(bytes(16)))])
        if moment == "before the snapshot":
            patch.setattr(
                replica, "status", structs.replace(replica.status, generation_id=b"x" * 16)
            )
        else:
            patch.setattr(replica.tables, "index", replica.tables.index + 100)
            node.farm.bus.close()

    with following(own_farm) as follower:
        follower.next()
        with pytest.MonkeyPatch.context() as patch:
            node.do(merge())
            follower.until(lambda news: "work" in news)
    with following(own_farm, f"since={follower.last}") as follower:
        assert job not in jobs(follower.next())  # it is a position of the unchanged tables
