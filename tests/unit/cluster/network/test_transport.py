"""Connections between nodes, over real sockets."""

import asyncio
import os

import aiohttp
import pytest
from aiohttp import WSMsgType
from msgspec import structs

import flamenco_p2p.cluster.network.transport as transport_module
from flamenco_p2p import routes
from flamenco_p2p.cluster.network.dialler import DialTargets
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.ids import FarmId
from flamenco_p2p.wire.cluster.peer_protocol import (
    MAX_FRAME_BYTES,
    PROTOCOL,
    CloseCode,
    Greeting,
    Heartbeat,
    StateHash,
    decode_greeting,
    encode_greeting,
    encode_heartbeat,
)
from tests.unit.cluster.connected_nodes import HOME, Node, free_port, node_id, up


async def test_one_address_is_enough_to_send_in_both_directions() -> None:
    a, b = Node(1), Node(2)
    async with up(a, b):
        a.knows(b)
        await a.linked(b)
        await b.linked(a)
        a.transport.send(b.id, b"a vote", droppable=False)
        b.transport.broadcast_ephemeral_state(b"a percentage")
        b.transport.send_hash(a.id, StateHash(7, b"hash"))
        await a.until(lambda: a.state_hashes == [(b.id, StateHash(7, b"hash"))])
        await b.until(lambda: b.raft == [(a.id, b"a vote")])
        await a.until(lambda: a.ephemeral_states == [(b.id, b"a percentage")])
        peer = a.transport.peer(b.id)
        assert peer is not None
        assert (peer.name, peer.url, peer.address.host) == (b.name, f"http://{HOME}:{b.port}", HOME)
        peer_at_b = b.transport.peer(a.id)
        assert peer_at_b is not None
        assert peer_at_b.url == f"http://{HOME}:{a.port}"


async def test_frames_of_one_sender_arrive_in_order() -> None:
    a, b = Node(1), Node(2)
    async with up(a, b):
        a.knows(b)
        await a.linked(b)
        for number in range(2000):
            a.transport.send(b.id, number.to_bytes(2, "big"), droppable=True)
        await b.until(lambda: len(b.raft) == 2000)
        assert [int.from_bytes(data, "big") for _, data in b.raft] == list(range(2000))


async def test_nodes_that_dial_each_other_keep_one_connection() -> None:
    a, b = Node(1), Node(2)
    async with up(a, b):
        a.knows(b)
        b.knows(a)
        await a.linked(b)
        await b.linked(a)
        while not (_dialled_by_first(a, b) == _dialled_by_first(b, a) == [True]):
            seen = len(b.raft)
            a.transport.send(b.id, b"x", droppable=True)
            b.transport.send(a.id, b"y", droppable=True)
            await b.until(lambda: len(b.raft) > seen)  # noqa: B023 -- awaited here
        assert a.peers == [(b.id, True)]
        assert b.peers == [(a.id, True)]


def _dialled_by_first(a: Node, b: Node) -> list[bool]:
    """Return for each connection that `a` has with `b` whether node 1 dialled it."""
    return [
        websocket.dialled == (a.id == node_id(1))
        for websocket in a.transport.peers.connections_to(b.id)
    ]


async def test_all_nodes_find_each_other_by_gossip() -> None:
    nodes = [Node(number) for number in range(1, 9)]
    async with up(*nodes):
        for one in nodes[1:]:
            one.transport.connect_to(HOME, nodes[0].port)
        for one in nodes:
            await one.linked(*(other for other in nodes if other is not one))


