"""A locked node: what it tells strangers over UDP, and commands that have no link."""

import re
from contextlib import suppress
from pathlib import Path

from zeroconf import DNSOutgoing, DNSQuestion

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.cluster.network.discovery import SERVICE
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.library.members import NO_NODE_NOTICE
from flamenco_p2p.wire.cluster.announcements import Announcement, to_datagram
from tests.integration.network.lab.machine import PORT
from tests.integration.network.lab.namespaces import inside
from tests.integration.network.lab.studio import Studio
from tests.integration.network.test_ssdp import GROUP, SEARCH, StudioFactory, flamenco_worker

TRUST = (Path(bundled_folder("docs")) / "network.md").read_text("utf-8")
OPEN = {int(port) for port in re.findall(r"UDP (\d+)", TRUST.partition("## What stays open")[2])}
FARM_NAME = "Moonlight"


def questions() -> dict[tuple[str, int], bytes]:
    """Return what a searching program sends, by where it sends it."""
    stranger = Announcement(
        node=NodeId(b"s" * 16), life=b"l" * 8, name="", farm="", version="1", port=1
    )
    query = DNSOutgoing(0)
    query.add_question(DNSQuestion(SERVICE, 12, 1))  # PTR, IN
    return {
        GROUP: SEARCH,
        ("", 8079): to_datagram(stranger, asks=True),
        ("224.0.0.251", 5353): query.packets()[0],
    }


def answer(studio: Studio, address: tuple[str, int], question: bytes) -> bytes:
    with flamenco_worker(studio, 1) as asking:
        asking.settimeout(0.5)

        def ask() -> bytes:
            asking.sendto(question, address)
            with suppress(TimeoutError):
                return asking.recv(9000)
            return b""

        return studio.wait(ask, f"port {address[1]} answers")


def fixed_ports(studio: Studio) -> set[int]:
    """Return the node's UDP ports, except those that the system has chosen for sending."""
    with inside(studio.lan.namespaces[0]):
        first_chosen = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
        tables = "".join(path.read_text() for path in Path("/proc/thread-self/net").glob("udp*"))
    ports = {int(port, 16) for port in re.findall(r"\d+: \w+:(\w{4}) ", tables)}
    return {port for port in ports if port < first_chosen}


def test_only_the_open_ports_answer_and_they_name_nobody(make_studio: StudioFactory) -> None:
    studio = make_studio(2)
    (node, _) = studio.machines
    studio.start([node])
    studio.wait_one_farm([node])
    node.run("settings", "manager_name", FARM_NAME)
    node.run("lock", "--yes")
    said = b"".join(
        answer(studio, (host or node.address, port), question)
        for (host, port), question in questions().items()
    )
    assert fixed_ports(studio) == OPEN == {port for _, port in questions()}
    with studio.lan.connect(1, node.address, PORT, 120) as line, line.makefile("rb") as stream:
        line.sendall(f"GET /upnp/description.xml HTTP/1.0\r\nHost: {node.address}\r\n\r\n".encode())
        said += stream.read()
    assert b"<friendlyName>" in said
    assert b"life=" in said  # mDNS has sent its texts, too
    assert node.name.encode() not in said
    assert FARM_NAME.encode() not in said


def test_a_command_without_a_link_waits_for_its_own_node(make_studio: StudioFactory) -> None:
    studio = make_studio(2)
    own, _ = studio.machines
    studio.start()
    own.run("lock", "--yes")
    with own.command("submit", "--type", "echo-sleep-test", "--set", "message=hi", "--wait") as run:
        studio.wait(lambda: "No machine of the farm renders" in run.output, "the job waits")
        own.kill()
        studio.wait(lambda: NO_NODE_NOTICE in run.output, "it waits for the node")
        own.start(worker=True)
        run.wait_output()
