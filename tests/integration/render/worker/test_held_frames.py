"""An open Blender saves held frames as copies that equal rendered ones, in pixels and metadata."""

import asyncio
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest
from msgspec import structs
from PIL import Image

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.farm.holds import HoldFinding, HoldOrder
from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.integration.render.worker.held_scenes import (
    FREE_KEYS,
    LOOP,
    file_outputs,
    in_workers,
    stepped,
    unnoticed_motion,
)
from tests.support.forked_blender import OPTIONS
from tests.support.picture_contents import contents
from tests.unit.worker.recording_context import RecordingContext

SCENE = """import bpy
scene = bpy.context.scene
r = scene.render
r.engine, r.resolution_x, r.resolution_y, r.fps, r.fps_base = "CYCLES", 16, 10, 10, 1.001
scene.cycles.samples, scene.cycles.use_denoising = 1, False
scene.view_settings.view_transform = "Standard"
r.use_stamp_date = r.use_stamp_render_time = False
r.use_stamp_marker = r.use_stamp_frame_range = True
scene.timeline_markers.new("Tür", frame=10)
"""
ORDER = HoldOrder(round="", frames=((8, 11),), known=0, is_checked=False)
FORMATS = ("PNG", "JPEG", "OPEN_EXR", "OPEN_EXR_MULTILAYER", "TIFF", "BMP", "TARGA")
LAGGING_CYCLE = """
scene.objects["Light"].parent = cube = scene.objects["Cube"]
cube.constraints.new("COPY_LOCATION").target = scene.objects["Light"]
cube.constraints[0].driver_add("influence").driver.expression = "0.1 + 0 * frame"
"""
HARMLESS_CYCLE = """
for one, other in ("Cube", "Light"), ("Light", "Cube"):
    scene.objects[one].constraints.new("COPY_SCALE").target = scene.objects[other]
"""
FUR_ON_A_GROWING_CUBE = """
r.resolution_x = r.resolution_y = 48
cube = scene.objects["Cube"]
settings = cube.modifiers.new("Fur", "PARTICLE_SYSTEM").particle_system.settings
settings.type, settings.count, settings.hair_length, settings.radius_scale = "HAIR", 40, 2, 0.3
cube.driver_add("scale", 0).driver.expression = "frame / 5"
"""
ROLLING_ROCK = """
r.use_persistent_data, r.resolution_x, r.resolution_y = True, 32, 32
scene.objects["Cube"].modifiers.new("", "SUBSURF").render_levels = 3
material = bpy.data.materials["Material"]
owner = material if hasattr(material, "displacement_method") else material.cycles
owner.displacement_method, tree = "DISPLACEMENT", material.node_tree
place, noise, height = map(
    tree.nodes.new, ("ShaderNodeNewGeometry", "ShaderNodeTexNoise", "ShaderNodeDisplacement")
)
tree.links.new(place.outputs["Position"], noise.inputs["Vector"])
tree.links.new(noise.outputs[0], height.inputs["Height"])
tree.links.new(height.outputs[0], tree.nodes["Material Output"].inputs["Displacement"])
"""
"""With Persistent Data, Cycles keeps the displacement of the first frame, although it moves."""
STEREO = """
r.use_multiview, r.image_settings.file_format = True, "OPEN_EXR"
r.image_settings.use_preview = True
"""


def save(program: BlenderProgram, folder: Path, change: str, *, has_budget: bool = False) -> None:
    change += "" if has_budget else FREE_KEYS
    script = f"{SCENE}{change}\nbpy.ops.wm.save_as_mainfile(filepath={str(folder / 'a.blend')!r})"
    argv = [*program.argv, *OPTIONS, "--python-exit-code", "3", "--python-expr", script]
    subprocess.run(argv, check=True, timeout=300)


def render(program: BlenderProgram, outputs: Path, *, holds: bool = True) -> RecordingContext:
    """Render the frames 8 to 11."""
    folders = TaskFolders(checkout=str(outputs.parent), outputs=str(outputs))
    context = RecordingContext(
        Programs((program,)), folders=folders, hold_order=ORDER if holds else None
    )
    run_tasks(context, outputs, ["8..11"])
    return context


