"""One connection, also with a slow peer."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import aiohttp
import pytest

from flamenco_p2p import routes
from flamenco_p2p.cluster.network.connection import MAX_QUEUED_BYTES, Connection
from flamenco_p2p.farm.ids import FarmId
from flamenco_p2p.wire.cluster.peer_protocol import (
    FrameKind,
    Greeting,
    Heartbeat,
    decode_heartbeat,
    encode_greeting,
    encode_heartbeat,
    frame,
)
from tests.unit.cluster.connected_nodes import HOME, Node, node_id, up

pytestmark = pytest.mark.on_windows

SLOW = node_id(9)
BIG = bytes(256 * 1024)


@asynccontextmanager
async def slow_peer(node: Node) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
    """Connect with a node; the caller decides what is read."""
    greeting = Greeting(
        node=SLOW, name="slow", version="0.1.0", farm="home", farms=(FarmId(b"farm" * 4),)
    )
    async with (
        aiohttp.ClientSession() as session,
        session.ws_connect(
            f"ws://{HOME}:{node.port}{routes.CONNECT_PEER.path}", max_msg_size=2**21
        ) as websocket,
    ):
        await websocket.send_bytes(encode_greeting(greeting))
        await websocket.send_bytes(encode_heartbeat(Heartbeat(0.0)))
        await websocket.receive()
        await websocket.receive()
        await node.until(lambda: node.peers == [(SLOW, True)])
        yield websocket


def connection_of(node: Node) -> Connection:
    (connection,) = node.transport.peers.connections_to(SLOW)
    return connection


async def read_messages(websocket: aiohttp.ClientWebSocketResponse, last: bytes) -> list[bytes]:
    """Return the consensus messages up to the last one."""
    messages: list[bytes] = []
    while last not in messages[-1:]:
        data = (await websocket.receive()).data
        if data[0] == FrameKind.RAFT:
            messages.append(data[1:])
    return messages


async def test_only_droppable_messages_to_a_slow_peer_are_dropped() -> None:
    a = Node(1)
    async with up(a), slow_peer(a) as websocket:
        for number in range(200):
            a.transport.send(SLOW, BIG, droppable=True)
            a.transport.send(SLOW, b"vote %d" % number, droppable=False)
        messages = await read_messages(websocket, b"vote 199")
        assert messages.count(BIG) < 100
        assert [m for m in messages if m != BIG] == [b"vote %d" % n for n in range(200)]
        assert a.transport.connected() == {SLOW}


async def test_a_peer_that_reads_nothing_is_disconnected_at_the_queue_limit() -> None:
    a = Node(1)
    async with up(a), slow_peer(a):
        sent = 0
        while sent <= MAX_QUEUED_BYTES + 2 * len(BIG):
            a.transport.send(SLOW, BIG, droppable=False)
            sent += len(BIG)
        await a.disconnected()


async def test_the_round_trip_time_excludes_the_delay_at_the_peer() -> None:
    a = Node(1)
    async with up(a), slow_peer(a) as websocket:
        connection = connection_of(a)
        heartbeat = None
        while heartbeat is None:
            heartbeat = decode_heartbeat((await websocket.receive()).data[1:])
        held_s = connection.heard_s  # as long as the machine runs: far more than the measurement
        await websocket.send_bytes(encode_heartbeat(Heartbeat(0.0, heartbeat.sent_s, held_s)))
        await websocket.send_bytes(frame(FrameKind.EPHEMERAL, b"after it"))
        await a.until(lambda: a.ephemeral_states)
        peer = a.transport.peer(SLOW)
        assert peer is not None
        assert peer.rtt_s == 0.0


async def test_a_connected_peer_responds_to_a_heartbeat() -> None:
    a, b = Node(1), Node(2)
    async with up(a, b):
        a.knows(b)
        await a.linked(b)
        (connection,) = a.transport.peers.connections_to(b.id)
        assert await connection.responds(20)
        peer = a.transport.peer(b.id)
        assert peer is not None
        assert peer.rtt_s is not None


async def test_a_peer_that_reads_nothing_does_not_respond() -> None:
    a = Node(1)
    async with up(a), slow_peer(a):
        connection = connection_of(a)
        assert not await connection.responds(0.05)
        connection.abort()
        await a.disconnected()
        assert not await connection.responds(20)
