"""Blender renders with the device that the scene wants, whatever its preferences say.

Only Cycles' list of cards is replaced here. Then Blender is asked which device it would use.
"""

import re
import subprocess
from pathlib import Path

import pytest
from msgspec.structs import replace

from flamenco_p2p.farm.devices import (
    NO_DEVICE_NEED,
    OPTIX_DENOISER,
    DeviceNeed,
    GraphicsCard,
    RenderDevices,
)
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.jobs.worker_commands import apply_overrides
from flamenco_p2p.system.hardware import GraphicsDrivers
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.blender.devices import fallback_after_failure, missing_device
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS, not_forked
from tests.unit.worker.recording_context import RecordingContext

CARDS = """
import bpy, _cycles, cycles.engine

def available_devices(kind):
    cards = {cards!r}.get(kind, ())
    listed = [(name, kind, kind + str(at)) for at, name in enumerate(cards)] + [("CPU",) * 3]
    # The last two, since 5.3: its driver is new enough; it has DLSS.
    return [(*one, *[False] * 4, True, one[0] != "Old", False) for one in listed]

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


@pytest.mark.each_wheel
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


async def test_one_of_two_equal_cards_can_be_chosen(
    program: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    program = replace(
        program, devices=RenderDevices(cards=(GraphicsCard(type="CUDA", name="A #2"),))
    )
    assert (await device_used(program, gpu_scene, tmp_path, {"CUDA": ["A", "A"]}))[0] == "CUDA A"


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
    choices = [
        word
        for allowed in ("", "yes")
        for word in call_arguments(calls.use_best_device, "", "", allowed)
    ]
    argv = [*program.argv, *OPTIONS, str(gpu_scene), *choices, "-o", f"{tmp_path}/#", "-f", "1"]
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


BROKEN = """
import os

def render(engine, depsgraph):
    if bpy.context.preferences.addons["cycles"].preferences.compute_device_type in {types!r}:
        {failure}
    else:
        real_render(engine, depsgraph)

real_render, cycles.engine.render = cycles.engine.render, render
"""
UNKNOWN_ERROR = "engine.report({'ERROR'}, 'An error of tomorrow')"
USES_OSL = "bpy.context.scene.cycles.shading_system = True"


class Machine:
    """Blender 5 with one card of some `types`. With the `broken` ones, Cycles runs `failure`."""

    def __init__(self, blender: BlenderProgram, scene: Path, folder: Path) -> None:
        self._blender, self._scene, self._folder = blender, scene, folder
        self.context = RecordingContext(device_need=DeviceNeed(gpu=True))
        self.options = f'-b -y --factory-startup -P "{folder}/cards.py"'

    def has(self, *types: str, broken: tuple[str, ...] = (), failure: str = UNKNOWN_ERROR) -> None:
        known = RenderDevices(cards=tuple(GraphicsCard(type=one, name="Big") for one in types))
        self.context.programs = Programs((replace(self._blender, devices=known),))
        (self._folder / "cards.py").write_text(
            CARDS.format(cards={one: ["Big"] for one in types})
            + BROKEN.format(types=broken, failure=failure)
        )

    async def render(self, frame: int = 1, change: str = "pass", **overrides: bool) -> None:
        values = {
            "exe": "blender", "exeArgs": self.options,
            "blendfile": str(self._scene),
            "args": [
                "--python-expr", f"import bpy; {change}",
                "-o", f"{self._folder}/#", "-F", "PNG", "-f", str(frame),
            ],
        }  # fmt: skip
        (command,) = apply_overrides([{"name": "blender-render", "parameters": values}], overrides)
        await run_command("blender-render", command["parameters"], self.context)

    async def failure(self, change: str = "pass") -> CommandFailed:
        with pytest.raises(CommandFailed) as error:
            await self.render(change=change)
        return error.value

    def tried(self) -> list[str]:
        return re.findall(r"Cycles begins: (\w+)", "\n".join(self.context.output()))


@pytest.fixture
def machine(forked_embedded: BlenderProgram, gpu_scene: Path, tmp_path: Path) -> Machine:
    return Machine(forked_embedded, gpu_scene, tmp_path)


@pytest.mark.parametrize("failure", [UNKNOWN_ERROR, "os._exit(11)"])
async def test_cuda_renders_all_frames_of_a_file_once_optix_has_failed(
    machine: Machine, failure: str
) -> None:
    machine.has("OPTIX", "CUDA", broken=("OPTIX",), failure=failure)
    await machine.render(1)
    await machine.render(2)
    assert machine.tried() == ["OPTIX", "CUDA", "CUDA"]
    assert len(machine.context.files) == 2


async def test_the_processor_is_next_after_any_error_of_optix_and_cuda(machine: Machine) -> None:
    machine.has("OPTIX", "CUDA", broken=("OPTIX", "CUDA"))
    why, context = await machine.failure(), machine.context
    assert "An error of tomorrow" in str(why)
    assert fallback_after_failure(why.parts, context.programs, DeviceNeed(gpu=True)) is None
    need = fallback_after_failure(
        why.parts, context.programs, DeviceNeed(gpu=True, cpu_allowed=True)
    )
    assert need is not None
    context.device_need = need
    await machine.render()
    assert machine.tried() == ["OPTIX", "CUDA", "NONE"]
    assert not context.programs.without_optix  # CUDA was no better


async def test_a_failure_with_a_known_cause_is_not_blamed_on_the_card(machine: Machine) -> None:
    failure = "engine.report({'ERROR'}, 'Out of memory')"
    machine.has("OPTIX", "CUDA", broken=("OPTIX",), failure=failure)
    assert "graphics card" not in str(await machine.failure())
    assert machine.tried() == ["OPTIX"]


DENOISER = """
def render(engine, depsgraph):
    if depsgraph.scene.cycles.denoising_use_gpu:
        engine.report({'ERROR'}, 'out of memory')  # the words of OpenImageDenoise
    else:
        render_on_card(engine, depsgraph)

