"""Starts runs, kills them, and keeps the ledger.

This process has no threads, because it forks the runs.
"""

import os
import select
import signal
import time
from collections.abc import Callable
from pathlib import Path
from random import Random

from tests.trials.restarts.ledger import Answered, Ledger, Problem, Record, Started, decode
from tests.trials.restarts.life import NEVER, RunOptions, run_until_killed

FULL_CHECK_EVERY = 50
START_WITHIN_S = 60.0
READ_BYTES = 1 << 16


class Failed(Exception):
    """Something acknowledged is missing, or a run has failed."""


class Killer:
    """Kills run after run. `seed` fixes the load and the moments of the kills."""

    def __init__(self, folder: Path, seed: int, *, power_cuts: float) -> None:
        """`power_cuts`: the share of runs that end with one."""
        self._folder = folder
        self._power_cut_share = power_cuts
        self._seed = seed
        self.ledger = Ledger()
        self.killed_at_work = self.killed_at_start = self.power_cuts = 0

    def run(self, count: int, report: Callable[[str], None]) -> None:
        """Start and kill `count` runs, then check the files. Raises `Failed`."""
        for number in range(1, count + 1):
            self._run_once(number)
            if number % 100 == 0:
                report(f"{number} runs, {self.ledger.acknowledged:,} acknowledgements")
        self._final_check(count + 1)

    def _run_once(self, number: int) -> None:
        rng = Random(f"{self._seed}/{number}")
        full_check = number % FULL_CHECK_EVERY == 0
        options = RunOptions(
            seed=f"{self._seed}/{number}",
            entries_per_checkpoint=rng.choice((1, 3, 10, 30, 100)),
            entries_per_snapshot=rng.choice((5, 50, NEVER)),
            full_check=full_check,
            power_cut=not full_check and rng.random() < self._power_cut_share,
        )
        at_start = rng.random() < 0.2 and not options.power_cut
        delay_s = rng.uniform(0, 0.03) if at_start else rng.uniform(0, 0.15)
        child, pipe = self._fork(options)
        with RecordReader(pipe, self.ledger) as reader:
            if not at_start:
                reader.read_until(lambda: reader.acknowledged > 0, START_WITHIN_S)
            reader.read_until(lambda: reader.ended, delay_s)
            os.kill(child, signal.SIGKILL)
            os.waitpid(child, 0)
            reader.read_until(lambda: reader.ended, START_WITHIN_S)
        self.ledger.forget_open_proposals()
        if reader.problem or not (at_start or reader.acknowledged):
            raise Failed(f"run {number}: {reader.problem or 'nothing was answered'}")
        self.killed_at_work += reader.started
        self.killed_at_start += not reader.started
        if options.power_cut:
            self._cut_power(rng)

    def _final_check(self, number: int) -> None:
        child, pipe = self._fork(
            RunOptions(f"{self._seed}/{number}", 100, NEVER, full_check=True, last=True)
        )
        with RecordReader(pipe, self.ledger) as reader:
            reader.read_until(lambda: reader.ended, START_WITHIN_S)
            os.waitpid(child, 0)
        if not reader.started or reader.problem:
            raise Failed(f"after the last run: {reader.problem or 'it did not start'}")

    def _fork(self, options: RunOptions) -> tuple[int, int]:
        reading, writing = os.pipe()
        child = os.fork()
        if child == 0:
            try:
                os.close(reading)
                run_until_killed(self._folder, self.ledger, options, writing)
            finally:
                os._exit(0)
        os.close(writing)
        return child, reading

    def _cut_power(self, rng: Random) -> None:
        """Take from `farm.db` what was not synced: everything since the checkpoint, or a part.

        If it is a part, the WAL keeps only its beginning. `raft.db` is synced with each write, so
        it loses nothing. Now and then the whole file is lost; log and snapshots have everything.
        """
        self.power_cuts += 1
        wal = self._folder / "farm.db-wal"
        (self._folder / "farm.db-shm").unlink(missing_ok=True)
        if (roll := rng.random()) < 0.5:
            wal.unlink(missing_ok=True)
            if roll < 0.2:
                (self._folder / "farm.db").unlink(missing_ok=True)
        elif wal.exists():
            os.truncate(wal, rng.randint(0, wal.stat().st_size))


class RecordReader:
    """Reads the records that a run sends."""

    def __init__(self, pipe: int, ledger: Ledger) -> None:
        self._pipe = pipe
        self._ledger = ledger
        self._buffer = bytearray()
        self.started = self.ended = False
        self.problem = ""
        self.acknowledged = 0

    def __enter__(self) -> RecordReader:
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._pipe)

    def read_until(self, enough: Callable[[], bool], seconds: float) -> None:
        """Read records until `enough()`, the time is up, or the run has ended."""
        until = time.monotonic() + seconds
        while not enough() and not self.ended:
            left = until - time.monotonic()
            if left <= 0 or not select.select([self._pipe], [], [], left)[0]:
                return
            data = os.read(self._pipe, READ_BYTES)
            self.ended = not data
            self._buffer += data
            self._handle_records()

    def _handle_records(self) -> None:
        start = 0
        while len(self._buffer) >= start + 4:
            end = start + 4 + int.from_bytes(self._buffer[start : start + 4], "big")
            if len(self._buffer) < end:
                break
            self._handle(decode(self._buffer[start + 4 : end]))
            start = end
        del self._buffer[:start]

    def _handle(self, record: Record) -> None:
        self._ledger.add(record)
        match record:
            case Started():
                self.started = True
            case Problem(what=what):
                self.problem = self.problem or what
            case Answered():
                self.acknowledged += 1
            case _:
                pass
