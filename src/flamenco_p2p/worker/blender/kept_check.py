"""Compare new frames with an earlier version's, if the job has brought these for its check."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from pathlib import Path

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.rules.frames.kept import name_to_compare, place_to_compare
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import delete_file
from flamenco_p2p.worker.blender.pictures import look_the_same
from flamenco_p2p.worker.programs import Programs


async def differs_from_earlier(
    saved: Sequence[str], folders: TaskFolders | None, programs: Programs
) -> bool:
    """What cannot be compared counts as different."""
    pairs = await drives.wait(saved[0], _pairs, saved, folders) if saved else []
    if not pairs:
        return False
    try:
        is_same = await look_the_same(pairs, programs)
        for _, earlier in pairs if folders is None else ():
            await drives.wait(earlier, delete_file, earlier)
    except OSError:
        return True
    return not is_same


def _pairs(saved: Iterable[str], folders: TaskFolders | None) -> list[tuple[Path, Path]]:
    """Return files, each with its earlier picture. Blocks."""

    def earlier(path: Path) -> Path:
        if folders is None or not path.is_relative_to(folders.outputs):
            return path.with_name(name_to_compare(path.name))
        return Path(
            folders.checkout, place_to_compare(path.relative_to(folders.outputs).as_posix())
        )

    paths = {Path(os.path.normpath(one)) for one in saved}
    return [(one, earlier(one)) for one in paths if os.path.lexists(earlier(one))]
