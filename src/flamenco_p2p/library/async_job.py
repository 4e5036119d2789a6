"""A job, for scripts with `asyncio`."""

import asyncio
import logging
import math
import os
from collections import deque
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import aclosing, suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Final, Self

from msgspec import Struct

from flamenco_p2p import clock, routes
from flamenco_p2p.client.base_client import AnyJson, as_plain, as_record
from flamenco_p2p.client.errors import FarmSaid, suppress_status
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Conflict, FarmError, Refused, Unknown
from flamenco_p2p.common.jobs.following import FINAL_STATUSES
from flamenco_p2p.farm.deadlines import Deadline
from flamenco_p2p.farm.jobs import JobEdit
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.library.arguments import AnyPath, path_text, require, seconds
from flamenco_p2p.library.job_builder import output_folder
from flamenco_p2p.library.lookup import deadline_for_api, find_tag_id
from flamenco_p2p.library.members import Members, follow_job
from flamenco_p2p.library.results import Say, fetch_job, read_log, wait_for_results
from flamenco_p2p.library.script_submission import Frames, frames_text, typed_time
from flamenco_p2p.library.target import local_node_token
from flamenco_p2p.library.views import why_held_up
from flamenco_p2p.rules.files.transfer_mode import local_path
from flamenco_p2p.wire.jobs import (
    AcceptedSamples,
    FramesWanted,
    Job,
    JobConditions,
    JobPriorityChange,
    JobStatusChange,
    JobTagChange,
)
from flamenco_p2p.wire.route import Route

log = logging.getLogger("flamenco_p2p")

_FIRST_LOOK_S: Final = 5.0  # for a node to say that there is nothing to wait for
_OTHERS_PER_POLL: Final = 5
_REASON: Final = "asked for by a script"


class Named(Struct, frozen=True):
    """A worker, as a task names it; both are empty if no worker has had the task."""

    id: str = ""
    name: str = ""


class Task(Struct, frozen=True):
    """A task of a job. A step of a render task is a frame."""

    id: str
    name: str
    status: str
    task_type: str = ""
    steps_completed: int = 0
    steps_total: int = 0
    worker: Named = Named()


class Worker(Struct, frozen=True):
    """A machine that renders."""

    id: str
    name: str
    status: str
    version: str = ""


class JobFields:
    """A job as it was at the last call that asked the farm for it."""

    _record: Job
    _is_gone: bool  # it is deleted permanently, so the record is the last one that the farm had
    _output: str

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r} {self.id} {self.status}>"

    def __eq__(self, other: object) -> bool:
        return self.id == other.id if isinstance(other, JobFields) else NotImplemented

    def __hash__(self) -> int:
        return hash(self.id)

    def _copy_from(self, other: JobFields) -> None:
        self._record, self._is_gone, self._output = other._record, other._is_gone, other._output

    @property
    def data(self) -> AnyJson:
        """All fields, as the API returns them."""
        return as_plain(self._record) | ({"status": "deleted"} if self._is_gone else {})

    @property
    def id(self) -> str:
        return self._record.id

    @property
    def name(self) -> str:
        """Its name; several jobs may have the same."""
        return self._record.name

    @property
    def status(self) -> str:
        """Flamenco's status, such as "active" or "completed"; or "deleted"."""
        job = self._record
        is_deleted = self._is_gone or job.binned_at or job.delete_requested_at
        return "deleted" if is_deleted else str(job.status)

    @property
    def is_finished(self) -> bool:
        """Whether it is completed, failed, canceled or deleted."""
        return self.status in FINAL_STATUSES

    @property
    def priority(self) -> int:
        """0 to 100; jobs with a higher one go first."""
        return self._record.priority

    @property
    def note(self) -> str:
        """What people have written about it; see `set_note`."""
        return self._record.note

    @property
    def deadline(self) -> Deadline | None:
        """Whether it will be done in time, and the samples that are `offered` if not."""
        return self._record.summary.deadline

    @property
    def done(self) -> int:
        """How many frames are done; tasks, if it renders none."""
        return self._record.summary.done

    @property
    def total(self) -> int:
        """How many frames it has; tasks, if it renders none."""
        return self._record.summary.total

    @property
    def failure(self) -> str:
        """Why it has failed, in a sentence; or ""."""
        return self._record.summary.failure or self._record.summary.reason

    @property
    def settings(self) -> Mapping[str, Any]:
        """The settings of its job type."""
        return as_record(self._record.settings, AnyJson)

    @property
    def metadata(self) -> Mapping[str, str]:
        """The texts that it was submitted with."""
        return self._record.metadata

    @property
    def folder(self) -> Path | None:
        """The folder of its frames, if that is known to be on this machine or shared."""
        folder = local_path(output_folder(self.settings) or "", self._output)
        return Path(folder) if folder and not folder.startswith("{") else None


