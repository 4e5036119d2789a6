"""Submits a saved scene as a job, exactly once, even if the node restarts meanwhile.

This machine's node finds, reads and uploads the scene's files.
"""

from __future__ import annotations

import os
import platform
import uuid
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any

from flamenco_p2p.common.frames.output_files import (
    OutputFiles,
    output_files,
    overwritten_files,
    without_existing,
)
from flamenco_p2p.common.jobs.following import RETRY_S, Retry, follow_submission
from flamenco_p2p.common.jobs.new_job import NewJob
from flamenco_p2p.common.jobs.typed_times import parse_deadline, read_time
from flamenco_p2p.common.results.own_workers import is_own_worker
from flamenco_p2p.common.results.protection import protect_all
from flamenco_p2p.common.results.retouches import retouches_text
from flamenco_p2p.common.results.writer import Writer
from flamenco_p2p.in_blender.submission.scene_output import SceneOutput

from . import answers
from .background import ProgressReporter, run_blocking
from .errors import FarmError, NodeUnreachable, RequestRefused, Stopped
from .farm_client import FarmClient, submitter
from .formatting import counted, join_names
from .frames import frames_of, frames_text
from .remote_node import Uploads, packed_job

POLL_S = 1  # A click on Cancel takes effect within this time.
RETRY_FOR_S = 20.0
Reporter = ProgressReporter[answers.Submission]


class FilesMoved(FarmError):
    """Files of the scene are missing, but the node has found all of them in other places."""

    def __init__(self, problems: Sequence[answers.Problem]) -> None:
        more = f"{len(problems) - 1} more were moved, too." if problems[1:] else ""
        super().__init__(problems[0].short_sentence, more)
        self.problems = tuple(problems)


class NeedsConsent(FarmError):
    """The job has a problem, such as a missing file, but may be submitted anyway."""


class FramesExist(FarmError):
    """The job would replace files that the farm did not make. The artist has to agree."""

    def __init__(self, paths: Sequence[str], noun: str, of_farm: int, retouches: str = "") -> None:
        """Word the question about the files that would be replaced.

        `paths` are the artist's files, except for retouches, which the sentence `retouches`
        describes. `of_farm` counts the files of earlier jobs that would be replaced, too.
        """
        super().__init__(f"{retouches} {_replacing_text(paths, noun, of_farm)}".strip())
        self.paths, self.of_farm = paths, of_farm


def _replacing_text(paths: Sequence[str], noun: str, of_farm: int) -> str:
    if not paths:
        return ""
    folders = [Path(one).parent for one in paths]
    place = os.path.commonpath([one for one in folders if one.anchor == folders[0].anchor])
    more = f", and {of_farm:,} more of earlier jobs" if of_farm else ""
    kept = "Files that the farm has not made are kept, with the ending .old."
    return f"{counted(len(paths), noun)} in {place} would be replaced{more}. {kept}"


class NoFrameMissing(FarmError):
    """All frames exist and *Overwrite* is off, so the job would render nothing."""


@dataclass(frozen=True, kw_only=True)
class JobRequest(NewJob):
    """The job to submit. Its settings are complete, with paths on this machine."""

    blendfile: str
    missing_ok: bool = False
    # The profile lists the add-ons and the colour configuration that the scene needs.
    profile: Mapping[str, Any] = field(default_factory=dict)
    whole_folders: tuple[str, ...] = ()  # These folders are copied with everything in them.
    # None unless the frames are saved where Blender would save them.
    output: SceneOutput | None = None
    replace: bool = False  # True if the artist agrees that existing frames are replaced.
    blender: str = ""  # This is the path of the running Blender's executable.
    # The recipe records the artist's choices, for submitting the file again; see
    # `wire.submissions.Recipe`.
    recipe: Mapping[str, Any] = field(default_factory=dict)
    # True if the job renders on the GPU once its overrides are applied. None leaves that to the
    # file.
    gpu: bool | None = None
    # If set, only these frames are rendered, and the others are kept from the last version.
    only_frames: str = ""
    # True if the node finds the changed frames, and only those are rendered.
    changed_frames: bool = False

    def body(self, submitter: str) -> dict[str, Any]:
        job = super().body(submitter)
        if self.gpu is not None:
            job["device"] = {"gpu": self.gpu, **job.get("device", {})}
        return job

    def for_own_node(self) -> dict[str, Any]:
        body = {
            "blendfile": self.blendfile,
            "job": self.body(submitter()),
            "missing_ok": self.missing_ok,
            "profile": dict(self.profile),
            "whole_folders": list(self.whole_folders),
            "blender_path": self.blender,
            "only_frames": self.only_frames,
            "changed_frames": self.changed_frames,
        }
        if self.recipe:
            more = {"scene_output": bool(self.output), "whole_folders": self.whole_folders}
            body["recipe"] = {**self.recipe, **more}
        return body


