"""Shows a job's progress and its failures until it ends, through restarts of the node."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from typing import Final

from flamenco_p2p import clock, routes
from flamenco_p2p.cli.jobs.progress import FAILED_STATUSES, Display, JobProgress, TaskFailure
from flamenco_p2p.cli.output import print_note
from flamenco_p2p.cli.summary import (
    is_compiling,
    notice_lines,
    offers_speed_up,
    presence_line,
    state_text,
    waiting_text,
)
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.errors import FarmSaid, suppress_status
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.jobs.progress import progress_text
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.text import job_title
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.library.members import Event, Members, follow_job, outage_notice
from flamenco_p2p.library.results import wait_for_results
from flamenco_p2p.library.target import Connectable
from flamenco_p2p.library.views import job_details, view_of
from flamenco_p2p.rules.activities import quoted_error
from flamenco_p2p.rules.errors import cause_in
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.events import EventJobUpdate, EventTaskUpdate
from flamenco_p2p.wire.job_reports import JobDetails
from flamenco_p2p.wire.tasks import Task, TaskSummary

MAX_TASKS: Final = 2000  # each event and each redraw goes through all that are followed

_MIDWAY_POLL_S: Final = 0.05
_DELIVERY_POLL_S: Final = 1.0
_WAIT_NOTICE_AFTER_S: Final = 5.0  # shorter waits, as after a merge, need no explanation
_LOG_LINES: Final = 12
_MAX_FAILURES_READ: Final = 30  # most failures of a job have the same cause


async def follow(target: Connectable, job: JobProgress, display: Display) -> None:
    """Keep a job's progress up to date, and display it, until the job ends."""
    await _Watcher(target, job, display).follow()


async def follow_until_delivered(
    members: Members, job: JobProgress, output: str, display: Display
) -> None:
    """Follow a job until it has ended and its results are in `output`, also if it is reopened."""
    while True:
        watcher = _Watcher(members, job, display)
        await watcher.follow()
        members.current = members.named[0]  # only that node knows why it cannot deliver
        with single_error():
            async with background(watcher.follow_delivery()):
                await wait_for_results(members, job.id, output, display.notice, print_note)
        watcher.end_delivery()
        if not await has_other_status(members, job):
            return


async def has_other_status(target: Connectable, job: JobProgress) -> bool:
    with suppress(FarmError):  # the job or the farm has gone since
        async with target.connect() as farm:
            now = await farm.call(routes.FETCH_JOB, job.id, fresh=True)
            return job.status not in (now.status, "deleted")
    return False


async def wait_until_midway(job: JobProgress, is_enough: Callable[[list[str]], bool]) -> None:
    """Wait until a followed job has ended, or runs and has done enough cells of its bar."""
    while not (job.is_finished or (job.active_tasks() and is_enough(job.step_statuses()))):  # noqa: ASYNC110
        await asyncio.sleep(_MIDWAY_POLL_S)


