"""Compare new frames with an earlier version's, if the job has brought these for its check."""

import os
from collections.abc import Iterable, Sequence
from pathlib import Path

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.files.check_copies import possible_places
from flamenco_p2p.rules.frames.kept import name_to_compare, place_to_compare
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import delete_file
from flamenco_p2p.worker.blender.pictures import look_the_same
from flamenco_p2p.worker.programs import Programs


async def differs_from_earlier(
    saved: Sequence[str],
    folders: TaskFolders | None,
    programs: Programs,
    copies: Path | None = None,
) -> bool:
    """Return whether a saved frame differs from the same frame of the shot's earlier version.

    Only frames for which the job includes such an earlier picture are compared. Files that cannot
    be compared count as different. If the job is in a shared folder, the earlier pictures are in
    the folder `copies`; see `files/check_copies`.
    """
    pairs = await drives.wait(saved[0], _pairs, saved, folders, copies) if saved else []
    if not pairs:
        return False
    try:
        is_same = await look_the_same(pairs, programs)
        for new, earlier in pairs:
            if earlier == _beside(new):
                await drives.wait(earlier, delete_file, earlier)
    except OSError:
        return True
    return not is_same


def _pairs(
    saved: Iterable[str], folders: TaskFolders | None, copies: Path | None
) -> list[tuple[Path, Path]]:
    """Pair each saved file with its earlier picture, if it has one. Blocks."""
    has_copies = copies is not None and os.path.lexists(copies)

    def candidates(path: Path) -> list[Path]:
        if copies and has_copies:
            return [copies / place for place in possible_places(path)]
        if folders is None or not path.is_relative_to(folders.outputs):
            return [_beside(path)]
        result = path.relative_to(folders.outputs).as_posix()
        return [Path(folders.checkout, place_to_compare(result))]

    paths = {Path(os.path.normpath(one)) for one in saved}
    return [(new, one) for new in paths for one in candidates(new) if os.path.lexists(one)]


def _beside(picture: Path) -> Path:
    """Return where older releases of this program put the copy to compare `picture` with."""
    return picture.with_name(name_to_compare(picture.name))
