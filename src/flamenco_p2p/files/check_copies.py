"""Names the copies of earlier pictures with which a job in a shared folder compares new renders.

The comparison checks that the job may keep frames of its earlier version. Each job has a hidden
folder for the copies beside its .blend. Machines mount the shared folder at different paths, so a
copy is named after only the end of the new picture's path.
"""

from collections.abc import Collection
from pathlib import Path

from flamenco_p2p.rules.frames.kept import place_to_compare


def copies_folder(blendfile: str, job_id: str) -> Path:
    return Path(blendfile).parent / f".flamenco-check-{job_id}"


def places_of_copies(pictures: Collection[Path]) -> dict[Path, str]:
    """Return where the copy for each picture goes, below the job's hidden folder.

    Render passes may have equal file names, so each place includes as many parent folders as are
    needed to tell all pictures apart.
    """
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
