"""Frames with equal keys form holds and loops, whose pictures stay while they are needed."""

import json
from dataclasses import dataclass

from flamenco_p2p.common.protocol.keys import FrameKey, KeySet
from flamenco_p2p.in_blender.holds.equal_frames import EqualFrames
from flamenco_p2p.in_blender.holds.kept_pictures import KeptPictures


def equal_frames(letters: str) -> EqualFrames:
    """Each letter is a key, from frame 1 on. Its case is the seed, and a dot is unknown."""
    equal = EqualFrames(range(1, len(letters) + 1))
    known = {at: one for at, one in enumerate(letters, 1) if one != "."}
    equal.add({at: FrameKey(KeySet("", "", one), one.lower()) for at, one in known.items()})
    return equal


def test_neighbours_are_spans_and_other_equal_frames_are_repeats():
    facts = equal_frames("aabc..aab").facts()
    assert facts == {"found": 4, "spans": [(1, 2), (7, 8)], "repeats": [(7, 1), (9, 3)]}


def test_the_facts_of_a_long_loop_fit_into_a_line():
    assert len(json.dumps(equal_frames("aabb" * 10_000).facts())) < 40_000


def test_a_picture_is_needed_until_its_last_frame_is_saved():
    equal = equal_frames("aba")
    equal.finish(1)
    equal.finish(1)
    assert equal.is_needed("a")
    equal.finish(3)
    assert not equal.is_needed("a")


def test_the_seed_is_named_only_if_frames_differ_in_nothing_else():
    assert equal_frames("abA").needs_fixed_seed
    assert not equal_frames("aaB").needs_fixed_seed


def test_later_frames_get_their_keys_first():
    assert equal_frames("....a.").without_key(4, 4) == [4, 6, 2, 3]


@dataclass
class Picture:
    size: int = 10
    is_deleted: bool = False

    def delete(self):
        self.is_deleted = True


def test_a_loop_that_is_too_large_keeps_its_start_and_the_newest_pictures():
    kept, pictures = KeptPictures(most_bytes=50), {key: Picture() for key in "abcdefgh"}
    for key, picture in pictures.items():
        kept.add(key, picture)
    assert [*filter(kept.get, pictures)] == [*"abfgh"]
    assert [key for key, one in pictures.items() if one.is_deleted] == [*"cde"]
