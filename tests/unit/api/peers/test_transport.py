"""The operations for other nodes: connections and snapshots."""

import asyncio
import os
from pathlib import Path

import aiohttp
import pytest

from flamenco_p2p import routes
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.wire.cluster.peer_protocol import INDEX_HEADER, NODE_HEADER, SHA256_HEADER
from tests.unit.api.peer_routes import GID, Shelf, connected
from tests.unit.cluster.connected_nodes import Node, node_id

CONTENT = os.urandom(700_000)
ASKED = {"gid": GID.hex(), "least": "40"}


@pytest.fixture
def shelf(tmp_path: Path) -> Shelf:
    """A snapshot of 700 kB at index 47."""
    return Shelf(tmp_path, CONTENT)


async def ask(
    url: str, node: Node, query: dict[str, str] = ASKED, **headers: str
) -> tuple[int, bytes, aiohttp.ClientResponse]:
    headers = {
        NODE_HEADER: format_id(node.id),
        **{k.replace("_", "-"): v for k, v in headers.items()},
    }
    async with (
        aiohttp.ClientSession() as session,
        session.get(url + routes.SERVE_SNAPSHOT.path, params=query, headers=headers) as response,
    ):
        return response.status, await response.read(), response


async def test_a_connected_node_gets_the_whole_snapshot(shelf: Shelf) -> None:
    async with connected(shelf) as (url, client, _):
        status, body, response = await ask(url, client)
    assert (status, body) == (200, CONTENT)
    assert response.headers[SHA256_HEADER] == shelf.snapshot.sha256
    assert response.headers[INDEX_HEADER] == "47"
    assert shelf.asked == [(GID, 40)]


async def test_a_node_that_has_a_part_gets_the_rest_of_the_same_snapshot_only(shelf: Shelf) -> None:
    tag = f'"{shelf.snapshot.sha256}"'
    async with connected(shelf) as (url, client, _):
        status, body, response = await ask(url, client, Range="bytes=500000-", If_Range=tag)
        assert (status, body) == (206, CONTENT[500_000:])
        assert response.headers["Content-Range"] == "bytes 500000-699999/700000"
        status, body, _response = await ask(url, client, Range="bytes=500000-", If_Range='"other"')
        assert (status, body) == (200, CONTENT)
        for beyond in ("bytes=700000-", "bytes=-5"):
            status, _body, _response = await ask(url, client, Range=beyond, If_Range=tag)
            assert status == 416


async def test_a_node_that_is_not_connected_gets_no_snapshot(shelf: Shelf) -> None:
    async with connected(shelf) as (url, client, _):
        client.id = node_id(9)
        status, body, _response = await ask(url, client)
    assert status == 403
    assert b"connected" in body
    assert not shelf.asked


@pytest.mark.parametrize(
    "query",
    [{}, {"gid": "xyz"}, {"gid": "00"}, {**ASKED, "least": "-1"}, {**ASKED, "least": "9" * 40}],
)
async def test_invalid_snapshot_requests_are_refused(shelf: Shelf, query: dict[str, str]) -> None:
    async with connected(shelf) as (url, client, _):
        status, _body, _response = await ask(url, client, query)
    assert status == 400


async def test_a_missing_snapshot_is_not_found(shelf: Shelf) -> None:
    async with connected(shelf) as (url, client, _):
        status, _body, _response = await ask(url, client, {**ASKED, "least": "48"})
    assert status == 404


async def test_a_third_download_at_once_gets_503(shelf: Shelf) -> None:
    async with connected(shelf) as (url, client, snapshots):
        async with snapshots.serve(GID, 0), snapshots.serve(GID, 0):
            status, _body, response = await ask(url, client)
            assert status == 503
            assert response.headers["Retry-After"]
        status, _body, response = await ask(url, client)
        assert status == 200


async def test_the_peer_address_accepts_only_websockets(shelf: Shelf) -> None:
    async with (
        connected(shelf) as (url, _, _),
        aiohttp.ClientSession() as session,
        session.get(url + routes.CONNECT_PEER.path) as response,
    ):
        assert response.status == 400
        assert "WebSocket" in (await response.json())["message"]


async def test_a_big_snapshot_does_not_hold_up_the_event_loop(tmp_path: Path) -> None:
    shelf = Shelf(tmp_path, bytes(8_000_000))
    async with connected(shelf) as (url, client, _):
        async with asyncio.TaskGroup() as group:
            asking = group.create_task(ask(url, client))
            seen = 0
            while not asking.done():
                seen += 1
                await asyncio.sleep(0)
        assert len(asking.result()[1]) == 8_000_000
        assert seen > 100
