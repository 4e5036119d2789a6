"""The display of a job's progress, on a terminal and in a file."""

import io
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

import pytest
from rich.console import Console
from rich.live import Live

from flamenco_p2p.cli.jobs.progress import (
    JobProgress,
    LineDisplay,
    TaskFailure,
    TerminalDisplay,
    headline,
)
from flamenco_p2p.cli.output import ago, duration
from flamenco_p2p.rules.activities import quoted_error
from tests.unit.cli.jobs.test_progress import task, watched

LOG = ["pid=7 > a line", "active → soft-failed"]
FAILURE = TaskFailure("render-2", "anna", quoted_error("There is no camera."), final=False, log=LOG)


def active_job() -> JobProgress:
    job = watched(task(1, "completed"), task(2, "active"), task(3, "failed"), task(4, "queued"))
    job.status, job.state, job.progress = "active", "active", "1 of 4 tasks"
    return job


@contextmanager
def terminal_display(*, width: int = 60) -> Iterator[tuple[TerminalDisplay, io.StringIO]]:
    screen = io.StringIO()
    console = Console(file=screen, force_terminal=True, width=width, color_system=None)
    with Live(console=console, auto_refresh=False) as live:
        yield TerminalDisplay(live), screen


def test_the_display_shows_each_frame_and_the_active_tasks() -> None:
    with terminal_display() as (display, screen):
        display.show(active_job(), 65)
    assert "orrery  active  1 of 4 tasks · 1:05" in screen.getvalue()
    assert "█▓X░" in screen.getvalue()
    assert "render-2 on anna" in screen.getvalue()


@pytest.mark.parametrize(
    ("status", "left_s", "end"),
    [("active", 90, "1:05, about 1:30 left"), ("active", 0, "1:05"), ("deleted", 90, "1:05")],
)
def test_the_time_left_is_shown_while_there_is_some(status: str, left_s: int, end: str) -> None:
    job = active_job()
    job.status, job.left_s = status, left_s
    assert headline(job, 65).endswith(end)


def test_a_terminal_without_unicode_gets_ascii_characters() -> None:
    raw = io.BytesIO()
    file = io.TextIOWrapper(raw, encoding="ascii", errors="replace")
    console = Console(file=file, force_terminal=True, width=60, color_system=None)
    with Live(console=console, auto_refresh=False) as live:
        TerminalDisplay(live).show(active_job(), 65)
    file.flush()
    assert b"#>X." in raw.getvalue()


def test_a_notice_is_shown_until_it_is_cleared() -> None:
    with terminal_display(width=100) as (display, screen):
        display.notice("waiting for the farm")
        display.show(active_job(), 1)
        assert "waiting for the farm" in screen.getvalue()
        screen.truncate(0)
        display.notice("")
        display.show(active_job(), 1)
    assert "waiting" not in screen.getvalue()


def test_a_failure_is_shown_with_output_only_if_no_reason_is_known() -> None:
    with terminal_display(width=100) as (display, screen):
        display.task_failed(FAILURE)
        assert "a line" not in screen.getvalue()
        display.task_failed(
            replace(FAILURE, why=quoted_error("command exited abnormally with code 3"))
        )
    assert "soft-failed" not in screen.getvalue()
    assert "render-2 failed on anna: There is no camera. It will be tried again." in (
        screen.getvalue()
    )
    assert "  a line" in screen.getvalue()


def test_a_file_gets_one_line_per_change(
    capsys: pytest.CaptureFixture[str],
) -> None:
    lines = LineDisplay()
    lines.show(active_job(), 1)
    lines.show(active_job(), 5)
    lines.notice("waiting")
    lines.notice("waiting")
    assert capsys.readouterr().err.splitlines() == [
        "orrery: active, 1 of 4 tasks · 0:01",
        "waiting",
    ]


def test_the_end_of_a_job_is_printed_at_once(capsys: pytest.CaptureFixture[str]) -> None:
    lines, job = LineDisplay(), active_job()
    lines.show(job, 1)
    job.status = job.state = "failed"
    lines.show(job, 1)
    assert "failed" in capsys.readouterr().err.splitlines()[-1]


@pytest.mark.parametrize(
    ("seconds", "text"), [(0, "0:00"), (7.4, "0:07"), (750, "12:30"), (3723, "1:02:03")]
)
def test_durations_look_like_on_a_clock(seconds: float, text: str) -> None:
    assert duration(seconds) == text


@pytest.mark.parametrize("instant", ["", "soon"])
def test_an_invalid_time_has_no_age(instant: str) -> None:
    assert ago(instant) == ""


def test_a_message_is_printed_once_above_the_bar(capsys: pytest.CaptureFixture[str]) -> None:
    with terminal_display() as (display, screen):
        display.show(active_job(), 1)
        display.message("the manager is gone")
        display.show(active_job(), 2)
    assert screen.getvalue().count("the manager is gone") == 1
    LineDisplay().message("the manager is gone")
    assert capsys.readouterr().err == "the manager is gone\n"