def run_tasks(context: RecordingContext, outputs: Path, tasks: Iterable[str]) -> None:
    file = f"{outputs.parent}/a.blend"
    values = {"exe": "blender", "exeArgs": " ".join(OPTIONS), "blendfile": file}

    async def run() -> None:
        try:
            for frames in tasks:
                args = ["-o", f"{outputs}/#", "-f", frames]
                await run_command("blender-render", {**values, "args": args}, context)
        finally:
            await context.resident_blender.close()

    asyncio.run(run())


@pytest.mark.each_wheel
@pytest.mark.parametrize(
    "change",
    [
        pytest.param(file_outputs(*FORMATS), id="formats", marks=pytest.mark.on_windows),
        pytest.param(STEREO + file_outputs("PNG"), id="views"),
    ],
)
def test_copies_are_the_files_of_a_render(
    program: BlenderProgram, tmp_path: Path, change: str
) -> None:
    save(program, tmp_path, change + stepped(1, 8, 12))
    held = render(program, tmp_path / "held")
    rendered = render(program, tmp_path / "rendered", holds=False)
    assert (held.holds.copied, held.holds.finding) == (2, HoldFinding.CHECKED), "\n".join(
        held.output()
    )
    assert held.holds.spans == ((8, 11),)
    assert contents(tmp_path / "held") == contents(tmp_path / "rendered")
    assert (held.steps, len(held.previews)) == (rendered.steps, len(rendered.previews))
    assert not rendered.holds


def test_the_repeats_of_a_loop_are_copies(program: BlenderProgram, tmp_path: Path) -> None:
    save(program, tmp_path, LOOP)
    order = structs.replace(ORDER, frames=((1, 15),))
    held = RecordingContext(Programs((program,)), hold_order=order)
    run_tasks(held, tmp_path / "held", ["1..15"])
    run_tasks(RecordingContext(Programs((program,))), tmp_path / "rendered", ["1..15"])
    assert (held.holds.copied, held.holds.finding) == (9, HoldFinding.CHECKED)
    assert dict(held.holds.repeats) == {frame + 1: frame % 5 + 1 for frame in range(5, 15)}
    assert contents(tmp_path / "held") == contents(tmp_path / "rendered")
    keys = [one.keys.of_file for one in held.keys]
    assert [one.frame for one in held.keys] == [*range(1, 16)]
    assert [*map(keys.index, keys)] == [0, 1, 2, 3, 4] * 3
    assert not [line for line in held.output() if keys[0] in line or "keys of" in line]


@pytest.mark.parametrize(
    "engine", ["r.use_persistent_data = True", "r.engine = 'BLENDER_WORKBENCH'"]
)
def test_hair_grows_as_before_after_keys_were_made(
    program: BlenderProgram, tmp_path: Path, engine: str
) -> None:
    save(program, tmp_path, FUR_ON_A_GROWING_CUBE + engine)
    assert len(render(program, tmp_path / "keyed").keys) == 4
    render(program, tmp_path / "rendered", holds=False)
    assert contents(tmp_path / "keyed") == contents(tmp_path / "rendered")


@pytest.mark.main_blender
@pytest.mark.parametrize("file_format", ["PNG", "OPEN_EXR"])
@pytest.mark.parametrize(
    ("change", "copies"),
    [
        ("r.use_persistent_data = True\n" + stepped(1, 2, 4, 6, 8), 2),
        (ROLLING_ROCK + stepped(1, 2, 4, 6, 8), 0),
        (ROLLING_ROCK + stepped(*range(1, 9)), 0),
    ],
    ids=["plain", "displaced on twos", "displaced on ones"],
)
def test_the_search_for_holds_leaves_persistent_data_alone(
    program: BlenderProgram, tmp_path: Path, file_format: str, change: str, copies: int
) -> None:
    output = f"r.image_settings.file_format, scene.frame_end = {file_format!r}, 8\n"
    save(program, tmp_path, output + change)
    order = structs.replace(ORDER, frames=((1, 8),))
    context = RecordingContext(Programs((program,)), hold_order=order)
    run_tasks(context, tmp_path / "farm", map(str, range(1, 9)))
    alone = [*program.argv, *OPTIONS, tmp_path / "a.blend", "-o", tmp_path / "alone/#", "-a"]
    subprocess.run(alone, check=True, timeout=300)
    assert contents(tmp_path / "farm") == contents(tmp_path / "alone")
    assert context.holds.copied == copies


