"""A query that is repeated needs no thread while the tables stay the same."""

import sqlite3
from itertools import count
from pathlib import Path

from flamenco_p2p.store.reads.farm import FarmReads, ReaderLock
from tests.unit.cluster.replicas import alone


def count_jobs(db: sqlite3.Connection) -> int:
    return int(db.execute("SELECT count(*) FROM jobs").fetchone()[0])


async def test_an_answer_follows_each_decision(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        for number in range(3):
            assert await member.reads.ask_if_changed("jobs", count_jobs) == number
            await member.add_job(number)


async def test_the_tables_are_asked_only_during_and_after_a_change(tmp_path: Path) -> None:
    (tmp_path / "farm.db").touch()
    lock, queries = ReaderLock(), count(1)
    reads = FarmReads(tmp_path / "farm.db", lock)

    async def ask_twice() -> list[int]:
        return [await reads.ask_if_changed("key", lambda _: next(queries)) for _ in range(2)]

    try:
        assert await ask_twice() == [1, 1]
        with lock.writing():
            assert await ask_twice() == [2, 3]
        assert await ask_twice() == [4, 4]
    finally:
        await reads.close()
