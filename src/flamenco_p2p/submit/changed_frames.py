"""Decide which frames a new version of a shot renders, and which it keeps from an earlier version.

Comparing the files needs no Blender, so that step names the changes and gives a first estimate.
During the submission, the frames' keys (digests of the evaluated scene) decide wherever both
versions have them. Where files and keys disagree, small test renders called miniatures are
compared. `kept_frames` then checks the old frames on disk, which may be missing or retouched.
"""

import asyncio
from collections import Counter
from collections.abc import Collection, Mapping, Sequence, Set
from typing import Any, Final, NamedTuple

import msgspec
from msgspec import structs

from flamenco_p2p import clock, routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.check import budget
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.frames.keys import Picture as FrameOfJob
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE, SCRIPT_JOB_TYPE
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices import versions as codes
from flamenco_p2p.common.protocol.shot_keys import PixelFormat
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.kept import FinishedFrame, Keep, Origin
from flamenco_p2p.rules.frames.checks import LONGEST_MINIATURES_S, Doubts, overlooked
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.blend.scan_messages import Picture, ScanResult
from flamenco_p2p.submit.context import SubmissionContext, awaited_ids
from flamenco_p2p.submit.differing_settings import differing_settings
from flamenco_p2p.submit.earlier_versions import (
    BESIDES_PICTURES,
    frames_of_submitted_files,
    has_same_settings,
    other_surroundings,
)
from flamenco_p2p.submit.job_scan import is_unchanged
from flamenco_p2p.submit.job_sources import JobSource, JobSources
from flamenco_p2p.submit.kept_frames import is_check_wanted
from flamenco_p2p.submit.keys.key_blender import KeyBlender
from flamenco_p2p.submit.keys.miniatures import Miniatures
from flamenco_p2p.submit.keys.search import KeySearch
from flamenco_p2p.submit.keys.stored_keys import StoredKeys
from flamenco_p2p.submit.keys.versions import files_of_new, versions_for_keys
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.submit.preflight import checked_blend
from flamenco_p2p.system import drives
from flamenco_p2p.wire.jobs import parse_submitted_job
from flamenco_p2p.wire.submissions import ChangedFrames, SubmissionWanted

_FORMAT: Final = frozenset({"format", "has_previews"})
_MAX_CAUSES: Final = 100
_MOST_VERSIONS: Final = 20
_RENDER_ALL: Final = "Render all frames this time."
_SAVED_MEANWHILE: Final = "A file was saved during the submission."
_NO_VERSION: Final = (
    "No job with these settings was completed from this file on this machine, so there are no "
    "frames to keep."
)

_MINIATURE_DIFFERS: Final = "A check has found that frame {} only seemed unchanged."
_MOVED: Final = "These frames get the picture of another frame number: {}."
_FILES_DISPROVED: Final = "Blender evaluates other frames differently, too"
_CHANGED: Final = "Frames to render, as the engine sees a change: {}."
_NO_PASSES: Final = (
    "Frames to render, as their raw passes were not saved (too slow beside such quick frames, no "
    "room, or a scene without them): {}."
)


class NewVersion(NamedTuple):
    """The plan for a new version: which frames it keeps, finishes from raw passes, or renders."""

    changes: ChangedFrames
    keep: dict[str, Any] | None = None  # This has the fields of `farm.kept.Keep`.
    # The artist has asked to keep these frames, although their pictures may have changed.
    stale_frames: str = ""
    keys: StoredKeys | None = None
    obstacle: str = ""  # This sentence tells the artist why no frames can be reused.
    # These frames are only kept if their old files have the channels and depth for the video.
    for_video: Mapping[int, PixelFormat] = {}
    # Each frame that can be made from raw passes maps to the earlier job's id and frame.
    raw_passes: Mapping[int, tuple[str, FinishedFrame]] = {}
    # These frames could be made from raw passes without a render, had those passes been saved.
    lacking_raw_passes: Set[int] = frozenset()
    doubts: Doubts = Doubts()


class Submitted(NamedTuple):
    """A submission whose files are stored already. `job` is the body that the farm will get."""

    wanted: SubmissionWanted
    job: dict[str, Any]
    scan: ScanResult
    saved_by: tuple[int, int]


