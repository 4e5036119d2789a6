"""A job needs the devices that its scene is set to, as found in the .blend."""

import asyncio
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.farm.devices import CYCLES, DENOISER, OPTIX_DENOISER, DeviceNeed
from flamenco_p2p.submit.blend.scan import scan_blend
from tests.support.embedded import EMBEDDED_PYTHON
from tests.support.forked_blender import OPTIONS, forking

DENOISED = (CYCLES, DENOISER)
SCENES = """
import bpy, sys

def scene(name, engine, device=""):
    made = bpy.data.scenes.new(name)
    made.render.engine = engine
    if device:
        made.cycles.device = device
    return made

unset, gpu = scene("unset", "CYCLES"), scene("gpu", "CYCLES", "GPU")
scene("cpu", "CYCLES", "GPU").cycles.device = "CPU"
scene("osl", "CYCLES", "GPU").cycles.shading_system = True
scene("optix", "CYCLES").cycles["denoiser"] = 2
scene("gpu of another engine", "BLENDER_WORKBENCH", "GPU")
shows = scene("shows gpu", "CYCLES")
if hasattr(shows, "compositing_node_group"):
    tree = shows.compositing_node_group = bpy.data.node_groups.new("c", "CompositorNodeTree")
else:
    shows.use_nodes = True
    tree = shows.node_tree
    tree.nodes.clear()
tree.nodes.new("CompositorNodeRLayers").scene = gpu
cut = scene("cut", "BLENDER_WORKBENCH")
editor = cut.sequence_editor_create()
strips = editor.strips if hasattr(editor, "strips") else editor.sequences
strips.new_scene("gpu", gpu, 1, 1)
for name, first in (("cut with a title", "Title"), ("cut with a muted title", "")):
    made = scene(name, "BLENDER_WORKBENCH")
    editor = made.sequence_editor_create()
    strips = editor.strips if hasattr(editor, "strips") else editor.sequences
    strips.new_scene("gpu", gpu, 1, 1)
    end = {"length": 9} if hasattr(editor, "strips") else {"frame_end": 9}
    strips.new_effect(name="t", type="TEXT", channel=2, frame_start=1, **end).mute = not first
noisy = scene("noisy", "CYCLES")
noisy.cycles.use_denoising = False
composed = scene("composed", "CYCLES")
composed.cycles.use_denoising = False
if hasattr(composed, "compositing_node_group"):
    tree = composed.compositing_node_group = bpy.data.node_groups.new("e", "CompositorNodeTree")
else:
    composed.use_nodes = True
    tree = composed.node_tree
    tree.nodes.clear()
for one in (composed, unset):
    tree.nodes.new("CompositorNodeRLayers").scene = one
scene("noisy layer", "CYCLES").view_layers[0].cycles.use_denoising = False
denoised = scene("denoised later", "BLENDER_WORKBENCH")
if hasattr(denoised, "compositing_node_group"):
    tree = denoised.compositing_node_group = bpy.data.node_groups.new("d", "CompositorNodeTree")
else:
    denoised.use_nodes = True
    tree = denoised.node_tree
tree.nodes.new("CompositorNodeRLayers").scene = denoised
tree.nodes.new("CompositorNodeDenoise")

shape = bpy.data.objects.new("shape", bpy.data.meshes.new("shape"))
scene("cached shape", "BLENDER_WORKBENCH").collection.objects.link(shape)
bpy.ops.cachefile.open(filepath="/shape.abc")
shape.modifiers.new("cache", "MESH_SEQUENCE_CACHE").cache_file = bpy.data.cache_files[0]

class Engine(bpy.types.RenderEngine):
    bl_idname = "OTHER"
    bl_label = "Other"

bpy.utils.register_class(Engine)
scene("other engine", "OTHER")
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
"""


@pytest.fixture(scope="module", params=[pytest.param("blender", marks=pytest.mark.blender), "bpy"])
def file(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a file with scenes for all devices, saved by an older and a newer Blender."""
    folder = tmp_path_factory.mktemp("devices")
    script, saved = folder / "make.py", folder / "scenes.blend"
    script.write_text(SCENES)
    program, words = EMBEDDED_PYTHON, [script, saved]
    if request.param == "blender":
        program, words = shutil.which("blender"), [*OPTIONS, "-P", script, "--", saved]
    with forking([program]) as argv:
        subprocess.run([*argv, *words], check=True, capture_output=True, timeout=60)
    return saved


@pytest.mark.parametrize(
    ("engine", "is_reported"),
    [("BLENDER_RENDER", False), ("BLENDER_GAME", False), ("BLEND4WEB", True)],
)
def test_eevee_renders_files_of_the_engines_from_before_its_time(
    file: Path, tmp_path: Path, engine: str, is_reported: bool
) -> None:
    content = file.read_bytes()
    if not content.startswith(b"BLENDER-v304"):
        return  # compressed
    old = tmp_path / "old.blend"
    content = content.replace(b"BLENDER-v304", b"BLENDER-v279", 1)
    field = engine.encode().ljust(32, b"\0")
    old.write_bytes(re.sub(rb"OTHER\0.{26}", field, content, flags=re.DOTALL))
    found = asyncio.run(scan_blend(old, tmp_path, scene="other engine"))
    assert found.device == DeviceNeed(eevee=True)
    reported = [
        "renders it with EEVEE" in one.sentence for one in found.problems if one.kind == "engine"
    ]
    assert reported == [True] * is_reported


@pytest.mark.parametrize(
    ("scene", "need"),
    [
        ("unset", DeviceNeed(features=DENOISED)),
        ("cpu", DeviceNeed(features=DENOISED)),
        ("optix", DeviceNeed(features=(CYCLES, OPTIX_DENOISER))),
        ("gpu", DeviceNeed(gpu=True, features=DENOISED)),
        ("gpu of another engine", DeviceNeed(eevee=True)),
        ("osl", DeviceNeed(gpu=True, features=(*DENOISED, "OSL"))),
        ("shows gpu", DeviceNeed(gpu=True, features=DENOISED)),
        ("cut", DeviceNeed(gpu=True, features=DENOISED)),
        ("cut with a title", DeviceNeed(gpu=True, features=(CYCLES,), secondary=(DENOISER,))),
        ("cut with a muted title", DeviceNeed(gpu=True, features=DENOISED)),
        ("composed", DeviceNeed(features=(CYCLES,), secondary=(DENOISER,))),
        ("noisy", DeviceNeed(features=(CYCLES,))),
        ("noisy layer", DeviceNeed(features=(CYCLES,))),
        ("denoised later", DeviceNeed(eevee=True, features=(DENOISER,))),
        ("other engine", DeviceNeed(features=("OTHER",))),
        ("cached shape", DeviceNeed(eevee=True, features=("ALEMBIC",))),
        (None, DeviceNeed()),
    ],
)
async def test_the_scan_finds_the_devices_of_the_rendered_scene(
    file: Path, scene: str | None, need: DeviceNeed, tmp_path: Path
) -> None:
    assert (await scan_blend(file, tmp_path, scene=scene)).device == need


@pytest.mark.parametrize(("scene", "offers"), [("optix", 1), ("unset", 0)])
def test_the_submission_offers_the_denoiser_of_all_machines(
    file: Path, tmp_path: Path, scene: str, offers: int
) -> None:
    problems = asyncio.run(scan_blend(file, tmp_path, scene=scene)).problems
    assert sum("cycles.denoiser=OPENIMAGEDENOISE" in one.remedy for one in problems) == offers
