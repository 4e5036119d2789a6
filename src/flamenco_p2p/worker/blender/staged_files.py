"""Follow the files that a Blender saves into staging folders, and clear these away afterwards."""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import msgspec

from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.common.protocol import lines
from flamenco_p2p.common.results.staging import put_staged_in_place
from flamenco_p2p.system import drives


class StagedFiles:
    """Tracks the files that one run of Blender saves into staging folders, and their arrival.

    `name` is the name of these folders (see `common/results/staging`), or "" if the job's files
    are copied and need no staging. `waiting` has the final paths of the files that Blender has
    saved, but not yet moved into place.
    """

    def __init__(self, name: str, job: str = "") -> None:
        self.name = name
        self._job = job
        self.waiting: list[str] = []
        self._folders: set[Path] = set()
        self._arrived: list[str] = []
        self._backups: list[str] = []

    @property
    def has_folders(self) -> bool:
        return bool(self._folders)

    def add(self, line: str) -> bool:
        """Return whether a line of Blender's output is about staging, and says nothing else."""
        with suppress(msgspec.DecodeError):  # A script of the file may print anything.
            if line.startswith(lines.STAGING):
                folder = Path(msgspec.json.decode(line.removeprefix(lines.STAGING), type=str))
                if self.name and folder.as_posix().endswith(f"/{self.name}"):
                    self._folders.add(folder)
            elif line.startswith(lines.IN_PLACE):
                self._arrive(msgspec.json.decode(line.removeprefix(lines.IN_PLACE), type=list[str]))
            elif line.startswith(lines.SET_ASIDE):
                backup = msgspec.json.decode(line.removeprefix(lines.SET_ASIDE), type=str)
                self._backups.append(backup)
            else:
                return False
            return True
        return False

    def is_staged(self, line: str) -> bool:
        """Return whether a line names a staged file."""
        return bool(self.name) and self.name.partition("/")[0] in line

    def take_news(self) -> tuple[list[str], list[str]]:
        """Return the files moved into place since the last call, and the old files set aside."""
        news = self._arrived, self._backups
        self._arrived, self._backups = [], []
        return news

    def finish(self) -> None:
        """After a successful run, put the last files in place and delete the staging folders.

        The folders of earlier attempts are deleted, too.

        Files are still staged if a script has removed Blender's handlers. Blocks. Raises `OSError`.
        """
        backups = (
            put_staged_in_place(one, drives.progress, job=self._job) for one in self._folders
        )
        self._arrive([str(backup) for some in backups for backup in some])
        for folder in drives.each(self._folders):
            delete_staging(folder, is_task_done=True)
        self._folders.clear()

    def discard(self) -> None:
        """Delete the staging folders of a run that has failed. Blocks."""
        for folder in drives.each(self._folders):
            delete_staging(folder, is_task_done=False)

    def _arrive(self, backups: Iterable[str]) -> None:
        self._arrived += self.waiting
        self._backups += backups
        self.waiting = []


def delete_staging(folder: Path, *, is_task_done: bool) -> None:
    """Delete an attempt's staging folder, or those of all attempts if the task is done.

    Blocks.
    """
    if not os.path.lexists(folder.parent):
        return
    doomed = folder.parent if is_task_done else folder
    delete_tree(doomed, ignore_errors=True, has_other_record=True)
    # This fails if the parent is already gone, or another attempt still has files in it.
    with suppress(OSError):
        folder.parent.rmdir()