class _Earlier(NamedTuple):
    """The earlier job with which a new version is compared."""

    job_id: str = ""
    title: str = ""

    @classmethod
    def of(cls, changes: ChangedFrames) -> _Earlier:
        return cls(changes.job_id, changes.job_title)


class _Frames(NamedTuple):
    # This version of the shot is responsible for these frames, so older versions do not count.
    covered: set[int]
    finished: set[int]  # These are the covered frames that the version has made by now.


class _Proof(NamedTuple):
    same: set[int]  # These frames are proved to be unchanged.
    causes: list[str]  # Each phrase names something that has changed.
    obstacle: str = ""  # This sentence says why no frame can be proved unchanged.
    is_current: bool = False  # True if nothing besides the pictures, like range or sound, differs.


async def ask(
    context: SubmissionContext, wanted: SubmissionWanted, scan: ScanResult | None = None
) -> NewVersion:
    """Validate a submission, and plan which frames it would keep from an earlier version.

    Raises `FarmError`.
    """
    parse_submitted_job(bytes(wanted.job))
    if wanted.only_frames and scan is None:  # The scan tells the size of the new pictures.
        path, _ = await checked_blend(wanted.blendfile)
        scene = JobSource.of_request(wanted).job["settings"].get("scene") or ""
        scan = await scan_blend(path, context.folder, scene=str(scene))
    async with FarmClient(context.url()) as farm:
        sources = JobSources(context.sources or context.folder, context.digests)
        return await new_version(Comparison(farm, sources), wanted, scan)


async def new_version(
    comparison: Comparison, wanted: SubmissionWanted, scan: ScanResult | None = None
) -> NewVersion:
    """Decide by comparing files which frames a submission keeps.

    With a `scan`, no frame is proved unchanged if a file was saved after that scan. Raises
    `Refused` if the request's `only_frames` cannot be honoured.
    """
    new = JobSource.of_request(wanted)
    found = await _by_files(comparison, new, scan)
    changes = found.changes
    if wanted.only_frames or changes.is_current or not (changes.count or changes.causes):
        return found
    if not (last := await versions_for_keys(comparison, new, 1)):
        return found
    changes = structs.replace(changes, is_estimate=True)
    if not changes.kept:
        job_id = last[0].source.job_id
        title = await comparison.title(job_id)
        notice = Notice(codes.BY_KEYS, {"job": title, "because": _because(changes.causes)})
        changes = structs.replace(
            changes, job_id=job_id, job_title=title, notice=notice, sentence=str(notice)
        )
    return found._replace(changes=changes)


async def by_keys(
    context: SubmissionContext, estimate: NewVersion, submitted: Submitted
) -> NewVersion:
    """Refine the estimate of kept frames by comparing the frames' keys, once the files are stored.

    Raises `FarmError`.
    """
    wanted = submitted.wanted
    blender = await KeyBlender.find(context, wanted.blender_path, submitted.saved_by)
    files = files_of_new(wanted, submitted.job, has_store=blender.opens_stored_files)
    async with FarmClient(context.url()) as farm:
        sources = JobSources(context.sources or context.folder, context.digests)
        comparison = Comparison(farm, sources)
        versions = await versions_for_keys(comparison, files.source, _MOST_VERSIONS)
        search = KeySearch(blender, comparison, files, versions)
        await search.run()
        frames = files.source.frames
        if files.manifest is None and await _was_saved(wanted, submitted.scan):
            proof = _Proof(set(), [], _SAVED_MEANWHILE)
            return NewVersion(_described(_Earlier.of(estimate.changes), frames, set(), proof))
        decided = await _decided(comparison, search, estimate, frames)
        check = Miniatures(blender, search, files, context.folder)
        return await _after_miniatures(decided, check, search.frame_s(), frames)


def without_lost(
    changes: ChangedFrames, kept: set[int], lost: Collection[int], stale_frames: str
) -> ChangedFrames:
    """Correct the description of a new version after the files of some kept frames were lost."""
    due, left = {*listed_frames(changes.frames), *lost}, kept.difference(lost)
    stale = left.intersection(listed_frames(stale_frames))
    return _described(_Earlier.of(changes), due, left, _Proof(left, [*changes.causes]), stale)


