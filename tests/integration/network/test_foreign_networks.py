"""On a network that it does not trust, an open farm is closed to all but its own machines."""

import re
import socket
from contextlib import closing, suppress
from http.client import HTTPConnection
from typing import Any

import pytest

from flamenco_p2p import routes
from flamenco_p2p.api.request_context import FORWARDED
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from tests.integration.network.lab.enter import POWER_SUPPLIES
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.namespaces import inside, run
from tests.integration.network.lab.scripted_jobs import P2P, stand_in_for_blender, start, submit
from tests.integration.network.lab.server import has_all_users
from tests.integration.network.lab.studio import LONG_S
from tests.integration.network.lab.travel import (
    FARM_NAME,
    JOBS,
    SILENT_ROUTER,
    Travel,
    check_every_door,
)
from tests.integration.network.test_call_backs import SCENE
from tests.integration.network.test_vpn import StudioFactory


@pytest.fixture
def travel(make_studio: StudioFactory) -> Travel:
    """The laptop runs a farm that is in use, at home."""
    travel = Travel(make_studio(5))
    travel.go_to(travel.home, travel.laptop, travel.desk)
    start(travel.laptop, worker=False)
    travel.studio.wait_one_farm([travel.laptop])
    travel.laptop.run("settings", "manager_name", FARM_NAME)
    return travel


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
    assert " home eth0`" in laptop.run("status")
    laptop.run("home")
    assert travel.first_status() == 200
    assert " home eth0`" not in laptop.run("status")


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


def test_a_later_network_is_foreign_with_a_silent_router_and_without_one(
    travel: Travel,
) -> None:
    travel.lan.set_router(travel.laptop.number, SILENT_ROUTER)
    assert travel.first_status() == 401
    travel.lan.readdress(["10.77.0.100"])
    assert travel.first_status() == 401
    travel.restart()
    assert travel.first_status() == 401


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


def test_allowed_callers_get_in_on_a_foreign_network_but_a_chosen_host_opens_nothing(
    travel: Travel,
) -> None:
    laptop = travel.laptop
    travel.go_to(travel.cafe)
    laptop.run("settings", "callers", f"{travel.guest.address}/32")
    assert travel.first_status() == 200
    laptop.run("settings", "callers", "10.99.0.0/24")
    assert travel.first_status() == 401
    laptop.stop()
    laptop.start("--host", laptop.address)
    assert travel.first_status() == 401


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


@pytest.mark.parametrize("network", ["hidden router", "Wi-Fi without a router"])
def test_a_network_that_only_its_addresses_tell_is_open_while_a_desktop_answers(
    make_studio: StudioFactory, network: str
) -> None:
    travel = Travel(studio := make_studio(5))
    laptop, desk = travel.laptop, travel.desk
    if network == "hidden router":
        travel.lan.set_router(laptop.number, SILENT_ROUTER)
    else:
        travel.rename_card("wlan0")
    laptop.hidden = [POWER_SUPPLIES]
    laptop.start()
    studio.wait_one_farm([laptop])
    laptop.run("home")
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


def test_laptops_do_not_confirm_a_network_for_each_other(make_studio: StudioFactory) -> None:
    travel = Travel(studio := make_studio(5))
    laptops = [travel.laptop, travel.desk]
    for laptop in laptops:
        laptop.hidden = [POWER_SUPPLIES]
        laptop.start()
        studio.wait(lambda laptop=laptop: laptop.cluster().manager, "it runs")
        laptop.run("home")
    studio.wait_keys_known(laptops)
    studio.stop()
    studio.start(laptops)  # in a hotel that looks the same
    assert travel.first_status() == 401


def question_of(machine: Machine) -> dict[str, Any] | None:
    return machine.get(f"{P2P}/cluster")["trust_question"]


def test_a_laptop_is_asked_once_about_each_network_on_which_it_sees_another_node(
    make_studio: StudioFactory,
) -> None:
    travel = Travel(studio := make_studio(5))
    laptop, desk, guest = travel.laptop, travel.desk, travel.guest
    laptop.hidden = guest.hidden = [POWER_SUPPLIES]
    travel.go_to(travel.cafe, laptop, guest)
    studio.start([laptop])
    assert not question_of(laptop)
    assert not laptop.get(f"{P2P}/cluster")["obstacle"]
    guest.start()
    question = studio.wait(lambda: question_of(laptop), "the laptop asks")
    assert question["line"] == f"Render together with {guest.address}?"
    studio.wait(lambda: "home eth0 --undo" in laptop.log.read_text(), "the terminal asks, too")
    body = {"fingerprints": question["fingerprints"]}
    assert laptop.ask("POST", routes.DISTRUST_NETWORKS.path, body).status == 204
    assert not question_of(laptop)
    assert laptop.cluster().online == {laptop.name}
    assert travel.first_status() == 401

    guest.stop()
    travel.go_to(travel.home, laptop, desk)
    studio.start([desk])
    desk.run("settings", "manager_name", FARM_NAME)
    line = f"Render together with “{desk.name}”?"
    studio.wait(lambda: (question_of(laptop) or {}).get("line") == line, "it names the desk")
    assert " home eth0`" in laptop.run("status")
    body = {"fingerprints": question_of(laptop)["fingerprints"]}
    assert laptop.ask("POST", routes.ADD_TRUSTED_NETWORKS.path, body).status == 204
    studio.wait_one_farm([laptop, desk])
    travel.go_to(travel.cafe)
    travel.wait_status(401)


