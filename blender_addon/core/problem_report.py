"""Makes a problem report from what the add-on knows, and from the selftest of the node's program.

The report is only saved to a file, and never sent. Each of its parts may be missing, since it is
made when something is broken. The functions here block.
"""

from __future__ import annotations

import os
import platform
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from flamenco_p2p.common.machine.node_search import NODE_FILE
from flamenco_p2p.common.redaction import own_redactions, redact

from . import VERSION, errors, own_program, processes
from .errors import FarmError, StartFailed
from .farm_client import submitter
from .find_node import DATA_DIR, data_folders
from .own_node import Command, installed_programs, read_output
from .watch import View

SELFTEST_LIMIT_S = 900.0
ENDING_LIMIT_S = 30.0
LOG_LINES = 40


@dataclass(frozen=True)
class Report:
    path: Path
    text: str


def make_report(
    blender: Mapping[str, str],
    view: View,
    start_error: FarmError | None,
    environ: Mapping[str, str] = os.environ,
) -> Report:
    """Run the selftest on this machine, and save a problem report.

    `blender` maps labels to facts about the running Blender, which the report lists.
    """
    data_folder = next((one for one in data_folders(environ) if (one / NODE_FILE).exists()), None)
    facts = {**blender, **_facts(view, start_error)}
    lines = ["# Report of a problem with the Render Farm add-on", ""]
    lines += [f"- {label}: {value}" for label, value in facts.items() if value]
    if isinstance(start_error, StartFailed):
        lines += _quoted("Output of the last start", start_error.output)
    for traceback in [*errors.tracebacks]:
        lines += _quoted("Failure of the add-on", traceback)
    lines += ["", *_selftest(data_folder, environ)]
    text = _redacted("\n".join(lines), view) + "\n"
    return Report(_save(text), text)


def _facts(view: View, start_error: FarmError | None) -> dict[str, str]:
    carried, obstacle = own_program.carried(), view.setup.obstacle
    node = view.node and ("on this machine" if view.node.is_here else "on another machine")
    return {
        "Add-on": f"{VERSION}, with {carried.name if carried else 'no node inside'}",
        "System": platform.platform(),
        "Connected node": node or f"none. {view.problem}".strip(),
        "Starting a node": obstacle.problem if obstacle else "",
        "Last start error": str(start_error or ""),
    }


def _selftest(data_folder: Path | None, environ: Mapping[str, str]) -> list[str]:
    """Try the selftest of each installed program until one writes a report; return its lines.

    The failures of the programs that were tried before it come first.
    """
    lines: list[str] = []
    for command, variables in installed_programs(environ):
        variables |= {DATA_DIR: str(data_folder)} if data_folder else {}
        try:
            status, output, report = _run_selftest(command, variables)
        except FarmError as error:
            lines += ["## The selftest could not run", "", str(error), ""]
            continue
        if report:
            return [*lines, *report.splitlines()]
        lines += _quoted(f"The selftest ended with the status {status}, without a report", output)
    lines = lines or ["No selftest has run: the node's program is not installed on this machine."]
    return [*lines, *_node_log(data_folder)]


def _run_selftest(command: Command, environ: Mapping[str, str]) -> tuple[int, str, str]:
    """Run a program's selftest, and return its exit status, its output and its report.

    The report is "" if the program wrote none. Raises `FarmError` if the program cannot start.
    """
    with (
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder,
        tempfile.TemporaryFile() as output,
    ):
        file, report = Path(folder, "report.txt"), ""
        arguments = "selftest", "--with-node", "--report", str(file)
        process = processes.start((*command, *arguments), output, environ)
        try:
            process.wait(SELFTEST_LIMIT_S)
        except subprocess.TimeoutExpired:
            # On this signal, the selftest stops its node and reports how far it has come.
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(ENDING_LIMIT_S)
            process.kill()
        status = process.wait()
        with suppress(OSError):
            report = file.read_text(encoding="utf-8", errors="replace")
        return status, read_output(output), report


def _node_log(data_folder: Path | None) -> list[str]:
    with suppress(OSError):
        if data_folder is not None:
            log = (data_folder / "logs" / "node.log").read_text("utf-8", "replace")
            return _quoted("Log of this machine's node", log)
    return []


def _quoted(heading: str, text: str) -> list[str]:
    return ["", f"## {heading}", "", *(f"    {line}" for line in text.splitlines()[-LOG_LINES:])]


def _redacted(text: str, view: View) -> str:
    user, _, host = submitter().rpartition("@")
    own = own_redactions(homes=map(str, (Path.home(), Path.home().resolve())), host=host, user=user)
    machines = {one.name: "(a machine)" for one in view.workers}
    return redact(text, replace(own, names={**machines, **own.names}))


def _save(text: str) -> Path:
    name = time.strftime("flamenco-p2p-report-%Y-%m-%d-%H%M%S.txt")
    for folder in _folders():
        with suppress(OSError):
            (folder / name).write_text(text, encoding="utf-8", errors="replace")
            return folder / name
    raise FarmError("The report cannot be saved.", "Free some disk space, and try again.")


def _folders() -> Iterator[Path]:
    """Yield the folders in which to try saving a report.

    Downloads is first, because browsers offer that folder for attachments.
    """
    yield Path.home() / "Downloads"
    yield Path.home()
    yield Path(tempfile.gettempdir())
