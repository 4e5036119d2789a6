"""A simulation zone is reported as not baked, unless a switch leaves it out."""

import pytest

from flamenco_p2p.submit.blend.data_blocks import Blend, SceneWarning
from flamenco_p2p.submit.blend.file_references import READERS
from tests.support.projects.blenders import run_script

pytestmark = pytest.mark.each_wheel


def is_reported(path):
    with Blend(path) as blend:
        kind, owners = b"NodesModifierData", blend.data_blocks.values()
        modifiers = (one for owner in owners for one in blend.pieces_of(owner, kind))
        return any(SceneWarning.UNBAKED in READERS[kind](blend, one) for one in modifiers)


def test_both_readers_report_only_the_zones_that_can_run(tmp_path):
    run_script("embedded", "make_zones", tmp_path)
    files = list(tmp_path.glob("*.blend"))
    assert len(files) >= 9
    assert {one.stem for one in files if not is_reported(one)} == {"fur", "offBool", "offMenu"}
    found_in_blender = {path.stem for path in tmp_path.glob("*.runs")}
    assert found_in_blender == {path.stem for path in files if is_reported(path)}