@pytest.mark.parametrize("guest_manages", [False, True])
def test_a_machine_that_has_joined_can_be_removed_once_the_network_is_not_trusted(
    make_studio: StudioFactory, guest_manages: bool
) -> None:
    travel = Travel(studio := make_studio(5))
    pair = [travel.laptop, travel.guest]
    studio.start(pair)
    studio.wait_keys_known(pair)
    if (studio.manager(pair) is pair[1]) != guest_manages:
        pair.reverse()
    own, guest = pair
    assert f"stay in the farm: {guest.name}" in own.run("home", "--undo")
    studio.wait_one_farm(pair)
    (joined,) = own.get(routes.FETCH_NETWORKS.path)["networks"][0]["joined"]
    path = routes.FORGET_MACHINE.url(joined["id"]) + "?even_if_on=true"
    assert own.ask("DELETE", path).status == 204
    studio.wait_one_farm([own])
    own.run("settings", "manager_name", FARM_NAME)
    studio.wait_one_farm([guest])
    assert own.cluster().roles.keys() == {own.name}
    assert guest.cluster().farm != FARM_NAME


def test_a_laptop_joins_a_locked_farm_with_a_code_alone(travel: Travel) -> None:
    studio, owner, laptop = travel.studio, travel.laptop, travel.desk
    owner.run("lock", "--yes")
    link = owner.run("links", "add", "laptop", "--role", "everything").split()[0]
    laptop.hidden = [POWER_SUPPLIES]
    studio.start([laptop])
    studio.wait(lambda: question_of(laptop), "it has seen the farm")
    laptop.run("join", link)
    studio.wait_one_farm([owner, laptop])


def test_a_server_joins_through_any_member_in_a_public_subnet_that_a_person_has_opened(
    make_studio: StudioFactory,
) -> None:
    travel = Travel(studio := make_studio(5))
    server, first, second = travel.laptop, travel.desk, travel.home
    travel.lan.readdress(f"203.0.113.{number}" for number in range(1, 6))
    studio.start([first])
    with pytest.raises(AssertionError, match="home eth0`"):
        first.run("home")
    assert not any(one["is_trusted"] for one in first.get(routes.FETCH_NETWORKS.path)["networks"])
    assert "home eth0`" in first.get(routes.GET_CLUSTER.path)["obstacle"]["remedy"]
    first.run("home", "eth0")
    assert "public subnet 203.0.113.0/24" in first.run("doctor", "--farm-only")
    second.start("--join", first.address)
    studio.wait_keys_known([first, second])
    other = second if studio.manager([first, second]) is first else first
    server.start("--join", other.address)
    studio.wait_keys_known([server, first, second])
    first.run("home", "--undo")
    travel.wait_status(401)

    def diagnosis() -> str:
        with suppress(AssertionError):  # a problem, until the machines have connected anew
            return first.run("doctor", "--farm-only")
        return ""

    assert "public subnet" not in studio.wait(diagnosis, "the doctor finds no problem")


def test_another_account_is_not_this_machines_user_by_its_address(travel: Travel) -> None:
    if not has_all_users():
        pytest.skip("Only the real root can become another user")

    def status_for_service(host: str) -> str:
        machine = ("ip", "netns", "exec", travel.lan.namespaces[travel.laptop.number])
        curl = ("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", f"{host}:{PORT}{JOBS}")
        return run(*machine, "setpriv", "--reuid=65534", *curl)

    assert status_for_service("127.0.0.1") == "403"
    assert status_for_service(travel.laptop.address) == "200"
    travel.laptop.run("home", "--undo")
    assert status_for_service(travel.laptop.address) == "403"
    travel.laptop.run("settings", "callers", "127.0.0.1/32")
    assert status_for_service("127.0.0.1") == "200"


def test_allowed_addresses_do_not_open_a_laptop_in_a_hotel_that_uses_them(travel: Travel) -> None:
    travel.laptop.run("settings", "callers", "10.77.0.0/16")
    travel.laptop.hidden = [POWER_SUPPLIES]
    travel.go_to(travel.cafe)
    travel.restart()
    travel.studio.wait_one_farm([travel.laptop])
    assert travel.first_status() == 401
