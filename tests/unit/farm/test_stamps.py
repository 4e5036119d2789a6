"""Stamps keep the order of decisions and the time of day apart."""

from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm import stamps
from flamenco_p2p.farm.ids import NodeId

NODE = NodeId(b"node-of-the-test")
PLACES = st.integers(0, (1 << 63) - 1)
LEADS = st.integers(0, (1 << 48) - 1)


@given(PLACES, LEADS)
def test_a_stamp_tells_its_place_and_the_time_of_day(place: int, ahead_ms: int) -> None:
    stamp = stamps.new_stamp(place, NODE, ahead_ms)
    assert stamps.place_of(stamp) == place
    assert stamps.time_of(stamp) == (place >> 16) - ahead_ms


@given(PLACES, PLACES, LEADS, LEADS)
def test_places_decide_which_stamp_is_later(one: int, other: int, lead: int, more: int) -> None:
    if one != other:
        is_earlier = stamps.new_stamp(one, NODE, lead) < stamps.new_stamp(other, NODE, more)
        assert is_earlier == (one < other)


@given(PLACES, LEADS)
def test_what_follows_by_itself_is_just_after(place: int, ahead_ms: int) -> None:
    stamp = stamps.new_stamp(place, NODE, ahead_ms)
    after = stamps.just_after(stamp)
    assert stamp < after <= stamps.new_stamp(place + 1, NODE, ahead_ms)
    assert stamps.time_of(after) - stamps.time_of(stamp) in (0, 1)


@given(PLACES, PLACES, LEADS)
def test_a_limited_stamp_is_at_most_at_the_limit(place: int, latest: int, ahead_ms: int) -> None:
    stamp = stamps.new_stamp(place, NODE, ahead_ms)
    limited = stamps.limited(stamp, latest)
    assert stamps.place_of(limited) == min(place, latest)
    assert stamps.time_of(limited) == min(stamps.time_of(stamp), latest >> 16)


def test_what_was_never_set_is_before_everything() -> None:
    assert stamps.place_of(b"") == stamps.time_of(b"") == 0
    assert stamps.new_stamp(0, NODE, 0) > b""
