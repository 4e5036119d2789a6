"""Any node answers every request: routing, forwarding, and changes of the manager."""

import asyncio
import re
from collections.abc import AsyncIterator, Iterator
from typing import Any

import aiohttp
import pytest
import pytest_asyncio
from aiohttp import web

from flamenco_p2p import __version__
from flamenco_p2p.api import forwarding
from flamenco_p2p.api.request_context import FORWARDED, FORWARDED_FOR, requested_wait_s
from flamenco_p2p.common.errors import Conflict, NotManager, OtherVersion, TemporarilyUnavailable
from flamenco_p2p.common.handshake import CallerKind, read_caller
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.wire.route import Route, Routing
from tests.support.leftovers import leaving_nothing_behind
from tests.unit.api.several_nodes import Election, Node, client, nodes

pytestmark = pytest.mark.asyncio(loop_scope="module")

UUID = "01900000-0000-7000-8000-000000000000"
BY_ID = {operation.operation_id: operation for operation in ROUTES}
KEY = "Idempotency-Key"


def with_policies(*policies: Routing) -> pytest.MarkDecorator:
    """Run a test for each operation with one of these policies."""
    operations = [operation for operation in ROUTES if operation.routing in policies]
    return pytest.mark.parametrize("operation", operations, ids=lambda op: op.operation_id)


MANAGERS = (
    Routing.MANAGER_WRITE,
    Routing.WORKER_SIGN_ON,
    Routing.WORKER_POLL,
    Routing.WORKER_KEEP_ALIVE,
    Routing.WORKER_REPORT,
)


@pytest.fixture(scope="module")
def election() -> Election:
    """The election of the nodes that all tests share."""
    return Election()


@pytest.fixture(scope="module", autouse=True)
def nothing_left_behind() -> Iterator[None]:
    """Check once for all tests: the threads of their shared event loop start when needed."""
    with leaving_nothing_behind():
        yield


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def started(election: Election) -> AsyncIterator[list[Node]]:
    """Three nodes that run until the last test has ended."""
    async with nodes(election, "anna", "bert", "carl") as three:
        yield three


@pytest.fixture
def three(started: list[Node], election: Election) -> list[Node]:
    """Three nodes: Anna, the manager, Bert and Carl."""
    for node in started:
        node.reset()
    election.members = True
    election.elect(started[0])
    return started


@pytest_asyncio.fixture(loop_scope="module")
async def web_client() -> AsyncIterator[aiohttp.ClientSession]:
    """An HTTP client."""
    async with client() as session:
        yield session


@pytest.fixture
def short_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    """Requests wait only a moment for a manager."""
    monkeypatch.setattr(forwarding, "MANAGER_WAIT_S", 0.05)


class Call:
    """A request for one operation on one node."""

    def __init__(self, session: aiohttp.ClientSession, node: Node, operation: Route) -> None:
        self._session = session
        self._url = node.url + re.sub(r"\{\w+\}", UUID, operation.path)
        self._method = operation.method
        self._body = b"{}" if operation.body is not None else None

    async def __call__(self, **headers: str) -> tuple[int, Any, Any]:
        """Return status, headers and JSON (None if there is none)."""
        sent = {name.replace("_", "-"): value for name, value in headers.items()}
        if self._body is not None:
            sent["Content-Type"] = "application/json"
        async with self._session.request(
            self._method, self._url, data=self._body, headers=sent
        ) as response:
            body = await response.read()
            return response.status, response.headers, await response.json() if body else None


async def request_for(session: aiohttp.ClientSession, node: Node, name: str) -> Call:
    """Return a request by operation id."""
    return Call(session, node, BY_ID[name])


# --- routing


@with_policies(Routing.THIS_NODE, Routing.FRESH_REPLICA)
async def test_every_node_answers_reads_from_its_own_copy(
    three: list[Node], web_client: aiohttp.ClientSession, operation: Route
) -> None:
    _, bert, _ = three
    status, headers, body = await Call(web_client, bert, operation)()
    assert (status, body) == (200, {"by": "bert"})
    assert "Age" not in headers


@with_policies(Routing.MANAGER_READ, *MANAGERS)
async def test_requests_for_the_manager_are_forwarded_by_every_node(
    three: list[Node], web_client: aiohttp.ClientSession, operation: Route
) -> None:
    for node in three:
        status, _, body = await Call(web_client, node, operation)()
        assert (status, body) == (200, {"by": "anna"})


