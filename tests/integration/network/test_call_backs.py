"""Machines that cannot dial each other work together, as long as they are connected at all."""

import os
import time
from itertools import combinations, permutations

import pytest

from flamenco_p2p.bundled_files import bundled_folder
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.scripted_jobs import P2P, stand_in_for_blender, start, submit
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.test_artists_away import SKIPPED
from tests.integration.network.test_vpn import StudioFactory

SCENE = bundled_folder("examples") / "orrery.blend"
# No frame ends before all have begun, so each machine renders one.
RENDER = """set -e
echo "rendering on $(hostname)"
touch "{begun}/$1"
while [ "$(ls "{begun}" | wc -l)" -lt {count} ]; do sleep 0.05; done
(cat "$(find "{{checkout}}/" -name shot.blend)"; hostname) > "{{outputs}}/$1.frame"
"""
IN_CI = ("01 21", "01 02", "01 12")


def patterns() -> list[str]:
    """Return each way to connect three machines, whatever their names. In "01", 0 can dial 1."""
    ways = ["".join(pair) for pair in permutations("012", 2)]
    renamings = [str.maketrans("012", "".join(names)) for names in permutations("012")]
    return sorted(
        {
            min(" ".join(sorted(way.translate(names) for way in chosen)) for names in renamings)
            for count in range(2, len(ways) + 1)
            for chosen in combinations(ways, count)
            if len({frozenset(way) for way in chosen}) > 1
        }
    )


def raise_firewalls(studio: Studio, pattern: str) -> None:
    for machine in studio.machines:
        callers = [
            int(caller) for caller, called in pattern.split() if int(called) == machine.number
        ]
        studio.lan.firewall(machine.number, callers)


def start_farm(studio: Studio) -> None:
    start(*studio.machines, worker=True)
    studio.wait_one_farm()
    stand_in_for_blender(studio.machines[0], studio.folder)


def new_scene(extra_bytes: int) -> bytes:
    return (
        SCENE.read_bytes() + SKIPPED + extra_bytes.to_bytes(4, "little") + os.urandom(extra_bytes)
    )


def render_on_all(studio: Studio, artist: Machine) -> None:
    """Check that an artist gets a frame, its log and the facts from each machine."""
    folder, count = studio.folder / f"shot of {artist.name}", len(studio.machines)
    (begun := folder / "begun").mkdir(parents=True)
    (folder / "shot.blend").write_bytes(scene := new_scene(3_000_000))
    script = RENDER.format(begun=begun, count=count)
    job = submit(artist, folder / "shot.blend", folder / "frames", script, count)
    frames = [folder / "frames" / f"{number + 1}.frame" for number in range(count)]
    studio.wait(lambda: all(one.exists() for one in frames), "all frames are delivered", LONG_S)
    made_by = {one.read_bytes().removeprefix(scene).strip() for one in frames}
    assert made_by == {one.name.encode() for one in studio.machines}
    tasks = artist.get(f"/api/v3/jobs/{job}/tasks")["tasks"]
    logs = b"".join(artist.ask("GET", f"/api/v3/tasks/{one['id']}/logtail").body for one in tasks)
    assert all(b"rendering on " + name in logs for name in made_by)
    studio.wait(lambda: len(artist.get(f"{P2P}/machines")["machines"]) == count, "all answer")


@pytest.mark.parametrize(
    "pattern",
    [pytest.param(one, marks=() if one in IN_CI else pytest.mark.long) for one in patterns()],
)
def test_each_of_three_machines_gets_frames_from_all(
    make_studio: StudioFactory, pattern: str
) -> None:
    studio = make_studio(3)
    studio.start()
    studio.stop()
    raise_firewalls(studio, pattern)
    start_farm(studio)
    for artist in studio.machines:
        render_on_all(studio, artist)


