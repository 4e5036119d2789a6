"""The node's data as it was before another version began to migrate it.

The copy has two uses. A migration that was interrupted starts again from it. And the former version
restores it if the new one fails as a canary. Restoring forgets the node's votes and its log since
the copy, so a node never votes while it has one.

Later versions save whatever their migrations change, and this version restores all of it. So the
folder and its mark keep their names and their meaning.
"""

import asyncio
import logging
import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from flamenco_p2p.common.machine.own_folders import MARK, delete_tree, make_folder
from flamenco_p2p.store.quarantine import move_to_quarantine
from flamenco_p2p.system import disk
from flamenco_p2p.system.tools import text_of

log = logging.getLogger(__name__)

FOLDER: Final = "before-update"
SAVED_BY_FILE: Final = "saved-by"
"""It names the version that has made the copy. Without this file, the copy is void."""


class WayBack:
    """The copy in a data folder. `is_open` while it can be restored. Methods block, but `close`."""

    def __init__(self, data_dir: Path) -> None:
        self._data_dir, self._folder = data_dir, data_dir / FOLDER
        self.is_open = False

    def load(self) -> str:
        """Return the version that has saved the copy; "" if there is none."""
        saved_by = text_of(self._folder / SAVED_BY_FILE)
        self.is_open = bool(saved_by)
        if not self.is_open:
            delete_tree(self._folder)
        return saved_by

    def save(self, files: Iterable[Path], version: str) -> None:
        """Copy files of the data folder, which nobody may have open."""
        self._folder.mkdir(disk.PRIVATE_FOLDER_MODE, exist_ok=True)
        make_folder(self._folder)
        try:
            for file in _with_side_files(files):
                _copy_durably(file, self._folder / file.relative_to(self._data_dir))
            disk.write_atomically(self._folder / SAVED_BY_FILE, version.encode())
            disk.flush(self._data_dir)
        except OSError:
            self._delete()  # The disk may be full.
            raise
        self.is_open = True

    def restore(self, replaced: Iterable[Path]) -> None:
        """Put the saved files back, and delete those of `replaced` that were not saved."""
        saved = {
            file: self._data_dir / file.relative_to(self._folder)
            for file in self._folder.rglob("*")
            if file.is_file() and file.name not in (MARK, SAVED_BY_FILE)
        }
        for file in [*_with_side_files([*replaced, *saved.values()])]:
            file.unlink(missing_ok=True)
        for copy, file in saved.items():
            _copy_durably(copy, file)
        disk.flush(self._data_dir)
        self._delete()
        log.warning("the data is as it was before the update")

    async def close(self) -> None:
        await asyncio.to_thread(self.give_up)

    def give_up(self) -> None:
        """Let the node vote again. The saved databases stay in the quarantine for some days."""
        if self.is_open:
            self._invalidate()
            for database in self._folder.glob("*.db"):
                move_to_quarantine(database, data_dir=self._data_dir)
            delete_tree(self._folder)

    def _delete(self) -> None:
        self._invalidate()
        delete_tree(self._folder)

    def _invalidate(self) -> None:
        (self._folder / SAVED_BY_FILE).unlink(missing_ok=True)
        disk.flush(self._folder)
        self.is_open = False


def _with_side_files(files: Iterable[Path]) -> Iterator[Path]:
    for file in files:
        yield from filter(Path.exists, (file, *disk.sqlite_side_files(file)))


def _copy_durably(source: Path, target: Path) -> None:
    target.parent.mkdir(disk.PRIVATE_FOLDER_MODE, exist_ok=True)
    disk.create_private(target)
    shutil.copy2(source, target)  # with its time, by which snapshots are ordered
    disk.flush(target)
    disk.flush(target.parent)
