"""Delivers the events of one hook: one at a time, and those of a job in their order.

Before an event is sent, the farm stores that it is. So whichever node goes on after a crash sends
at most this event again, and says so. An event that fails holds up only its own job.
"""

import asyncio
import hashlib
import logging
import math
import sqlite3
from collections import deque
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from msgspec import Struct, structs

from flamenco_p2p import clock, routes
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.hooks import Hook, HookEvent, HookProgress, StoredEvent
from flamenco_p2p.farm.ids import JobId, TaskKey, format_id, format_task_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.integrations.context import HookContext
from flamenco_p2p.integrations.delivery import DeliveryFailed, Runner
from flamenco_p2p.integrations.receivers import send
from flamenco_p2p.rules import hooks as rules
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.files.transfer_mode import local_path
from flamenco_p2p.rules.frames.blender_arguments import frames_of_task
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.rules.frames.frame_state import name_in_folder
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.rules.jobs.job_summary import job_summary
from flamenco_p2p.store.reads import hooks as queries
from flamenco_p2p.wire.hooks import EventFile, EventJob, EventTask, HookMessage, HookReport
from flamenco_p2p.wire.json import rfc3339

log = logging.getLogger(__name__)

_EVENTS_AT_ONCE: Final = 200  # of each job
_SCAN_INTERVAL_S: Final = 1.0  # while events wait
_MIN_SCAN_INTERVAL_S: Final = 0.05
_MAX_SCANNING_SHARE: Final = 0.1  # of the time
_IDLE_S: Final = 60.0
_WAITING_S: Final = 2.0  # a person may skip an event meanwhile
_RESULTS_POLL_S: Final = 0.2
_RESULTS_LIMIT_S: Final = 600.0
_NOTE_INTERVAL_S: Final = 60.0  # the journal is not for a thousand failures
_PROBLEM_AFTER_S: Final = 10.0


class _Tries(Struct):
    """The attempts to send the next event of a job."""

    began_s: float
    due_s: float = 0.0
    failures: int = 0
    forgiven: int = 0  # failures that do not lengthen the pause: the receiver may have been away
    is_noted: bool = False  # the journal has a failure


class _Scan(NamedTuple):
    adopted: str | None  # the text of the stored progress, if that is newer than the runner's
    progress: HookProgress
    found: dict[str, list[StoredEvent]]


