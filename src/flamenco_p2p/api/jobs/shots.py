"""Handlers that submit saved files of this machine, and compare jobs with them.

They read the artist's disk, so they are never forwarded. A caller needs the node's token to name
files. The page has no token, so it can only repeat a submission of this machine's user.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

import msgspec
from aiohttp import web
from msgspec import structs

from flamenco_p2p import clock, routes
from flamenco_p2p.api import access
from flamenco_p2p.api.request_context import Farm, requested_wait_s
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Conflict, FarmError, NotAllowed, Refused, Unknown
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE
from flamenco_p2p.common.notices.folders import VIDEO_IS_MISSING
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.ids import JobId, RequestId, format_id, parse_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.errors import wanted_files
from flamenco_p2p.rules.files.folder_contents import named_frames
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.store.reads.lists import Lists
from flamenco_p2p.submit import changed_frames
from flamenco_p2p.submit.added_files import add_globs
from flamenco_p2p.submit.job_sources import FOLDER, JobSource, JobSources
from flamenco_p2p.submit.out_of_date import MISSING, REPLACED, Comparison
from flamenco_p2p.submit.shot_submissions import ShotsOrder
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.wire import shots as wire
from flamenco_p2p.wire.submissions import ChangedFrames, SubmissionWanted

_MAX_CAUSES: Final = 1000


async def submit_shots(farm: Farm, body: wire.ShotsWanted, key: RequestId) -> wire.ShotsSubmission:
    for path in body.paths:
        if not Path(path).is_absolute() or "\0" in path:
            raise Refused(f"“{path}” is not an absolute path.", remedy="Include its folder.")
    order = ShotsOrder(id=format_id(key), data_dir=os.fsencode(_data_dir(farm)), wanted=body)
    return farm.submissions.begin_shots(order).view


async def fetch_shots_submission(request: web.Request, farm: Farm) -> wire.ShotsSubmission:
    run = farm.submissions.shots(request.match_info["submission_id"])
    if run.view.state == "submitting":
        await clock.wait_for(run.changed, requested_wait_s(request))
        run.changed.clear()
    return run.view


async def abort_shots_submission(request: web.Request, farm: Farm) -> None:
    farm.submissions.shots(request.match_info["submission_id"]).task.cancel()


async def fetch_job_changes(request: web.Request, farm: Farm, job_id: JobId) -> wire.JobChanges:
    job = await farm.manager.job_control.job(job_id)
    if not await is_artist(request):
        return wire.JobChanges()
    async with comparing(farm, job_id) as (comparison, source):
        if source is None:
            return wire.JobChanges()
        newer = await comparison.newer(source)
        causes = [*await comparison.of_job(source), *await comparison.other_tools(source)]
        again = structs.replace(source.wanted, only_frames="")
        can_keep = causes and source.job["type"] == DEFAULT_JOB_TYPE
        version = await changed_frames.new_version(comparison, again) if can_keep else None
        return wire.JobChanges(
            blendfile=source.wanted.blendfile,
            causes=tuple(causes[:_MAX_CAUSES]),
            since_skipped=tuple((await comparison.of_skipped_frames(source))[:_MAX_CAUSES]),
            lost_results=await _lost_results(farm, job),
            newer_job=newer.job_id if newer else "",
            new_version=version.changes if version else None,
        )


async def _lost_results(farm: Farm, job: Job) -> str:
    """Return in a few words which results of a completed job are gone from its folder, or "".

    The text is for the field `lost_results`.
    """
    if job.spec.checkout is None or job.status is not JobStatus.COMPLETED or job.is_deleted:
        return ""
    folder, job_id = await farm.transfers.folder_reader.contents(job), format_id(job.id)
    if folder.has_replaced(job_id):
        return REPLACED
    if folder.missing_files:
        return f"{MISSING}: {named_frames(folder.missing)}" if folder.missing else MISSING
    lacks_video = any(one.code == VIDEO_IS_MISSING for one in folder.notices)
    return "the final video is missing" if lacks_video else ""


async def find_changed_frames(farm: Farm, body: SubmissionWanted) -> ChangedFrames:
    return (await changed_frames.ask(farm.submissions.context, body)).changes


async def render_job_again(
    request: web.Request, farm: Farm, job_id: JobId, key: RequestId
) -> wire.ShotsSubmission:
    if not await is_artist(request):
        raise NotAllowed(
            "Only this machine's user may submit its files.",
            remedy="Open the farm's page on the machine that submitted the job.",
        )
    async with comparing(farm, job_id) as (comparison, source):
        if source is None:
            raise Unknown(
                "This machine does not know the files of this job.",
                remedy="Do this on the machine that submitted the job. Or submit them from "
                "Blender's panel “Render Farm”, or with `flamenco-p2p submit`.",
            )
        changed = join_names(await comparison.changed_overrides(source), 3)
        wanted = structs.replace(
            await comparison.same_again(source),
            only_frames=request.query.get("only_frames", ""),
            changed_frames=request.query.get("changed_frames") == "true",
        )
        if copies_files := request.query.get("copy_files") == "true":
            wanted = await _with_lacking_files(farm, job_id, comparison, source, wanted)
        order = ShotsOrder(
            id=format_id(key), data_dir=os.fsencode(_data_dir(farm)),
            wanted=wanted, only=[source.recipe.labels],
            scene=str(source.job["settings"].get("scene", "")),
        )  # fmt: skip
    run = farm.submissions.begin_shots(order)
    # Unlike a plain await, this lets the submission go on if the page is closed.
    await asyncio.wait([run.task])
    for failure in run.view.failures:
        raise Refused(failure.message, remedy=failure.remedy)
    if not run.view.job_ids and run.view.warning:  # No frame has changed, so no job was made.
        raise Refused(run.view.warning)
    if copies_files:
        async with FarmClient(farm.url()) as client:
            with suppress(FarmError):  # The new job exists, which is what counts.
                await client.call(routes.DISMISS_FAILURE, format_id(job_id))
    dropped = changed and f"Later changes of its overrides are not repeated: {changed}."
    warnings = (run.view.warning, dropped, await _left_out_frames(farm, job_id, run.view.job_ids))
    return structs.replace(run.view, warning=" ".join(filter(None, warnings)))


async def _with_lacking_files(
    farm: Farm, job_id: JobId, comparison: Comparison, source: JobSource, wanted: wire.ShotsWanted
) -> wire.ShotsWanted:
    """Add the files that a job's view offers to copy; return the request that goes on with it."""
    job, errors = await farm.manager.repairs.errors(job_id)
    # A repeated request finds the job dismissed, and without its offer.
    offered = (one.group.example.error for one in errors if one.repair or job.dismissed)
    globs = [glob for error in offered for glob in wanted_files(error)]
    if not globs:
        raise Conflict("The job lacks no file.", remedy="Look at the job again.")
    try:
        await asyncio.to_thread(
            add_globs, comparison.sources.folder, source.wanted.blendfile, globs
        )
    except OSError as error:
        raise Refused(f"The list of files cannot be saved: {file_error_text(error)}.") from error
    if job.frames.in_test:
        settings = wanted.job["settings"] | {"test_first": True}
        return structs.replace(wanted, job=wanted.job | {"settings": settings})
    if source.job["type"] != DEFAULT_JOB_TYPE or await comparison.of_job(source):
        return wanted
    finished = {one.frame for one in (await comparison.finished_frames(source.job_id)).frames}
    left = source.frames - finished if finished else ()
    return structs.replace(wanted, only_frames=format_frames(left))


