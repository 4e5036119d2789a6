"""The add-on finds a job's output folder and its newest frame."""

import os
from pathlib import Path

import pytest

from blender_addon.core.open_folder import frames_folder, newest_frame

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize(
    ("path", "home", "folder"),
    [
        (
            "{outputs}/shot/2026-12-17/######",
            "/home/anna/render",
            "/home/anna/render/shot/2026-12-17",
        ),
        ("{outputs}/######", "/home/anna/render", "/home/anna/render"),
        ("/shared/render/shot/######", "", "/shared/render/shot"),
        ("{outputs}/shot/######", "", ""),  # delivered to another machine
        ("{outputs}/shot {v2}/######", "/render", "/render/shot {v2}"),
        ("{storage}/shot/######", "", ""),
        (None, "/home/anna/render", "/home/anna/render"),
        (None, "", ""),
    ],
)
def test_each_job_has_its_own_folder(path: str | None, home: str, folder: str) -> None:
    assert frames_folder({} if path is None else {"render_output_path": path}, home) == folder


def test_the_newest_frame_is_the_last_saved_picture(tmp_path: Path) -> None:
    assert newest_frame(str(tmp_path / "not there yet")) == ""
    for saved_s, name in enumerate(("000002.png", "000001.exr", "preview.mp4")):
        path = tmp_path / name
        path.touch()
        os.utime(path, (saved_s, saved_s))
    assert newest_frame(str(tmp_path)) == str(tmp_path / "000001.exr")


def test_frames_of_other_scenes_in_the_same_folder_are_not_shown(tmp_path: Path) -> None:
    (tmp_path / "below").mkdir()
    for name in ("shot_v2 (a)_0001.png", "other_0001.png", "below/shot_v2 (a)_0002.png"):
        (tmp_path / name).touch()
    found = newest_frame(str(tmp_path), "{outputs}/shot_v2 (a)_####")
    assert found == str(tmp_path / "shot_v2 (a)_0001.png")


def test_a_video_is_above_the_folder_of_its_frames() -> None:
    settings = {
        "render_output_path": "{outputs}/shot_1-8 frames/######",
        "video_folder": "{outputs}",
    }
    assert frames_folder(settings, "/film") == "/film"


def test_frames_of_other_versions_in_the_same_folder_are_not_shown(tmp_path: Path) -> None:
    for saved_s, name in enumerate(("0001.png", "0002.png", "0001 (farm).png")):
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (saved_s, saved_s))
    own = [{"path": "0001.png", "home": True}, {"path": "0002.png", "home": True, "replaced": True}]
    assert newest_frame(str(tmp_path), "####", own) == str(tmp_path / "0001.png")
    assert not newest_frame(str(tmp_path), "####", [{"path": "test/0001.png", "home": True}])
