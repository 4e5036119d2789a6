"""Renders frames of a submitted job again, or adds frames to it.

The job type's script runs once for the requested frames and once for some other frame.
`rules/jobs/rerendering` compares the two results to find the tasks of the requested frames. The
script gets the settings that it left at the submission, with other frames. Changes that it makes to
them now are dropped, because a job's settings are fixed.
"""

import asyncio
import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import msgspec
from msgspec import structs

from flamenco_p2p.common.errors import Conflict, Refused, TooLarge
from flamenco_p2p.compiler.job_compiler import JobCompiler, UnknownJobType
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import JobId, RequestId, TaskKey
from flamenco_p2p.farm.job_decisions import ExtendJob
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.farm.tasks import PackedTask, unpack_tasks
from flamenco_p2p.manager.context import ManagerPart, find_job
from flamenco_p2p.manager.jobs.control import resume_for_test
from flamenco_p2p.manager.jobs.submission import compile_request
from flamenco_p2p.manager.request_ids import derive_request_id
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames, parse_frames
from flamenco_p2p.rules.jobs import rerendering as rules
from flamenco_p2p.rules.jobs.approval import is_in_review

FRAMES: Final = "frames"
MAX_TASKS: Final = 10_000
MAX_ATTEMPTS: Final = 3


class RerenderResult(NamedTuple):
    """The tasks that were requeued for the requested frames, and those that were added."""

    requeued: tuple[TaskKey, ...]
    added: tuple[TaskKey, ...]


@dataclass(eq=False)
class Rerendering(ManagerPart):
    _compiler: JobCompiler
    _lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def render_frames(self, job_id: JobId, frames: str, request: RequestId) -> RerenderResult:
        """Render some frames of a job again or add them, and redo what is made from them.

        Raises `Unknown`, `Refused` if the frames or the job type do not allow it, and `Conflict` if
        the job is canceled or being deleted.
        """
        async with self._lock:  # Without the lock, two requests for a new frame would both add it.
            job = await find_job(self._reads, job_id)
            _require_extendable(job)
            wanted = parse_frames(frames)
            settings = await self._job_settings(job)
            text = format_frames(wanted)
            tasks = await self._compile(job, settings | {FRAMES: text})
            other_tasks = await self._compile(job, settings | {FRAMES: str(wanted[-1] + 1)})
            existing = await self._lists.tasks_by_name(job_id, {task.name for task in tasks})
            digest = hashlib.sha256(request).digest()
            first = rules.first_task_number(digest, tasks, await self._lists.added_tasks(job_id))
            plan = rules.plan_rerender(tasks, {task.name for task in other_tasks}, existing, first)
            # The job is read again, as its test frames may have been approved meanwhile.
            job = await find_job(self._reads, job_id)
            tests: set[int] = set()
            cause = Cause.RESUMED
            if is_in_review(job):
                tests = await self._test_tasks(job_id, set(wanted), plan.requeued)
                activity = "" if tests else job.activity
                cause = Cause.TEST_REPEATED if tests else job.cause
            elif len(wanted) == 1:
                activity = f"Frame {text} was requested"
            else:
                activity = f"Frames {text} were requested"
            for number, page in enumerate(plan.pages):
                requeued = () if number else tuple(sorted({*plan.requeued, *tests}))
                part_request = derive_request_id(request, number.to_bytes(4, "big"))
                extension = ExtendJob(
                    job=job_id, payload=msgspec.msgpack.encode(page), again=requeued, epoch=0,
                    activity=activity, cause=cause,
                )  # fmt: skip
                await self._extend(extension, part_request)
            if tests:
                await resume_for_test(self._proposer, job_id, request)
            return RerenderResult(
                requeued=tuple(TaskKey(job_id, no) for no in plan.requeued),
                added=tuple(TaskKey(job_id, no) for no in plan.added),
            )

    async def _test_tasks(
        self, job_id: JobId, frames: set[int], requeued: Sequence[int]
    ) -> set[int]:
        """Return the test tasks that render any of these frames, and the task that awaits review.

        The tasks are found by their frames, too. `requeued` lacks the small test frames, because
        the job type's script creates those only at the submission.
        """
        numbers: set[int] = set()
        for task in await self._reads.reviewed_tasks(job_id):
            if task.no in requeued or frames.intersection(listed_frames(task.frames)):
                numbers |= {task.no, task.pause}
        return numbers

    async def _job_settings(self, job: Job) -> dict[str, Any]:
        try:
            raw = (await self._compiler.job_type(job.spec.type)).raw
        except UnknownJobType as error:
            raise Refused(error.problem, remedy=error.remedy) from None
        known_settings = msgspec.json.decode(raw)["settings"]
        if FRAMES not in {setting["key"] for setting in known_settings}:
            raise Refused(
                f"Jobs of the type “{job.spec.type}” have no setting “{FRAMES}”.",
                remedy="Requeue single tasks of the job instead.",
            )
        settings: dict[str, Any] = msgspec.json.decode(job.spec.settings)
        return settings

    async def _compile(self, job: Job, settings: dict[str, Any]) -> list[rules.CompiledTask]:
        spec = structs.replace(job.spec, settings=msgspec.json.encode(settings))
        request = compile_request(job.id, spec, job.created_ms)
        async with self._compiler.compile(request) as compiled:
            if compiled.task_count > MAX_TASKS:
                raise TooLarge(
                    f"These frames need {compiled.task_count:,} tasks, more than {MAX_TASKS:,}.",
                    remedy="Request them in several parts.",
                )
            pages = [each async for each in compiled.pages]
        return await asyncio.to_thread(decode_tasks, pages)

    async def _extend(self, extension: ExtendJob, request: RequestId) -> None:
        """Propose adding or requeuing a job's tasks; retry if another requeue has come first."""
        for _ in range(MAX_ATTEMPTS):
            job = await find_job(self._reads, extension.job)
            _require_extendable(job)
            extension = structs.replace(extension, epoch=job.epoch + 1)
            try:
                await self._proposer.propose(extension, request=request)
            except Conflict:
                # Another request or a task's failure has raised the job's epoch meanwhile. The next
                # try needs a new request id, as the refusal is stored under the old one. The id is
                # derived, so that a repeated request gets the same id.
                request = derive_request_id(request)
            else:
                return
        raise Conflict("The job keeps changing.", remedy="Try again in a moment.")


def _require_extendable(job: Job) -> None:
    if job.delete_requested_ms is not None:
        raise Conflict("The job is being deleted.", remedy="Submit it again with these frames.")
    if job.status is JobStatus.CANCELED:
        raise Conflict(
            "The job is canceled, so its frames would not be rendered.",
            remedy="Requeue the job first: finished frames are kept.",
        )


def decode_tasks(pages: Sequence[bytes]) -> list[rules.CompiledTask]:
    """Decode the pages of a compiled job into tasks with their dependencies. This blocks."""
    tasks: list[PackedTask] = []
    predecessors: dict[int, list[int]] = {}
    for payload in pages:
        new_tasks, dependencies = unpack_tasks(payload)
        tasks += new_tasks
        for no, ranges in dependencies:
            numbers = predecessors.setdefault(no, [])
            for first, last in ranges:
                numbers.extend(range(first, last + 1))
    return [
        rules.CompiledTask(**structs.asdict(task), depends_on=tuple(predecessors.get(task.no, ())))
        for task in tasks
    ]