def submit_scene(
    client: FarmClient, request: JobRequest, reporter: Reporter, uploads: Uploads | None = None
) -> str:
    """Submit a job, and return its id.

    Retries use the same idempotency key, so that they create only one job. Raises `FarmError`. If
    the artist cancels, it raises `Stopped` and leaves no job behind.
    """
    key, uploads = str(uuid.uuid4()), {} if uploads is None else uploads
    if client.node.is_here:
        job_id = run_blocking(_submit_here(client, request, key, reporter))
    else:
        job_id = run_blocking(_submit_elsewhere(client, request, key, reporter, uploads))
    # The artist has canceled while the node's last answer was on its way.
    if reporter.stop_requested.is_set():
        client.delete_job(job_id)
        raise Stopped
    return job_id


async def _submit_here(
    client: FarmClient, request: JobRequest, key: str, reporter: Reporter
) -> str:
    async def begin() -> answers.Submission:
        return client.begin_submission(request.for_own_node(), key)

    async def progress(id_: str) -> answers.Submission | None:
        return client.submission(id_, POLL_S)

    try:
        final = await follow_submission(begin, progress, reporter.report, _retry(client, reporter))
    except NodeUnreachable as error:
        raise FarmError(
            "The node on this machine has stopped.",
            "Start it and submit again. Files that it has read are not read again.",
        ) from error
    except Stopped:
        if reporter.progress.id:
            _revoke(client, reporter.progress.id)
        raise
    if final.state != "done":
        raise _failure(final)
    return final.job_id


def _revoke(client: FarmClient, id_: str) -> None:
    """Abort a submission, and delete its job if that was created meanwhile."""
    try:
        client.abort_submission(id_)
    except RequestRefused:
        if (submission := client.submission(id_, 0)) and submission.job_id:
            client.delete_job(submission.job_id)
    except NodeUnreachable:
        return


async def _submit_elsewhere(
    client: FarmClient, request: JobRequest, key: str, reporter: Reporter, uploads: Uploads
) -> str:
    """Submit a job to a node on another machine, and return the job's id.

    The scene is packed and uploaded, unless it is in a folder that all machines share.
    """
    folders = client.shared_folders(platform.system().lower())
    is_shared = any(_is_below(request.blendfile, folder) for folder in folders)
    job = request.body(submitter())
    if is_shared:
        _protect_from_flamenco_workers(client, request)
    else:
        job = packed_job(client, job, request.blender, reporter, uploads)
    reporter.check_stopped()

    async def send() -> str:
        job_id = client.submit(job, key).id
        if not is_shared:
            client.confirm_upload(job_id)
        return job_id

    try:
        return await _retry(client, reporter)(send)
    except FarmError as error:
        if _is_temporary(error):
            raise NodeUnreachable("The farm does not answer.", "Try again in a moment.") from error
        raise


def _retry(client: FarmClient, reporter: Reporter) -> Retry:
    """Return a `Retry` that repeats requests while the node restarts or a manager is elected."""
    pauses_s = [RETRY_S] * int(RETRY_FOR_S / RETRY_S)
    return Retry(_is_temporary, lambda: pauses_s, partial(client.pause, reporter))


def _is_temporary(error: Exception) -> bool:
    if isinstance(error, RequestRefused):
        return error.status in (502, 503, 504)
    return isinstance(error, NodeUnreachable)


def _failure(submission: answers.Submission) -> FarmError:
    blocking = [one for one in submission.problems if one.blocks]
    if blocking and all(one.found_at for one in blocking):
        return FilesMoved(blocking)
    fallback = blocking[0].sentence if blocking else "The job was not submitted."
    return (NeedsConsent if blocking else FarmError)(
        submission.error or fallback, submission.remedy
    )


def _is_below(path: str, folder: str) -> bool:
    below, above = (os.path.normcase(os.path.abspath(one)) for one in (path, folder))  # noqa: PTH100
    return below.startswith(above.rstrip(os.sep) + os.sep)


def request_for_missing(client: FarmClient, request: JobRequest) -> JobRequest:
    """Check the scene's output folder, and return the request for the frames to render.

    As in Blender, existing frames are left out if *Overwrite* is off. For files that the job will
    replace, this gets the node's permission, and makes backups if the node would not. Raises
    `FramesExist` if the artist has to agree first, and `NoFrameMissing` if no frame is left.
    """
    output = request.output
    if output is None:
        return request
    rendered = {"frames": request.only_frames} if request.only_frames else {}
    files = files_of(output, {**request.settings, **rendered})
    paths = {output.name_of(path): path for path in files.results}
    look = partial(
        client.existing_output if client.node.is_here else _existing_output_here,
        blendfile=request.blendfile,
        folder=output.folder,
        passes=[],
        overwrites=bool(request.settings.get("overwrite")),
    )
    if not output.overwrite:
        existing = [paths[name] for name in look(names=[*paths], replace=False).existing]
        settings = without_existing(request.settings, files, existing, frames_text)
        if not settings["frames"]:
            if placeholders := placeholders_text(request):
                raise NoFrameMissing("No frame is left to render.", placeholders)
            raise NoFrameMissing(
                "All frames were there already.",
                "Enable Overwrite to render them again.",
            )
        request = replace(request, settings=settings) if existing else request
        files, paths = files_of(output, settings), {}
    passes = [*map(output.name_of, files.passes)]
    seen = look(names=[*paths], replace=request.replace, passes=passes)
    found, others = seen.existing, seen.others
    if others and not request.replace:
        foreign = [one for one in others if one not in seen.retouched]
        noun = "frame" if not output.video and all(one in paths for one in foreign) else "file"
        frames = {output.name_of(path): frame for path, frame in files.frames.items()}
        raise FramesExist(
            [str(Path(output.folder, one)) for one in foreign],
            noun,
            len({*found} - {*others}),
            retouches_text(seen.retouched, frames),
        )
    if found and not request.replace and "overwrite" not in request.settings:
        # This job type has no `overwrite` setting, so its results replace existing files only after
        # an explicit request.
        look(names=[*paths], replace=True, passes=passes)
    return request


