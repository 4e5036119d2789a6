"""Machines find each other and form one farm."""

import re
from collections.abc import Callable
from functools import partial
from itertools import permutations

import pytest

from flamenco_p2p.config import PEERS_FILE
from tests.integration.network.lab.load import submit
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.namespaces import run
from tests.integration.network.lab.studio import LONG_S, Studio

StudioFactory = Callable[..., Studio]


@pytest.mark.parametrize("size", [5, pytest.param(20, marks=pytest.mark.long)])
def test_machines_started_together_form_one_farm(make_studio: StudioFactory, size: int) -> None:
    studio = make_studio(size)
    for machine in studio.machines:
        machine.start()
    studio.wait_one_farm(within_s=LONG_S)


@pytest.mark.parametrize("size", [3, pytest.param(5, marks=pytest.mark.long)])
def test_machines_started_one_by_one_join_the_existing_farm(
    make_studio: StudioFactory, size: int
) -> None:
    studio = make_studio(size)
    first = studio.machines[0]
    studio.start([first])
    farm, job = first.cluster().farm_id, submit(first)
    for number, machine in enumerate(studio.machines[1:], 2):
        machine.start()
        studio.wait_one_farm(studio.machines[:number])
    assert {machine.cluster().farm_id for machine in studio.machines} == {farm}
    for machine in studio.machines:
        assert machine.get(f"/api/v3/jobs/{job}")["id"] == job


def test_without_multicast_one_address_to_join_is_enough(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    studio.lan.multicast_off()
    first, *others = studio.machines
    studio.start([first])
    farm = first.cluster().farm_id
    for machine in others:
        machine.start("--join", first.address)
    studio.wait_one_farm()
    assert others[0].cluster().farm_id == farm


def test_a_machine_joins_the_named_farm_that_it_is_told_to_join(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(3)
    first, joining, contradicting = studio.machines
    first.start("--farm", "Studio")
    studio.wait_one_farm([first])
    submit(first)
    joining.start("--join", first.address)
    studio.wait_one_farm([first, joining])
    contradicting.start("--join", first.address, "--farm", "Paper")
    studio.wait(
        lambda: "it belongs to the farm “Studio”" in contradicting.log_tail(100),
        "the log says why a machine does not join",
    )
    assert contradicting.cluster().farm_id != first.cluster().farm_id
    studio.wait_one_farm([first, joining])


def test_a_machine_on_another_network_says_how_it_can_join(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    first, far = studio.machines
    here, there = (("ip", "-n", name, "-batch", "-") for name in studio.lan.namespaces[:2])
    moved = ["addr flush dev eth0", "addr add 10.78.0.2/24 dev eth0"]
    run(*there, stdin=[*moved, f"route add {first.address} dev eth0"])
    run(*here, stdin=["route add 10.78.0.2 dev eth0"])
    first.start("--no-discovery")
    studio.wait_one_farm([first])
    far.start("--no-discovery", "--join", first.address)
    studio.wait(lambda: "Submit a scene" in far.log_tail(), "the node has started")
    (line,) = (line for line in far.log_tail().splitlines() if line.startswith("  farm "))
    assert "add 10.78.0.0/24 to “Allowed networks”" in line
    assert "flamenco-p2p settings callers" in line
    assert "flamenco-p2p settings callers" in far.run("status")
    assert not re.search(r"--data-dir \S+ settings callers", far.log_tail())
    assert "10.78.0.2 is not on an allowed network" in far.get("/api/p2p/v1/cluster")["notes"][0]
    first.run("settings", "callers", "10.78.0.0/24")
    advice = studio.wait(
        lambda: re.search(r"`flamenco-p2p --data-dir \S+ (accept \w+)`", far.log_tail()), "advice"
    )
    assert advice is not None
    far.run(*advice[1].split())
    studio.wait_one_farm()
    assert "refuses" not in str(far.get("/api/p2p/v1/cluster")["notes"])


def test_a_copied_data_folder_becomes_a_new_node(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    anna, bert, copy = studio.machines
    studio.start([anna, bert])
    job = submit(bert)
    studio.wait_one_farm([anna, bert])
    bert.stop()
    copy.become_copy_of(bert)
    bert.start()
    copy.start()
    studio.wait_one_farm()
    names = anna.cluster().roles
    assert len(names) == 3
    assert copy.get(f"/api/v3/jobs/{job}")["id"] == job


# --- restarts of all machines


def is_up(machine: Machine) -> bool:
    return bool(machine.cluster().farm_id)


@pytest.mark.parametrize("size", [2, pytest.param(3, marks=pytest.mark.long)])
def test_a_farm_restarted_in_any_order_keeps_its_jobs(
    make_studio: StudioFactory, size: int
) -> None:
    studio = make_studio(size)
    studio.start()
    farm = studio.machines[0].cluster().farm_id
    jobs = []
    orders = list(permutations(studio.machines))
    for turn, order in enumerate(orders):
        jobs.append(submit(order[0]))
        for machine in reversed(order):
            machine.kill() if turn % 2 else machine.stop()
        for machine in order:
            machine.start()
            studio.wait(partial(is_up, machine), f"{machine.name} is up")
        studio.wait_one_farm()
        assert studio.machines[0].cluster().farm_id == farm
        for job in jobs:
            assert order[-1].get(f"/api/v3/jobs/{job}")["id"] == job


@pytest.mark.long
def test_one_of_three_continues_alone_and_the_others_rejoin(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    studio.start()
    studio.wait_voters(3)
    for machine in studio.machines:
        machine.kill()
    early, *late = studio.machines
    studio.start([early])
    job = submit(early)
    for machine in late:
        machine.start()
    studio.wait_one_farm()
    assert late[0].get(f"/api/v3/jobs/{job}")["id"] == job


def test_a_farm_does_not_wait_for_removed_machines(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    anna, *others = studio.machines
    studio.start()
    studio.wait_voters(3)
    book = anna.folder / PEERS_FILE
    studio.wait(
        lambda: book.exists() and all(f'"{one.name}"' in book.read_text() for one in others),
        "the names of the others are saved",
    )
    for machine in studio.machines:  # one that stops leaves the others as a whole farm
        machine.kill()
    anna.start()

    def is_provisional() -> bool:
        return bool(anna.get("/api/p2p/v1/cluster")["provisional"])

    studio.wait(lambda: anna.cluster().manager and is_provisional(), "others are missing")
    for other in others:
        anna.run("forget", other.name, "--yes")
    assert not is_provisional()
    assert "continues without" not in anna.run("status")
