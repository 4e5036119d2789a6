"""Frames with equal keys have equal pictures. `python -m tests.trials.holds` tries more scenes."""

import pytest

from tests.trials.holds.__main__ import (
    changed_by_keys,
    falsely_alarmed,
    holds,
    try_scenes,
    wrongly_held,
)

pytestmark = pytest.mark.each_wheel


@pytest.fixture(scope="module")
def results(forked, tmp_path_factory):
    return try_scenes(forked.argv, tmp_path_factory.mktemp("holds"))


def test_no_source_of_time_is_taken_as_a_hold(results):
    timed = [one for one in results if not one["is_plain"]]
    assert len(timed) > 40
    assert [one["parts"] for one in timed if holds([one], "equal") == 5] == []  # all of them show
    assert wrongly_held(results) == []


def test_miniatures_differ_where_pictures_do(results):
    assert falsely_alarmed(results) == []
    keyed = [one for one in results if one["has_keys"]]
    missed = [one["parts"] for one in keyed if one["equal_miniatures"] != one["equal"]]
    assert len(missed) <= len(keyed) / 10, missed


def test_keys_and_miniatures_do_not_change_later_pictures(results):
    assert changed_by_keys(results) == []


def test_all_holds_of_plain_scenes_are_found(results):
    assert [one for one in results if one["is_plain"] and one["held"] != one["equal"]] == []


@pytest.mark.blender
def test_drawings_are_held_until_their_noise_or_onion_skins_change(forked_installed, tmp_path):
    parts = ["boiling_lines", "onion_skins"]
    lines, skins = try_scenes(forked_installed.argv, tmp_path, parts=parts)
    assert lines["held"] == lines["equal"]
    assert wrongly_held([skins]) == []


def test_the_seed_is_named_only_where_nothing_else_is_in_the_way(results):
    named = [one["parts"] for one in results if one["held_but_for_seed"]]
    assert named == [["animated_seed"], ["driven_seed"], ["seed_animated_later"]]


def test_a_node_that_reads_the_time_is_named(results):
    (found,) = (one for one in results if one["parts"] == ["time_in_the_compositor"])
    assert found["obstacle"].startswith(("the node “Scene Time”", "the node “Time Curve”"))