render_on_card, cycles.engine.render = cycles.engine.render, render
"""


@pytest.fixture
def denoiser(forked_embedded: BlenderProgram, gpu_scene: Path, tmp_path: Path) -> Machine:
    """A card that can denoise, but has too little memory for that; in a Blender that stays open."""
    scene, stand_in = tmp_path / "denoised.blend", CARDS.format(cards={"CUDA": ["Big"]}) + DENOISER
    code = (
        f"import bpy; text = bpy.data.texts.new('cards.py'); text.write({stand_in!r}); "
        f"text.use_module = True; bpy.ops.wm.save_as_mainfile(filepath={str(scene)!r})"
    )
    argv = [*forked_embedded.argv, *OPTIONS, str(gpu_scene), "--python-expr", code]
    subprocess.run(argv, check=True, capture_output=True, timeout=60)
    machine = Machine(forked_embedded, scene, tmp_path)
    machine.has("CUDA")
    machine.options = "-b -y --factory-startup"
    return machine


@pytest.mark.each_wheel
async def test_the_processor_denoises_a_file_once_the_cards_memory_was_too_small(
    denoiser: Machine,
) -> None:
    on_card = {"cycles.use_denoising": True, "cycles.denoising_use_gpu": True}
    await denoiser.render(1, **on_card)
    await denoiser.render(2, **on_card)
    assert denoiser.tried() == ["CUDA"] * 3
    assert len(denoiser.context.files) == 2


@pytest.mark.parametrize("change", [USES_OSL, "bpy.context.scene.camera.data.type = 'CUSTOM'"])
async def test_a_card_without_osl_does_not_render_a_scene_with_it(
    machine: Machine, change: str
) -> None:
    machine.has("CUDA")
    why, context = await machine.failure(change), machine.context
    assert machine.tried() == []
    needs = missing_device(why.parts, context.programs, context.device_need)
    assert needs == DeviceNeed(gpu=True, features=("OSL",))


@pytest.mark.parametrize(("card", "used"), [("OPTIX", "OPTIX"), ("HIP", "NONE")])
async def test_optix_or_the_processor_renders_osl(machine: Machine, card: str, used: str) -> None:
    machine.has(card)
    machine.context.device_need = DeviceNeed(gpu=True, cpu_allowed=True)
    await machine.render(change=USES_OSL)
    assert machine.tried() == [used]


async def test_cuda_does_not_replace_optix_for_osl(machine: Machine) -> None:
    machine.has("OPTIX", "CUDA", broken=("OPTIX",))
    assert "An error of tomorrow" in str(await machine.failure(USES_OSL))
    assert machine.tried() == ["OPTIX"]


async def test_a_blender_that_was_built_without_osl_says_so(
    forked_installed: BlenderProgram, small_scene: Path, tmp_path: Path
) -> None:
    machine = Machine(forked_installed, small_scene, tmp_path)
    machine.has()
    await machine.render(change=USES_OSL)
    assert "Open Shading Language" in "".join(machine.context.remarks)


@pytest.mark.bpy("5.3")
@pytest.mark.parametrize(
    ("cards", "used"),
    [
        ({"OPTIX": ["Old"], "CUDA": ["Big"]}, "CUDA: Big"),
        ({"CUDA": ["Old", "Big"]}, "CUDA: Big"),
    ],
)
async def test_a_card_with_too_old_a_driver_is_left_out(
    forked_embedded: BlenderProgram, gpu_scene: Path, tmp_path: Path, cards: dict, used: str
) -> None:
    _, context = await device_used(forked_embedded, gpu_scene, tmp_path, cards)
    assert f"Cycles renders with {used}" in context.output()


@pytest.mark.bpy("5.3")
async def test_the_processor_does_not_silently_replace_a_card_with_too_old_a_driver(
    forked_embedded: BlenderProgram, gpu_scene: Path, tmp_path: Path
) -> None:
    cards = {"OPTIX": ["Old"], "CUDA": ["Old"]}
    with pytest.raises(CommandFailed, match="no graphics card that Blender can use"):
        await device_used(forked_embedded, gpu_scene, tmp_path, cards, DeviceNeed(gpu=True))


@pytest.mark.bpy("5.3")
async def test_a_machine_says_which_driver_its_card_needs(
    embedded_blender: BlenderProgram, tmp_path: Path
) -> None:
    (stand_in := tmp_path / "cards.py").write_text(CARDS.format(cards={"OPTIX": ["Old"]}))
    blender = replace(embedded_blender, argv=(*embedded_blender.argv, "-P", str(stand_in)))
    found = (await devices._ask(blender, GraphicsDrivers(may_render=True, identity=""))).devices
    assert found.cards == ()
    assert re.search(r"of Old is too old .*NVIDIA driver version \d+.* Update the", found.problem)


async def test_a_card_that_cycles_itself_does_not_count_is_not_relied_on(machine: Machine) -> None:
    """As in a later Blender with another reason to leave out a card that it lists."""
    machine.has("CUDA")
    with (machine._folder / "cards.py").open("a") as file:
        file.write("cycles.properties.CyclesPreferences.get_num_gpu_devices = lambda _: 0")
    assert "no graphics card that Blender can use" in str(await machine.failure())


OPTIX_DENOISES = (
    "cycles = bpy.context.scene.cycles; cycles.use_denoising, cycles['denoiser'] = True, 2"
)
ON_PROCESSOR = f"{OPTIX_DENOISES}; cycles.device = 'CPU'"


@pytest.mark.parametrize("change", [OPTIX_DENOISES, ON_PROCESSOR], ids=["GPU", "CPU"])
async def test_no_other_denoiser_silently_replaces_that_of_optix(
    machine: Machine, change: str
) -> None:
    machine.has("CUDA")
    machine.context.device_need = need = DeviceNeed(gpu=True, cpu_allowed=True)
    why = await machine.failure(change)
    assert (machine.tried(), "would make the shot flicker" in str(why)) == ([], True)
    lacking = missing_device(why.parts, machine.context.programs, need)
    assert lacking == DeviceNeed(features=(OPTIX_DENOISER,))


async def test_optix_denoises_for_the_processor_whatever_the_preferences_say(
    machine: Machine,
) -> None:
    machine.has("OPTIX", "CUDA")
    await machine.render(change=ON_PROCESSOR)
    assert machine.tried() == ["OPTIX"]


async def test_cuda_does_not_replace_optix_for_its_denoiser(machine: Machine) -> None:
    machine.has("OPTIX", "CUDA", broken=("OPTIX",))
    assert "An error of tomorrow" in str(await machine.failure(OPTIX_DENOISES))
    assert machine.tried() == ["OPTIX"]
