"""Parts of a data-block that Blender no longer renders. Its present versions cannot save them."""

from types import SimpleNamespace
from typing import Any

import pytest

from flamenco_p2p.submit.blend.data_blocks import DataBlock
from flamenco_p2p.submit.blend.render_visibility import unrendered_pieces


@pytest.mark.parametrize(
    ("name", "structure", "renders"),
    [
        (b"MEcube", b"MTexPoly", False),
        (b"MEcube", b"MPoly", True),
        (b"MApaint", b"MTex", False),
        (b"PAdust", b"MTex", True),
    ],
)
def test_textures_outside_of_nodes_are_ignored_as_in_blender(
    name: bytes, structure: bytes, *, renders: bool
) -> None:
    blend: Any = SimpleNamespace(
        version=279, structure=lambda _: structure, pieces_of=lambda *_: []
    )
    data_block = DataBlock(name=name, pieces=[SimpleNamespace(addr_old=7)])
    assert unrendered_pieces(blend, data_block) == (set() if renders else {7})
