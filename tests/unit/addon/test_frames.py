"""The add-on and the farm read lists of frames in the same way."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from blender_addon.core import frames as ours
from flamenco_p2p.rules.frames import frame_ranges as farm


@given(st.sets(st.integers(0, 300), min_size=1))
def test_the_farm_reads_the_add_ons_text(wanted: set[int]) -> None:
    text = ours.frames_text(wanted)
    assert farm.parse_frames(text) == sorted(wanted) == ours.frames_of(text)
    assert ours.count_frames(f"{text}, {text}, 3-9") == len(wanted | set(range(3, 10)))


@pytest.mark.parametrize("text", ["5", "1-10, 20, 25..30", " +3 ,4", "7-7", "10-1, 3"])
def test_typed_frames_are_read_as_by_the_farm(text: str) -> None:
    assert ours.frames_of(text) == farm.parse_frames(text)


@pytest.mark.parametrize("text", ["", "all", "1-", "-5", "1,,2", "1-2-3", "1-999999999"])
def test_an_invalid_text_has_no_frames(text: str) -> None:
    assert ours.frames_of(text) == []
