"""Find the earlier versions whose pictures or raw passes a new job may reuse, and their files."""

import math
import os
from contextlib import suppress
from typing import Any, NamedTuple

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.common.frames.keys import KEYS_SINCE
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.kept import FinishedFrames
from flamenco_p2p.rules.frames.kept import has_same_files
from flamenco_p2p.submit import earlier_versions
from flamenco_p2p.submit.context import awaited_ids
from flamenco_p2p.submit.file_upload import present_version
from flamenco_p2p.submit.job_sources import JobSource
from flamenco_p2p.submit.keys.key_blender import ShotFiles
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.system import drives
from flamenco_p2p.wire.submissions import SubmissionWanted


class Version(NamedTuple):
    source: JobSource
    finished: FinishedFrames
    # These frames were rendered from the files as submitted, so keys made from those files apply.
    as_submitted: set[int]
    has_pictures: bool  # If this is false, a new version can reuse only the raw passes.


async def versions_for_keys(comparison: Comparison, new: JobSource, most: int) -> list[Version]:
    """Return up to `most` earlier versions whose frames a new job might reuse. Raises `FarmError`.

    Jobs of the same .blend come first, the newest first. All of the returned versions were
    rendered by the same series of Blender.
    """
    if not _can_have_keys(new):
        return []
    jobs = await comparison.jobs_of_numbered_files(new.wanted.blendfile)
    found: list[Version] = []
    # A file with another number in its name may be another shot, so this file's jobs come first.
    for old in sorted(jobs, key=lambda one: not one.is_its_blend(new.wanted.blendfile)):
        if not (_renders_alike(old, new) and await _still_counts(comparison, old)):
            continue
        finished = await comparison.finished_frames(old.job_id)
        has_pictures = await _has_pictures_for(comparison, old, new, jobs)
        is_useful = has_pictures or any(one.has_raw_passes for one in finished.frames)
        is_same_series = all(one.finished.blender == finished.blender for one in found)
        if is_useful and is_same_series and _has_usable_frames(old, finished, new):
            own = await earlier_versions.frames_of_submitted_files(comparison, old, finished.frames)
            found.append(Version(old, finished, own, has_pictures))
        if len(found) == most:
            break
    return found


async def _still_counts(comparison: Comparison, old: JobSource) -> bool:
    is_deleted = await comparison.status(old.job_id) == "deleted"
    return not (
        is_deleted or await comparison.other_overrides(old) or await comparison.other_tools(old)
    )


async def _has_pictures_for(
    comparison: Comparison, old: JobSource, new: JobSource, jobs: list[JobSource]
) -> bool:
    """Return whether an earlier job's pictures have the new job's format, and were not overwritten.

    The farm does not notice if another job replaces the frames in a shared folder.
    """
    if not has_same_files(old.job["settings"], new.job["settings"]):
        return False
    return bool(old.output) or not await comparison.replaced(old, jobs)


def _can_have_keys(source: JobSource) -> bool:
    """Return whether keys can describe a job's frames.

    Job types other than the default may do more than render. A job that waits for another job may
    read results that are not among its files yet.
    """
    return source.job.get("type") == DEFAULT_JOB_TYPE and not awaited_ids(source.job)


def _renders_alike(old: JobSource, new: JobSource) -> bool:
    return (
        _can_have_keys(old)
        and earlier_versions.has_same_settings(old, new)
        and not earlier_versions.other_surroundings(old, new)
    )


def _has_usable_frames(old: JobSource, finished: FinishedFrames, new: JobSource) -> bool:
    """Return whether an earlier job has frames of its own file, from a Blender that suits `new`.

    The files may need different Blenders: the artist may have saved the new file with the newer
    Blender that rendered the old one.
    """
    need = new.job.get("blender", {})
    if finished.blender and tuple(map(int, finished.blender.split("."))) < KEYS_SINCE:
        return False
    is_same = old.job.get("blender", {}) == need or finished.blender == need.get("version")
    return is_same and not finished.lacks_blender and any(one.is_proved for one in finished.frames)


def files_of_new(wanted: SubmissionWanted, job: dict[str, Any], *, has_store: bool) -> ShotFiles:
    """Return where Blender finds the files of a job that is about to be submitted.

    `has_store` is true in a node, which can open the stored copies.
    """
    source, stored = JobSource.of_request(wanted), job.get("storage", {}).get("files")
    if not (has_store and stored):
        return ShotFiles(source, wanted.blendfile, source.overrides)
    manifest = Blob(stored["sha"], stored["size"])
    return ShotFiles(source, job["settings"]["blendfile"], job.get("overrides", {}), manifest)


async def files_of(comparison: Comparison, old: JobSource, *, has_store: bool) -> list[ShotFiles]:
    """Return each place that may still have a job's files as rendered. Raises `FarmError`."""
    changed = await comparison.changed_files(old)
    main = old.blends.get("")
    others_changed = any(not old.is_its_blend(path) for path in changed)
    found = []
    job = await comparison.farm.call(routes.FETCH_JOB, old.job_id)
    if has_store and job.storage and (stored := job.storage.files):
        reads = (await comparison.farm.call(routes.FETCH_JOB_READS, old.job_id)).reads
        looks_elsewhere = old.wanted.missing_ok or reads
        if not (looks_elsewhere and others_changed):
            blendfile = as_record(job.settings, dict[str, Any])["blendfile"]
            found.append(
                ShotFiles(
                    old, blendfile, old.overrides, Blob(stored.sha, stored.size), is_earlier=True
                )
            )
    if main and main[1] and not others_changed:
        path = old.wanted.blendfile
        same = await drives.run(path, _file_with, comparison, path, main[1], step_s=math.inf)
        if same:
            found.append(ShotFiles(old, same, old.job.get("overrides", {}), is_earlier=True))
    return found


def _file_with(comparison: Comparison, blendfile: str, sha: str) -> str:
    """Return the .blend or its `.blend1` backup, whichever has the digest `sha`, or "". Blocks."""
    for path in (blendfile, f"{blendfile}1"):
        with suppress(OSError):
            if comparison.sources.digest(present_version(os.fsencode(path))) == sha:
                return path
    return ""
