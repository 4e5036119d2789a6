"""Compute and display a job's progress."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from rich.console import Group
from rich.live import Live
from rich.text import Text

from flamenco_p2p.cli.output import duration, print_note
from flamenco_p2p.cli.tables import STYLES, console
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.text import end_sentence
from flamenco_p2p.library.lookup import title
from flamenco_p2p.library.members import FINAL_STATUSES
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


# --- Displays a job's progress: a bar of frames on a terminal, lines elsewhere.

MAX_CELLS: Final = 200
ACTIVE_SHOWN: Final = 4
_OUTPUT_SHOWN: Final = 3
_LINE_INTERVAL_S: Final = 1.0
_CELLS: Final = {
    "completed": "█",
    "active": "▓",
    "failed": "X",
    "soft-failed": "x",
    "paused": "‖",
    "canceled": "-",
}
_PLAIN_CELLS: Final = {**_CELLS, "completed": "#", "active": ">", "paused": "="}


@dataclass(frozen=True, slots=True)
class TaskFailure:
    """A task that failed, with its worker, the reason and the last lines of its log."""

    task: str
    worker: str
    why: str
    final: bool
    log: Sequence[str]

    def headline(self) -> str:
        """Return the failure as one sentence."""
        where = f" on {self.worker}" if self.worker else ""
        then = "" if self.final else " It will be tried again."
        why = f": {end_sentence(self.why)}" if self.why else "."
        return f"{self.task} failed{where}{why}{then}"

    def last_output(self) -> list[str]:
        """Return the program's last lines if the reason is only its exit code."""
        printed = [line.partition(" > ")[2] for line in self.log if line.startswith("pid=")]
        return printed[-_OUTPUT_SHOWN:] if self.why.startswith("command exited") else []


class Display:
    """Shows nothing; base class of the other displays."""

    def show(self, job: JobProgress, elapsed_s: float) -> None:
        """Show the present state."""

    def notice(self, text: str) -> None:
        """Show a problem until the next call; an empty `text` removes it."""

    def task_failed(self, failure: TaskFailure) -> None:
        """Report a failed task."""

    def message(self, text: str) -> None:
        """Report an event; its text stays on the screen."""


@contextmanager
def display(*, quiet: bool) -> Iterator[Display]:
    """Yield the display that fits the output; nothing is shown if `quiet`."""
    target = console()
    if quiet:
        yield Display()
    elif target.is_terminal and not target.is_dumb_terminal:
        with Live(console=target, auto_refresh=False) as live:
            yield TerminalDisplay(live)
    else:
        yield LineDisplay()


def headline(job: JobProgress, elapsed_s: float) -> str:
    """Return, for example, `5 of 17 tasks · 0:32, about 1:05 left`."""
    guess = f", about {duration(job.left_s)} left" if job.left_s and not job.is_finished else ""
    return f"{job.progress_text()} · {duration(elapsed_s)}{guess}"


class TerminalDisplay(Display):
    """Redraws the progress in place on a terminal."""

    def __init__(self, live: Live) -> None:
        self._live = live
        has_unicode = live.console.encoding.lower().startswith("utf")
        self._cells = _CELLS if has_unicode else _PLAIN_CELLS
        self._empty = "░" if self._cells is _CELLS else "."
        self._notice = ""

    def show(self, job: JobProgress, elapsed_s: float) -> None:
        """Redraw the progress."""
        top = Text.assemble(
            (job.title, "bold"), "  ", (job.state, STYLES.get(job.state, "")), "  ",
            headline(job, elapsed_s),
        )  # fmt: skip
        self._live.update(
            Group(top, self._progress_bar(job), *self._detail_lines(job)), refresh=True
        )

    def _progress_bar(self, job: JobProgress) -> Text:
        bar = Text()
        for status in job.step_statuses(MAX_CELLS):
            bar.append(self._cells.get(status, self._empty), STYLES.get(status, "dim"))
        return bar

    def _detail_lines(self, job: JobProgress) -> list[Text]:
        if self._notice:
            return [Text(self._notice, "yellow")]
        active = job.active_tasks()
        lines = []
        for task in active[:ACTIVE_SHOWN]:
            steps = f" {task.steps_done}/{task.steps_total}" if task.steps_total > 1 else ""
            doing = f": {task.activity}" if task.activity else ""
            line = Text(f"{task.name}{steps} on {task.worker}{doing}", "dim", no_wrap=True)
            line.overflow = "ellipsis"
            lines.append(line)
        if len(active) > ACTIVE_SHOWN:
            lines.append(Text(f"and {len(active) - ACTIVE_SHOWN} more", "dim"))
        return lines

    def notice(self, text: str) -> None:
        """Show it in place of the active tasks."""
        self._notice = text

    def task_failed(self, failure: TaskFailure) -> None:
        """Print it above the bar."""
        style = "bold red" if failure.final else "magenta"
        self._live.console.print(Text(failure.headline(), style))
        for line in failure.last_output():
            self._live.console.print(Text(f"  {line}", "dim"))

    def message(self, text: str) -> None:
        """Print it above the bar."""
        self._live.console.print(Text(text, "bold"))


class LineDisplay(Display):
    """Prints a line when the progress changes, at most one per second."""

    def __init__(self) -> None:
        self._last_state = ""
        self._printed_at_s = float("-inf")
        self.last_notice = ""

    def show(self, job: JobProgress, elapsed_s: float) -> None:
        """Print the number of finished tasks, if it has changed."""
        counts = job.counts()
        state = f"{job.state} {job.progress_text()} {counts['failed']}"
        due = job.is_finished or elapsed_s - self._printed_at_s >= _LINE_INTERVAL_S
        if counts and state != self._last_state and due:
            self._last_state, self._printed_at_s = state, elapsed_s
            print_note(f"{job.title}: {job.state}, {headline(job, elapsed_s)}")

    def notice(self, text: str) -> None:
        """Print it once."""
        if text and text != self.last_notice:
            print_note(text)
        self.last_notice = text

    def task_failed(self, failure: TaskFailure) -> None:
        """Print it."""
        print_note(failure.headline())
        for line in failure.last_output():
            print_note(f"  {line}")

    def message(self, text: str) -> None:
        """Print it."""
        print_note(text)
