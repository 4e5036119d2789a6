"""Hashes this node's tables as they were after one entry, while the farm goes on.

Hashing a million tasks takes seconds of CPU time, so a thread does it in small steps with pauses.
"""

from __future__ import annotations

import logging
import sqlite3
import threading
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path

from flamenco_p2p.store.applied_state import open_pinned, state_hash
from flamenco_p2p.store.database import ReaderLock

log = logging.getLogger(__name__)

PAUSE_S = 0.0005


class _Cancelled(Exception):
    """The hash is no longer needed."""


class StateHasher:
    """Makes one hash at a time. `report(index, hash)` is called in the hashing thread."""

    def __init__(
        self, farm_db: Path, reader_lock: ReaderLock, report: Callable[[int, bytes], None]
    ) -> None:
        self._farm_db = farm_db
        self._reader_lock = reader_lock
        self._report = report
        self._cancelled = threading.Event()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        """Begin to hash the tables as they are now; called in the thread that writes them."""
        self.cancel()
        with ExitStack() as stack:
            stack.enter_context(self._reader_lock.reading())
            try:
                index, db = open_pinned(self._farm_db)
            except sqlite3.Error as error:
                log.warning("cannot compare the tables with those of other nodes: %s", error)
                return
            stack.enter_context(closing(db))
            resources = stack.pop_all()
        self._cancelled = threading.Event()
        self._thread = threading.Thread(
            target=self._hash, args=(resources, index, db, self._cancelled), name="farm-hash"
        )
        self._thread.start()

    def _hash(
        self, resources: ExitStack, index: int, db: sqlite3.Connection, cancelled: threading.Event
    ) -> None:
        def pause() -> None:
            if cancelled.wait(PAUSE_S):
                raise _Cancelled

        with resources:
            try:
                hash_ = state_hash(db, pause)
            except _Cancelled:
                return
            except sqlite3.Error as error:
                log.warning("cannot compare the tables with those of other nodes: %s", error)
                return
        self._report(index, hash_)

    def cancel(self) -> None:
        """Stop hashing and release the tables very soon."""
        self._cancelled.set()

    def close(self) -> None:
        """Stop hashing and wait for the thread. Blocks."""
        self.cancel()
        if self._thread is not None:
            self._thread.join()
