"""The project's own client against a real node."""

import re

import pytest
from msgspec import json

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import as_plain
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.wire.jobs import JobPriorityChange, JobStatusChange, JobTagChange
from flamenco_p2p.wire.workers import WorkerTag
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
                if reply.record is not None:  # `--json` prints records
                    assert as_plain(reply.record) == reply.json
                checked += 1
    assert checked > 40


async def test_a_script_controls_a_job(own_farm: Farm) -> None:
    async with FarmClient(own_farm.url) as client:
        job = (await client.send(routes.SUBMIT_JOB, body=own_farm.submission())).record.id
        tag = await client.call(routes.CREATE_TAG, body=WorkerTag(name="gpu"))
        assert await client.tags() == [{"id": tag.id, "name": "gpu"}]
        await client.call(routes.SET_JOB_PRIORITY, job, body=JobPriorityChange(priority=6))
        await client.call(routes.SET_JOB_TAG, job, body=JobTagChange(name="gpu"))
        details = await client.call(routes.FETCH_JOB_DETAILS, job)
        assert (details.priority, details.worker_tag) == (6, tag.id)
        await client.call(routes.SET_JOB_TAG, job, body=JobTagChange())
        assert not (await client.call(routes.FETCH_JOB, job, fresh=True)).worker_tag
        assert await client.jobs() == await client.jobs({"limit": 1})
        assert [as_plain(one) for one in await client.jobs()] == [own_farm.job(job)]
        cancel = JobStatusChange(status=JobStatus.CANCEL_REQUESTED, reason="a test")
        await client.call(routes.SET_JOB_STATUS, job, body=cancel)
        assert (await client.call(routes.FETCH_JOB, job)).status is JobStatus.CANCELED
        await client.call(routes.DELETE_JOB, job)
        assert all(one.delete_requested_at for one in await client.jobs())


async def test_a_script_reads_and_searches_the_log_of_a_task(own_farm: Farm) -> None:
    job, worker = own_farm.submit()["id"], own_farm.worker()
    task = worker.gets()["uuid"]
    worker.report(task, log="héllo\n", taskStatus="completed").says(204)
    async with FarmClient(own_farm.url) as client:
        (attempt,) = (await client.call(routes.FETCH_TASK_ATTEMPTS, task)).attempts
        assert "héllo" in await client.call(routes.FETCH_ATTEMPT_LOG, task, attempt.id)
        assert "héllo" in await client.call(routes.FETCH_TASK_LOG_TAIL, task)
        assert (await client.call(routes.FETCH_TASK_LOG_INFO, task)).job_id == job
        pages = client.pages(routes.SEARCH_JOB_LOGS, job, query={"text": "héllo"})
        assert [one.task_id async for page in pages for one in page.record.tasks] == [task]


async def test_a_script_reads_and_changes_the_farm(own_farm: Farm) -> None:
    async with FarmClient(own_farm.url) as client:
        await client.call(routes.CHANGE_SETTINGS, body={"manager_name": "Studio"})
        assert (await client.call(routes.GET_VERSION)).name == "Studio"
        await client.call(routes.CHANGE_SETTINGS, body={"manager_name": None})
        settings = (await client.call(routes.FETCH_SETTINGS)).settings
        assert "manager_name" in {one.key for one in settings if not one.is_set}
        with pytest.raises(FarmSaid, match="a b/c"):
            await client.call(routes.GET_JOB_TYPE, "a b/c")
