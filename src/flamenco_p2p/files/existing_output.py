"""Finds the existing files that a new job's results would replace, and releases their names.

Releasing a name only allows a result to take it. The writer decides later whether the file is
replaced or set aside, so nothing changes in the folder before the result arrives. Everything here
blocks.
"""

import os
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import Protocol

from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.common.results.writer import Writer
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.output_folder import ContentRecords, content_of
from flamenco_p2p.rules.files.file_names import delivered_path, validate_file_path
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted


class FolderRecords(Protocol):
    @property
    def contents(self) -> ContentRecords: ...

    def deliveries_in(self, folder: Path) -> Mapping[str, frozenset[Blob]]:
        """Return the delivered files by their paths below a folder."""

    def release(self, folder: Path, files: Mapping[str, Blob], of_jobs: Collection[str]) -> None:
        """Allow any job to replace `files`, and the delivered results at the paths `of_jobs`."""


def existing_output(
    wanted: ExistingOutputWanted,
    records: FolderRecords,
    *,
    writes_there: bool,
    by_node: bool = False,
) -> ExistingOutput:
    """Return which of a new job's output files exist already, and which the farm has not written.

    If the farm has written all of them, or the person has agreed to replace them, their names are
    released for the new results.

    `writes_there` is true if workers write into the folder themselves. `by_node` is true if a node
    delivers the results. With *Overwrite*, a node replaces the results of earlier jobs but not
    those of later ones, so it must keep knowing whose they are. Raises `InvalidPath` for names that
    lead out of the folder.
    """
    folder = Path(wanted.folder)
    skips = writes_there and not wanted.overwrites
    written = (*wanted.names, *(() if skips else wanted.passes))
    local = (delivered_path(validate_file_path(name), os_name()) for name in written)
    names = [name for name in drives.each(local) if os.path.lexists(folder / name)]
    if writes_there:
        writer = Writer.for_shared(folder, drives.progress)
    else:
        writer = Writer(records.contents, drives.progress)
    # This job skips frames whose files exist. If the person wants them replaced, the files must be
    # set aside now.
    if skips:
        for name in names if wanted.replace else ():
            writer.set_aside(folder / name)
        return ExistingOutput(existing=names, others=names)
    others = [name for name in drives.each(names) if not writer.is_farms(folder / name)]
    if not writes_there and (wanted.replace or not others):
        delivered = records.deliveries_in(folder)
        unrecorded = _unrecorded(folder, names, delivered, records.contents)
        of_jobs = _to_release(wanted, delivered) if by_node else delivered
        records.release(folder, unrecorded, of_jobs)
    retouched = [name for name in drives.each(others) if writer.place(folder / name).picture]
    return ExistingOutput(existing=names, others=others, retouched=retouched)


def _unrecorded(
    folder: Path,
    names: Iterable[str],
    delivered: Mapping[str, frozenset[Blob]],
    records: ContentRecords,
) -> dict[str, Blob]:
    """Return the contents of the named files and links that differ from this node's deliveries."""
    found = {
        name: content_of(folder, name, records)
        for name in drives.each(names)
        if _has_content(folder / name)
    }
    return {name: blob for name, blob in found.items() if blob not in delivered.get(name, ())}


def _has_content(path: Path) -> bool:
    return path.is_symlink() or (path.is_file() and os.access(path, os.R_OK))


def _to_release(wanted: ExistingOutputWanted, delivered: Iterable[str]) -> list[str]:
    """Return the paths of earlier results that a job without *Overwrite* may replace.

    Existing frames are included only if the person has agreed, since such a job skips them.
    """
    if wanted.overwrites:
        return []
    folder = Path(wanted.folder)
    written = (*wanted.passes, *(wanted.names if wanted.replace else ()))
    others = (
        one for one in drives.each(delivered) if is_video(one) or not os.path.lexists(folder / one)
    )
    return [*(delivered_path(one, os_name()) for one in written), *others]
