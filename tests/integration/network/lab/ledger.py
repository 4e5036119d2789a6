"""Records what nodes acknowledged, and compares it with what they show and store.

Requests without an answer are not recorded: they may have been carried out or not.
"""

import sqlite3
import threading
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from flamenco_p2p.store.database import open_reader
from tests.integration.network.lab.machine import Machine, NoAnswer
from tests.unit.store.in_memory_farm import hash_at

DONE = 3  # tasks.state
Rows = list[tuple[Any, ...]]
TASKS = "SELECT job_id, task_no, epoch, state, done FROM tasks ORDER BY job_id, task_no"


class Ledger:
    """Acknowledged jobs and completions, written by several threads."""

    def __init__(self) -> None:
        self.jobs: dict[str, int] = {}  # acknowledged: number of tasks
        self.completed: set[str] = set()  # tasks whose completion was acknowledged
        self.submitted_last_s = self.completed_last_s = 0.0
        self.lock = threading.Lock()

    def waiting(self) -> int:
        """Return the number of tasks without an acknowledged completion."""
        with self.lock:
            return sum(self.jobs.values()) - len(self.completed)

    def lost(self, machine: Machine) -> list[str]:
        """Return acknowledged jobs and completions that a node does not show. Raises `NoAnswer`."""
        with self.lock:
            jobs, completed = self.jobs.copy(), self.completed.copy()
        lost = []
        for job, count in jobs.items():
            tasks = _tasks(machine, job)
            lost += [f"job {job}"] if len(tasks) != count else []
            lost += [f"completion of {task}" for task in _open(tasks) if task in completed]
        return lost

    def open_tasks(self, machine: Machine) -> list[str]:
        """Return the tasks that a node does not show as completed. Raises `NoAnswer`."""
        with self.lock:
            known = [*self.jobs]
        return [task for job in known for task in _open(_tasks(machine, job))]


def _open(tasks: list[dict[str, Any]]) -> list[str]:
    return [str(task["id"]) for task in tasks if task["status"] != "completed"]


def _tasks(machine: Machine, job: str) -> list[dict[str, Any]]:
    # “no-cache” includes all acknowledged changes; the node's own copy may lag.
    path, headers = f"/api/v3/jobs/{job}/tasks", {"Cache-Control": "no-cache"}
    answer = machine.ask("GET", path, headers=headers, within_s=30)
    if answer.status == 503:
        raise NoAnswer(f"{machine.name}: no manager")
    tasks: list[dict[str, Any]] = [] if answer.status == 404 else answer.json()["tasks"]
    return tasks


def databases_agree(machines: Sequence[Machine]) -> bool:
    """Return whether all nodes' databases are at the same entry of the log.

    Fails if two nodes have other rows at the same entry.
    """
    hashes = [_hash(machine) for machine in machines]
    assert len({index for index, _ in hashes}) == len(set(hashes)), f"rows differ: {hashes}"
    return len(set(hashes)) == 1


def _hash(machine: Machine) -> tuple[int, bytes]:
    with _reading(machine.folder) as path:
        return hash_at(path)


def ended_in_database(folder: Path) -> Counter[bool]:
    """Count the tasks in a node's database by whether they are completed."""
    rows = _read(folder, TASKS)
    return Counter(state == DONE and done is not None for *_, state, done in rows)


def members_in_database(folder: Path) -> int:
    """Count the members in a node's database; a new one is recorded a moment after it joins."""
    return len(_read(folder, "SELECT 1 FROM nodes"))


def _read(folder: Path, sql: str) -> Rows:
    with _reading(folder) as path, closing(open_reader(path)) as database:
        return database.execute(sql).fetchall()


@contextmanager
def _reading(folder: Path) -> Iterator[Path]:
    try:
        yield folder / "farm.db"
    except sqlite3.OperationalError as error:  # it is being replaced by a snapshot
        raise NoAnswer(f"{folder.name}: {error}") from None
