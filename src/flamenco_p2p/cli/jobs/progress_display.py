"""Displays a job's progress: a bar of frames on a terminal, lines elsewhere."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

from rich.console import Group
from rich.live import Live
from rich.text import Text

from flamenco_p2p.cli.jobs.progress import JobProgress
from flamenco_p2p.cli.output import duration, print_note
from flamenco_p2p.cli.tables import STYLES, console
from flamenco_p2p.farm.text import end_sentence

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
