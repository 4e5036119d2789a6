"""Collects what a hook is told about an event."""

from __future__ import annotations

import asyncio
from pathlib import Path
from urllib.parse import quote

import msgspec
from msgspec import structs

from flamenco_p2p.config import os_name
from flamenco_p2p.farm.hooks import Happening, Hook, HookEvent
from flamenco_p2p.farm.ids import JobId, TaskKey, format_id, format_task_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.integrations.hooks.service import HookContext
from flamenco_p2p.rules.files.platform_file_names import delivered_path
from flamenco_p2p.rules.files.transfer_mode import local_path
from flamenco_p2p.rules.frames.blender_arguments import frames_of_task
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.rules.hooks import event_id
from flamenco_p2p.rules.jobs.job_summary import job_summary
from flamenco_p2p.store.reads.hooks import (
    ended_attempt,
    has_undelivered,
    is_arriving,
    name_in_journal,
)
from flamenco_p2p.wire.hooks import EventFile, EventJob, EventTask, HookMessage
from flamenco_p2p.wire.json import rfc3339


class ResultsPending(Exception):
    """The files of an event, or its job, are on their way to this machine."""


class Messages:
    """Makes the messages of a hook."""

    def __init__(self, name: str, hook: Hook, context: HookContext) -> None:
        self._name = name
        self._hook = hook
        self._context = context

    async def about(self, event: Happening, *, repeated: bool, may_wait: bool) -> HookMessage:
        """Return the message about an event. Raises `ResultsPending`, if it `may_wait`."""
        context, job_id = self._context, JobId(bytes.fromhex(event.job))
        job = await context.reads.job(job_id)
        output = "" if job is None else await self._output_folder(job)
        if job is None:
            if may_wait and await context.reads.ask(lambda db: is_arriving(db, job_id)):
                raise ResultsPending
            name = await context.reads.ask(lambda db: name_in_journal(db, event))
            shown = EventJob(id=format_id(job_id), name=name)
        else:
            shown = self._job(job, output)
        message = HookMessage(
            id=event_id(event), event=event.event, time=rfc3339(event.position.at_ms),
            repeated=repeated, hook=self._name, job=shown,
            farm=context.url() if self._hook.command_id else context.public_url() or context.url(),
        )  # fmt: skip
        may_wait = may_wait and bool(output)
        if event.task:
            return await self._with_task(message, event, output, may_wait=may_wait)
        is_waited_for = event.event in (HookEvent.JOB_COMPLETED, HookEvent.TEST_FRAMES_READY)
        if (
            may_wait
            and is_waited_for
            and await context.reads.ask(lambda db: has_undelivered(db, job_id))
        ):
            raise ResultsPending
        return message

    async def _output_folder(self, job: Job) -> str:
        """Return the folder to which this node delivers a job's results, if the hook stays here."""
        checkout = job.spec.checkout
        if checkout is None or not self._hook.node or not checkout.folder_id:
            return ""
        folder = await asyncio.to_thread(self._context.output_folders().folder, checkout.folder_id)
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
        path = self._context.settings.variables.expand(local_path(path, output), platform=os_name())
        return path if path and not path.startswith("{") else None

    async def _with_task(
        self, message: HookMessage, event: Happening, output: str, *, may_wait: bool
    ) -> HookMessage:
        attempt = await self._context.reads.ask(lambda db: ended_attempt(db, event))
        task = format_task_id(TaskKey(JobId(bytes.fromhex(event.job)), event.task))
        if attempt is None:
            return structs.replace(message, task=EventTask(id=task, name="", worker="", message=""))
        has_failed = event.event is HookEvent.TASK_FAILED
        if attempt.is_undelivered and may_wait and not has_failed:
            raise ResultsPending
        is_here = bool(output) and not attempt.is_undelivered
        copied = (
            EventFile(
                name=path.rpartition("/")[2],
                path=str(Path(output, delivered_path(path, os_name()))) if is_here else None,
                url=f"{message.farm}/api/p2p/v1/tasks/{task}/outputs/{quote(path, safe='')}",
            )
            for path in attempt.results
            if not is_range_file(path)
        )  # fmt: skip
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
