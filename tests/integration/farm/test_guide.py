"""Every command of the guide works as it stands; only an invitation's code and address are put in.

The commands of a chapter run in their order, on a real farm whose only machine sleeps unless a
command needs frames. So jobs keep their state, whatever the speed of this machine.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
from contextlib import ExitStack

import pytest
from click.testing import CliRunner

from flamenco_p2p.api.pages.documents import MANUAL, read_index
from flamenco_p2p.cli import selftest
from flamenco_p2p.cli.program import program
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import copy_known_blenders
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.integration.farm.test_autostart import home  # noqa: F401 -- a fixture

pytestmark = [
    pytest.mark.blender,
    pytest.mark.linux,
    pytest.mark.usefixtures("forked_blender", "forked_nodes", "home"),
]

SCENES = """
import bpy, os
scene = bpy.context.scene
scene.render.engine = "CYCLES"
scene.render.resolution_x = scene.render.resolution_y = 16
scene.cycles.samples, scene.cycles.use_denoising = 1, False
bpy.data.texts.new("Farm Variants").write('{"red": {"samples": 2}, "blue": {"samples": 3}}')
for name in ("shot", "chair", "shots/010", "comp", "long", "broken"):
    scene.frame_end = 500 if name == "long" else 5
    scene.render.filepath = "//out/" + os.path.basename(name) + "_"
    scene.camera = None if name == "broken" else scene.camera
    bpy.ops.wm.save_as_mainfile(filepath=os.path.abspath(name + ".blend"))
"""
ONLY_THIS_MACHINE = 'name = "anna"\nhost = "127.0.0.1"\nport = 0\ndiscovery = false\n'
MAY_ALSO_END = {  # a test may have no network, and uninstalls nothing
    "doctor": (1, "is running"),
    "home": (2, "has no network"),
    "selftest": (1, "The job is completed"),
    "uninstall": (1, "This will be deleted"),
}


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    for name in ("shots", "textures"):
        (folder / name).mkdir()
    argv = [
        "blender",
        "-b",
        "--factory-startup",
        "--python-exit-code",
        "3",
        "--python-expr",
        SCENES,
    ]
    subprocess.run(argv, cwd=folder, check=True, capture_output=True, timeout=LIMIT_S)
    return folder


class Reader:
    """Types the commands, and brings about the situations that the guide describes for them."""

    def __init__(self, folder, stack):
        self.stack, self.code = stack, ""
        self.anna = self.machine(folder)
        self.anna.run("worker", "anna", "sleep")

    def machine(self, folder, *options):
        farm = Farm(folder)
        farm.data_dir.mkdir(parents=True)
        (farm.data_dir / "flamenco-p2p.toml").write_text(ONLY_THIS_MACHINE)
        farm.start(*options)
        self.stack.callback(lambda: farm.node and farm.stop())
        return farm

    def has_status(self, status):
        return self.anna.answer("jobs")["jobs"][-1]["status"] == status

    def render(self, until):
        self.anna.run("worker", "anna", "wake")
        eventually(until, LIMIT_S)
        self.anna.run("worker", "anna", "sleep")

    def cancel_all(self):
        for job in self.anna.answer("jobs", "--status", "queued,active")["jobs"]:
            self.anna.run("cancel", job["id"])

    def prepare(self, words):
        """Provide the jobs and files that a command is about."""
        anna = self.anna
        if "last" in words and not anna.answer("jobs")["jobs"]:
            anna.run("submit", "shot.blend")
        match words:
            case ["submit", *_, "--wait"]:
                anna.run("worker", "anna", "wake")
            case ["submit", *_, "--test"]:
                self.cancel_all()
                shutil.copy("long.blend", "shot.blend")  # a short job may finish without approval
            case ["fetch", *_]:
                self.render(lambda: self.has_status("completed"))
            case ["errors", *_]:
                self.cancel_all()
                anna.run("submit", "broken.blend", "--missing-ok")
                self.render(lambda: self.has_status("failed"))
            case ["import", folder]:
                anna.run("export", folder)

    def meet(self, words):
        """Provide the other machines that a command is about; return the one to type it on."""
        anna, address = self.anna, self.anna.url.removeprefix("http://").strip("/")
        match words:
            case ["accept", name]:
                other = self.machine(anna.folder / name, "--no-worker", "--farm", name)
                for farm in (anna, other):
                    farm.run("submit", "--type", "echo-sleep-test", "--set", "message=hello")
                other.stop()
                self.stack.enter_context(other.running("--no-worker", "--join", address))
                eventually(lambda: name in anna.run("status").stdout, LIMIT_S)
            case ["admit"]:
                bert = ("--data-dir", "bert", "--name", "bert", "--no-worker", "--join", address)
                alone = ("--host", "127.0.0.1", "--port", "0", "--no-discovery")
                self.stack.enter_context(anna.running(*bert, *alone))
                eventually(lambda: anna.answer("access")["requests"], LIMIT_S)
            case ["join", *_]:
                words[1:] = self.code, address
                return self.machine(anna.folder / "carl", "--name", "carl", "--no-worker")
        return anna

    def type(self, line):
        words = shlex.split(line, comments=True)[1:]
        self.prepare(words)
        farm, is_refused = self.meet(words), words == ["uninstall"]  # it would be this checkout
        if words == ["--open"]:  # opens the page of the node that runs
            farm.run_apart(*words)
            return
        done = CliRunner().invoke(
            program, words, input="n\n" if is_refused else "y\n",
            env={"FLAMENCO_P2P_DATA_DIR": str(farm.data_dir)},
        )  # fmt: skip
        print(f"$ {line}\n{done.output}")  # noqa: T201 -- shown after a failure
        status, text = MAY_ALSO_END.get(words[0], (0, ""))
        assert done.exit_code == 0 or (done.exit_code == status and text in done.output)
        if "--wait" in words and words[0] == "submit":
            farm.run("worker", "anna", "sleep")
        if "--test" in words:
            self.render(lambda: self.has_status("paused"))
        self.code = [self.code, *re.findall(r"\b\w{4}-\w{4}\b", done.output)][words == ["invite"]]


@pytest.mark.parametrize("chapter", read_index("contents")["Guide"].values())
def test_the_commands_of_a_chapter_work(chapter, project, tmp_path, monkeypatch):
    text = (MANUAL / chapter).read_text("utf-8")
    lines = re.findall(r"(?m)(?:^\$ |`)(flamenco-p2p [^`\n]+)", text)
    assert len(lines) >= text.count("\n$ ") > 0
    shutil.copytree(project, tmp_path, dirs_exist_ok=True)
    copy_known_blenders(tmp_path / "home" / ".cache")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setitem(os.environ, "BROWSER", "true")
    monkeypatch.setattr(selftest, "example_scene", lambda: tmp_path / "shot.blend")
    monkeypatch.setattr(selftest, "PICTURE_SIZE", (16, 16))
    with ExitStack() as stack:
        for number in (signal.SIGINT, signal.SIGTERM):  # the selftest handles them
            stack.callback(signal.signal, number, signal.getsignal(number))
        reader = Reader(tmp_path, stack)
        for line in lines:
            reader.type(line)
