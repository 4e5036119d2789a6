"""Handlers for jobs: job types, submission, lists, control, deletion and previews."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from typing import Final

import msgspec
from aiohttp import web
from msgspec import UNSET, Raw

from flamenco_p2p.api.operations.query_parameters import parse_number, read_job_query
from flamenco_p2p.api.request_context import (
    FARM,
    Farm,
    context_of,
    job_in_path,
    json_response,
    read_json,
    read_record,
    request_id,
    suppress_if_resent,
)
from flamenco_p2p.api.streaming import stream_json_list
from flamenco_p2p.compiler.job_compiler import UnknownJobType
from flamenco_p2p.farm.errors import Refused, Unknown
from flamenco_p2p.farm.ids import JobId, TagId, WorkerId, format_task_id, parse_id
from flamenco_p2p.farm.jobs import Job, JobSpec
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.manager.jobs.control import NoSuchTag
from flamenco_p2p.manager.jobs.submission import Submission
from flamenco_p2p.rules.frames.overrides import check_overrides
from flamenco_p2p.rules.jobs.status import initial_state
from flamenco_p2p.wire.farm_info import AvailableJobTypes
from flamenco_p2p.wire.files.artifacts import JobLastRenderedImageInfo, render_last_rendered
from flamenco_p2p.wire.files.transferred_files import parse_checkout
from flamenco_p2p.wire.jobs import jobs as wire
from flamenco_p2p.wire.jobs.jobs import (
    JobOutlook,
    parse_conditions_change,
    read_conditions,
    render_outlook,
)
from flamenco_p2p.wire.json import encode

PAGE_SIZE = 100


async def get_job_types(request: web.Request) -> AvailableJobTypes:
    """GET /api/v3/jobs/types"""
    types = await request.app[FARM].compiler.job_types()
    return AvailableJobTypes(job_types=[Raw(job_type.raw) for job_type in types])


async def get_job_type(request: web.Request) -> Raw:
    """GET /api/v3/jobs/type/{typeName}"""
    return Raw((await request.app[FARM].compiler.job_type(request.match_info["typeName"])).raw)


async def submit_job(request: web.Request) -> wire.Job:
    """POST /api/v3/jobs"""
    farm = request.app[FARM]
    submission = await _read_submission(request)
    try:
        job = await farm.manager.job_submission.submit(submission)
    except UnknownJobType as error:
        raise Refused(error.problem, remedy=error.remedy) from None
    return _render_job(farm, job)


async def submit_job_check(request: web.Request) -> None:
    """POST /api/v3/jobs/check"""
    farm = request.app[FARM]
    try:
        await farm.manager.job_submission.check(await _read_submission(request))
    except UnknownJobType as error:
        raise Refused(error.problem, remedy=error.remedy) from None


async def _read_submission(request: web.Request) -> Submission:
    farm = request.app[FARM]
    submitted = wire.parse_submitted_job(await read_json(request))
    tag = _submitted_tag(farm, submitted.worker_tag)
    platform = submitted.submitter_platform
    if platform == "manager":
        platform = farm.platform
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
    )
    return Submission(
        job=_job_id(request), spec=spec, type_etag=submitted.type_etag,
        conditions=read_conditions(submitted.conditions),
    )  # fmt: skip


async def _inferred_checkout(request: web.Request, settings: Mapping[str, object]) -> str:
    """Return the checkout of a job from Flamenco's add-on, which does not always name it.

    Other clients may use one folder for many jobs, so theirs is not inferred.
    """
    blendfile = settings.get("blendfile")
    if isinstance(blendfile, str) and "Blender add-on" in request.headers.get("User-Agent", ""):
        return await request.app[FARM].manager.shaman.checkout_of(blendfile)
    return ""


def _job_id(request: web.Request) -> JobId:
    """Return the id of the new job; a retried request gets the same id."""
    return JobId(request_id(request)[:13] + b"\0\0\0")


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


async def fetch_jobs(request: web.Request) -> web.StreamResponse:
    """GET /api/v3/jobs"""
    farm = request.app[FARM]
    query = read_job_query(request.query)
    if query is None:
        return await stream_json_list(request, "jobs", _all_jobs(farm))
    ids, total = await farm.manager.job_reports.lists.job_ids(query)
    return await stream_json_list(request, "jobs", _selected_jobs(farm, ids), total)


async def _selected_jobs(farm: Farm, ids: Sequence[JobId]) -> AsyncIterator[bytes]:
    for start in range(0, len(ids), PAGE_SIZE):
        jobs = await farm.manager.job_reports.lists.jobs(ids[start : start + PAGE_SIZE])
        for job in _render_jobs(farm, jobs):
            yield encode(job)


async def _all_jobs(farm: Farm) -> AsyncIterator[bytes]:
    last: JobId | None = None
    while page := await farm.reads.jobs(last, PAGE_SIZE):
        for job in _render_jobs(farm, page):
            yield encode(job)
        last = page[-1].id


def _render_job(farm: Farm, job: Job) -> wire.Job:
    return next(_render_jobs(farm, [job]))


def _render_jobs(farm: Farm, jobs: Iterable[Job]) -> Iterator[wire.Job]:
    return (wire.render_job(*shown) for shown in farm.manager.live_state.with_summaries(jobs))


async def fetch_job(request: web.Request) -> wire.Job:
    """GET /api/v3/jobs/{job_id}"""
    farm = request.app[FARM]
    return _render_job(farm, await farm.manager.job_control.job(job_in_path(request)))


async def delete_job_mass(request: web.Request) -> None:
    """DELETE /api/v3/jobs/mass-delete"""
    selection = await read_record(request, wire.JobMassDeletionSelection, "selection")
    await request.app[FARM].manager.job_control.delete_many(
        selection.last_updated_ms,
        request_id(request),
        include_active=selection.include_active,
        is_retry=context_of(request).resent,
    )


async def preview_deletion(request: web.Request) -> wire.JobDeletionInfo:
    """GET /api/v3/jobs/{job_id}/what-would-delete-do"""
    farm = request.app[FARM]
    job = await farm.manager.job_control.job(job_in_path(request))
    deletes_checkout = farm.manager.settings.now.shaman_enabled and bool(
        job.spec.shaman_checkout_id
    )
    undelivered = await farm.manager.files.awaited_results(job.id)
    return wire.JobDeletionInfo(shaman_checkout=deletes_checkout, undelivered=undelivered)


async def delete_job(request: web.Request) -> None:
    """DELETE /api/v3/jobs/{job_id}"""
    with suppress_if_resent(request, Unknown):
        await request.app[FARM].manager.job_control.delete(
            job_in_path(request), request_id(request),
            lose_results=request.query.get("lose_results") == "true",
        )  # fmt: skip


async def soft_delete_job(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/bin"""
    job_control = request.app[FARM].manager.job_control
    await job_control.set_deleted(job_in_path(request), request_id(request), deleted=True)


