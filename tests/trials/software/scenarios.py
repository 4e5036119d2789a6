"""The scenarios in which a farm of real installations gets Blender and new versions."""

import json
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Container
from pathlib import Path
from typing import IO, Any

from downloads import program as this_checkout
from flamenco_p2p.distribution.blender_wheel import PYTHON_VARIABLE
from tests.integration.network.lab.machine import ENTER, Machine
from tests.integration.network.lab.namespaces import in_the_machines_network
from tests.integration.network.lab.studio import Studio
from tests.support.embedded import inherited_variables
from tests.trials.software.installations import build_wheel, install, portable_blender, run

LONG_S = 900.0
SCENE = """
import bpy, sys
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x = scene.render.resolution_y = 32
wait = "__import__('time').sleep(1) or 1"  # frames take their time without using the processor
bpy.data.objects["Cube"].driver_add("scale", 0).driver.expression = f"frame * 0 + ({wait})"
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
"""
# Added to `node.py`. The machine that gives the version has to run it, so it is spared.
FAULTS = {
    "did not start": "raise RuntimeError('broken on purpose')",
    "not back in the farm": (
        "import flamenco_p2p.wire.cluster.peer_protocol as a; a.decode_greeting = lambda _: None"
    ),
    "crashed after 1 minute": (
        "import os, threading; timer = threading.Timer(60, os.abort); timer.daemon = True; "
        "timer.start()"
    ),
    "(exit status 70)": (  # only its worker
        "from flamenco_p2p.worker.loop import WorkerLoop; "
        "run = WorkerLoop._handle_events; "
        "WorkerLoop._handle_events = lambda self: asyncio.wait_for(run(self), 30)"
    ),
}


class InstalledMachine(Machine):
    """A machine with an installation of its own."""

    @property
    def environment(self) -> Path:
        return self.folder.with_name(f"{self.name}-python")

    def _program(self, *words: str, output: IO[bytes]) -> subprocess.Popen[bytes]:
        program = [str(self.environment / "bin" / "flamenco-p2p"), "--data-dir", str(self.folder)]
        variables = inherited_variables() | {  # so that it has no embedded Blender
            PYTHON_VARIABLE: "", "XDG_DATA_HOME": str(self.environment),
        }  # fmt: skip
        return subprocess.Popen(
            [sys.executable, "-S", "-E", str(ENTER), *self.where(), *program, *words],
            env=variables | self.environ | {"FLAMENCO_P2P_USE": "always"},
            cwd=self.log.parent, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
        )  # fmt: skip


