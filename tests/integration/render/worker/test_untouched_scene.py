"""Previews, keys and raw passes leave no trace in a scene, or its file is opened again."""

import random
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.integration.render.worker.held_scenes import at_opening
from tests.integration.render.worker.test_held_frames import run_tasks, save
from tests.support.forked_blender import OPTIONS
from tests.support.picture_contents import contents
from tests.trials.output_settings.sweep import list_cases, title, try_case
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.each_wheel

WITH_ALPHA = """
r.image_settings.file_format, r.image_settings.color_mode, scene.frame_end = "OPEN_EXR", "RGBA", 3
"""
REFUSES_ALPHA = at_opening("""import sys
if "flamenco_p2p_loaded" in sys.modules:
    from flamenco_p2p_loaded.in_blender import temporary_changes
    def refusing(owner, name, value):
        if (name, value) != ("color_mode", "RGBA"):
            setattr(owner, name, value)
    temporary_changes.setattr = refusing
""")
"""Stands for a Blender in which a setting has no way back."""
CHANGES = """
import runpy
runpy.run_path({loader!r})["load"]()
from flamenco_p2p_loaded.in_blender.temporary_changes import changed
image = r.image_settings
image.color_mode, image.color_depth = "RGBA", "16"
with changed(image, file_format="JPEG", of_another_blender=1):
    assert (image.color_mode, image.color_depth) == ("RGB", "8")
    scene.view_settings.exposure = 2
assert (image.file_format, image.color_mode, image.color_depth) == ("PNG", "RGBA", "16")
assert scene.view_settings.exposure == 2
"""


def test_side_effects_of_a_change_are_undone_and_other_changes_stay(
    program: BlenderProgram, tmp_path: Path
) -> None:
    save(program, tmp_path, CHANGES.format(loader=loader.__file__))


def test_a_setting_that_does_not_return_reaches_no_frame(
    program: BlenderProgram, tmp_path: Path
) -> None:
    save(program, tmp_path, WITH_ALPHA + REFUSES_ALPHA)
    context = RecordingContext(Programs((program,)))
    run_tasks(context, tmp_path / "farm", ["1..2", "3"])
    alone = [*program.argv, *OPTIONS, tmp_path / "a.blend", "-o", tmp_path / "alone/#", "-a"]
    subprocess.run(alone, check=True, timeout=300)
    assert contents(tmp_path / "farm") == contents(tmp_path / "alone")
    assert len(context.started) == 2
    assert "color_mode cannot be restored" in "".join(context.output())


def test_no_setting_of_the_output_makes_a_workers_files_differ(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    """`python -m tests.trials.output_settings` tries all cases."""
    cases = list_cases(forked_embedded, tmp_path)
    by_format = {
        one["setup"]["format"]: one
        for one in cases
        if one["setup"]["has_own_colours"] and one["path"].endswith("linear_colorspace_settings")
    }
    chosen = [*by_format.values(), *random.Random(0).sample(cases, 20)]
    outcomes = {
        title(case): try_case(forked_embedded, case, tmp_path / str(number))
        for number, case in enumerate(chosen)
    }
    assert len(by_format) >= 4
    assert not {name: one.wrong for name, one in outcomes.items() if one.wrong}
    assert any(one.previews and one.copies and one.raw_passes for one in outcomes.values())
