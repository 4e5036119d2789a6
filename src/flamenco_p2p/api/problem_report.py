"""Handlers for *Report a Problem*: a child process runs the selftest, and the page follows it.

The report contains this node's log, which names its user's paths. So only that user gets it.
"""

import asyncio
from collections.abc import AsyncIterator
from typing import Final

from aiohttp import web
from msgspec.structs import replace

from flamenco_p2p import __version__, clock
from flamenco_p2p.api.access import require_own_user
from flamenco_p2p.api.own_commands import run_command
from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.system.background import background
from flamenco_p2p.system.tools import text_of
from flamenco_p2p.wire.machines import ProblemReport

FILE: Final = "logs/report.txt"  # The path is relative to the data folder.
_DEED: Final = "make a report of its machine"


class Reporter:
    """Makes problem reports in the background, one at a time, for as long as `run` runs."""

    def __init__(self, farm: Farm) -> None:
        self._farm = farm
        self._wanted = asyncio.Event()
        self.report = ProblemReport()

    def start(self) -> None:
        if not self.report.is_running:
            self.report = ProblemReport(is_running=True)
            self._wanted.set()

    async def run(self) -> None:
        while await self._wanted.wait():
            self._wanted.clear()
            text = await self._run_selftest()
            file = f"flamenco-p2p-report-{clock.local_now():%Y-%m-%d-%H%M%S}.txt"
            self.report = ProblemReport(text=f"{text}\n", file=file)

    async def _run_selftest(self) -> str:
        path = self._farm.files.root.parent / FILE
        command = ("selftest", "--with-node", "--report", str(path))
        failed = f"The selftest of flamenco-p2p {__version__} wrote no report."
        try:
            await asyncio.to_thread(path.unlink, missing_ok=True)
            status, lines = await run_command(self._farm, *command, on_line=self._show_step)
        except (InternalError, OSError) as error:
            return f"{failed} {error}"
        output = "\n".join((f"{failed} It ended with the status {status}.", *lines))
        return await asyncio.to_thread(text_of, path) or output

    def _show_step(self, line: str) -> None:
        if line.endswith("?"):  # The selftest announces each step with a question.
            self.report = replace(self.report, step=line)


REPORTER: Final = web.AppKey("reporter", Reporter)


async def reporter_context(app: web.Application) -> AsyncIterator[None]:
    app[REPORTER] = Reporter(app[FARM])
    async with background(app[REPORTER].run()):
        yield


async def start_problem_report(request: web.Request) -> ProblemReport:
    await require_own_user(request, _DEED)
    request.app[REPORTER].start()
    return request.app[REPORTER].report


async def fetch_problem_report(request: web.Request) -> ProblemReport:
    await require_own_user(request, _DEED)
    return request.app[REPORTER].report