@pytest.mark.parametrize(("side", "has_keys"), [(2, True), (400, False)])
def test_short_frames_get_keys_unless_they_have_many_instances(
    forked_embedded: BlenderProgram, tmp_path: Path, side: int, *, has_keys: bool
) -> None:
    crowd = f"""
bpy.ops.mesh.primitive_grid_add(x_subdivisions={side}, y_subdivisions={side}, size=900)
bpy.context.object.instance_type, scene.objects["Cube"].parent = "VERTS", bpy.context.object"""
    save(forked_embedded, tmp_path, crowd, has_budget=True)
    context = RecordingContext(Programs((forked_embedded,)), hold_order=ORDER)
    run_tasks(context, tmp_path / "held", ["8"])
    assert bool(context.keys) == has_keys


def test_a_blender_that_dies_while_it_makes_keys_fails_no_frame(
    forked_installed: BlenderProgram, tmp_path: Path
) -> None:
    save(
        forked_installed,
        tmp_path,
        in_workers("key_search.make_keys = lambda *_, **__: os._exit(11)"),
    )
    context = RecordingContext(Programs((forked_installed,)), hold_order=ORDER)
    run_tasks(context, tmp_path / "held", ["8", "9..11"])
    assert len(list(tmp_path.glob("held/*.png"))) == 4
    assert len(context.started) == 2


