"""What the disk of a machine may hold when its farm has no jobs, however long it was used.

Files and tables that are not named here must not exist, or be empty.
"""

import json
import sqlite3
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import closing
from fnmatch import fnmatch
from pathlib import Path
from typing import NamedTuple

from flamenco_p2p.cli.node.log_setup import MAX_LOG_FILES
from flamenco_p2p.cluster.persistence.writer import SNAPSHOT_AFTER_ENTRIES
from flamenco_p2p.rules.journal import MAX_ENTRIES
from flamenco_p2p.store.snapshots import MAX_KEPT
from flamenco_p2p.submit.job_sources import MAX_RECORDS

DATABASES = ("farm.db", "raft.db", "homes.db", "digests.db", "worker/tasks/reports.sqlite")
SINGLE_FILES = (
    "flamenco-p2p.toml", "format", "lock", "node.json", "node.json.old", "peers.json",
    "program", "reserve", "token", "job-types/scripted.js", "worker/credentials.json",
    "worker/processes.json",
)  # fmt: skip
FOLDERS = (
    "attic", "incoming", "job-files", "job-types", "logs", "raw-passes", "shared-storage",
    "shared-storage/file-store", "shared-storage/file-store/partly",
    "shared-storage/file-store/stored",
    "shared-storage/file-store/uploading", "shared-storage/jobs", "snapshots", "submitting", "work",
    "work/inputs", "work/outputs", "worker",
)  # fmt: skip
MAX_FILES = {
    "data": 1,
    "tmp": 1,
    **{f"data/{name}": 1 for name in (*SINGLE_FILES, *FOLDERS)},
    **{f"data/{name}*": 3 for name in DATABASES},  # with SQLite's own files
    "data/logs/node.log*": MAX_LOG_FILES,
    "data/snapshots/*": MAX_KEPT,
    "data/job-sources": 1,
    "data/job-sources/*": MAX_RECORDS,
}


class History(NamedTuple):
    """What has happened to a farm. `machines`: of today; `nodes`: that there ever were."""

    days: int
    jobs: int
    machines: int
    nodes: int


def max_rows(history: History) -> Mapping[str, int]:
    """Return how many rows each table may have."""
    return {
        # Limited by the program:
        "farm.db meta": 10,
        "farm.db homes": 1,  # trusted networks
        "farm.db journal": MAX_ENTRIES,
        "farm.db requests": 10 * history.machines,  # of the last day
        "raft.db hard": 1,
        "raft.db entries": SNAPSHOT_AFTER_ENTRIES,
        "homes.db keys": 1,
        "digests.db digests": 1,  # of the scene
        "worker/tasks/reports.sqlite begun_runs": 100,
        # One short row says that something is gone, for a machine that returns after any time:
        "farm.db removed_jobs": history.jobs,
        "farm.db nodes": history.nodes,
        "farm.db workers": 2 * history.nodes,  # one that is killed may register again
        "farm.db farms": history.nodes,
        "homes.db homes": history.jobs,  # so that no other job uses the folder's id
        "raft.db gids": 3 * history.days,  # generations
    }


def surplus(disk: Path, history: History) -> Iterator[str]:
    """Yield what a machine that is off keeps although nobody uses it."""
    files = Counter(_pattern_of(path.relative_to(disk).as_posix()) for path in disk.rglob("*"))
    yield from _above(files, MAX_FILES)
    yield from _above(dict(_row_counts(disk / "data")), max_rows(history))
    peers = json.loads((disk / "data/peers.json").read_text())["peers"]
    yield from _above({"addresses": len(peers)}, {"addresses": history.machines - 1})


def _pattern_of(path: str) -> str:
    return next((pattern for pattern in MAX_FILES if fnmatch(path, pattern)), path)


def _row_counts(folder: Path) -> Iterator[tuple[str, int]]:
    for name in DATABASES:
        with closing(sqlite3.connect(folder / name)) as db:
            tables = db.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
            for (table,) in tables:
                (count,) = db.execute(f"SELECT count(*) FROM {table}").fetchone()  # noqa: S608 -- ours
                yield f"{name} {table}", count


def _above(counts: Mapping[str, int], limits: Mapping[str, int]) -> list[str]:
    return [f"{name}: {count}" for name, count in counts.items() if count > limits.get(name, 0)]
