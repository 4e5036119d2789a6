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


def is_moved(found: Blob, *recorded: Blob, overwrites: bool = True) -> bool:
    place = Place({*recorded}, has_file=True)
    return makes_room(found, OWN, place, {OWN, LATER}, overwrites=overwrites)


def test_only_files_that_could_never_return_are_kept_as_old_ones() -> None:
    assert is_moved(PAINTED, LATER, overwrites=False)
    assert is_moved(PAINTED, OWN, PAINTED)  # a job was allowed to replace it, but never did
    assert not is_moved(LATER, LATER)
    assert not is_moved(OWN)
    assert not is_moved(Blob("e" * 64, 0), LATER)


def test_an_unrelated_file_keeps_its_name_unless_the_scene_overwrites() -> None:
    assert not is_moved(PAINTED, overwrites=False)
    assert is_moved(PAINTED)
