"""Machines get other addresses, also those of each other."""

import json
import time
from random import Random

import pytest

from flamenco_p2p.bundled_files import bundled_folder
from tests.integration.network.lab.ledger import members_in_database
from tests.integration.network.lab.namespaces import run
from tests.integration.network.lab.scripted_jobs import P2P, stand_in_for_blender, start, submit
from tests.integration.network.lab.studio import Studio, is_one_farm

SCENE = bundled_folder("examples") / "orrery.blend"
RENDER = 'until [ -e "{gates}/$1" ]; do sleep 0.3; done; printf $1 > "{{outputs}}/$1.frame"'
ONE_FARM_S = 10.0
FRAME_S = 15.0
BUSY_MACHINE = 3  # a factor for these limits, beside other tests


def lock(studio: Studio) -> None:
    """Lock the farm with all machines in it."""
    first = studio.machines[0]
    studio.wait(lambda: members_in_database(first.folder) == studio.lan.size, "all are members")
    first.run("lock", "--yes")


def wait_healed(studio: Studio, within_s: float) -> None:
    """Wait for one farm with today's addresses; at first the nodes have not noticed anything."""

    def is_healed() -> bool:
        return all(
            node["name"] == machine.name or f"/{studio.named(node['name']).address}:" in node["url"]
            for machine in studio.machines
            for node in machine.get(f"{P2P}/cluster")["nodes"]
        ) and is_one_farm(studio.machines)

    studio.wait(is_healed, "the machines are one farm again", within_s)


def render_while_addresses_change(studio: Studio, deals, *, locked: bool, slack: int = 1) -> None:
    """Finish one frame right after each deal, which has the last number of each address.

    Before every fourth deal the network is down, until each machine goes on alone.
    """
    artist, *workers = studio.machines
    gates, output = studio.folder, studio.folder / "frames"
    start(artist, worker=False)
    start(*workers, worker=True)
    studio.wait_one_farm()
    stand_in_for_blender(artist, studio.folder)
    if locked:
        lock(studio)
    submit(artist, SCENE, output, RENDER.format(gates=gates), 1 + len(deals))
    (gates / "1").touch()
    studio.wait((output / "1.frame").exists, "the first frame arrives")
    for frame, deal in enumerate(deals, start=2):
        unplugged = studio.machines if frame % 4 == 1 else []
        for machine in unplugged:
            studio.lan.link(machine.number, up=False)
        for machine in unplugged:
            studio.wait_one_farm([machine])
            (gates / str(frame)).touch()
        studio.lan.readdress(f"10.77.{number // 256}.{number % 256}" for number in deal)
        began_s, path = time.monotonic(), output / f"{frame}.frame"
        (gates / str(frame)).touch()
        for machine in unplugged:
            studio.lan.link(machine.number, up=True)
        wait_healed(studio, slack * ONE_FARM_S)
        healed_s = time.monotonic() - began_s
        studio.wait(path.exists, f"frame {frame} arrives", slack * FRAME_S - healed_s)
        assert path.read_text() == str(frame)
        print(f"{deal}: one farm {healed_s:.1f} s, frame {time.monotonic() - began_s:.1f} s")  # noqa: T201


@pytest.mark.parametrize(
    ("locked", "deals"),
    [(False, [(2, 1), (77, 1), (77, 2), (257, 258)]), (True, [(2, 3, 1), (4, 2, 1), (1, 2, 3)])],
    ids=["open", "locked"],
)
def test_frames_arrive_while_addresses_change(make_studio, locked, deals) -> None:
    studio = make_studio(len(deals[0]))
    render_while_addresses_change(studio, deals, locked=locked, slack=BUSY_MACHINE)


@pytest.mark.long
@pytest.mark.parametrize("locked", [False, True], ids=["open", "locked"])
@pytest.mark.parametrize("size", [2, 3, 5])
def test_the_farm_heals_each_time_that_addresses_are_dealt_anew(make_studio, size, locked) -> None:
    rng = Random(2 * size + locked)
    deals = [rng.sample(range(1, size + 3), size) for _ in range(20)]
    render_while_addresses_change(make_studio(size), deals, locked=locked)


def test_two_machines_that_swap_addresses_need_no_multicast(make_studio) -> None:
    studio = make_studio(2)
    anna, bert = studio.machines
    studio.start()
    studio.lan.multicast_off()
    studio.lan.readdress([bert.address, anna.address])
    wait_healed(studio, BUSY_MACHINE * ONE_FARM_S)


def test_the_machine_at_a_former_address_is_not_taken_for_its_former_owner(make_studio) -> None:
    studio = make_studio(2)
    anna, bert = studio.machines
    studio.start()
    lock(studio)
    (known,) = [one for one in anna.get(f"{P2P}/cluster")["nodes"] if one["name"] == "bert"]
    bert.stop()
    studio.lan.readdress([bert.address, anna.address])
    studio.wait_one_farm([anna])

    def finding(status: int) -> str:
        with anna.command("doctor", "--json") as doctor:
            findings = json.loads(doctor.wait_output(status=status))["findings"]
        return next(one["finding"] for one in findings if one["name"] == "reaching")

    assert b"does not answer" in anna.ask("GET", f"{P2P}/nodes/{known['id']}/use").body
    assert finding(0) == "bert is not found; another machine now has its address, 10.77.0.2:8080."

    no_tcp = "table ip t { chain c { type filter hook input priority 0; %s reject; }; }"
    rules = no_tcp % "iifname eth0 ip protocol tcp"
    run("ip", "netns", "exec", studio.lan.namespaces[bert.number], "nft", "-f", "-", stdin=rules)
    bert.start()
    studio.wait_one_farm([bert])
    assert finding(1).startswith("bert is running, but does not answer at 10.77.0.1:8080")
