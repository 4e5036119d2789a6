"""Flamenco's own workers find the farm's manager, also after a failover."""

import http.client
import io
import json
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from urllib.parse import urlsplit

from tests.integration.network.lab import namespaces
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.studio import SOON_S, Studio

StudioFactory = Callable[..., Studio]

GROUP = ("239.255.255.250", 1900)
DEVICE = "aa80bc5f-d0af-46b8-8630-23bd7e80ec4d"
SEARCH = (
    b"M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nST: urn:flamenco:manager:0\r\n"
    b'MAN: "ssdp:discover"\r\nMX: 3\r\n\r\n'
)
EVERY_S = 1.0


class Reply:
    """A datagram, parsed as an HTTP response, as Flamenco's worker does."""

    def __init__(self, data: bytes, sender: str) -> None:
        self._data = data
        self.sender = sender
        self.answer = http.client.HTTPResponse(self)  # type: ignore[arg-type]
        self.answer.begin()

    def makefile(self, _: str) -> io.BytesIO:
        """Return the data, as `socket.makefile` does."""
        return io.BytesIO(self._data)

    @property
    def url(self) -> str:
        """The address that the worker will use; empty if it ignores the reply."""
        parts = self.answer.headers["USN"].split(":")
        if len(parts) < 3 or parts[0] != "uuid" or parts[1] != DEVICE:
            return ""
        return urlsplit(self.answer.headers["LOCATION"])._replace(path="/").geturl()


@contextmanager
def flamenco_worker(studio: Studio, machine: int) -> Iterator[socket.socket]:
    """Yield a socket from which a Flamenco worker on a machine would search."""
    with namespaces.new_socket(studio.lan.namespaces[machine], socket.SOCK_DGRAM) as search_socket:
        here = socket.inet_aton(studio.lan.address(machine))
        search_socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, here)
        search_socket.bind(("", 0))
        yield search_socket


def searched(search_socket: socket.socket) -> Reply | None:
    """Search once, and take the first reply within a second."""
    search_socket.sendto(SEARCH, GROUP)
    search_socket.settimeout(EVERY_S)
    try:
        data, (sender, _) = search_socket.recvfrom(4096)
    except TimeoutError:
        return None
    assert data.startswith(b"HTTP")
    return Reply(data, sender)


def found(search_socket: socket.socket) -> Reply:
    """Search every second until there is a reply."""
    deadline = time.monotonic() + SOON_S
    while (reply := searched(search_socket)) is None:
        assert time.monotonic() < deadline, "there is no reply"
    return reply


def version_at(studio: Studio, machine: int, url: str) -> dict[str, str]:
    """Return the version reported at an address, requested from a machine."""
    parts = urlsplit(url)
    assert parts.hostname is not None
    assert parts.port is not None
    connection = http.client.HTTPConnection(parts.hostname, parts.port)
    connection.sock = studio.lan.connect(machine, parts.hostname, parts.port, SOON_S)
    connection.request("GET", "/api/v3/version")
    answer = connection.getresponse()
    assert answer.status == 200
    assert "json" in answer.headers["Content-Type"]
    version: dict[str, str] = json.loads(answer.read())
    connection.close()
    return version


def finds(studio: Studio, search_socket: socket.socket, machine: Machine) -> Callable[[], bool]:
    def does() -> bool:
        reply = searched(search_socket)
        return reply is not None and reply.sender == machine.address

    return does


def test_a_flamenco_worker_finds_the_manager_and_its_successor(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    nodes = studio.machines[:2]
    studio.start(nodes)
    studio.wait(lambda: len(nodes[0].cluster().voters) == 2, "two vote")
    manager = studio.manager(nodes)
    (other,) = (node for node in nodes if node is not manager)
    with (
        flamenco_worker(studio, 2) as search_socket,
        flamenco_worker(studio, manager.number) as beside,
    ):
        reply = found(search_socket)
        assert reply.answer.status == 200
        assert reply.sender == manager.address
        assert reply.url == f"http://{manager.address}:8080/"
        assert {"version", "shortversion", "name", "git"} <= version_at(studio, 2, reply.url).keys()
        assert found(beside).url == reply.url  # on the same machine, too
        manager.kill()
        studio.wait(finds(studio, search_socket, other), "the new manager replies")
        assert version_at(studio, 2, f"http://{other.address}:8080/")


def test_a_worker_finds_a_manager_after_a_link_failure(make_studio: StudioFactory) -> None:
    studio = make_studio(2)
    (node, _) = studio.machines
    studio.start([node])
    with flamenco_worker(studio, 1) as search_socket:
        found(search_socket)
        studio.lan.link(0, up=False)
        with flamenco_worker(studio, 1) as other:  # late replies to earlier searches go elsewhere
            assert searched(other) is None
        studio.lan.link(0, up=True)
        found(search_socket)


def test_a_node_without_discovery_is_not_found(make_studio: StudioFactory) -> None:
    studio = make_studio(2)
    (node, _) = studio.machines
    node.start("--no-discovery")
    studio.wait_one_farm([node])
    with flamenco_worker(studio, 1) as search_socket:
        assert searched(search_socket) is None
