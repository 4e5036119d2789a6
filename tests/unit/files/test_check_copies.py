"""A worker finds the earlier pictures with which its new frames are compared."""

from pathlib import Path

from flamenco_p2p.files.check_copies import (
    copy_beside,
    places_of_copies,
    possible_places,
    with_earlier_pictures,
)


def test_a_machine_with_other_paths_finds_the_copy_of_each_pass():
    names = "out/1.png", "out/front/depth/1.png", "out/back/depth/1.png"
    places = places_of_copies([Path("/Volumes/nas/film", name) for name in names])
    for name, place in zip(names, places.values(), strict=True):
        assert {*possible_places(Path("/mnt/film", name))} & {*places.values()} == {place}
    assert len({*places.values()}) == len(names)


def test_without_a_folder_of_copies_they_are_beside_the_frames(tmp_path):
    checked, other = tmp_path / "1.png", tmp_path / "2.png"
    copy_beside(checked).touch()
    pairs = with_earlier_pictures([str(checked), str(other)], None, tmp_path / "copies")
    assert pairs == [(checked, copy_beside(checked))]
