"""Machines with the program, under Wine and on Linux, and a scene for them."""

import io
import json
import subprocess
import urllib.request
import wave
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
from PIL import Image, ImageChops

from flamenco_p2p.common.machine.node_search import read_address
from tests import NO_POWER
from tests.integration.farm.api import requests
from tests.integration.farm.removal import wait_for_report
from tests.integration.windows.wine import LIMIT_S, USER, Program, Windows
from tests.support.embedded import EMBEDDED_BLENDER, WITH_EMBEDDED

HOME = rf"C:\users\{USER}"
SETTINGS = NO_POWER | {
    "FLAMENCO_P2P_HOST": "127.0.0.1", "FLAMENCO_P2P_PORT": "0",
    "FLAMENCO_P2P_DISCOVERY": "false", "FLAMENCO_P2P_USE": "always",
}  # fmt: skip
GATE = "C:/gate"
"""While this folder exists, the Blender that reaches frame 3 of `gated.blend` waits."""
NAMES = ("CON", 'a: "木"?\\')
"""No file of Windows can have these names. The cameras of `shots/held.blend` do."""

_SCENES = """
import bpy, sys
folder, gate, *cameras = sys.argv[-4:]
scene, cube = bpy.context.scene, bpy.data.objects["Cube"]
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 4, False
scene.render.resolution_x, scene.render.resolution_y, scene.frame_end = 64, 48, 3
for frame in (1, 3):
    cube.location.z = frame - 2
    cube.keyframe_insert("location", frame=frame)
tree = cube.active_material.node_tree
texture = tree.nodes.new("ShaderNodeTexImage")
texture.image = bpy.data.images.load(f"{folder}/Texturen ä/木目.png")
tree.links.new(texture.outputs[0], tree.nodes["Principled BSDF"].inputs[0])
scene.sequence_editor_create().strips.new_sound("tone", f"{folder}/tone.wav", 1, 1)
bpy.ops.wm.save_as_mainfile(filepath=f"{folder}/shot.blend")
bpy.ops.file.make_paths_relative()
bpy.context.preferences.filepaths.save_version = 0
bpy.ops.wm.save_mainfile(compress=False)
scene.render.filepath = f"{folder}/../reference/"
bpy.ops.render.render(animation=True)
script = bpy.data.texts.new("gate.py")
script.use_module = True
script.write(f'''
import bpy, os, time
def wait(scene, *_):
    if scene.frame_current == 3 and os.path.exists("{gate}"):
        open("{gate}/reached", "w").close()
        with open(bpy.data.filepath, "rb"):
            while os.path.exists("{gate}"):
                time.sleep(0.1)
bpy.app.handlers.render_pre.append(wait)
''')
bpy.ops.wm.save_as_mainfile(filepath=f"{folder}/gated.blend", compress=True)
bpy.data.texts.remove(script)
cube.animation_data_clear()
scene.sequence_editor_clear()
scene.collection.objects.link(other := scene.camera.copy())
scene.camera.name, other.name = cameras
scene.frame_end = 4
bpy.ops.wm.save_as_mainfile(filepath=f"{folder}/shots/held.blend")
"""


def eventually(condition: Callable[[], object]) -> None:
    """Wait until a condition is true, for as long as Wine may need."""
    requests.eventually(condition, LIMIT_S)


class Shot:
    """A project with a texture and sound, and the frames of Blender alone on Linux."""

    def __init__(self, folder: Path) -> None:
        self.project = folder / "project"
        (self.project / "Texturen ä").mkdir(parents=True)
        (self.project / "shots").mkdir()
        Image.new("RGB", (8, 8), "green").save(self.project / "Texturen ä" / "木目.png")
        with wave.open(str(self.project / "tone.wav"), "wb") as sound:
            sound.setparams((1, 1, 8000, 0, "NONE", ""))
            sound.writeframes(bytes(range(0, 256, 8)) * 250)
        blender = (*EMBEDDED_BLENDER, "-b", "--factory-startup", "--python-expr")
        argv = [*blender, _SCENES, "--", self.project, GATE, *NAMES]
        subprocess.run(argv, check=True, timeout=LIMIT_S)
        self._reference = sorted((folder / "reference").iterdir())

    def check(self, folder: Path) -> None:
        """Fail unless a folder has these frames, and a video. The systems may round differently."""
        frames = sorted(folder.rglob("*.png"))
        assert len(frames) == 3, [*folder.rglob("*")]
        for frame, reference in zip(frames, self._reference, strict=True):
            with Image.open(frame) as one, Image.open(reference) as other:
                assert one.size == other.size
                assert max(ImageChops.difference(one, other).tobytes()) <= 2, frame
        (video,) = folder.rglob("*.mp4")
        assert all(box in video.read_bytes() for box in (b"moov", b"avc1", b"mp4a"))


