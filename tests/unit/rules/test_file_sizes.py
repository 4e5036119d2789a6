"""Tests for sizes as text."""

import pytest

from flamenco_p2p.common.units import size_text


@pytest.mark.parametrize(
    ("count", "text"),
    [
        (0, "0 bytes"),
        (532, "532 bytes"),
        (1_234_567, "1.2 MB"),
        (34e9, "34 GB"),
        (4.4e12, "4.4 TB"),
    ],
)
def test_a_size_has_one_unit_and_few_digits(count: float, text: str) -> None:
    assert size_text(count) == text
