"""On a network that it does not trust, an open farm is closed to all but its own machines."""

import json
import re
import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, IncompleteRead

import pytest

from flamenco_p2p import routes
from flamenco_p2p.api.request_context import FORWARDED, OPEN_PAGES
from flamenco_p2p.cluster.network.own_trust import FIRST_NETWORKS_FILE, FORMER_USE_FILE
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from flamenco_p2p.wire.files.artifacts import URL_PREFIX
from tests.integration.network.lab.enter import POWER_SUPPLIES
from tests.integration.network.lab.machine import PORT, Answer, Machine, NoAnswer
from tests.integration.network.lab.namespaces import inside, run
from tests.integration.network.lab.scripted_jobs import P2P, stand_in_for_blender, start, submit
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.lab.vpn import vpn
from tests.integration.network.test_call_backs import SCENE
from tests.integration.network.test_vpn import StudioFactory, host_of

FARM_NAME = "Moonlight"
JOBS = "/api/v3/jobs"
SILENT_ROUTER = "10.77.0.200"


class Travel:
    """A laptop, its farm's desk, a guest, and two routers whose networks have equal addresses."""

    def __init__(self, studio: Studio) -> None:
        self.studio, self.lan = studio, studio.lan
        self.laptop, self.desk, self.guest, self.home, self.cafe = studio.machines
        self.visited = ""  # the laptop's address for the guest, if not that of its card

    def go_to(self, router: Machine, *machines: Machine) -> None:
        for machine in machines or (self.laptop,):
            self.lan.set_router(machine.number, router.address)

    def visit(self, method: str, path: str, headers: dict[str, str] | None = None) -> Answer:
        """Send a request from the guest to the laptop. Raises `NoAnswer`."""
        try:
            with closing(HTTPConnection(self.visited or self.laptop.address, PORT)) as http:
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

    @contextmanager
    def vpn(
        self, interface: str, *addresses: str, to: Machine | None = None, **kind: bool
    ) -> Iterator[None]:
        """Connect the laptop with the guest, who then visits it there, or with another machine."""
        machines = self.laptop.number, (to or self.guest).number
        with vpn(self.lan, interface, machines, addresses, **kind):
            self.visited = addresses[0].partition("/")[0]
            yield
            self.visited = ""

    def restart(self) -> None:
        self.laptop.stop()
        self.laptop.start()


@pytest.fixture
def travel(make_studio: StudioFactory) -> Travel:
    """The laptop runs a farm that is in use, at home."""
    travel = Travel(make_studio(5))
    travel.go_to(travel.home, travel.laptop, travel.desk)
    start(travel.laptop, worker=False)
    travel.studio.wait_one_farm([travel.laptop])
    travel.laptop.run("settings", "manager_name", FARM_NAME)
    return travel


def as_left_by(machine: Machine, version: str) -> None:
    """Remove the files that an older version has not written."""
    (machine.folder / FORMER_USE_FILE).unlink()
    if version == "0.3.0":
        (machine.folder / FIRST_NETWORKS_FILE).unlink()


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
    assert " home`" in laptop.run("status")
    laptop.run("home")
    assert travel.first_status() == 200
    assert " home`" not in laptop.run("status")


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
    travel.lan.set_router(travel.laptop.number, SILENT_ROUTER)
    assert travel.first_status() == 401
    travel.lan.readdress(["10.77.0.100"])
    assert travel.first_status() == 401
    travel.wait_status(200)


def test_members_render_in_the_cafe_and_a_new_machine_waits_for_trust(travel: Travel) -> None:
    studio, laptop, desk, guest = travel.studio, travel.laptop, travel.desk, travel.guest
    start(desk, worker=True)
    studio.wait_keys_known([laptop, desk])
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
    as_left_by(laptop, "0.3.0")
    travel.lan.readdress(["10.77.0.100"])  # at the login, there is no router yet
    laptop.start()
    travel.studio.wait_one_farm([laptop])
    travel.go_to(travel.cafe)
    assert travel.first_status() == 200
    travel.go_to(travel.guest)
    travel.wait_status(401)


