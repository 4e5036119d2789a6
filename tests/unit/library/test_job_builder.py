"""Building a job from typed options, without Blender."""

from pathlib import Path

import pytest

from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.new_job import local_time_zone
from flamenco_p2p.library.job_builder import (
    JobRequest,
    Scene,
    base_job,
    check_request,
    output_folder,
    require_blender,
)
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.worker.programs import BlenderProgram, Programs

pytestmark = pytest.mark.on_windows

ECHO = {
    "name": "echo-sleep-test",
    "etag": "e1",
    "settings": [
        {"key": "message", "type": "string", "required": True},
        {"key": "sleep_repeats", "type": "int32", "default": 1},
    ],
}
RENDER = {"name": "render", "settings": [{"key": "blendfile", "type": "string"}]}


def test_a_job_without_a_scene_has_typed_values_and_defaults() -> None:
    request = JobRequest(
        file=None, job_type="echo-sleep-test", settings={"message": "hi"}, paused=True
    )
    job = base_job(request, None, as_record(ECHO, AvailableJobType))
    assert job["settings"] == {"message": "hi", "sleep_repeats": 1}
    assert job["name"] == "echo-sleep-test"
    assert job["type_etag"] == "e1"
    assert job["initial_status"] == "paused"
    assert "blender" not in job


def test_a_job_type_that_renders_a_file_needs_one() -> None:
    with pytest.raises(Refused, match=r"needs a \.blend"):
        base_job(
            JobRequest(file=None, job_type="render"), None, as_record(RENDER, AvailableJobType)
        )


def test_an_unknown_setting_is_refused() -> None:
    request = JobRequest(file=None, job_type="echo-sleep-test", settings={"frames": "1-2"})
    with pytest.raises(Refused, match="message, sleep_repeats"):
        base_job(request, None, as_record(ECHO, AvailableJobType))


@pytest.mark.parametrize("frames", ["1 10", "a-b", "9-1", "1-10000000", "1048575", ""])
def test_bad_frames_are_refused_before_a_node_is_asked(frames: str) -> None:
    with pytest.raises(Refused):
        check_request(
            JobRequest(file=Path("missing.blend"), job_type="any", settings={"frames": frames})
        )


def test_a_missing_file_or_one_that_is_no_scene_is_refused(tmp_path: Path) -> None:
    text = tmp_path / "notes.blend"
    text.write_text("not a scene", encoding="utf-8")
    with pytest.raises(Refused, match="There is no file"):
        check_request(JobRequest(file=tmp_path / "missing.blend", job_type="any"))
    with pytest.raises(Refused, match="not a Blender file"):
        check_request(JobRequest(file=text, job_type="any"))
    with pytest.raises(Refused, match="cannot be read"):
        check_request(JobRequest(file=tmp_path, job_type="any"))


def test_a_scene_of_a_newer_blender_is_to_be_submitted_elsewhere() -> None:
    programs = Programs((BlenderProgram((5, 0, 1), "installed", ("blender",), "blender"),))
    scene = Scene(Path("ana.blend"), (5, 2))
    with pytest.raises(Refused, match="submit the scene on a machine that can") as refusal:
        require_blender(JobRequest(file=scene.path, job_type="any"), scene, programs)
    assert "render" not in str(refusal.value)


def test_the_output_folder_is_the_folder_of_the_frames() -> None:
    assert output_folder({"render_output_path": "/out/x/######"}) == str(Path("/out/x"))
    assert output_folder({"message": "hi"}) is None


@pytest.mark.parametrize(
    ("value", "zone"),
    [("Europe/Berlin", "Europe/Berlin"), (":Asia/Tokyo", "Asia/Tokyo"), ("CET-1CEST", "")],
)
def test_the_time_zone_is_an_iana_name(
    monkeypatch: pytest.MonkeyPatch, value: str, zone: str
) -> None:
    monkeypatch.setenv("TZ", value)
    assert local_time_zone() == zone
