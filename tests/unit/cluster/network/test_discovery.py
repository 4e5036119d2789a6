"""Discovery by mDNS and broadcast; all traffic stays on the loopback interface."""

import asyncio
import logging
import os
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest

from flamenco_p2p import clock
from flamenco_p2p.cluster.network import discovery as mdns
from flamenco_p2p.cluster.network.discovery import BroadcastDiscovery, Discovery, MdnsDiscovery
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.system import networks
from flamenco_p2p.wire.cluster.announcements import Announcement, DiscoveredNode, to_datagram

LO = Interface("lo", "127.0.0.1", 8)
TIMEOUT_S = 60.0


class Listener:
    """Records discovered nodes."""

    def __init__(self) -> None:
        self.nodes: list[DiscoveredNode] = []
        self._changed = asyncio.Event()

    def __call__(self, node: DiscoveredNode) -> None:
        self.nodes.append(node)
        self._changed.set()

    async def wait_for(self, condition: Callable[[DiscoveredNode], bool]) -> DiscoveredNode:
        """Wait for a discovered node that meets a condition; earlier ones count."""
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                self._changed.clear()
                for node in self.nodes:
                    if condition(node):
                        return node
                await self._changed.wait()


def announcement(name: str, port: int = 8080) -> Announcement:
    return Announcement(
        node=NodeId(os.urandom(16)),
        life=os.urandom(8),
        name=name,
        farm="Studio",
        version="1",
        port=port,
    )


@asynccontextmanager
async def running(discovery: MdnsDiscovery | BroadcastDiscovery | Discovery) -> AsyncIterator[None]:
    async with asyncio.TaskGroup() as group:
        task = group.create_task(discovery.run())
        yield
        task.cancel()


async def test_two_nodes_find_each_other_by_mdns() -> None:
    anna, bert = announcement("anna", 8081), announcement("bert", 8082)
    found_by_anna, found_by_bert = Listener(), Listener()
    first, second = MdnsDiscovery(found_by_anna), MdnsDiscovery(found_by_bert)
    first.announce(anna, (LO,))
    second.announce(bert, (LO,))
    async with running(first), running(second):
        found = await found_by_anna.wait_for(lambda s: s.node == bert.node)
        await found_by_bert.wait_for(lambda s: s.node == anna.node)
        assert (found.name, found.farm, found.host, found.port, found.by) == (
            "bert", "Studio", "127.0.0.1", 8082, "mdns",
        )  # fmt: skip
        assert found.life == bert.life
        assert not any(s.life == anna.life for s in found_by_anna.nodes)


async def test_a_changed_announcement_is_received_by_mdns() -> None:
    anna, bert = announcement("anna"), announcement("bert")
    found_by_anna, found_by_bert = Listener(), Listener()
    first, second = MdnsDiscovery(found_by_anna), MdnsDiscovery(found_by_bert)
    first.announce(anna, (LO,))
    second.announce(bert, (LO,))
    async with running(first), running(second):
        await found_by_anna.wait_for(lambda s: s.node == bert.node)
        second.announce(
            Announcement(
                node=bert.node, life=bert.life, name="berta", farm="", version="1", port=8082
            ),
            (LO,),
        )
        await found_by_anna.wait_for(lambda s: s.node == bert.node and s.name == "berta")