async def test_requests_for_logs_and_pictures_are_forwarded_to_the_manager(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    anna, bert, _ = three
    async with web_client.get(
        f"{bert.url}/job-files/a/b%20c.txt?x=1", headers={"Range": "bytes=2-"}
    ):
        assert anna.requests[0].operation == "jobFile"
        assert anna.requests[0].headers["Range"] == "bytes=2-"


async def test_a_forwarded_request_has_its_body_headers_and_client_address(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election
) -> None:
    anna, bert, _ = three
    call = await request_for(web_client, bert, "taskUpdate")
    await call(Authorization="Basic eA==", Prefer="wait=3", X_Forwarded_For="10.9.8.7")
    (received,) = anna.requests
    assert received.body == b"{}"
    assert received.headers["Authorization"] == "Basic eA=="
    assert received.headers["Content-Type"] == "application/json"
    assert received.headers["Prefer"] == "wait=3"
    assert received.headers[FORWARDED] == "62657274-2e2e-2e2e-2e2e-2e2e2e2e2e2e"
    assert received.address == "127.0.0.1"
    assert not received.resent


async def test_the_local_users_token_is_not_forwarded(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    anna, bert, _ = three
    await (await request_for(web_client, bert, "taskUpdate"))(Authorization="Bearer secret")
    (received,) = anna.requests
    assert "Authorization" not in received.headers


async def test_errors_of_the_manager_are_relayed_unchanged(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    anna, bert, _ = three

    async def refuse(_: web.Request) -> web.StreamResponse:
        raise Conflict("It is not yours.")

    anna.handler = refuse
    status, _, body = await (await request_for(web_client, bert, "taskUpdate"))()
    assert (status, body) == (409, {"code": 409, "message": "It is not yours."})


async def test_a_manager_that_has_been_updated_is_passed_over(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election
) -> None:
    anna, bert, carl = three

    async def refuse(_: web.Request) -> web.StreamResponse:
        election.elect(carl)
        raise OtherVersion("It is newer.")

    anna.handler = refuse
    status, _, body = await (await request_for(web_client, bert, "taskUpdate"))()
    assert (status, body) == (200, {"by": "carl"})
    assert read_caller(anna.requests[0].headers) == (CallerKind.NODE, __version__)


@pytest.mark.parametrize("size", [1 << 20, (256 << 10) + 1])
async def test_a_body_that_is_too_large_is_not_forwarded(
    three: list[Node], web_client: aiohttp.ClientSession, size: int
) -> None:
    anna, bert, _ = three
    url = f"{bert.url}/api/v3/jobs"
    async with web_client.post(url, data=bytes(size)) as response:
        assert response.status == 413
    assert not anna.requests


async def test_a_picture_may_be_large(three: list[Node], web_client: aiohttp.ClientSession) -> None:
    anna, bert, _ = three
    url = f"{bert.url}/api/v3/worker/task/{UUID}/output-produced"
    async with web_client.post(url, data=bytes(1 << 20)) as response:
        assert response.status == 200
    assert len(anna.requests[0].body) == 1 << 20


# --- request ids


async def test_a_forwarded_change_keeps_its_request_id(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    anna, bert, _ = three
    call = await request_for(web_client, bert, "setJobStatus")
    await call(Idempotency_Key=UUID)
    await call()
    await call()
    given, first, second = (received.request for received in anna.requests)
    assert given.hex() == UUID.replace("-", "")
    assert first != second
    assert anna.requests[1].headers[KEY].replace("-", "") == first.hex()


async def test_an_invalid_request_id_is_refused(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    call = await request_for(web_client, three[1], "setJobStatus")
    status, _, _ = await call(Idempotency_Key="twice")
    assert status == 400


async def test_a_forwarded_request_is_not_forwarded_again(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    _, bert, _ = three
    call = await request_for(web_client, bert, "setJobStatus")
    status, headers, _ = await call(**{FORWARDED: UUID})
    assert status == 421
    assert forwarding.NOT_MANAGER in headers
    assert not any(node.requests for node in three)


async def test_only_members_may_name_the_original_client(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election
) -> None:
    anna, _, _ = three
    call = await request_for(web_client, anna, "setJobStatus")
    says = {FORWARDED: UUID, FORWARDED_FOR: "10.9.8.7"}
    await call(**says)
    election.members = False
    await call(**says)
    assert [received.address for received in anna.requests] == ["10.9.8.7", "127.0.0.1"]


# --- changes of the manager


async def _vanish(request: web.Request) -> web.StreamResponse:
    assert request.transport is not None
    request.transport.abort()
    return web.Response()


async def _never(_: web.Request) -> web.StreamResponse:
    await asyncio.Event().wait()
    return web.Response()


async def _depose(_: web.Request) -> web.StreamResponse:
    raise NotManager


def failovers(*policies: Routing) -> Iterator[object]:
    """Yield each operation with one way to lose the manager, and each policy with all ways."""
    ends = [(0, _depose), (1, _depose), (1, _vanish), (1, _never)]
    for policy in policies:
        operations = [operation for operation in ROUTES if operation.routing is policy]
        for number in range(max(len(operations), len(ends))):
            operation, (door, end) = operations[number % len(operations)], ends[number % len(ends)]
            yield pytest.param(
                operation, door, end, id=f"{operation.operation_id}-{door}{end.__name__}"
            )


@pytest.mark.parametrize(
    ("operation", "door", "end"),
    [
        *failovers(
            Routing.MANAGER_WRITE,
            Routing.WORKER_SIGN_ON,
            Routing.WORKER_REPORT,
            Routing.WORKER_POLL,
        )
    ],
)
async def test_a_request_is_resent_when_its_manager_fails_or_is_replaced(
    three: list[Node],
    web_client: aiohttp.ClientSession,
    election: Election,
    operation: Route,
    door: int,
    end: Any,
) -> None:
    anna, _, carl = three
    anna.handler = end
    async with asyncio.TaskGroup() as group:
        answered = group.create_task(Call(web_client, three[door], operation)())
        await anna.got_request.wait()
        election.elect(carl)
        status, _, body = await answered
    assert (status, body) == (200, {"by": "carl"})
    (first,), (second,) = anna.requests, carl.requests
    assert first.body == second.body
    assert first.request == second.request or operation.method == "GET"
    assert (first.resent, second.resent) == (False, True)


async def test_a_request_is_resent_to_the_same_manager_when_it_recovers(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election
) -> None:
    anna, bert, _ = three
    anna.handler = _vanish
    async with asyncio.TaskGroup() as group:
        answered = group.create_task((await request_for(web_client, bert, "submitJob"))())
        await anna.got_request.wait()
        anna.handler = anna.answer_with_name
        while not answered.done():
            election.elect(anna)
            await asyncio.sleep(0)
        assert (await answered)[2] == {"by": "anna"}
    assert len({received.request for received in anna.requests}) == 1


async def test_a_new_manager_answers_the_requests_it_had_forwarded(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election
) -> None:
    anna, bert, _ = three
    anna.handler = _never
    async with asyncio.TaskGroup() as group:
        answered = group.create_task((await request_for(web_client, bert, "submitJob"))())
        await anna.got_request.wait()
        election.elect(bert)
        assert (await answered)[2] == {"by": "bert"}


async def test_a_change_of_manager_does_not_prolong_a_long_poll(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election
) -> None:
    anna, bert, _ = three
    left_s = []

    async def note(request: web.Request) -> web.StreamResponse:
        left_s.append(requested_wait_s(request))
        return web.Response(status=204)

    anna.handler, bert.handler = _never, note
    async with asyncio.TaskGroup() as group:
        call = await request_for(web_client, bert, "scheduleTask")
        answered = group.create_task(call(Prefer="wait=20"))
        await anna.got_request.wait()
        election.elect(bert)
        assert (await answered)[0] == 204
    assert left_s[0] < 20


async def test_a_forwarded_request_is_cancelled_when_its_client_disconnects(
    three: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = three
    monkeypatch.setattr(forwarding, "DISCONNECT_POLL_S", 0.01)
    given_up = asyncio.Event()

    async def wait(request: web.Request) -> web.StreamResponse:
        try:
            return await _never(request)
        finally:
            given_up.set()

    anna.handler = wait
    async with client() as session, asyncio.TaskGroup() as group:
        call = await request_for(session, bert, "scheduleTask")
        asking = group.create_task(call(Prefer="wait=30"))
        await anna.got_request.wait()
        asking.cancel()
    async with asyncio.timeout(60):
        await given_up.wait()


# --- without a manager


@with_policies(*MANAGERS)
async def test_requests_wait_for_a_new_manager(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election, operation: Route
) -> None:
    _, bert, carl = three
    election.elect(None)
    async with asyncio.TaskGroup() as group:
        answered = group.create_task(Call(web_client, bert, operation)(Prefer="wait=20"))
        await asyncio.sleep(0.01)  # any delay will do
        election.elect(carl)
        assert (await answered)[2] == {"by": "carl"}


@pytest.mark.usefixtures("short_wait")
@with_policies(Routing.MANAGER_WRITE)
async def test_people_are_told_to_try_again(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election, operation: Route
) -> None:
    election.elect(None)
    status, headers, body = await Call(web_client, three[1], operation)()
    assert (status, headers["Retry-After"]) == (503, "1")
    assert "choosing a new manager" in body["message"]


@pytest.mark.usefixtures("short_wait")
@with_policies(Routing.WORKER_REPORT)
async def test_worker_reports_without_a_manager_get_a_closed_connection(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election, operation: Route
) -> None:
    election.elect(None)
    with pytest.raises(aiohttp.ServerDisconnectedError):
        await Call(web_client, three[1], operation)()


@pytest.mark.usefixtures("short_wait")
@with_policies(Routing.WORKER_POLL)
async def test_workers_without_a_manager_get_no_task(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election, operation: Route
) -> None:
    election.elect(None)
    status, headers, _ = await Call(web_client, three[1], operation)()
    assert status == 204
    assert "Content-Type" not in headers


async def test_a_running_task_goes_on(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election
) -> None:
    election.elect(None)
    status, _, body = await (await request_for(web_client, three[1], "mayWorkerRun"))()
    assert (status, body["mayKeepRunning"]) == (200, True)


@pytest.mark.usefixtures("short_wait")
async def test_a_sign_on_waits_for_a_manager_without_a_limit(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election
) -> None:
    election.elect(None)
    async with asyncio.TaskGroup() as group:
        answered = group.create_task((await request_for(web_client, three[1], "signOn"))())
        status, _, _ = await (await request_for(web_client, three[1], "deleteJob"))()
        assert status == 503
        assert not answered.done()
        election.elect(three[2])
        assert (await answered)[2] == {"by": "carl"}


async def test_an_unavailable_manager_is_reported_as_the_operation_requires(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    anna, bert, _ = three

    async def full(_: web.Request) -> web.StreamResponse:
        raise TemporarilyUnavailable("The disk is full.")

    anna.handler = full
    status, headers, body = await (await request_for(web_client, bert, "submitJob"))()
    assert (status, headers["Retry-After"], body["message"]) == (503, "1", "The disk is full.")
    assert (await (await request_for(web_client, bert, "scheduleTask"))())[0] == 204
    assert (await (await request_for(web_client, bert, "mayWorkerRun"))())[2]["mayKeepRunning"]
    with pytest.raises(aiohttp.ServerDisconnectedError):
        await (await request_for(web_client, bert, "taskUpdate"))()


# --- reads


@with_policies(Routing.FRESH_REPLICA)
async def test_an_outdated_node_forwards_reads_to_the_manager(
    three: list[Node], web_client: aiohttp.ClientSession, operation: Route
) -> None:
    three[1].fresh = False
    assert (await Call(web_client, three[1], operation)())[2] == {"by": "anna"}


@pytest.mark.parametrize(("can_catch_up", "by"), [(True, "bert"), (False, "anna")])
async def test_a_node_that_lags_tries_to_catch_up_before_it_forwards_a_read(
    three: list[Node], web_client: aiohttp.ClientSession, can_catch_up: bool, by: str
) -> None:
    """Only the submitting node knows under which name a result was saved."""
    _, bert, _ = three
    bert.applied, bert.lag, bert.can_catch_up = 5, 2, can_catch_up
    _, _, body = await (await request_for(web_client, bert, "fetchJobOutputs"))()
    assert (body, bert.waited_for) == ({"by": by}, [7])


async def test_events_are_forwarded_only_by_a_node_that_gets_no_changes(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    _, bert, _ = three
    events = await request_for(web_client, bert, "events")
    bert.fresh = False
    assert (await events())[2] == {"by": "bert"}
    bert.applies_log = False
    assert (await events())[2] == {"by": "anna"}


@with_policies(Routing.FRESH_REPLICA, Routing.ANY_REPLICA, Routing.MANAGER_READ)
async def test_reads_without_a_manager_have_an_age(
    three: list[Node], web_client: aiohttp.ClientSession, election: Election, operation: Route
) -> None:
    election.elect(None)
    _, headers, body = await Call(web_client, three[1], operation)()
    assert (body, headers["Age"]) == ({"by": "bert"}, "7")


@pytest.mark.parametrize("end", [_vanish, _depose])
async def test_a_read_is_answered_locally_when_the_manager_fails(
    three: list[Node], web_client: aiohttp.ClientSession, end: Any
) -> None:
    anna, bert, _ = three
    bert.fresh, anna.handler = False, end
    _, headers, body = await (await request_for(web_client, bert, "fetchJobs"))()
    assert (body, headers["Age"]) == ({"by": "bert"}, "7")


async def test_a_change_is_answered_after_the_receiving_node_applied_it(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    anna, bert, _ = three
    anna.applied = 41
    _, headers, _ = await (await request_for(web_client, bert, "setJobStatus"))()
    assert bert.waited_for == [41]
    assert forwarding.APPLIED_INDEX not in headers
    await (await request_for(web_client, bert, "taskUpdate"))()
    assert bert.waited_for == [41]


@pytest.mark.parametrize(
    ("index", "applied", "by"), [(5, 5, "bert"), (5, 4, "anna"), (None, 5, "anna")]
)
async def test_a_read_with_no_cache_gets_the_latest_state(
    three: list[Node],
    web_client: aiohttp.ClientSession,
    index: int | None,
    applied: int,
    by: str,
) -> None:
    _, bert, _ = three
    bert.index, bert.applied = index, applied
    _, _, body = await (await request_for(web_client, bert, "fetchJobs"))(Cache_Control="no-cache")
    assert body == {"by": by}


async def test_a_browser_gets_its_event_stream_from_the_node_that_it_asks(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    """So the page shows what this machine says about itself; browsers always send "no-cache"."""
    _, bert, _ = three
    bert.index = None  # as on every node but the manager
    call = await request_for(web_client, bert, "followFarm")
    _, _, body = await call(Accept="text/event-stream", Cache_Control="no-cache")
    assert body == {"by": "bert"}


@pytest.mark.parametrize("name", ["fetchJobs", "whyJob"])
async def test_a_manager_without_a_read_index_does_not_claim_the_latest_state(
    three: list[Node], web_client: aiohttp.ClientSession, name: str
) -> None:
    anna, bert, _ = three
    anna.index = bert.index = None
    call = await request_for(web_client, bert, name)
    _, headers, body = await call(Cache_Control="no-cache")
    assert (body, headers["Age"]) == ({"by": "bert"}, "7")


@pytest.mark.parametrize(
    ("known", "applied", "by"),
    [
        (f"{b'farm'.hex()}-5", 5, "bert"),
        (f"{b'farm'.hex()}-5", 4, "anna"),
        ("another-5", 4, "bert"),
    ],
)
async def test_a_client_never_reads_older_state_than_it_knows(
    three: list[Node], web_client: aiohttp.ClientSession, known: str, applied: int, by: str
) -> None:
    _, bert, _ = three
    bert.applied = applied
    _, _, body = await (await request_for(web_client, bert, "fetchJobs"))(X_Farm_Known=known)
    assert body == {"by": by}


# --- long responses


async def test_a_long_response_is_streamed(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    anna, bert, _ = three
    bert.fresh = False
    more = asyncio.Event()

    async def two_pieces(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        await response.write(b"one")
        await more.wait()
        await response.write(b"two")
        return response

    anna.handler = two_pieces
    async with web_client.get(f"{bert.url}/api/v3/jobs") as response:
        assert await response.content.readany() == b"one"
        more.set()
        assert await response.content.read() == b"two"


async def test_a_forwarded_head_request_has_the_headers_of_get(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    bert = three[1]
    bert.fresh = False
    async with web_client.get(f"{bert.url}/api/v3/jobs") as whole:
        length = len(await whole.read())
    async with web_client.head(f"{bert.url}/api/v3/jobs") as head:
        assert (head.status, head.headers["Content-Length"]) == (200, str(length))
        assert head.headers["Content-Type"] == "application/json"


async def test_an_incomplete_response_breaks_the_connection(
    three: list[Node], web_client: aiohttp.ClientSession
) -> None:
    anna, bert, _ = three
    bert.fresh = False

    async def half(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        await response.write(b"one")
        return await _vanish(request)

    anna.handler = half
    with pytest.raises(aiohttp.ClientError):
        async with web_client.get(f"{bert.url}/api/v3/jobs") as response:
            await response.read()
