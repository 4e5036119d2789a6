"""The node tells the frames of a request from others by Blender's output."""

import pytest

from flamenco_p2p.worker.blender.asked_frames import AskedFrames
from flamenco_p2p.worker.blender.output_parser import BlenderOutput

SAVING = " Time: 00:00.35 (Saving: 00:00.28)"


def is_exceeded(output, *lines):
    asked, parser = AskedFrames({"frames": [1, 7], "output": output}), BlenderOutput()
    return any(asked.is_exceeded_by(parser.parse_line(line)) for line in lines)


@pytest.mark.parametrize(
    ("output", "asked", "other"),
    [
        ("/out/####", "/out/0007.png", "/out/0008.png"),
        ("/out/", "/out/0001.png", "/out/12345.png"),
        ("/out/sh001_", "/out/sh001_0007_L.png", "/out/sh001_0002_L.png"),
        ("/out/a#b_##1.png", "/out/a#b_071_R.png", "/out/a#b_021_R.png"),
    ],
)
def test_a_file_of_the_output_path_tells_its_frame(output, asked, other):
    assert not is_exceeded(output, f"Saved: '{asked}'")
    assert is_exceeded(output, f"Saved: '{other}'")


@pytest.mark.parametrize(
    "path", ["/out/3D_0001.png", "/out/depth_0009.png", "/out/passes/0009.png"]
)
def test_other_files_tell_nothing(path):
    assert not is_exceeded("/out/####", f"Saved: '{path}'")


def test_only_blenders_own_times_count_as_frames():
    assert not is_exceeded("/out/####", SAVING, "Time: 12.5", SAVING)
    assert is_exceeded("/out/####", SAVING, SAVING, SAVING)