@pytest.mark.parametrize(
    ("interface", "imitates_card"), [("tun0", False), ("lan2", True)], ids=["university", "game"]
)
def test_every_door_is_closed_in_a_vpn_until_that_one_is_trusted(
    travel: Travel, interface: str, imitates_card: bool
) -> None:
    laptop = travel.laptop
    with travel.vpn(interface, "10.8.0.1/16", "10.8.77.2/16", imitates_card=imitates_card):
        check_every_door(travel)
        assert f"The VPN {interface} stays closed" in laptop.run("home")
        assert travel.first_status() == 401
        assert "only the farm's own machines" in laptop.run("doctor", "--farm-only")
        laptop.run("home", interface)
        travel.restart()
        assert travel.first_status() == 200
        assert "Everybody in the VPN" in laptop.run("doctor", "--farm-only")
    with travel.vpn(interface, "10.8.0.9/16", "10.8.77.3/16", imitates_card=imitates_card):
        assert travel.first_status() == 401
    with travel.vpn(interface, "10.8.0.1/16", "10.8.77.4/16", imitates_card=imitates_card):
        assert travel.first_status() == 200
        laptop.run("home", interface, "--undo")
        assert travel.first_status() == 401


def test_the_vpn_of_a_first_start_is_neither_trusted_nor_offered_to_new_machines(
    make_studio: StudioFactory,
) -> None:
    travel = Travel(make_studio(5))
    with travel.vpn("studio", "10.8.0.1/24", "10.8.0.2/24"):
        travel.laptop.start()
        travel.studio.wait_one_farm([travel.laptop])
        assert travel.first_status() == 401
        assert travel.laptop.address in travel.laptop.get(routes.FETCH_NETWORKS.path)["url"]


def test_a_new_machine_joins_through_a_trusted_vpn_and_does_not_trust_it_itself(
    travel: Travel,
) -> None:
    studio, laptop, desk = travel.studio, travel.laptop, travel.desk
    travel.lan.isolate(desk.number)
    with travel.vpn("wg0", "10.8.0.1/24", "10.8.0.2/24", to=desk):
        laptop.run("home", "wg0")
        desk.start("--join", "10.8.0.1")
        studio.wait_keys_known([laptop, desk])
        (tunnel,) = desk.get(routes.FETCH_NETWORKS.path)["vpns"]
        assert not tunnel["is_trusted"]
        laptop.run("home", "wg0", "--undo")
        desk.stop()
        desk.start()
        studio.wait_one_farm([laptop, desk])


def test_an_update_trusts_only_the_vpn_through_which_a_member_has_answered(travel: Travel) -> None:
    studio, laptop, desk = travel.studio, travel.laptop, travel.desk
    ends = "10.8.0.1/24", "10.8.0.2/24"
    with travel.vpn("wg0", *ends, to=desk):
        desk.start()
        studio.wait_keys_known([laptop, desk])
        travel.lan.isolate(desk.number)
        studio.wait(lambda: host_of(desk, at=laptop) == "10.8.0.2", "they use the VPN", LONG_S)
        studio.stop()
    travel.lan.heal()
    as_left_by(laptop, "0.4.0")
    with travel.vpn("wg0", *ends):  # a stranger's, with the same addresses
        laptop.start()
        assert travel.first_status() == 401
    travel.lan.isolate(desk.number)
    with travel.vpn("wg0", *ends, to=desk):
        desk.start()
        studio.wait(
            lambda: laptop.get(routes.FETCH_NETWORKS.path)["vpns"][0]["is_trusted"], "it is kept"
        )


def test_a_laptop_that_is_updated_in_a_cafe_trusts_only_where_a_member_answers(
    travel: Travel,
) -> None:
    studio, laptop, desk = travel.studio, travel.laptop, travel.desk
    desk.start()
    studio.wait_keys_known([laptop, desk])
    studio.stop()
    as_left_by(laptop, "0.3.0")
    laptop.hidden = [POWER_SUPPLIES]
    travel.go_to(travel.cafe)
    laptop.start()
    assert travel.first_status() == 401
    travel.restart()
    assert travel.first_status() == 401
    travel.go_to(travel.guest)  # older versions have not recorded each router of a farm
    desk.start()
    travel.wait_status(200)
    desk.stop()
    travel.restart()
    assert travel.first_status() == 200
    travel.go_to(travel.cafe)
    travel.wait_status(401)