class HookRunner(Runner):
    def __init__(self, name: str, hook: Hook, context: HookContext) -> None:
        super().__init__(name)
        self._hook = hook
        self._context = context
        self._messages = Messages(name, hook, context)
        self._progress: HookProgress | None = None  # None: take the stored one
        self._saved: HookProgress | None = None
        self._saved_text = ""
        self._queues: dict[str, deque[StoredEvent]] = {}
        self._tries: dict[str, _Tries] = {}
        self._scanned_s = self._noted_s = -math.inf
        self._scan_took_s = 0.0

    @property
    def problem(self) -> str:
        since_s = clock.steady_s() - _PROBLEM_AFTER_S
        keeps_failing = any(one.failures and one.began_s < since_s for one in self._tries.values())
        if self._progress is None or not keeps_failing:
            return ""
        return f"The hook “{self.name}” fails, and is tried again: {self._progress.trouble}"

    async def has_unsent(self) -> bool:
        return bool(self._queues)

    async def run(self) -> None:
        async with FarmClient(self._context.url(), "the node") as self._farm:
            await super().run()

    async def _step(self) -> None:
        event = self._due_event()
        if event is None or clock.steady_s() - self._scanned_s > _SCAN_INTERVAL_S:
            await self._scan()
            event = self._due_event()
        if self._progress is not None and event is not None:
            await self._deliver(self._progress, event)
            return
        if self._progress is not None and self._is_ahead_of_saved(self._progress):
            await self._save(self._progress)
        now_s = clock.steady_s()
        due_s = min((self._tries[job].due_s for job in self._queues), default=now_s + _IDLE_S)
        limit_s = min(due_s - now_s, _WAITING_S if self._queues else _IDLE_S)
        gather_s = max(_MIN_SCAN_INTERVAL_S, self._scan_took_s / _MAX_SCANNING_SHARE)
        await self._wait(limit_s, gather_s)

    def _is_ahead_of_saved(self, progress: HookProgress) -> bool:
        saved = self._saved
        return saved is None or (progress.jobs, progress.lineage) != (saved.jobs, saved.lineage)

    def _due_event(self) -> StoredEvent | None:
        """Return the oldest event that need not wait."""
        if self._progress is None:
            return None
        now_s = clock.steady_s()
        for job in self._queues.keys() - self._tries.keys():
            self._tries[job] = _Tries(now_s)
        due = (queue[0] for job, queue in self._queues.items() if self._tries[job].due_s <= now_s)
        return min(due, default=None)

    async def _scan(self) -> None:
        self._wake.clear()
        began_s = clock.steady_s()
        answer = await self._context.reads.ask(partial(self._read, self._progress, clock.now_ms()))
        self._scanned_s = clock.steady_s()
        self._scan_took_s = self._scanned_s - began_s
        if answer is None:
            self._progress, self._queues = None, {}
            return
        adopted, progress, found = answer
        if adopted is not None:
            self._saved_text, self._saved = adopted, None  # this copy of the tables may lag
        before, self._progress = self._queues, progress
        self._queues = {
            job: queue
            for job in progress.jobs
            if (queue := deque(e for e in found[job] if e.position.log_index <= progress.scanned))
        }
        self._tries = {
            job: tries
            for job, tries in self._tries.items()
            if job in before and job in self._queues and before[job][0] == self._queues[job][0]
        }

    def _read(self, own: HookProgress | None, now_ms: int, db: sqlite3.Connection) -> _Scan | None:
        if (stored := queries.stored_progress(db, self.name)) is None:
            return None
        adopted, progress = stored if own is None or own.serial < stored[1].serial else (None, own)
        tables = queries.log_state(db)
        progress = rules.in_lineage(progress, tables.lineage, now_ms)
        progress = rules.after_merge(progress, tables.merged_index, tables.merged_ms)
        found = queries.next_events(db, progress, self._hook.events, _EVENTS_AT_ONCE)
        applied = max(tables.applied, progress.scanned)
        return _Scan(adopted, rules.with_found(progress, found, applied), found)

    async def _deliver(self, progress: HookProgress, event: StoredEvent) -> None:
        tries = self._tries[event.job]
        try:
            message = await self._messages.about(
                event, repeated=rules.is_repetition(progress, event),
                may_wait=clock.steady_s() - tries.began_s < _RESULTS_LIMIT_S,
            )  # fmt: skip
        except ResultsPending:
            tries.due_s = clock.steady_s() + _RESULTS_POLL_S
            return
        tried = rules.with_tried(progress, event)
        if tried.jobs != progress.jobs or self._saved is None:
            progress = await self._save(tried)
        variables = {
            "FLAMENCO_P2P_MANAGER": message.farm, "FLAMENCO_EVENT": message.event,
            "FLAMENCO_JOB": message.job.id,
        }  # fmt: skip
        try:
            await send(self.name, self._hook, self._context, message, variables)
        except DeliveryFailed as error:
            await self._record_failure(progress, event, tries, error)
            return
        self._progress = progress = rules.with_delivered(progress, event)
        del self._tries[event.job]
        for other in self._tries.values():
            if other.failures and not other.forgiven:
                other.forgiven, other.due_s = other.failures, 0.0
        self._queues[event.job].popleft()
        if not self._queues[event.job]:
            del self._queues[event.job]
        if tries.is_noted or not event.task:
            late = f" at try {tries.failures + 1}" if tries.failures else ""
            await self._save(progress, event, f"“{self.name}” got {event.event}{late}.")

    async def _record_failure(
        self, progress: HookProgress, event: StoredEvent, tries: _Tries, error: DeliveryFailed
    ) -> None:
        now_s = clock.steady_s()
        tries.failures += 1
        tries.due_s = now_s + max(rules.pause_s(tries.failures - tries.forgiven), error.pause_s)
        self._progress = progress = structs.replace(progress, trouble=str(error))
        if not tries.is_noted and now_s - self._noted_s > _NOTE_INTERVAL_S:
            note = f"“{self.name}” failed at {event.event}, and is tried again: {error}"
            await self._save(progress, event, note)
            tries.is_noted, self._noted_s = True, now_s
            log.warning("the hook %s", note)
        elif self._saved is None or not self._saved.trouble or error.pause_s > rules.MAX_PAUSE_S:
            await self._save(progress)

    async def _save(
        self, progress: HookProgress, event: StoredEvent | None = None, note: str = ""
    ) -> HookProgress:
        """Store the progress, with a `note` for the journal. Raises `FarmError`."""
        progress = structs.replace(progress, serial=progress.serial + 1)
        text = msgspec.json.encode(progress).decode()
        report = HookReport(
            progress=text, previous=hashlib.sha256(self._saved_text.encode()).hexdigest(),
            job="" if event is None else format_id(bytes.fromhex(event.job)), note=note,
        )  # fmt: skip
        try:
            await self._farm.call(routes.REPORT_HOOK_PROGRESS, self.name, body=report)
        except FarmSaid as error:
            if error.answered == Conflict.status:  # another node has stored a newer one
                self._progress = None
            raise
        self._progress = self._saved = progress
        self._saved_text = text
        return progress