async def test_nodes_find_each_other_through_a_third_one_that_knew_them_before(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """One returns while another joins, so that the greetings name neither of them."""
    monkeypatch.setattr(DialTargets, "gossip_sample", lambda *_: ())
    monkeypatch.setattr(transport_module, "CHECK_INTERVAL_S", 0.05)
    first, returning, new = Node(1), Node(2), Node(3)
    async with up(first):
        async with up(returning):
            returning.knows(first)
            await first.linked(returning)
            await asyncio.sleep(0.3)  # by now, the first node has told all that it knows
        await first.disconnected()
        async with up(new):
            new.knows(first)
            await first.linked(new)
            await asyncio.sleep(0.3)
            port, returning = returning.port, Node(2)
            returning.port = port
            async with up(returning):
                returning.knows(first)
                await new.linked(first, returning)


async def test_a_configured_address_may_be_a_host_name_of_a_node_that_starts_later() -> None:
    a, b = Node(1), Node(2)
    b.port = free_port()
    async with up(a):
        a.transport.connect_to("localhost", b.port)
        a.transport.connect_to("no-such-machine.invalid", b.port)
        a.transport.connect_to("x" * 300, b.port)
        async with up(b):
            await a.linked(b)
        await a.disconnected()


async def test_a_restarted_peer_is_connected_again() -> None:
    a, b = Node(1), Node(2)
    async with up(a):
        async with up(b):
            a.knows(b)
            await a.linked(b)
        await a.until(lambda: a.peers == [(b.id, True), (b.id, False)])
        restarted = Node(2)
        restarted.port = b.port
        a.transport.set_urgent(urgent=True)
        async with up(restarted):
            await a.linked(restarted)
            assert not restarted.duplicate_ids


async def test_a_refused_connection_is_reported_for_reached_nodes_only() -> None:
    a, b = Node(1), Node(2)
    async with up(a):
        a.transport.add_address(node_id(3), HOME, free_port())  # never reached: not reported
        async with up(b):
            a.knows(b)
            await a.linked(b)
        await a.until(lambda: a.refused)
        assert set(a.refused) == {b.id}


async def test_nodes_of_different_farms_reject_and_report_each_other() -> None:
    a, b = Node(1), Node(2, farm=FarmId(b"them" * 4))
    async with up(a, b):
        a.knows(b)
        await a.until(lambda: a.foreign_nodes)
        await b.until(lambda: b.foreign_nodes)
        assert a.foreign_nodes == [(b.name, f"http://{HOME}:{b.port}")]
        assert b.foreign_nodes == [(a.name, f"http://{HOME}:{a.port}")]
        assert not a.peers
        assert not b.peers
        assert a.greeted_nodes == [(b.id, HOME)]


async def test_only_nodes_of_the_farm_learn_of_other_machines_and_network_cards() -> None:
    class Curious(Node):
        def greeting(self) -> Greeting:
            return structs.replace(super().greeting(), cards=cards, addresses=("10.0.0.1",))

        def rejection_reason(self, greeting: Greeting, remote: str) -> str | None:
            heard.setdefault(self.id, []).append(greeting)
            return super().rejection_reason(greeting, remote)

    cards, heard, later = (NetworkCard("02:00:00:00:00:01", "10.0.0.0/24"),), {}, []
    a, b = Curious(1), Curious(2)
    dialling, dialled = (Curious(number, farm=FarmId(b"them" * 4)) for number in (3, 4))
    b.on_greeting = later.append
    async with up(a, b, dialling, dialled):
        a.knows(b)
        await a.linked(b)
        a.transport.send(b.id, b"after the greeting", droppable=False)
        await b.until(lambda: b.raft)
        dialling.knows(a)
        a.knows(dialled)
        await dialling.until(lambda: dialling.foreign_nodes)
        await dialled.until(lambda: dialled.foreign_nodes)
    for greeting in heard[dialling.id] + heard[dialled.id]:
        assert greeting.gossip == greeting.cards == greeting.addresses == ()
    assert heard[a.id][0].cards == later[0].cards == cards


async def test_rejected_nodes_connect_on_retry_once_they_share_a_farm() -> None:
    a, b = Node(1), Node(2, farm=FarmId(b"them" * 4))
    async with up(a, b):
        a.knows(b)
        await a.until(lambda: a.foreign_nodes)
        await b.until(lambda: b.foreign_nodes)
        b.farm = a.farm
        a.transport.retry_rejected()
        await a.linked(b)


async def test_a_rejection_by_one_side_prevents_the_connection() -> None:
    class Welcoming(Node):
        def rejection_reason(self, greeting: Greeting, remote: str) -> str | None:
            return None

    a, b = Welcoming(1), Node(2, farm=FarmId(b"them" * 4))
    async with up(a, b):
        a.knows(b)
        await a.until(lambda: a.foreign_nodes)
        await b.until(lambda: b.foreign_nodes)
        assert not a.peers
        assert not b.peers


async def test_of_two_nodes_with_one_id_the_younger_is_notified() -> None:
    old, young = Node(1), Node(1)
    old.transport.admission._started_s -= 5
    async with up(old, young):
        young.knows(old)
        await young.until(lambda: young.duplicate_ids == [young.id])
        assert not old.duplicate_ids
        assert not old.transport.connected()


async def test_a_third_node_notifies_the_younger_of_two_nodes_with_one_id() -> None:
    old, young, third = Node(1), Node(1), Node(2)
    old.transport.admission._started_s -= 5
    async with up(third, old, young):
        third.knows(young)
        await third.linked(young)
        old.knows(third)
        await young.until(lambda: young.duplicate_ids)
        await old.linked(third)
        assert third.transport.peer(old.id) is not None
        assert not old.duplicate_ids


async def test_a_node_does_not_connect_with_itself() -> None:
    a, b = Node(1), Node(2)
    async with up(a, b):
        a.knows(a)
        a.transport.connect_to(HOME, a.port)
        a.knows(b)
        await a.linked(b)
        assert a.transport.connected() == {b.id}
        assert not a.duplicate_ids


async def test_a_connection_lasts_while_one_side_wants_it() -> None:
    a, b, c = Node(1), Node(2), Node(3)
    async with up(a, b, c):
        a.knows(b)
        a.knows(c)
        await a.linked(b, c)
        a.transport.set_wanted_peers(frozenset())
        b.transport.set_wanted_peers(frozenset())
        await a.until(lambda: a.transport.connected() == {c.id})
        a.transport.set_wanted_peers(frozenset({b.id}))
        await a.linked(b)


async def test_a_broadcast_reaches_all_peers() -> None:
    a, b, c = Node(1), Node(2), Node(3)
    async with up(a, b, c):
        a.knows(b)
        a.knows(c)
        await a.linked(b, c)
        a.transport.broadcast(b"here")
        a.transport.broadcast_ephemeral_state(b"all")
        await b.until(lambda: b.ephemeral_states == [(a.id, b"all")])
        await c.until(lambda: c.ephemeral_states == [(a.id, b"all")])
        assert (b.raft, c.raft) == ([(a.id, b"here")], [(a.id, b"here")])


async def test_only_connected_nodes_are_peers() -> None:
    a, b = Node(1), Node(2)
    async with up(a, b):
        assert not a.transport.is_peer(b.id, HOME)
        a.knows(b)
        await a.linked(b)
        assert a.transport.is_peer(b.id, HOME)
        assert a.transport.is_peer(b.id, "::ffff:127.0.0.1")
        assert not a.transport.is_peer(b.id, "192.0.2.7")
        assert not a.transport.is_peer(b.id, "nonsense")
        assert not a.transport.is_peer(node_id(9), HOME)


async def test_a_silent_connection_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transport_module, "PEER_TIMEOUT_S", 0.5)
    a = Node(1)
    async with up(a), aiohttp.ClientSession() as session, _connect(session, a) as websocket:
        await websocket.send_bytes(encode_greeting(_greeting()))
        assert decode_greeting((await websocket.receive()).data) is not None
        await websocket.send_bytes(encode_heartbeat(Heartbeat(0.0)))
        await a.until(lambda: a.peers == [(node_id(9), True)])
        await a.until(lambda: a.peers == [(node_id(9), True), (node_id(9), False)])


