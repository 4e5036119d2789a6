"""The add-on in the real Blender 5.2, which sets `OCIO` itself and may need its start script."""

import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.distribution.archives import addon_archive
from tests.integration.addon.blender.test_in_blender import HERE, INSTALL
from tests.integration.farm.terminal import Farm
from tests.integration.farm.test_artists_blender import COLOURS, CURVE

pytestmark = pytest.mark.real_blender

ARTIST = f"""
import json, runpy, sys, bpy
sys.path.append({str(HERE)!r})
from artist import ARCHIVE, INSTALL, OUTCOME, module, saved_scene
runpy.run_path(str(INSTALL))["load"]().change_addon(str(ARCHIVE), "flamenco_p2p_addon")
bpy.context.scene.frame_end, bpy.context.scene.flamenco_p2p.paused = 1, True
path, session = saved_scene(), module("session").session()
bpy.ops.flamenco_p2p.submit_files(directory=str(path.parent))
profile = module("saved_file").current_profile()
job = session.client._json("GET", f"/api/v3/jobs/{{session.watch.refresh().jobs[0].id}}")
found = session.client.preflight(str(path), profile, (), "").files, job["settings"]["view_settings"]
OUTCOME.write_text(json.dumps(found))
"""


@pytest.fixture
def farm(tmp_path: Path) -> Iterator[Farm]:
    farm = Farm(tmp_path)
    farm.start("--no-worker")
    yield farm
    farm.stop()


@pytest.mark.parametrize("has_own_colours", [False, True])
def test_render_files_works_and_only_a_studios_colours_are_copied(
    farm: Farm, tmp_path: Path, has_own_colours: bool
) -> None:
    for folder in ("scenes", "tables"):
        (tmp_path / folder).mkdir()
    (tmp_path / "config.ocio").write_text(COLOURS)
    (tmp_path / "tables/my curve.spi1d").write_text(CURVE)
    (archive := tmp_path / addon_archive().name).write_bytes(addon_archive().content)
    variables = {name: text for name, text in os.environ.items() if not name.startswith("PYTHON")}
    variables |= {"FLAMENCO_P2P_DATA_DIR": str(farm.data_dir), "HOME": str(tmp_path)}
    variables |= {"XDG_CONFIG_HOME": str(tmp_path / "preferences")}
    variables |= {"OCIO": str(tmp_path / "config.ocio")} if has_own_colours else {}
    paths = (outcome := tmp_path / "outcome.json"), archive, INSTALL, tmp_path / "scenes"
    done = subprocess.run(
        ["blender", "-b", "--python-expr", ARTIST, "--", *paths], env=variables, text=True,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False,
    )  # fmt: skip
    assert outcome.exists(), done.stdout
    files, view = json.loads(outcome.read_text())
    assert (files > 1, "OCIO_configuration" in view) == (has_own_colours, has_own_colours)
