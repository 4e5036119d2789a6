"""The doctor's facts from other nodes, over real sockets."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from aiohttp import web
from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.cli.doctor import probe_peers, query_own_node
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.doctor import DoctorFacts
from flamenco_p2p.wire.farm_info import Cluster, ClusterNode, ManagerNode
from flamenco_p2p.wire.json import rfc3339
from tests.unit.loopback import served

pytestmark = pytest.mark.on_windows

LOOP = Interface("lo", "127.0.0.1", 8)
PORT = 8099
FACTS = DoctorFacts(all_interfaces=(LOOP,), farm_interfaces=(LOOP,), tcp_port=PORT)


def node(name: str, url: str, **known: Any) -> ClusterNode:
    return ClusterNode(
        id=format_id(name.encode() * 4), name=name, url=url, role="voter", online=True, applied=1,
        lag=0, version="1", **known,
    )  # fmt: skip


def farm(*nodes: ClusterNode) -> Cluster:
    manager = ManagerNode(id="anna", name="anna", url=nodes[0].url)
    return Cluster(
        farm="f", generation="g", term=1, manager=manager, nodes=nodes, notes=("Alas.",),
        now=rfc3339(clock.now_ms()),
    )  # fmt: skip


@asynccontextmanager
async def other_node(ahead_s: int, answer: Any) -> AsyncIterator[str]:
    """Serve a fake node whose clock is ahead; `answer`: whether it could connect back."""

    async def cluster(_: web.Request) -> web.Response:
        return web.json_response({"now": rfc3339(clock.now_ms() + ahead_s * 1000)})

    async def reach(request: web.Request) -> web.Response:
        assert request.query["port"] == str(PORT)
        return web.json_response(answer)

    app = web.Application()
    app.router.add_get("/api/p2p/v1/cluster", cluster)
    app.router.add_get("/api/p2p/v1/doctor/reach", reach)
    async with served(app) as url:
        yield url


async def test_another_node_reports_its_clock_and_whether_it_can_connect_back() -> None:
    answer = {"address": "127.0.0.1", "reached": False, "why": "no answer"}
    async with other_node(600, answer) as url:
        known = farm(node("anna", f"http://127.0.0.1:{PORT}/"), node("bert", url))
        found = await probe_peers(known, FACTS, {b"bert" * 4: "127.0.0.1"})
    assert found.own_node is not None
    own = found.own_node
    assert (own.name, own.manager_known, own.notes) == ("anna", True, ("Alas.",))
    (bert,) = found.other_nodes
    assert (bert.reached, bert.can_call_back, bert.call_back_error) == (True, False, "no answer")
    assert bert.multicast
    assert bert.clock_skew_s is not None
    assert 590 < bert.clock_skew_s < 610
    assert found.other_local_nodes == ("bert",)


async def test_a_node_that_does_not_answer_is_reported_as_unreachable(free_port: int) -> None:
    url = f"http://127.0.0.1:{free_port}"
    known = farm(node("anna", f"http://127.0.0.1:{PORT}/"), node("bert", url), node("cleo", ""))
    found = await probe_peers(known, FACTS, {})
    assert await query_own_node(url) is None
    bert, cleo = found.other_nodes
    assert (bert.reached, bert.can_call_back, bert.clock_skew_s) == (False, None, None)
    assert bert.unreachable_reason == "connection refused"
    assert cleo.unreachable_reason == "its address is not known"


async def test_a_strange_answer_leaves_unknown_whether_a_node_can_connect_back() -> None:
    async with other_node(0, {"strange": True}) as url:
        known = farm(node("anna", f"http://127.0.0.1:{PORT}/"), node("bert", url))
        (bert,) = (await probe_peers(known, replace(FACTS, farm_interfaces=()), {})).other_nodes
    assert bert.reached
    assert bert.can_call_back is None