@pytest.mark.parametrize(
    "nonsense",
    [b"", b"\x04", os.urandom(100), b"\x04" + os.urandom(5000), bytes(MAX_FRAME_BYTES + 1)],
    ids=["empty", "kind only", "random", "random greeting", "huge"],
)
async def test_an_invalid_greeting_closes_the_connection(nonsense: bytes) -> None:
    a = Node(1)
    async with up(a), aiohttp.ClientSession() as session, _connect(session, a) as websocket:
        await websocket.send_bytes(nonsense)
        reply = await websocket.receive()
        assert reply.type in (WSMsgType.CLOSE, WSMsgType.CLOSED, WSMsgType.ERROR)
        assert not a.peers


async def test_invalid_frames_from_a_peer_are_ignored() -> None:
    a = Node(1)
    async with up(a), aiohttp.ClientSession() as session, _connect(session, a) as websocket:
        await websocket.send_bytes(encode_greeting(_greeting()))
        await websocket.send_bytes(encode_heartbeat(Heartbeat(0.0)))
        await a.until(lambda: a.peers == [(node_id(9), True)])
        for kind in range(256):
            if kind != 1:
                await websocket.send_bytes(bytes((kind,)) + os.urandom(kind))
        await websocket.send_bytes(b"")
        await websocket.send_bytes(b"\x01still here")
        await a.until(lambda: a.ephemeral_states == [(node_id(9), b"still here")])
        await websocket.send_bytes(bytes(MAX_FRAME_BYTES + 1))
        await a.disconnected()


async def test_a_node_of_an_incompatible_version_gets_the_reason() -> None:
    a = Node(1)
    async with up(a), aiohttp.ClientSession() as session, _connect(session, a) as websocket:
        await websocket.send_bytes(encode_greeting(_greeting(protocol=1)))
        assert decode_greeting((await websocket.receive()).data) is not None
        reply = await websocket.receive()
        assert reply.type is WSMsgType.CLOSE
        assert reply.data == CloseCode.INCOMPATIBLE_VERSION
        assert reply.extra is not None
        assert reply.extra.endswith("update the older one.")
        await a.until(lambda: a.incompatible_nodes)
        assert [name for name, _ in a.incompatible_nodes] == ["somebody"]


async def test_servers_that_are_no_nodes_are_ignored() -> None:
    a, b = Node(1), Node(2)
    async with up(a, b):
        server = await asyncio.start_server(_send_random_bytes, HOME, 0)
        async with server:
            a.transport.connect_to(HOME, server.sockets[0].getsockname()[1])
            a.knows(b)
            await a.linked(b)


async def _send_random_bytes(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await reader.readline()
    writer.write(os.urandom(2000))
    writer.close()


def _greeting(*, protocol: int = PROTOCOL) -> Greeting:
    return Greeting(
        node=node_id(9),
        name="somebody",
        version="0.1.0",
        farm="home",
        farms=(FarmId(b"farm" * 4),),
        boot=b"boot",
        protocol=protocol,
    )


def _connect(
    session: aiohttp.ClientSession, node: Node
) -> aiohttp.client._BaseRequestContextManager[aiohttp.ClientWebSocketResponse]:
    return session.ws_connect(
        f"ws://{HOME}:{node.port}{routes.CONNECT_PEER.path}", max_msg_size=MAX_FRAME_BYTES
    )
