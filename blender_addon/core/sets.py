"""Submits several jobs as a set: the combinations of the open file, or saved files."""

from __future__ import annotations

import uuid
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from flamenco_p2p.common.jobs.following import FINAL_STATES
from flamenco_p2p.common.jobs.variants import Combination, placed

from .answers import Submission
from .errors import FarmError, RequestRefused, Stopped
from .farm_client import FarmClient, submitter
from .formatting import counted
from .remote_node import Uploads
from .submission import (
    POLL_S,
    FramesExist,
    JobRequest,
    NoFrameMissing,
    Reporter,
    request_for_missing,
    submit_scene,
)


def request_for_combination(request: JobRequest, name: str, one: Combination) -> JobRequest:
    """Return the request for one combination of scene, camera, view layer and variant.

    `request` is the plain request for the combination's scene, and `name` is the set's name.
    """
    own = {key: value for key, value in one.settings.items() if key in request.settings}
    if (output := request.output) is not None and output.extension:
        output = replace(output, extension=own.get("image_file_extension", output.extension))
    return replace(
        request,
        name=one.job_name(name),
        settings=placed({**request.settings, **own}, one),
        overrides=one.overrides,
        output=output,
        recipe={**request.recipe, "name": name, "labels": one.labels},
    )


def submit_set(
    client: FarmClient, name: str, requests: Sequence[JobRequest], reporter: Reporter
) -> str:
    """Submit all jobs of a set, and return the id of the last one.

    If a job fails with `FarmError`, the jobs that were submitted before it are deleted again.
    """
    for request in _as_set(name, requests):
        reporter.check_stopped()
        try:
            client.check(request.body(submitter()))
        except RequestRefused as error:
            raise FarmError(f"{request.name}: {error}") from None
    first, *others = _as_set(name, _for_missing_frames(client, requests))
    uploads: Uploads = {}
    saved_ns = Path(first.blendfile).stat().st_mtime_ns
    jobs = [submit_scene(client, first, reporter, uploads)]
    try:
        for request in others:
            count, total = len(jobs), len(others) + 1
            notice = f"Submitting job {count + 1} of {total}"
            reporter.report(Submission(notice=notice, files_done=count, files_total=total))
            jobs.append(submit_scene(client, request, reporter.silent(), uploads))
            if not uploads and Path(first.blendfile).stat().st_mtime_ns != saved_ns:
                problem = "The file was saved during the submission, so its jobs would differ."
                raise FarmError(problem, "Submit it again.")
    except (FarmError, OSError):
        _delete(client, jobs)
        raise
    return jobs[-1]


def _as_set(name: str, requests: Sequence[JobRequest]) -> Sequence[JobRequest]:
    shared = {"id": str(uuid.uuid4()), "name": name, "size": len(requests)}
    return [replace(one, set={**shared, "labels": one.recipe["labels"]}) for one in requests]


def _for_missing_frames(client: FarmClient, requests: Sequence[JobRequest]) -> list[JobRequest]:
    """Return the requests of the jobs that still have frames to render.

    If jobs would replace the artist's files, one `FramesExist` is raised for all of them, so that
    the artist is asked only once.
    """
    left = []
    in_the_way: list[str] = []
    of_farm = 0
    for request in requests:
        try:
            left.append(request_for_missing(client, request))
        except FramesExist as error:  # noqa: PERF203 -- a request takes far longer
            in_the_way += error.paths
            of_farm += error.of_farm
        except NoFrameMissing:
            if request is requests[-1] and not (left or in_the_way):
                raise
    if in_the_way:
        raise FramesExist(in_the_way, "file", of_farm)
    return left


def _delete(client: FarmClient, jobs: Sequence[str]) -> None:
    with suppress(FarmError):  # The panel lists any job that could not be deleted.
        for job in jobs:
            client.delete_job(job)


def submit_files(
    client: FarmClient, wanted: Mapping[str, Any], reporter: Reporter
) -> tuple[str, str, list[str]]:
    """Let this machine's node submit saved .blend files.

    Returns the id of the last job ("" if there is none), a summary, and a sentence for each
    problem.
    """
    if not client.node.is_here:
        raise FarmError(
            "Submitting saved files needs a node here.", "Add this machine to the farm."
        )
    state = client.begin_files(wanted, str(uuid.uuid4()))
    try:
        while state["state"] not in FINAL_STATES:
            reporter.report(Submission(notice=state["notice"]))
            state = client.files_submission(state["id"], POLL_S)
    except Stopped:
        client.abort_files(state["id"])
        while state["state"] not in FINAL_STATES:
            state = client.files_submission(state["id"], POLL_S)
        _delete(client, state["job_ids"])
        raise
    problems = [
        f"{one['file']}: {one['message']} {one['remedy']}".removeprefix(": ").strip()
        for one in state["failures"]
    ]
    jobs = state["job_ids"]
    summary = f"{state['notice']} Submitted {counted(len(jobs), 'job')}. {state.get('warning', '')}"
    return jobs[-1] if jobs else "", summary.strip(), problems
