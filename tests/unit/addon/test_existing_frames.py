"""Which frames a job renders, and when it asks, depends on the files that are there already."""

import dataclasses
from pathlib import Path

import pytest

from blender_addon.core.errors import FarmError
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node
from blender_addon.core.submission import FramesExist, JobRequest, request_for_missing
from flamenco_p2p.common.results.marks import set_output_mark
from flamenco_p2p.in_blender.submission.scene_output import SceneOutput

pytestmark = pytest.mark.on_windows

ELSEWHERE = FarmClient(Node("http://10.0.0.7:8080"))  # no request is sent


def request(folder: Path, *, overwrite: bool = True, replace: bool = False) -> JobRequest:
    output = SceneOutput(str(folder), str(folder / "shot_####"), ".png", overwrite=overwrite)
    return JobRequest(
        blendfile=str(folder / "shot.blend"), saved_by=(3, 4), name="shot", job_type="", etag="",
        settings={"frames": "1-4"}, output=output, replace=replace,
    )  # fmt: skip


def test_without_a_node_here_existing_frames_make_room_once_agreed(tmp_path: Path) -> None:
    assert request_for_missing(ELSEWHERE, request(tmp_path)) == request(tmp_path)
    (tmp_path / "shot_0003.png").write_text("painted")
    with pytest.raises(FramesExist, match=r"1 frame in .* would be replaced"):
        request_for_missing(ELSEWHERE, request(tmp_path))
    agreed = request(tmp_path, replace=True)
    assert request_for_missing(ELSEWHERE, agreed) == agreed
    assert [path.name for path in tmp_path.iterdir()] == ["shot_0003.png.old"]


def test_without_a_node_here_only_frames_of_others_need_agreement(tmp_path: Path) -> None:
    wanted = dataclasses.replace(request(tmp_path), settings={"frames": "1-4", "overwrite": True})
    (tmp_path / "shot_0001.png").write_text("rendered")
    set_output_mark(str(tmp_path / "shot_0001.png"))
    assert request_for_missing(ELSEWHERE, wanted) == wanted
    (tmp_path / "shot_0003.png").write_text("painted")
    with pytest.raises(FramesExist, match=r"1 frame in .* replaced, and 1 more of earlier jobs"):
        request_for_missing(ELSEWHERE, wanted)
    request_for_missing(ELSEWHERE, dataclasses.replace(wanted, replace=True))
    assert sorted(path.name for path in tmp_path.iterdir()) == ["shot_0001.png", "shot_0003.png"]


def test_without_overwrite_existing_frames_are_left_out(tmp_path: Path) -> None:
    (tmp_path / "shot_0003.png").touch()
    missing = request_for_missing(ELSEWHERE, request(tmp_path, overwrite=False, replace=True))
    assert missing.settings["frames"] == "1, 2, 4"
    for frame in (1, 2, 4):
        (tmp_path / f"shot_000{frame}.png").write_text("rendered")
    with pytest.raises(FarmError, match=r"“shot_0003.png” was empty, .* Delete it, and render"):
        request_for_missing(ELSEWHERE, request(tmp_path, overwrite=False))
    (tmp_path / "shot_0003.png").write_text("rendered")
    with pytest.raises(FarmError, match="All frames were there already"):
        request_for_missing(ELSEWHERE, request(tmp_path, overwrite=False))
