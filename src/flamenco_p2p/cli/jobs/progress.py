"""Computes a job's progress from the API's answers and events: statuses and steps."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.library.events import FINAL_STATUSES
from flamenco_p2p.library.lookup import title
from flamenco_p2p.rules.jobs.job_summary import progress_text

FAILED_STATUSES: Final = frozenset({"failed", "soft-failed"})
_WORST_FIRST: Final = ("failed", "soft-failed", "active", "canceled", "paused", "queued")


@dataclass(slots=True)
class Task:
    """The known state of a task. A step of a render task is a frame."""

    id: str
    name: str
    status: str
    steps_done: int
    steps_total: int
    worker: str = ""
    activity: str = ""

    def step_statuses(self) -> list[str]:
        """Return a status for each step; the first unfinished step has the task's own."""
        steps = max(1, self.steps_total)
        if self.status == "completed":
            return ["completed"] * steps
        done = min(self.steps_done, steps - 1)
        rest = "queued" if self.status == "active" else self.status
        return ["completed"] * done + [self.status] + [rest] * (steps - done - 1)


class _Totals(NamedTuple):
    """The farm's sums for a job whose tasks are too many to follow each."""

    counts: Counter[str]
    steps_done: int
    steps_total: int


class JobProgress:
    """The progress of one job. `left_s`: the farm's estimate, if it has one."""

    def __init__(self, job_id: str, name: str) -> None:
        self.id = job_id
        self.name = name
        self.status = "queued"
        self._summary: Mapping[str, Any] = {}
        self.tasks: dict[str, Task] = {}
        self._totals: _Totals | None = None
        self.left_s: float | None = None

    @property
    def is_finished(self) -> bool:
        """Whether the job has reached a final status."""
        return self.status in FINAL_STATUSES

    def update_status(self, status: str, summary: Mapping[str, Any] | None = None) -> None:
        """Set the job's status, and the farm's summary of the job."""
        self.status = status
        self._summary = summary or {}

    @property
    def title(self) -> str:
        """The job's name with its version."""
        return title({"name": self.name, "summary": self._summary})

    @property
    def state(self) -> str:
        """The job's state for people."""
        return str(self._summary.get("state", self.status))

    def progress_text(self) -> str:
        """Return, for example, `5 of 17 frames, 1 failed`; tasks if the job renders no frames."""
        failures = self._summary.get("failures", "")
        if (noun := self._summary.get("noun", "task")) != "task":
            done, total = self._summary["done"], self._summary["total"]
            is_waiting = self.state == JobState.WAITING
            return progress_text(done, total, noun, failures, is_done=False, is_waiting=is_waiting)
        counts = self.counts()
        return progress_text(counts["completed"], counts.total(), "task", failures, is_done=False)

    def update_totals(self, details: Mapping[str, Any]) -> None:
        """Count with the job's details from now on; `tasks` need only have the interesting ones."""
        counts = Counter(details["tasks"])
        steps = details["steps_completed"], details["steps_total"]
        if steps[1] < counts.total():  # its tasks report no steps
            steps = counts["completed"], counts.total()
        self._totals = _Totals(counts, *steps)

    def update_tasks(self, tasks: Iterable[Mapping[str, Any]]) -> None:
        """Replace all tasks by the API's list."""
        seen = {task["id"]: _read_task(task, self.tasks.get(task["id"])) for task in tasks}
        self.tasks = dict(sorted(seen.items()))  # a task's id ends in its number

    def update_task(self, event: Mapping[str, Any]) -> None:
        """Update one task from an event; ignore a task that is not listed yet."""
        if (known := self.tasks.get(event["id"])) is not None:
            self.tasks[event["id"]] = _read_task(event, known)

    def counts(self) -> Counter[str]:
        """Return the number of tasks by status."""
        if self._totals is not None:
            return self._totals.counts
        return Counter(task.status for task in self.tasks.values())

    def active_tasks(self) -> list[Task]:
        """Return the tasks that run now."""
        return [task for task in self.tasks.values() if task.status == "active"]

    def failed_tasks(self) -> list[Task]:
        """Return the tasks that have failed, including those that will be retried."""
        return [task for task in self.tasks.values() if task.status in FAILED_STATUSES]

    def step_statuses(self, at_most: int) -> list[str]:
        """Return a status per frame; if there are more than `at_most`, the worst of each group."""
        if self._totals is not None:
            return _proportional(self._totals.counts, at_most)
        cells = [cell for task in self.tasks.values() for cell in task.step_statuses()]
        if len(cells) <= at_most:
            return cells
        edges = [len(cells) * cell // at_most for cell in range(at_most + 1)]
        return [_worst(cells[edges[i] : edges[i + 1]]) for i in range(at_most)]

    def count_steps(self) -> tuple[int, int]:
        """Return the number of finished steps and of all steps."""
        if self._totals is not None:
            return self._totals.steps_done, self._totals.steps_total
        done = total = 0
        for task in self.tasks.values():
            steps = max(1, task.steps_total)
            total += steps
            done += steps if task.status == "completed" else min(task.steps_done, steps)
        return done, total


def _read_task(answer: Mapping[str, Any], known: Task | None) -> Task:
    worker = (answer.get("worker") or {}).get("name", "")
    return Task(
        id=answer["id"],
        name=answer["name"],
        status=answer["status"],
        steps_done=answer["steps_completed"],
        steps_total=answer["steps_total"],
        worker=worker or (known.worker if known else ""),
        activity=answer.get("activity") or (known.activity if known else ""),
    )


def _proportional(counts: Counter[str], cells: int) -> list[str]:
    """Return cells in proportion to the counts, the completed first, and one at least for each."""
    statuses = [
        status
        for status in _WORST_FIRST
        for _ in range(-(-cells * counts[status] // max(1, counts.total())))
    ][:cells]
    return ["completed"] * (cells - len(statuses)) + statuses


def _worst(statuses: list[str]) -> str:
    return next((status for status in _WORST_FIRST if status in statuses), statuses[0])