class _Watcher:
    """The state of `follow` between polls."""

    def __init__(self, target: Connectable, job: JobProgress, display: Display) -> None:
        self.job = job
        self._target = target
        self._display = display
        self._started_s = clock.steady_s()
        self._busy_s = self._started_s  # when the job last did not wait
        self._told: dict[Topic, object] = {}
        self._seen: set[tuple[str, str]] = set()  # failed tasks with their status
        self._causes: set[str] = set()
        self._final_progress = ""  # once the job is done

    async def follow(self) -> None:
        async for _ in follow_job(self._target, self.job.id, self.poll, self.apply_events):
            pass

    async def follow_delivery(self) -> None:
        """Display how much of an ended job has arrived, until this is cancelled."""
        while True:
            await asyncio.sleep(_DELIVERY_POLL_S)
            with suppress(FarmError):  # `wait_for_results` explains it
                async with self._target.connect() as farm:
                    self._take_progress(await job_details(farm, self.job.id))
            self._display.show(self.job, clock.steady_s() - self._started_s)

    def end_delivery(self) -> None:
        """Display that all has arrived. The farm may not know: this command can fetch results."""
        job = self.job
        if job.delivered_share < 1:
            job.state, job.progress, job.delivered_share = JobState.DONE, self._final_progress, 1.0
        self._display.notice("")
        self._display.show(job, clock.steady_s() - self._started_s)

    def _take_progress(self, details: JobDetails) -> None:
        job, view = self.job, view_of(details)
        job.state, job.progress = state_text(details), view.progress
        is_late = details.status == JobStatus.COMPLETED and view.state == JobState.WAITING
        job.delivered_share = view.share if is_late else 1.0
        self._final_progress = progress_text(view.total, view.total, view.noun, "", JobState.DONE)

    async def poll(self) -> bool:
        """Load the job and its tasks from the farm; return whether the job has ended."""
        self.job.left_s = None
        try:
            async with self._target.connect() as farm:
                await self._load(farm)
        except FarmSaid as error:
            if error.answered == 404:
                self.job.status = self.job.state = "deleted"
            else:
                self._display.notice(str(error))
        except FarmError as error:
            self._display.notice(outage_notice(error))
        self._display.show(self.job, clock.steady_s() - self._started_s)
        return self.job.is_finished

    async def _load(self, farm: FarmClient) -> None:
        job = self.job
        details = await job_details(farm, job.id)
        job.update_tasks(await self._load_tasks(farm, details))
        job.status = "deleted" if details.binned_at else details.status
        view = view_of(details)
        self._take_progress(details)
        job.version = job_title(
            "", details.summary.version, details.summary.scene, details.summary.origin
        )
        job.left_s = details.eta.likely_s if details.eta else None
        for task in job.tasks.values():
            is_new = task.status in FAILED_STATUSES and (task.id, task.status) not in self._seen
            if is_new and len(self._seen) < _MAX_FAILURES_READ:
                await self._report_failure(farm, task)
        if job.state not in (JobStatus.QUEUED, JobState.WAITING):
            self._busy_s = clock.steady_s()
        is_waiting = clock.steady_s() - self._busy_s > _WAIT_NOTICE_AFTER_S
        is_waiting |= job.state == JobState.APPROVAL or is_compiling(details)
        self._display.notice(waiting_text(details) if is_waiting else "")
        await self._report_absences(farm, details)
        due = details.summary.deadline
        offer = offers_speed_up(details) and not job.is_finished
        for topic, news in (
            (Topic.DEADLINE, due and (due.state, due.offered)),
            (Topic.SPEED_UP, offer),
        ):
            if news and news != self._told.get(topic):
                self._told[topic] = news
                self._display.message(" ".join(notice_lines(job.id, view, topic)))

    async def _report_absences(self, farm: FarmClient, details: JobDetails) -> None:
        """Name each machine once that has gone with a task of the job."""
        gone = {task.worker.id for task in self.job.active_tasks() if task.worker.id}
        gone -= {one.id for one in details.at_work}
        self.job.absent &= gone
        for worker in gone - self.job.absent:
            with suppress_status(HTTPStatus.NOT_FOUND):
                if line := presence_line(await farm.call(routes.FETCH_WORKER, worker)):
                    self.job.absent.add(worker)
                    self._display.message(line)

    async def _load_tasks(self, farm: FarmClient, details: JobDetails) -> list[TaskSummary]:
        """Return all tasks; of a large job only those that run or have failed, beside its sums."""
        statuses: list[str | None] = [None]
        if sum(details.tasks.values()) > MAX_TASKS:
            self.job.totals = details
            statuses = [*filter(self.job.counts().get, ("active", *FAILED_STATUSES))]
        tasks = []
        for status in statuses:
            query = {"status": status, "limit": MAX_TASKS}
            tasks += (await farm.call(routes.FETCH_JOB_TASKS, details.id, query=query)).tasks
        return tasks

    def apply_events(self, events: list[Event]) -> bool:
        """Redraw with these events; return whether the job must be polled at once instead."""
        must_poll = False
        for name, data in events:
            if name == "task":
                self.job.update_task(task := as_record(data, EventTaskUpdate))
                must_poll |= task.status in FAILED_STATUSES
            elif name == "jobs":  # a deleted job has no status
                job = as_record(data, EventJobUpdate)
                must_poll |= job.status != self.job.status or job.refresh_tasks
        if not must_poll:
            self._display.show(self.job, clock.steady_s() - self._started_s)
        return must_poll

    async def _report_failure(self, farm: FarmClient, listed: TaskSummary) -> None:
        """Report each cause once. Which frames it has cost is known at the job's end."""
        task = await farm.call(routes.FETCH_TASK, listed.id)
        if task.status not in FAILED_STATUSES:  # it is being tried again already
            return
        self._seen.add((listed.id, listed.status))
        error = await _error_of(farm, task)
        if "earlier" in error.values or cause_in(error) in self._causes:
            return
        tail = await farm.call(routes.FETCH_TASK_LOG_TAIL, task.id) or ""
        log = tail.splitlines()[-_LOG_LINES:]
        self._causes.add(cause_in(error))
        is_final = task.status == "failed"
        self._display.task_failed(TaskFailure(task.name, task.worker.name, error, is_final, log))


async def _error_of(farm: FarmClient, task: Task) -> Notice:
    with suppress_status(404):  # Flamenco's manager keeps no attempts.
        attempts = (await farm.call(routes.FETCH_TASK_ATTEMPTS, task.id)).attempts
        for attempt in reversed(attempts):
            if attempt.error and attempt.message == task.activity:
                return attempt.error
    return quoted_error(task.activity)
