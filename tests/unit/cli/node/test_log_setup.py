"""The log file of a node, and what its terminal shows."""

import logging
import sys
from pathlib import Path

import pytest
from aiohttp.http_exceptions import BadHttpMessage

from flamenco_p2p.cli.node.log_setup import MAX_FILE_BYTES, MAX_LOG_FILES, node_log
from tests.support.small_disk import small_disk

OURS = logging.getLogger("flamenco_p2p.manager.housekeeping")
TASKS = logging.getLogger("flamenco_p2p.worker.tasks.task_runner")


def test_the_file_has_all_records_of_its_level_and_above(tmp_path: Path) -> None:
    with node_log(tmp_path, "info") as path:
        OURS.debug("a detail")
        OURS.info("an event")
        OURS.warning("a worry")
    text = path.read_text(encoding="utf-8")
    assert "a detail" not in text
    assert "INFO    flamenco_p2p.manager.housekeeping: an event" in text
    assert "WARNING flamenco_p2p.manager.housekeeping: a worry" in text


def test_the_terminal_shows_tasks_and_warnings_in_one_line_each(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with node_log(tmp_path, "debug") as path:
        OURS.info("an event")
        TASKS.info("task render-1")
        try:
            raise ValueError("deep inside")
        except ValueError:
            OURS.exception("it broke")
    shown = [line.split(" ", 1)[1] for line in capsys.readouterr().err.splitlines()]
    assert shown == ["task render-1", "it broke"]
    assert "deep inside" in path.read_text(encoding="utf-8")


def test_full_files_are_rotated_and_old_ones_deleted(tmp_path: Path) -> None:
    line = "x" * 100_000
    with node_log(tmp_path, "info") as path:
        for _ in range((MAX_LOG_FILES + 1) * MAX_FILE_BYTES // len(line)):
            OURS.info(line)
    logs = list(path.parent.iterdir())
    assert len(logs) == MAX_LOG_FILES
    assert all(log.stat().st_size <= MAX_FILE_BYTES for log in logs)


@pytest.mark.skipif(sys.platform == "win32", reason="Windows does not move open files")
def test_a_new_file_follows_one_that_another_program_has_moved(tmp_path: Path) -> None:
    with node_log(tmp_path, "info") as path:
        path.rename(tmp_path / "node.log.1")
        OURS.info("an event")
    assert "an event" in path.read_text(encoding="utf-8")


@pytest.mark.posix
def test_a_full_disk_loses_records_without_tracebacks(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    with small_disk(tmp_path / "disk") as disk, node_log(disk.folder, "info"):
        disk.fill()
        OURS.info("x" * 10_000)
        OURS.warning("a worry")
    assert capfd.readouterr().err.splitlines()[0].endswith("a worry")


def test_a_log_that_cannot_be_written_goes_to_the_terminal(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "logs").write_text("in the way", encoding="utf-8")
    with node_log(tmp_path, "info"):
        OURS.info("an event")
    assert "an event" in capsys.readouterr().err


def test_malformed_requests_are_not_logged(tmp_path: Path) -> None:
    server = logging.getLogger("aiohttp.server")
    with node_log(tmp_path, "info") as path:
        for error in (BadHttpMessage("Invalid header"), ZeroDivisionError("a fault of ours")):
            server.error("Error handling request from 10.0.0.7", exc_info=error)
    text = path.read_text(encoding="utf-8")
    assert "Invalid header" not in text
    assert "a fault of ours" in text


def test_nothing_is_logged_after_the_end_of_the_context(tmp_path: Path) -> None:
    with node_log(tmp_path, "info") as path:
        pass
    OURS.warning("too late")
    assert "too late" not in path.read_text(encoding="utf-8")
