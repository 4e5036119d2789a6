"""Handlers for the farm's nodes, on a real socket."""

import asyncio
import json
from collections.abc import AsyncIterator
from types import SimpleNamespace
from typing import Any, cast
from unittest.mock import Mock

import aiohttp
import pytest
from aiohttp import web

from flamenco_p2p import routes
from flamenco_p2p.api.access import READ_ONLY_VISITORS, ReadOnlyVisitors
from flamenco_p2p.api.app import load_handler
from flamenco_p2p.api.middleware import error_middleware
from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.config import Config
from flamenco_p2p.farm.cluster import ClusterView, ForeignFarmView, NodeView, Unplugging
from flamenco_p2p.farm.ids import FarmId, JobId, NodeId, RequestId, format_id
from flamenco_p2p.farm.lock import Access
from flamenco_p2p.manager.workers.machines import Machines
from flamenco_p2p.rules.settings.farm_settings import FarmSettings
from flamenco_p2p.system.networks import Networks
from tests.unit.loopback import served

ANNA, BERT, WIM = NodeId(b"a" * 16), NodeId(b"b" * 16), NodeId(b"w" * 16)
WEST = FarmId(b"W" * 16)
VIEW = ClusterView(
    farm="Studio",
    farm_id=FarmId(b"S" * 16),
    generation=b"G" * 16,
    depth=1,
    term=7,
    manager=BERT,
    sealed=False,
    provisional=True,
    age_s=0.5,
    nodes=(
        NodeView(id=ANNA, name="anna", url="http://anna", role="voter", online=True, version="1"),
        NodeView(
            id=BERT, name="bert", url="http://127.0.0.1:40000", role="leader", online=True,
            relayed=True, public_url="http://192.168.7.3:8080",
            applied=9, lag=0, seen_s=0.1, why="its disk is slow",
        ),
    ),
    voters=(ANNA, BERT),
    strangers=(
        ForeignFarmView(
            farm=WEST, name="West", node=WIM, node_name="wim", url="http://192.168.7.9:8080",
            seen_s=3.0,
        ),
    ),
    notes=("cleo is missing.",),
)  # fmt: skip
TOKEN = "5" * 64


class JobControl:
    """Records the requested changes."""

    def __init__(self) -> None:
        self.requests: list[Any] = []

    async def accept_farm(self, farm: FarmId, name: str, request: RequestId) -> None:
        self.requests.append((farm, name))

    async def trust_networks(self, fingerprints: tuple[str, ...], request: RequestId) -> None:
        self.requests.append(fingerprints)


class Node:
    """A node with these handlers."""

    def __init__(self) -> None:
        self.job_control = JobControl()
        self.left = 0
        self.undelivered: dict[JobId, list[str]] = {}
        self.url = ""

    async def leave(self, _: object) -> None:
        self.left += 1

    async def results_that_need(self, node: NodeId, **_: bool) -> dict[JobId, list[str]]:
        assert node == ANNA
        return self.undelivered

    async def job(self, _: JobId) -> Any:
        return SimpleNamespace(spec=SimpleNamespace(name="shot"))

    async def call(
        self, method: str, path: str, body: Any = None, **headers: str
    ) -> tuple[int, Any]:
        async with (
            aiohttp.ClientSession() as session,
            session.request(method, self.url + path, json=body, headers=headers) as response,
        ):
            raw = await response.read()
            return response.status, json.loads(raw) if raw else None


@pytest.fixture
async def node() -> AsyncIterator[Node]:
    node = Node()
    app = web.Application(middlewares=[error_middleware])
    app[FARM] = cast(
        Farm,
        SimpleNamespace(
            cluster=SimpleNamespace(
                view=lambda: VIEW,
                is_member_address=lambda _: False,
            ),
            node_id=ANNA,
            applicant=SimpleNamespace(require_open=lambda *_: asyncio.sleep(0), is_removed=False),
            channels={},
            lock=SimpleNamespace(connector=SimpleNamespace(locked=False), access=Access()),
            manager=SimpleNamespace(
                job_control=node.job_control,
                settings=SimpleNamespace(has_provider=False, now=FarmSettings()),
                machines=Machines(Mock(reads=Mock(job=node.job), files=node, nodes=list)),
            ),
            token=TOKEN,
            config=Config(host="0.0.0.0"),  # noqa: S104 -- as nodes do by default
            departure=SimpleNamespace(leave_farm=node.leave),
            missing_nodes=SimpleNamespace(
                why_disconnected=str, absences=(), unplugging=Unplugging()
            ),
            firewall=SimpleNamespace(refresh=lambda: asyncio.sleep(0), look=lambda: None),
            removal=SimpleNamespace(is_asking=False),
            url=lambda: "http://127.0.0.1:8080",
            problems=lambda: ("The broker is away.",),
        ),
    )
    app[READ_ONLY_VISITORS] = ReadOnlyVisitors(app[FARM], Networks())
    app.router.add_get("/cluster", load_handler(routes.GET_CLUSTER.handler))
    app.router.add_post("/accept", load_handler(routes.ACCEPT_FARM.handler))
    app.router.add_post("/homes", load_handler(routes.ADD_TRUSTED_NETWORKS.handler))
    app.router.add_post("/leave", load_handler(routes.LEAVE_FARM.handler))
    app.router.add_get("/reach", load_handler(routes.CHECK_REACHABILITY.handler))
    async with served(app) as node.url:
        yield node


