"""The colour configuration of a project of Blender 5.3 holds on machines that lack its paths."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.worker.blender.output_parser import BlenderOutput
from tests.integration.farm.studio import patiently
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.integration.farm.test_artists_blender import COLOURS, CURVE, SCENE, looks_as
from tests.support.embedded import EMBEDDED_BLENDER
from tests.unit.notices import text_of

pytestmark = pytest.mark.bpy("5.3")


def blender(folder: Path, *words: str) -> BlenderOutput:
    argv = [*EMBEDDED_BLENDER, "-b", "--factory-startup", *words]
    said = subprocess.run(
        argv, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        timeout=LIMIT_S, check=True,
    )  # fmt: skip
    output = BlenderOutput()
    for line in said.stdout.splitlines():
        output.parse_line(line)
    return output


def test_a_configuration_with_absolute_paths_travels_with_the_job(
    farm: Farm, tmp_path: Path
) -> None:
    project, studio = tmp_path / "project", tmp_path / "studio"
    (studio / "tables").mkdir(parents=True)
    (studio / "tables/my curve.spi1d").write_text(CURVE)
    listed = f"search_path:\n  - none\n  - {studio}/tables"
    (studio / "config.ocio").write_text(COLOURS.replace("search_path: tables", listed))
    (project / ".blender_project").mkdir(parents=True)
    named = json.dumps(str(studio / "config.ocio"))
    settings = f'schema_version = 1\nname = "Show"\nocio_config = {named}\n'
    (project / ".blender_project/project.toml").write_text(settings)
    blender(project, "--python-expr", SCENE.format(""), "scene.blend", "-o", "own#", "-f", "1")
    job = ("--frames=1", "--set=fps=0", f"--output={tmp_path / 'made'}", "--paused")
    submitted = farm.answer("submit", str(project / "scene.blend"), *job)
    shutil.rmtree(studio)
    farm.run("resume", submitted["id"])
    patiently(lambda: any((tmp_path / "made").rglob("*.png")))
    assert looks_as(next((tmp_path / "made").rglob("*.png")), project / "own1.png")

    unshared = blender(project, "scene.blend", "-o", "usual#", "-f", "1")
    assert "cannot load the project's colour configuration" in (text_of(unshared.failure_reasons()))
    assert not looks_as(project / "usual1.png", project / "own1.png")
