"""Durations are read and written in Go's notation, and described in words."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.units import (
    MAX_DURATION_MS,
    describe_duration,
    format_duration,
    parse_duration,
)


@pytest.mark.parametrize(
    ("text", "milliseconds"),
    [
        ("0", 0), ("0s", 0), ("90s", 90_000), ("1h30m0s", 5_400_000), ("1.5h", 5_400_000),
        ("500ms", 500), (" 2m ", 120_000), ("1500us", 2), (".5s", 500),
        ("5 min", 300_000), ("1 hour 30 minutes", 5_400_000), ("10 s", 10_000), ("1 h", 3_600_000),
    ],
)  # fmt: skip
def test_durations_in_gos_notation_are_parsed(text: str, milliseconds: int) -> None:
    assert parse_duration(text) == milliseconds


@pytest.mark.parametrize("text", ["", "5", "-5s", "1x", "1h30", "h", "9999999999h", "1s 2", "٣s"])
def test_other_texts_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="“"):
        parse_duration(text)


@given(st.integers(0, MAX_DURATION_MS))
def test_a_formatted_duration_parses_to_the_same_value(milliseconds: int) -> None:
    assert parse_duration(format_duration(milliseconds)) == milliseconds


@pytest.mark.parametrize(
    ("milliseconds", "words"),
    [
        (400, "less than a second"), (1000, "1 second"), (600_000, "10 minutes"),
        (3_601_000, "1 hour 1 second"), (7_380_000, "2 hours 3 minutes"),
    ],
)  # fmt: skip
def test_durations_are_described_in_words(milliseconds: int, words: str) -> None:
    assert describe_duration(milliseconds) == words
