"""Submits jobs: compiles them and stores their tasks page by page.

A job becomes visible once all its tasks are stored. A *page* is a group of encoded tasks. Pages
pass through as bytes, so the event loop's work depends on their number and not on that of the
tasks.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

import msgspec
from msgspec import Struct, structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError, InternalError, NotManager, Refused
from flamenco_p2p.common.notices import Notice, said, warnings
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.compiler.job_compiler import CompiledJob, JobCompiler
from flamenco_p2p.compiler.messages import CompileRequest
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.decisions import Applied
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.farm.jobs import NO_CHANGE, ConditionsChange, Job, JobSpec
from flamenco_p2p.farm.kept import Keep
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.jobs.kept_frames import Keeping
from flamenco_p2p.manager.queue.condition_changes import ConditionChanges
from flamenco_p2p.rules.files.transfer_mode import OUTPUT_PATH_SETTING
from flamenco_p2p.rules.jobs.blender_needs import has_drawing_card
from flamenco_p2p.rules.queue.waiting import combine
from flamenco_p2p.wire.jobs import parse_conditions_change


class Submission(Struct, frozen=True, kw_only=True):
    """A job as it is submitted, with the settings from before its job type's script has run."""

    job: JobId
    spec: JobSpec
    type_etag: str = ""
    conditions: ConditionsChange = NO_CHANGE
    keep: Keep | None = None


@dataclass(eq=False)
class JobSubmitter(ManagerPart):
    _compiler: JobCompiler
    _conditions: ConditionChanges
    _keeping: Keeping
    _being_submitted: dict[JobId, asyncio.Event] = field(default_factory=dict)
    # These are the output paths of the jobs that are being stored.
    _reserved: set[str] = field(default_factory=set)

    async def check(self, submission: Submission) -> None:
        """Compile a submission and discard the result. Raises what `submit` would."""
        request = compile_request(
            submission.job, submission.spec, clock.now_ms(), submission.type_etag
        )
        async with self._compiler.compile(request) as compiled:
            await self._checked_conditions(submission, compiled)
            async for _ in compiled.pages:
                # Compiled tasks are read only to raise an error for any that cannot be stored.
                pass

    async def submit(self, submission: Submission) -> Job:
        """Submit a job; when this returns, it is durable and its tasks can be given out.

        Submitting the same id again returns the existing job, also while it is still being stored.
        Raises `Refused` with the script's message, `Outdated` for an old etag.
        """
        async with self._one_at_a_time(submission.job):
            if (known := await self._reads.job(submission.job)) is not None:
                return known
            submission, created_ms = await self._with_kept_frames(submission), clock.now_ms()
            while not await self._store(submission, created_ms):
                # The output path was taken. Job types put the time into it, so the next second
                # gives another path.
                created_ms += 1000
            job = await self._reads.job(submission.job)
        if job is None:
            raise InternalError("The job was submitted, but it is gone.", remedy="Submit it again.")
        return job

    async def _with_kept_frames(self, submission: Submission) -> Submission:
        """Prepare a submission for keeping frames of an earlier version.

        If the frames cannot be kept, the job renders them and gets a warning that says why.
        """
        spec, keep = submission.spec, submission.keep
        try:
            spec = await self._keeping.prepare(spec, keep) if keep else spec
        except Refused as error:
            why = Notice(warnings.NOT_KEPT, {"why": str(error)}).worded()
            notices = (*(spec.notices or map(said, spec.warnings)), why)
            spec = structs.replace(spec, warnings=(*spec.warnings, str(why)), notices=notices)
        return structs.replace(submission, spec=spec, keep=keep if spec.keeps else None)

    @asynccontextmanager
    async def _one_at_a_time(self, job: JobId) -> AsyncIterator[None]:
        while (other := self._being_submitted.get(job)) is not None:
            await other.wait()
        ended = self._being_submitted[job] = asyncio.Event()
        try:
            yield
        finally:
            del self._being_submitted[job]
            ended.set()

    async def _store(self, submission: Submission, created_ms: int) -> bool:
        """Compile and store a job; return False if another job has the same output path."""
        job, submitted = submission.job, submission.spec
        if submitted.finish_again:
            submitted = await self._keeping.with_blender_of_passes(submitted)
        request = compile_request(job, submitted, created_ms, submission.type_etag)
        async with self._compiler.compile(request) as compiled:
            spec = self._with_drawing_card(self._with_shot(_final_spec(submitted, compiled)))
            conditions = await self._checked_conditions(submission, compiled)
            begin = jd.BeginJob(job=job, spec=spec, created_ms=created_ms)
            async with self._reserve(job, submitted.settings, spec.settings) as is_free:
                if not is_free:
                    return False
                await self._proposer.propose(begin)
            try:
                if conditions != NO_CHANGE:
                    await self._proposer.propose(jd.SetConditions(job=job, change=conditions))
                await self._store_tasks(job, compiled)
                if submission.keep:
                    await self._keeping.complete_tasks(job, submission.keep)
                await self._proposer.propose(
                    jd.CompleteJob(job=job, task_count=compiled.task_count)
                )
            except NotManager:
                raise  # The next manager gets the whole submission again, and starts over.
            except BaseException:
                # If this fails, housekeeping removes the incomplete job later.
                with suppress(FarmError):
                    await self._proposer.propose(jd.AbandonJob(job=job))
                raise
        return True

    def _with_drawing_card(self, spec: JobSpec) -> JobSpec:
        """Require a graphics card for an EEVEE job, if any suitable machine can draw on one."""
        is_needed = spec.device.eevee and has_drawing_card(spec, self._live_state.workers.values())
        return structs.replace(spec, device=structs.replace(spec.device, draws_on_card=is_needed))

    def _with_shot(self, spec: JobSpec) -> JobSpec:
        shot = self._live_state.versions.shot_for(spec)
        return spec if shot == spec.name else structs.replace(spec, shot=shot)

    @asynccontextmanager
    async def _reserve(self, job: JobId, submitted: bytes, final: bytes) -> AsyncIterator[bool]:
        """Reserve a job's output path during its submission; yield False if the path is taken.

        `submitted` and `final` are the job's settings before and after its script ran. A path
        without `{timestamp}` is the artist's own choice, and always counts as free.
        """
        path = _output_path(final)
        if "{timestamp}" not in _output_path(submitted):
            yield True
            return
        if path in self._reserved:
            yield False
            return
        self._reserved.add(path)
        try:
            known = await self._reads.newest_settings()
            yield not any(_output_path(known[other]) == path for other in known.keys() - {job})
        finally:
            self._reserved.remove(path)

    async def _checked_conditions(
        self, submission: Submission, compiled: CompiledJob
    ) -> ConditionsChange:
        conditions = combine(submission.conditions, parse_conditions_change(compiled.conditions))
        await self._conditions.check(submission.job, conditions)
        return conditions

    async def _store_tasks(self, job: JobId, compiled: CompiledJob) -> None:
        with single_error():
            async with asyncio.TaskGroup() as group:
                writing: asyncio.Task[Applied] | None = None
                number = 0
                async for part in compiled.pages:
                    if writing is not None:
                        # Waiting until the previous page of tasks is stored keeps the compiler from
                        # running further ahead.
                        await writing
                    number += 1
                    page = jd.AddTasks(job=job, slice=number, payload=part)
                    writing = group.create_task(self._proposer.propose(page))


