"""Nodes in processes of their own update each other, go back, and go on rendering."""

import sqlite3
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import Any

import psutil
import pytest
from PIL import Image

from flamenco_p2p import __version__, routes
from flamenco_p2p.common.machine.node_search import read_address
from flamenco_p2p.common.machine.program_folder import COMMITTED_FILE
from flamenco_p2p.distribution.archives import wheel_contents
from flamenco_p2p.features.software import updates
from flamenco_p2p.store.tables import FORMAT
from tests.integration.farm.api import requests
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.other_builds import (
    LIMIT_S,
    ask,
    command,
    install,
    joining,
    process,
    report,
    set_trial,
    with_version,
)
from tests.integration.farm.studio import (
    NO_VIDEO,
    before_each_frame,
    patiently,
    run_command,
    save_scene,
)
from tests.trials.software.strangers import DATA_FOLDERS, Strangers

UPDATED = {"FLAMENCO_P2P_UPDATES": "always", "FLAMENCO_P2P_USE": "always"}
FRAMES = 30
BRIGHTER_WITH_EACH_FRAME = f"""
scene.frame_end = {FRAMES}
bpy.data.objects.remove(bpy.data.objects["Cube"])
colour = scene.world.node_tree.nodes["Background"].inputs["Color"]
for frame in range(1, {FRAMES + 1}):
    colour.default_value = (frame / 32,) * 3 + (1,)
    colour.keyframe_insert("default_value", frame=frame)
"""
AWAIT_TICKET = """
folder = {folder!r}
machine = os.path.relpath(bpy.data.filepath, folder).split(os.sep)[0]
with open(f"{{folder}}/begun", "a") as begun:
    begun.write(f"{{machine}} {{scene.frame_current}}\\n")
while not os.path.exists(f"{{folder}}/open"):
    if os.path.exists(ticket := f"{{folder}}/ticket-{{machine}}"):
        return os.remove(ticket)
    time.sleep(0.05)
"""

wait = partial(patiently, within_s=LIMIT_S)


def test_a_later_build_of_the_same_version_is_taken_and_given_up_on_request(tmp_path: Path) -> None:
    files = wheel_contents() | {f"flamenco_p2p/{COMMITTED_FILE}": b"4000000000"}
    files["flamenco_p2p/node.py"] += b"# a later commit\n"
    anna, bert = tmp_path / "anna", tmp_path / "bert"
    with (
        process(anna, "--solo", PYTHONPATH=install(tmp_path / "new", files)),
        process(bert, *joining(anna), **UPDATED) as running,
    ):
        wait(lambda: report(bert)["offer"])
        (strangers := Strangers()).fill(bert, DATA_FOLDERS)
        set_trial(bert, "0s")
        assert "All machines have" in run_command(bert, "update", "--wait").output
        assert updates.read_state(bert).current.committed_s == 4000000000

        run_command(anna, "update", "--undo")
        assert updates.read_state(bert).current is None
        wait(lambda: report(anna)["offer"].startswith(f"Update 1 machine to {__version__} of 2096"))
        assert running.poll() is None
    assert running.returncode == 0
    assert read_address(bert) is None
    assert strangers.lost() == []


def with_a_further_field(version: str) -> dict[str, bytes]:
    """Return this program with the two lines that a new stored field takes."""
    files = with_version(version)
    for name, before, added in (
        ("schema.py", "\n\nclass Workers(", "    colour = _text.field(TEXT)\n"),
        ("migrations/formats.py", "}\n\nFORMAT", f"    {FORMAT + 1}: Migration(),\n"),
    ):
        text = files[path := f"flamenco_p2p/store/{name}"].decode()
        assert text.count(before) == 1
        files[path] = text.replace(before, added + before).encode()
    return files


def format_of(machine: Path) -> int:
    with closing(sqlite3.connect(f"file:{machine / 'farm.db'}?mode=ro", uri=True)) as db:
        return db.execute("PRAGMA user_version").fetchone()[0]


def statuses(machine: Path) -> dict[str, str]:
    jobs = ask(machine, "GET", "/api/v3/jobs").says(200).json()["jobs"]
    return {job["name"]: job["status"] for job in jobs}


def own_node(machine: Path, **settings: Any) -> NodeInAThread:
    """Return a node with this version, which starts sooner than a process."""
    return NodeInAThread(machine, name=machine.name, solo=False, discovery=False, **settings)


def let_a_laptop_work_alone(laptop: Path, desk: Path) -> None:
    with ExitStack() as at_home:
        with own_node(desk) as first:
            second = at_home.enter_context(own_node(laptop, join=(first.url,)))
            wait(lambda: len(second.farm.cluster.view().voters) == 2)
        wait(lambda: second.farm.cluster.is_manager)
        with closing(requests.Farm(second.url)) as farm:
            job = farm.submit(name="at home")["id"]
            farm.set_job(job, "cancel-requested").says(204)
            farm.jobs.clear()


