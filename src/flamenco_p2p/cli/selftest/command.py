"""`flamenco-p2p selftest`: tests this machine, and writes a report without private data."""

from __future__ import annotations

import asyncio
import socket
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import click

from flamenco_p2p import clock
from flamenco_p2p.cli.demo.local_farm import stop_nodes_on_exit
from flamenco_p2p.cli.output import print_line, print_note
from flamenco_p2p.cli.selftest.report import Redactions, render_report
from flamenco_p2p.cli.selftest.steps import SelfTest
from flamenco_p2p.cli.target import data_dir_option, target_node
from flamenco_p2p.disk import real_path
from flamenco_p2p.presence.person import user_name
from flamenco_p2p.worker.scratch_folders import folder_of_this_process


@click.command()
@click.option(
    "--report",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="File for the report. Default: a new file in the current folder.",
)
@data_dir_option()
def selftest(*, report: Path | None) -> None:
    """Test whether this machine can render, and write a report.

    A temporary node renders three frames; it is killed midway, restarts and finishes them. Then the
    doctor checks the machine. This takes a minute or two. The report is only written to a file, for
    you to send. The exit status is 1 if a test failed.
    """
    stop_nodes_on_exit()
    with folder_of_this_process() as temporary:
        test = SelfTest(temporary, target_node().data_dir)
        try:
            asyncio.run(test.run())
        finally:  # write a partial report after Ctrl+C, too
            _write_report(render_report(test.report, _redactions(str(temporary))), report)
    if not test.report.passed:
        click.get_current_context().exit(1)


def _write_report(text: str, chosen: Path | None) -> None:
    """Write the report to the first writable place, and print its path."""
    for path in _report_paths(chosen):
        try:
            path.write_text(text, encoding="utf-8")
        except OSError as error:
            print_note(f"The report cannot be written to {path}: {error.strerror}.")
        else:
            print_line(f"The report is in {path}")
            return
    print_line(text)


def _report_paths(chosen: Path | None) -> Iterator[Path]:
    name = f"flamenco-p2p-selftest-{clock.local_now():%Y-%m-%d-%H%M%S}.txt"
    yield (chosen or Path(name)).absolute()
    with suppress(RuntimeError):  # this user has no home folder
        yield Path.home() / name
    yield Path(tempfile.gettempdir()) / name


def _redactions(temporary: str) -> Redactions:
    """Return the private texts of this machine, with their replacements."""
    folders = {str(real_path(temporary)): "(temporary folder)", temporary: "(temporary folder)"}
    with suppress(RuntimeError):
        home = str(Path.home())
        folders |= {str(real_path(home)): "~", home: "~"}
    host = socket.gethostname()
    hosts = {host: "(this machine)", host.partition(".")[0]: "(this machine)"}
    return Redactions(folders, {**hosts, user_name(): "(user)"})
