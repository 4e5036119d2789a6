"""Decide where a shared folder has the earlier pictures with which a job checks its kept frames.

Each job has a hidden folder beside its .blend. Machines mount the shared folder at different
paths, so a copy is named after the end of the path of the new picture.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from flamenco_p2p.rules.frames.kept import place_to_compare


def copies_folder(blendfile: str, job_id: str) -> Path:
    return Path(blendfile).parent / f".flamenco-check-{job_id}"


def places_of_copies(pictures: Collection[Path]) -> dict[Path, str]:
    """Name copies after as few folders as tell them apart: passes may have equal names."""
    places: dict[Path, str] = {}
    for depth in range(1, max((len(one.parts) for one in pictures), default=0) + 1):
        places = {one: _place(one, depth) for one in pictures}
        if len({*places.values()}) == len(places):
            break
    return places


def possible_places(picture: Path) -> list[str]:
    """Return the places that `places_of_copies` may have given to the copy for a picture."""
    return [_place(picture, depth) for depth in range(1, len(picture.parts) + 1)]


def _place(picture: Path, depth: int) -> str:
    return place_to_compare("/".join(picture.parts[-depth:]))
