"""Blender renders with the device that the scene wants, whatever its preferences say.

Only Cycles' list of cards is replaced here. Then Blender is asked which device it would use.
"""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest
from msgspec.structs import replace

from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed, GraphicsCard, RenderDevices
from flamenco_p2p.worker.blender.devices import SCRIPT
from flamenco_p2p.worker.blender.script_calls import script_call_arguments
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.forked_blender import OPTIONS, not_forked
from tests.unit.worker.recording_context import RecordingContext

CARDS = """
import bpy, _cycles, cycles.engine

def available_devices(kind):
    cards = {cards!r}.get(kind, ())
    found = [(name, kind, kind + name, False, False, False, False, True) for name in cards]
    return (*found, ("CPU", "CPU", "CPU", False, False, False, False, True))

def create(*args, **options):
    preferences = bpy.context.preferences.addons["cycles"].preferences
    used = sorted(one.name for one in preferences.devices if one.use)
    print("Cycles begins:", preferences.compute_device_type, *used, flush=True)
    return real_create(*args, **options)

_cycles.available_devices = available_devices
real_create, cycles.engine.create = cycles.engine.create, create
bpy.context.preferences.addons["cycles"].preferences.compute_device_type = "NONE"
"""


@pytest.fixture(scope="module")
def gpu_scene(
    forked_installed: BlenderProgram, small_scene: Path, tmp_path_factory: pytest.TempPathFactory
) -> Path:
    """Return a scene that is set to GPU Compute."""
    file = tmp_path_factory.mktemp("gpu") / "gpu.blend"
    code = (
        "import bpy, sys; bpy.context.scene.cycles.device = 'GPU'; "
        "bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])"
    )
    argv = [
        *forked_installed.argv,
        *OPTIONS,
        str(small_scene),
        "--python-expr",
        code,
        "--",
        str(file),
    ]
    subprocess.run(argv, check=True, capture_output=True, timeout=60)
    return file


async def device_used(
    program: BlenderProgram,
    scene: Path,
    folder: Path,
    cards: dict[str, list[str]],
    need: DeviceNeed = NO_DEVICE_NEED,
    card: int | None = None,
) -> tuple[str, RecordingContext]:
    """Render a frame; return the type and the names of the devices that Cycles may use."""
    stand_in = folder / "cards.py"
    stand_in.write_text(CARDS.format(cards=cards))
    context = RecordingContext(programs=Programs((program,)), device_need=need, card=card)
    values = {
        "exe": "blender", "exeArgs": f'-b -y --factory-startup -P "{stand_in}"',
        "blendfile": str(scene), "args": ["-o", f"{folder}/#", "-F", "PNG", "-f", "1"],
    }  # fmt: skip
    await run_command("blender-render", values, context)
    begins = [re.match("Cycles begins: (.*)", line) for line in context.output()]
    (used,) = [match[1] for match in begins if match]
    return used, context


async def test_a_scene_set_to_gpu_gets_the_best_cards(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    both = {"CUDA": ["Big", "Small"], "HIP": ["Other"]}
    assert (await device_used(program, gpu_scene, tmp_path, both))[0] == "CUDA Big Small"


async def test_frames_rendered_at_once_get_a_card_each(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    cards = {"CUDA": ["Big", "Small"]}
    assert (await device_used(program, gpu_scene, tmp_path, cards, card=1))[0] == "CUDA Small"


async def test_the_remembered_answer_decides_which_cards_are_tried(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    card = GraphicsCard(type="HIP", name="Other")
    program = replace(program, devices=RenderDevices(cards=(card,)))
    both = {"CUDA": ["Big", "Small"], "HIP": ["Other"]}
    assert (await device_used(program, gpu_scene, tmp_path, both))[0] == "HIP Other"


async def test_a_scene_set_to_cpu_gets_the_processor(
    program: BlenderProgram, small_scene: Path, tmp_path: Path
) -> None:
    used, context = await device_used(program, small_scene, tmp_path, {"CUDA": ["Big"]})
    assert used == "NONE"
    assert context.remarks == []


async def test_without_a_card_a_scene_set_to_gpu_is_not_rendered(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    with pytest.raises(CommandFailed, match="no graphics card that Blender can use"):
        await device_used(program, gpu_scene, tmp_path, {}, DeviceNeed(gpu=True))
    assert not (tmp_path / "1.png").exists()


def test_only_the_last_choice_counts_in_a_blender_that_renders_several_jobs(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    calls = [
        word
        for allowed in ("", "yes")
        for word in script_call_arguments(SCRIPT, "use_best_device", "", "", allowed)
    ]
    argv = [*program.argv, *OPTIONS, str(gpu_scene), *calls, "-o", f"{tmp_path}/#", "-f", "1"]
    done = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0
    assert done.stdout.count("No graphics card for Cycles") == 1


@not_forked  # Cycles reads its arguments when Blender starts
async def test_a_device_in_the_jobs_arguments_has_priority(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    context = RecordingContext(programs=Programs((program,)))
    args = ["-o", f"{tmp_path}/#", "-F", "PNG", "-f", "1", "--", "--cycles-device", "CPU"]
    values = {"exe": "blender", "exeArgs": "-b -y", "blendfile": str(gpu_scene), "args": args}
    await run_command("blender-render", values, context)
    assert context.files == [f"{tmp_path}/1.png"]
    assert context.remarks == []


async def test_cards_that_are_too_small_are_not_used(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    cards = [("Big", 24000), ("Small", 8000)]
    known = tuple(GraphicsCard(type="CUDA", name=name, memory_mib=size) for name, size in cards)
    program = replace(program, devices=RenderDevices(cards=known))
    need = DeviceNeed(gpu=True, larger_than_mib=8000, cpu_allowed=True)
    here = {"CUDA": ["Big", "Small"]}
    assert (await device_used(program, gpu_scene, tmp_path, here, need))[0] == "CUDA Big"
    need = DeviceNeed(gpu=True, larger_than_mib=24000, cpu_allowed=True)
    (tmp_path / "1.png").unlink()
    assert (await device_used(program, gpu_scene, tmp_path, here, need))[0].startswith("NONE")


async def test_people_hear_that_the_processor_rendered_instead_of_a_card(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    allowed = DeviceNeed(gpu=True, cpu_allowed=True)
    used, context = await device_used(program, gpu_scene, tmp_path, {}, allowed)
    assert used == "NONE"
    (remark,) = context.remarks
    assert remark == "The processor rendered this, as there was no suitable graphics card."
