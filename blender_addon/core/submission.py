"""Submits a saved scene as a job, exactly once, even if the node restarts meanwhile.

This machine's node finds, reads and uploads the scene's files.
"""

from __future__ import annotations

import getpass
import os
import platform
import socket
import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from . import answers
from .background import ProgressReporter
from .errors import FarmError, NodeUnreachable, RequestRefused, Stopped
from .farm_client import FarmClient
from .remote_submission import packed_job
from .scene_output import SceneOutput

POLL_S = 1  # a click on Cancel takes effect within this time
PAUSE_S = 0.5
RETRY_FOR_S = 20.0
_TEMPORARY = frozenset({502, 503, 504})


class FilesMoved(FarmError):
    """The scene lacks files, all of which the node has found elsewhere."""

    def __init__(self, problems: Sequence[answers.Problem]) -> None:
        more = f"{len(problems) - 1} more were moved, too." if problems[1:] else ""
        super().__init__(problems[0].short_sentence, more)
        self.problems = tuple(problems)


@dataclass(frozen=True)
class JobRequest:
    """The job to submit. `settings` are complete, with paths on this machine.

    `blendfile`: the saved file. `saved_by`: the Blender series that saved it. `tag`: the id of
    the required tag, or "". `missing_ok`: continue without missing files. `allow_cpu`: machines
    without a suitable graphics card may render a scene that is set to GPU. `profile`: what the
    scene needs of this Blender. `whole_folders`: those to copy with everything in them.
    `output`: where the frames are saved, if Blender would save them there. `replace`: the artist
    agrees that frames there are replaced. `blender`: the program that is running.
    """

    blendfile: str
    saved_by: tuple[int, int]
    name: str
    job_type: str
    etag: str
    settings: Mapping[str, Any]
    priority: int = 50
    paused: bool = False
    comment: str = ""
    tag: str = ""
    metadata: Mapping[str, str] = field(default_factory=dict)
    conditions: Mapping[str, Any] = field(default_factory=dict)
    missing_ok: bool = False
    allow_cpu: bool = False
    profile: Mapping[str, Any] = field(default_factory=dict)
    whole_folders: tuple[str, ...] = ()
    output: SceneOutput | None = None
    replace: bool = False
    blender: str = ""

    def as_job(self) -> dict[str, Any]:
        """Return the job in the API's format."""
        job: dict[str, Any] = {
            "name": self.name,
            "type": self.job_type,
            "type_etag": self.etag,
            "priority": self.priority,
            "submitter_platform": platform.system().lower(),
            "submitter": submitter(),
            "comment": self.comment,
            "time_zone": time_zone(),
            "metadata": {"user.name": user_name(), **self.metadata},
            "settings": dict(self.settings),
            "blender": {"version": "{}.{}".format(*self.saved_by), "newer_allowed": True},
        }
        if self.tag:
            job["worker_tag"] = self.tag
        if self.conditions:
            job["conditions"] = dict(self.conditions)
        if self.allow_cpu:
            job["device"] = {"cpu_allowed": True}
        if self.paused:
            job["initial_status"] = "paused"
        return job


def submit_scene(
    client: FarmClient, request: JobRequest, reporter: ProgressReporter[answers.Submission]
) -> str:
    """Submit a job and return its id. Raises `FarmError`; after `Stopped` there is no job.

    Requests to a node that restarts are repeated with the same key, so that there is only one
    job.
    """
    key = str(uuid.uuid4())
    if not client.node.is_here:
        return _submit_elsewhere(client, request, key, reporter)
    body = {
        "blendfile": request.blendfile,
        "job": request.as_job(),
        "missing_ok": request.missing_ok,
        "profile": dict(request.profile),
        "whole_folders": list(request.whole_folders),
        "blender_path": request.blender,
    }
    return _SubmissionRun(client, body, key, reporter).run()


def default_output(blendfile: str) -> str:
    """Return the default output folder: `render`, beside the scene."""
    return str(Path(blendfile).parent / "render") if blendfile else ""


def submitter() -> str:
    """Return the submitter's name for the farm."""
    return f"{user_name()}@{socket.gethostname()}"


