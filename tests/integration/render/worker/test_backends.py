"""The real Blender draws with its machine's back end, and no trouble with that spoils a frame.

Vulkan draws in software here. Its failures are staged by a script in the file.
"""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.integration.render.worker.held_scenes import at_opening
from tests.integration.render.worker.test_held_frames import save
from tests.support.vulkan import prefer_backend, use_software_devices
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.real_blender

LOST = (
    "00:07.210  gpu.vulkan       | ERROR Vulkan: failed to wait for synchronization timeline "
    "[VK_ERROR_DEVICE_LOST]"
)
WORKBENCH = 'r.engine, scene.display.render_aa = "BLENDER_WORKBENCH", "OFF"'
HANDLERS = """import bpy, gpu, os, pathlib, signal
once = pathlib.Path(bpy.data.filepath).with_name("once")
def before(scene, *_):
    {before}
def after(scene, *_):
    backend = gpu.platform.backend_type_get()
    print("Drawn by", backend, flush=True)
    {after}
before.forgets_frames = after.forgets_frames = True
bpy.app.handlers.render_pre.append(before)
bpy.app.handlers.render_post.append(after)"""
CRASH = "os.kill(os.getpid(), signal.SIGSEGV)"
LOSES_DEVICE_ONCE = f"""if not once.exists():
        once.touch()
        scene.view_settings.exposure = -30
        print({LOST!r}, flush=True)"""


class Machine:
    def __init__(self, blender: BlenderProgram, folder: Path) -> None:
        self._blender, self._folder = blender, folder
        self.context = RecordingContext()

    async def render(
        self,
        *,
        before: str = "pass",
        after: str = "pass",
        options: str = "",
        scene: str = WORKBENCH,
    ) -> None:
        """Render two frames, each as a task."""
        handlers = at_opening(HANDLERS.format(before=before, after=after))
        save(self._blender, self._folder, scene + handlers)
        self.context.programs = await devices.with_drawing_setups(Programs((self._blender,)))
        file = f"{self._folder}/a.blend"
        values = {"exe": "blender", "exeArgs": f"-b -y {options}", "blendfile": file}
        for frame in "12":
            args = ["-o", f"{self._folder}/frames/#", "-f", frame]
            await run_command("blender-render", {**values, "args": args}, self.context)

    def backends(self) -> list[str]:
        return [one.split()[-1] for one in self.context.output() if one.startswith("Drawn by")]


@pytest.fixture
async def machine(
    installed_blender: BlenderProgram, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Machine]:
    """Return a machine whose preferences say Vulkan; this Blender's default is OpenGL."""
    use_software_devices(1, tmp_path, monkeypatch)
    prefer_backend("VULKAN", tmp_path, monkeypatch)
    yield (one := Machine(installed_blender, tmp_path))
    await one.context.resident_blender.close()


async def test_factory_settings_draw_with_the_machines_back_end(machine: Machine) -> None:
    await machine.render(options="--factory-startup")  # as for a job with add-ons
    assert machine.backends() == ["VULKAN"] * 2


async def test_opengl_draws_the_rest_of_a_file_after_vulkan_has_crashed(machine: Machine) -> None:
    await machine.render(after=f"if backend == 'VULKAN': {CRASH}")
    assert machine.backends() == ["VULKAN", "OPENGL", "OPENGL"]
    (remark,) = machine.context.remarks
    assert remark.startswith("Vulkan has failed")


async def test_opengl_is_tried_only_once(machine: Machine) -> None:
    with pytest.raises(CommandFailed, match="crashed"):
        await machine.render(after=CRASH)
    assert machine.backends() == ["VULKAN", "OPENGL"]


async def test_a_crash_without_drawing_is_not_blamed_on_vulkan(machine: Machine) -> None:
    with pytest.raises(CommandFailed, match="crashed"):
        await machine.render(before=CRASH, scene="")
    assert len(machine.context.started) == 1


async def test_a_frame_of_a_lost_device_is_rendered_in_a_new_blender(
    machine: Machine, tmp_path: Path
) -> None:
    await machine.render(before=LOSES_DEVICE_ONCE, scene=f"{WORKBENCH}; r.use_overwrite = False")
    assert Image.open(tmp_path / "frames/1.png").convert("L").getextrema()[1] > 50
    assert (len(machine.context.started), machine.backends()[-2:]) == (2, ["VULKAN"] * 2)
