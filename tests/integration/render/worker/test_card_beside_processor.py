"""Cycles on the processor counts as using a card that composites or draws Grease Pencil for it.

Blender really draws here, but perhaps in software, so the name of its renderer is replaced.
"""

import asyncio
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from flamenco_p2p.worker.blender import resident_blender
from flamenco_p2p.worker.blender.resident_blender import ResidentBlender
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.blender

CARD, SOFTWARE = "NVIDIA GeForce RTX 4070", "llvmpipe (LLVM 15.0.6, 256 bits)"
BEGINNING = """
import bpy, sys
from flamenco_p2p_loaded.in_blender.scene import compositor
scene = bpy.context.scene
scene.render.resolution_x = scene.render.resolution_y = 16
"""
SET_TO_GPU = "scene.render.compositor_device = 'GPU'\n"
NODES = """
tree, result = compositor.replace(bpy, scene)
tree.links.new(tree.nodes.new("CompositorNodeRLayers").outputs[0], result)
"""
DRAWING = "bpy.ops.object.grease_pencil_add(type='STROKE')\ndrawing = bpy.context.object\n"
INSTANCED = """
drawings = bpy.data.collections.new("")
drawing.users_collection[0].objects.unlink(drawing)
drawings.objects.link(drawing)
bpy.ops.object.collection_instance_add(collection=drawings.name)
"""
NAMES_RENDERER = """
script = bpy.data.texts.new("renderer.py")
script.write("import gpu; gpu.platform.renderer_get = lambda: {renderer!r}")
script.use_module = True
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
"""
COMPARES_WITH_NOISE = """
import bpy, sys
from flamenco_p2p_loaded.in_blender.holds.kept_frame import KeptFrame
scene = bpy.context.scene
scene.render.filepath = sys.argv[-1] + "/####"
scene.frame_end = 1
bpy.ops.render.render(animation=True)
first = KeptFrame(scene, 1, 1.0)
image = bpy.data.images.load(scene.render.frame_path(frame=1))
image.pixels[0] += 1 / 255
image.save()
from flamenco_p2p_loaded.in_blender.check.checker import Checker
second = KeptFrame(scene, 1, 1.0)
print("Looks the same:", Checker(scene).passes(1, first.files, second.files), flush=True)
"""


class Machine:
    """Renders a scene for processors with the embedded Blender."""

    def __init__(self, program: BlenderProgram, scene: Path, folder: Path) -> None:
        self.context = RecordingContext(programs=Programs((program,)))
        self._program, self._small_scene, self._folder = program, scene, folder
        self._file = folder / "scene.blend"

    def save(self, edits: str, renderer: str) -> None:
        code = BEGINNING + edits + NAMES_RENDERER.format(renderer=renderer)
        self._run(self._small_scene, code, self._file)

    async def render(self, frame: int) -> None:
        args = ["--render-output", f"{self._folder}/####", "--render-frame", str(frame)]
        command = {"exe": "blender", "exeArgs": "-b -y", "blendfile": str(self._file)}
        await run_command("blender-render", {**command, "args": args}, self.context)

    def tolerates_noise(self) -> bool:
        return "Looks the same: True" in self._run(self._file, COMPARES_WITH_NOISE, self._folder)

    def _run(self, file: Path, code: str, argument: Path) -> str:
        script = "--python-exit-code", "3", "--python-expr", code, "--", str(argument)
        argv = [*self._program.argv, *OPTIONS, "-y", str(file), *script]
        return subprocess.run(argv, check=True, capture_output=True, text=True, timeout=120).stdout


@pytest.fixture
async def machine(
    forked_embedded: BlenderProgram, small_scene: Path, tmp_path: Path
) -> AsyncIterator[Machine]:
    machine = Machine(forked_embedded, small_scene, tmp_path)
    yield machine
    await machine.context.resident_blender.close()


@pytest.mark.parametrize(
    ("edits", "renderer", "assists"),
    [
        pytest.param(SET_TO_GPU + NODES, CARD, True, id="GPU compositor"),
        pytest.param(DRAWING, CARD, True, id="Grease Pencil"),
        pytest.param(DRAWING + INSTANCED, CARD, True, id="instanced Grease Pencil"),
        pytest.param(SET_TO_GPU + NODES, SOFTWARE, False, id="machine without a card"),
        pytest.param(SET_TO_GPU, CARD, False, id="compositor without nodes"),
        pytest.param(DRAWING + "drawing.hide_render = True", CARD, False, id="hidden drawing"),
    ],
)
async def test_a_frame_of_the_processor_tells_whether_a_card_has_assisted(
    machine: Machine, edits: str, renderer: str, *, assists: bool
) -> None:
    machine.save(edits, renderer)
    for frame in (1, 2):
        await machine.render(frame)
    cost = machine.context.measurements[-1]
    assert (cost.cards, cost.draws, cost.card_assists) == (0, False, assists)


async def test_a_blender_that_has_composited_on_the_card_soon_frees_its_memory(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resident_blender, "IDLE_ON_CARD_LIMIT_S", 0.0)
    machine.save(SET_TO_GPU + NODES, CARD)
    await machine.render(1)
    async with asyncio.timeout(10):
        await machine.context.first_end.wait()


async def test_a_blender_beside_one_that_composites_on_the_card_shares_it(machine: Machine) -> None:
    machine.save(SET_TO_GPU + NODES, CARD)
    await machine.render(1)
    second = ResidentBlender(lambda _: None, lambda _: None)
    async with machine.context.shared_card.together(second):
        assert second.on_card == 2


@pytest.mark.parametrize(("renderer", "is_tolerated"), [(CARD, True), (SOFTWARE, False)])
async def test_held_frames_may_have_noise_only_if_a_card_has_composited_them(
    machine: Machine, renderer: str, *, is_tolerated: bool
) -> None:
    machine.save(SET_TO_GPU + NODES, renderer)
    assert machine.tolerates_noise() is is_tolerated
