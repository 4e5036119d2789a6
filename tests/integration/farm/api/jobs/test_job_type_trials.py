"""Previews for authors of job types, and for people who set variables."""

from pathlib import Path

import pytest

from tests.integration.farm.api.node_in_a_thread import JOB_TYPES, NodeInAThread
from tests.integration.farm.api.requests import Farm

P2P = "/api/p2p/v1"


def ids_of_jobs(farm: Farm) -> set[str]:
    return {job["id"] for job in farm.get("/jobs")["jobs"]}


def test_a_preview_shows_the_tasks_and_submits_nothing(farm: Farm) -> None:
    before = ids_of_jobs(farm)
    body = {"settings": {"message": "hi", "sleep_duration_seconds": 1, "sleep_repeats": 2}}
    trial = farm.ask("POST", f"{P2P}/job-types/echo-sleep-test/try", body).says(200).json()
    assert trial["total"] == 3
    assert [task["name"] for task in trial["tasks"]] == ["echo", "sleep", "sleep"]
    assert trial["tasks"][1]["after"] == [1]
    assert trial["tasks"][0]["commands"][0]["name"] == "echo"
    assert ids_of_jobs(farm) <= before
    farm.ask("POST", f"{P2P}/job-types/nonsense/try", body).says(404)
    farm.ask("POST", f"{P2P}/job-types/echo-sleep-test/try", {"settings": 3}).says(400)


def test_a_broken_script_is_listed_with_the_line_that_is_wrong(tmp_path: Path) -> None:
    (tmp_path / "types").mkdir()
    good = (JOB_TYPES / "copy_a_file.js").read_text()
    (tmp_path / "types" / "good.js").write_text(good)
    (tmp_path / "types" / "bad.js").write_text(
        "const JOB_TYPE = {\n  label: 'Bad',\n  settings: [)\n};"
    )
    with NodeInAThread(tmp_path / "node", job_types=str(tmp_path / "types")) as node:
        farm = Farm(node.url)
        found = farm.ask("GET", f"{P2P}/job-types").says(200).json()["job_types"]
        states = {one["name"]: one for one in found}
        assert "problem" not in states["good"]
        assert "bad.js, line 3" in states["bad"]["problem"]
        farm.close()


@pytest.mark.parametrize(
    ("path", "windows"),
    [("/mnt/farm/a/b.blend", "F:\\a\\b.blend"), ("/home/anna/b.blend", "/home/anna/b.blend")],
)
def test_a_path_is_previewed_on_other_platforms(farm: Farm, path: str, windows: str) -> None:
    farm_folder = {
        "is_twoway": True,
        "values": [
            {"platform": "linux", "value": "/mnt/farm"}, {"platform": "windows", "value": "F:"},
        ],
    }  # fmt: skip
    body = {"path": path, "changes": {"variables.farm": farm_folder}}
    shown = farm.ask("POST", f"{P2P}/variables/preview", body).says(200).json()
    assert (shown["linux"], shown["windows"]) == (path, windows)
    assert "farm" not in str(farm.ask("GET", f"{P2P}/variables").json())
    body = {"path": path, "changes": {"variables.farm": {"values": []}}}
    assert (
        "Add one value per platform"
        in farm.ask("POST", f"{P2P}/variables/preview", body).says(400).message
    )