def with_new_look(
    changes: ChangedFrames, finished_again: Collection[int], lacking_raw_passes: Set[int]
) -> ChangedFrames:
    """Add to a new version's description which frames are made from raw passes, and which not."""
    rendered = {*listed_frames(changes.frames)}.difference(finished_again)
    lacking = rendered & lacking_raw_passes
    if not finished_again:
        return _with_sentence(changes, _NO_PASSES.format(_some(lacking))) if lacking else changes
    reasons = (_CHANGED, rendered - lacking), (_NO_PASSES, lacking)
    notice = Notice(codes.NEW_LOOK, {
        "finished": _some(finished_again),
        "rendered": "".join(f" {why.format(_some(frames))}" for why, frames in reasons if frames),
        "kept": f" The others are kept from “{changes.job_title}”." * bool(changes.kept),
    })  # fmt: skip
    listed = format_frames(finished_again)
    return structs.replace(changes, finished_again=listed, notice=notice, sentence=str(notice))


async def _was_saved(wanted: SubmissionWanted, scan: ScanResult) -> bool:
    return not await drives.run(wanted.blendfile, all, map(is_unchanged, scan.files))


async def _decided(
    comparison: Comparison, search: KeySearch, estimate: NewVersion, frames: set[int]
) -> NewVersion:
    """Keep each frame whose key, the digest of its evaluated scene, an earlier version has.

    For frames without a key, the estimate from comparing files still holds, unless a key has
    contradicted that estimate in another frame.
    """
    origins = {one.frame: one for one in search.origins()}
    same_job, same = "", set[int]()
    if estimate.keep:
        same_job, same = estimate.keep["job_id"], {*listed_frames(estimate.keep["frames"])}
    compared = search.compared_frames(same_job)
    is_disproved = not all(compared.get(frame, True) for frame in same)
    if is_disproved or search.needs_earlier_frames:
        same = set()
    for frame in same - compared.keys():
        origins.setdefault(frame, Origin(frame, same_job, frame))
    counts = Counter(one.job_id for one in origins.values())
    job_id = max(counts, key=counts.__getitem__, default=estimate.changes.job_id)
    has_causes = job_id == estimate.changes.job_id and frames - origins.keys()
    causes = [*estimate.changes.causes] if has_causes else []
    if has_causes and is_disproved:
        causes.insert(min(len(causes), 1), _FILES_DISPROVED)
    obstacle = search.obstacle and f"Frames cannot be compared because of {search.obstacle}."
    kept = {*origins}
    earlier = _Earlier(job_id, job_id and await comparison.title(job_id))
    changes = _described(earlier, frames - kept, kept, _Proof(kept, causes, obstacle))
    if moved := [one.frame for one in origins.values() if one.earlier_frame != one.frame]:
        changes = _with_sentence(changes, _MOVED.format(_some(moved)))
    keep = Keep(
        job_id=job_id, frames=format_frames(kept), proved=True, origins=(*origins.values(),)
    )
    raw_passes = search.raw_passes()
    doubted = (kept - same) | (raw_passes.keys() - kept)
    return NewVersion(
        changes,
        keep=msgspec.to_builtins(keep) if kept else None,
        keys=StoredKeys(search.maker, search.keys) if search.keys else None,
        obstacle=obstacle,
        for_video=dict.fromkeys(search.for_video(), search.pixels) if search.pixels else {},
        raw_passes=raw_passes,
        lacking_raw_passes=search.lacking_raw_passes(),
        doubts=Doubts(doubted, edits=estimate.changes.causes),
    )


