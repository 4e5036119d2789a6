"""A frame that is left out goes through the same times as one that its engine renders."""

from pathlib import Path

import pytest

from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.programs import BlenderProgram
from tests.support.projects.blenders import run_script

pytestmark = pytest.mark.each_wheel


@pytest.mark.parametrize("engine", ["CYCLES", "BLENDER_WORKBENCH"])
def test_the_engine_evaluates_the_expected_times(
    program: BlenderProgram, tmp_path: Path, engine: str
) -> None:
    run_script(program, "compare_motion_times", loader.__file__, engine, tmp_path)


@pytest.mark.bpy("5.2")
def test_eevee_evaluates_the_expected_times(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    run_script(forked_embedded, "compare_motion_times", loader.__file__, "BLENDER_EEVEE", tmp_path)
