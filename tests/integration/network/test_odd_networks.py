"""Networks without any IPv4 address, and those that lose large packets."""

import json

from tests.integration.network.lab.namespaces import run
from tests.integration.network.lab.scripted_jobs import stand_in_for_blender, start, submit
from tests.integration.network.lab.studio import LONG_S
from tests.integration.network.test_call_backs import SCENE
from tests.integration.network.test_vpn import StudioFactory


def test_machines_with_only_link_local_ipv6_addresses_meet_and_render(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    laptop, desk = studio.machines
    for namespace in studio.lan.namespaces:
        run("ip", "-n", namespace, "-4", "address", "flush", "dev", "eth0")
    start(laptop, worker=False)
    start(desk, worker=True)
    studio.wait_one_farm(within_s=LONG_S)
    stand_in_for_blender(laptop, studio.folder)
    frames = studio.folder / "frames"
    submit(laptop, SCENE, frames, 'hostname > "{outputs}/$1.frame"', 1)
    studio.wait((frames / "1.frame").exists, "the frame is delivered", LONG_S)
    assert (frames / "1.frame").read_text().strip() == desk.name


def test_the_doctor_blames_no_firewall_where_large_packets_get_lost(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    studio.start()
    studio.wait_one_farm()
    for namespace in studio.lan.namespaces:  # the switch keeps its 1500 bytes
        run("ip", "-n", namespace, "link", "set", "eth0", "mtu", "9000")
    studio.lan.drop_larger_than(1500)
    with studio.machines[0].command("doctor", "--farm-only", "--json") as doctor:
        findings = json.loads(doctor.wait_output(status=1))["findings"]
    (reaching,) = [one for one in findings if one["name"] == "reaching"]
    assert "Jumbo Frames" in reaching["remedy"]
    assert not [one for one in findings if "firewall" in one.get("remedy", "")]
