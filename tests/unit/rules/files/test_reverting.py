"""What going back to a version does with each place in its folder."""

import pytest

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.rules.files.reverting import Place, Standing, makes_room, standing

OWN, EARLIER_TRY, LATER, PAINTED = (Blob(letter * 64, 1) for letter in "abcd")


@pytest.mark.parametrize(
    ("place", "expected"),
    [
        (Place({OWN}, has_file=True), Standing.PRESENT),
        (Place({OWN}, has_file=False), Standing.MISSING),
        (Place({LATER}, has_file=True), Standing.REPLACED),
        (Place({LATER}, has_file=False), Standing.REPLACED),
        (Place({EARLIER_TRY}, has_file=True), Standing.UNSETTLED),
        (Place({OWN, LATER}, has_file=True), Standing.UNSETTLED),  # killed while it was replaced
        (Place(set(), has_file=True), Standing.UNSETTLED),
        (Place(set(), has_file=True, is_beside=True), Standing.PRESENT),
        (Place({LATER}, has_file=True, is_beside=True), Standing.UNSETTLED),
    ],
)
def test_the_records_tell_what_has_become_of_a_result(place: Place, expected: Standing) -> None:
    assert standing(OWN, place, {OWN, EARLIER_TRY}) is expected


def test_only_files_of_the_artist_are_kept_as_old_ones() -> None:
    assert makes_room(PAINTED, OWN, {LATER}, overwrites=False)
    assert not makes_room(LATER, OWN, {LATER}, overwrites=True)
    assert not makes_room(OWN, OWN, set(), overwrites=True)
    assert not makes_room(Blob("e" * 64, 0), OWN, {LATER}, overwrites=True)


def test_an_unrelated_file_keeps_its_name_unless_the_scene_overwrites() -> None:
    assert not makes_room(PAINTED, OWN, set(), overwrites=False)
    assert makes_room(PAINTED, OWN, set(), overwrites=True)
