"""Submits a job for a script: without questions, and at another node if the first one fails."""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from datetime import datetime, timedelta
from functools import partial
from itertools import islice
from numbers import Number
from pathlib import Path
from types import UnionType
from typing import Any, Final, Protocol, SupportsIndex, TypedDict, cast, get_args, runtime_checkable

import msgspec
from msgspec import UNSET, Raw, structs

from flamenco_p2p import clock
from flamenco_p2p.farm.errors import FarmError, Refused, TemporarilyUnavailable, single_error
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.jobs import OverrideValue
from flamenco_p2p.library import job_builder, scene_output
from flamenco_p2p.library.addon_consent import with_consent
from flamenco_p2p.library.arguments import AnyPath, path_text, plain, require
from flamenco_p2p.library.conditions import TypedConditions
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.node_submission import submit_scene
from flamenco_p2p.library.submission import (
    ignored_fields_note,
    lacks_only_files,
    newer_fields,
    prepare_job,
    replacing_files,
    submitted_id,
)
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.frames.frame_grammar import MAX_FRAMES
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.frames.overrides import check_overrides
from flamenco_p2p.submit.job_settings import OpenScene
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.jobs.submissions import Submission, SubmissionWanted, WantedWay

log = logging.getLogger("flamenco_p2p")

_PROBE_INTERVAL_S: Final = 1.0
_MAX_SILENT_PROBES: Final = 5  # a node that restarts is back sooner
_PATH_SETTINGS: Final = ("blendfile", "render_output_root", "render_output_path")
_SWITCHES: Final = (
    "paused", "test", "still", "same_blender_only", "allow_cpu", "missing_ok", "with_addons",
    "by_frame",
)  # fmt: skip
_KINDS: Final[Mapping[str, tuple[type | UnionType, str]]] = {
    **dict.fromkeys(("type", "name", "comment", "tag", "way", "owner"), (str, "a text")),
    **dict.fromkeys(("settings", "metadata", "overrides", "conditions"), (dict, "a dictionary")),
    **dict.fromkeys(_SWITCHES, (bool | int, "True or False")),
    "priority": (int, "a number from 0 to 100"),
    "max_machines": (int, "a whole number"),
    "output": (str | os.PathLike, "a path"),
    "not_before": (str | datetime | timedelta, 'a text such as "20:00", a datetime or a timedelta'),
}

Frames = str | SupportsIndex | Iterable[SupportsIndex]


@runtime_checkable
class AnyJob(Protocol):
    """A `Job` or an `AsyncJob`."""

    @property
    def id(self) -> str:
        """Its id."""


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
    after: AnyJob | str | Iterable[AnyJob | str] | None
    by_frame: bool
    not_before: str | datetime | timedelta | None
    max_machines: int
    limits: str | Iterable[str]
    owner: str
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
        return str(plain("frames", frames))
    return format_frames(
        require("Each of frames", one, int, "a whole number") for one in _listed("frames", frames)
    )


def _listed(name: str, value: Any) -> list[Any]:
    """Return one value or several as a list. Raises `Refused` for a huge or endless sequence."""
    is_one = isinstance(value, str | bytes) or getattr(value, "ndim", None) == 0
    if is_one or not isinstance(value, Iterable):
        return [value]
    if len(values := [*islice(value, MAX_FRAMES + 1)]) > MAX_FRAMES:
        raise Refused(f"{name} has more than {MAX_FRAMES:,} values.", remedy="Check its end.")
    return values


def _checked(options: Mapping[str, object]) -> SubmitOptions:
    """Return the options in plain types, without those that are None."""
    if unknown := sorted(options.keys() - SubmitOptions.__optional_keys__):
        known = ", ".join(SubmitOptions.__annotations__)
        raise TypeError(f"submit() has no option “{unknown[0]}”. It has: {known}.")
    given = {
        name: require(name, value, *_KINDS[name]) if name in _KINDS else value
        for name, value in options.items()
        if value is not None
    }
    if given.get("way", "auto") not in (ways := get_args(WantedWay)):
        raise Refused(f"There is no way “{given['way']}”.", remedy=f"Use {', '.join(ways)}.")
    switches = {name: bool(given[name]) for name in _SWITCHES if name in given}
    return cast("SubmitOptions", given | switches)