class Gate:
    """Lets each frame of a scene wait until the test lets its machine go on."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.scene_code = before_each_frame(AWAIT_TICKET.format(folder=str(folder)))
        (folder / "begun").touch()

    def begun(self) -> list[list[str]]:
        """Return machine and frame for each render so far."""
        return [line.split() for line in (self._folder / "begun").read_text().splitlines()]

    def let_pass(self, machine: str) -> None:
        (self._folder / f"ticket-{machine}").touch()

    def open(self) -> None:
        (self._folder / "open").touch()

    def rows(self, asked: Path) -> dict[str, Any]:
        """Return the update's rows by name. Only a machine that has to restart ends its frame."""
        rows = {one["name"]: one for one in report(asked)["machines"]}
        for name, row in rows.items():
            if row["text"].startswith("finishes its frames"):
                self.let_pass(name)
        return rows

    def canary(self, asked: Path) -> Path:
        """Wait until a machine tries the new version, and return its data folder."""

        def canaries() -> list[str]:
            return [name for name, row in self.rows(asked).items() if "canary" in row["text"]]

        wait(canaries)
        (name,) = canaries()
        return self._folder / name


def kill_new_version(supervisor: subprocess.Popen[bytes]) -> None:
    children = psutil.Process(supervisor.pid).children()
    (node,) = (one for one in children if "--until-input-ends" in one.cmdline())
    node.kill()


@pytest.mark.blender
@pytest.mark.usefixtures("forked_blender")
def test_a_farm_gets_a_new_format_while_it_renders(tmp_path: Path) -> None:
    anna, bert, carl, dora = (tmp_path / name for name in ("anna", "bert", "carl", "dora"))
    gate, scene, frames = Gate(tmp_path), tmp_path / "shot.blend", tmp_path / "frames"
    new = install(tmp_path / "new", with_a_further_field("90.0.0"))
    save_scene(scene, BRIGHTER_WITH_EACH_FRAME + gate.scene_code)
    let_a_laptop_work_alone(dora, anna)

    with ExitStack() as stack:
        with own_node(anna) as first:
            nodes = {
                one: stack.enter_context(process(one, *joining(anna), renders=True, **UPDATED))
                for one in (bert, carl)
            }
            wait(lambda: len(first.farm.cluster.view().voters) == 3)
            run_command(bert, "submit", scene, "--output", frames, *NO_VIDEO)
            wait(lambda: len({machine for machine, _ in gate.begun()}) == 2)
        stack.enter_context(process(anna, renders=True, PYTHONPATH=new, **UPDATED))
        stack.callback(gate.open)
        wait(lambda: report(carl)["offer"] == "Update 2 machines to 90.0.0")
        # Only the older machines know of these frames.
        wait(lambda: gate.let_pass("bert") or len(gate.begun()) >= 8)

        # A canary that crashes goes back with its data, and stops the update.
        run_command(carl, "update")
        failing = gate.canary(asked=anna)
        (other,) = {bert, carl} - {failing}
        assert (format_of(failing), format_of(other)) == (FORMAT + 1, FORMAT)
        assert "shot" in command(failing, "jobs")
        kill_new_version(nodes[failing])
        wait(lambda: not (now := report(other))["is_running"] and "has failed" in now["headline"])
        assert gate.rows(anna)[other.name]["state"] == "outdated"
        assert (format_of(failing), [*statuses(failing)]) == (FORMAT, ["shot"])

        # While it has its former data, a person can send it back, too.
        run_command(failing, "update")
        assert gate.canary(asked=failing) == other
        run_command(failing, "update", "--undo")
        wait(lambda: gate.rows(failing)[other.name]["state"] == "outdated")
        assert (format_of(other), [*statuses(other)]) == (FORMAT, ["shot"])

        set_trial(anna, "0s")
        with ThreadPoolExecutor() as threads:
            following = threads.submit(command, bert, "update", "--wait")
            wait(lambda: gate.rows(anna) and following.done())
        assert "All machines that are on have version 90.0.0." in following.result()
        assert "newer format" in report(carl)["why_no_undo"]
        ask(carl, "POST", routes.UNDO_UPDATE.path).says(409)  # Dora is still updated below.

        assert len({frame for _, frame in gate.begun()}) < FRAMES
        gate.open()
        stack.enter_context(process(dora, *joining(anna), **UPDATED))
        wait(lambda: report(bert)["headline"] == "All machines have version 90.0.0.")
        wait(lambda: statuses(carl) == {"shot": "completed", "at home": "canceled"})
        wait(lambda: len([*frames.rglob("*.png")]) == FRAMES)
        assert {format_of(one) for one in (anna, bert, carl, dora)} == {FORMAT + 1}

    brightness = [brightness_of(path) for path in sorted(frames.rglob("*.png"))]
    assert brightness == sorted({*brightness})
    renders = Counter(frame for _, frame in gate.begun())
    assert renders.total() <= FRAMES + 4, gate.begun()  # one for each start of the new version


def brightness_of(path: Path) -> int:
    with Image.open(path) as image:
        return sum(image.convert("L").tobytes())