@pytest.mark.parametrize("is_locked", [False, True], ids=["open", "locked"])
def test_firewalls_may_come_while_the_farm_runs(
    make_studio: StudioFactory, is_locked: bool
) -> None:
    studio = make_studio(3)
    start_farm(studio)
    if is_locked:
        studio.machines[0].run("lock", "--yes")
        studio.wait_one_farm()
    raise_firewalls(studio, "01 21")
    render_on_all(studio, studio.machines[0])


def test_a_download_alone_finds_a_new_firewall(make_studio: StudioFactory) -> None:
    """The renderer asks the artist's machine for nothing else, as neither manages the farm."""
    studio = make_studio(3)
    artist, manager, renderer = studio.machines
    start(manager, worker=False)
    studio.wait_one_farm([manager])
    stand_in_for_blender(manager, studio.folder)
    start(artist, worker=False)
    studio.wait_one_farm([manager, artist])
    start(renderer, worker=True)
    studio.wait_one_farm()
    assert studio.manager() is manager
    studio.lan.firewall(artist.number, [manager.number])
    (folder := studio.folder / "shot").mkdir()
    (folder / "shot.blend").write_bytes(new_scene(0))
    submit(artist, folder / "shot.blend", folder / "frames", f'touch "{folder}/begun"', 1)
    studio.wait((folder / "begun").exists, "the scene has arrived")
    studio.wait(lambda: relayed_at(renderer) == [artist.name], "the artist calls back")


def test_a_new_machine_finds_the_farm_from_behind_its_firewall(make_studio: StudioFactory) -> None:
    studio = make_studio(2)
    laptop, desk = studio.machines
    studio.lan.firewall(desk.number)
    start_farm(studio)
    render_on_all(studio, laptop)
    assert relayed_at(laptop) == [desk.name]
    assert relayed_at(desk) == []
    assert desk.get(f"{P2P}/node/networks")["url"] == f"http://{laptop.address}:{PORT}"
    studio.lan.firewall(desk.number, allowed=None)
    studio.wait(lambda: not relayed_at(laptop), "the desk is dialled again")


def relayed_at(machine: Machine) -> list[str]:
    return [one["name"] for one in machine.get(f"{P2P}/cluster")["nodes"] if one.get("relayed")]


def test_the_machine_that_can_be_dialled_becomes_the_manager(make_studio: StudioFactory) -> None:
    studio = make_studio(2)
    laptop, desk = studio.machines
    studio.lan.firewall(desk.number)
    studio.start([desk])
    desk.run("settings", "manager_name", "Attic")
    laptop.start()
    studio.wait_one_farm(within_s=LONG_S)
    assert studio.manager() is desk
    studio.wait(lambda: laptop.cluster().manager == laptop.name, "the laptop manages", LONG_S)


def seconds_for_a_large_scene(studio: Studio, pattern: str) -> float:
    """Return the time from the submission until the last machine begins to render."""
    artist, third, renderer = studio.machines
    raise_firewalls(studio, pattern)
    start(artist, third, worker=False)
    start(renderer, worker=True)
    studio.wait_one_farm()
    stand_in_for_blender(artist, studio.folder)
    (folder := studio.folder / pattern).mkdir()
    (folder / "shot.blend").write_bytes(new_scene(200 * 2**20))
    began_s = time.time()
    submit(artist, folder / "shot.blend", folder / "frames", f'touch "{folder}/begun"', 1)
    studio.wait((folder / "begun").exists, "the scene has arrived", LONG_S)
    studio.stop()
    return (folder / "begun").stat().st_mtime - began_s


@pytest.mark.long
def test_a_call_back_is_almost_as_fast_as_a_direct_connection(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    for machine in studio.machines:
        studio.lan.throttle(machine.number, 100)
    direct_s, call_back_s, relayed_s = (
        seconds_for_a_large_scene(studio, pattern)
        for pattern in ("01 02 10 12 20 21", "01 02 12 21", "01 21")
    )
    print(f"direct {direct_s:.1f} s, call back {call_back_s:.1f} s, relayed {relayed_s:.1f} s")  # noqa: T201 -- a measurement
    assert max(call_back_s, relayed_s) <= 1.3 * direct_s
