"""Thumbnails say what their frames look like."""

from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.files.artifacts.previews import READ_BYTES, read_look
from flamenco_p2p.rules.frames.frame_faults import HEIGHT, WIDTH, is_black
from flamenco_p2p.worker.tasks.task_files import encode_image, make_thumbnail_and_preview

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize(("mode", "colour"), [("RGB", (200, 100, 0)), ("L", 90), ("RGBA", 255)])
def test_the_beginning_of_a_thumbnail_is_enough(
    tmp_path: Path, mode: str, colour: tuple[int, ...] | int
) -> None:
    frame = Image.new(mode, (1300, 700), colour)
    frame.save(tmp_path / "0001.png")
    previews = make_thumbnail_and_preview(tmp_path / "0001.png")
    assert previews is not None
    look = read_look(previews.thumbnail[:READ_BYTES])
    assert look is not None
    assert look.size == (1300, 700)
    expected = frame.convert("RGB").getpixel((5, 5)) if mode != "RGBA" else (0, 0, 0)
    assert tuple(look.cells[:3]) == expected
    assert len(look.cells) == WIDTH * HEIGHT * 3
    assert is_black(look) is (mode == "RGBA")


def test_other_thumbnails_say_nothing() -> None:
    plain = encode_image(Image.new("RGB", (90, 60)), 72)
    for thumbnail in (plain, encode_image(Image.new("RGB", (9, 6)), 72, b"hi"), b"RIFF", b""):
        assert read_look(thumbnail) is None