def user_name() -> str:
    """Return this user's name."""
    try:
        return getpass.getuser()
    except (OSError, KeyError, ImportError):  # the user id has no name, as in some containers
        return "somebody"


def time_zone() -> str:
    """Return this machine's time zone; "" for that of the manager."""
    if name := os.environ.get("TZ", "").lstrip(":"):
        return name if "/" in name and not name.startswith("/") else ""
    return os.path.realpath("/etc/localtime").partition("/zoneinfo/")[2]  # noqa: TID251


class _SubmissionRun:
    """One submission through this machine's node."""

    def __init__(
        self,
        client: FarmClient,
        body: Mapping[str, Any],
        key: str,
        reporter: ProgressReporter[answers.Submission],
    ) -> None:
        self._client = client
        self._body = body
        self._key = key
        self._reporter = reporter
        self._id = ""
        self._unanswered_s = 0.0

    def run(self) -> str:
        try:
            while True:
                submission = self._poll()
                if submission is None:
                    self._reporter.sleep(PAUSE_S)
                    continue
                self._id, self._unanswered_s = submission.id, 0.0
                if submission.state == "done":
                    return submission.job_id
                if submission.state in ("failed", "aborted"):
                    raise _failure(submission)
                self._reporter.report(submission)
        except Stopped:
            self._revoke()
            raise

    def _poll(self) -> answers.Submission | None:
        """Return the progress; None to retry. Raises `FarmError` if retrying is useless."""
        try:
            if self._id:
                return self._client.submission(self._id, POLL_S)
            return self._client.begin_submission(self._body, self._key)
        except RequestRefused as refusal:
            if self._id and refusal.status == 404:
                self._id = ""  # the node has restarted: begin again
                return None
            if refusal.status not in _TEMPORARY:
                raise
            error: FarmError = refusal
        except NodeUnreachable as failure:
            error = FarmError(
                "The node on this machine has stopped.",
                "Start it and submit again. Files that it has read are not read again.",
            )
            error.__cause__ = failure
            self._client = self._client.rediscover()
        self._unanswered_s += PAUSE_S
        if self._unanswered_s > RETRY_FOR_S:
            raise error
        return None

    def _revoke(self) -> None:
        """Abort the submission, and delete the job if it was created meanwhile."""
        if not self._id:
            return
        try:
            self._client.abort_submission(self._id)
        except RequestRefused:
            if job := self._client.submission(self._id, 0).job_id:
                self._client.delete_job(job)
        except NodeUnreachable:
            return


def _failure(submission: answers.Submission) -> FarmError:
    blocking = [one for one in submission.problems if one.blocks]
    if blocking and all(one.found_at for one in blocking):
        return FilesMoved(blocking)
    sentence = submission.error or (
        blocking[0].sentence if blocking else "The job was not submitted."
    )
    return FarmError(sentence, submission.remedy)


def _submit_elsewhere(
    client: FarmClient,
    request: JobRequest,
    key: str,
    reporter: ProgressReporter[answers.Submission],
) -> str:
    """Submit without a node on this machine; the scene is uploaded if it is in no shared folder."""
    folders = client.shared_folders(platform.system().lower())
    is_shared = any(_is_below(request.blendfile, folder) for folder in folders)
    job = request.as_job()
    if not is_shared:
        job = packed_job(client, job, request.blender, reporter)
    for _ in range(int(RETRY_FOR_S / PAUSE_S)):
        reporter.check_stopped()
        try:
            job_id = client.submit(job, key).id
            if not is_shared:
                client.confirm_upload(job_id)
            return job_id
        except NodeUnreachable:
            reporter.sleep(PAUSE_S)
        except RequestRefused as refusal:
            if refusal.status not in _TEMPORARY:
                raise
            reporter.sleep(PAUSE_S)
    raise NodeUnreachable("The farm does not answer.", "Try again in a moment.")


def _is_below(path: str, folder: str) -> bool:
    below, above = (os.path.normcase(os.path.abspath(one)) for one in (path, folder))  # noqa: PTH100
    return below.startswith(above.rstrip(os.sep) + os.sep)
