"""Decide which earlier pictures a new version reuses, and how long making its keys may take.

A frame's key is a digest of everything that makes its picture, so equal keys mean equal pictures.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Container, Iterable, Mapping
from typing import Final, NamedTuple

from ..protocol.keys import KeySet

# Frame keys, the digests that prove a frame unchanged, need at least this version of Blender.
KEYS_SINCE: Final = (4, 5)

# Computing frame keys may take this share of the render time, even if no frame can be reused.
_SHARE_FOR_NOTHING: Final = 0.03
_SHARE_OF_SAVINGS: Final = 0.5
# Only this share of the free memory is used, as the artist works on and the scene may have grown.
_SHARE_OF_MEMORY: Final = 0.5
# Computing frame keys gets at least this long, as Blender must first open two versions of the file.
_LEAST_S: Final = 20.0
_LEAST_FOR_OLDER_S: Final = 3.0

_VERSION_NUMBER: Final = re.compile(r"(?:[\W_]v)?[\W_]*\d+$")
_NAMED_VERSION: Final = re.compile(r"[\W_]v[\W_]*\d+$", re.IGNORECASE)


class Picture(NamedTuple):
    """A frame of an earlier job."""

    job_id: str
    frame: int


def shot_name(stem: str) -> str:
    """Return what the names of a shot's files share: `shot` for `shot1` and for `Shot_v02`."""
    return _VERSION_NUMBER.sub("", stem.casefold())


def is_same_shot(stem: str, other: str) -> bool:
    """Return whether two files may be versions of a shot, such as `sh010` and `sh010_v2`."""
    names = {stem.casefold(), shot_name(stem)}
    return not names.isdisjoint({other.casefold(), shot_name(other)})


def is_later_save(stem: str, earlier: str) -> bool:
    """Return whether names alone show that a file continues another one.

    `hero1` continues `hero`, and `hero_v2` continues `hero_v1`, but `sh020` is not `sh010`.
    """
    if shot_name(stem) == earlier.casefold():
        return True
    name_versions = all(_NAMED_VERSION.search(one) for one in (stem, earlier))
    return name_versions and shot_name(stem) == shot_name(earlier)


def spread_order(frames: Iterable[int]) -> list[int]:
    """Sort frames so that any leading part samples the whole shot, the same way in all versions."""
    return sorted(frames, key=lambda frame: f"{frame % 2**21:021b}"[::-1])


def known_pictures(
    keys: Mapping[int, str], earlier: Mapping[str, Mapping[int, str]], may_move: Container[int]
) -> dict[int, Picture]:
    """Map frames to pictures of earlier jobs that have the same key (digest of the scene).

    `earlier` has the keys of each earlier job, the preferred job first. Within a job, the frame
    with the same number is preferred. Only frames in `may_move` take a picture of another number.
    """
    found: dict[int, Picture] = {}
    for job_id, old_keys in earlier.items():
        frame_of = {key: frame for frame, key in old_keys.items()}
        for frame, key in keys.items():
            if old_keys.get(frame) == key:
                found.setdefault(frame, Picture(job_id, frame))
            elif key in frame_of and frame in may_move:
                found.setdefault(frame, Picture(job_id, frame_of[key]))
    return found


def comparable_keys(
    recorded: Mapping[int, KeySet], keys: Collection[KeySet]
) -> Mapping[int, KeySet]:
    """Return the frame keys that workers have recorded; {} if this machine computes other keys.

    Another processor may round differently. So at least one recorded key must equal one of this
    machine's `keys`.
    """
    own = {one.of_render for one in keys}
    return recorded if any(one.of_render in own for one in recorded.values()) else {}


def has_room_for_two(peak_bytes: int, available_bytes: int) -> bool:
    """Return whether the memory suffices to open two versions of a scene at once.

    `peak_bytes` is the most memory that a render of the scene has used, or 0 if that is unknown.
    """
    return 0 < 2 * peak_bytes <= _SHARE_OF_MEMORY * available_bytes


def time_for_keys_s(frames: int, found: int, frame_s: float) -> float:
    """Return the time allowed for computing the frame keys of a new version and its predecessor.

    The time grows with the number of reusable frames that have been `found` so far.
    """
    for_nothing_s = max(_LEAST_S, _SHARE_FOR_NOTHING * frames * frame_s)
    return for_nothing_s + _SHARE_OF_SAVINGS * found * frame_s


def time_for_older_keys_s(due: int, found: int, frame_s: float) -> float:
    """Return the total time allowed for computing the frame keys of all older versions of a shot.

    These keys can only save the `due` frames, for which the latest version has no picture.
    """
    for_nothing_s = max(_LEAST_FOR_OLDER_S, _SHARE_FOR_NOTHING * due * frame_s)
    return for_nothing_s + _SHARE_OF_SAVINGS * found * frame_s
