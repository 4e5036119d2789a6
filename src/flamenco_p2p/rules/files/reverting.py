"""Decide what happens to each file in an output folder when the artist goes back to a version."""

from collections.abc import Set
from enum import Enum, auto
from typing import Final, NamedTuple

from flamenco_p2p.farm.files import Blob


class Standing(Enum):
    """What has become of a delivered result."""

    PRESENT = auto()  # The result is still there, though it may be retouched.
    MISSING = auto()
    REPLACED = auto()  # The result of another job has taken its place.
    UNSETTLED = auto()  # The records do not tell, so the file must be read.


LOST: Final = frozenset({Standing.MISSING, Standing.REPLACED})


class Place(NamedTuple):
    """What is known about the path in an output folder where a result belongs.

    `recorded` has the contents that this node has delivered to the path, for any job. `is_beside`
    is true if the result was saved under another name, because its own name was taken.
    """

    recorded: Set[Blob]
    has_file: bool
    is_beside: bool = False


def standing(result: Blob, place: Place, own_results: Set[Blob]) -> Standing:
    """Tell from the delivery records, without reading the file, what has become of a result.

    `own_results` has everything that the job has made for this path, as several tasks may save it.
    """
    # A result that was saved under another name, beside the artist's own file, counts as present.
    # But if this node has also delivered something to the path itself, the records do not tell
    # whose file is there now, so the standing is unsettled.
    if place.is_beside:
        return Standing.UNSETTLED if place.recorded else Standing.PRESENT
    if place.recorded and place.recorded.isdisjoint(own_results):
        return Standing.REPLACED
    if not place.has_file:
        return Standing.MISSING
    return Standing.PRESENT if place.recorded == {result} else Standing.UNSETTLED


def makes_room(
    found: Blob, result: Blob, place: Place, made: Set[Blob], *, overwrites: bool
) -> bool:
    """Return whether the file `found` is renamed to `.old`, so that `result` can take its place.

    Only the artist's files are renamed. `made` has the results of the jobs that the farm still
    has; these can be delivered again, so they are simply replaced.

    A retouched result of another version always makes room, as it would spoil the sequence. Any
    other file of the artist makes room only if the job saves with Blender's *Overwrite*.
    Otherwise the result gets another name.
    """
    is_artists = (
        found != result and found.size > 0 and not (found in place.recorded and found in made)
    )
    return is_artists and (bool(place.recorded) or overwrites)
