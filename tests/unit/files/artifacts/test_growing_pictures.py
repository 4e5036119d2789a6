"""The preview of an image shows all ranges so far, in whatever order they come."""

import io
from itertools import permutations

import pytest
from PIL import Image

from flamenco_p2p.files.artifacts.previews import ShownRange, add_range, range_picture, read_range

HEIGHT = 96
SKETCH = (200, ShownRange("a", "sketch", 0, 1, 1))


def grown(*ranges: tuple[int, ShownRange]) -> list[int]:
    """Return the greys of the picture's thirds from the top; each range has one grey."""
    picture = None
    for grey, shown in ranges:
        rows = range(max(0, shown.first - shown.margin), min(HEIGHT, shown.end + shown.margin))
        own = Image.new("L", (16, len(rows) if shown.kind == "rows" else HEIGHT), grey)
        new = Image.open(io.BytesIO(range_picture(own, shown, (8, 48))))
        added = picture and add_range(picture, new, read_range(new))
        picture = Image.open(io.BytesIO(added)) if added else new
    return [picture.getpixel((4, row))[0] for row in (8, 24, 40)]


def test_rows_replace_the_sketch() -> None:
    bottom, middle = (ShownRange("a", "rows", at, at + 32, HEIGHT, 8) for at in (0, 32))
    for order in permutations([SKETCH, (50, bottom), (100, middle)]):
        assert grown(*order) == pytest.approx([200, 100, 50], abs=4)


def test_samples_count_by_their_number() -> None:
    few, many = ShownRange("a", "samples", 0, 9, 40), ShownRange("a", "samples", 9, 39, 40)
    for order in permutations([SKETCH, (200, few), (40, many)]):
        assert grown(*order) == pytest.approx([80] * 3, abs=4)


def test_another_image_begins_anew() -> None:
    assert grown(SKETCH, (40, ShownRange("b", "samples", 0, 1, 4))) == pytest.approx(
        [40] * 3, abs=4
    )
