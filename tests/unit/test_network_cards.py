"""A computer is recognized by network cards that no other one has."""

import pytest

from flamenco_p2p.data_folder import is_same_computer, is_unique

CARD, OTHER, ADAPTER = "d8:bb:c1:00:00:01", "d8:bb:c1:00:00:02", "00:e0:4c:00:00:03"


@pytest.mark.parametrize(
    ("address", "unique"),
    [
        (CARD, True),
        ("02:42:ac:11:00:02", False),  # a container
        ("52:54:00:12:34:56", False),  # a virtual machine
        ("08:00:27:12:34:56", False),  # its copies keep this one
        ("01:00:5e:00:00:01", False),  # a group
        ("00:00:00:00:00:00", False),
        ("", False),
    ],
)
def test_only_addresses_of_real_cards_are_unique(address: str, unique: bool) -> None:
    assert is_unique(address) == unique


@pytest.mark.parametrize(
    ("before", "now", "same"),
    [
        ((CARD,), (CARD,), True),
        ((CARD,), (ADAPTER, CARD), True),
        ((ADAPTER, CARD), (CARD,), True),
        ((ADAPTER, CARD), (ADAPTER, OTHER), False),
        ((CARD,), (OTHER,), False),
        ((), (), False),
    ],
)
def test_an_adapter_that_moved_does_not_make_two_computers_one(
    before: tuple[str, ...], now: tuple[str, ...], same: bool
) -> None:
    assert is_same_computer(before, now) == same
