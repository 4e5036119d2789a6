"""A report is made, whatever is left of the node's program."""

import json
import socket
import sys
from collections import deque
from pathlib import Path

import pytest

from blender_addon.core import errors, problem_report
from blender_addon.core.answers import Worker
from blender_addon.core.background import Background, ProgressReporter
from blender_addon.core.errors import FarmError
from blender_addon.core.own_node import start_node
from blender_addon.core.problem_report import make_report
from blender_addon.core.watch import View
from flamenco_p2p.common.machine.node_search import DATA_MARK, NODE_FILE

pytestmark = pytest.mark.on_windows

SELFTEST = """
import pathlib, sys
pathlib.Path(sys.argv[-1]).write_text("Tested with " + " ".join(sys.argv[1:-1]))
sys.exit(1)  # a test has failed
"""


@pytest.fixture
def environ(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """The variables of a machine on which a node has run, but that has no program."""
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setattr(errors, "tracebacks", deque())
    (tmp_path / "data" / "logs").mkdir(parents=True)
    (tmp_path / "data" / NODE_FILE).write_text("{}")
    (tmp_path / "data" / DATA_MARK).touch()
    (tmp_path / "data" / "logs" / "node.log").write_text("BOX-2 calls from 10.0.0.7")
    return {"FLAMENCO_P2P_DATA_DIR": str(tmp_path / "data"), "PATH": ""}


def install(folder: Path, *command: str) -> None:
    (folder / "data" / "program").write_text(json.dumps(command))


def report_text(environ: dict[str, str], start_error: FarmError | None = None) -> str:
    view = View(workers=(Worker("BOX-2", "awake"),))
    report = make_report({"Blender": "5.2.2"}, view, start_error, environ)
    assert report.path.read_text(encoding="utf-8") == report.text
    assert "- Blender: 5.2.2" in report.text
    return report.text


def test_a_report_is_saved_in_downloads_or_else_in_the_home_folder(environ, tmp_path) -> None:
    assert make_report({}, View(), None, environ).path.parent == tmp_path
    (tmp_path / "Downloads").mkdir()
    assert make_report({}, View(), None, environ).path.parent == tmp_path / "Downloads"


def test_without_a_program_the_report_says_so_and_has_the_nodes_log(environ) -> None:
    text = report_text(environ)
    assert "program is not installed" in text
    assert "(a machine) calls from (address)" in text


def test_a_failed_selftest_is_part_of_the_report(environ, tmp_path) -> None:
    install(tmp_path, sys.executable, "-c", SELFTEST)
    assert report_text(environ).endswith("Tested with selftest --with-node --report\n")


def test_a_program_that_cannot_be_started_is_named(environ, tmp_path) -> None:
    (tmp_path / "program").write_text("")
    install(tmp_path, str(tmp_path / "program"))
    assert "program cannot be started" in report_text(environ)


def test_a_program_that_hangs_is_ended(environ, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(problem_report, "SELFTEST_LIMIT_S", 0.1)
    install(tmp_path, sys.executable, "-c", "import time; time.sleep(600)")
    assert "without a report" in report_text(environ)


def test_the_output_of_a_failed_start_is_reported_without_private_data(
    environ, tmp_path, monkeypatch
) -> None:
    monkeypatch.setattr(socket, "gethostname", lambda: "annas-laptop")
    first = f"annas-laptop reads {tmp_path.as_posix()}/shot with {'ab' * 32}"
    program = f"print({first!r}, flush=True); exit('It is broken.')"
    install(tmp_path, sys.executable, "-X", "utf8", "-c", program)
    with pytest.raises(FarmError) as failed:
        start_node(ProgressReporter(""), environ)
    text = report_text(environ, failed.value)
    assert "- Last start error: The node stopped at once. It is broken." in text
    assert "last start\n\n    (this machine) reads ~/shot with (key)" in text
    assert "The selftest ended with the status 1, without a report" in text


def test_a_bug_of_the_addon_is_reported_with_its_traceback(environ) -> None:
    Background("divides", lambda _: 1 // 0, None).wait()
    assert "lambda _: 1 // 0" in report_text(environ)