async def _after_miniatures(
    version: NewVersion, check: Miniatures, frame_s: float, frames: set[int]
) -> NewVersion:
    """Check doubtful reused frames with small test renders. If one differs, reuse no frame."""
    doubts = version.doubts
    if not (doubts.frames and is_check_wanted()):
        return version
    origins = msgspec.convert(version.keep, Keep).origins if version.keep else ()
    kept = {one.frame: FrameOfJob(one.job_id, one.earlier_frame) for one in origins}
    finished_again = {
        frame: FrameOfJob(job_id, earlier.frame)
        for frame, (job_id, earlier) in version.raw_passes.items()
        if frame not in kept
    }
    reused = len(kept) + len(finished_again)
    limit_s = min(budget.time_for_miniatures_s(reused, frame_s), LONGEST_MINIATURES_S)
    if not limit_s:
        return version
    began_s = clock.steady_s()
    await check.run({at: kept[at] for at in doubts.frames & kept.keys()}, finished_again, limit_s)
    if check.differing is not None:
        why = _MINIATURE_DIFFERS.format(check.differing) + overlooked(doubts.edits)
        changes = _described(_Earlier.of(version.changes), frames, set(), _Proof(set(), [], why))
        return NewVersion(changes, keys=version.keys, obstacle=why)
    spent_share = (clock.steady_s() - began_s) / (reused * frame_s)
    return version._replace(
        doubts=Doubts(doubts.frames - check.confirmed, spent_share, doubts.edits)
    )


async def _by_files(comparison: Comparison, new: JobSource, scan: ScanResult | None) -> NewVersion:
    wanted = new.wanted
    frames, only = new.frames, {*listed_frames(wanted.only_frames)}
    if only:
        _check_request(new, only)
    earlier = await asyncio.to_thread(comparison.sources.find, paths=[wanted.blendfile])
    old, usable = await _last_version(comparison, earlier, new, frames - only)
    if old is None:
        if only:
            raise Refused(_NO_VERSION, remedy=_RENDER_ALL)
        return NewVersion(_described(_Earlier(), frames, set(), _Proof(set(), [], _NO_VERSION)))
    title = await comparison.title(old.job_id)
    if only:
        _check_picture(old, title, new, scan.picture if scan else None)
    proof = await _prove(comparison, earlier, old, new)
    if scan and await _was_saved(wanted, scan):
        proof = _Proof(set(), proof.causes, _SAVED_MEANWHILE)
    kept = usable if only else usable & proof.same
    keep = {"job_id": old.job_id, "frames": format_frames(kept), "proved": not only}
    # A kept frame is stale if its picture may have changed. If the files cannot be compared, the
    # artist's choice of frames is trusted, and no further frame becomes stale.
    stale = kept & await comparison.stale_frames(old)
    stale |= kept - proof.same if proof.causes and not proof.obstacle else set()
    if only and (old.frames & frames) - only - kept:
        proof = proof._replace(causes=[f"“{title}” is unfinished", *proof.causes])
    changes = _described(_Earlier(old.job_id, title), frames - kept, kept, proof, stale)
    doubts = Doubts(edits=changes.causes)
    return NewVersion(changes, keep if kept else None, format_frames(stale), doubts=doubts)


def _described(
    earlier: _Earlier, due: set[int], kept: set[int], proof: _Proof, stale: Collection[int] = ()
) -> ChangedFrames:
    code = codes.SOME
    if not kept:
        code = codes.ALL
    elif not due:
        code = codes.CURRENT if proof.is_current else codes.NONE
    elif stale:
        code = codes.SOME_OF_CHANGED
    notice = Notice(code, {
        "job": earlier.title, "frames": _some(due), "others": _some(stale),
        "because": _because(proof.causes),
        "obstacle": proof.obstacle,
    })  # fmt: skip
    return ChangedFrames(
        job_id=earlier.job_id, job_title=earlier.title,
        frames=format_frames(due), count=len(due), kept=len(kept),
        causes=tuple(proof.causes[:_MAX_CAUSES]), is_current=code == codes.CURRENT, notice=notice,
        sentence=str(notice).strip(),
    )  # fmt: skip


def _with_sentence(changes: ChangedFrames, sentence: str) -> ChangedFrames:
    text = f"{changes.sentence} {sentence}"
    notice = changes.notice.with_values(text=text)
    return structs.replace(changes, notice=notice, sentence=text)


def _because(causes: Sequence[str]) -> str:
    return f", as {join_names(causes, 3)}" if causes else ""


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


