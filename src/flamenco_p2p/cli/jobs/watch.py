"""Follows a job to its end, through restarts of the node.

The job is polled every few seconds, and at once when an event reports a change. Events only make
the display faster: a lost event or a broken stream loses nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Final

from flamenco_p2p import clock
from flamenco_p2p.cli.jobs.progress import FAILED_STATUSES, Display, JobProgress, Task, TaskFailure
from flamenco_p2p.cli.summary import offers_speed_up, speed_up_lines, why_waiting
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.activity import IN_AN_EARLIER_FRAME, error_text
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.library.members import NO_NODE_NOTICE, Event, event_queue, polling_pause_s
from flamenco_p2p.library.target import Connectable
from flamenco_p2p.rules.errors import cause_in
from flamenco_p2p.wire.jobs.jobs import Job

MAX_TASKS: Final = 2000  # each event and each redraw goes through all that are followed

_REDRAW_INTERVAL_S: Final = 0.25
_MIDWAY_POLL_S: Final = 0.05
_POLL_INTERVAL_S: Final = 2.0
_WAIT_NOTICE_AFTER_S: Final = 5.0  # most jobs start sooner, and need no explanation
_LOG_LINES: Final = 12
_MAX_FAILURES_READ: Final = 30  # most failures of a job have the same cause


async def follow(target: Connectable, job: JobProgress, display: Display) -> None:
    """Keep a job's progress up to date, and display it, until the job ends."""
    watcher = _Watcher(target, job, display)
    async with event_queue(target, ["/jobs", f"/jobs/{job.id}"]) as queue:
        while not await watcher.poll():
            await watcher.process_events(queue)


async def wait_until_midway(job: JobProgress, is_enough: Callable[[int, int], bool]) -> None:
    """Wait until a followed job has ended, or runs and has done enough of all its steps."""
    while not (job.is_finished or (job.active_tasks() and is_enough(*job.count_steps()))):  # noqa: ASYNC110
        await asyncio.sleep(_MIDWAY_POLL_S)


class _Watcher:
    """The state of `follow` between polls."""

    def __init__(self, target: Connectable, job: JobProgress, display: Display) -> None:
        self.job = job
        self._target = target
        self._display = display
        self._started_s = self._next_poll_s = clock.steady_s()
        self._has_offered = False
        self._seen_failures: set[tuple[str, str]] = set()  # tasks with their status
        self._causes: set[str] = set()

    async def poll(self) -> bool:
        """Load the job and its tasks from the farm; return whether the job has ended."""
        before_s, self.job.left_s = clock.steady_s(), None
        try:
            async with self._target.connect() as farm:
                details = await farm.job_details(self.job.id)
                tasks = await self._load_tasks(farm, details)
                self.job.left_s = details.get("eta", {}).get("likely_s")
                self.job.update_status(details["status"], details.get("summary"))
                self.job.update_tasks(tasks)
                await self._report_failures(farm)
                is_late = before_s - self._started_s > _WAIT_NOTICE_AFTER_S
                is_waiting = self.job.state in (JobStatus.QUEUED, JobState.WAITING) and is_late
                is_waiting |= self.job.state == JobState.APPROVAL
                self._display.notice(await why_waiting(farm, self.job.id) if is_waiting else "")
                self._offer_speed_up(as_record(details, Job))
        except FarmSaid as error:
            if error.answered == 404:
                self.job.update_status("deleted")
            else:
                self._display.notice(str(error))
        except FarmError:
            self._display.notice(NO_NODE_NOTICE)
        now_s = clock.steady_s()
        self._next_poll_s = now_s + polling_pause_s(_POLL_INTERVAL_S, now_s - before_s)
        self._show()
        return self.job.is_finished

    def _offer_speed_up(self, job: Job) -> None:
        if offers_speed_up(job) and not self._has_offered and not self.job.is_finished:
            self._has_offered = True
            self._display.message("".join(speed_up_lines(job)))

    async def _load_tasks(self, farm: FarmClient, details: dict[str, Any]) -> list[dict[str, Any]]:
        """Return all tasks; of a large job only those that run or have failed, beside its sums."""
        if sum(details["tasks"].values()) <= MAX_TASKS:
            return await farm.job_tasks(self.job.id, {"limit": MAX_TASKS})
        self.job.update_totals(details)
        return [
            task
            for status in filter(details["tasks"].get, ("active", *FAILED_STATUSES))
            for task in await farm.job_tasks(self.job.id, {"status": status, "limit": MAX_TASKS})
        ]

    async def process_events(self, queue: asyncio.Queue[Event]) -> None:
        """Handle events and redraw until the next poll is due."""
        while clock.steady_s() < self._next_poll_s:
            try:
                async with asyncio.timeout(_REDRAW_INTERVAL_S):
                    event: Event | None = await queue.get()
            except TimeoutError:
                event = None
            while event is not None:
                if self._handle_event(*event):
                    return
                event = None if queue.empty() else queue.get_nowait()
            self._show()

    def _handle_event(self, name: str, data: dict[str, Any]) -> bool:
        """Apply an event; return whether the job must be polled at once."""
        if name == "task":
            self.job.update_task(data)
            return data["status"] in ("failed", "soft-failed")
        if name == "jobs" and data["id"] == self.job.id:
            changed = data["status"] != self.job.status
            return changed or data["refresh_tasks"] or "was_deleted" in data
        return False

    def _show(self) -> None:
        self._display.show(self.job, clock.steady_s() - self._started_s)

    async def _report_failures(self, farm: FarmClient) -> None:
        """Report each cause once. Which frames it has cost is known at the job's end."""
        for task in self.job.failed_tasks():
            if len(self._seen_failures) >= _MAX_FAILURES_READ:
                return
            if (task.id, task.status) not in self._seen_failures:
                details = await farm.task(task.id)
                if details["status"] in FAILED_STATUSES:  # else it is being tried again already
                    self._seen_failures.add((task.id, task.status))
                    await self._report_failure(farm, task, details)

    async def _report_failure(self, farm: FarmClient, task: Task, details: dict[str, Any]) -> None:
        activity = details["activity"]
        if IN_AN_EARLIER_FRAME in activity or cause_in(activity) in self._causes:
            return
        lines = (await farm.task_log_tail(task.id)).splitlines()
        self._causes.add(cause_in(activity))
        self._display.task_failed(
            TaskFailure(
                task=task.name, worker=details["worker"]["name"], why=error_text(activity),
                final=details["status"] == "failed", log=lines[-_LOG_LINES:],
            )
        )  # fmt: skip