async def _left_out_frames(farm: Farm, old: JobId, new: Sequence[str]) -> str:
    """Return a warning if frames that were added to a job are missing in its new version, or ""."""
    added = await Lists(farm.reads).added_frames(old)
    for job_id in (old, *map(parse_id, new)) if added else ():
        if (job := await farm.reads.job(JobId(job_id or b""))) is None:
            return ""  # The new job has not reached this node yet.
        added -= {*parse_frames(str(msgspec.json.decode(job.spec.settings).get("frames", "0")))}
    return f"It lacks the frames that were added later: {format_frames(added)}." if added else ""


async def is_artist(request: web.Request) -> bool:
    is_direct = access.is_from_this_machine(request) and not access.is_proxied(request)
    return access.is_local_user(request) or (is_direct and await access.is_own_user(request))


@asynccontextmanager
async def comparing(farm: Farm, job: JobId) -> AsyncIterator[tuple[Comparison, JobSource | None]]:
    sources = JobSources(_data_dir(farm) / FOLDER, farm.submissions.context.digests)
    found = await asyncio.to_thread(sources.find, jobs=[format_id(job)])
    async with FarmClient(farm.url()) as client:
        yield Comparison(client, sources), next(iter(found), None)


def _data_dir(farm: Farm) -> Path:
    # `open_submissions` puts its folder directly into the data folder.
    return farm.submissions.context.folder.parent