class AsyncJob(JobFields):
    """A job of the farm. Its methods raise `FarmError`."""

    def __init__(self, members: Members, job: Job, output: str = "") -> None:
        self._members, self._record, self._output = members, job, output
        self._is_gone = False

    # Following it

    async def refresh(self) -> Self:
        """Ask the farm for its present state."""
        await self._members.call(self._load)
        await self._members.call(self._find_output)
        return self

    async def _load(self, farm: FarmClient) -> None:
        with suppress_status(Unknown.status):
            self._record = await farm.call(routes.FETCH_JOB, self.id, fresh=True)
            self._is_gone = False
            return
        self._is_gone = True

    async def _poll(self) -> bool:
        await self._members.call(self._load, patience_s=math.inf)
        return self.is_finished

    async def changes(self) -> AsyncGenerator[Self]:
        """Yield the job now and whenever its status or progress has changed, until it is finished.

        While no node answers, it waits.
        """
        last = None
        async with aclosing(follow_job(self._members, self.id, self._poll)) as polls:
            async for _ in polls:
                if last != (last := (self.status, self.done, self.total)):
                    yield self

    async def wait(
        self,
        timeout: float | timedelta | None = None,  # noqa: ASYNC109 -- as without await
        *,
        give_up: bool = False,
    ) -> Self:
        """Wait until it is finished and its results are in `folder`.

        Raises `TimeoutError` after `timeout` seconds; the job continues. A failure of the job
        raises nothing: look at `status`. If a job before it has failed, a warning says so; with
        `give_up`, a `FarmError` does.
        """
        await wait_for_all([self], timeout, give_up=give_up)
        return self

    async def _wait(
        self, began_s: float, timeout_s: float, others: deque[AsyncJob], *, give_up: bool
    ) -> None:
        delay, end_s = "", began_s + timeout_s
        limit = asyncio.timeout(max(end_s - clock.steady_s(), _FIRST_LOOK_S))

        def must_wait() -> None:
            if not limit.expired():
                limit.reschedule(asyncio.get_running_loop().time() + end_s - clock.steady_s())

        def notice(why: str) -> None:
            nonlocal delay
            log.info(delay := why)
            must_wait()

        try:
            async with limit, aclosing(self._polls_until_delivered(notice)) as polls:
                try:
                    await self._members.answering()
                except FarmError:
                    must_wait()
                async for _ in polls:
                    if delay != (delay := await self._why_held_up()) and delay:
                        if give_up:
                            raise Conflict(f"“{self.name}” is held up. {delay}")
                        log.warning("“%s” is held up. %s", self.name, delay)
                    if not self.is_finished:
                        await _refuse_held_up(others)
                        must_wait()
        except TimeoutError:
            raise TimeoutError(f"After {timeout_s} s, {self._state()} {delay}".rstrip()) from None

    async def _polls_until_delivered(self, notice: Say) -> AsyncGenerator[None]:
        """Yield after each poll. A job may be reopened while its results are on their way."""
        ended_as = None
        while ended_as != self.status:
            async with aclosing(follow_job(self._members, self.id, self._poll)) as polls:
                async for _ in polls:
                    yield
            ended_as = self.status
            await self._members.call(self._find_output, patience_s=math.inf)
            await wait_for_results(self._members, self.id, self._output, notice, log.warning)
            await self._poll()

    def _state(self) -> str:
        state = f"“{self.name}” is {self.status}: {self.done} of {self.total} are done."
        if self._members.is_lost:
            return f"no node of the farm answers. At the last answer, {state}"
        return state

    async def _why_held_up(self) -> str:
        """Return which job before it has failed, was canceled or deleted; else ""."""
        if not self.is_finished and self._record.summary.waits_for:
            with suppress(FarmError):  # the next poll tells
                return await self._members.call(lambda farm: why_held_up(farm, self._record))
        return ""

    async def _find_output(self, farm: FarmClient) -> None:
        """Learn the output folder of a job that another script on this machine has submitted."""
        if not self._output and (token := await self._token()):
            with suppress(FarmSaid):
                self._output = (await farm.job_files(self.id, token)).folder or ""

    async def _token(self) -> str | None:
        return await asyncio.to_thread(local_node_token, await self._members.answering())

    # Results and reports

    async def fetch(self, folder: AnyPath) -> list[Path]:
        """Download its present results to a folder; return their paths.

        Results that are there already are skipped; other files are never replaced.
        """
        await self.refresh()
        target = Path(await asyncio.to_thread(os.path.abspath, path_text("folder", folder)))

        async def request(farm: FarmClient) -> list[Path]:
            if (await farm.job_files(self.id)).way == "shared":
                if not (place := output_folder(self.settings)):
                    return []
                raise Refused(
                    f"The results of “{self.name}” are in a folder that all machines see: {place}"
                )
            paths: list[Path] = []
            await fetch_job(
                farm, self._record, target, await self._token(), lambda _, path: paths.append(path),
                log.warning,
            )  # fmt: skip
            return sorted(paths)

        return await self._members.call(request)

    async def tasks(self, status: str | None = "") -> list[Task]:
        """Return its tasks: all, or those with a status."""
        status = require("status", status, str | None, 'one status, such as "failed"')
        query = {"status": status} if status else None
        listed = await self._members.call(
            lambda farm: farm.call(routes.FETCH_JOB_TASKS, self.id, query=query)
        )
        return as_record(listed.tasks, list[Task])

    async def log(self, task: Task) -> str:
        """Return the whole log of one of its tasks."""
        require("task", task, Task, "one of those that tasks() returns")
        return await self._members.call(lambda farm: read_log(farm, task.id))

    async def why(self) -> list[str]:
        """Return why it waits, or why its results are not delivered, in sentences."""
        why = await self._members.call(lambda farm: farm.call(routes.EXPLAIN_WAITING_JOB, self.id))
        files = await self._members.call(lambda farm: farm.job_files(self.id))
        said = [f"{one.sentence} {one.remedy or ''}".rstrip() for one in why.reasons]
        trouble = files.delivery_trouble(self.id, is_done=self.is_finished)
        return [*filter(None, (*said, trouble))]

    # Steering it

    async def pause(self) -> Self:
        """Pause it: running frames finish, no others start."""
        return await self._set_status(JobStatus.PAUSE_REQUESTED)

    async def resume(self) -> Self:
        """Resume it; this also approves its test frames."""
        return await self._set_status(JobStatus.QUEUED)

    async def cancel(self) -> Self:
        """Cancel it at once; rendered frames stay."""
        return await self._set_status(JobStatus.CANCEL_REQUESTED)

    async def requeue(self) -> Self:
        """Render what is missing; everything, if it is completed."""
        return await self._set_status(JobStatus.REQUEUEING)

    async def render_frames(self, frames: Frames) -> Self:
        """Render these frames again, or add them."""
        return await self._change(routes.RERENDER_FRAMES, FramesWanted(frames=frames_text(frames)))

    async def make_final_video(self) -> Self:
        """Make the final video from the frames of a finished job."""
        return await self._change(routes.MAKE_FINAL_VIDEO)

    async def set_priority(self, priority: int) -> Self:
        """Set its priority, 0 to 100."""
        priority = require("priority", priority, int, "a number from 0 to 100")
        return await self._change(routes.SET_JOB_PRIORITY, JobPriorityChange(priority=priority))

    async def set_note(self, text: str) -> Self:
        """Replace its note: plain text of up to 1,000 characters; "" removes it."""
        text = require("text", text, str, "a text")
        return await self._change(routes.EDIT_JOB, JobEdit(note=text))

    async def set_done_by(self, time: str | datetime | timedelta | None) -> Self:
        """Set its deadline, such as "8:00"; None removes it."""
        change = JobConditions(done_by=deadline_for_api(typed_time(time) or ""))
        return await self._change(routes.SET_CONDITIONS, change)

    async def accept_samples(self, samples: int) -> Self:
        """Render all its frames with the samples that its `deadline` has `offered`."""
        body = AcceptedSamples(samples=require("samples", samples, int, "a whole number"))
        return await self._change(routes.ACCEPT_SAMPLES, body)

    async def set_tag(self, tag: str | None) -> Self:
        """Give it only to machines with the tag of this name; None: to all."""
        tag = require("tag", tag, str | None, "a text or None")
        tag_id = await self._members.call(lambda farm: find_tag_id(farm, tag)) if tag else ""
        return await self._change(routes.SET_JOB_TAG, JobTagChange(id=tag_id))

    async def delete(self) -> Self:
        """Delete it; rendered frames stay. For some days, `restore` brings it back."""
        return await self._change(routes.SOFT_DELETE_JOB)

    async def restore(self) -> Self:
        """Restore it after `delete`."""
        return await self._change(routes.RESTORE_JOB)

    async def _set_status(self, status: JobStatus) -> Self:
        change = JobStatusChange(status=status, reason=_REASON)
        return await self._change(routes.SET_JOB_STATUS, change)

    async def _change[B](self, route: Route[B, Any], body: B | None = None) -> Self:
        await self._members.call(lambda farm: farm.call(route, self.id, body=body))
        return await self.refresh()


async def wait_for_all(
    jobs: Sequence[AsyncJob], limit: float | timedelta | None, *, give_up: bool
) -> None:
    """Wait for one job after the other, so that hundreds of them load the farm like one."""
    require("give_up", give_up, bool | int | None, "True or False")
    began_s, timeout_s = clock.steady_s(), seconds("timeout", limit, math.inf)
    chained = deque(
        job for job in jobs[1:] if give_up and (c := job._record.conditions) and c.after
    )
    for job in jobs:
        await job._wait(began_s, timeout_s, chained, give_up=give_up)


async def _refuse_held_up(jobs: deque[AsyncJob]) -> None:
    """Look at the next few of these jobs, in turns. Raises `Conflict` if one is held up."""
    for _ in range(min(len(jobs), _OTHERS_PER_POLL)):
        job = jobs.popleft()
        await job._poll()
        if why := await job._why_held_up():
            raise Conflict(f"“{job.name}” is held up. {why}")
        if not job.is_finished:
            jobs.append(job)
