"""An add-on that a job has brought along fails in a real Blender, and the advice fits the cause."""

import json
import socket
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.rules.errors import join_errors, needs_new_file, remedy_for
from flamenco_p2p.rules.jobs.repairs import repair_kinds
from flamenco_p2p.wire.submissions import ADDONS, DESCRIPTION, FOLDER
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.blender

DRAWS = "import gpu\ngpu.types.GPUOffScreen(8, 8)"
REDRAWS = "def register():\n    area = bpy.context.area\n    area.tag_redraw()"
MOVES_VIEW = "bpy.ops.view3d.view_all()"
DOWNLOADS = """
import urllib.request
try:
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(URL)
except OSError:
    raise RuntimeError("The engine is not ready") from None
"""
RUNS_PIP = """
import subprocess, sys
subprocess.run([sys.executable, "-m", "pip", "download", "--no-index", "tiny_engine"], check=True)
"""
STAYS_OFFLINE = """
if not getattr(bpy.app, "online_access", False):
    raise RuntimeError("Allow Online Access in the preferences")
"""
HIDES_FAILED_DOWNLOAD = """
import urllib.request
try:
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(URL)
except OSError:
    print("No download this time")
try:
    import tiny_engine
except ImportError as error:
    raise RuntimeError(f"\\n\\nThe engine is not there.\\n\\n{error}") from None
"""


class Job:
    """A job with copied files, which has an add-on."""

    def __init__(self, program: BlenderProgram, scene: Path, folder: Path, url: str) -> None:
        self._program, self._scene, self._url = program, scene, url
        self._checkout, self.outputs = folder / "checkout", folder / "outputs"
        self.addon = self._checkout / FOLDER / ADDONS / "helper"
        self.addon.mkdir(parents=True)
        self.outputs.mkdir()
        profile = {"addons": [{"module": "helper", "title": "Helper"}]}
        (self._checkout / FOLDER / DESCRIPTION).write_text(json.dumps(profile))

    async def render(self, code: str) -> None:
        (self.addon / "__init__.py").write_text(f"import bpy\nURL = {self._url!r}\n{code}\n")
        folders = TaskFolders(checkout=str(self._checkout), outputs=str(self.outputs))
        context = RecordingContext(programs=Programs((self._program,)), folders=folders)
        args = ["--render-output", f"{self.outputs}/####", "--render-frame", "1"]
        command = {"exe": "blender", "exeArgs": "-b -y", "blendfile": str(self._scene)}
        try:
            await run_command("blender-render", {**command, "args": args}, context)
        finally:
            await context.resident_blender.close()

    async def error(self, code: str) -> Notice:
        with pytest.raises(CommandFailed) as failed:
            await self.render(code)
        return join_errors(failed.value.parts)


@pytest.fixture
def job(program: BlenderProgram, small_scene: Path, tmp_path: Path) -> Iterator[Job]:
    with socket.socket() as refusing:  # it holds a port, but never listens
        refusing.bind(("127.0.0.1", 0))
        yield Job(program, small_scene, tmp_path, f"http://127.0.0.1:{refusing.getsockname()[1]}/")


@pytest.mark.parametrize("code", [DRAWS, REDRAWS, MOVES_VIEW], ids=["gpu", "area", "operator"])
async def test_an_addon_that_needs_a_window_is_told_so_and_gets_no_repair(
    job: Job, code: str
) -> None:
    error = await job.error(code)
    assert "window" in remedy_for(error)
    assert (repair_kinds(error), needs_new_file(error)) == ((), True)


@pytest.mark.parametrize("code", [DOWNLOADS, RUNS_PIP], ids=["urllib", "pip"])
async def test_an_addon_whose_download_fails_may_be_tried_again(job: Job, code: str) -> None:
    error = await job.error(code)
    assert "Let anna reach the internet" in remedy_for(error, ["anna"])
    assert not needs_new_file(error)


async def test_an_addon_that_respects_the_offline_mode_is_not_tried_again(job: Job) -> None:
    error = await job.error(STAYS_OFFLINE)
    assert "Allow Online Access" in remedy_for(error)
    assert needs_new_file(error)


async def test_an_addon_without_its_engine_renders_once_it_has_the_advised_wheel(job: Job) -> None:
    error = await job.error(HIDES_FAILED_DOWNLOAD)
    assert "“wheels”" in remedy_for(error)
    assert "tiny_engine" in str(error)
    (job.addon / "wheels").mkdir()
    with zipfile.ZipFile(job.addon / "wheels/tiny_engine-1.0-py3-none-any.whl", "w") as wheel:
        wheel.writestr("tiny_engine.py", "")
    await job.render(HIDES_FAILED_DOWNLOAD)
    assert (job.outputs / "0001.png").exists()


@pytest.mark.parametrize(
    "code",
    ["bpy.context.scene.objects.get('Lost').name", "from . import lost", "import helper.lost"],
)
async def test_another_failure_of_an_addon_blames_neither_window_download_nor_file(
    job: Job, code: str
) -> None:
    assert remedy_for(await job.error(code)).startswith("Update the add-on")
