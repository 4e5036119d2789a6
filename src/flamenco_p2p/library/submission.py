"""The steps of a submission that need a node, shared by scripts and the command `submit`."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from typing import Any

from msgspec import UNSET

from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.library import job_builder, scene_output
from flamenco_p2p.library.lookup import find_tag
from flamenco_p2p.library.node_submission import find_existing_output
from flamenco_p2p.library.submitted_job import SubmittedJob
from flamenco_p2p.library.target import Connectable, TargetNode
from flamenco_p2p.rules.files.transfer_mode import output_folder
from flamenco_p2p.submit.job_settings import OpenScene
from flamenco_p2p.submit.problems import MISSING_FILES
from flamenco_p2p.submit.profile_files import brings_addons
from flamenco_p2p.wire.files.transferred_files import ExistingOutputWanted
from flamenco_p2p.wire.jobs.submissions import Submission, SubmissionWanted


async def prepare_job(
    farm: FarmClient,
    request: job_builder.JobRequest,
    scene: job_builder.Scene | None,
    open_scene: OpenScene | None,
    on_reading: Callable[[float], None] = lambda _: None,
    on_skipped: Callable[[str], None] = lambda _: None,
) -> dict[str, Any]:
    """Return the job as the API takes it. `open_scene`: the Blender that opens `scene`."""
    if request.tag:
        request = replace(request, tag=(await find_tag(farm, request.tag))["id"])
    job_type = await job_builder.find_job_type(farm, request.job_type)
    if scene is None or open_scene is None:
        return await asyncio.to_thread(job_builder.base_job, request, scene, job_type)
    return await job_builder.build_scene_job(
        request, scene, job_type, open_scene, on_reading, on_skipped
    )


def replacing_files(
    target: TargetNode,
    submission: SubmissionWanted,
    settings: dict[str, Any],
    *,
    confirm: Callable[[str], None] | None,
    say: Callable[[str], None] | None,
) -> AbstractContextManager[None]:
    """Return `scene_output.replaced` for the files that a job saves where its scene says."""
    is_copied = submission.way == "auto" and brings_addons(submission.profile)
    folder, passes = Path(output_folder(settings)), set(scene_output.passes_of(settings))

    def find_others(files: Sequence[Path]) -> set[Path]:
        names = {file: file.relative_to(folder).as_posix() for file in files}
        wanted = ExistingOutputWanted(
            blendfile=submission.blendfile,
            folder=str(folder),
            names=tuple(names[file] for file in files if file not in passes),
            passes=tuple(names[file] for file in files if file in passes),
            way="peer" if is_copied else submission.way,
            overwrites=bool(settings.get("overwrite")),
        )
        return {folder / name for name in asyncio.run(find_existing_output(target, wanted)).others}

    noun = "file" if settings.get("other_files") else "frame"
    old = scene_output.files_to_replace(settings)
    return scene_output.replaced(old, find_others, confirm=confirm, say=say, noun=noun)


def lacks_only_files(submission: Submission) -> bool:
    """Return whether only missing files have stopped a submission; Blender renders without them."""
    blocking = {problem.kind for problem in submission.problems if problem.blocks}
    return submission.error is not UNSET and bool(blocking) and blocking <= MISSING_FILES


def submitted_id(submission: Submission, without_files: str = "") -> str:
    """Return the id of a submission's job. Raises `Refused`.

    `without_files`: how to submit it anyway. That is only advised if Blender could render it.
    """
    if submission.error is not UNSET:
        advises = without_files and lacks_only_files(submission)
        remedy = f"Correct this, or {without_files}." if advises else submission.error.remedy
        raise Refused(submission.error.message, remedy=remedy)
    if submission.job_id is UNSET:
        raise Refused("The submission was stopped.", remedy="Submit again.")
    return submission.job_id


def newer_fields(job: Mapping[str, Any]) -> list[str]:
    """Return those fields of a job to submit that an older manager skips without a word."""
    given = [key for key in ("overrides", "owner") if job.get(key)]
    return [*given, "conditions"] if any(job.get("conditions", {}).values()) else given


async def ignored_fields_note(farm: FarmClient, job: str, given: Sequence[str]) -> str:
    """Return which of its `newer_fields` a submitted job lacks, with the remedy; "" if none."""
    if not (advice := await farm.update_advice()):
        return ""
    details = await farm.job_details(job)
    if not (ignored := [key for key in given if not details.get(key)]):
        return ""
    return (
        f"The job runs without its {join_names(ignored)}: the farm's manager has an older version. "
        f"{advice} To stop the job: flamenco-p2p pause {job}"
    )


async def load_submitted(target: Connectable, job: str, submission: Submission) -> SubmittedJob:
    """Return the job of a submission that is done."""
    async with target.connect() as farm:
        files = await farm.job_files(job)
        return SubmittedJob(
            await farm.job(job),
            output=submission.output or "",
            transfer_reason=submission.why,
            needs_fetch=files["way"] == "peer" and "home" not in files,
        )
