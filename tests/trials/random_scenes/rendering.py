"""Makes random scenes, and renders them with Blender alone and with a farm of two nodes."""

import asyncio
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Final

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.rules.frames.blender_arguments import VIDEO_FRAMES
from tests.bench.many_workers import farm_of
from tests.bench.own_node import python_environment
from tests.support import on_disk
from tests.support.forked_blender import python_with_bpy
from tests.support.forked_nodes import start_process

PROJECTS: Final = Path(__file__).parents[2] / "support/projects"
VERSIONS: Final = ("3.4", "5")
PROGRAM: Final = (sys.executable, "-m", "flamenco_p2p.cli")
WITHIN_S: Final = 120.0
_MATROSKA: Final = b"\x1a\x45\xdf\xa3"
_DPX_AND_CINEON: Final = (b"SDPX", b"\x80\x2a\x5f\xd7")

# With EEVEE and the Workbench, Blender subdivides shapes on the processor in the first frame and on
# the graphics card in the others, which differs in the last digits. The farm never uses the card.
ON_PROCESSOR: Final = "import bpy; bpy.context.preferences.system.use_gpu_subdivision = False"

# Frames are given out in the order of their tasks. This one differs from job to job.
ANY_ORDER: Final = """
const compileInOrder = compileJob;
compileJob = (job) => {
  const tasks = [];
  compileInOrder(Object.create(job, { addTask: { value: (task) => tasks.push(task) } }));
  const place = (task) => task.name === "video" ? Infinity : [...job.name, ...task.name]
    .reduce((sum, sign) => (sum * sum + sign.charCodeAt(0)) % 10007, 3);
  for (const task of tasks.sort((a, b) => place(a) - place(b))) job.addTask(task);
};
"""


class BlenderFailed(Exception):
    """Blender alone cannot make or render a scene."""


def _blender(version: str, script: str, *arguments: object) -> list[str]:
    """Return the command that runs a script of `tests/support/projects` in a Blender."""
    path = str(PROJECTS / f"{script}.py")
    start = ["blender", "-b", "--factory-startup", "--python-exit-code", "3", "--python", path]
    return [*(start if version == "3.4" else [python_with_bpy(), path]), "--", *map(str, arguments)]


async def run_program(argv: Sequence[str]) -> str:
    """Run a program, and return its output. Raises `BlenderFailed`."""
    process = start_process(
        argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        env=python_environment(), errors="replace",
    )  # fmt: skip
    try:
        output, _ = await asyncio.to_thread(process.communicate, timeout=WITHIN_S)
    except subprocess.TimeoutExpired:
        raise BlenderFailed("it takes too long") from None
    finally:
        process.kill()
        await asyncio.to_thread(process.wait)
    if process.returncode:
        raise BlenderFailed(f"status {process.returncode}\n{output[-1500:]}")
    return output


async def make_scenes(version: str, folder: Path, seeds: Sequence[int]) -> None:
    """Create `folder/SEED/scene.blend` for each seed."""
    await run_program(_blender(version, "make_random", folder, *seeds))


def _overrides(scene: Path) -> dict[str, object]:
    file = scene.with_name("overrides.json")
    return json.loads(file.read_text()) if file.exists() else {}


async def render_alone(version: str, scene: Path, output: Path) -> None:
    """Render a copy of a scene's folder as `blender -a` does."""
    shutil.copytree(scene.parent, output)
    before = len(on_disk.files_below(output))
    blendfile = output / scene.name
    lines = [f"bpy.context.scene.{name} = {value!r}" for name, value in _overrides(scene).items()]
    if version == "3.4":
        start = ["blender", "-b", "--factory-startup", "-y", str(blendfile)]
        await run_program([*start, "--python-expr", "; ".join((ON_PROCESSOR, *lines)), "-a"])
    else:
        await run_program(_blender(version, "render_animation", blendfile, "; ".join(lines)))
    if len(on_disk.files_below(output)) == before:
        raise BlenderFailed("it saves no frames")


