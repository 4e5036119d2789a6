"""Runs questions to the farm's database: each sees one snapshot, in one hop to a reading thread."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import wraps
from pathlib import Path
from typing import Any, Concatenate, ParamSpec, TypeVar

from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.store.database import ReaderLock, is_damage, is_invalid_row, open_reader

READING_THREADS = 2

T = TypeVar("T")
P = ParamSpec("P")


class Reader:
    """Reads from this node's copy of the farm's data.

    `repair` is awaited with SQLite's message if the file is damaged; then the query is repeated.
    `on_invalid_data` is awaited with the error if that does not help, or if a row is invalid; what
    it returns, if anything, is raised instead.
    """

    def __init__(
        self,
        path: Path,
        reader_lock: ReaderLock | None = None,
        *,
        repair: Callable[[str], Awaitable[bool]] | None = None,
        on_invalid_data: Callable[[Exception], Awaitable[FarmError | None]] | None = None,
    ) -> None:
        self._path = path
        self._reader_lock = reader_lock or ReaderLock()
        self._repair = repair
        self._on_invalid_data = on_invalid_data
        self._connections: list[sqlite3.Connection] = []
        self._lock = threading.Lock()
        self._threads = ThreadPoolExecutor(READING_THREADS, "farm-reader")

    async def ask(self, question: Callable[[sqlite3.Connection], T]) -> T:
        """Run a query on one snapshot, in a reading thread."""
        repair = self._repair
        while True:
            try:
                return await self._answer(question)
            except Exception as error:
                damage = "" if repair is None else _damage_message(error)
                replacement = None if damage else await self._replacement_for(error)
                if not damage and replacement is None:
                    raise
            # Outside of `except`: the error would keep the file open.
            if replacement is not None:
                raise replacement
            if repair is not None:
                await repair(damage)
                repair = None

    async def _replacement_for(self, error: Exception) -> FarmError | None:
        if self._on_invalid_data is None or not _is_invalid_data(error):
            return None
        return await self._on_invalid_data(error)

    async def _answer(self, question: Callable[[sqlite3.Connection], T]) -> T:
        def answer() -> T:
            with self._reader_lock.reading(), self._connection() as db:
                db.execute("BEGIN")
                try:
                    return question(db)
                finally:
                    db.execute("ROLLBACK")

        return await asyncio.get_running_loop().run_in_executor(self._threads, answer)

    @contextmanager
    def _connection(self) -> Iterator[sqlite3.Connection]:
        with self._lock:
            db = self._connections.pop() if self._connections else open_reader(self._path)
        try:
            yield db
        finally:
            with self._lock:
                self._connections.append(db)

    def close_connections(self) -> None:
        """Close the connections; the next query opens new ones. No query may be running."""
        with self._lock:
            for db in self._connections:
                db.close()
            self._connections.clear()

    async def close(self) -> None:
        """Stop the threads and close the connections."""
        await asyncio.to_thread(self._threads.shutdown)
        self.close_connections()


class Reads:
    """The base of the questions about one subject."""

    def __init__(self, reader: Reader) -> None:
        self.ask = reader.ask


ReadsT = TypeVar("ReadsT", bound=Reader | Reads)


def query(
    method: Callable[Concatenate[ReadsT, sqlite3.Connection, P], T],
) -> Callable[Concatenate[ReadsT, P], Coroutine[Any, Any, T]]:
    """Let a method run in a reading thread, which gives it `db`. Callers await it without `db`."""

    @wraps(method)
    async def ask(self: ReadsT, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self.ask(lambda db: method(self, db, *args, **kwargs))

    return ask


def _damage_message(error: Exception) -> str:
    """Return SQLite's message about damaged pages; "" for other errors."""
    is_page_damage = (
        isinstance(error, sqlite3.Error) and is_damage(error) and not is_invalid_row(error)
    )
    return str(error) if is_page_damage else ""


def _is_invalid_data(error: Exception) -> bool:
    return is_invalid_row(error) or (isinstance(error, sqlite3.Error) and is_damage(error))