def _check_picture(old: JobSource, title: str, new: JobSource, now: Picture | None) -> None:
    """Refuse to keep frames of another size or format, as a sequence must not mix them."""
    before = old.picture or now
    if now and before and before.size != now.size:
        problem = f"“{title}” has frames of {before.size} pixels, but the scene has {now.size} now."
    elif (now and before != now) or _FORMAT & differing_settings(old, new):
        problem = f"The frames of “{title}” have another file format, or other channels or depth."
    else:
        return
    raise Refused(problem, remedy="Render all frames, or undo that change in Blender.")


async def _last_version(
    comparison: Comparison, earlier: Sequence[JobSource], new: JobSource, wanted: set[int]
) -> tuple[JobSource | None, set[int]]:
    """Return the last version with the same settings, and the wanted frames that it can supply.

    A version that covers less than half of the wanted frames, such as a test of a fix, is only
    chosen if no other version covers more.
    """
    frames_of = _frames_on_request if new.wanted.only_frames else _comparable_frames
    best: tuple[JobSource | None, set[int]] = None, set()
    most = -1
    for old in earlier:
        frames = await frames_of(comparison, old) if has_same_settings(old, new) else None
        if frames is None or await comparison.other_overrides(old):
            continue
        if (count := len(frames.covered & wanted)) > most:
            best, most = (old, frames.finished & wanted), count
        if 2 * count >= len(wanted):
            break
    return best


async def _frames_on_request(comparison: Comparison, old: JobSource) -> _Frames | None:
    """Return the frames that `--only` can keep from a job; None if the job cannot supply any.

    An unfinished job is not passed over, because frames of an older job would undo the fix that it
    renders.
    """
    status = await comparison.status(old.job_id)
    if status == "completed":
        return _Frames(old.frames, old.frames)
    if status in ("canceled", "deleted"):
        return None
    listed = await comparison.finished_frames(old.job_id)
    finished = {one.frame for one in listed.frames}
    return None if status == "failed" and not finished else _Frames(old.frames, finished)


async def _comparable_frames(comparison: Comparison, old: JobSource) -> _Frames | None:
    """Return the frames of a completed job that were made from its own files; None for other jobs.

    Frames that the artist has had the job keep without proof are left out, as they show an older
    file.
    """
    if await comparison.status(old.job_id) != "completed":
        return None
    kept = (await comparison.farm.call(routes.FETCH_JOB_DETAILS, old.job_id)).kept
    own = old.frames - {*listed_frames(kept.frames if kept and not kept.proved else "")}
    if old.output:
        return _Frames(own, own)
    frames = (await comparison.finished_frames(old.job_id)).frames
    return _Frames(own, own & await frames_of_submitted_files(comparison, old, frames))


async def _prove(
    comparison: Comparison, earlier: Sequence[JobSource], old: JobSource, new: JobSource
) -> _Proof:
    if new.job.get("type") != DEFAULT_JOB_TYPE:
        return _Proof(set(), [], "Frames of this job type cannot be compared.")
    found, settings = await comparison.changes(old), differing_settings(old, new)
    others = [*found.others, *other_surroundings(old, new), *await comparison.other_tools(old)]
    if old.job.get("blender") != new.job.get("blender"):
        others.append("the version of Blender changed")
    if not (others or found.scene.named) and (keys := sorted(settings - BESIDES_PICTURES)):
        others.append(f"settings differ ({join_names(keys, 3)})")
    causes = [*dict.fromkeys((*others, *found.causes))]
    if obstacle := await _obstacle(comparison, earlier, old, new) or found.scene.obstacle:
        return _Proof(set(), causes, obstacle)
    if others or settings - BESIDES_PICTURES:
        return _Proof(set(), causes)
    is_current = not (settings or found.besides or await comparison.other_frames(old, earlier))
    return _Proof(old.frames - {*listed_frames(found.scene.frames)}, causes, "", is_current)


async def _obstacle(
    comparison: Comparison, earlier: Sequence[JobSource], old: JobSource, new: JobSource
) -> str:
    """Return why comparing files would prove nothing about the frames, or "" if it would."""
    for job_id in awaited_ids(new.job):
        if await comparison.status(job_id) != "completed":
            return "The job may read results that another one has yet to make."
    # If results are delivered, and not saved to a shared folder, the farm notices by its own
    # records that frames were replaced.
    if old.output:
        return ""
    cause = await comparison.replaced(old, earlier)
    return cause and f"In the shared folder, {cause}."
