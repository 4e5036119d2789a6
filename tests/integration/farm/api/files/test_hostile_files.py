"""Invalid file names and sizes are refused."""

import pytest

from tests.integration.farm.api.requests import V3, Farm

SHA = "ab" * 32


@pytest.mark.parametrize(
    "files",
    [
        {"sha": SHA, "size": 2**40},  # the list alone would fill disks
        {"sha": SHA, "size": -1},
        {"sha": SHA, "size": 2**80},
        {"sha": "../../../etc/passwd", "size": 9},
        {"sha": SHA.upper(), "size": 9},
        {"sha": SHA, "size": 9, "home": "/home/anna"},
    ],
)
def test_a_job_with_an_invalid_file_list_is_refused(farm: Farm, files: dict[str, object]) -> None:
    job = farm.submission(storage={"files": files})
    assert farm.ask("POST", f"{V3}/jobs", job).says(400).message


@pytest.mark.parametrize(
    "path", ["../x", "/etc/cron.d/x", "C:/x", "a\\b", "a/../../x", "a//x", "", "a\0b", "x" * 2000]
)
def test_an_output_outside_its_folder_is_refused(farm: Farm, path: str) -> None:
    farm.submit()
    worker = farm.worker()
    task = worker.gets()
    made = {"path": path, "sha": SHA, "size": 9}
    assert worker.report(task["uuid"], attempt=task["attempt"], files=[made]).says(400).message
