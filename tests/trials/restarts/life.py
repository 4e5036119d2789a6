"""One run: open everything, check it, then change the farm until killed."""

import asyncio
import os
import sqlite3
import traceback
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from random import Random

from flamenco_p2p.cluster.persistence import writer
from tests.trials.restarts.ledger import Ledger, Problem, Record, Started, encode
from tests.trials.restarts.load import ProposingClient
from tests.trials.restarts.witness import check_files, check_files_fully
from tests.unit.cluster.replicas import Member, alone

PROPOSERS = 5
START_WITHIN_S = 30.0
NEVER = 10**9


@dataclass(frozen=True, slots=True)
class RunOptions:
    """The options of a run.

    `entries_per_checkpoint`, `entries_per_snapshot`: log entries between two of them.
    """

    seed: str
    entries_per_checkpoint: int
    entries_per_snapshot: int
    full_check: bool = False
    power_cut: bool = False
    last: bool = False


def run_until_killed(folder: Path, ledger: Ledger, options: RunOptions, pipe: int) -> None:
    """Run until killed, or until checked if it is the last run; send all records to the pipe."""

    def send(record: Record) -> None:
        ledger.add(record)
        data = encode(record)
        message = memoryview(len(data).to_bytes(4, "big") + data)
        while message:
            message = message[os.write(pipe, message) :]

    # A moment has as many checkpoints and compactions as otherwise an hour.
    writer.ENTRIES_PER_CHECKPOINT = NEVER if options.power_cut else options.entries_per_checkpoint
    writer.BYTES_PER_CHECKPOINT = NEVER
    writer.SNAPSHOT_AFTER_ENTRIES = options.entries_per_snapshot
    try:
        asyncio.run(_run(folder, ledger, options, send))
    except BaseException:
        send(Problem(traceback.format_exc()))


async def _run(
    folder: Path, ledger: Ledger, options: RunOptions, send: Callable[[Record], None]
) -> None:
    async with alone(folder) as member:
        index = await member.replica.read_index(START_WITHIN_S)
        assert index is not None
        await member.has_applied(index)
        (check_files_fully if options.full_check else check_files)(folder, ledger)
        if not options.last:
            if options.power_cut:
                _checkpoint(folder / "farm.db")
            send(Started())
            await _change_farm(member, ledger, options, send)
    check_files_fully(folder, ledger)
    send(Started())


async def _change_farm(
    member: Member, ledger: Ledger, options: RunOptions, send: Callable[[Record], None]
) -> None:
    """Change the farm until killed."""
    async with asyncio.TaskGroup() as group:
        group.create_task(_make_snapshots(member))
        for number in range(PROPOSERS):
            rng = Random(f"{options.seed}/{number}")
            proposer = ProposingClient(number, rng, member.replica, member.reads, ledger, send)
            group.create_task(proposer.run())


async def _make_snapshots(member: Member) -> None:
    while True:
        await member.network.until(lambda: member.due_snapshots or None)
        member.due_snapshots = 0
        await member.snapshots.make()
        member.replica.compaction.newest_snapshot = member.snapshots.newest


def _checkpoint(path: Path) -> None:
    """Move everything into the main file, so that a power cut takes only changes of this run."""
    with closing(sqlite3.connect(path)) as db:
        busy, *_ = db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
    assert not busy
