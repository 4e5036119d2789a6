"""The farm copies no texture cache of Blender 5.2, and says so where that makes a difference."""

import subprocess
from pathlib import Path

import pytest
from blender_asset_tracer.blendfile import BlendFile

from flamenco_p2p.submit.blend.scan import scan_blend
from tests.support.embedded import EMBEDDED_PYTHON
from tests.support.forked_blender import forking

SCENE = """
import bpy, sys
bpy.context.scene.render.engine = "CYCLES"
image = bpy.data.images.new("wood", 1, 1)
image.filepath_raw, image.use_fake_user = f"{sys.argv[-1]}/wood.png", True
image.save()
bpy.ops.wm.save_as_mainfile(filepath=f"{sys.argv[-1]}/shot.blend", compress=False)
"""
OFF, ON, AUTO_GENERATE = 0x51, 0x400051, 0xC00051  # `scemode`, as Blender 5.2.6 saves it


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("project")
    (folder / "make.py").write_text(SCENE)
    with forking([EMBEDDED_PYTHON]) as argv:
        subprocess.run([*argv, folder / "make.py", folder], check=True, timeout=60)
    (folder / "blender_tx").mkdir()
    return folder


@pytest.mark.parametrize(
    ("mode", "is_shared", "warns"),
    [(ON, False, True), (ON, True, False), (OFF, False, False), (AUTO_GENERATE, False, False)],
)
async def test_a_cache_that_other_machines_would_lack_is_reported(
    project: Path, tmp_path: Path, mode: int, is_shared: bool, warns: bool
) -> None:
    with BlendFile(project / "shot.blend") as blend:
        at, _ = blend.find_blocks_from_code(b"SC")[0].abs_offset((b"r", b"scemode"))
    content = bytearray((project / "shot.blend").read_bytes().replace(b"v0500", b"v0502", 1))
    content[at : at + 4] = mode.to_bytes(4, "little")
    file = project / f"{tmp_path.name}.blend"
    file.write_bytes(content)
    found = await scan_blend(file, tmp_path, scene="", shared=[str(project)] if is_shared else None)
    assert ["Auto Generate" in one.remedy for one in found.problems] == [True] * warns