class Farm:
    """Two nodes that render. `data_folder`: of the one that gets the jobs."""

    def __init__(self, data_folder: Path) -> None:
        self._data_folder = data_folder

    async def render(self, scene: Path, output: Path, *, is_video: bool) -> str:
        """Render a copy of a scene's folder; return what the job says. Raises `BlenderFailed`."""
        shutil.copytree(scene.parent, output)
        said = await run_program(
            [
                *(*PROGRAM, "submit", str(output / scene.name), "--name", output.name, "--wait"),
                *("--data-dir", str(self._data_folder), "--way", "peer", "--missing-ok"),
                *("--output", "scene", *(() if is_video else ("--set", "fps=0"))),  # no preview
                *(f"--override={name}={value}" for name, value in _overrides(scene).items()),
                # Blender renders the frames of a task in one call, as those of a batch.
                *("--set", f"chunk_size={1 + int(scene.parent.name) % 3}"),
            ]
        )
        await asyncio.to_thread(_wait_for_cleanup, output)
        return said


def _wait_for_cleanup(folder: Path) -> None:
    """The frames of a video are deleted a moment after it has arrived."""
    end_s = time.monotonic() + 15
    while time.monotonic() < end_s and any(
        one.endswith(VIDEO_FRAMES) for one, *_ in os.walk(folder)
    ):
        time.sleep(0.05)


def has_video(folder: Path) -> bool:
    """Return whether there is a video below a folder, whatever its name."""
    return any(path.read_bytes().startswith(_MATROSKA) for path in on_disk.files_below(folder))


@asynccontextmanager
async def running_farm(folder: Path) -> AsyncIterator[Farm]:
    """Run two nodes that know only each other."""
    script = (bundled_folder("jobtypes") / "simple_blender_render.js").read_text(encoding="utf-8")
    for member in ("member-1", "member-2"):
        types = folder / member / "job-types"
        types.mkdir(parents=True)
        (types / "simple_blender_render.js").write_text(script + ANY_ORDER, encoding="utf-8")
    async with AsyncExitStack() as stack:
        await farm_of(2, folder, stack, worker=True)
        yield Farm(folder / "member-1")


def files_below(folder: Path) -> dict[str, bytes]:
    """Return the content of each file, by its path below a folder.

    Empty frames are left out: Blender leaves *Placeholders* where it then saves nothing. So is the
    texture cache of Cycles, which stays on each machine.
    """
    files = [
        one for one in on_disk.files_below(folder) if one.stat().st_size or one.suffix == ".txt"
    ]
    files = [one for one in files if one.parent.name != "blender_tx"]
    return {os.fspath(path.relative_to(folder)): _content(path) for path in files}


def _content(path: Path) -> bytes:
    """Return a file's content, without the times at which a frame was made and for how long."""
    content = path.read_bytes()
    if content.startswith(_MATROSKA):
        argv = ["ffmpeg", "-v", "error", "-i", path, "-f", "rawvideo", "-pix_fmt", "rgb24", "-"]
        return subprocess.run(argv, capture_output=True, check=False).stdout or content
    if content.startswith(_DPX_AND_CINEON):  # their headers have the date
        return content[int.from_bytes(content[4:8], "big") :]
    if content[3::-1] in _DPX_AND_CINEON:
        return content[int.from_bytes(content[4:8], "little") :]
    return TIMES.sub(b"", content)


# Blender 5 notes the date in TIFF. Cycles notes how long it took in PNG, where a checksum follows,
# in OpenEXR and in JPEG.
TIMES: Final = re.compile(
    rb"\d{4}:\d\d:\d\d \d\d:\d\d:\d\d\0"
    rb"|(?<=_time)(?:\0\d\d:\d\d\.\d\d....|\0string\0....\d\d:\d\d\.\d\d|:\d\d:\d\d\.\d\d)",
    re.DOTALL,
)
