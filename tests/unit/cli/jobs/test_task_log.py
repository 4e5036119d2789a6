"""Filtering the lines of a log."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.cli.jobs.task_log import LineFilter
from flamenco_p2p.common.errors import Refused


def shown(pattern: str | None, *pieces: str) -> str:
    line_filter = LineFilter(pattern)
    return "".join(map(line_filter.feed, pieces)) + line_filter.flush()


@given(st.lists(st.text()))
def test_without_a_pattern_everything_is_shown_at_once(pieces: list[str]) -> None:
    line_filter = LineFilter(None)
    assert [line_filter.feed(piece) for piece in pieces] == pieces
    assert line_filter.flush() == ""


def test_matching_lines_are_found_across_pieces() -> None:
    assert shown("fra.e", "frame 1\nsave", "d\nfr", "ame 2\nlast frame") == (
        "frame 1\nframe 2\nlast frame"
    )


def test_case_matters_only_if_the_pattern_has_capitals() -> None:
    assert shown("error", "Error\nERROR\n") == "Error\nERROR\n"
    assert shown("Error", "Error\nERROR\n") == "Error\n"


def test_an_invalid_pattern_is_refused() -> None:
    with pytest.raises(Refused, match="not a valid regular expression"):
        LineFilter("(")
