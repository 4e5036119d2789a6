"""The data that version 0.1.0 wrote opens whole, and its work goes on."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.integration.farm.api.requests import eventually
from tests.integration.farm.terminal import LIMIT_S, Farm

pytestmark = pytest.mark.usefixtures("forked_nodes")

WRITTEN = Path(__file__).parent / "written_by_0_1_0"  # its node was killed while it ran


def test_a_data_folder_of_0_1_0_keeps_its_jobs_and_finishes_them(tmp_path: Path) -> None:
    farm = Farm(tmp_path)
    farm.data_dir.mkdir()
    for script in WRITTEN.iterdir():
        with closing(sqlite3.connect(farm.data_dir / f"{script.stem}.db")) as db:
            db.executescript(script.read_text(encoding="utf-8"))
    farm.start()
    try:
        jobs = {job["name"]: job["status"] for job in farm.answer("jobs")["jobs"]}
        assert jobs == {"spring": "completed", "summer": "paused"}
        assert [tag["name"] for tag in farm.answer("tags")["tags"]] == ["night"]
        assert "5m0s" in farm.run("settings", "worker_timeout").stdout
        farm.run("resume", "summer")
        eventually(
            lambda: {job["status"] for job in farm.answer("jobs")["jobs"]} == {"completed"}, LIMIT_S
        )
    finally:
        farm.stop()
