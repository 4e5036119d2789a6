"""Submits a job for a script: without questions, and at another node if the first one fails."""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Final, SupportsIndex, TypedDict

import msgspec
from msgspec import UNSET, Raw, structs

from flamenco_p2p import clock
from flamenco_p2p.background import background
from flamenco_p2p.farm.errors import FarmError, Refused, TemporarilyUnavailable, single_error
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.jobs import OverrideValue
from flamenco_p2p.library import job_builder, scene_output
from flamenco_p2p.library.addon_consent import with_consent
from flamenco_p2p.library.arguments import AnyPath, path_text, require
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.node_submission import submit_scene
from flamenco_p2p.library.submission import (
    lacks_only_files,
    prepare_job,
    replacing_files,
    submitted_id,
)
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.frames.overrides import check_overrides
from flamenco_p2p.submit.job_settings import OpenScene
from flamenco_p2p.wire.jobs.submissions import Submission, SubmissionWanted, WantedWay

log = logging.getLogger("flamenco_p2p")

_PROBE_INTERVAL_S: Final = 1.0
_MAX_SILENT_PROBES: Final = 5  # a node that restarts is back sooner
_PATH_SETTINGS: Final = ("blendfile", "render_output_root", "render_output_path")
_KINDS: Final[Mapping[str, tuple[type, str]]] = {
    **dict.fromkeys(("type", "name", "comment", "tag", "way"), (str, "a text")),
    **dict.fromkeys(("settings", "metadata", "overrides"), (Mapping, "a dictionary")),
    "priority": (int, "a number from 0 to 100"),
}

Frames = str | int | Iterable[int]


class SubmitOptions(TypedDict, total=False):
    """The options of `submit`, which mean what those of the command do."""

    type: str
    name: str
    settings: Mapping[str, str | int | float | bool | os.PathLike[str]]
    frames: Frames
    output: AnyPath
    priority: int
    metadata: Mapping[str, AnyPath]
    overrides: Mapping[str, OverrideValue]
    conditions: Mapping[str, Any]
    paused: bool
    test: bool
    still: bool
    comment: str
    tag: str
    same_blender_only: bool
    allow_cpu: bool
    way: WantedWay
    missing_ok: bool
    with_folders: Iterable[AnyPath]
    with_addons: bool


def frames_text(frames: Frames) -> str:
    """Return frames as people type them."""
    if isinstance(frames, str):
        return frames
    numbers = [*frames] if isinstance(frames, Iterable) else [frames]
    for number in numbers:
        require("Each of frames", number, SupportsIndex, "a whole number")
    return format_frames(numbers)


async def submit(members: Members, file: AnyPath | None, options: SubmitOptions) -> tuple[str, str]:
    """Submit a job; return its id, and the folder to which its results are copied, or "".

    Raises `FarmError`; `TypeError` for an unknown option, or a value of the wrong type.
    """
    if unknown := sorted(options.keys() - SubmitOptions.__optional_keys__):
        known = ", ".join(SubmitOptions.__annotations__)
        raise TypeError(f"submit() has no option “{unknown[0]}”. It has: {known}.")
    for name, value in options.items():
        if name in _KINDS and not (name == "tag" and value is None):
            require(name, value, *_KINDS[name])
    metadata = _metadata(options.get("metadata", {}))
    request = await asyncio.to_thread(_request, file, options)
    scene = await asyncio.to_thread(job_builder.check_request, request)
    key = format_id(clock.fresh_job_id())

    async def prepare(open_scene: OpenScene | None) -> dict[str, Any]:
        job = await members.call(
            lambda farm: prepare_job(farm, request, scene, open_scene, lambda _: None, log.warning)
        )
        if conditions := options.get("conditions"):
            job["conditions"] = dict(conditions)
        job["metadata"] |= metadata
        return job

    if scene is None:
        job = await prepare(None)
        return (await members.call(lambda farm: farm.submit_job(job, idempotency_key=key))).id, ""
    own, way = members.named[0], options.get("way", "auto")
    programs = await job_builder.own_blenders(own)
    async with job_builder.scene_in_blender(request, scene, programs, own, way) as open_scene:
        job, profile = await asyncio.gather(
            prepare(open_scene), job_builder.scene_profile(request, scene, programs)
        )
    wanted = SubmissionWanted(
        blendfile=str(scene.path), job=Raw(msgspec.json.encode(job)), way=way,
        output=request.settings.get("render_output_root", "") if "output" in options else "",
        missing_ok=options.get("missing_ok", False),
        profile=await asyncio.to_thread(
            with_consent, profile, own.data_dir, wanted=options.get("with_addons"), ask=None,
            say=log.warning,
        ),
        whole_folders=await asyncio.to_thread(_whole_folders, options.get("with_folders", ())),
    )  # fmt: skip
    with ExitStack() as undo:
        if request.scene_output:
            target = await members.answering(named_first=True)
            await asyncio.to_thread(_make_room, undo, target, wanted, job["settings"])
        return await _submit_files(members, wanted, key, may_lack_files="missing_ok" not in options)


