"""Find out which versions of a shot are in an output folder, and put the answer into words.

The web page, the add-on's panel and the terminal all show this answer, and add nothing to it.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from enum import Enum, auto
from typing import Final, NamedTuple

from flamenco_p2p.common.notices import Notice, Value
from flamenco_p2p.common.notices import folders as codes
from flamenco_p2p.common.text import count_noun, join_names
from flamenco_p2p.farm.folders import FolderContents, FolderPart, FolderVideo, SetAsideRetouch
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.farm.job_views import Action, ActionKind, JobNotice, NamedJob, Severity, Topic
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames
from flamenco_p2p.rules.jobs.job_views import shown

_OTHER_JOB: Final = "another job"
_MOST_NAMED: Final = 3


class FileState(Enum):
    MISSING = auto()
    RENDERED = auto()
    RETOUCHED = auto()


class SeenFile(NamedTuple):
    """What was found at the path where a result belongs.

    A *retouch* is a picture that a person has edited. `holders` are the jobs whose picture is at
    the path, unchanged or retouched. `set_aside` is the new name of a retouch that was renamed to
    make room for the result.
    """

    frame: int | None
    state: FileState
    holders: Set[JobId] = frozenset()
    set_aside: str = ""


class Version(NamedTuple):
    """One job of a shot, to be compared with an output folder.

    `paths` are the paths of its results. `is_at_work` is true while more results will arrive.
    """

    job: JobId
    title: str
    paths: Set[str]
    is_completed: bool
    is_at_work: bool = False
    can_make_final_video: bool = False
    has_final_video: bool = False
    is_numbered: bool = True


def main_version(versions: Sequence[Version], files: Mapping[str, SeenFile]) -> Version:
    """Return the newest version whose pictures are in the folder.

    Without any, return the newest completed version that has results, or else the newest of all.
    `versions` must be sorted newest first.
    """
    present = _without_needless(versions, files)
    completed = (one for one in versions if one.is_completed and one.paths)
    return present[0] if present else next(completed, versions[0])


def _without_needless(versions: Sequence[Version], files: Mapping[str, SeenFile]) -> list[Version]:
    """Return the versions that are needed to account for the files, in their given order.

    A version that is only partly there is left out if a completed version has the same pictures.
    """
    held = {one.job: {at for at in files if one.job in files[at].holders} for one in versions}
    taken = {at for at, one in files.items() if one.holders}

    def is_whole(version: Version) -> bool:
        return version.is_completed and version.paths & taken <= held[version.job]

    found: list[Version] = []
    explained: set[str] = set()
    for one in versions:
        if is_whole(one) and explained <= held[one.job] and not any(map(is_whole, found)):
            found, explained = [], set()
        if not held[one.job] <= explained:
            found.append(one)
            explained |= held[one.job]
    return found


def folder_contents(
    folder: str,
    versions: Sequence[Version],
    files: Mapping[str, SeenFile],
    videos: Sequence[FolderVideo],
    *,
    is_shared: bool,
) -> FolderContents:
    """Describe a folder: its versions, its retouched and missing frames, and its videos.

    `versions` must be sorted newest first. `videos` have been compared with the `main_version`.
    """
    main, present = main_version(versions, files), _without_needless(versions, files)
    expected = {path for one in (main, *present) for path in one.paths}
    missing = {at: files[at] for at in expected if files[at].state is FileState.MISSING}
    retouched = [one for one in files.values() if one.state is FileState.RETOUCHED]
    set_aside = {
        one.frame: SetAsideRetouch(one.frame, one.set_aside)
        for one in files.values()
        if one.set_aside and one.frame is not None and one.state is FileState.RENDERED
    }
    parts = tuple(_parts(present, files))
    is_arriving = any(one.is_at_work for one in present)
    is_only_job = len(versions) == 1 and not main.is_numbered
    named_parts = () if is_only_job and all(one.job_id for one in parts) else parts
    lacks_final = not any(one.is_final and one.fits for one in videos)
    make_final = [_for(main, ActionKind.MAKE_FINAL_VIDEO, "Make final video")]
    is_whole = not missing and all(one.is_whole for one in parts[:1])
    if not (main.can_make_final_video and lacks_final and is_whole):
        make_final = []
    notices = [
        *_version_notices(named_parts, retouched, is_arriving=is_arriving),
        *_missing_notices(main, missing, is_shared=is_shared),
        *_set_aside_notices([set_aside[frame] for frame in sorted(set_aside)]),
        *(() if is_arriving else _video_notices(videos, make_final)),
    ]
    if main.has_final_video and main.is_completed and not any(one.is_final for one in videos):
        notices.append(_shown(codes.VIDEO_IS_MISSING, {}, Severity.INFO, *make_final))
    return FolderContents(
        folder=folder,
        job_id=format_id(main.job),
        parts=parts,
        retouched=_frames(retouched),
        missing=_frames(missing.values()),
        missing_files=len(missing),
        set_aside=tuple(set_aside[frame] for frame in sorted(set_aside)),
        videos=tuple(videos),
        notices=tuple(notices),
        action=next((action for one in notices for action in one.actions), None),
        offers=tuple(make_final),
    )


def _parts(present: Sequence[Version], files: Mapping[str, SeenFile]) -> Iterator[FolderPart]:
    left = {at: one for at, one in files.items() if one.state is not FileState.MISSING}
    others = {at for at, one in left.items() if one.holders or one.state is FileState.RENDERED}
    for version in present:
        own = [left.pop(at) for at in [*left] if version.job in left[at].holders]
        is_whole = all(version.job in files[at].holders for at in version.paths & others)
        yield FolderPart(format_id(version.job), version.title, _frames(own), is_whole)
    if unknown := [one for one in left.values() if one.state is FileState.RENDERED]:
        yield FolderPart("", _OTHER_JOB, _frames(unknown), is_whole=False)


def _version_notices(
    parts: Sequence[FolderPart], retouched: Collection[SeenFile], *, is_arriving: bool
) -> Iterator[JobNotice]:
    jobs = tuple(NamedJob(one.job_id, one.title) for one in parts if one.job_id)
    frames = _frames(retouched)
    retouches: dict[str, Value] = {
        "frames": named_frames(frames),
        "count": count_noun(len(listed_frames(frames)), "retouched frame"),
    }
    if len(parts) == 1:
        code = codes.HAS_RETOUCHES if frames else codes.HAS_VERSION
        severity = Severity.INFO if jobs else Severity.WARNING
        yield _shown(code, {"job": parts[0].title, **retouches}, severity, jobs=jobs)
        return
    if parts:
        named = [f"{named_frames(one.frames)} of {one.title}" for one in parts]
        is_meant = is_arriving or all(one.is_whole for one in parts)
        values: dict[str, Value] = {"count": len(parts), "parts": join_names(named, _MOST_NAMED)}
        yield _shown(
            codes.MIXED, values, Severity.INFO if is_meant else Severity.WARNING, jobs=jobs
        )
    if frames:
        yield _shown(codes.RETOUCHED, retouches, Severity.INFO)


def _missing_notices(
    main: Version, missing: Mapping[str, SeenFile], *, is_shared: bool
) -> Iterator[JobNotice]:
    if not missing:
        return
    frames = _frames(missing.values())
    what, count = named_frames(frames), count_noun(len(listed_frames(frames)), "frame")
    if not frames:
        what = join_names(sorted(one.rpartition("/")[2] for one in missing), _MOST_NAMED)
        count = count_noun(len(missing), "file")
    # Missing frames in a shared folder cannot be fetched. No re-render is offered instead, as the
    # scene may have changed since.
    can_fetch = main.is_completed and not is_shared and not main.paths.isdisjoint(missing)
    actions = [_for(main, ActionKind.FETCH_MISSING, "Fetch missing results")] if can_fetch else []
    code = codes.MISSING_FOR_GOOD if is_shared else codes.MISSING
    yield _shown(code, {"what": what, "count": count}, Severity.WARNING, *actions)


def _set_aside_notices(set_aside: Sequence[SetAsideRetouch]) -> Iterator[JobNotice]:
    if len(set_aside) == 1:
        values: dict[str, Value] = {"frame": set_aside[0].frame, "file": set_aside[0].name}
        yield _shown(codes.SET_ASIDE, values, Severity.INFO)
    elif set_aside:
        values = {
            "frames": join_names(format_frames(one.frame for one in set_aside).split(",")),
            "files": join_names([one.name for one in set_aside], _MOST_NAMED),
        }
        yield _shown(codes.SEVERAL_SET_ASIDE, values, Severity.INFO)


def _video_notices(
    videos: Sequence[FolderVideo], make_final: Sequence[Action]
) -> Iterator[JobNotice]:
    def names(some: Collection[FolderVideo]) -> dict[str, Value]:
        return {"file": join_names([one.name for one in some], _MOST_NAMED)}

    finals = [one for one in videos if one.is_final and not one.is_edited]
    previews = [one for one in videos if not (one.is_final or one.is_edited)]
    outdated = [one for one in finals if not one.fits]
    if len(outdated) < len(finals):
        yield _shown(codes.VIDEO_FITS, names([one for one in finals if one.fits]), Severity.INFO)
        if outdated:
            yield _shown(codes.VIDEO_IS_LEFT, names(outdated), Severity.WARNING)
    elif outdated:
        yield _shown(codes.VIDEO_IS_OUTDATED, names(outdated), Severity.WARNING, *make_final)
    elif previews and not any(one.fits for one in previews):
        yield _shown(codes.PREVIEW_IS_OUTDATED, {}, Severity.INFO)
    if edited := [one for one in videos if one.is_edited]:
        yield _shown(codes.VIDEO_IS_EDITED, names(edited), Severity.INFO)


def unreadable_folder(why: str) -> FolderContents:
    return FolderContents(notices=(_shown(codes.UNREADABLE, {"why": why}, Severity.WARNING),))


def _shown(
    code: str,
    values: dict[str, Value],
    severity: Severity,
    *actions: Action,
    jobs: tuple[NamedJob, ...] = (),
) -> JobNotice:
    return shown(Notice(code, values), Topic.OTHER, severity, *actions, jobs=jobs)


def _for(version: Version, kind: ActionKind, label: str) -> Action:
    return Action(kind, label, jobs=(format_id(version.job),))


def _frames(files: Collection[SeenFile]) -> str:
    return format_frames({one.frame for one in files if one.frame is not None})


def named_frames(frames: str) -> str:
    """Return "frame 2" or "frames 2 and 8-10"; "files" for results without a frame."""
    if not frames:
        return "files"
    return f"frame{'s' * (len(listed_frames(frames)) > 1)} {join_names(frames.split(','))}"
