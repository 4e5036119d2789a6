"""Handlers for a job as one version of its shot: read its folder, revert to it, save its scene.

They use the artist's folders, so they are never forwarded, and only that machine's user may ask.
"""

import math
from pathlib import Path, PurePosixPath

from aiohttp import web
from msgspec import structs

from flamenco_p2p.api.files.outputs import ensure_local
from flamenco_p2p.api.files.stored_scenes import stored_scene, unedited_scene
from flamenco_p2p.api.jobs.shots import comparing, is_artist
from flamenco_p2p.api.queries import parse_number
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.common.errors import Conflict, FarmError, NotAllowed, Refused
from flamenco_p2p.common.text import count_noun, join_names
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.folders import FolderContents
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.files import output_folder
from flamenco_p2p.submit.version_changes import changes_in
from flamenco_p2p.system import drives
from flamenco_p2p.wire.job_versions import JobVersion, Reverted, SceneCopy


async def fetch_job_version(request: web.Request, farm: Farm, job_id: JobId) -> JobVersion:
    job = await farm.manager.job_control.job(job_id)
    obstacle = await _obstacle(request, farm, job)
    version = JobVersion(obstacle=str(obstacle or ""))
    if not await is_artist(request):
        return version
    folder = await farm.transfers.folder_reader.contents(job)
    version = structs.replace(version, is_replaced=folder.has_replaced(format_id(job_id)))
    async with comparing(farm, job_id) as (comparison, source):
        if source is not None:
            is_chosen = source.reverted_ms > 0 and folder.job_id == source.job_id
            version = structs.replace(
                version,
                changes=await changes_in(comparison, source),
                is_reverted_to=is_chosen and not version.is_replaced,
                has_scene=await stored_scene(farm, job, source) is not None,
            )
    if obstacle:
        return version
    reverts = farm.transfers.reverts
    if not (version.is_replaced or await reverts.is_unfinished(job_id) or not folder.folder):
        return version
    try:
        survey = await reverts.survey(job_id)
        why = str(await reverts.obstacle(survey) or "")
    except (FarmError, OSError) as error:
        return structs.replace(version, obstacle=str(error))
    if not (version.is_replaced or survey.is_returning):
        return version
    return structs.replace(
        version, is_replaced=True, is_reverted_to=False, can_revert=not why, obstacle=why
    )


async def fetch_job_folder(request: web.Request, farm: Farm, job_id: JobId) -> FolderContents:
    job, reader = await farm.manager.job_control.job(job_id), farm.transfers.folder_reader
    if not await is_artist(request):
        return FolderContents()
    if "wait" not in request.query:
        return await reader.contents(job)
    if not (wait_s := parse_number(request.query["wait"])):
        raise Refused("`wait` must be a whole number of seconds, at least 1.")
    return await reader.contents_within(job, wait_s)


async def revert_to_job(request: web.Request, farm: Farm, job_id: JobId) -> Reverted:
    job = await farm.manager.job_control.job(job_id)
    if obstacle := await _obstacle(request, farm, job):
        raise obstacle
    try:
        done = await farm.transfers.reverts.revert(job_id)
    # This error has status 503, which clients would keep retrying, so it becomes a `Conflict`.
    except output_folder.Unwritable as error:
        raise Conflict(error.problem, remedy=error.remedy) from error
    finally:
        farm.transfers.folder_reader.forget_answers()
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
    """Return why the caller cannot have a job's stored files put into its folders, or None."""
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


def _title(farm: Farm, job: Job) -> str:
    return farm.manager.live_state.title(job.id, job.spec.name)


def _reverted_sentence(title: str, done: Reverted) -> str:
    def named(paths: tuple[str, ...]) -> str:
        return join_names([PurePosixPath(one).name for one in paths], 3)

    sentences = [f"The folder has {title} already."]
    if done.returned:
        sentences = [f"Back to {title}: {count_noun(done.returned, 'file')} returned."]
    if done.moved_aside:
        sentences.append(f"Files that had to make room are kept as {named(done.moved_aside)}.")
    if done.left:
        sentences.append(f"Still there from a later version: {named(done.left)}.")
    return " ".join(sentences)
