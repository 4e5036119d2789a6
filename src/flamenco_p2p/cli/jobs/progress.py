"""A job's progress, shown as a bar of frames on a terminal, and in lines elsewhere."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from msgspec import structs
from rich.console import Group
from rich.live import Live
from rich.text import Text

from flamenco_p2p.cli.output import duration, print_note
from flamenco_p2p.cli.tables import STYLES, console
from flamenco_p2p.common.jobs.following import FINAL_STATUSES
from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.common.text import end_sentence
from flamenco_p2p.wire.events import EventTaskUpdate
from flamenco_p2p.wire.job_reports import JobDetails
from flamenco_p2p.wire.tasks import TaskSummary

FAILED_STATUSES: Final = frozenset({"failed", "soft-failed"})
_WORST_FIRST: Final = ("failed", "soft-failed", "active", "canceled", "paused", "queued")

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


@dataclass(eq=False)
class JobProgress:
    """What is known of a followed job. A step of a render task is a frame."""

    id: str
    name: str
    status: str = "queued"
    state: str = "queued"
    progress: str = ""  # in words
    version: str = ""  # follows its name
    tasks: dict[str, TaskSummary] = field(default_factory=dict)
    activities: dict[str, str] = field(default_factory=dict)  # by task
    totals: JobDetails | None = None  # for a job whose tasks are too many to follow each
    left_s: float | None = None  # the farm's estimate
    delivered_share: float = 1.0  # less while the results of a completed job are late
    absent: set[str] = field(default_factory=set)  # workers that have gone with a task

    @property
    def is_finished(self) -> bool:
        return self.status in FINAL_STATUSES

    @property
    def title(self) -> str:
        return self.name + self.version

    def update_tasks(self, tasks: Iterable[TaskSummary]) -> None:
        in_order = sorted(tasks, key=lambda task: task.id)  # an id ends in the task's number
        self.tasks = {task.id: task for task in in_order}

    def update_task(self, event: EventTaskUpdate) -> None:
        if (known := self.tasks.get(event.id)) is not None:
            worker = known.worker
            if event.worker:
                worker = structs.replace(worker, id=event.worker.uuid, name=event.worker.name)
            self.tasks[event.id] = structs.replace(
                known,
                status=event.status,
                steps_completed=event.steps_completed,
                steps_total=event.steps_total,
                worker=worker,
            )
            if event.previous_status:  # its activity tells how the last attempt has ended
                self.activities.pop(event.id, None)
            elif event.activity:
                self.activities[event.id] = event.activity

    def counts(self) -> Counter[str]:
        if self.totals:
            return Counter({str(status): count for status, count in self.totals.tasks.items()})
        return Counter(task.status for task in self.tasks.values())

    def active_tasks(self) -> list[TaskSummary]:
        return [task for task in self.tasks.values() if task.status == "active"]

    def step_statuses(self, at_most: int = MAX_CELLS) -> list[str]:
        """Return a status per frame; if there are more than `at_most`, the worst of each group."""
        if self.totals:
            return _proportional(self.counts(), at_most)
        cells = [cell for task in self.tasks.values() for cell in _step_statuses(task)]
        if len(cells) <= at_most:
            return cells
        edges = [len(cells) * cell // at_most for cell in range(at_most + 1)]
        return [_worst(cells[edges[i] : edges[i + 1]]) for i in range(at_most)]


def _step_statuses(task: TaskSummary) -> list[str]:
    """Return a status for each step; the first unfinished step has the task's own."""
    steps, status = max(1, task.steps_total), str(task.status)
    done = min(task.steps_completed, steps - 1)
    rest = "queued" if status == "active" else status
    return ["completed"] * done + [status] + [rest] * (steps - done - 1)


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


