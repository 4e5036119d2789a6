"""On a network that it does not trust, an open farm is closed to all but its own machines."""

from __future__ import annotations

import json
import re
import socket
from collections.abc import Iterator
from contextlib import closing, suppress
from http.client import HTTPConnection, IncompleteRead

import pytest

from flamenco_p2p import routes
from flamenco_p2p.api.request_context import FORWARDED, OPEN_PAGES
from flamenco_p2p.cluster.network.trusted_networks import FILE_NAME
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from flamenco_p2p.wire.files.artifacts import URL_PREFIX
from tests.integration.network.lab.machine import PORT, Answer, Machine, NoAnswer
from tests.integration.network.lab.namespaces import inside, run
from tests.integration.network.lab.scripted_jobs import P2P, stand_in_for_blender, start, submit
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.test_call_backs import SCENE
from tests.integration.network.test_vpn import StudioFactory

FARM_NAME = "Moonlight"
JOBS = "/api/v3/jobs"


class Travel:
    """A laptop, its farm's desk, a guest, and two routers whose networks have equal addresses."""

    def __init__(self, studio: Studio) -> None:
        self.studio, self.lan = studio, studio.lan
        self.laptop, self.desk, self.guest, self.home, self.cafe = studio.machines

    def go_to(self, router: Machine, *machines: Machine) -> None:
        for machine in machines or (self.laptop,):
            self.lan.set_router(machine.number, router.address)

    def visit(self, method: str, path: str, headers: dict[str, str] | None = None) -> Answer:
        """Send a request from the guest to the laptop. Raises `NoAnswer`."""
        try:
            with closing(HTTPConnection(self.laptop.address, PORT)) as http:
                http.sock = self.lan.connect(self.guest.number, http.host, PORT, 60)
                http.request(method, path, headers=headers or {})
                response = http.getresponse()
                return Answer(response.status, response.read())
        except IncompleteRead as cut:  # a laptop that moves cuts a running answer
            return Answer(response.status, cut.partial)
        except OSError as error:
            raise NoAnswer(repr(error)) from None

    def first_status(self) -> int:
        """Return the laptop's very first answer to the guest."""
        return self.studio.wait(lambda: self.visit("GET", JOBS), "the laptop answers").status

    def wait_status(self, status: int) -> None:
        self.studio.wait(lambda: self.visit("GET", JOBS).status == status, f"guests get {status}")


@pytest.fixture
def travel(make_studio: StudioFactory) -> Travel:
    """The laptop runs a farm that is in use, at home."""
    travel = Travel(make_studio(5))
    travel.go_to(travel.home, travel.laptop, travel.desk)
    start(travel.laptop, worker=False)
    travel.studio.wait_one_farm([travel.laptop])
    travel.laptop.run("settings", "manager_name", FARM_NAME)
    return travel


def doors() -> Iterator[tuple[str, str, bool]]:
    """Yield the method and path of every route, and whether it only shows the program."""
    for route in routes.ROUTES:
        is_open = route.role is Role.OPEN and route.method == "GET" and not route.worker_auth
        yield route.method, route.path, is_open
    yield "GET", URL_PREFIX + "/x", False
    yield from (("GET", path, True) for path in sorted(OPEN_PAGES))


def check_every_door(travel: Travel, headers: dict[str, str] | None = None) -> None:
    for method, path, is_open in doors():
        answer = travel.visit(method, re.sub(r"\{\w+\}", "x", path), headers)
        assert FARM_NAME.encode() not in answer.body, path
        if not is_open:
            assert answer.status == 401, f"{method} {path}"
            assert "Trust This Network" in json.loads(answer.body)["message"]


def test_every_door_is_closed_from_the_first_moment_until_the_network_is_trusted(
    travel: Travel,
) -> None:
    laptop = travel.laptop
    (own,) = laptop.get(f"{P2P}/cluster")["nodes"]
    travel.go_to(travel.cafe)
    check_every_door(travel)
    check_every_door(travel, {NODE_HEADER: own["id"], FORWARDED: own["id"]})
    laptop.kill()
    laptop.start()
    assert travel.first_status() == 401
    check_every_door(travel)
    travel.studio.wait_one_farm([laptop])
    assert "flamenco-p2p home" in laptop.run("status")
    laptop.run("home")
    assert travel.first_status() == 200
    assert "flamenco-p2p home" not in laptop.run("status")


def test_a_guests_stream_ends_in_the_cafe_and_the_farm_is_open_again_at_home(
    travel: Travel,
) -> None:
    address = travel.laptop.address
    with travel.lan.connect(travel.guest.number, address, PORT, 60) as stream:
        stream.sendall(f"GET {P2P}/events HTTP/1.1\r\nHost: {address}\r\n\r\n".encode())
        assert b" 200 " in stream.recv(9000)
        travel.go_to(travel.cafe)
        with suppress(ConnectionResetError):
            travel.studio.wait(lambda: not stream.recv(9000), "the stream has ended")
    travel.go_to(travel.home)
    travel.wait_status(200)


