"""Handlers for jobs: job types, submission, lists, control and deletion."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from itertools import batched
from typing import Final

import msgspec
from aiohttp import web
from msgspec import UNSET, Raw

from flamenco_p2p import clock
from flamenco_p2p.api import request_context
from flamenco_p2p.api.queries import parse_number, read_job_query
from flamenco_p2p.api.request_context import FARM, Farm, read_json, request_id
from flamenco_p2p.api.streaming import stream_json_list
from flamenco_p2p.common.errors import Refused, Unknown
from flamenco_p2p.compiler.job_compiler import UnknownJobType
from flamenco_p2p.compiler.messages import CompileRequest, JobType
from flamenco_p2p.config import os_name
from flamenco_p2p.farm import ids
from flamenco_p2p.farm.ids import (
    JobId,
    RequestId,
    TagId,
    format_id,
    format_task_id,
    job_id_for,
    parse_id,
)
from flamenco_p2p.farm.job_views import JobView
from flamenco_p2p.farm.jobs import FinishAgain, Job, JobEdit, JobSpec
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.manager.jobs.control import NoSuchTag
from flamenco_p2p.manager.jobs.rerendering import decode_tasks
from flamenco_p2p.manager.jobs.submission import Submission
from flamenco_p2p.manager.state_sync import sets_of
from flamenco_p2p.rules.frames import holds
from flamenco_p2p.rules.frames.overrides import check_overrides
from flamenco_p2p.rules.jobs.job_views import MAX_PRIORITY
from flamenco_p2p.rules.jobs.status import initial_state
from flamenco_p2p.wire import job_types
from flamenco_p2p.wire import jobs as wire
from flamenco_p2p.wire.files.transferred_files import parse_checkout
from flamenco_p2p.wire.json import decode, encode

PAGE_SIZE = 100

MAX_SHOWN_TASKS: Final = 100


async def get_job_types(farm: Farm) -> job_types.AvailableJobTypes:
    types = await farm.compiler.job_types()
    return job_types.AvailableJobTypes(job_types=[Raw(job_type.raw) for job_type in types])


async def get_job_type(request: web.Request, farm: Farm) -> Raw:
    return Raw((await farm.compiler.job_type(request.match_info["typeName"])).raw)


async def submit_job(request: web.Request, farm: Farm) -> wire.Job:
    submission = await _read_submission(request)
    if keep := submission.keep:
        for earlier in filter(
            None, map(parse_id, keep.origins_of(one.frame for one in keep.files))
        ):
            await farm.artifact_replication.fetch_thumbnails(JobId(earlier))
    try:
        job = await farm.manager.job_submission.submit(submission)
    except UnknownJobType as error:
        raise Refused(error.problem, remedy=error.remedy) from None
    return farm.manager.state_sync.listed([job])[0]


async def submit_job_check(request: web.Request, farm: Farm) -> None:
    try:
        await farm.manager.job_submission.check(await _read_submission(request))
    except UnknownJobType as error:
        raise Refused(error.problem, remedy=error.remedy) from None


async def _read_submission(request: web.Request) -> Submission:
    farm = request.app[FARM]
    submitted = wire.parse_submitted_job(await read_json(request))
    stored = encode(msgspec.structs.replace(submitted, keep=UNSET)) if request.query else b""
    # Only the list of frames to keep from earlier jobs may exceed the size limit.
    if len(stored) > request_context.MAX_JSON_BYTES:
        raise request_context.too_large(request_context.MAX_JSON_BYTES)
    tag = _submitted_tag(farm, submitted.worker_tag)
    platform = submitted.submitter_platform
    if platform == "manager":
        platform = os_name()
    settings = msgspec.json.decode(submitted.settings_text, type=dict[str, object])
    variables = farm.manager.settings.variables
    portable_settings = {
        key: variables.replace_folder(value, platform=platform) if isinstance(value, str) else value
        for key, value in settings.items()
    }
    spec = JobSpec(
        name=submitted.name,
        type=submitted.type,
        priority=submitted.wanted_priority,
        settings=msgspec.json.encode(portable_settings),
        metadata={
            key: variables.replace_folder(value, platform=platform)
            for key, value in submitted.metadata.items()
        },
        submitter_platform=platform,
        submitter=submitted.submitter,
        owner=submitted.owner,
        comment=submitted.comment,
        worker_tag=tag,
        time_zone=submitted.time_zone,
        shaman_checkout_id=(
            submitted.storage.shaman_checkout_id
            or await _inferred_checkout(request, portable_settings)
        ),
        blender=submitted.blender_need,
        device=submitted.device,
        checkout=(
            None if submitted.storage.files is UNSET else parse_checkout(submitted.storage.files)
        ),
        desired=(
            DesiredState.ACTIVE
            if submitted.initial_status is UNSET
            else initial_state(submitted.initial_status)
        ),
        overrides=check_overrides(submitted.overrides),
        warnings=submitted.warnings,
        notices=submitted.notices or UNSET,
        in_set=submitted.set,
        holds=(submitted.holds and submitted.type in holds.JOB_TYPES) or UNSET,
        shared_files=submitted.shared_files or UNSET,
        check_plan=submitted.check_plan,
    )
    if submitted.finish_again:
        plan = FinishAgain(sources=submitted.finish_again, overrides=spec.overrides)
        spec = msgspec.structs.replace(spec, finish_again=plan)
    job = job_id_for(request_id(request))
    return Submission(
        job=job, spec=spec, type_etag=submitted.type_etag,
        conditions=wire.read_conditions(submitted.conditions), keep=submitted.keep or None,
    )  # fmt: skip


async def _inferred_checkout(request: web.Request, settings: Mapping[str, object]) -> str:
    """Return the Shaman checkout of a job from Flamenco's add-on, which does not always name it.

    Jobs of other clients get "", because these clients may use one folder for many jobs.
    """
    blendfile = settings.get("blendfile")
    if isinstance(blendfile, str) and "Blender add-on" in request.headers.get("User-Agent", ""):
        return await request.app[FARM].manager.shaman.checkout_of(blendfile)
    return ""


def _submitted_tag(farm: Farm, text: str) -> TagId | None:
    if not text:
        return None
    raw = parse_id(text)
    if raw is None or raw not in farm.manager.live_state.tags:
        raise Refused(
            "There is no worker tag with this id.",
            remedy="Refresh the list of tags, or submit the job without one.",
        )
    return TagId(raw)


async def fetch_jobs(request: web.Request, farm: Farm) -> web.StreamResponse:
    query, lists = read_job_query(request.query), farm.manager.job_reports.lists
    titled = farm.manager.live_state.versions.titled(query.search) if query else ()
    job_ids, total = (None, None) if query is None else await lists.job_ids(query, titled)
    return await stream_json_list(request, "jobs", _listed(farm, job_ids), total)


async def _listed(farm: Farm, job_ids: Sequence[JobId] | None) -> AsyncIterator[bytes]:
    sync, sets = farm.manager.state_sync, dict[str, JobView]()
    async for page in _pages(farm, job_ids):
        sets |= await sync.set_views(sets_of(page) - sets.keys())
        for job in sync.listed(page):
            view = sets.get(job.set.id) if job.set else None
            yield encode(msgspec.structs.replace(job, set_view=view) if view else job)


async def _pages(farm: Farm, job_ids: Sequence[JobId] | None) -> AsyncIterator[Sequence[Job]]:
    if job_ids is None:
        last: JobId | None = None
        while page := await farm.reads.jobs(last, PAGE_SIZE):
            yield page
            last = page[-1].id
    else:
        for some in batched(job_ids, PAGE_SIZE):
            yield await farm.manager.job_reports.lists.jobs(some)


async def fetch_job(farm: Farm, job_id: JobId) -> wire.Job:
    return farm.manager.state_sync.listed([await farm.manager.job_control.job(job_id)])[0]


async def delete_job_mass(
    request: web.Request, farm: Farm, body: wire.JobMassDeletionSelection
) -> None:
    await farm.manager.job_control.delete_many(
        body.last_updated_ms,
        request_id(request),
        include_active=body.include_active,
        is_retry=request_context.context_of(request).resent,
    )


async def preview_deletion(farm: Farm, job_id: JobId) -> wire.JobDeletionInfo:
    job = await farm.manager.job_control.job(job_id)
    shaman_enabled = farm.manager.settings.now.shaman_enabled
    deletes_checkout = shaman_enabled and bool(job.spec.shaman_checkout_id)
    undelivered = await farm.manager.files.awaited_results(job.id)
    return wire.JobDeletionInfo(shaman_checkout=deletes_checkout, undelivered=undelivered)


async def delete_job(request: web.Request, farm: Farm, job_id: JobId) -> None:
    with request_context.suppress_if_resent(request, Unknown):
        lose_results = request.query.get("lose_results") == "true"
        await farm.manager.job_control.delete(
            job_id, request_id(request), lose_results=lose_results
        )


async def soft_delete_job(farm: Farm, job_id: JobId, key: RequestId) -> None:
    await farm.manager.job_control.set_deleted(job_id, key, deleted=True)


async def restore_job(farm: Farm, job_id: JobId, key: RequestId) -> None:
    await farm.manager.job_control.set_deleted(job_id, key, deleted=False)


async def set_job_status(
    farm: Farm, job_id: JobId, body: wire.JobStatusChange, key: RequestId
) -> None:
    await farm.manager.job_control.set_job_status(job_id, body.status, body.reason, key)


async def set_status_of_set(
    farm: Farm, set_id: str, body: wire.JobStatusChange, key: RequestId
) -> None:
    await farm.manager.job_control.set_status_of_set(set_id, body.status, body.reason, key)


async def set_job_priority(
    farm: Farm, job_id: JobId, body: wire.JobPriorityChange, key: RequestId
) -> None:
    await farm.manager.job_control.edit(job_id, JobEdit(priority=body.priority), key)


async def edit_job(farm: Farm, job_id: JobId, body: JobEdit, key: RequestId) -> None:
    await farm.manager.job_control.edit(job_id, body, key)


async def set_job_tag(request: web.Request, farm: Farm, job_id: JobId) -> None:
    change = wire.parse_job_tag_change(await read_json(request))
    raw = parse_id(change.id)
    if change.id and raw is None:
        raise NoSuchTag
    await farm.manager.job_control.set_tag(
        job_id, None if raw is None else TagId(raw), change.name, request_id(request)
    )


async def allow_cpu(farm: Farm, job_id: JobId, key: RequestId) -> None:
    await farm.manager.job_control.allow_cpu(job_id, key)


async def repair_job(farm: Farm, job_id: JobId, body: wire.JobRepair, key: RequestId) -> None:
    await farm.manager.repairs.carry_out(job_id, body.kind, key)


async def accept_samples(
    farm: Farm, job_id: JobId, body: wire.AcceptedSamples, key: RequestId
) -> None:
    await farm.manager.deadlines.accept(job_id, body.samples, key)


async def dismiss_failure(farm: Farm, job_id: JobId, key: RequestId) -> None:
    await farm.manager.repairs.dismiss(job_id, key)


async def set_overrides(farm: Farm, job_id: JobId, body: wire.JobOverrides, key: RequestId) -> None:
    await farm.manager.job_control.set_overrides(job_id, check_overrides(body.overrides), key)


async def fetch_job_blocklist(farm: Farm, job_id: JobId) -> list[wire.JobBlocklistEntry]:
    blocks = await farm.reads.blocked_workers(job_id)
    names = {worker.id: worker.name for worker in await farm.reads.workers()} if blocks else {}
    return wire.render_blocklist(blocks, names)


async def remove_job_blocklist(request: web.Request, farm: Farm, job_id: JobId) -> None:
    entries = wire.parse_blocklist(await read_json(request))
    await farm.manager.job_control.clear_blocks(
        job_id,
        {
            (ids.WorkerId(worker), entry.task_type)
            for entry in entries
            if (worker := parse_id(entry.worker_id)) is not None  # An invalid id matches no worker.
        },
        request_id(request),
    )


async def rerender_frames(
    farm: Farm, job_id: JobId, body: wire.FramesWanted, key: RequestId
) -> wire.FramesAskedFor:
    requeued, added = await farm.manager.rerendering.render_frames(job_id, body.frames, key)
    return wire.FramesAskedFor(
        requeued=[*map(format_task_id, requeued)], added=[*map(format_task_id, added)]
    )


async def make_final_video(farm: Farm, job_id: JobId, key: RequestId) -> wire.FinalVideoTask:
    task = await farm.manager.final_videos.make(job_id, key)
    return wire.FinalVideoTask(task_id=format_task_id(task))


async def set_conditions(
    farm: Farm, job_id: JobId, body: wire.JobConditions, key: RequestId
) -> None:
    await farm.manager.condition_changes.change(job_id, wire.read_conditions(body), key)


async def continue_anyway(farm: Farm, job_id: JobId, key: RequestId) -> None:
    await farm.manager.condition_changes.continue_anyway(job_id, key)


async def fetch_priority_outlook(
    request: web.Request, farm: Farm, job_id: JobId
) -> wire.JobOutlook:
    manager = farm.manager
    job = await manager.job_control.job(job_id)
    priority = job.priority
    if "priority" in request.query:
        if (wanted := parse_number(request.query["priority"])) is None or wanted > MAX_PRIORITY:
            raise Refused(f"The `priority` must be a number from 0 to {MAX_PRIORITY}.")
        priority = wanted
    return wire.render_outlook(await manager.forecast.with_priority(job, priority))


async def fetch_job_type_states(farm: Farm) -> job_types.JobTypeStates:
    types = await farm.compiler.all_job_types()
    return job_types.JobTypeStates(
        job_types=[
            job_types.JobTypeState(
                name=name,
                label=job_type.label,
                description=job_type.description,
                digest=job_type.digest,
            )
            if isinstance(job_type, JobType)
            else job_types.JobTypeState(name=name, problem=job_type.problem)
            for name, job_type in types.items()
        ]
    )


async def try_job_type(
    request: web.Request, farm: Farm, body: job_types.TrialWanted
) -> job_types.Trial:
    settings = bytes(body.settings)
    decode(settings, dict[str, Raw], "trial's settings")
    compile_request = CompileRequest(
        job_id=format_id(clock.fresh_job_id()), name="a trial", type=request.match_info["typeName"],
        priority=50, type_etag="", settings=settings, metadata={},
        created=clock.utc_datetime(clock.now_ms()),
        time_zone="", shaman_checkout_id="", worker_tag="",
    )  # fmt: skip
    async with farm.compiler.compile(compile_request) as job:
        first = [part async for part in job.pages][:1]
        tasks = (await asyncio.to_thread(decode_tasks, first))[:MAX_SHOWN_TASKS]
        return job_types.Trial(
            total=job.task_count,
            warnings=job.warnings,
            tasks=[
                job_types.TriedTask(
                    no=task.no, name=task.name, type=task.type, commands=Raw(task.commands),
                    after=list(task.depends_on)[:MAX_SHOWN_TASKS],
                )
                for task in tasks
            ],
        )  # fmt: skip