async def restore_job(request: web.Request) -> None:
    """DELETE /api/p2p/v1/jobs/{job_id}/bin"""
    job_control = request.app[FARM].manager.job_control
    await job_control.set_deleted(job_in_path(request), request_id(request), deleted=False)


async def set_job_status(request: web.Request) -> None:
    """POST /api/v3/jobs/{job_id}/setstatus"""
    change = await read_record(request, wire.JobStatusChange, "status change")
    await request.app[FARM].manager.job_control.set_job_status(
        job_in_path(request), change.status, change.reason, request_id(request)
    )


async def set_job_priority(request: web.Request) -> None:
    """POST /api/v3/jobs/{job_id}/setpriority"""
    change = await read_record(request, wire.JobPriorityChange, "priority change")
    await request.app[FARM].manager.job_control.set_priority(
        job_in_path(request), change.priority, request_id(request)
    )


async def set_job_tag(request: web.Request) -> None:
    """POST /api/v3/jobs/{job_id}/settag"""
    change = wire.parse_job_tag_change(await read_json(request))
    raw = parse_id(change.id)
    if change.id and raw is None:
        raise NoSuchTag
    await request.app[FARM].manager.job_control.set_tag(
        job_in_path(request), None if raw is None else TagId(raw), change.name, request_id(request)
    )