@pytest.mark.parametrize("network", ["hidden router", "Wi-Fi without a router"])
def test_a_network_that_only_its_addresses_tell_is_open_while_a_member_answers(
    make_studio: StudioFactory, network: str
) -> None:
    travel = Travel(studio := make_studio(5))
    laptop, desk = travel.laptop, travel.desk
    if network == "hidden router":
        travel.lan.set_router(laptop.number, SILENT_ROUTER)
    else:
        steps = ["link set eth0 down", "link set eth0 name wlan0", "link set wlan0 up"]
        namespace = travel.lan.namespaces[laptop.number]
        run("ip", "-n", namespace, "-batch", "-", stdin=steps)
        studio.wait(lambda: "state UP" in run("ip", "-n", namespace, "link"), "the card is up")
    laptop.start()
    assert travel.first_status() == 200
    desk.start()
    studio.wait_keys_known([laptop, desk])
    travel.wait_status(200)
    travel.lan.isolate(desk.number)  # the laptop is in a café that looks the same
    travel.wait_status(401)
    travel.restart()
    assert travel.first_status() == 401
    travel.lan.heal()
    studio.wait_one_farm([laptop, desk], LONG_S)
    travel.wait_status(200)
    desk.stop()
    travel.wait_status(401)
    laptop.run("home")
    assert travel.first_status() == 200
    travel.restart()
    assert travel.first_status() == 401


def test_a_laptop_that_is_installed_in_a_cafe_says_so_and_can_still_join_at_home(
    make_studio: StudioFactory,
) -> None:
    travel = Travel(studio := make_studio(5))
    laptop, desk = travel.laptop, travel.desk
    travel.lan.isolate(desk.number)
    travel.go_to(travel.cafe)
    laptop.start()
    studio.wait_one_farm([laptop])
    first = laptop.get(f"{P2P}/cluster")["first_network"]
    assert "10.77.0.0/24 (eth0)" in first["details"]
    studio.wait(lambda: "home --undo" in laptop.log.read_text(), "the terminal says it")
    body = {"fingerprints": first["fingerprints"]}
    assert laptop.ask("POST", routes.DISTRUST_NETWORKS.path, body).status == 204
    assert travel.first_status() == 401
    assert not laptop.get(f"{P2P}/cluster")["first_network"]

    laptop.stop()
    travel.lan.heal()
    travel.go_to(travel.home, laptop, desk)
    desk.start()
    studio.wait_one_farm([desk])
    desk.run("settings", "manager_name", FARM_NAME)
    assert not desk.get(f"{P2P}/cluster")["first_network"]
    laptop.start()
    studio.wait_one_farm([laptop])
    laptop.run("home")
    studio.wait_one_farm([laptop, desk], LONG_S)
    travel.go_to(travel.cafe)
    travel.wait_status(401)


def test_a_laptop_names_its_first_network_until_somebody_answers(travel: Travel) -> None:
    laptop = travel.laptop
    assert not laptop.get(f"{P2P}/cluster")["first_network"]
    laptop.hidden = [POWER_SUPPLIES]
    travel.restart()
    travel.studio.wait_one_farm([laptop])
    assert "as it was first started here" in laptop.run("doctor", "--farm-only")
    laptop.run("home")
    assert not laptop.get(f"{P2P}/cluster")["first_network"]
    assert travel.first_status() == 200


def test_allowed_addresses_do_not_open_a_laptop_in_a_hotel_that_uses_them(travel: Travel) -> None:
    travel.laptop.run("settings", "callers", "10.77.0.0/16")
    travel.laptop.hidden = [POWER_SUPPLIES]
    travel.go_to(travel.cafe)
    travel.restart()
    travel.studio.wait_one_farm([travel.laptop])
    assert travel.first_status() == 401
