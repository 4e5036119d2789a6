"""What `submit --output scene` says about the frames that exist."""

from pathlib import Path

import pytest

from flamenco_p2p.library.scene_output import skipped_text

pytestmark = pytest.mark.on_windows


def test_skipped_frames_that_are_only_placeholders_are_named(tmp_path: Path) -> None:
    existing = {frame: tmp_path / f"{frame}.png" for frame in (5, 20)}
    existing[5].write_text("a picture")
    existing[20].touch()
    assert "The file of frame 20 is empty" in skipped_text(existing)
    assert "empty" not in skipped_text({5: existing[5]})
