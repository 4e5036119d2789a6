"""Which earlier pictures a version takes by their keys, and how long it looks for them."""

import pytest

from flamenco_p2p.common.frames import keys
from flamenco_p2p.common.protocol.keys import KeySet


@pytest.mark.parametrize(
    ("stem", "other"),
    [("shot", "shot1"), ("Shot_v01", "shot_v02"), ("shot", "shot v2"), ("shot.001", "shot"),
     ("sh010", "sh010_v2"), ("dev", "dev2"), ("场景", "场景2")],
)  # fmt: skip
def test_numbered_files_are_versions_of_a_shot(stem, other):
    assert keys.is_same_shot(stem, other)
    assert keys.is_same_shot(other, stem)


@pytest.mark.parametrize(("stem", "other"), [("shot", "shots"), ("sh010_v1", "sh020_v1")])
def test_other_names_are_other_shots(stem, other):
    assert not keys.is_same_shot(stem, other)


def test_the_first_keys_sample_the_whole_shot():
    first = sorted(keys.spread_order(range(1001, 1129))[:8])
    assert first == [*range(1008, 1129, 16)]


def test_the_newest_job_and_then_the_same_number_are_preferred():
    earlier = {"new": {1: "a", 2: "a", 3: "b"}, "old": {1: "a", 2: "b", 3: "c"}}
    found = keys.known_pictures({1: "a", 2: "b", 3: "c", 4: "d"}, earlier, range(5))
    assert found == {1: ("new", 1), 2: ("new", 3), 3: ("old", 3)}


def test_a_frame_with_unknown_metadata_only_takes_a_picture_of_its_number():
    assert keys.known_pictures({1: "a", 2: "a"}, {"job": {1: "a"}}, ()) == {1: ("job", 1)}


def test_recorded_keys_count_once_one_of_them_is_equal():
    recorded = {1: KeySet(*"abc"), 2: KeySet(*"def")}
    assert keys.comparable_keys(recorded, [KeySet(*"dxy"), KeySet(*"ghi")]) == recorded
    assert keys.comparable_keys(recorded, [KeySet(*"ghi")]) == {}


def test_keys_get_a_small_share_of_the_render_time_and_less_than_they_save():
    assert keys.time_for_keys_s(100, 0, 60) == pytest.approx(180)
    assert 180 < keys.time_for_keys_s(100, 10, 60) < 600
    assert keys.time_for_older_keys_s(10, 0, 60) == pytest.approx(18)


def test_two_versions_are_only_opened_at_once_if_they_surely_fit_into_memory():
    assert keys.has_room_for_two(2, 8)
    assert not keys.has_room_for_two(3, 8)
    assert not keys.has_room_for_two(0, 8)
