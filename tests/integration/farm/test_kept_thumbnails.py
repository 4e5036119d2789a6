"""Kept frames show the thumbnails of their earlier version, however late these arrive."""

from pathlib import Path

import pytest

from tests.integration.farm.studio import P2P, Studio, patiently
from tests.integration.farm.test_kept_frames import farm as farm
from tests.integration.farm.test_kept_frames import first_version, next_version

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]


def test_thumbnails_that_were_away_at_the_submission_follow(farm: Studio, tmp_path: Path) -> None:
    def count(job: str) -> int:
        return len(farm.own(f"/jobs/{job}/stills")["stills"])

    first = first_version(farm, tmp_path, "--frames", "1-3", "--set", "fps=0")
    patiently(lambda: count(first) == 3)
    (stored,) = farm.data_dir.rglob("stills/*.pack")
    stored.rename(tmp_path / "away")
    second = next_version(farm, first, "1,2")["id"]
    patiently(lambda: count(second) == 1)

    (tmp_path / "away").rename(stored)
    assert count(second) == 3
    old, new = (farm.ask("GET", f"{P2P}/jobs/{job}/stills/2").body for job in (first, second))
    assert old == new
