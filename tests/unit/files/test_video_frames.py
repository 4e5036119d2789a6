"""A finished picture is kept for a video only if it is as good as a new one."""

import pytest
from PIL import Image

from flamenco_p2p.files.video_frames import suits_video

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize(
    ("mode", "colour", "needed", "suits"),
    [
        ("RGB", (1, 2, 3), ("RGB", 8), True),
        ("RGBA", (1, 2, 3, 255), ("RGB", 8), True),
        ("RGBA", (1, 2, 3, 254), ("RGB", 8), False),
        ("RGB", (1, 2, 3), ("RGBA", 8), False),
        ("RGB", (1, 2, 3), ("RGB", 16), False),
        ("L", 1, ("RGB", 8), False),
    ],
)
def test_channels_and_depth_decide(tmp_path, mode, colour, needed, suits):
    Image.new(mode, (2, 2), colour).save(path := tmp_path / "1.png")
    assert suits_video(path, {"mode": needed[0], "depth": needed[1]}) == suits


def test_a_cut_file_does_not_suit(tmp_path):
    (path := tmp_path / "1.png").write_bytes(b"\x89PNG\r\n")
    assert not suits_video(path, {"mode": "RGB", "depth": 8})
