"""Flamenco's workers search for the farm with real datagrams on loopback."""

import asyncio
import logging
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest

from flamenco_p2p.integrations.ssdp import SsdpResponder
from flamenco_p2p.wire.cluster import ssdp

pytestmark = pytest.mark.on_windows

LOOPBACK = "127.0.0.1"
PATIENT_S = 60.0
AGAIN_S = 0.2
SEARCH = (
    b"M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nST: urn:flamenco:manager:0\r\n"
    b'MAN: "ssdp:discover"\r\nMX: 3\r\n\r\n'
)
LOCATION = "LOCATION: http://127.0.0.1:8123/upnp/description.xml"


@pytest.fixture(autouse=True)
def port(monkeypatch: pytest.MonkeyPatch) -> int:
    """A port of our own instead of SSDP's, which other programs of this machine may use."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind(("", 0))
        number: int = probe.getsockname()[1]
    monkeypatch.setattr(ssdp, "PORT", number)
    return number


class DiscoverySetting:
    """Whether discovery is on, as a setting that can change."""

    is_on = True

    def __call__(self) -> bool:
        return self.is_on


def responder(
    discovery: Callable[[], bool] = lambda: True, may_call: Callable[[str], bool] = lambda _: True
) -> SsdpResponder:
    """Return a responder for a node that serves only this machine."""
    return SsdpResponder(
        host=LOOPBACK, port=lambda: 8123, is_enabled=discovery, may_call=may_call, software="a test"
    )


@asynccontextmanager
async def running(server: SsdpResponder) -> AsyncIterator[None]:
    async with asyncio.TaskGroup() as group:
        work = group.create_task(server.run())
        yield
        work.cancel()


@asynccontextmanager
async def caller() -> AsyncIterator[socket.socket]:
    """A socket that can send to the group."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.setblocking(False)
        sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(LOOPBACK))
        yield sender


@asynccontextmanager
async def listener(port: int) -> AsyncIterator[socket.socket]:
    """A socket that receives what is sent to the group."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
        receiver.setblocking(False)
        receiver.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        receiver.bind(("", port))
        both = socket.inet_aton(ssdp.GROUP) + socket.inet_aton(LOOPBACK)
        receiver.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, both)
        yield receiver


async def next_datagram(receiver: socket.socket) -> list[str]:
    """Return the lines of the next datagram."""
    async with asyncio.timeout(PATIENT_S):
        data = await asyncio.get_running_loop().sock_recv(receiver, 4096)
    return data.decode().split("\r\n")


async def search(sender: socket.socket, port: int) -> list[str]:
    """Search repeatedly, as workers do, until there is a reply."""
    loop = asyncio.get_running_loop()
    async with asyncio.timeout(PATIENT_S):
        while True:
            await loop.sock_sendto(sender, SEARCH, (ssdp.GROUP, port))
            try:
                async with asyncio.timeout(AGAIN_S):
                    return (await loop.sock_recv(sender, 4096)).decode().split("\r\n")
            except TimeoutError:
                continue


async def is_found(sender: socket.socket, port: int) -> bool:
    """Search once; return whether there is a reply before a worker would search again."""
    loop = asyncio.get_running_loop()
    await loop.sock_sendto(sender, SEARCH, (ssdp.GROUP, port))
    try:
        async with asyncio.timeout(AGAIN_S):
            return bool(await loop.sock_recv(sender, 4096))
    except TimeoutError:
        return False


async def test_the_manager_replies_with_its_address(port: int) -> None:
    server = responder()
    server.start_managing()
    async with running(server), caller() as sender:
        lines = await search(sender, port)
        assert lines[0] == "HTTP/1.1 200 OK"
        assert LOCATION in lines
        assert server.problem == ""


async def test_the_manager_announces_its_start_and_end(port: int) -> None:
    server = responder()
    async with listener(port) as receiver, running(server):
        server.start_managing()
        coming = await next_datagram(receiver)
        assert "NTS: ssdp:alive" in coming
        assert LOCATION in coming
        server.stop_managing()
        assert "NTS: ssdp:byebye" in await next_datagram(receiver)
        server.start_managing()
        assert "NTS: ssdp:alive" in await next_datagram(receiver)


async def test_a_node_that_stops_says_goodbye(port: int) -> None:
    server = responder()
    server.start_managing()
    async with listener(port) as receiver:
        async with running(server):
            assert "NTS: ssdp:alive" in await next_datagram(receiver)
        assert "NTS: ssdp:byebye" in await next_datagram(receiver)


async def test_a_node_that_is_not_the_manager_does_not_reply(port: int) -> None:
    async with running(responder()), caller() as sender:
        assert not await is_found(sender, port)


async def test_switching_discovery_off_takes_effect_at_once(port: int) -> None:
    discovery = DiscoverySetting()
    server = responder(discovery)
    server.start_managing()
    async with listener(port) as receiver, running(server), caller() as sender:
        await search(sender, port)
        discovery.is_on = False
        server.wake()
        while "NTS: ssdp:byebye" not in await next_datagram(receiver):
            pass
        async with caller() as other:  # gets no late replies to earlier searches
            assert not await is_found(other, port)
        discovery.is_on = True
        server.wake()
        await search(sender, port)


async def test_clients_without_access_get_no_reply(port: int) -> None:
    asked: list[str] = []

    def nobody(address: str) -> bool:
        asked.append(address)
        return False

    server = responder(may_call=nobody)
    server.start_managing()
    async with running(server), caller() as sender:
        async with asyncio.timeout(PATIENT_S):
            while not asked:
                assert not await is_found(sender, port)
    assert set(asked) == {LOOPBACK}


async def test_several_nodes_of_a_machine_share_the_port(port: int) -> None:
    servers = [responder(), responder()]
    for server in servers:
        server.start_managing()
    async with (
        running(servers[0]),
        running(servers[1]),
        listener(port) as receiver,
        caller() as sender,
    ):
        await search(sender, port)
        assert await next_datagram(receiver)
    assert [server.problem for server in servers] == ["", ""]


async def test_a_port_in_use_is_reported_once_and_retried(
    port: int, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.integrations.ssdp.CHECK_INTERVAL_S", 0.05)
    server = responder()
    server.start_managing()
    caplog.set_level(logging.INFO)
    async with running(server):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as greedy:
            greedy.bind(("", port))
            async with asyncio.timeout(PATIENT_S):
                while not server.problem:  # noqa: ASYNC110 -- it sets no event
                    await asyncio.sleep(0.01)
            assert "with the option `-manager` and http://127.0.0.1:8123/" in server.problem
        async with caller() as sender:
            await search(sender, port)
    assert server.problem == ""
    assert len([r for r in caplog.records if r.levelno == logging.WARNING]) == 1
