"""The reports that this machine's worker has yet to deliver."""

import asyncio
import logging
import sqlite3
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Self

from msgspec import Struct

from flamenco_p2p.store import database
from flamenco_p2p.store.quarantine import move_to_quarantine

if TYPE_CHECKING:
    import aiosqlite

log = logging.getLogger(__name__)

OUTBOX = database.queries("outbox")

_CHANGES_BEFORE_CHECKPOINT: Final = 500

type _Act[T] = Callable[[aiosqlite.Connection], Awaitable[T]]


class Update(Struct, frozen=True):
    """A worker's report about a task.

    `body` is JSON. `final` is true for the report that tells how the task's run has ended.
    """

    task: str
    body: bytes
    final: bool


class StoredUpdate(Struct, frozen=True):
    """A report that waits in the outbox.

    `may_have_arrived` is true if the report may have been sent before, without an answer.
    """

    id: int
    update: Update
    may_have_arrived: bool


class OutboxStore:
    """Stores the worker's undelivered reports, and which files its present task has finished.

    Use it from one event loop. An added update survives a power failure. A removed update may come
    back after one, and is then delivered twice.

    A damaged file is replaced: losing an old report is better than losing the worker.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._db: aiosqlite.Connection | None = None
        self._changes = 0
        # Statements run one at a time, because each first sets whether its commit waits for the
        # disk.
        self._lock = asyncio.Lock()
        # This says whether commits wait for the disk at present; None means that it is unknown.
        self._durable: bool | None = None

    @classmethod
    async def open(cls, path: Path) -> Self:
        store = cls(path)
        store._db = await store._open_or_replace()
        return store

    async def _open_or_replace(self) -> aiosqlite.Connection:
        try:
            return await _connect_outbox(self._path)
        except sqlite3.DatabaseError as error:
            damage = database.require_damage(error)
        return await self._replace_damaged(damage)

    async def _replace_damaged(self, damage: str) -> aiosqlite.Connection:
        try:
            quarantined = await asyncio.to_thread(move_to_quarantine, self._path)
        except OSError as error:  # Callers handle only SQLite's errors.
            raise sqlite3.OperationalError(f"{damage}; {error}") from error
        log.error("%s is damaged and was moved to %s (%s)", self._path, quarantined, damage)
        return await _connect_outbox(self._path)

    async def append(self, update: Update, *, may_have_arrived: bool) -> int:
        """Store an update durably, after all others; return its id."""
        row = (update.task, update.body, update.final, may_have_arrived)
        added = await self._run(lambda db: db.execute_insert(OUTBOX["append"], row), durable=True)
        return int(added[0]) if added else 0

    async def first(self) -> StoredUpdate | None:
        for update_id, task, body, final, may_have_arrived in await self._execute("first"):
            return StoredUpdate(update_id, Update(task, body, bool(final)), bool(may_have_arrived))
        return None

    async def count(self) -> int:
        ((number,),) = await self._execute("count")
        return int(number)

    async def remove(self, update_id: int) -> None:
        await self._execute("forget", update_id, durable=False)

    async def move_to_end(self, update_id: int) -> None:
        await self._execute("put_last", update_id, durable=True)

    async def add_finished_file(self, run: str, path: str) -> None:
        await self._execute("add_finished_file", run, path, durable=False)

    async def begin_run(self, run: str) -> tuple[list[str], int]:
        """Record that the worker starts a task; return its finished files and its number of starts.

        `run` identifies this execution of the task, which starts again after a restart of the
        worker. The finished files of all other executions are forgotten.
        """
        await self._execute("forget_other_runs", run, durable=False)
        await self._execute("add_begun_run", run, durable=False)
        await self._execute("forget_old_runs", durable=False)
        ((times,),) = await self._execute("count_begun", run)
        return [path for (path,) in await self._execute("finished_files", run)], int(times)

    async def close(self) -> None:
        if self._db is None:
            return
        with suppress(sqlite3.Error):  # A failed checkpoint is made up for after the next start.
            await self._db.execute_fetchall("PRAGMA wal_checkpoint(TRUNCATE)")
        await self._db.close()

    async def _execute(
        self, query: str, *values: object, durable: bool | None = None
    ) -> Iterable[Any]:
        return await self._run(
            lambda db: db.execute_fetchall(OUTBOX[query], values), durable=durable
        )

    async def _run[T](self, act: _Act[T], *, durable: bool | None) -> T:
        """Run a statement, and repeat it on a new file if the database is damaged.

        `durable` says whether the change waits for the disk. It is None for a statement that only
        reads.
        """
        async with self._lock:
            if self._db is None:  # The disk was too full to replace a damaged file, so try again.
                self._db, self._durable = await self._open_or_replace(), None
            try:
                return await self._run_once(self._db, act, durable=durable)
            except sqlite3.DatabaseError as error:
                damage = database.require_damage(error)
            await self._db.close()
            self._db = None
            self._db, self._durable = await self._replace_damaged(damage), None
            return await self._run_once(self._db, act, durable=durable)

    async def _run_once[T](
        self, db: aiosqlite.Connection, act: _Act[T], *, durable: bool | None
    ) -> T:
        if durable is not None and self._durable is not durable:
            self._durable = None
            mode = "FULL" if durable else "NORMAL"
            await db.execute_fetchall(f"PRAGMA synchronous = {mode}")
            self._durable = durable
        result = await act(db)
        self._changes += durable is not None
        if self._changes >= _CHANGES_BEFORE_CHECKPOINT:
            self._changes = 0
            await db.execute_fetchall("PRAGMA wal_checkpoint(PASSIVE)")
        return result


async def _connect_outbox(path: Path) -> aiosqlite.Connection:
    """Open the file, and start the thread that runs its statements."""
    import aiosqlite  # CLI commands need only the other databases, and so skip this import.

    # The file is not opened in aiosqlite's own thread. After a failure nobody would wait for that
    # thread to end, and it might report to an event loop that has already closed.
    db = await asyncio.to_thread(_open_outbox, path)
    return await aiosqlite.Connection(lambda: db, iter_chunk_size=64)


def _open_outbox(path: Path) -> sqlite3.Connection:
    db = database.open_database(path, "outbox", durable=True)
    with database.closed_on_error(db):
        # It is unknown which of the stored updates the previous process has already sent.
        db.execute(OUTBOX["all_may_have_arrived"])
    return db
