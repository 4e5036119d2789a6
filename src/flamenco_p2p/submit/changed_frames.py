"""Decide which frames a new version of a shot renders, and which it keeps from an earlier one.

`rules/changes` compares the .blend files; all else that makes a picture is compared here. The farm
looks at the old frames themselves, and renders those that are missing or retouched.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from typing import Any, Final, NamedTuple

from flamenco_p2p import routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.notices import Notice
from flamenco_p2p.farm.notices import versions as codes
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.blend.scan_messages import Picture, ScanResult
from flamenco_p2p.submit.context import SubmissionContext, awaited_ids
from flamenco_p2p.submit.job_scan import is_unchanged
from flamenco_p2p.submit.job_sources import JobSource, JobSources
from flamenco_p2p.submit.new_job import DEFAULT_JOB_TYPE, SCRIPT_JOB_TYPE
from flamenco_p2p.submit.out_of_date import Comparison, differing_keys, differing_settings
from flamenco_p2p.submit.preflight import checked_blend
from flamenco_p2p.system import drives
from flamenco_p2p.wire.jobs import parse_submitted_job
from flamenco_p2p.wire.submissions import BlenderProfile, ChangedFrames, SubmissionWanted

_BESIDES_PICTURES: Final = frozenset(
    {
        "frames", "skipped_frames", "skipped_folder", "fps", "sound", "video_folder", "overwrite",
        "render_output_root", "render_output_path", "add_path_components", "no_extension",
        "frame_files", "other_files", "node_folders", "output_rules", "image_file_extension",
        "view_settings", "scene_samples",
    }
)  # fmt: skip
"""Settings that choose the frames, their files and the video, or only describe the scene."""
_FORMAT: Final = frozenset({"format", "has_previews"})
_MAX_CAUSES: Final = 100
_RENDER_ALL: Final = "Render all frames this time."
_NO_VERSION: Final = (
    "No job with these settings was completed from this file on this machine, so there are no "
    "frames to keep."
)


class NewVersion(NamedTuple):
    changes: ChangedFrames
    keep: dict[str, Any] | None = None  # see `farm.kept.Keep`
    stale_frames: str = ""  # see `JobSource`


class _Frames(NamedTuple):
    covered: set[int]  # for these, a version takes the place of older ones
    finished: set[int]  # those of them that it has by now


class _Proof(NamedTuple):
    same: set[int]  # the frames that it shows to be the same
    causes: list[str]  # what has changed
    obstacle: str = ""  # a sentence on why it shows none
    is_current: bool = False  # if it shows all: nothing else differs either


async def ask(
    context: SubmissionContext, wanted: SubmissionWanted, scan: ScanResult | None = None
) -> NewVersion:
    """Return `new_version` for a request that comes from outside. Raises `FarmError`."""
    parse_submitted_job(bytes(wanted.job))
    if wanted.only_frames and scan is None:  # for the size of its pictures
        path, _ = await checked_blend(wanted.blendfile)
        scene = JobSource.of_request(wanted).job["settings"].get("scene") or ""
        scan = await scan_blend(path, context.folder, scene=str(scene))
    async with FarmClient(context.url()) as farm:
        sources = JobSources(context.sources or context.folder, context.digests)
        return await new_version(Comparison(farm, sources), wanted, scan)


async def new_version(
    comparison: Comparison, wanted: SubmissionWanted, scan: ScanResult | None = None
) -> NewVersion:
    """Return what a submission keeps. Raises `Refused` if its `only_frames` are impossible.

    `scan`: of the files that it submits; else they are taken as they are now.
    """
    new = JobSource.of_request(wanted)
    frames, only = new.frames, {*listed_frames(wanted.only_frames)}
    if only:
        _check_request(new, only)
    earlier = await asyncio.to_thread(comparison.sources.find, paths=[wanted.blendfile])
    old, usable = await _last_version(comparison, earlier, new, frames - only)
    if old is None:
        if only:
            raise Refused(_NO_VERSION, remedy=_RENDER_ALL)
        return NewVersion(_described("", frames, set(), _Proof(set(), [], _NO_VERSION)))
    if only:
        _check_picture(old, new, scan.picture if scan else None)
    proof = await _prove(comparison, earlier, old, new)
    if scan and not await drives.run(wanted.blendfile, all, map(is_unchanged, scan.files)):
        proof = _Proof(set(), proof.causes, "A file was saved during the submission.")
    kept = usable if only else usable & proof.same
    keep = {"job_id": old.job_id, "frames": format_frames(kept), "proved": not only}
    # Without a comparison, the artist's word stands.
    stale = kept & await comparison.stale_frames(old)
    stale |= kept - proof.same if proof.causes and not proof.obstacle else set()
    if only and (old.frames & frames) - only - kept:
        unfinished = f"job {short_id(old.job_id)} is unfinished"
        proof = proof._replace(causes=[unfinished, *proof.causes])
    changes = _described(old.job_id, frames - kept, kept, proof, stale)
    return NewVersion(changes, keep if kept else None, format_frames(stale))


def _described(
    job_id: str, due: set[int], kept: set[int], proof: _Proof, stale: Collection[int] = ()
) -> ChangedFrames:
    code = codes.SOME
    if not kept:
        code = codes.ALL
    elif not due:
        code = codes.CURRENT if proof.is_current else codes.NONE
    elif stale:
        code = codes.SOME_OF_CHANGED
    notice = Notice(code, {
        "job": short_id(job_id), "frames": _some(due), "others": _some(stale),
        "because": f", as {join_names(proof.causes, 3)}" if proof.causes else "",
        "obstacle": proof.obstacle,
    })  # fmt: skip
    return ChangedFrames(
        job_id=job_id, frames=format_frames(due), count=len(due), kept=len(kept),
        causes=tuple(proof.causes[:_MAX_CAUSES]), is_current=code == codes.CURRENT, notice=notice,
        sentence=str(notice).strip(),
    )  # fmt: skip


def _some(frames: Collection[int]) -> str:
    return join_names(format_frames(frames).split(","))


def _check_request(new: JobSource, only: set[int]) -> None:
    if new.wanted.changed_frames:
        raise Refused("--only and --changed-frames exclude each other.", remedy="Give one of them.")
    if not new.frames or new.job.get("type") in (IMAGE_JOB_TYPE, SCRIPT_JOB_TYPE):
        raise Refused("Only a job that renders an animation can keep frames.", remedy=_RENDER_ALL)
    if skipped := only & {*listed_frames(new.job["settings"].get("skipped_frames") or "")}:
        raise Refused(
            f"These frames are there already, and the scene keeps them: {_some(skipped)}.",
            remedy="Turn on “Overwrite” in Blender, or delete their files.",
        )
    if outside := only - new.frames:
        raise Refused(
            f"The job renders the frames {_some(new.frames)}, and not {_some(outside)}.",
            remedy="Name frames of that range, or make the range longer.",
        )


def _check_picture(old: JobSource, new: JobSource, now: Picture | None) -> None:
    """One sequence must have one size and format."""
    before, job = old.picture or now, short_id(old.job_id)
    if now and before and before.size != now.size:
        problem = f"Job {job} has frames of {before.size} pixels, but the scene has {now.size} now."
    elif (now and before != now) or _FORMAT & differing_settings(old, new):
        problem = f"The frames of job {job} have another file format, or other channels or depth."
    else:
        return
    raise Refused(problem, remedy="Render all frames, or undo that change in Blender.")


async def _last_version(
    comparison: Comparison, earlier: Sequence[JobSource], new: JobSource, wanted: set[int]
) -> tuple[JobSource | None, set[int]]:
    """Return the last version with the same settings, and which wanted frames it can give.

    One with less than half of them, such as a trial of the fix, only counts if none has more.
    """
    frames_of = _frames_on_request if new.wanted.only_frames else _comparable_frames
    best: tuple[JobSource | None, set[int]] = None, set()
    most = -1
    for old in earlier:
        frames = await frames_of(comparison, old) if _has_same_settings(old, new) else None
        if frames is None or await comparison.other_overrides(old):
            continue
        if (count := len(frames.covered & wanted)) > most:
            best, most = (old, frames.finished & wanted), count
        if 2 * count >= len(wanted):
            break
    return best


async def _frames_on_request(comparison: Comparison, old: JobSource) -> _Frames | None:
    """An unfinished job counts: frames from before it would undo the fix that it renders."""
    status = await comparison.status(old.job_id)
    if status == "completed":
        return _Frames(old.frames, old.frames)
    if status in ("canceled", "deleted"):
        return None
    listed = await comparison.farm.call(routes.FETCH_FINISHED_FRAMES, old.job_id, fresh=True)
    finished = {one.frame for one in listed.frames}
    return None if status == "failed" and not finished else _Frames(old.frames, finished)


async def _comparable_frames(comparison: Comparison, old: JobSource) -> _Frames | None:
    """Frames that a job has kept on request were not made from its file."""
    if await comparison.status(old.job_id) != "completed":
        return None
    kept = (await comparison.farm.call(routes.FETCH_JOB_DETAILS, old.job_id)).kept
    own = old.frames - {*listed_frames(kept.frames if kept and not kept.proved else "")}
    return _Frames(own, own)


def _has_same_settings(old: JobSource, new: JobSource) -> bool:
    """What follows the scene may differ: that is a change of the file."""
    chosen = {"scene", *old.recipe.settings, *new.recipe.settings} - _BESIDES_PICTURES
    return (
        old.job.get("type") == new.job.get("type")
        and old.recipe.labels == new.recipe.labels
        and not differing_keys(old.job.get("overrides", {}), new.overrides)
        and not chosen & differing_settings(old, new)
    )


async def _prove(
    comparison: Comparison, earlier: Sequence[JobSource], old: JobSource, new: JobSource
) -> _Proof:
    if new.job.get("type") != DEFAULT_JOB_TYPE:
        return _Proof(set(), [], "Frames of this job type cannot be compared.")
    found, settings = await comparison.changes(old), differing_settings(old, new)
    others = [*found.others, *_other_surroundings(old, new)]
    if not (others or found.scene.named) and (keys := sorted(settings - _BESIDES_PICTURES)):
        others.append(f"settings differ ({join_names(keys, 3)})")
    causes = [*dict.fromkeys((*others, *found.causes))]
    if obstacle := await _obstacle(comparison, earlier, old, new) or found.scene.obstacle:
        return _Proof(set(), causes, obstacle)
    if others or settings - _BESIDES_PICTURES:
        return _Proof(set(), causes)
    is_current = not (settings or found.besides or await comparison.other_frames(old, earlier))
    return _Proof(old.frames - {*listed_frames(found.scene.frames)}, causes, "", is_current)


def _other_surroundings(old: JobSource, new: JobSource) -> list[str]:
    """Name what makes the same file render differently."""

    def facts(source: JobSource) -> dict[str, object]:
        job, wanted = source.job, source.wanted
        return {
            "the job type": job.get("type_etag"),
            "the version of Blender": job.get("blender"),
            "the choice of devices": job.get("device", {}).get("cpu_allowed"),
            "the colour configuration": wanted.profile.colours,
            "the add-ons": _addons(wanted.profile),
            "the copied folders": sorted(wanted.whole_folders),
        }

    return [f"{name} changed" for name in differing_keys(facts(old), facts(new))]


def _addons(profile: BlenderProfile) -> dict[str, object]:
    return {one.module: (one.path, one.preferences, one.copy) for one in profile.addons}


async def _obstacle(
    comparison: Comparison, earlier: Sequence[JobSource], old: JobSource, new: JobSource
) -> str:
    """Say why the files that can be compared may not be those that frames are made from."""
    for job_id in awaited_ids(new.job):
        if await comparison.status(job_id) != "completed":
            return "The job may read results that another one has yet to make."
    if old.output:  # its files were copied, and the farm knows its frames
        return ""
    if await comparison.was_saved_meanwhile(old):
        return f"A file was saved in the shared folder before job {short_id(old.job_id)} ended."
    cause = await comparison.replaced(old, earlier)
    return cause and f"In the shared folder, {cause}."
