"""Pointers lead to the right pieces of a .blend."""

import pytest

from flamenco_p2p.submit.blend.data_blocks import Blend
from flamenco_p2p.submit.blend.file_references import READERS
from tests.support.projects.blenders import run_script


@pytest.mark.bpy("5.2")
def test_each_object_has_its_own_path_although_addresses_repeat(tmp_path):
    run_script("embedded", "make_scans", tmp_path)
    with Blend(tmp_path / "scans.blend") as blend:
        owners = [one for one in blend.data_blocks.values() if one.kind == b"OB"]
        found = [paths_of(blend, one) for one in owners]
    assert found == [{f"//scans{number}/a.obj"} for number in range(8)]


def paths_of(blend, owner):
    values = blend.pieces_of(owner, b"IDProperty")
    return {one.text for value in values for one in READERS[b"IDProperty"](blend, value)}