@pytest.mark.bpy("5.3")
def test_copies_have_the_files_of_all_effects(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    active = 'scene.compositor_effects.new("Grade").node_group = tree.copy()\n'
    active += "for node in scene.compositor_effects[1].node_group.nodes[2:]: node.mute = True"
    save(forked_embedded, tmp_path, file_outputs("PNG") + active)
    assert render(forked_embedded, tmp_path / "held").holds.copied == 2
    assert len(list(tmp_path.rglob("v0001_*"))) == 4


@pytest.mark.bpy("5.2")
def test_default_fur_is_held_and_needs_no_earlier_frames(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    save(forked_embedded, tmp_path, "bpy.ops.object.quick_fur(density='LOW')" + stepped(1, 8, 12))
    context = render(forked_embedded, tmp_path / "held")
    assert context.holds.copied == 2
    assert "earlier frames" not in "".join(context.output())


@pytest.mark.parametrize(
    ("change", "finding"),
    [
        ("r.image_settings.file_format = 'DPX'", HoldFinding.NONE),
        ("scene.cycles.use_animated_seed = True", HoldFinding.NEEDS_FIXED_SEED),
        (file_outputs("PNG") + "node.keyframe_insert('mute')", HoldFinding.NONE),
        (LAGGING_CYCLE, HoldFinding.NONE),
        ("scene.cycles['denoiser'] = 8", HoldFinding.NONE),
        (unnoticed_motion(since=8), HoldFinding.DIFFERS),
    ],
    ids=["format", "seed", "muted", "cycle", "denoiser", "difference"],
)
def test_other_frames_are_rendered(
    forked_installed: BlenderProgram, tmp_path: Path, change: str, finding: HoldFinding
) -> None:
    save(forked_installed, tmp_path, change)
    context = render(forked_installed, tmp_path / "held")
    assert (context.holds.copied, context.holds.finding, context.steps) == (0, finding, 4)


def test_a_cycle_that_changes_nothing_leaves_the_holds(
    forked_installed: BlenderProgram, tmp_path: Path
) -> None:
    save(forked_installed, tmp_path, HARMLESS_CYCLE)
    assert render(forked_installed, tmp_path / "held").holds.copied == 2
    render(forked_installed, tmp_path / "rendered", holds=False)
    assert contents(tmp_path / "held") == contents(tmp_path / "rendered")


def test_the_log_names_a_simulation_as_the_reason(
    forked_installed: BlenderProgram, tmp_path: Path
) -> None:
    save(forked_installed, tmp_path, "scene.objects['Cube'].modifiers.new('Cloth', 'CLOTH')")
    assert "even if it is held" in "".join(render(forked_installed, tmp_path / "held").output())


def test_the_log_says_why_persistent_data_finds_no_holds(
    forked_installed: BlenderProgram, tmp_path: Path
) -> None:
    save(forked_installed, tmp_path, "r.use_persistent_data = True" + stepped(*range(8, 12)))
    assert "keyframes rest" in "".join(render(forked_installed, tmp_path / "held").output())


def test_a_compositor_that_is_switched_on_by_keys_saves_all_files(
    forked_installed: BlenderProgram, tmp_path: Path
) -> None:
    keys = "for at, scene.use_nodes in (8, 1), (1, 0): scene.keyframe_insert('use_nodes', frame=at)"
    save(forked_installed, tmp_path, file_outputs("PNG") + keys)
    render(forked_installed, tmp_path / "held")
    assert len(list(tmp_path.rglob("v0001_*"))) == 4


def test_a_texture_that_changes_in_a_shared_folder_ends_a_hold(
    program: BlenderProgram, tmp_path: Path
) -> None:
    Image.new("RGB", (1, 1), "red").save(sky := tmp_path / "sky.png")
    world = f"""
tree, scene.world.cycles.sampling_method = scene.world.node_tree, "NONE"
node = tree.nodes.new("ShaderNodeTexEnvironment")
node.image = bpy.data.images.load({str(sky)!r})
tree.links.new(node.outputs[0], tree.nodes["Background"].inputs[0])"""
    save(program, tmp_path, world)

    def tasks() -> Iterator[str]:
        yield "8..10"
        Image.new("RGB", (9, 9), "blue").save(sky)
        yield "11"

    run_tasks(RecordingContext(Programs((program,)), hold_order=ORDER), tmp_path / "held", tasks())
    with Image.open(tmp_path / "held" / "11.png") as last:
        assert last.getpixel((0, 0))[2] > 200


def test_a_path_with_the_cameras_name_is_not_guessed(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    attempt = """
import unittest
from flamenco_p2p_loaded.in_blender.holds.kept_frame import _paths
r.filepath, scene.timeline_markers[0].camera = "//{camera_name}/#", scene.camera
with unittest.TestCase().assertRaisesRegex(ValueError, "markers"):
    _paths(scene, 1)
"""
    save(forked_embedded, tmp_path, attempt)


def test_only_graphics_cards_may_differ_a_little(program: BlenderProgram, tmp_path: Path) -> None:
    comparisons = f"""
import runpy
calls = runpy.run_path({loader.__file__!r})["load"]()
from flamenco_p2p_loaded.in_blender.holds.kept_frame import KeptFrame
from flamenco_p2p_loaded.in_blender.check.checker import Checker
def kept(energy):
    r.engine, scene.objects["Light"].data.energy = "CYCLES", energy
    bpy.ops.render.render(animation=True)
    return KeptFrame(scene, 1, 0)
r.filepath, scene.frame_end = "{tmp_path.as_posix()}/#", 1
for kind in ("OPEN_EXR", "OPEN_EXR_MULTILAYER"):
    calls.set_format(kind)
    first, similar, other = map(kept, (1000, 1000.01, 1500))
    assert not Checker(scene).passes(1, first.files, similar.files), kind
    r.engine = "BLENDER_WORKBENCH"  # all others count as a graphics card
    assert Checker(scene).passes(1, first.files, similar.files), kind
    assert not Checker(scene).passes(1, first.files, other.files), kind
"""
    save(program, tmp_path, comparisons)