def _protect_from_flamenco_workers(client: FarmClient, request: JobRequest) -> None:
    """Back up the artist's files in a shared folder, if a Flamenco worker could overwrite them.

    A node does this when it submits a job. Without a node on this machine, the add-on has to.
    """
    frames = frames_of(str(request.settings.get("frames", "")))
    paths = [*filter(os.path.lexists, overwritten_files(request.settings, frames))]
    if paths and not all(map(is_own_worker, client.worker_versions())):
        _protect(paths)


def _protect(paths: Iterable[str | Path]) -> None:
    try:
        protect_all(paths)
    except OSError as error:
        raise FarmError(
            f"“{error.filename2}” would be overwritten, and no copy of it can be kept: "
            f"{error.strerror or error}.",
            "Move that file to another folder.",
        ) from error


def files_of(output: SceneOutput, settings: Mapping[str, Any]) -> OutputFiles:
    """Return the files that a job with these settings will write.

    `output` supplies the settings that the job's type lacks.
    """
    frames = frames_of(str(settings.get("frames", "")))
    own = {key: settings.get(key, value) for key, value in output.settings.items()}
    return output_files(own | {"image_file_extension": output.extension}, frames)


def placeholders_text(request: JobRequest) -> str:
    """Return a warning about empty files that are skipped as existing frames, or "".

    The warning also says how to get these frames rendered. This function blocks on the disk.
    """
    output, empty = request.output, []
    if output is None or output.overwrite:
        return ""
    for path in map(Path, files_of(output, request.settings).frames):
        with suppress(OSError):  # A missing frame is rendered, and needs no warning.
            if not path.stat().st_size:
                empty.append(f"“{path.name}”")
    verb, them = ("were", "them") if empty[1:] else ("was", "it")
    why = f"{join_names(empty)} {verb} empty, and {verb} skipped, as Overwrite is off."
    return f"{why} Delete {them}, and render again." if empty else ""


def _existing_output_here(
    *, folder: str, names: list[str], passes: list[str], replace: bool, overwrites: bool, **_: str
) -> answers.ExistingOutput:
    """Do the work of `FarmClient.existing_output` on a machine that has no node.

    If the job cannot overwrite files, machines would skip its existing frames. With `replace`,
    these frames are therefore renamed.
    """
    paths = {name: os.path.join(folder, name) for name in (*names, *passes)}  # noqa: PTH118
    existing = [name for name, path in paths.items() if os.path.lexists(path)]
    writer = Writer.for_shared(folder)
    if overwrites or not names:
        others = [name for name in existing if not writer.is_farms(Path(paths[name]))]
        retouched = [name for name in others if writer.is_retouch(Path(paths[name]))]
        return answers.ExistingOutput(existing, others, retouched=retouched)
    for name in existing if replace else ():
        writer.set_aside(Path(paths[name]))
    return answers.ExistingOutput(existing, existing)


def job_conditions(
    *,
    after: str,
    by_frame: bool,
    not_before: str,
    max_machines: int,
    limits: str,
    now: datetime,
    done_by: str = "",
) -> dict[str, Any]:
    """Turn the panel's fields on when and where a job may run into the API's conditions.

    `now` is the local time without a time zone. Raises `FarmError` if a typed time is invalid.
    """
    conditions = {
        "after": [{"job_id": after, "by_frame": by_frame}] if after else [],
        "not_before": _instant(read_time, not_before.strip(), now, "Not Before"),
        "done_by": _instant(parse_deadline, done_by, now, "Done By"),
        "max_machines": max_machines,
        "limits": [name for name in limits.split(",") if name.strip()],
    }
    return {name: value for name, value in conditions.items() if value}


def _instant(
    read: Callable[[str, datetime], datetime | None], text: str, now: datetime, label: str
) -> str:
    try:
        return at.astimezone().isoformat() if text and (at := read(text, now)) else ""
    except FarmError as error:
        raise FarmError(f"{label}: {error.problem}", error.remedy) from None
    except (ValueError, OverflowError, OSError):
        raise FarmError(f"{label}: “{text}” is too far away.") from None
