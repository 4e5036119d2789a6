"""The client with answers that a node of this version does not give. See also `test_client`."""

from collections.abc import AsyncIterator
from contextlib import aclosing
from dataclasses import dataclass, field

import msgspec
import pytest
from aiohttp import web

from flamenco_p2p import __version__, routes
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable, StrangeAnswer
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import OtherVersion
from flamenco_p2p.common.handshake import VERSION_HEADER
from tests.unit.loopback import served


@dataclass
class Server:
    """Returns `answers[method, path]`, and records the requests."""

    url: str = ""
    answers: dict[tuple[str, str], tuple[int, bytes]] = field(default_factory=dict)
    requests: list[tuple[str, str, bytes]] = field(default_factory=list)
    headers: dict[str, str] = field(default_factory=dict)
    states_version: bool = True

    async def handle(self, request: web.Request) -> web.StreamResponse:
        body = await request.read()
        self.requests.append((request.method, request.raw_path, body))
        self.headers = dict(request.headers)
        missing = (404, b'{"code": 404, "message": "There is no such thing."}')
        status, answer = self.answers.get((request.method, request.path), missing)
        headers = {VERSION_HEADER: __version__} if self.states_version else None
        return web.Response(status=status, body=answer or None, headers=headers)


@pytest.fixture
async def server() -> AsyncIterator[Server]:
    server = Server()
    app = web.Application()
    app.router.add_route("*", "/{tail:.*}", server.handle)
    async with served(app) as server.url:
        yield server


@pytest.fixture
async def farm(server: Server) -> AsyncIterator[FarmClient]:
    async with FarmClient(server.url) as client:
        yield client


JOB = {"id": "j", "name": "shot", "type": "echo-sleep-test", "status": "queued", "new": {}}


async def test_a_job_is_submitted_unchanged_with_its_idempotency_key(
    server: Server, farm: FarmClient
) -> None:
    server.answers["POST", "/api/v3/jobs"] = (200, msgspec.json.encode(JOB))
    reply = await farm.send(routes.SUBMIT_JOB, body=b'{"name": "shot"}', key="key-1")
    assert reply.record.id == "j"
    assert server.requests == [("POST", "/api/v3/jobs", b'{"name": "shot"}')]
    assert server.headers["Idempotency-Key"] == "key-1"
    assert server.headers["Content-Type"] == "application/json"


async def test_a_node_that_checks_no_versions_is_refused_by_the_client(
    server: Server, farm: FarmClient
) -> None:
    server.states_version = False
    server.answers["GET", "/api/v3/version"] = (200, b'{"git": "flamenco-p2p-0.5.0"}')
    server.answers["POST", routes.STOP_NODE.path] = (204, b"")
    with pytest.raises(OtherVersion, match=r"0\.5\.0, which is older than this command"):
        await farm.call(routes.GET_FARM_STATUS)
    with pytest.raises(OtherVersion):
        await anext(farm.events(["/jobs"]))
    await farm.call(routes.STOP_NODE)


async def test_flamencos_manager_is_asked_for_its_version_once_and_then_used(
    server: Server, farm: FarmClient
) -> None:
    server.states_version = False
    server.answers["GET", "/api/v3/version"] = (200, b'{"version": "3.9", "git": "a1b2c3d4"}')
    server.answers["GET", "/api/v3/status"] = (200, b'{"status": "idle"}')
    for _ in range(2):
        assert (await farm.call(routes.GET_FARM_STATUS)).status == "idle"
    assert [path for _, path, _ in server.requests].count("/api/v3/version") == 1


async def test_a_missing_log_is_none(server: Server, farm: FarmClient) -> None:
    for path in ("/api/v3/tasks/t/log", "/api/v3/tasks/t/logtail"):
        server.answers["GET", path] = (204, b"")
    assert await farm.call(routes.FETCH_TASK_LOG_INFO, "t") is None
    assert await farm.call(routes.FETCH_TASK_LOG_TAIL, "t") is None


async def test_a_log_is_read_completely(server: Server, farm: FarmClient) -> None:
    server.answers["GET", "/job-files/log"] = (200, b"x" * 300_000)
    async with aclosing(farm.download("/job-files/log")) as chunks:
        assert b"".join([chunk async for chunk in chunks]) == b"x" * 300_000


async def test_an_error_contains_the_farms_message(farm: FarmClient) -> None:
    with pytest.raises(FarmSaid, match="There is no such thing") as refusal:
        await farm.call(routes.FETCH_JOB, "j")
    assert refusal.value.answered == 404


async def test_an_error_without_a_message_gets_one(server: Server, farm: FarmClient) -> None:
    server.answers["GET", "/api/v3/jobs/j"] = (502, b"<html>")
    with pytest.raises(FarmSaid, match="status 502"):
        await farm.call(routes.FETCH_JOB, "j")


async def test_an_invalid_answer_is_a_different_error(server: Server, farm: FarmClient) -> None:
    server.answers["GET", "/api/v3/jobs/j"] = (200, b"<html>hello</html>")
    with pytest.raises(StrangeAnswer):
        await farm.call(routes.FETCH_JOB, "j")


async def test_an_unreachable_node_is_an_error_with_a_remedy(free_port: int) -> None:
    address = f"127.0.0.1:{free_port}"
    async with FarmClient(address) as farm:
        with pytest.raises(FarmUnreachable, match=address) as error:
            await farm.call(routes.GET_VERSION)
    assert error.value.remedy == "Start the node with `flamenco-p2p`."


async def test_events_arrive_with_their_names(server: Server, farm: FarmClient) -> None:
    stream = b"retry: 1000\n: hello\n\n" + b'event: /jobs\ndata: {"id": "j"}\n\n' * 2
    server.answers["GET", "/api/p2p/v1/events"] = (200, stream)
    async with aclosing(farm.events(["/jobs", "/workers"])) as events:
        assert [event async for event in events] == [("/jobs", {"id": "j"})] * 2
    assert server.requests[0][1] == "/api/p2p/v1/events?topics=%2Fjobs,%2Fworkers"


async def test_a_reply_keeps_what_another_version_has_sent(
    server: Server, farm: FarmClient
) -> None:
    server.answers["GET", "/api/v3/jobs/j"] = (200, msgspec.json.encode(JOB))
    server.answers["GET", "/api/v3/version"] = (200, b'{"version": "3.9"}')
    reply = await farm.send(routes.FETCH_JOB, "j")
    assert (reply.json, reply.record.name) == (JOB, "shot")
    assert (await farm.call(routes.GET_VERSION)).version == "3.9"


@pytest.mark.parametrize("is_own_first", [False, True])
async def test_a_changed_result_is_known_if_one_of_two_answers_is_the_managers(
    *, is_own_first: bool
) -> None:
    result = {"task_id": "task", "epoch": 1, "path": "0001.png", "sha": "", "size": 1, "url": ""}
    of_manager = result | {"home": True, "holders": [], "at": 0}
    answers = [of_manager, of_manager | {"changed": True}]

    async def handle(_: web.Request) -> web.Response:
        return web.json_response({"outputs": [answers.pop(-1 if is_own_first else 0)]})

    app = web.Application()
    app.router.add_get(routes.FETCH_JOB_OUTPUTS.path, handle)
    async with served(app) as url, FarmClient(url) as client:
        assert [one.changed async for one in client.made_files("job")] == [True]
