"""The frames of a task are found in its command line."""

import msgspec
import pytest

from flamenco_p2p.rules.frames.blender_arguments import FrameNames, frame_in_name, frames_of_task


def commands(*args: object, name: str = "blender-render") -> bytes:
    """Return a task's commands, as job types write them."""
    other = {"name": "echo", "parameters": {"message": "hi"}}
    return msgspec.json.encode([other, {"name": name, "parameters": {"args": args}}])


@pytest.mark.parametrize(
    ("args", "frames"),
    [
        (["-f", "12"], "12"),
        (["--render-output", "/x/####", "--render-frame", "1..10"], "1-10"),
        (["-f", "3,1..2", "-f", "9"], "1-3,9"),
        (["-s", "5", "-e", "9", "-j", "2", "-a"], "5,7,9"),
        (["-s", 5, "-e", 6, "-a"], "5,6"),
        (["-a"], ""),
        (["-f", "+1"], ""),
        (["-f", "all"], ""),
        (["--python", "x.py", "--", "-f", "1"], ""),
        ([], ""),
    ],
)
def test_frames_are_read_from_blenders_arguments(args: list[object], frames: str) -> None:
    assert frames_of_task(commands(*args)) == frames


@pytest.mark.parametrize(
    "commands",
    [
        commands("-f", "1", name="ffmpeg"),
        b'[{"name":"blender-render","parameters":{"args":"-f 1"}}]',
        b'[{"name":"blender-render"}]',
        b'"blender-render"',
        b"",
    ],
)
def test_other_and_invalid_commands_have_no_frames(commands: bytes) -> None:
    assert frames_of_task(commands) == ""


@pytest.mark.parametrize(
    ("digits", "frames", "frame"),
    [
        ("0012", "12", 12),
        ("12", "10-15", 12),
        ("120007", "7", 7),  # shot12 + 0007
        ("12345", "12345", 12345),
        ("0012", "", 12),
        ("0012", "13", None),
    ],
)
def test_a_files_frame_is_the_one_at_the_end_of_its_name(
    digits: str, frames: str, frame: int | None
) -> None:
    assert frame_in_name(digits, frames) == frame


@pytest.mark.parametrize(
    ("pattern", "name"),
    [
        ("shot_####_v2", "shot_0007_v2.png"),
        ("shot_####_v2", "shot_0007_v2.exr.jpg"),  # Blender's preview
        ("shot0010_##", "shot0010_07.png"),
        ("cam1###", "cam1007.png"),
        ("sh010.####", "sh010.0007"),
        ("shot_", "shot_0007_cam2.jp2"),
        ("shot_", "depth_0007_v2.exr"),
        ("shot_", "20240001_depth_0007.exr"),
        ("####", "0010_mist_0007.exr"),
        ("shot_", "points_7.h5"),
        ("s_####_{camera_name}", "s_0007_Camera.002.png"),
    ],
)
def test_other_numbers_in_a_name_are_not_its_frame(pattern: str, name: str) -> None:
    assert FrameNames("1-10", (pattern,)).frame_of(name) == 7
