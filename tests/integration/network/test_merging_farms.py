"""Farms meet, merge, split and lose machines, only as their users decide."""

from collections.abc import Callable
from functools import partial

from tests.integration.network.lab.load import Load, submit
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.studio import LONG_S, Studio, is_one_farm

StudioFactory = Callable[..., Studio]


def sees(machine: Machine, farm: str) -> bool:
    return farm in machine.cluster().strangers


def test_two_farms_stay_separate_until_one_accepts_the_other(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(4)
    left, right = studio.machines[:2], studio.machines[2:]
    studio.lan.partition([0, 1], [2, 3])
    for side in (right, left):
        studio.start(side)
    farms = [side[0].cluster().farm_id for side in (left, right)]
    assert farms[0] != farms[1]
    little = {"submitters": 1, "workers": 2}
    with Load(studio, left, **little) as here, Load(studio, right, **little, seed=1) as there:
        for load in (here, there):
            load.wait_progress()
        studio.lan.heal()
        for machine, stranger in zip(studio.machines, [farms[1]] * 2 + [farms[0]] * 2, strict=True):
            studio.wait(partial(sees, machine, stranger), f"{machine.name} sees the others", LONG_S)
        for side, farm in zip((left, right), farms, strict=True):
            studio.wait_one_farm(side)
            assert side[0].cluster().farm_id == farm
        assert left[0].ask("GET", f"/api/v3/jobs/{next(iter(there.ledger.jobs))}").status == 404
        assert right[0].ask("GET", f"/api/v3/jobs/{next(iter(here.ledger.jobs))}").status == 404
        assert "become one farm" in left[1].run("accept", farms[1])
        studio.wait_one_farm(within_s=LONG_S)
        for load in (here, there):
            load.rest()
        for load in (here, there):
            load.settle()
    left[0].stop()
    left[0].start()
    studio.wait_one_farm()


def test_a_node_that_leaves_has_its_own_farm_until_it_is_told_to_join(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    studio.start()
    studio.wait_voters(2)
    job = submit(studio.machines[0])
    gone = studio.manager()
    (other,) = studio.others(gone)
    farm = other.cluster().farm_id
    gone.run("leave", "--yes")

    def is_apart() -> bool:
        return is_one_farm([gone]) and gone.cluster().farm_id != farm

    studio.wait(is_apart, f"{gone.name} is a farm of its own")
    studio.wait(lambda: [*other.cluster().roles] == [other.name], f"{gone.name} is forgotten")
    assert gone.ask("GET", f"/api/v3/jobs/{job}").status == 404
    later = submit(other)
    studio.wait(
        lambda: sees(gone, farm) and is_apart(), f"{gone.name} meets the farm as a stranger", LONG_S
    )
    log = other.folder / "logs/node.log"
    studio.wait(lambda: "belongs to another farm" in log.read_text(), "the farm meets it, too")
    assert "accept" not in other.run("status"), "only the machine that left can undo that"
    gone.stop()
    gone.start("--join", other.address)
    studio.wait_one_farm()
    gone.stop()
    gone.start()
    studio.wait_one_farm()
    assert gone.cluster().farm_id == farm
    for each in (job, later):
        assert gone.get(f"/api/v3/jobs/{each}")["id"] == each


def test_a_node_that_was_started_with_join_stays_away_after_it_has_left(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    first, gone = studio.machines
    studio.start([first])
    gone.start("--join", first.address)
    studio.wait_one_farm()
    submit(first)
    farm = first.cluster().farm_id
    gone.run("leave", "--yes")
    studio.wait(
        lambda: sees(gone, farm) and gone.cluster().farm_id != farm,
        f"{gone.name} meets the farm as a stranger",
        LONG_S,
    )


def test_after_a_split_the_last_request_wins_even_if_it_changed_nothing(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    studio.start()
    studio.wait_voters(2)
    there = studio.manager()
    (here,) = studio.others(there)  # it is not the manager, so none of its requests arrives late
    paused, canceled, binned, resumed = (submit(here) for _ in range(4))
    studio.wait(lambda: there.get(f"/api/v3/jobs/{resumed}"), "both know the jobs")
    studio.lan.partition([here.number], [there.number])

    def send(machine: Machine, method: str, path: str, body: object = None) -> None:
        answer = studio.wait(
            lambda: machine.ask(method, path, body), f"{machine.name} hears it", LONG_S
        )
        assert answer.status == 204

    def set_status(machine: Machine, job: str, status: str) -> None:
        body = {"status": status, "reason": "a test"}
        send(machine, "POST", f"/api/v3/jobs/{job}/setstatus", body)

    set_status(here, paused, "paused")
    set_status(here, canceled, "canceled")
    send(here, "POST", f"/api/p2p/v1/jobs/{binned}/bin")
    set_status(here, resumed, "paused")
    set_status(here, resumed, "queued")
    for job in (paused, canceled):
        set_status(there, job, "queued")  # no change on this side
    send(there, "DELETE", f"/api/p2p/v1/jobs/{binned}/bin")
    set_status(there, resumed, "paused")
    studio.lan.heal()
    studio.wait_one_farm(within_s=LONG_S)
    for machine in studio.machines:
        jobs = [machine.get(f"/api/v3/jobs/{job}") for job in (paused, canceled, binned, resumed)]
        assert [job["status"] for job in jobs] == ["queued", "queued", "queued", "paused"]
