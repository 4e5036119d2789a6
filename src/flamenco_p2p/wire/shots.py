"""Saved files that this machine's node submits by itself, and whether a job is out of date."""

from typing import Annotated, Any, Literal

from msgspec import Meta, Struct

from flamenco_p2p.wire.submissions import BlenderProfile, ChangedFrames, WantedWay


class ShotsWanted(Struct, frozen=True, kw_only=True):
    """Saved files to submit, as `flamenco-p2p submit` does.

    `paths`: absolute, of .blend files and folders. `job`: any fields of submitJob, for all jobs;
    settings that it lacks are read from each scene. `scene_output`: save the frames where each
    scene says. `changed`: submit only files that are out of date. `blender_path`: the artist's
    Blender. `profile`: by default, what each scene needs. `each`, `draft`: the combinations of each
    file. The others: as for one submission.
    """

    paths: Annotated[tuple[str, ...], Meta(min_length=1)]
    job: dict[str, Any] = {}
    scene_output: bool = False
    changed: bool = False
    each: dict[str, Literal["all"] | list[Any]] = {}
    draft: bool = False
    way: WantedWay = "auto"
    output: str = ""
    missing_ok: bool = False
    whole_folders: tuple[str, ...] = ()
    profile: BlenderProfile | None = None
    copied_addons: tuple[str, ...] = ()  # modules that may be copied for files that use them
    blender_path: str = ""
    only_frames: str = ""
    changed_frames: bool = False


class ShotFailure(Struct, frozen=True, kw_only=True):
    """Why a file is not submitted. `file`: its name; "" if this is about all files."""

    file: str = ""
    message: str
    remedy: str = ""


class ShotsSubmission(Struct, frozen=True, kw_only=True):
    """The progress of a submission of saved files.

    `notice`: the present step; at the end, what was out of date. `job_ids`: the jobs so far.
    `warning`: such as that files in the place of their results were renamed.
    """

    id: str
    state: Literal["submitting", "done", "failed", "aborted"] = "submitting"
    notice: str = ""
    warning: str = ""
    job_ids: tuple[str, ...] = ()
    failures: tuple[ShotFailure, ...] = ()


class JobChanges(Struct, frozen=True, kw_only=True):
    """What has changed since a job was submitted.

    `blendfile`: "" unless the job is from the caller's machine. `causes`: such as "wood.png
    changed"; none if it is up to date. `newer_job`: a later job that renders the same, if any.
    `since_skipped`: what has changed since the frames were rendered that the job has skipped.
    `lost_results`: what has become of a completed job's frames, such as "results are missing".
    `new_version`: if it is out of date, what rendering it again with `changed_frames` would do.
    """

    blendfile: str = ""
    causes: tuple[str, ...] = ()
    newer_job: str = ""
    since_skipped: tuple[str, ...] = ()
    lost_results: str = ""
    new_version: ChangedFrames | None = None
