"""Frame ranges are read and written, and job types split them into the same frames."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.frames.frame_grammar import MAX_FRAMES
from flamenco_p2p.rules.frames.frame_ranges import (
    InvalidFrames,
    count_frames,
    format_frames,
    parse_frames,
)
from tests.support.sweeps import FEWER_EXAMPLES
from tests.unit.jobtypes.in_this_process import value

FRAMES = st.sets(st.integers(0, 400), min_size=1)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        pytest.param("1..10,20..25,40,3..8", "1-10,20-25,40", id="overlapping ranges"),
        pytest.param(" 1  .. 10,\t20..25\n,40   ", "1-10,20-25,40", id="white space"),
        pytest.param("47", "47", id="one frame"),
        pytest.param("1-2", "1,2", id="two frames"),
        pytest.param("1,2,4,5,7", "1,2,4,5,7", id="gaps"),
        pytest.param("5,3,1,4,2", "1-5", id="any order"),
        pytest.param("1,1,1,2", "1,2", id="duplicates"),
        pytest.param("1-10,5-15", "1-15", id="merged ranges"),
        pytest.param("007", "7", id="leading zeros"),
        pytest.param("+5-+7", "5-7", id="plus signs"),
        pytest.param("0", "0", id="frame zero"),
        pytest.param("10-1,5", "5", id="a backwards range"),
        pytest.param("1\u00a0-\u00a03", "1-3", id="no-break spaces"),
    ],
)
def test_frames_are_read_and_written_in_their_shortest_form(text: str, expected: str) -> None:
    assert format_frames(parse_frames(text)) == expected


@pytest.mark.parametrize(
    ("text", "message"),
    [
        pytest.param("10-1", "empty range", id="only a backwards range"),
        pytest.param("", 'invalid range "": empty range', id="empty"),
        pytest.param("   ", 'invalid range "": empty range', id="blank"),
    ],
)
def test_a_text_without_frames_is_rejected(text: str, message: str) -> None:
    with pytest.raises(InvalidFrames, match=message):
        parse_frames(text)


@pytest.mark.parametrize(
    ("text", "part"),
    [
        ("-5", "-5"),
        ("-5..5", "-5..5"),
        ("-10--5", "-10--5"),
        ("1-2-3", "1-2-3"),
        ("1,,2", ""),
        ("7, 1-", "1-"),
        ("a", "a"),
        ("1.5", "1.5"),
        ("1:3:2", "1:3:2"),
        ("1_000", "1_000"),
        (" 1 10", "1 10"),
        ("1-10, a-b", "a-b"),
        ("9223372036854775808", "9223372036854775808"),
    ],
    ids="frames {}".format,
)
def test_the_error_names_the_invalid_part(text: str, part: str) -> None:
    with pytest.raises(InvalidFrames) as refusal:
        count_frames(text)
    assert f'"{part}"' in refusal.value.problem
    assert refusal.value.remedy


@pytest.mark.parametrize(
    ("text", "remedy"),
    [
        ("1 10", '"1-10" for a range'),
        ("-5", "cannot be negative"),
        ("9-1", "smaller number first"),
        ("1,,2", "extra comma"),
        ("a-b", "1-10, 20, 25..30"),
        ("", "Enter the frames"),
    ],
)
def test_the_remedy_says_what_to_type(text: str, remedy: str) -> None:
    with pytest.raises(InvalidFrames) as refusal:
        parse_frames(text)
    assert remedy in refusal.value.remedy


@pytest.mark.parametrize(
    ("text", "count"),
    [("1..10,20..25,40,3..8", 17), ("9,10,20,21", 4), ("47", 1), ("10-1", 0)],
    ids="frames {}".format,
)
def test_each_frame_is_counted_once(text: str, count: int) -> None:
    assert count_frames(text) == count


def test_an_empty_text_cannot_be_counted() -> None:
    with pytest.raises(InvalidFrames, match="empty range"):
        count_frames("")


@pytest.mark.parametrize(
    "text", ["0-1000000", "1-9223372036854775807", f"1-{MAX_FRAMES},2000001", "1-" + "9" * 10_000]
)
def test_too_many_frames_are_rejected_before_they_fill_the_memory(text: str) -> None:
    with pytest.raises(InvalidFrames) as refusal:
        parse_frames(text)
    assert len(str(refusal.value)) < 500


def test_overlapping_ranges_count_once_towards_the_limit() -> None:
    assert count_frames(f"1-{MAX_FRAMES},1-{MAX_FRAMES}") == MAX_FRAMES


@pytest.mark.parametrize(
    ("frames", "text"),
    [([], ""), ([5], "5"), ([6, 5], "5,6"), ([5, 6, 7], "5-7"), ([1, 2, 4, 5, 6, 9], "1,2,4-6,9")],
)
def test_neighbouring_frames_are_written_as_ranges(frames: list[int], text: str) -> None:
    assert format_frames(frames) == text


@FEWER_EXAMPLES
@given(FRAMES)
def test_formatted_frames_parse_to_the_same_frames(frames: set[int]) -> None:
    assert parse_frames(format_frames(frames)) == sorted(frames)
    assert count_frames(format_frames(frames)) == len(frames)


@FEWER_EXAMPLES
@given(FRAMES, st.integers(1, 50))
def test_chunks_have_every_frame_once_and_in_order(frames: set[int], size: int) -> None:
    chunks = value(f'frameChunker("{format_frames(frames)}", {size})')
    cut = [parse_frames(chunk) for chunk in chunks]
    assert [frame for chunk in cut for frame in chunk] == sorted(frames)
    assert all(len(chunk) == size for chunk in cut[:-1])
    assert 1 <= len(cut[-1]) <= size


@given(st.text(alphabet="0123456789+-., ax:\t_", max_size=12))
def test_any_text_is_either_parsed_or_rejected(text: str) -> None:
    try:
        frames = parse_frames(text)
    except InvalidFrames as refusal:
        assert refusal.remedy  # noqa: PT017 - either result is valid
    else:
        assert frames == sorted(set(frames))
