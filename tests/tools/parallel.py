"""`pytest --processes N`: collect the tests once, then run them in forks of this process.

Each fork takes the next file when it is free. Without `fork`, the tests run one after the other.
With pytest-xdist each process would import and collect all tests itself, which takes a minute of
processor time in all.
"""

from __future__ import annotations

import gc
import multiprocessing
import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain, pairwise
from multiprocessing.connection import Connection, wait

import pytest

from tests.support import forks
from tests.integration.network.lab.namespaces import leave_the_machines_network

PAGE = "tests/integration/page/"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--processes", type=int, default=1, help="run test files in parallel")


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> bool | None:
    """Run the tests in forks, if that is wanted; else pytest does as usual."""
    options = session.config.option
    if options.processes < 2 or options.collectonly or session.testsfailed:
        return None
    if sys.platform != "linux":
        return None
    files, reported = _Files(session.items), 0
    session.config.pluginmanager.getplugin("terminalreporter").showfspath = False
    forks.prepare_servers()
    running = dict(_start(session, files, number) for number in range(options.processes))
    while running:
        for line in wait(running):
            try:
                reports = line.recv()
            except EOFError:
                running.pop(line).join()
                line.close()
                continue
            _show(session.config, reports)
            reported += 1
            if session.shouldfail:
                files.drop_the_rest()
    gc.freeze()  # pytest ends with five collections, but no test has run in this process
    if session.shouldfail:
        raise session.Failed(session.shouldfail)
    if missing := len(session.items) - reported:
        raise session.Failed(f"a test process has died; {missing} tests have no result")
    return True


class _Files:
    """Hands out tests by the file, as these share farms; those of the page all share one."""

    def __init__(self, items: list[pytest.Item]) -> None:
        files: dict[object, list[pytest.Item]] = {}
        for item in items:
            files.setdefault(item.nodeid.startswith(PAGE) or item.path, []).append(item)
        self._files = [*files.values()]
        self._taken = multiprocessing.get_context("fork").Value("i")

    def __iter__(self) -> Iterator[pytest.Item]:
        while True:
            with self._taken.get_lock():
                number, self._taken.value = self._taken.value, self._taken.value + 1
            if number >= len(self._files):
                return
            yield from self._files[number]

    def drop_the_rest(self) -> None:
        self._taken.value = len(self._files)


def _start(
    session: pytest.Session, files: _Files, number: int
) -> tuple[Connection, multiprocessing.process.BaseProcess]:
    context = multiprocessing.get_context("fork")
    receiving, sending = context.Pipe(duplex=False)
    folder = session.config._tmp_path_factory.mktemp(f"process{number}", numbered=False)

    def run() -> None:
        session.config._tmp_path_factory._basetemp = folder
        _separate(session.config)
        session.config.pluginmanager.register(_Sender(session.config, sending))
        with suppress(KeyboardInterrupt):
            for item, following in pairwise(chain(files, [None])):
                session.config.hook.pytest_runtest_protocol(item=item, nextitem=following)

    process = context.Process(target=run)
    process.start()
    sending.close()
    return receiving, process


def _separate(config: pytest.Config) -> None:
    """Give a fork its own captured output and its own ports.

    A node keeps calling the port of one that has stopped. If a node of another test gets that
    port, the unused farm joins the other one, as it should.
    """
    capture = config.pluginmanager.getplugin("capturemanager")
    capture.stop_global_capturing()
    with open(os.devnull, "wb") as nothing:  # noqa: PTH123
        os.dup2(nothing.fileno(), 1)  # only the first process shows results
    capture.start_global_capturing()
    capture.suspend_global_capture()
    if not os.environ.get("FLAMENCO_TEST_URL"):
        leave_the_machines_network()


class _Sender:
    """Sends the reports of each test to the first process."""

    def __init__(self, config: pytest.Config, line: Connection) -> None:
        self._config, self._line, self._reports = config, line, []

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        hook = self._config.hook
        self._reports.append(hook.pytest_report_to_serializable(config=self._config, report=report))

    def pytest_runtest_logfinish(self) -> None:
        self._line.send(self._reports)
        self._reports.clear()


def _show(config: pytest.Config, reports: list[dict]) -> None:
    hook, test = config.hook, {key: reports[0][key] for key in ("nodeid", "location")}
    hook.pytest_runtest_logstart(**test)
    for data in reports:
        report = hook.pytest_report_from_serializable(config=config, data=data)
        hook.pytest_runtest_logreport(report=report)
    hook.pytest_runtest_logfinish(**test)