class Machine:
    """A user's commands and node. `data`: the folder that holds the data folder."""

    def __init__(self, start: Callable[..., Program], data: Path) -> None:
        self._start, self._data = start, data
        self.node: Program | None = None

    @property
    def data_dir(self) -> Path:
        return next(self._data.glob("*/token"), self._data / "none").parent

    @property
    def url(self) -> str:
        return read_address(self.data_dir) or ""

    def run(self, *arguments: object, expect: int = 0) -> str:
        """Run a command; return its output."""
        return run(self._start, *arguments, expect=expect)

    def start(self, *options: str) -> None:
        """Start the node, and wait until it is in a farm."""
        output = io.BytesIO()
        node = self.node = self._start(*options, output=output)
        eventually(lambda: b"Submit a" in output.getvalue() or node.poll() is not None)
        assert node.poll() is None, output.getvalue().decode()

    def stop(self) -> None:
        self.run("stop")
        assert self.node.wait(LIMIT_S) == 0

    def get(self, path: str) -> Any:
        with urllib.request.urlopen(self.url + path, timeout=LIMIT_S) as answer:  # noqa: S310
            return json.load(answer)

    def post(self, path: str) -> Any:
        request = urllib.request.Request(self.url + path, method="POST")  # noqa: S310
        with urllib.request.urlopen(request, timeout=LIMIT_S) as answer:  # noqa: S310
            return json.load(answer)

    def remove_from_page(self) -> Any:
        """Remove the node as its page does; return its report."""
        url = self.url
        return wait_for_report(url + self.post("/api/p2p/v1/node/remove")["report"])

    def status_of(self, name: str) -> str | None:
        jobs = self.get("/api/v3/jobs")["jobs"]
        return next((job["status"] for job in jobs if job["name"] == name), None)

    def log(self) -> str:
        return "".join(file.read_text("utf-8") for file in self.data_dir.glob("logs/*"))


def run(
    start: Callable[..., Program], *arguments: object, expect: int = 0, limit_s: float = LIMIT_S
) -> str:
    """Run a program to its end, and check its exit status; return its output."""
    output = io.BytesIO()
    program = start(*arguments, output=output)
    with suppress(subprocess.TimeoutExpired):
        program.wait(limit_s)
    program.kill()
    program.copying.join(5)  # a program that it has started may hold the pipe
    text = output.getvalue().decode(errors="replace")
    assert program.wait() == expect, text
    assert "Traceback" not in text, text
    return text


def on_windows(windows: Windows, *program: str, data: Path | None = None) -> Machine:
    windows.variables |= SETTINGS
    return Machine(
        lambda *arguments, output: windows.start(*program, *arguments, output=output),
        data or windows.file(rf"{HOME}\AppData\Local\flamenco-p2p"),
    )


def on_linux(home: Path, program: Sequence[object]) -> Machine:
    variables = SETTINGS | {"HOME": str(home), "PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8"}
    variables |= WITH_EMBEDDED
    return Machine(
        lambda *arguments, output: Program([*program, *arguments], output, env=variables, cwd=home),
        home / ".local/share/flamenco-p2p",
    )


def processes(windows: Windows, word: str) -> list[psutil.Process]:
    """Return the programs of this Windows that have a word in their command line."""
    return [
        one
        for one in psutil.process_iter(["cmdline", "environ"])
        if word in " ".join(one.info["cmdline"] or ())
        and (one.info["environ"] or {}).get("WINEPREFIX") == str(windows.folder)
    ]
