"""Long uploads pass through any node to the manager without being kept in memory."""

import asyncio
import os
from collections.abc import AsyncIterator

import aiohttp
import pytest
from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p.api import forwarding
from flamenco_p2p.api.request_context import MAX_JSON_BYTES, context_of, iter_body, json_response
from tests.unit.api import several_nodes
from tests.unit.api.several_nodes import Election, Node, client, nodes

URL = f"/api/v3/shaman/files/{'0' * 64}/1"
LONG = os.urandom(3 * MAX_JSON_BYTES)


async def _read_all(request: web.Request) -> bytes:
    return b"".join([piece async for piece in iter_body(request)])


@pytest.fixture
async def two(election: Election, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[list[Node]]:
    """Two nodes, which read bodies of any size: Anna, the manager, and Bert."""
    monkeypatch.setattr(several_nodes, "read_body", _read_all)
    async with nodes(election, "anna", "bert") as two:
        election.elect(two[0])
        yield two


@pytest.fixture
async def election() -> Election:
    """An election without a manager so far."""
    return Election()


@pytest.fixture
async def session() -> AsyncIterator[aiohttp.ClientSession]:
    """An HTTP client."""
    async with client() as session:
        yield session


async def _in_pieces(data: bytes) -> AsyncIterator[bytes]:
    for start in range(0, len(data), 100_000):
        yield data[start : start + 100_000]


@pytest.mark.parametrize("with_length", [True, False], ids=["with its length", "without"])
async def test_a_long_upload_is_streamed_and_not_kept(
    two: list[Node], session: aiohttp.ClientSession, with_length: bool
) -> None:
    anna, bert = two
    kept: list[bytes | None] = []

    async def look(request: web.Request) -> web.StreamResponse:
        kept.append(context_of(request).body)
        return json_response({"by": "anna"})

    anna.handler = look
    headers = {"X-Shaman-Can-Defer-Upload": "True", "X-Shaman-Original-Filename": "a.png"}
    data = LONG if with_length else _in_pieces(LONG)
    async with session.post(bert.url + URL, data=data, headers=headers) as response:
        assert await response.json() == {"by": "anna"}
    (received,) = anna.requests
    assert received.body == LONG
    assert ("Content-Length" in received.headers) is with_length
    assert headers.items() <= received.headers.items()
    assert kept == [None]
    assert not bert.requests


def replace_manager(election: Election, *, to: Node) -> Handler:
    """Return a handler during which the manager changes, and which never answers."""

    async def change_manager(_: web.Request) -> web.StreamResponse:
        election.elect(to)
        await asyncio.Event().wait()
        raise AssertionError

    return change_manager


async def test_a_short_upload_is_resent_to_the_new_manager(
    two: list[Node], election: Election, session: aiohttp.ClientSession
) -> None:
    anna, bert = two
    anna.handler = replace_manager(election, to=bert)
    async with session.post(bert.url + URL, data=b"short") as response:
        assert await response.json() == {"by": "bert"}
    assert [received.body for received in (*anna.requests, *bert.requests)] == [b"short"] * 2
    assert bert.requests[0].resent


async def test_a_long_upload_fails_when_the_manager_changes(
    two: list[Node], election: Election, session: aiohttp.ClientSession
) -> None:
    anna, bert = two
    anna.handler = replace_manager(election, to=bert)
    async with session.post(bert.url + URL, data=LONG) as response:
        assert response.status == 503
        assert response.headers["Retry-After"] == "1"
    assert not bert.requests, "an incomplete file must not be stored"


async def test_uploads_without_a_manager_get_503_with_retry_after(
    two: list[Node],
    election: Election,
    session: aiohttp.ClientSession,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(forwarding, "MANAGER_WAIT_S", 0.05)
    election.elect(None)
    for path in (URL, "/api/v3/shaman/checkout/create"):
        async with session.post(two[1].url + path, data=LONG) as response:
            assert response.status == 503
            assert response.headers["Retry-After"] == "1"
