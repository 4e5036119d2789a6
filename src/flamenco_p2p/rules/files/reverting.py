"""Decide what going back to a version does with each place in its output folder."""

from __future__ import annotations

from collections.abc import Set
from enum import Enum, auto
from typing import Final, NamedTuple

from flamenco_p2p.farm.files import Blob


class Standing(Enum):
    """What has become of a delivered result."""

    PRESENT = auto()  # perhaps retouched
    MISSING = auto()
    REPLACED = auto()  # by the result of another job
    UNSETTLED = auto()  # only reading the files can tell


LOST: Final = frozenset({Standing.MISSING, Standing.REPLACED})


class Place(NamedTuple):
    """The place of a result. `recorded`: what this node has delivered there, for any job.

    `is_beside`: the result is there under another name, since its own was taken.
    """

    recorded: Set[Blob]
    has_file: bool
    is_beside: bool = False


def standing(result: Blob, place: Place, own_results: Set[Blob]) -> Standing:
    """`own_results`: what its job has made with that path, as several tasks may have."""
    if place.is_beside:  # beside a file of the artist, that is its proper place
        return Standing.UNSETTLED if place.recorded else Standing.PRESENT
    if place.recorded and place.recorded.isdisjoint(own_results):
        return Standing.REPLACED
    if not place.has_file:
        return Standing.MISSING
    return Standing.PRESENT if place.recorded == {result} else Standing.UNSETTLED


def makes_room(
    found: Blob, result: Blob, place: Place, made: Set[Blob], *, overwrites: bool
) -> bool:
    """Return whether a file in the place of a result gets the ending `.old`.

    `made`: the results of the jobs that the farm still has; no other file could ever return.
    A changed result of another version would spoil the sequence. Any other file of the artist only
    makes room for a job that saves with Blender's *Overwrite*; else the result gets another name.
    """
    is_artists = (
        found != result and found.size > 0 and not (found in place.recorded and found in made)
    )
    return is_artists and (bool(place.recorded) or overwrites)
