"""Submits a saved scene as a job, exactly once, even if the node restarts meanwhile.

This machine's node finds, reads and uploads the scene's files.
"""

from __future__ import annotations

import getpass
import os
import platform
import socket
import uuid
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, time, timedelta
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from flamenco_p2p.files.output_mark import has_output_mark
from flamenco_p2p.submit.new_job import NewJob

from . import answers
from .background import ProgressReporter
from .errors import FarmError, NodeUnreachable, RequestRefused, Stopped
from .farm_client import FarmClient
from .formatting import counted, join_names
from .frames import frames_of, frames_text
from .remote_node import packed_job
from .scene_output import SceneOutput

POLL_S = 1  # a click on Cancel takes effect within this time
PAUSE_S = 0.5
RETRY_FOR_S = 20.0
FRAMES, OVERWRITE, SKIPPED = "frames", "overwrite", "skipped_frames"
T = TypeVar("T")
Reporter = ProgressReporter[answers.Submission]


class FilesMoved(FarmError):
    """The scene lacks files, all of which the node has found elsewhere."""

    def __init__(self, problems: Sequence[answers.Problem]) -> None:
        more = f"{len(problems) - 1} more were moved, too." if problems[1:] else ""
        super().__init__(problems[0].short_sentence, more)
        self.problems = tuple(problems)


class FramesExist(FarmError):
    """The job would replace files that the farm did not make. The artist has to agree."""

    def __init__(self, names: Sequence[str], output: SceneOutput, frames: Container[str]) -> None:
        noun = "frame" if not output.video and all(one in frames for one in names) else "file"
        paths = (os.path.dirname(os.path.join(output.folder, one)) for one in names)  # noqa: PTH118, PTH120
        super().__init__(
            f"{counted(len(names), noun)} in {os.path.commonpath([*paths])} would be replaced."
        )


@dataclass(frozen=True, kw_only=True)
class JobRequest(NewJob):
    """The job to submit. Its settings are complete, with paths on this machine."""

    blendfile: str
    missing_ok: bool = False  # submit it without missing files
    profile: Mapping[str, Any] = field(default_factory=dict)  # what it needs of this Blender
    whole_folders: tuple[str, ...] = ()  # to copy with everything in them
    output: SceneOutput | None = None  # if the frames are saved where Blender would save them
    replace: bool = False  # the artist agrees that frames there are replaced
    blender: str = ""  # the running program


def submitter() -> str:
    try:
        user = getpass.getuser()
    except (OSError, KeyError, ImportError):  # the user id has no name, as in some containers
        user = "somebody"
    return f"{user}@{socket.gethostname()}"


def submit_scene(client: FarmClient, request: JobRequest, reporter: Reporter) -> str:
    """Submit a job and return its id. Raises `FarmError`; after `Stopped` there is no job.

    Requests are repeated with the same key, so that there is only one job.
    """
    submit = _submit_here if client.node.is_here else _submit_elsewhere
    return submit(client, request, str(uuid.uuid4()), reporter)


def _submit_here(client: FarmClient, request: JobRequest, key: str, reporter: Reporter) -> str:
    body = {
        "blendfile": request.blendfile,
        "job": request.body(submitter()),
        "missing_ok": request.missing_ok,
        "profile": dict(request.profile),
        "whole_folders": list(request.whole_folders),
        "blender_path": request.blender,
    }
    submission = answers.Submission()
    try:
        while True:
            submission = _retry(partial(_poll, client, submission.id, body, key), client, reporter)
            if submission.state == "done":
                return submission.job_id
            if submission.state in ("failed", "aborted"):
                raise _failure(submission)
            reporter.report(submission)
    except NodeUnreachable as error:
        raise FarmError(
            "The node on this machine has stopped.",
            "Start it and submit again. Files that it has read are not read again.",
        ) from error
    except Stopped:
        if submission.id:
            _revoke(client, submission.id)
        raise


def _poll(client: FarmClient, id_: str, body: Mapping[str, Any], key: str) -> answers.Submission:
    """Return a submission's progress. Begin it if it has no id yet, or the node has restarted."""
    try:
        if id_:
            return client.submission(id_, POLL_S)
    except RequestRefused as refusal:
        if refusal.status != 404:
            raise
    return client.begin_submission(body, key)


def _revoke(client: FarmClient, id_: str) -> None:
    """Abort a submission, and delete its job if that was created meanwhile."""
    try:
        client.abort_submission(id_)
    except RequestRefused as refusal:
        if refusal.status != 404 and (job := client.submission(id_, 0).job_id):
            client.delete_job(job)
    except NodeUnreachable:
        return


def _submit_elsewhere(client: FarmClient, request: JobRequest, key: str, reporter: Reporter) -> str:
    """Submit without a node on this machine; the scene is uploaded if it is in no shared folder."""
    folders = client.shared_folders(platform.system().lower())
    is_shared = any(_is_below(request.blendfile, folder) for folder in folders)
    job = request.body(submitter())
    if not is_shared:
        job = packed_job(client, job, request.blender, reporter)
    reporter.check_stopped()
    try:
        job_id = _retry(lambda: client.submit(job, key).id, client, reporter)
        if not is_shared:
            _retry(lambda: client.confirm_upload(job_id), client, reporter)
    except FarmError as error:
        if _is_temporary(error):
            raise NodeUnreachable("The farm does not answer.", "Try again in a moment.") from error
        raise
    return job_id


