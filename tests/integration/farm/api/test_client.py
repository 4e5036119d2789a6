"""The project's own client against a real node."""

import re

import pytest
from msgspec import json

from flamenco_p2p import routes
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.wire.jobs import JobPriorityChange
from tests.integration.farm.api.requests import Farm


async def test_answers_are_exactly_what_their_routes_declare(own_farm: Farm) -> None:
    job, worker = own_farm.submit()["id"], own_farm.worker()
    ids = {"job_id": job, "task_id": worker.does(), "worker_id": worker.id}
    need_more = {routes.CHECK_REACHABILITY, routes.FETCH_PICTURES, routes.FETCH_AUTOSTART}
    checked = 0
    async with FarmClient(own_farm.url) as client:
        for route in {one for one in routes.ROUTES if one.method == "GET" and not one.only}:
            names, wanted = re.findall(r"\{(\w+)\}", route.path), route.answers.get(200)
            if isinstance(wanted, type) and {*names} <= {*ids} and route not in need_more:
                reply = await client.send(route, *map(ids.get, names), query={"text": "a"})
                assert reply.record == json.decode(reply.answer.body or "null", type=wanted | None)
                checked += 1
    assert checked > 40


async def test_a_script_controls_a_job(own_farm: Farm) -> None:
    async with FarmClient(own_farm.url) as client:
        job = (await client.submit_job(own_farm.submission())).id
        await client.call(routes.SET_JOB_PRIORITY, job, body=JobPriorityChange(priority=6))
        assert (await client.job(job)).priority == 6
        await client.set_job_priority(job, 7)
        await client.set_job_tag(job, tag := (await client.create_tag("gpu", ""))["id"])
        details = await client.job_details(job)
        assert (details["priority"], details["worker_tag"]) == (7, tag)
        await client.set_job_tag(job, None)
        assert "worker_tag" not in await client.job_now(job)
        assert await client.jobs() == await client.jobs({"limit": 1}) == [own_farm.job(job)]
        assert await client.job_counts() == {"queued": 1}
        assert (await client.why_job(job))["reasons"]
        await client.clear_job_blocklist(job, [{"worker_id": job, "task_type": "misc"}])
        assert await client.job_blocklist(job) == (await client.job_errors(job))["errors"] == []
        await client.set_job_status(job, "cancel-requested", "a test")
        assert (await client.call(routes.FETCH_JOB, job)).status is JobStatus.CANCELED
        await client.delete_job(job)
        assert all("delete_requested_at" in one for one in await client.jobs())


async def test_a_script_follows_a_task_and_its_worker(own_farm: Farm) -> None:
    job, worker = own_farm.submit()["id"], own_farm.worker()
    task = worker.gets()["uuid"]
    worker.report(task, log="héllo\n", taskStatus="completed").says(204)
    async with FarmClient(own_farm.url) as client:
        assert await client.job_tasks(job) == own_farm.tasks(job)
        (attempt,) = await client.task_attempts(task)
        assert "héllo" in await client.attempt_log(task, attempt["id"])
        assert "héllo" in await client.task_log_tail(task)
        assert (await client.task_log(task)).job_id == job
        assert [one["task_id"] async for one in client.said_in_logs(job, "héllo")] == [task]
        await client.set_task_status(task, "queued", "a test")
        assert (
            (await client.task(task))["status"]
            == (await client.why_task(task))["status"]
            == "queued"
        )
        await client.request_worker_status(worker.id, "asleep", lazy=True)
        for shown in (*await client.workers(), await client.worker(worker.id)):
            assert shown["status_change"] == {"status": "asleep", "is_lazy": True}


async def test_a_script_reads_and_changes_the_farm(own_farm: Farm) -> None:
    async with FarmClient(own_farm.url) as client:
        await client.change_settings({"manager_name": "Studio"})
        assert (await client.version()).name == "Studio"
        await client.change_settings({"manager_name": None})
        assert "manager_name" in {
            one["key"] for one in await client.settings() if not one["is_set"]
        }
        assert "blender" in {one["name"] for one in await client.variables()}
        assert await client.farm_status() in ("starting", "inoperative")
        assert len((await client.cluster())["nodes"]) == 1
        assert await client.job_type("echo-sleep-test") in await client.job_types()
        with pytest.raises(FarmSaid, match="a b/c"):
            await client.job_type("a b/c")
