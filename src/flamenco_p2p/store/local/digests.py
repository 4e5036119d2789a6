"""The digests of artists' files, so that unchanged files are not read again."""

import sqlite3
from collections.abc import Iterable
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.store import database
from flamenco_p2p.store.local.local_database import LocalDatabase

DIGESTS = database.queries("digests")

DIGESTS_KEPT_MS: Final = 90 * 86_400_000


class FileVersion(NamedTuple):
    """Identifies a state of a file: nearly any change of the file changes one of these numbers.

    If the job needs an edited copy of the file, `edits` is the digest of these edits. Otherwise it
    is empty.
    """

    path: bytes
    edits: bytes
    size: int
    mtime_ns: int
    inode: int


class DigestCache:
    """Remembers the digests of an artist's files, so that unchanged files are not read again.

    A remembered blob may have been deleted since, so callers must check that it exists.
    """

    def __init__(self, path: Path, now_ms: int) -> None:
        def prepare(db: sqlite3.Connection) -> None:
            db.execute("PRAGMA wal_autocheckpoint = 1000")
            db.execute(DIGESTS["forget_old"], (now_ms - DIGESTS_KEPT_MS,))

        self._database = LocalDatabase(path, "digests", durable=False, prepare=prepare)

    def lookup(self, contents: Iterable[tuple[FileVersion, int]]) -> list[Blob | None]:
        """Return the remembered blob of each file, or None if the file must be read.

        Each file comes with its `st_ctime` in milliseconds. That time shows changes that keep the
        modification time, as `cp -p` does.
        """
        asked = [(*file, changed_ms) for file, changed_ms in contents]
        rows = self._database.run(
            lambda db: [db.execute(DIGESTS["known"], one).fetchone() for one in asked]
        )
        return [None if row is None else Blob(*row) for row in rows]

    def store(self, contents: Iterable[tuple[FileVersion, Blob]], now_ms: int) -> None:
        rows = [(*file, *blob, now_ms) for file, blob in contents]

        def write(db: sqlite3.Connection) -> None:
            db.execute("BEGIN")
            db.executemany(DIGESTS["keep"], rows)
            db.execute("COMMIT")

        self._database.run(write)

    def close(self) -> None:
        self._database.close()