class Scenarios:
    """A farm of three with the version of the commit `before`."""

    def __init__(self, studio: Studio, before: str) -> None:
        self.studio, self.folder = studio, studio.folder
        self.machines = [
            InstalledMachine(studio.lan, one.number, self.folder, one.name)
            for one in studio.machines
        ]
        studio.machines = [*self.machines]
        self.anna = self.machines[0]
        self._outputs: dict[str, Path] = {}
        with in_the_machines_network():  # the build backend comes from its registry
            old = build_wheel(before, self.folder / "before")
            self.wheel = this_checkout.build_wheel(self.folder / "now")
        for machine in self.machines:
            install(old, machine.environment)
            machine.environ["HOME"] = str(self.folder / f"{machine.name}-home")
            machine.start(worker=True)
        studio.wait_one_farm()

    def blender(self) -> None:
        """A job that needs the Blender of one machine renders on all."""
        program = portable_blender(self.folder / "anna-home" / "blender-5.0")
        scene = self._scene(program)
        for attempt in ("first", "second"):
            began_s, job = time.monotonic(), self._submit(scene, 200)
            self._wait(lambda job=job: len(self._renderers(job)) == 3, "all render")
            say(f"The {attempt} job renders on all three after {time.monotonic() - began_s:.0f} s.")
            self.anna.run("cancel", job)
        copies = [self._node_log(one).count("copying Blender") for one in self.machines]
        assert copies == [0, 1, 1], copies
        say(self.anna.run("versions"))

    def update(self) -> None:
        """The farm updates itself while it renders."""
        self.anna.run("settings", "update_trial", "5s")
        job = self._submit(self._scene("blender"), 2000)  # it outlasts the slowest update
        self._wait(lambda: len(self._renderers(job)) == 3, "all render")
        self._give_anna("pass", later_min=0)
        with self.machines[1].command("update", "--wait") as command:
            say(command.wait_output(LONG_S))
        self._wait(lambda: self._states() == ["current"] * 3, "all are updated")
        self.studio.wait_one_farm()
        earlier = {task["id"] for task in self._tasks(job) if task["status"] == "completed"}
        self._wait(lambda: len(self._renderers(job, earlier)) == 3, "all render again")
        assert not [task for task in self._tasks(job) if "failed" in task["status"]]
        self._wait(
            lambda: len([*self._outputs[job].rglob("*.png")]) > len(earlier), "frames arrive"
        )
        assert not [
            machine.name for machine in self.machines if "rows differ" in self._node_log(machine)
        ]
        say(f"{len(earlier)} frames were rendered meanwhile.")
        self.anna.run("cancel", job)

    def broken(self) -> None:
        """Machines go back from each broken version, and the update stops."""
        self.anna.run("settings", "update_trial", "90s")
        for number, (words, fault) in enumerate(FAULTS.items(), 1):
            self._give_anna(fault, later_min=number)
            self.anna.run("update")
            self._wait(lambda: not self._report()["is_running"], "the update ends")
            report = self._report()
            assert sorted(self._states()) == ["current", "failed", "outdated"], report
            assert any(words in one["text"] for one in report["machines"])
            say(self.anna.run("versions"))

    def alone(self) -> None:
        """A machine keeps a good version although the others leave while it starts."""
        self.anna.run("settings", "update_trial", "130s")  # longer than the supervisor waits
        self._give_anna("pass  # alone", later_min=8)
        self.anna.run("update")
        files = {one: one.folder / "updates" / "state.json" for one in self.machines[1:]}

        def state(machine: Machine) -> Any:
            return json.loads(files[machine].read_text()) if files[machine].exists() else {}

        first = self.studio.wait(
            lambda: next((one for one in files if state(one).get("trial")), None), "one restarts"
        )
        self.studio.lan.isolate(first.number)
        self._wait(lambda: not state(first)["trial"], "its canary period ends")
        assert not state(first)["failure"], state(first)
        self.anna.run("settings", "update_trial", "5s")
        self.studio.lan.heal()
        self._wait(lambda: self._states() == ["current"] * 3, "all are updated")

    def killed(self) -> None:
        """A machine that is killed at any moment of its update starts again."""
        self.anna.run("settings", "update_trial", "5s")
        self._give_anna("...", later_min=10)
        bert, kills = self.machines[1], 0
        while self._states() != ["current"] * 3:
            if self._report()["offer"]:
                self.anna.run("update")
            if kills < 8 and (machine := self._report()["machines"][1])["state"] == "updating":
                time.sleep(random.uniform(0, 10))
                bert.kill()
                bert.start(worker=True)
                self._wait(lambda: self._states()[1] != "off", "bert is back")
                say(f"Killed bert after it was seen as it {machine['text']}; it is back.")
                kills += 1
            time.sleep(0.5)

    def _give_anna(self, fault: str, *, later_min: int) -> None:
        self.anna.stop()
        package = install(self.wheel, self.anna.environment)
        committed = package / "committed.txt"
        committed.write_text(str(int(committed.read_text()) + 60 * later_min + 1))
        with (package / "node.py").open("a") as file:  # the commit itself may change only tests
            file.write(f"if __import__('socket').gethostname() != 'anna':\n    {fault}\n")
        self.anna.start(worker=True)
        self._wait(lambda: self._report()["offer"], "the update is offered")
        say(self._report()["offer"])

    def _scene(self, blender: object) -> Path:
        script, scene = self.folder / "make.py", Path(tempfile.mkdtemp(dir=self.folder)) / "a.blend"
        script.write_text(SCENE)
        run(blender, "-b", "--factory-startup", "-P", script, "--", scene)
        return scene

    def _submit(self, scene: Path, frames: int) -> str:
        before = {job["id"] for job in self._get("/api/v3/jobs")["jobs"]}
        output = tempfile.mkdtemp(dir=self.folder)
        self.anna.run("submit", str(scene), "--frames", f"1-{frames}", "--output", output)
        (job,) = {job["id"] for job in self._get("/api/v3/jobs")["jobs"]} - before
        self._outputs[job] = Path(output)
        return str(job)

    def _renderers(self, job: str, without: Container[str] = ()) -> set[str]:
        """Return the machines that have completed a task, apart from the tasks with these ids."""
        tasks = (task for task in self._tasks(job) if task["id"] not in without)
        return {task["worker"]["name"] for task in tasks if task["status"] == "completed"}

    def _tasks(self, job: str) -> Any:
        return self._get(f"/api/v3/jobs/{job}/tasks")["tasks"]

    def _report(self) -> Any:
        return self._get("/api/p2p/v1/update")

    def _get(self, path: str) -> Any:
        """Ask until the farm answers: each restart may leave it without a manager for a moment."""
        return self.studio.wait(lambda: self.anna.get(path), f"{path} is answered")

    def _states(self) -> list[str]:
        return [one["state"] for one in self._report()["machines"]]

    def _wait(self, holds: Callable[[], object], what: str) -> None:
        self.studio.wait(lambda: time.sleep(1) or holds(), what, LONG_S)

    def _node_log(self, machine: Machine) -> str:
        return (machine.folder / "logs" / "node.log").read_text()


def say(text: str) -> None:
    print(text, flush=True)  # noqa: T201 -- this is a command