async def allow_cpu(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/allow-cpu"""
    await request.app[FARM].manager.job_control.allow_cpu(job_in_path(request), request_id(request))


async def repair_job(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/repair"""
    kind = (await read_record(request, wire.JobRepair, "repair")).kind
    await request.app[FARM].manager.repairs.carry_out(
        job_in_path(request), kind, request_id(request)
    )


async def dismiss_failure(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/dismiss"""
    await request.app[FARM].manager.repairs.dismiss(job_in_path(request), request_id(request))


async def set_overrides(request: web.Request) -> None:
    """PUT /api/p2p/v1/jobs/{job_id}/overrides"""
    change = await read_record(request, wire.JobOverrides, "overrides")
    overrides = check_overrides(change.overrides)
    await request.app[FARM].manager.job_control.set_overrides(
        job_in_path(request), overrides, request_id(request)
    )


async def fetch_job_blocklist(request: web.Request) -> web.Response:
    """GET /api/v3/jobs/{job_id}/blocklist"""
    reads = request.app[FARM].reads
    blocks = await reads.blocked_workers(job_in_path(request))
    names = {worker.id: worker.name for worker in await reads.workers()} if blocks else {}
    return json_response(wire.render_blocklist(blocks, names))


async def remove_job_blocklist(request: web.Request) -> None:
    """DELETE /api/v3/jobs/{job_id}/blocklist"""
    entries = wire.parse_blocklist(await read_json(request))
    await request.app[FARM].manager.job_control.clear_blocks(
        job_in_path(request),
        {
            (WorkerId(worker), entry.task_type)
            for entry in entries
            if (worker := parse_id(entry.worker_id)) is not None  # else no worker has this id
        },
        request_id(request),
    )


async def fetch_job_last_rendered(request: web.Request) -> JobLastRenderedImageInfo | None:
    """GET /api/v3/jobs/{job_id}/last-rendered"""
    return await _last_rendered(request.app[FARM], job_in_path(request))


async def fetch_global_last_rendered(request: web.Request) -> JobLastRenderedImageInfo | None:
    """GET /api/v3/jobs/last-rendered"""
    farm = request.app[FARM]
    job = farm.previews.last_job
    if job is None or await farm.reads.job(job) is None:  # it may have been deleted since
        return None
    return await _last_rendered(farm, job)


async def _last_rendered(farm: Farm, job: JobId) -> JobLastRenderedImageInfo | None:
    await farm.artifact_replication.fetch_previews(job)
    return render_last_rendered(job) if await farm.previews.has(job) else None


async def rerender_frames(request: web.Request) -> wire.FramesAskedFor:
    """POST /api/p2p/v1/jobs/{job_id}/frames"""
    body = await read_record(request, wire.FramesWanted, "request for frames")
    requeued, added = await request.app[FARM].manager.rerendering.render_frames(
        job_in_path(request), body.frames, request_id(request)
    )
    return wire.FramesAskedFor(
        requeued=[*map(format_task_id, requeued)], added=[*map(format_task_id, added)]
    )


# --- Handlers for a job's place in the queue: its conditions, and what another priority would do.

MAX_PRIORITY: Final = 100


async def set_conditions(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/conditions"""
    change = parse_conditions_change(await read_json(request))
    changes = request.app[FARM].manager.condition_changes
    await changes.change(job_in_path(request), change, request_id(request))


async def continue_anyway(request: web.Request) -> None:
    """POST /api/p2p/v1/jobs/{job_id}/continue"""
    changes = request.app[FARM].manager.condition_changes
    await changes.continue_anyway(job_in_path(request), request_id(request))


async def fetch_priority_outlook(request: web.Request) -> JobOutlook:
    """GET /api/p2p/v1/jobs/{job_id}/outlook?priority=…"""
    manager = request.app[FARM].manager
    job = await manager.job_control.job(job_in_path(request))
    priority = job.priority
    if "priority" in request.query:
        if (wanted := parse_number(request.query["priority"])) is None or wanted > MAX_PRIORITY:
            raise Refused(f"The `priority` must be a number from 0 to {MAX_PRIORITY}.")
        priority = wanted
    return render_outlook(await manager.forecast.with_priority(job, priority))
