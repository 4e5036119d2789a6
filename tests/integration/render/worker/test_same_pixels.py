"""Pictures of a graphics card count as the same despite its noise; those of a processor do not."""

from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.worker.blender.pictures import look_the_same
from flamenco_p2p.worker.programs import BlenderProgram, Programs


@pytest.mark.parametrize(
    ("grey", "on_card", "is_same"),
    [(100, False, True), (101, False, False), (101, True, True), (120, True, False)],
)
async def test_a_patch_may_differ_slightly_on_a_card(
    forked_embedded: BlenderProgram, tmp_path: Path, grey: int, on_card: bool, is_same: bool
) -> None:
    picture, pair = Image.new("RGB", (32, 32), (100,) * 3), (tmp_path / "a.png", tmp_path / "b.png")
    picture.save(pair[0])
    picture.paste((grey,) * 3, (3, 3, 5, 5))
    picture.save(pair[1])
    assert (
        await look_the_same([pair], Programs((forked_embedded,)), is_exact=not on_card) == is_same
    )
