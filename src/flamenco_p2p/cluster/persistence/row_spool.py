"""Rows for another generation, kept in a temporary file while they are sent.

All rows are collected at once, because the transaction that shows uncommitted entries must not stay
open for as long as the other side takes.
"""

from __future__ import annotations

import sqlite3
import tempfile
from pathlib import Path
from typing import IO

from flamenco_p2p.store.merge.payloads import collect_changes


class RowSpool:
    """The rows of the present transfer. All methods block."""

    def __init__(self, folder: Path) -> None:
        """`folder`: on whose disk the rows are kept; the file has no name there."""
        self._folder = folder
        self._transfer: int | None = None
        self._file: IO[bytes] | None = None
        self._offsets: list[int] = []  # where each chunk begins, and where the last one ends

    def fill(self, transfer: int, db: sqlite3.Connection, known_index: int) -> None:
        """Collect the rows changed after `known_index`; forget those of an earlier transfer."""
        self.close()
        self._file = tempfile.TemporaryFile(dir=self._folder)  # noqa: SIM115 -- closed by `close`
        self._offsets = [0]
        for chunk in collect_changes(db, known_index):
            self._file.write(chunk)
            self._offsets.append(self._file.tell())
        self._transfer = transfer

    def read_chunk(self, transfer: int, number: int) -> tuple[bytes, bool] | None:
        """Return a chunk, and whether it is the last one; without any rows, one empty chunk.

        Return None if another transfer has begun since.
        """
        count = len(self._offsets) - 1
        if self._file is None or transfer != self._transfer or number >= max(1, count):
            return None
        if not count:
            return b"", True
        start = self._file.seek(self._offsets[number])
        return self._file.read(self._offsets[number + 1] - start), number == count - 1

    def close(self) -> None:
        """Forget the rows."""
        if self._file is not None:
            self._file.close()
        self._file, self._transfer = None, None