def _retry(send: Callable[[], T], client: FarmClient, reporter: Reporter) -> T:
    """Repeat a request while the node restarts or the farm elects a manager."""
    for _ in range(int(RETRY_FOR_S / PAUSE_S)):
        try:
            return send()
        except FarmError as error:
            if not _is_temporary(error):
                raise
        reporter.sleep(PAUSE_S)
        client.rediscover()
    return send()


def _is_temporary(error: FarmError) -> bool:
    if isinstance(error, RequestRefused):
        return error.status in (502, 503, 504)
    return isinstance(error, NodeUnreachable)


def _failure(submission: answers.Submission) -> FarmError:
    blocking = [one for one in submission.problems if one.blocks]
    if blocking and all(one.found_at for one in blocking):
        return FilesMoved(blocking)
    sentence = submission.error or (
        blocking[0].sentence if blocking else "The job was not submitted."
    )
    return FarmError(sentence, submission.remedy)


def _is_below(path: str, folder: str) -> bool:
    below, above = (os.path.normcase(os.path.abspath(one)) for one in (path, folder))  # noqa: PTH100
    return below.startswith(above.rstrip(os.sep) + os.sep)


def request_for_missing(client: FarmClient, request: JobRequest) -> JobRequest:
    """Return the request for the frames to render, with what exists ready to be replaced.

    As in Blender, frames that exist are not rendered without *Overwrite*. Raises `FramesExist`.
    """
    output = request.output
    if output is None:
        return request
    frames = set(frames_of(str(request.settings.get(FRAMES, ""))))
    files = output.file_names(sorted(frames))
    look = partial(
        client.existing_output if client.node.is_here else _look_here,
        blendfile=request.blendfile,
        folder=output.folder,
        passes=[],
        overwrites=bool(request.settings.get(OVERWRITE)),
    )
    if not output.overwrite:
        skipped = {files[name] for name in look(names=[*files], replace=False)[0]}
        frames, files = frames - skipped, {}
        if not frames:
            if placeholders := placeholders_text(request):
                raise FarmError("No frame is left to render.", placeholders)
            raise FarmError(
                "All frames are there already.", "Enable Overwrite to render them again."
            )
        if skipped:
            changed = {FRAMES: frames_text(frames)}
            changed |= {SKIPPED: frames_text(skipped)} if SKIPPED in request.settings else {}
            request = replace(request, settings={**request.settings, **changed})
    _, others = look(names=[*files], replace=request.replace, passes=output.pass_names(frames))
    if others and not request.replace:
        raise FramesExist(others, output, files)
    return request


def placeholders_text(request: JobRequest) -> str:
    """Name the empty files that count as frames, and the way out; "" if there are none. Blocks."""
    output, empty = request.output, []
    if output is None or output.overwrite:
        return ""
    for name in output.file_names(frames_of(str(request.settings.get(FRAMES, "")))):
        with suppress(OSError):  # it is missing, and is rendered
            if not (path := Path(output.folder, name)).stat().st_size:
                empty.append(f"“{path.name}”")
    verb, them = ("are", "them") if empty[1:] else ("is", "it")
    why = f"{join_names(empty)} {verb} empty, but skipped, as Overwrite is off."
    return f"{why} Delete {them}, and render again." if empty else ""


def _look_here(
    *, folder: str, names: list[str], passes: list[str], replace: bool, overwrites: bool, **_: str
) -> tuple[list[str], list[str]]:
    """Stand in for `FarmClient.existing_output`. Frames that machines would skip are renamed."""
    paths = {name: os.path.join(folder, name) for name in (*names, *passes)}  # noqa: PTH118
    existing = [name for name, path in paths.items() if os.path.lexists(path)]
    if overwrites or not names:
        return existing, [name for name in existing if not has_output_mark(paths[name])]
    for name in existing if replace else ():
        os.replace(paths[name], f"{paths[name]}.old")  # noqa: PTH105, TID251 -- no `disk` here
    return existing, existing


def job_conditions(
    *, after: str, by_frame: bool, not_before: str, max_machines: int, limits: str, now: datetime
) -> dict[str, Any]:
    """Return the conditions that were chosen. `now`: local, without a zone. Raises `FarmError`."""
    conditions = {
        "after": [{"job_id": after, "by_frame": by_frame}] if after else [],
        "not_before": not_before.strip() and _start_time(not_before.strip(), now),
        "max_machines": max_machines,
        "limits": [name for name in limits.split(",") if name.strip()],
    }
    return {name: value for name, value in conditions.items() if value}


def _start_time(text: str, now: datetime) -> str:
    try:
        if "-" in text:
            start = datetime.fromisoformat(text)
        else:
            start = datetime.combine(now.date(), time.fromisoformat(text.zfill(5)))
            start += timedelta(days=start + timedelta(minutes=1) <= now)
        return start.astimezone().isoformat()
    except (ValueError, TypeError, OverflowError, OSError):
        raise FarmError(
            f"“{text}” is not a time to start. In Not Before, write 20:00 or 2030-12-24 20:00."
        ) from None
