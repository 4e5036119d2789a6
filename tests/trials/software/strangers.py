"""People's files in the program's folders, under the names that the program uses."""

import os
from collections.abc import Iterable
from pathlib import Path

CONTENT = b"made by hand"
_ID = "0d5c7f1a-0000-4000-8000-000000000003"
_LONG_AGO_S = 1_000_000_000  # older than anything that a node keeps

DATA_FILES = (
    "address", "admitted.json", "data-was-lost.txt", "digests.db", "farm.db", "farm.db-wal",
    "format", "homes.db", "left-farms", "left-the-farm", "lock", "node.json", "peers.json",
    "program", "raft.db", "reserve", "start-options.json", "temporary", "token", "write-failed",
    "logs/node.log", "updates/state.json", "worker/credentials.json", f"raw-passes/{0:032}.exr",
    f"work/outputs/{_ID}/0001.png", "work/inputs/0123456789abcdef/files/shot.blend",
)  # fmt: skip
"""Exactly the names of a node's files, for a folder that no node has used yet."""

DATA_FOLDERS = (
    "", "attic", "get", "get/linux-x86_64", "get/windows-x64", "hooks", "hooks/commands",
    "incoming", "job-files", "job-sources", "job-sources/fingerprints", "job-sources/keys", "logs",
    "programs", "raw-passes", "raw-passes/incoming", "shared-storage", "shared-storage/jobs",
    "shared-storage/file-store", "shared-storage/file-store/checkouts",
    "shared-storage/file-store/partly", "shared-storage/file-store/stored",
    "shared-storage/file-store/uploading", "snapshots", "start-scripts", "submitting", "updates",
    "work", "work/inputs", "work/outputs", "worker", "worker/attic",
)  # fmt: skip

_IN_ANY_FOLDER = (
    "upload.json", "shots.db", "beauty.exr", "movie.part", "edit.tmp", "notes.txt",
    "temporary/try.blend", "2026-03-client-notes/notes.txt", "blender-4.2/program.json",
    "flamenco-p2p-projects/shot.blend", f"{_ID}/0001.png", "1.0-0123456789abcdef/notes.txt",
)  # fmt: skip


class Strangers:
    """Writes people's files, and tells which of them are lost."""

    def __init__(self) -> None:
        self.files: set[Path] = set()

    def write(self, folder: Path, names: Iterable[str]) -> None:
        for name in names:
            path = Path(os.path.normpath(folder / name))
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(CONTENT)
            for each in (path, path.parent):
                os.utime(each, (_LONG_AGO_S, _LONG_AGO_S))
            self.files.add(path)

    def fill(self, folder: Path, subfolders: Iterable[str]) -> None:
        """Put files and folders with names like the program's into each of some folders."""
        for subfolder in subfolders:
            self.write(folder / subfolder, _IN_ANY_FOLDER)

    def lost(self) -> list[Path]:
        return sorted(one for one in self.files if not one.is_file() or one.read_bytes() != CONTENT)

    def others_in(self, folder: Path) -> list[Path]:
        """Return the files that are not people's, also while a program deletes folders."""
        found = {Path(parent, name) for parent, _, names in os.walk(folder) for name in names}
        return sorted(found - self.files)
