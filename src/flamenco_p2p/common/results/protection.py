"""Keep people's files from programs that do not use the writer."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from pathlib import Path

from .writer import Writer


def protect_all(
    paths: Iterable[str | Path], on_progress: Callable[[], None] = lambda: None
) -> list[Path]:
    """Prepare files to be overwritten in place; return the backups of people's files.

    Files that this machine cannot see are left out. Raises `OSError`, whose `filename2` is the file
    that could not be protected.
    """
    writers: dict[Path, Writer] = {}
    backups = []
    for path in map(Path, paths):
        on_progress()
        if not os.path.lexists(path):
            continue
        if path.parent not in writers:
            writers[path.parent] = Writer.for_shared(path.parent, on_progress)
        try:
            backup = writers[path.parent].protect(path)
        except OSError as error:
            error.filename2 = str(path)
            raise
        if backup is not None:
            backups.append(backup)
    return backups
