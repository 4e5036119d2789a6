"""Names and finds the earlier pictures with which a job compares new renders.

The comparison checks that the job may keep frames of its earlier version. In a shared folder, each
job has a hidden folder for copies of them beside its .blend. Machines mount the shared folder at
different paths, so a copy is named after only the end of the new picture's path.
"""

import os
from collections.abc import Collection, Iterable
from pathlib import Path

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.rules.frames.kept import name_to_compare, place_to_compare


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


def with_earlier_pictures(
    saved: Iterable[str], folders: TaskFolders | None, copies: Path
) -> list[tuple[Path, Path]]:
    """Pair each saved file with its earlier picture, if the job has brought one. Blocks.

    `folders` are those of a job with copied files; any other job has the folder `copies`.
    """
    has_copies = folders is None and os.path.lexists(copies)

    def candidates(path: Path) -> list[Path]:
        if has_copies:
            return [copies / place for place in possible_places(path)]
        if folders is None or not path.is_relative_to(folders.outputs):
            return [copy_beside(path)]
        result = path.relative_to(folders.outputs).as_posix()
        return [Path(folders.checkout, place_to_compare(result))]

    paths = {Path(os.path.normpath(one)) for one in saved}
    return [(new, one) for new in paths for one in candidates(new) if os.path.lexists(one)]


def copy_beside(picture: Path) -> Path:
    """Return where the copy for a picture goes if the folder of the .blend is read-only."""
    return picture.with_name(name_to_compare(picture.name))


def _place(picture: Path, depth: int) -> str:
    return place_to_compare("/".join(picture.parts[-depth:]))
