"""`flamenco-p2p log`: shows the log of a task, or finds the tasks whose logs contain a text."""

import asyncio
import codecs
import re
from contextlib import closing
from functools import partial
from typing import Final

import click
from msgspec import structs

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.farm_requests import call_farm, find_task, job_tasks, tasks_by_id
from flamenco_p2p.cli.options import complete_job, farm_options
from flamenco_p2p.cli.output import LogOutput, exit_if_json, print_note, wants_json
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import TargetNode, target_node
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.library.lookup import NoMatch, find_job
from flamenco_p2p.library.members import NO_NODE_NOTICE, polling_pause_s
from flamenco_p2p.library.results import read_log
from flamenco_p2p.wire.files.artifacts import TaskSaid
from flamenco_p2p.wire.tasks import TaskSummary

_STATUS_PREFERENCE: Final = ("failed", "soft-failed", "active", "completed", "canceled")
_UNFINISHED: Final = frozenset({"active", "queued", "soft-failed", "paused"})
_POLL_INTERVAL_S: Final = 1.0


@click.command()
@click.argument("task", shell_complete=complete_job)
@click.option("--follow", is_flag=True, help="Show new lines until the task ends.")
@click.option(
    "--grep",
    metavar="PATTERN",
    help="Show only lines that match this regular expression; capitals make it case-sensitive.",
)
@click.option(
    "--attempt",
    type=click.IntRange(1),
    metavar="N",
    help="Show only the log of attempt N; `flamenco-p2p attempts TASK` lists them.",
)
@click.option(
    "--who",
    metavar="TEXT",
    help="List the tasks of a job whose logs contain this text, ignoring case.",
)
@farm_options
def log(*, task: str, follow: bool, grep: str | None, attempt: int | None, who: str | None) -> None:
    """Show the log of a job or a task.

    For a job, this shows its failed task, or else the running one, or else the last one. To choose
    a task, give JOB/NUMBER, JOB/NAME, an id or the start of an id.
    """
    if who is not None:
        _list_matching_tasks(task, who)
        return
    if follow and attempt is not None:
        raise Refused(
            "The log of a single attempt cannot be followed.", remedy="Leave out --follow."
        )
    line_filter = LineFilter(grep)
    found = call_farm(_find_task_to_show, task, follow=follow)
    if not wants_json():
        print_note(f"{found.name}, {found.status}:")
    if wants_json() or attempt is not None:
        read = read_log if attempt is None else partial(_read_attempt_log, number=attempt)
        text = call_farm(read, found.id)
        text = line_filter.feed(text) + line_filter.flush()
        exit_if_json({"task_id": found.id, "status": found.status, "log": text})
        output = LogOutput()
        output.write(text)
        output.flush()
    else:
        with closing(_Tail(found.id, line_filter)) as tail:
            if call_farm(tail.print_new) and follow:
                asyncio.run(_follow_log(target_node(), tail))
                print_note(f"{found.name} has ended. Each task has a log of its own.")


class _Match(TaskSaid, frozen=True, kw_only=True):
    name: str


async def _search_logs(farm: FarmClient, job: str, text: str) -> list[_Match]:
    job_id = (await find_job(farm, job)).id
    pages = farm.pages(routes.SEARCH_JOB_LOGS, job_id, query={"text": text})
    matches = {one.task_id: one async for page in pages for one in page.record.tasks}
    names = {id_: one.name for id_, one in (await tasks_by_id(farm, job_id, matches)).items()}
    return [_Match(**structs.asdict(one), name=names.get(id_, "")) for id_, one in matches.items()]


def _list_matching_tasks(job: str, text: str) -> None:
    tasks = call_farm(_search_logs, job, text)
    exit_if_json({"tasks": tasks})
    rows = [(one.name, str(one.count), one.line) for one in tasks]
    print_table(("task", "lines", "first line"), rows, "No log contains this text.")


async def _find_task_to_show(farm: FarmClient, text: str, *, follow: bool) -> TaskSummary:
    try:
        job = await find_job(farm, text)
    except NoMatch:
        return (await find_task(farm, text))[0]
    for status in _STATUS_PREFERENCE:
        if matches := await job_tasks(farm, job.id, status=status, newest=1):
            return max(matches, key=lambda task: task.updated)
    if tried := [one for one in await job_tasks(farm, job.id, newest=1) if one.worker.name]:
        return max(tried, key=lambda task: task.updated)  # it was interrupted
    if follow and (tasks := await job_tasks(farm, job.id, limit=1)):
        return tasks[0]
    raise Refused(f"No task of {job.name} has started.", remedy="Wait until a machine takes one.")


async def _read_attempt_log(farm: FarmClient, task_id: str, number: int) -> str:
    attempts = (await farm.call(routes.FETCH_TASK_ATTEMPTS, task_id)).attempts
    if number > len(attempts):
        raise Refused(
            f"The farm lists {count_noun(len(attempts), 'attempt')} at this task.",
            remedy="List them with `flamenco-p2p attempts TASK`.",
        )
    return await farm.call(routes.FETCH_ATTEMPT_LOG, task_id, attempts[number - 1].id) or ""


async def _follow_log(target: TargetNode, tail: _Tail) -> None:
    may_grow = True
    while may_grow:
        started_s = clock.steady_s()
        try:
            async with target.connect() as farm:
                may_grow = await tail.print_new(farm)
        except FarmSaid:
            raise
        except FarmError:
            print_note(NO_NODE_NOTICE)
        await asyncio.sleep(polling_pause_s(_POLL_INTERVAL_S, clock.steady_s() - started_s))


class LineFilter:
    """Selects the matching lines of a text that arrives in pieces."""

    def __init__(self, pattern: str | None) -> None:
        self._rest = ""
        self._pattern: re.Pattern[str] | None = None
        if pattern is not None:
            flags = re.NOFLAG if any(map(str.isupper, pattern)) else re.IGNORECASE
            try:
                self._pattern = re.compile(pattern, flags)
            except re.error as error:
                raise Refused(
                    f"“{pattern}” is not a valid regular expression: {error}.",
                    remedy="Put a backslash before each special character, such as “(”.",
                ) from None

    def feed(self, text: str) -> str:
        """Return the matching lines; keep an unfinished last line."""
        if self._pattern is None:
            return text
        *lines, self._rest = (self._rest + text).split("\n")
        return "".join(f"{line}\n" for line in lines if self._pattern.search(line))

    def flush(self) -> str:
        rest, self._rest = self._rest, ""
        return rest if self._pattern is not None and rest and self._pattern.search(rest) else ""


class _Tail:
    """Prints a log as it grows."""

    def __init__(self, task_id: str, line_filter: LineFilter) -> None:
        self._task = task_id
        self._line_filter = line_filter
        self._output = LogOutput()
        self._shown = 0
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")

    async def print_new(self, farm: FarmClient) -> bool:
        """Print new text; return whether more may follow."""
        status = (await farm.call(routes.FETCH_TASK, self._task)).status
        info = await farm.call(routes.FETCH_TASK_LOG_INFO, self._task)
        if info is not None and info.size < self._shown:
            self._shown = 0  # the log was restarted
        if info is not None and info.size > self._shown:
            at = 0
            async for chunk in farm.download(info.url):
                fresh = chunk[max(0, self._shown - at) :]
                at += len(chunk)
                self._output.write(self._line_filter.feed(self._decoder.decode(fresh)))
            self._shown = max(self._shown, at)
        return status in _UNFINISHED

    def close(self) -> None:
        self._output.write(self._line_filter.flush())
        self._output.flush()
