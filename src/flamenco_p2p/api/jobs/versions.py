"""Handlers for a job as one version of its shot: go back to it, or save a copy of its scene.

They change the artist's folders, so they are never forwarded, and only that machine's user may ask.
"""

from __future__ import annotations

import asyncio
import math
from pathlib import Path, PurePosixPath

from aiohttp import web
from msgspec import structs

from flamenco_p2p.api.files.outputs import ensure_local
from flamenco_p2p.api.files.stored_scenes import stored_scene, unedited_scene
from flamenco_p2p.api.jobs.shots import comparing, is_artist
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.errors import Conflict, FarmError, NotAllowed, Refused
from flamenco_p2p.farm.ids import JobId, parse_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.farm.text import count_noun, join_names
from flamenco_p2p.files import output_folder
from flamenco_p2p.rules.files.reverting import LOST, Standing
from flamenco_p2p.submit.job_sources import JobSource
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.submit.version_changes import changes_in
from flamenco_p2p.system import drives
from flamenco_p2p.wire.job_versions import JobVersion, Reverted, SceneCopy


async def fetch_job_version(request: web.Request, farm: Farm, job_id: JobId) -> JobVersion:
    job = await farm.manager.job_control.job(job_id)
    obstacle = await _obstacle(request, farm, job)
    version = JobVersion(obstacle=str(obstacle or ""))
    if not await is_artist(request):
        return version
    async with comparing(farm, job_id) as (comparison, source):
        has_newer = False
        if source is not None:
            has_newer = await comparison.newer(source, only_completed=True) is not None
            version = structs.replace(
                version,
                changes=await changes_in(comparison, source),
                is_replaced=not source.output and await _is_overwritten(farm, comparison, source),
                has_scene=await stored_scene(farm, job, source) is not None,
            )
    if obstacle:
        return version
    reverts = farm.transfers.reverts
    try:
        survey = await reverts.survey(job_id)
    except (FarmError, OSError) as error:
        return structs.replace(version, obstacle=str(error))
    lost = LOST if has_newer else {Standing.REPLACED}
    if survey.is_returning or survey.having(*lost):
        why = str(await reverts.obstacle(survey) or "")
        return structs.replace(version, is_replaced=True, can_revert=not why, obstacle=why)
    is_chosen = source is not None and source.reverted_ms > 0 and not has_newer
    return structs.replace(version, is_reverted_to=is_chosen)


async def revert_to_job(request: web.Request, farm: Farm, job_id: JobId) -> Reverted:
    job = await farm.manager.job_control.job(job_id)
    if obstacle := await _obstacle(request, farm, job):
        raise obstacle
    try:
        done = await farm.transfers.reverts.revert(job_id)
    except output_folder.Unwritable as error:  # clients would repeat a 503 for long
        raise Conflict(error.problem, remedy=error.remedy) from error
    return structs.replace(done, sentence=_reverted_sentence(_title(farm, job), done))


async def save_job_scene(request: web.Request, farm: Farm, job_id: JobId) -> SceneCopy:
    job = await farm.manager.job_control.job(job_id)
    if obstacle := await _not_the_artists_copy(request, farm, job):
        raise obstacle
    async with comparing(farm, job_id) as (_, source):
        blob = await stored_scene(farm, job, source) if source else None
    if source is None or blob is None:
        raise Conflict(
            "The farm no longer has the .blend of this job.",
            remedy="Switch on the machines that rendered it.",
        )
    original = Path(source.wanted.blendfile)
    number = max(1, farm.manager.live_state.versions.number(job_id))
    name, records = f"{original.stem}_v{number}.blend", farm.output_folders.deliveries_of(job_id)
    await ensure_local(farm, original.name, blob)

    def save() -> Path:
        copy = output_folder.deliver_file(
            original.parent, name, blob, farm.blobs.path(blob), records, os_name(), earlier=None
        )
        output_folder.flush_folders(original.parent, [copy])
        return copy.path

    try:
        path = await drives.run(original.parent, save, step_s=math.inf)
    except output_folder.Unwritable as error:
        raise Conflict(error.problem, remedy="Put that right, and save it again.") from error
    sentence = f"The scene of {_title(farm, job)} is saved as “{path.name}”, beside the original."
    if blob != unedited_scene(source):
        sentence += " The farm has made its paths relative."
    return SceneCopy(path=str(path), sentence=sentence)


async def _obstacle(request: web.Request, farm: Farm, job: Job) -> Refused | None:
    if obstacle := await _not_the_artists_copy(request, farm, job):
        return obstacle
    if job.is_deleted:
        return Conflict("This job is deleted.", remedy="Restore it first.")
    if job.status is not JobStatus.COMPLETED:
        return Conflict("This job is not completed.", remedy="Choose a version that is done.")
    return None


async def _not_the_artists_copy(request: web.Request, farm: Farm, job: Job) -> Refused | None:
    """Return why the caller cannot get the farm's copies into the job's folders, if so."""
    if (checkout := job.spec.checkout) is None:
        return Conflict(
            "The farm has no copies of this version, as it was rendered in a shared folder.",
            remedy="To keep versions there, give each job a new folder.",
        )
    if checkout.submitting_node == farm.node_id and await is_artist(request):
        return None
    names = {node.id: node.name for node in farm.cluster.view().nodes}
    if checkout.submitting_node is None or checkout.submitting_node not in names:
        return Conflict("No machine of the farm has its folder.", remedy="Download its results.")
    return NotAllowed(
        f"Only {names[checkout.submitting_node]} has the folders of this version.",
        remedy="To go back to it, open the farm's page there.",
    )


async def _is_overwritten(farm: Farm, comparison: Comparison, source: JobSource) -> bool:
    """Return whether a later job has saved frames in the same place of a shared folder."""
    found = await asyncio.to_thread(comparison.sources.find, paths=[source.wanted.blendfile])
    for later in () if source.has_own_folder else found:
        if later.scanned_ms > source.scanned_ms and later.output_path == source.output_path:
            job = await farm.reads.job(JobId(parse_id(later.job_id) or b""))
            if job is not None and job.tally.done:
                return True
    return False


def _title(farm: Farm, job: Job) -> str:
    return farm.manager.live_state.title(job.id, job.spec.name)


def _reverted_sentence(title: str, done: Reverted) -> str:
    def named(paths: tuple[str, ...]) -> str:
        return join_names([PurePosixPath(one).name for one in paths], 3)

    sentences = [f"The folder has {title} already."]
    if done.returned:
        sentences = [f"Back to {title}: {count_noun(done.returned, 'file')} returned."]
    if done.moved_aside:
        sentences.append(f"Your own files are kept as {named(done.moved_aside)}.")
    if done.left:
        sentences.append(f"Still there from a later version: {named(done.left)}.")
    return " ".join(sentences)
