"""A laptop leaves its farm's network and returns, while a mesh VPN stays on."""

import re
import shlex
from collections.abc import Callable
from urllib.parse import urlsplit

from flamenco_p2p import routes
from flamenco_p2p.config import PEERS_FILE
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.namespaces import run
from tests.integration.network.lab.studio import Studio
from tests.integration.network.lab.vpn import ADDRESSES, vpn

StudioFactory = Callable[..., Studio]
CLUSTER = "/api/p2p/v1/cluster"
AWAY = "10.78.0.7"


def host_of(other: Machine, at: Machine) -> str | None:
    """Return where a machine sends its requests for another one, those for files included."""
    nodes = (one for one in at.get(CLUSTER)["nodes"] if one["name"] == other.name and one["online"])
    return next((urlsplit(one["url"]).hostname for one in nodes), None)


def wait_connected(studio: Studio, hosts: tuple[str, str]) -> None:
    desk, laptop = studio.machines
    studio.wait(
        lambda: (host_of(desk, laptop), host_of(laptop, desk)) == hosts, f"they use {hosts}"
    )
    studio.wait_one_farm()


def status_for_strangers(studio: Studio, path: str, headers: str = "") -> int:
    """Return the desk's answer to a program on the laptop, through the VPN."""
    with studio.lan.connect(1, ADDRESSES[0], PORT, 60) as line, line.makefile("rb") as stream:
        line.sendall(f"GET {path} HTTP/1.0\r\nHost: {ADDRESSES[0]}\r\n{headers}\r\n".encode())
        return int(stream.readline().split()[1])


def test_a_locked_farm_follows_its_laptop_into_the_vpn_and_home_again(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    desk, laptop = studio.machines
    at_home = desk.address, laptop.address
    with vpn(studio.lan, "tailscale0"):
        studio.start()
        desk.run("lock", "--yes")
        link = re.search(r"/as/\w+", desk.run("links", "add", "Maria", "--role", "look"))[0]
        assert status_for_strangers(studio, f"{link}/api/v3/jobs") == 403
        studio.wait_one_farm()
        studio.stop()  # so the addresses must come from the disk
        assert ADDRESSES[0] in (laptop.folder / PEERS_FILE).read_text()
        studio.lan.readdress([desk.address, AWAY])
        studio.start()
        wait_connected(studio, ADDRESSES)
        assert status_for_strangers(studio, "/api/v3/jobs") == 401
        assert not desk.get(CLUSTER)["refused"]
        studio.lan.readdress(at_home)
        wait_connected(studio, at_home)


def test_an_open_farm_follows_its_laptop_by_its_key_and_keeps_others_in_the_vpn_out(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    desk, laptop = studio.machines
    at_home = desk.address, laptop.address
    with vpn(studio.lan, "studio"):  # on Windows, people name it as they like
        studio.start()
        studio.wait_keys_known(studio.machines)
        studio.lan.readdress([desk.address, AWAY])
        wait_connected(studio, ADDRESSES)
        assert status_for_strangers(studio, "/api/v3/jobs") == 401
        for machine in studio.machines:
            machine.run("settings", "manager_name", machine.name)
            assert "callers" not in machine.run("status")
        desk.run("home", "studio")
        assert status_for_strangers(studio, "/api/v3/jobs") == 200
        wait_connected(studio, ADDRESSES)
        studio.lan.readdress(at_home)
        wait_connected(studio, at_home)


def test_an_open_farm_offers_to_allow_a_member_in_another_subnet(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    desk, laptop = studio.machines
    studio.start()
    desk.run("settings", "callers", "10.99.0.0/24")
    studio.wait_keys_known(studio.machines)
    studio.lan.readdress([desk.address, AWAY])
    for namespace in studio.lan.namespaces:
        run("ip", "-n", namespace, "route", "add", "10.64.0.0/10", "dev", "eth0")
    (offer,) = studio.wait(lambda: desk.get(CLUSTER).get("refused"), "the desk offers it")
    assert (offer["name"], offer["network"]) == (laptop.name, "10.78.0.0/24")
    studio.wait(lambda: "refuses this machine" in laptop.run("status"), "the laptop says why")
    command = re.search(r"settings callers [\d./ ]+", desk.run("status"))[0]
    assert shlex.split(command)[2:] == ["10.99.0.0/24", "10.78.0.0/24"]
    desk.run(*shlex.split(command))
    wait_connected(studio, (desk.address, AWAY))


def test_a_member_may_send_from_another_address_than_its_connection_has(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    desk, laptop = studio.machines
    with vpn(studio.lan, "wg0"):
        studio.start()
        wait_connected(studio, (desk.address, laptop.address))
        desk.run("home", "wg0")
        (own,) = (one for one in laptop.get(CLUSTER)["nodes"] if one["name"] == laptop.name)
        path, header = routes.SERVE_SNAPSHOT.path, f"{NODE_HEADER}: {own['id']}\r\n"
        assert status_for_strangers(studio, path) == 403
        # The request names no snapshot, which the desk notices only after it has let the caller in.
        studio.wait(lambda: status_for_strangers(studio, path, header) == 400, "the desk answers")