def _conditions(options: SubmitOptions) -> TypedConditions:
    start = options.get("not_before")
    if isinstance(start, timedelta):
        start = f"{max(0, start.total_seconds()):.0f}s"
    earlier = _listed("after", options.get("after", ()))
    names = (one.id if isinstance(one, AnyJob) else one for one in earlier)
    limits = _listed("limits", options.get("limits", ()))
    return TypedConditions(
        after=tuple(require("after", one, str, "a job, or its name or id") for one in names),
        by_frame=options.get("by_frame", False),
        not_before=start.isoformat() if isinstance(start, datetime) else start,
        max_machines=options.get("max_machines"),
        limits=tuple(require("Each of limits", one, str, "a text") for one in limits),
    )


async def submit(members: Members, file: AnyPath | None, options: SubmitOptions) -> tuple[str, str]:
    """Submit a job; return its id, and the folder to which its results are copied, or "".

    Raises `FarmError`; `TypeError` for an unknown option, or a value of the wrong type.
    """
    options = _checked(options)
    fields: dict[str, Any] = {"owner": options["owner"]} if options.get("owner") else {}
    conditions = _without_none(options.get("conditions", {}))
    if named := _conditions(options):
        for key, value in (await members.call(named.for_api)).items():
            if conditions.setdefault(key, value) != value:
                raise TypeError(f"{key} is given twice: by itself, and in conditions.")
    if conditions:
        fields["conditions"] = conditions
    job, output = await _submit(members, file, options, fields)
    given = newer_fields(fields | {"overrides": _overrides(options)})
    if given and (note := await members.call(lambda farm: ignored_fields_note(farm, job, given))):
        log.warning(note)
    return job, output


async def _submit(
    members: Members, file: AnyPath | None, options: SubmitOptions, fields: dict[str, Any]
) -> tuple[str, str]:
    metadata = _metadata(options.get("metadata", {}))
    request = await asyncio.to_thread(_request, file, options)
    scene = await asyncio.to_thread(job_builder.check_request, request)
    key = format_id(clock.fresh_job_id())

    async def prepare(open_scene: OpenScene | None) -> dict[str, Any]:
        job = await members.call(
            lambda farm: prepare_job(farm, request, scene, open_scene, lambda _: None, log.warning)
        )
        job["metadata"] |= metadata
        return job | fields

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


def _without_none(values: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value is not None}


def _metadata(given: Mapping[str, AnyPath]) -> dict[str, str]:
    return {
        key: require(
            f"metadata[{key!r}]", os.fspath(one) if isinstance(one, os.PathLike) else one, str,
            "a text",
        )
        for key, one in given.items()
    }  # fmt: skip


def _setting_text(key: str, value: Any) -> str:
    if isinstance(value, os.PathLike) or key in _PATH_SETTINGS:
        return path_text(key, value)
    if key == "frames":
        return frames_text(value)
    wanted = "a text, a number, True or False"
    return str(require(f"settings[{key!r}]", value, str | bool | Number, wanted))


def _overrides(options: SubmitOptions) -> dict[str, Any]:
    overrides = _without_none(options.get("overrides", {}))
    for key, value in overrides.items():
        name = f"overrides[{key!r}]"
        if isinstance(value, os.PathLike):
            overrides[key] = path_text(name, value)
        elif not isinstance(value, str):
            for one in value if isinstance(value, tuple) else [value]:
                require(name, one, bool | int | float, "a text, a number or numbers")
    return overrides


def _request(file: AnyPath | None, options: SubmitOptions) -> job_builder.JobRequest:
    path = None if file is None else Path(path_text("file", file))
    settings = {
        key: _setting_text(key, value)
        for key, value in _without_none(options.get("settings", {})).items()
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
        overrides=check_overrides(_overrides(options)),
    )  # fmt: skip


def _whole_folders(folders: Iterable[AnyPath]) -> tuple[str, ...]:
    listed = _listed("with_folders", folders)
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