async def test_the_cluster_response_has_all_facts(node: Node) -> None:
    _, shown = await node.call("GET", "/cluster")
    assert shown["manager"] == {
        "id": format_id(BERT), "name": "bert", "url": "http://192.168.7.3:8080",
    }  # fmt: skip
    assert shown["voters"] == [format_id(ANNA), format_id(BERT)]
    assert shown["nodes"][0]["url"] == node.url + "/"
    assert shown["nodes"][1]["why"] == "its disk is slow"
    assert shown["strangers"][0]["farm"] == format_id(WEST)
    assert [one["relayed"] for one in shown["nodes"]] == [False, True]
    assert shown["provisional"]
    assert shown["notes"] == ["cleo is missing.", "The broker is away."]
    assert (shown["depth"], shown["term"], shown["generation"]) == (1, 7, format_id(b"G" * 16))
    assert shown["now"].endswith("Z")


async def test_another_farm_is_accepted_by_its_id(node: Node) -> None:
    assert await node.call("POST", "/accept", {"farm": format_id(WEST)}) == (204, None)
    other = {"farm": format_id(b"E" * 16), "name": "East"}
    assert await node.call("POST", "/accept", other) == (204, None)
    assert node.job_control.requests == [(WEST, "West"), (b"E" * 16, "East")]
    assert (await node.call("POST", "/accept", {"farm": "West"}))[0] == 400


async def test_networks_are_trusted_by_their_fingerprints(node: Node) -> None:
    assert await node.call("POST", "/homes", {"fingerprints": ["direct"]}) == (204, None)
    assert (await node.call("POST", "/homes", {"fingerprints": []}))[0] == 400
    assert node.job_control.requests == [("direct",)]


@pytest.mark.parametrize("authorization", ["", "Bearer ", f"Bearer {TOKEN}x", f"Basic {TOKEN}"])
async def test_leaving_the_farm_requires_the_token(node: Node, authorization: str) -> None:
    status, answer = await node.call("POST", "/leave", Authorization=authorization)
    assert (status, node.left) == (403, 0)
    assert "Only this machine's user" in answer["message"]


async def test_this_machines_user_can_make_a_node_leave(node: Node) -> None:
    assert await node.call("POST", "/leave", Authorization=f"Bearer {TOKEN}") == (204, None)
    assert node.left == 1


async def test_a_node_with_undelivered_results_leaves_only_if_told_to_lose_them(node: Node) -> None:
    node.undelivered = {JobId(b"j" * 16): ["0001.png", "0002.png"]}
    status, answer = await node.call("POST", "/leave", Authorization=f"Bearer {TOKEN}")
    assert (status, node.left) == (409, 0)
    assert "Results of “shot” are not delivered yet: 0001.png, 0002.png." in answer["message"]
    await node.call("POST", "/leave?lose_results=true", Authorization=f"Bearer {TOKEN}")
    assert node.left == 1


async def test_a_node_connects_back_to_the_caller(node: Node) -> None:
    port = node.url.rpartition(":")[2]
    reached = await node.call("GET", f"/reach?port={port}")
    assert reached == (200, {"address": "127.0.0.1", "reached": True, "why": ""})


async def test_a_node_connects_to_no_other_address(node: Node) -> None:
    assert (await node.call("GET", "/reach?port=80&host=192.168.7.1"))[0] == 403
    assert (await node.call("GET", "/reach?port=80&host=localhost"))[0] == 403


@pytest.mark.parametrize("port", ["", "0", "65536", "-1", "ssh", "²", "9" * 5000])
async def test_invalid_ports_are_refused(node: Node, port: str) -> None:
    assert (await node.call("GET", f"/reach?port={port}"))[0] == 400