async def test_a_missing_network_is_logged_once_and_retried(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(mdns, "MDNS_RETRY_S", 0.0)
    tries = 0
    tried_often = asyncio.Event()

    def no_network(**_: object) -> None:
        nonlocal tries
        tries += 1
        if tries == 3:
            tried_often.set()
        raise OSError(19, "No such device")

    monkeypatch.setattr(mdns, "AsyncZeroconf", no_network)
    discovery = MdnsDiscovery(Listener())
    discovery.announce(announcement("anna"), (LO,))
    with caplog.at_level(logging.WARNING):
        async with running(discovery):
            await asyncio.wait_for(tried_often.wait(), TIMEOUT_S)
    assert [record.message for record in caplog.records if "mDNS" in record.message] == [
        "mDNS does not work: [Errno 19] No such device; retrying."
    ]


async def test_nodes_on_one_machine_share_the_port_and_all_receive_broadcasts(
    free_port: int,
) -> None:
    announcements = [announcement(name) for name in ("anna", "bert", "cora")]
    listeners = [Listener() for _ in announcements]
    discoveries = [BroadcastDiscovery(listener, free_port) for listener in listeners]
    for discovery, other in zip(discoveries, announcements, strict=True):
        discovery.announce(other, (LO,))
    async with running(discoveries[0]), running(discoveries[1]), running(discoveries[2]):
        for listener, own_announcement in zip(listeners, announcements, strict=True):
            for other in announcements:
                if other is not own_announcement:
                    found = await listener.wait_for(lambda s, other=other: s.node == other.node)  # type: ignore[misc]
                    assert found.port == other.port
                    assert found.by == "broadcast"
            assert not any(s.life == own_announcement.life for s in listener.nodes)


async def test_a_new_node_is_answered_at_once(free_port: int) -> None:
    anna, newcomer = announcement("anna"), announcement("newcomer")
    found_by_anna = Listener()
    discovery = BroadcastDiscovery(found_by_anna, free_port)
    discovery.announce(anna, (LO,))
    loop = asyncio.get_running_loop()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.setblocking(False)
        sender.bind(("127.0.0.1", 0))
        async with running(discovery):
            await _wait_until_bound(free_port)
            await loop.sock_sendto(
                sender, to_datagram(newcomer, asks=True), ("127.0.0.1", free_port)
            )
            async with asyncio.timeout(TIMEOUT_S):
                answer = await loop.sock_recv(sender, 2000)
        assert answer == to_datagram(anna, asks=False)
        assert found_by_anna.nodes[-1].node == newcomer.node


async def test_a_node_with_the_same_id_is_distinguished_from_the_own_echo(free_port: int) -> None:
    anna = announcement("anna")
    twin = Announcement(
        node=anna.node, life=b"anothers", name="anna", farm="Studio", version="1", port=8080
    )
    found_by_anna = Listener()
    first, second = (
        BroadcastDiscovery(found_by_anna, free_port),
        BroadcastDiscovery(Listener(), free_port),
    )
    first.announce(anna, (LO,))
    second.announce(twin, (LO,))
    async with running(first), running(second):
        found = await found_by_anna.wait_for(lambda s: s.node == anna.node)
    assert found.life == twin.life


async def test_the_rate_of_datagrams_is_limited(
    free_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clock, "steady_s", lambda: 7.0)  # all within one second
    found_by_anna = Listener()
    discovery = BroadcastDiscovery(found_by_anna, free_port)
    discovery.announce(announcement("anna"), (LO,))
    data = to_datagram(announcement("flood"), asks=False)
    for _ in range(10_000):
        discovery._on_datagram(data, ("127.0.0.1", 9))
    assert len(found_by_anna.nodes) < 9_000


async def test_datagrams_from_other_networks_are_ignored(free_port: int) -> None:
    found_by_anna = Listener()
    discovery = BroadcastDiscovery(found_by_anna, free_port)
    discovery.announce(announcement("anna"), (Interface("eth0", "192.168.7.20", 24),))
    data = to_datagram(announcement("bert"), asks=False)
    discovery._on_datagram(data, ("192.168.8.1", 9))
    discovery._on_datagram(b"noise", ("192.168.7.1", 9))
    assert found_by_anna.nodes == []
    discovery._on_datagram(data, ("192.168.7.1", 9))
    assert found_by_anna.nodes[0].host == "192.168.7.1"


async def test_a_node_is_found_by_mdns_and_broadcast(free_port: int) -> None:
    anna, bert = announcement("anna"), announcement("bert")
    found_by_anna, found_by_bert = Listener(), Listener()
    first = Discovery(anna, found_by_anna, host="127.0.0.1", port=free_port)
    second = Discovery(bert, found_by_bert, host="127.0.0.1", port=free_port)
    async with running(first), running(second):
        for by in ("mdns", "broadcast"):
            await found_by_anna.wait_for(lambda s, by=by: s.node == bert.node and s.by == by)  # type: ignore[misc]
            await found_by_bert.wait_for(lambda s, by=by: s.node == anna.node and s.by == by)  # type: ignore[misc]
        assert first.interfaces[0].address == "127.0.0.1"


async def test_discovery_waits_for_a_network_interface(
    free_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    available: tuple[Interface, ...] = ()
    polled = asyncio.Event()
    loop = asyncio.get_running_loop()

    def interfaces() -> tuple[Interface, ...]:
        loop.call_soon_threadsafe(polled.set)
        return available

    monkeypatch.setattr("flamenco_p2p.cluster.network.discovery.INTERFACE_POLL_S", 0.01)
    monkeypatch.setattr(networks, "interfaces", interfaces)
    monkeypatch.setattr("flamenco_p2p.system.interface_cache.MAX_AGE_S", 0.0)  # no real change
    anna, bert = announcement("anna"), announcement("bert")
    found_by_anna = Listener()
    first = Discovery(anna, found_by_anna, port=free_port)
    second = Discovery(bert, Listener(), port=free_port)
    async with running(first), running(second):
        await asyncio.wait_for(polled.wait(), TIMEOUT_S)
        assert found_by_anna.nodes == []
        available = (LO,)
        await found_by_anna.wait_for(lambda s: s.node == bert.node)


async def _wait_until_bound(port: int) -> None:
    """Wait until the port is in use."""
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
                try:
                    probe.bind(("", port))
                except OSError:
                    return
            await asyncio.sleep(0)