class ResultsPending(Exception):
    """The files of an event, or its job, are on their way to this machine."""


class Messages(Struct):
    name: str
    hook: Hook
    context: HookContext

    async def about(self, event: StoredEvent, *, repeated: bool, may_wait: bool) -> HookMessage:
        """Return the message about an event. Raises `ResultsPending`, if it `may_wait`."""
        context, job_id = self.context, JobId(bytes.fromhex(event.job))
        job = await context.reads.job(job_id)
        output = "" if job is None else await self._output_folder(job)
        if job is None:
            if may_wait and await context.reads.ask(lambda db: queries.is_arriving(db, job_id)):
                raise ResultsPending
            name = await context.reads.ask(lambda db: queries.name_in_journal(db, event))
            shown = EventJob(id=format_id(job_id), name=name)
        else:
            shown = self._job(job, output)
        message = HookMessage(
            id=rules.event_id(event), event=event.event, time=rfc3339(event.position.at_ms),
            repeated=repeated, hook=self.name, job=shown,
            farm=context.url() if self.hook.command_id else context.public_url() or context.url(),
        )  # fmt: skip
        may_wait = may_wait and bool(output)
        if event.task:
            return await self._with_task(message, event, output, may_wait=may_wait)
        may_wait &= event.event in (HookEvent.JOB_COMPLETED, HookEvent.TEST_FRAMES_READY)
        if may_wait and await context.reads.ask(lambda db: queries.has_undelivered(db, job_id)):
            raise ResultsPending
        return message

    async def _output_folder(self, job: Job) -> str:
        """Return the folder to which this node delivers a job's results, if the hook stays here."""
        checkout = job.spec.checkout
        if checkout is None or not self.hook.node or not checkout.folder_id:
            return ""
        folder = await asyncio.to_thread(self.context.output_folders().folder, checkout.folder_id)
        return "" if folder is None else str(folder)

    def _job(self, job: Job, output: str) -> EventJob:
        settings, summary = msgspec.json.decode(job.spec.settings), job_summary(job, machines=0)
        frames = self._local(str(settings.get("render_output_path") or ""), output)
        return EventJob(
            id=format_id(job.id), name=job.spec.name, type=job.spec.type, status=job.status,
            submitter=job.spec.submitter, metadata=job.spec.metadata, settings=settings,
            failure=summary.failure or summary.reason, folder=frames and str(Path(frames).parent),
        )  # fmt: skip

    def _local(self, path: str, output: str) -> str | None:
        """Return a job's path as this machine has it; None if it is on another one."""
        path = self.context.settings.variables.expand(local_path(path, output), platform=os_name())
        return path if path and not path.startswith("{") else None

    def _place(self, folder: Path, file: OutputFile) -> str:
        own_name = delivered_path(file.path, os_name())
        delivered = self.context.output_folders().delivered_as(folder, own_name)
        return str(folder / name_in_folder(delivered, file.blob))

    async def _with_task(
        self, message: HookMessage, event: StoredEvent, output: str, *, may_wait: bool
    ) -> HookMessage:
        attempt = await self.context.reads.ask(lambda db: queries.ended_attempt(db, event))
        task = format_task_id(TaskKey(JobId(bytes.fromhex(event.job)), event.task))
        if attempt is None:
            return structs.replace(message, task=EventTask(id=task, name="", worker="", message=""))
        has_failed = event.event is HookEvent.TASK_FAILED
        if attempt.is_undelivered and may_wait and not has_failed:
            raise ResultsPending
        is_here = bool(output) and not attempt.is_undelivered
        copied = [
            EventFile(
                name=file.path.rpartition("/")[2],
                path=await asyncio.to_thread(self._place, Path(output), file) if is_here else None,
                url=message.farm + routes.FETCH_OUTPUT.url(task, file.path),
            )
            for file in attempt.results
            if not is_range_file(file.path)
        ]
        shared = (
            EventFile(
                name=path.replace("\\", "/").rpartition("/")[2],
                path=self._local(path, ""),
                url=None,
            )
            for path in ([] if attempt.results else attempt.outputs)
        )
        frames = frames_of_task(attempt.commands)
        return structs.replace(
            message,
            task=EventTask(
                id=task, name=attempt.task, worker=attempt.worker, message=attempt.message
            ),
            frames=[*parse_frames(frames)] if frames else [],
            files=[] if has_failed else [*copied, *shared],
        )
