"""Jobs wait for each other while the network is split, and while managers die."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.studio import Studio
from tests.support.projects.blenders import run_script

pytestmark = pytest.mark.long

StudioFactory = Callable[..., Studio]
ECHO = ("submit", "--type", "echo-sleep-test", "--set", "message=hello", "--json")


def job(machine: Machine, id_: str) -> Any:
    return machine.get(f"/api/v3/jobs/{id_}")


def test_a_chain_of_one_part_is_held_up_by_a_job_that_the_other_part_canceled(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(2)
    studio.start()
    anna, ben = studio.machines

    def submit(name: str, *more: str) -> str:
        return str(json.loads(anna.run(*ECHO, "--name", name, *more))["id"])

    sim = submit("sim")
    render = submit("render", "--after", sim)
    studio.wait_one_farm()
    studio.lan.partition([0], [1])
    for machine in studio.machines:
        studio.manager([machine])
    encode = submit("encode", "--after", render)
    anna.run("conditions", render, "--max-machines", "2")
    ben.run("conditions", render, "--not-before", "2001-01-01T00:00Z")
    ben.run("cancel", sim)
    studio.lan.heal()
    studio.wait_one_farm()
    for machine in studio.machines:
        assert job(machine, sim)["summary"]["holds_up"] == "It holds up “render”, “encode”."
        assert job(machine, encode)["summary"]["waits_for"] == "It waits for “render”."
        assert {*job(machine, render)["conditions"]} == {"after", "max_machines", "not_before"}


@pytest.mark.blender
def test_a_bake_is_rendered_although_the_manager_dies_between_the_links(
    make_studio: StudioFactory, tmp_path: Path
) -> None:
    studio = make_studio(3)
    for machine in studio.machines:
        machine.start(worker=True)
    studio.wait_one_farm()
    studio.wait_voters(3)
    manager = studio.manager()
    artist, _ = others = studio.others(manager)
    run_script("installed", "make_simulations", tmp_path / "sim.blend")
    submitted = artist.run(
        "submit", str(tmp_path / "sim.blend"), "--type", "bake-then-render", "--json"
    )
    bake = json.loads(submitted[submitted.index("{") :])["id"]
    after = json.loads(artist.run(*ECHO, "--after", bake))["id"]
    studio.wait(lambda: list(tmp_path.glob("render/sim/*/bake_*/sim.blend")), "it is baked", 200)
    manager.kill()
    studio.manager(others)
    studio.wait(lambda: job(artist, after)["status"] == "completed", "the chain is done", 400)
    assert job(artist, bake)["status"] == "completed"
    studio.wait(lambda: list(tmp_path.glob("render/sim/*/*.mp4")), "the video arrives")
    studio.wait(lambda: len(list(tmp_path.glob("render/sim/*/*.png"))) == 6, "all frames arrive")