def compile_request(
    job: JobId, spec: JobSpec, created_ms: int, type_etag: str = ""
) -> CompileRequest:
    return CompileRequest(
        job_id=format_id(job), name=spec.name, type=spec.type, priority=spec.priority,
        type_etag=type_etag, settings=spec.settings, metadata=spec.metadata,
        created=clock.utc_datetime(created_ms), time_zone=spec.time_zone,
        shaman_checkout_id=spec.shaman_checkout_id,
        worker_tag="" if spec.worker_tag is None else format_id(spec.worker_tag),
    )  # fmt: skip


def _final_spec(spec: JobSpec, compiled: CompiledJob) -> JobSpec:
    # Job types add 1 to the priority for test frames. That is undone here, since the queue does the
    # same by itself and people should see the priority that they chose.
    has_test = "test_first" in msgspec.json.decode(compiled.settings)
    is_for_test = has_test and compiled.priority == spec.priority + 1
    return structs.replace(
        spec,
        name=normalize_name(compiled.name) or spec.name,
        priority=spec.priority if is_for_test else compiled.priority,
        settings=compiled.settings,
        metadata=compiled.metadata,
    )


def _output_path(settings: bytes) -> str:
    """Return a job's output path in lower case, since many disks ignore the case of names."""
    path = msgspec.json.decode(settings, type=dict[str, object]).get(OUTPUT_PATH_SETTING)
    return path.casefold() if isinstance(path, str) else ""