@dataclass(frozen=True, slots=True)
class TaskFailure:
    task: str
    worker: str
    why: Notice
    final: bool
    log: Sequence[str]

    def headline(self) -> str:
        where = f" on {self.worker}" if self.worker else ""
        then = "" if self.final else " It will be tried again."
        why = f": {end_sentence(str(self.why))}" if str(self.why) else "."
        return f"{self.task} failed{where}{why}{then}"

    def last_output(self) -> list[str]:
        """Return the program's last lines if the reason is only its exit code."""
        printed = [line.partition(" > ")[2] for line in self.log if line.startswith("pid=")]
        return printed[-_OUTPUT_SHOWN:] if self.why.code == errors.EXIT_CODE else []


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
    if job.is_finished and elapsed_s < 1:  # it had ended before it was followed
        return job.progress
    guess = f", about {duration(job.left_s)} left" if job.left_s and not job.is_finished else ""
    return f"{job.progress} · {duration(elapsed_s)}{guess}"


class TerminalDisplay(Display):
    def __init__(self, live: Live) -> None:
        self._live = live
        has_unicode = live.console.encoding.lower().startswith("utf")
        self._cells = _CELLS if has_unicode else _PLAIN_CELLS
        self._empty = "░" if self._cells is _CELLS else "."
        self._notice = ""

    def show(self, job: JobProgress, elapsed_s: float) -> None:
        top = Text.assemble(
            (job.title, "bold"), "  ", (job.state, STYLES.get(job.state, "")), "  ",
            headline(job, elapsed_s),
        )  # fmt: skip
        self._live.update(
            Group(top, self._progress_bar(job), *self._detail_lines(job)), refresh=True
        )

    def _progress_bar(self, job: JobProgress) -> Text:
        bar = Text()
        statuses = job.step_statuses()
        arrived = int(len(statuses) * job.delivered_share)
        for status in statuses[:arrived] + ["queued"] * (len(statuses) - arrived):
            bar.append(self._cells.get(status, self._empty), STYLES.get(status, "dim"))
        return bar

    def _detail_lines(self, job: JobProgress) -> list[Text]:
        if self._notice:
            return [Text(self._notice, "yellow")]
        active = [task for task in job.active_tasks() if task.worker.id not in job.absent]
        lines = []
        for task in active[:ACTIVE_SHOWN]:
            steps = f" {task.steps_completed}/{task.steps_total}" if task.steps_total > 1 else ""
            doing = f": {job.activities[task.id]}" if task.id in job.activities else ""
            line = Text(f"{task.name}{steps} on {task.worker.name}{doing}", "dim", no_wrap=True)
            line.overflow = "ellipsis"
            lines.append(line)
        if len(active) > ACTIVE_SHOWN:
            lines.append(Text(f"and {len(active) - ACTIVE_SHOWN} more", "dim"))
        return lines

    def notice(self, text: str) -> None:
        """Show it in place of the active tasks."""
        self._notice = text

    def task_failed(self, failure: TaskFailure) -> None:
        style = "bold red" if failure.final else "magenta"
        self._live.console.print(Text(failure.headline(), style))
        for line in failure.last_output():
            self._live.console.print(Text(f"  {line}", "dim"))

    def message(self, text: str) -> None:
        self._live.console.print(Text(text, "bold"))


class LineDisplay(Display):
    """Prints a line when the progress changes, at most one per second."""

    def __init__(self) -> None:
        self._last_state = ""
        self._printed_at_s = float("-inf")
        self.last_notice = ""

    def show(self, job: JobProgress, elapsed_s: float) -> None:
        counts = job.counts()
        state = f"{job.id} {job.state} {job.progress} {counts['failed']}"
        due = job.is_finished or elapsed_s - self._printed_at_s >= _LINE_INTERVAL_S
        if counts and state != self._last_state and due:
            self._last_state, self._printed_at_s = state, elapsed_s
            print_note(f"{job.title}: {job.state}, {headline(job, elapsed_s)}")

    def notice(self, text: str) -> None:
        if text and text != self.last_notice:
            print_note(text)
        self.last_notice = text

    def task_failed(self, failure: TaskFailure) -> None:
        print_note(failure.headline())
        for line in failure.last_output():
            print_note(f"  {line}")

    def message(self, text: str) -> None:
        print_note(text)
