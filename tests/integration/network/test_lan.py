"""The simulated LAN has exactly the faults that it is given, and is removed completely."""

import socket
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from tests.integration.network.lab import namespaces
from tests.integration.network.lab.lan import Kind, Lan

PORT = 9000
GROUP = "224.0.0.251"
SOON_S = 0.3
PATIENT_S = 60.0


@contextmanager
def echoing(lan: Lan) -> Iterator[None]:
    """Run an echo server for datagrams on every machine."""
    sockets = [namespaces.new_socket(name, socket.SOCK_DGRAM) for name in lan.namespaces]
    ended = threading.Event()

    def serve(number: int) -> None:
        while not ended.is_set():
            try:
                data, sender = sockets[number].recvfrom(2048)
            except TimeoutError:
                continue
            sockets[number].sendto(data, sender)

    threads = [threading.Thread(target=serve, args=(number,)) for number in range(lan.size)]
    for number, server in enumerate(sockets):
        own = socket.inet_aton(lan.address(number))
        server.bind(("", PORT))
        server.setsockopt(
            socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + own
        )
        server.settimeout(0.05)
        threads[number].start()
    try:
        yield
    finally:
        ended.set()
        for thread in threads:
            thread.join()
        for server in sockets:
            server.close()


def heard(lan: Lan, here: int, target: str, *, least: int = 0) -> set[int]:
    """Return the machines that answer a datagram; wait longer if `least` answers are needed."""
    with namespaces.new_socket(lan.namespaces[here], socket.SOCK_DGRAM) as caller:
        caller.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        own = socket.inet_aton(lan.address(here))
        caller.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, own)
        caller.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, 0)
        caller.settimeout(PATIENT_S if least else SOON_S)
        caller.sendto(b"who is there?", (target, PORT))
        found: set[int] = set()
        try:
            while not least or len(found) < least:
                address = caller.recvfrom(2048)[1][0]
                found |= {int(address.rpartition(".")[2]) - 1} - {here}
        except TimeoutError:
            assert not least, f"only {found} answer"
        return found


def reaches(lan: Lan, a: int, b: int) -> bool:
    """Return whether `b` answers `a` within a short time."""
    return heard(lan, a, lan.address(b)) == {b}


def answers(lan: Lan, a: int, b: int) -> bool:
    """Wait until `b` answers `a`; fail if it does not."""
    return heard(lan, a, lan.address(b), least=1) == {b}


def hears_one_way(lan: Lan, a: int, b: int, within_s: float = SOON_S) -> bool:
    """Return whether a datagram from `a` arrives at `b`."""
    with (
        namespaces.new_socket(lan.namespaces[b], socket.SOCK_DGRAM) as listener,
        namespaces.new_socket(lan.namespaces[a], socket.SOCK_DGRAM) as caller,
    ):
        listener.bind(("", 0))
        listener.settimeout(within_s)
        caller.sendto(b"x", (lan.address(b), listener.getsockname()[1]))
        try:
            return listener.recv(10) == b"x"
        except TimeoutError:
            return False


@pytest.fixture(params=["bridge", "switch"])
def lan(request: pytest.FixtureRequest) -> Iterator[Lan]:
    kind: Kind = request.param
    with Lan(3, kind=kind) as made, echoing(made):
        for a in range(3):  # fills the ARP tables, so that one-way cuts work
            for b in {0, 1, 2} - {a}:
                assert answers(made, a, b)
        yield made


def test_every_machine_reaches_every_other_by_address_by_broadcast_and_by_multicast(
    lan: Lan,
) -> None:
    for a in range(3):
        for target in ("10.77.0.255", GROUP):
            assert heard(lan, a, target, least=2) == {0, 1, 2} - {a}


def test_a_cut_separates_two_machines_and_heals(lan: Lan) -> None:
    lan.cut(0, 1)
    assert not reaches(lan, 0, 1)
    assert answers(lan, 0, 2)
    assert answers(lan, 2, 1)
    lan.heal()
    assert answers(lan, 0, 1)


def test_a_one_way_cut_leaves_the_other_direction_open(lan: Lan) -> None:
    lan.cut(0, 1, one_way=True)
    assert not hears_one_way(lan, 0, 1)
    assert hears_one_way(lan, 1, 0, PATIENT_S)


def test_a_partition_separates_only_its_groups(lan: Lan) -> None:
    lan.partition([0, 1], [2])
    assert heard(lan, 0, GROUP, least=1) == {1}
    assert heard(lan, 0, GROUP) <= {1}
    assert heard(lan, 2, "10.77.0.255") == set()


def test_without_multicast_unicast_still_works(lan: Lan) -> None:
    lan.multicast_off()
    assert heard(lan, 0, GROUP) == set()
    assert heard(lan, 0, "10.77.0.255") == set()
    assert answers(lan, 0, 1)


def test_a_link_works_again_after_it_was_down(lan: Lan) -> None:
    lan.link(1, up=False)
    assert not reaches(lan, 0, 1)
    lan.link(1, up=True)
    deadline = time.monotonic() + PATIENT_S
    while not reaches(lan, 0, 1):
        assert time.monotonic() < deadline


def test_nothing_outside_can_be_reached(lan: Lan) -> None:
    with pytest.raises(OSError, match="unreachable"):
        lan.connect(0, "192.0.2.1", 80, PATIENT_S)


def echoing_stream(lan: Lan, machine: int) -> tuple[socket.socket, Callable[[], None]]:
    """Return a socket, and a function that echoes one connection to it."""
    server = namespaces.new_socket(lan.namespaces[machine])
    server.bind(("", PORT))
    server.listen()

    def serve() -> None:
        connection, _ = server.accept()
        with connection:
            while data := connection.recv(1 << 16):
                connection.sendall(data)

    return server, serve


def test_a_stream_arrives_complete_despite_delay_and_loss() -> None:
    with Lan(2, kind="switch") as lan:
        server, serve = echoing_stream(lan, 1)
        thread = threading.Thread(target=serve)
        thread.start()
        with server, lan.connect(0, lan.address(1), PORT, PATIENT_S) as caller:
            sent = bytes(range(256)) * 400
            lan.worsen(delay_s=0.05)
            rounds = []
            for _ in range(5):
                begin = time.monotonic()
                caller.sendall(b"x")
                assert caller.recv(1) == b"x"
                rounds.append(time.monotonic() - begin)
            lan.worsen(loss=0.2)
            caller.sendall(sent)
            got = b""
            while len(got) < len(sent):
                got += caller.recv(1 << 16)
        thread.join()
        assert statistics.median(rounds) >= 0.1
        assert got == sent


def test_namespaces_of_a_killed_run_are_removed_by_the_next() -> None:
    code = f"from {Lan.__module__} import Lan; import os; Lan(2); os.kill(os.getpid(), 9)"
    killed = subprocess.Popen([sys.executable, "-c", code], cwd=namespaces.ROOT)
    killed.wait()
    left = sorted(namespaces.NAMED.glob(f"fp2p{killed.pid}-*"))
    assert len(left) == 3
    with Lan(1):
        assert not any(path.exists() for path in left)
