"""Studios extend the add-on with panels of their own."""

from pathlib import Path

import pytest

from tests.integration.addon.blender.test_in_a_window import _seen_in_blender
from tests.integration.farm import studio

pytestmark = pytest.mark.real_program


@pytest.mark.blender
def test_a_sub_panel_of_the_jobs_registers_and_is_drawn(tmp_path: Path) -> None:
    script = Path(__file__).with_name("studio_panel_in_a_window.py")
    studio.save_scene(scene := tmp_path / "shot.blend", "")
    with studio.studio_in(tmp_path / "node", worker=False):
        assert _seen_in_blender(tmp_path, tmp_path / "node", scene, script) == {"drawn": True}
