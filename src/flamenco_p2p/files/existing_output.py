"""Find the files that a new job would replace in an artist's output folder, and let it do so.

Results never replace files of other jobs or of the artist. A job that renders to the same names as
Blender has to, so it is allowed here, before the job is submitted. Everything here blocks.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Protocol

from flamenco_p2p.config import os_name
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.integrity_mark import sha256_of
from flamenco_p2p.files.output_mark import has_output_mark
from flamenco_p2p.rules.files.file_names import delivered_path, validate_file_path
from flamenco_p2p.rules.frames.blender_arguments import backup_path
from flamenco_p2p.system.disk import replace
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted


class FolderRecords(Protocol):
    """What this node has delivered into folders."""

    def deliveries_in(self, folder: Path) -> Mapping[str, frozenset[Blob]]:
        """Return the delivered files by their paths below a folder."""

    def release(self, folder: Path, files: Mapping[str, Blob], *, of_jobs: bool = True) -> None:
        """Let any job replace what was delivered into a folder, and these files."""


def existing_output(
    wanted: ExistingOutputWanted,
    records: FolderRecords,
    *,
    writes_there: bool,
    by_node: bool = False,
) -> ExistingOutput:
    """Return which files exist. If only the farm's do, or as agreed, let the next job replace them.

    `writes_there`: machines write into the folder themselves. If they skip frames that exist, these
    are renamed. Raises `InvalidPath` for names that lead out of the folder. `by_node`: a node
    delivers the results. With *Overwrite*, it replaces those of earlier jobs, but not of later
    ones, so it has to know whose they are.
    """
    folder = Path(wanted.folder)
    written = (*wanted.names, *(() if writes_there else wanted.passes))
    local = (delivered_path(validate_file_path(name), os_name()) for name in written)
    names = [name for name in local if os.path.lexists(folder / name)]
    if writes_there and not wanted.overwrites:
        for name in names if wanted.replace else ():
            move_aside(str(folder / name), unfinished=False)
        return ExistingOutput(existing=names, others=names)
    delivered = records.deliveries_in(folder)
    unrecorded = [name for name in names if not _is_one_of(folder / name, delivered.get(name, ()))]
    others = [name for name in unrecorded if not has_output_mark(str(folder / name))]
    if not writes_there and (wanted.replace or not others):
        files = {name: _blob_of(folder / name) for name in unrecorded}
        records.release(folder, files, of_jobs=not (by_node and wanted.overwrites))
    return ExistingOutput(existing=names, others=others)


def _is_one_of(path: Path, blobs: Iterable[Blob]) -> bool:
    size = path.lstat().st_size
    same_size = {blob for blob in blobs if blob.size == size}
    return bool(same_size) and path.is_file() and _blob_of(path) in same_size


def _blob_of(path: Path) -> Blob:
    return Blob(sha256_of(str(path)), path.stat().st_size)


def move_aside(path: str, *, unfinished: bool) -> Path:
    """Give a file the first free name for such files; return it."""
    number = 1
    while os.path.lexists(free := backup_path(path, unfinished=unfinished, number=number)):
        number += 1
    replace(path, free)
    return Path(free)