def test_a_vpn_that_replaces_the_default_route_hides_no_router(travel: Travel) -> None:
    routes = [f"route add 10.99.0.1/32 via {travel.cafe.address}", "route delete default"]
    run("ip", "-n", travel.lan.namespaces[0], "-batch", "-", stdin=routes)
    travel.laptop.kill()
    travel.laptop.start()
    assert travel.first_status() == 401


def test_trust_can_be_taken_back_and_given_again(travel: Travel) -> None:
    laptop = travel.laptop
    (network,) = laptop.get(routes.FETCH_NETWORKS.path)["networks"]
    body = {"fingerprints": [network["fingerprint"]]}
    assert laptop.ask("POST", routes.DISTRUST_NETWORKS.path, body).status == 204
    assert travel.first_status() == 401
    laptop.kill()
    laptop.start()
    assert travel.first_status() == 401
    travel.studio.wait_one_farm([laptop])
    laptop.run("home")
    assert travel.first_status() == 200


def test_the_link_local_address_is_no_back_door(travel: Travel) -> None:
    listed = run("ip", "-n", travel.lan.namespaces[0], "-6", "address", "show", "dev", "eth0")
    host = re.search(r"fe80:[0-9a-f:]+", listed)[0]

    def status() -> int:
        http = HTTPConnection(f"{host}%eth0", PORT, timeout=60)
        with inside(travel.lan.namespaces[travel.guest.number]), suppress(OSError), closing(http):
            http.request("GET", JOBS)
            return http.getresponse().status
        return 0

    assert travel.studio.wait(status, "IPv6 is ready") == 200
    travel.go_to(travel.cafe)
    travel.wait_status(401)
    assert status() == 401


def test_a_silent_router_is_foreign_and_a_cable_is_trusted_once_no_router_comes(
    travel: Travel,
) -> None:
    travel.lan.set_router(travel.laptop.number, "10.77.0.200")
    assert travel.first_status() == 401
    travel.lan.readdress(["10.77.0.100"])
    assert travel.first_status() == 401
    travel.wait_status(200)


def test_members_render_in_the_cafe_and_a_new_machine_waits_for_trust(travel: Travel) -> None:
    studio, laptop, desk, guest = travel.studio, travel.laptop, travel.desk, travel.guest
    start(desk, worker=True)
    studio.wait_one_farm([laptop, desk])
    stand_in_for_blender(laptop, studio.folder)
    travel.go_to(travel.cafe, laptop, desk, guest)
    guest.start()
    studio.wait(lambda: "Trust This" in str(guest.get(f"{P2P}/cluster")["notes"]), "it says why")
    studio.wait_one_farm([laptop, desk])
    frames = studio.folder / "frames"
    submit(laptop, SCENE, frames, 'hostname > "{outputs}/$1.frame"', 1)
    studio.wait((frames / "1.frame").exists, "the frame is delivered", LONG_S)
    assert guest.cluster().online == {guest.name}
    assert laptop.name not in guest.log.read_text()
    desk.run("home")
    studio.wait_one_farm([laptop, desk, guest])


def test_a_stranger_at_a_members_address_is_told_nothing(travel: Travel) -> None:
    studio, laptop, desk = travel.studio, travel.laptop, travel.desk
    desk.start()
    studio.wait_one_farm([laptop, desk])
    studio.stop()
    travel.go_to(travel.cafe)
    with inside(travel.lan.namespaces[desk.number]):
        listening = socket.create_server((desk.address, PORT))
    with listening:
        listening.settimeout(LONG_S)
        laptop.start()
        for _ in range(3):
            with listening.accept()[0] as call:
                assert call.recv(1) == b"\x16"  # the start of TLS


def test_callers_a_chosen_host_and_the_network_of_an_update_stay_open(travel: Travel) -> None:
    laptop = travel.laptop
    travel.go_to(travel.cafe)
    laptop.run("settings", "callers", f"{travel.guest.address}/32")
    assert travel.first_status() == 200
    laptop.run("settings", "callers", "10.99.0.0/24")
    assert travel.first_status() == 401
    laptop.stop()
    laptop.start("--host", laptop.address)
    assert travel.first_status() == 200
    laptop.stop()
    travel.go_to(travel.home)
    laptop.start()
    travel.desk.start()
    travel.studio.wait_one_farm([laptop, travel.desk])
    travel.studio.stop()
    (laptop.folder / FILE_NAME).unlink()  # as version 0.3.0 has left its folder
    travel.lan.readdress(["10.77.0.100"])  # at the login, there is no router yet
    laptop.start()
    travel.studio.wait_one_farm([laptop])
    travel.go_to(travel.cafe)
    assert travel.first_status() == 200
    travel.go_to(travel.guest)
    travel.wait_status(401)