def _metadata(given: Mapping[str, AnyPath]) -> dict[str, str]:
    for key, value in given.items():
        require("Each key of metadata", key, str, "a text")
        require(f"metadata[{key!r}]", value, str | os.PathLike, "a text")
    return {key: os.fspath(value) for key, value in given.items()}


def _setting_text(key: str, value: object) -> str:
    if isinstance(value, os.PathLike) or (key in _PATH_SETTINGS and isinstance(value, str)):
        return path_text(key, value)
    return str(value)


def _request(file: AnyPath | None, options: SubmitOptions) -> job_builder.JobRequest:
    path = None if file is None else Path(path_text("file", file))
    settings = {
        key: _setting_text(key, value) for key, value in options.get("settings", {}).items()
    }
    if "frames" in options:
        settings["frames"] = frames_text(options["frames"])
    if options.get("test"):
        settings["test_first"] = "true"
    to_scene = options.get("output") == scene_output.SCENE
    if "output" in options and not to_scene:
        settings["render_output_root"] = job_builder.absolute_output_folder(
            path_text("output", options["output"]), path
        )
    if not 0 <= (priority := options.get("priority", 50)) <= 100:
        raise Refused(f"{priority} is not a priority.", remedy="Give a number from 0 to 100.")
    job_type = options.get("type", job_builder.DEFAULT_JOB_TYPE)
    if options.get("still"):
        job_type = job_builder.image_job_type(job_type, test=options.get("test", False))
    return job_builder.JobRequest(
        file=path, job_type=job_type,
        name=options.get("name", ""), settings=settings, priority=priority,
        paused=options.get("paused", False), comment=options.get("comment", ""),
        tag=options.get("tag", ""), same_blender_only=options.get("same_blender_only", False),
        allow_cpu=options.get("allow_cpu", False), scene_output=to_scene,
        overrides=check_overrides(options.get("overrides", {})),
    )  # fmt: skip


def _whole_folders(folders: Iterable[AnyPath]) -> tuple[str, ...]:
    listed = [folders] if isinstance(folders, str | os.PathLike) else folders
    paths = tuple(os.path.abspath(path_text("with_folders", one)) for one in listed)  # noqa: PTH100 -- symlinks stay
    if missing := [path for path in paths if not Path(path).is_dir()]:
        raise Refused(f"There is no folder {missing[0]}.", remedy="Check with_folders.")
    return paths


def _make_room(
    undo: ExitStack, target: TargetNode, wanted: SubmissionWanted, settings: dict[str, Any]
) -> None:
    """Let the job replace the frames in the scene's output folder. Blocks."""
    undo.enter_context(replacing_files(target, wanted, settings, confirm=None, say=log.warning))


async def _submit_files(
    members: Members, wanted: SubmissionWanted, key: str, *, may_lack_files: bool
) -> tuple[str, str]:
    submission = await members.repeat(partial(_submit_at_one_node, members, wanted, key))
    if may_lack_files and lacks_only_files(submission):
        wanted, key = structs.replace(wanted, missing_ok=True), format_id(clock.fresh_job_id())
        submission = await members.repeat(partial(_submit_at_one_node, members, wanted, key))
    for problem in submission.problems:
        log.warning("%s %s", problem.sentence, problem.remedy)
    job = submitted_id(submission, "" if wanted.missing_ok else "pass missing_ok=True")
    return job, submission.output or ""


async def _submit_at_one_node(members: Members, wanted: SubmissionWanted, key: str) -> Submission:
    """Raises `TemporarilyUnavailable` if the node fails. This machine's own delivers the frames."""
    target = await members.answering(named_first=True)
    with single_error():
        async with background(_raise_when_lost(members, target)):
            submission = await submit_scene(target, wanted, lambda _: None, key)
    if submission.error is not UNSET and not await _answers(members, target):
        raise TemporarilyUnavailable(submission.error.message, remedy=submission.error.remedy)
    return submission


async def _raise_when_lost(members: Members, target: TargetNode) -> None:
    silent = 0
    while silent < _MAX_SILENT_PROBES:
        await asyncio.sleep(_PROBE_INTERVAL_S)
        silent = 0 if await _answers(members, target) else silent + 1
    raise TemporarilyUnavailable(
        "The node has failed during the submission.", remedy="Submit again."
    )


async def _answers(members: Members, target: TargetNode) -> bool:
    try:
        await members.probe(target)
    except FarmError:
        return False
    return True
