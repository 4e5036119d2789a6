"""In a shared folder, the copies for the check are not among the frames, and end with their job."""

from pathlib import Path

import pytest

from tests.integration.farm.studio import Studio, patiently
from tests.integration.farm.test_kept_frames import (
    codes,
    first_version,
    request_for,
    submit,
    when_done,
)
from tests.integration.farm.test_kept_frames import farm as farm

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]


def test_copies_last_as_long_as_their_job_may_be_checked(farm: Studio, tmp_path: Path) -> None:
    def copies() -> list[Path]:
        return [*tmp_path.glob(".flamenco-check-*")]

    options = "--way", "shared", "--output", tmp_path / "out", "--set", "fps=0"
    first = first_version(farm, tmp_path, *options)
    wrong = request_for(farm.data_dir, first, "1-3,5-8", proved=True)
    wrong["job"]["initial_status"] = "paused"
    deleted, requeued = (submit(farm, farm.data_dir, wrong) for _ in range(2))
    farm.run("cancel", deleted, requeued)
    assert not [*(tmp_path / "out").rglob(".*")]
    assert len(copies()) == 2

    farm.run("delete", deleted, "--for-good", "--yes")
    patiently(lambda: len(copies()) == 1)
    farm.run("requeue", requeued)
    assert "kept-differs" in codes(when_done(farm, requeued))
    patiently(lambda: not copies())
