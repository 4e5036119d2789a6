"""Submits a job for a script: without questions, and at another node if the first one fails."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from itertools import islice
from numbers import Number
from pathlib import Path
from types import UnionType
from typing import (
    Any,
    Final,
    Protocol,
    SupportsIndex,
    TypedDict,
    cast,
    get_args,
    runtime_checkable,
)

from flamenco_p2p import clock, routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused, TemporarilyUnavailable
from flamenco_p2p.common.frames.frame_grammar import MAX_FRAMES
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE
from flamenco_p2p.common.jobs.variants import ALL, AXES, Each
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.jobs import OverrideValue
from flamenco_p2p.library import job_builder, set_submission
from flamenco_p2p.library.arguments import AnyPath, path_text, plain, require
from flamenco_p2p.library.lookup import TypedConditions
from flamenco_p2p.library.members import Members
from flamenco_p2p.library.node_submission import submit_scene
from flamenco_p2p.library.shots import Shots
from flamenco_p2p.library.submission import Submitted, Submitter
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.rules.frames.overrides import check_overrides
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.submissions import Submission, SubmissionWanted, WantedWay

_PROBE_INTERVAL_S: Final = 1.0
_MAX_SILENT_PROBES: Final = 5  # a node that restarts is back sooner
_PATH_SETTINGS: Final = ("blendfile", "render_output_root", "render_output_path")
_SWITCHES: Final = (
    "paused", "test", "still", "same_blender_only", "allow_cpu", "missing_ok", "with_addons",
    "by_frame", "holds", "whole_shot_first", "draft", "one_folder", "changed_frames",
)  # fmt: skip
_AS_IN_THE_REQUEST: Final = (
    "name", "comment", "owner", "tag", "priority", "paused", "same_blender_only", "allow_cpu",
    "holds", "way", "missing_ok", "with_addons", "draft", "changed_frames",
)  # fmt: skip
_TIME: Final = (str | datetime | timedelta, 'a text such as "20:00", a datetime or a timedelta')
_KINDS: Final[Mapping[str, tuple[type | UnionType, str]]] = {
    **dict.fromkeys(("type", "name", "comment", "tag", "way", "owner"), (str, "a text")),
    **dict.fromkeys(("settings", "metadata", "overrides", "conditions"), (dict, "a dictionary")),
    **dict.fromkeys(_SWITCHES, (bool | int, "True or False")),
    "priority": (int, "a number from 0 to 100"),
    "max_machines": (int, "a whole number"),
    "script": (str | os.PathLike, "a path, or the name of a text"),
    "for_each": (str, "a text"),
    "output": (str | os.PathLike, "a path"),
    **dict.fromkeys(("not_before", "done_by"), _TIME),
}

Frames = str | SupportsIndex | Iterable[SupportsIndex]
Choices = Mapping[str, str | Iterable[OverrideValue]]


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
    only: Frames
    changed_frames: bool
    output: AnyPath
    priority: int
    metadata: Mapping[str, AnyPath]
    overrides: Mapping[str, OverrideValue]
    conditions: Mapping[str, Any]
    after: AnyJob | str | Iterable[AnyJob | str] | None
    by_frame: bool
    not_before: str | datetime | timedelta | None
    done_by: str | datetime | timedelta | None
    max_machines: int
    limits: str | Iterable[str]
    owner: str
    paused: bool
    test: bool
    still: bool
    one_folder: bool
    whole_shot_first: bool
    script: AnyPath
    for_each: str
    items: Iterable[str | int | float]
    draft: bool
    comment: str
    tag: str
    same_blender_only: bool
    allow_cpu: bool
    holds: bool
    way: WantedWay
    missing_ok: bool
    with_folders: Iterable[AnyPath]
    with_addons: bool


async def submit(members: Members, file: AnyPath | None, options: SubmitOptions) -> Submitted:
    """Raises `FarmError`; `TypeError` for an unknown option, or a value of the wrong type."""
    request = await drives.run("", _request, file, _checked(options))
    done = await set_submission.submit_each(_AnyMember(members), request)
    return (done.jobs or done.current)[0]


async def submit_each(
    members: Members, file: AnyPath, each: Choices, options: SubmitOptions
) -> list[Submitted]:
    """Raises what `submit` does, also if only some of the jobs are submitted."""
    request = await drives.run("", _request, file, _checked(options))
    request = replace(request, each=_each(each))
    done = await set_submission.submit_each(_AnyMember(members), request)
    for name, error in done.failed:
        count = f"{len(done.jobs)} of {len(done.jobs) + len(done.failed)} jobs"
        problem = f"The farm has only {count}, and not “{name}”. {error.problem}"
        raise Refused(problem, remedy=error.remedy) from error
    return [*done.jobs, *done.current]


async def submit_files(
    members: Members, paths: AnyPath | Iterable[AnyPath], each: Choices | None,
    options: SubmitOptions, *, changed: bool,
) -> tuple[set_submission.SubmittedSet, dict[str, list[str]]]:  # fmt: skip
    """Return the set, and why files were out of date. Raises what `submit` does, for all files."""
    files = [Path(path_text("paths", one)) for one in _listed("paths", paths)]
    options, choices = _checked(options), _each(each or {})
    submitter = _AnyMember(members)
    shots = await drives.run(
        "", Shots, submitter, files, lambda file: replace(_request(file, options), each=choices)
    )
    await shots.check(changed=require("changed", changed, bool, "True or False"))
    submitter.show_problems([*dict.fromkeys(p for shot in shots.shots for p in shot.problems)])
    done = await shots.submit()
    for name, error in done.failed:
        submitter.warn(f"{name} is not submitted. {error}")
    return done, {shot.name: shot.causes for shot in shots.shots if shot.causes}


def _each(each: Choices) -> Each:
    given = require("each", each, dict, 'a dictionary such as {"camera": "all"}')
    return {key: _choices(key, one) for key, one in given.items()}


def _choices(key: str, given: object) -> str | list[Any]:
    name = f"each[{key!r}]"
    if key in AXES and given == ALL:
        return ALL
    if not (values := plain(name, _listed(name, given))):
        raise Refused(f"{name} is empty.", remedy="Give at least one value.")
    if key in AXES:
        return [require(f"Each of {name}", one, str, "a name") for one in values]
    return [_overrides({key: one}).get(key, "None") for one in values]


class _AnyMember(Submitter):
    """Repeats each step at another node if the first one fails."""

    missing_ok_hint = "pass missing_ok=True"

    def __init__(self, members: Members) -> None:
        super().__init__(members.named[0])
        self._members = members

    async def node(self) -> TargetNode:
        """Prefer the named node: only this machine's own delivers the frames."""
        return await self._members.answering(named_first=True)

    async def call[T](self, request: Callable[[FarmClient], Awaitable[T]]) -> T:
        return await self._members.call(request)

    async def send_job(self, job: dict[str, Any]) -> Job:
        key = format_id(clock.fresh_job_id())
        reply = await self.call(lambda farm: farm.send(routes.SUBMIT_JOB, body=job, key=key))
        return await self.fetch_job(reply.record.id)

    async def send_files(self, wanted: SubmissionWanted) -> Submission:
        key = format_id(clock.fresh_job_id())
        return await self._members.repeat(partial(self._send_to_one_node, wanted, key))

    async def _send_to_one_node(self, wanted: SubmissionWanted, key: str) -> Submission:
        """Raises `TemporarilyUnavailable` if the node fails."""
        target = await self.node()
        with single_error():
            async with background(self._raise_when_lost(target)):
                submission = await submit_scene(target, wanted, self.show_progress, key)
        if submission.error and not await self._answers(target):
            raise TemporarilyUnavailable(submission.error.message, remedy=submission.error.remedy)
        return submission

    async def _raise_when_lost(self, target: TargetNode) -> None:
        silent = 0
        while silent < _MAX_SILENT_PROBES:
            await asyncio.sleep(_PROBE_INTERVAL_S)
            silent = 0 if await self._answers(target) else silent + 1
        raise TemporarilyUnavailable(
            "The node has failed during the submission.", remedy="Submit again."
        )

    async def _answers(self, target: TargetNode) -> bool:
        try:
            await self._members.probe(target)
        except FarmError:
            return False
        return True


def frames_text(frames: Frames) -> str:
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


def _request(file: AnyPath | None, options: SubmitOptions) -> job_builder.JobRequest:
    if not 0 <= (priority := options.get("priority", 50)) <= 100:
        raise Refused(f"{priority} is not a priority.", remedy="Give a number from 0 to 100.")
    settings = _without_none(options.get("settings", {}))
    same: dict[str, Any] = {key: one for key, one in options.items() if key in _AS_IN_THE_REQUEST}
    request = job_builder.JobRequest(
        file=None if file is None else Path(path_text("file", file)),
        job_type=options.get("type", DEFAULT_JOB_TYPE),
        settings={key: _setting_text(key, value) for key, value in settings.items()},
        overrides=check_overrides(_overrides(options.get("overrides", {}))),
        metadata=_metadata(options.get("metadata", {})),
        conditions=_without_none(options.get("conditions", {})),
        typed_conditions=_conditions(options),
        scene_output=options.get("output") == job_builder.SCENE_OUTPUT,
        whole_folders=() if file is None else _whole_folders(options.get("with_folders", ())),
        only_frames=_only_frames(options),
        **same,
    ).with_shortcuts(
        frames=frames_text(options["frames"]) if "frames" in options else None,
        output=path_text("output", options["output"]) if "output" in options else None,
        test=options.get("test", False),
        still=options.get("still", False),
        one_folder=options.get("one_folder", False),
        whole_shot_first=options.get("whole_shot_first"),
    )
    script = path_text("script", options["script"]) if "script" in options else None
    return request.with_script(script, options.get("for_each"), _items(options))


def _only_frames(options: SubmitOptions) -> str:
    """No frames at all must not mean all of them."""
    return format_frames(parse_frames(frames_text(options["only"]))) if "only" in options else ""


def _items(options: SubmitOptions) -> list[str] | None:
    if "items" not in options:
        return None
    items = _listed("items", options["items"])
    return [str(require("Each of items", one, str | Number, "a text or a number")) for one in items]


def typed_time(time: str | datetime | timedelta | None) -> str | None:
    """Return a time as people type it. Raises `TypeError`."""
    if isinstance(time, timedelta):
        return f"{max(0, time.total_seconds()):.0f}s"
    if isinstance(time, datetime):
        return time.isoformat()
    return None if time is None else str(require("time", time, *_TIME))


def _conditions(options: SubmitOptions) -> TypedConditions:
    earlier = _listed("after", options.get("after", ()))
    names = (one.id if isinstance(one, AnyJob) else one for one in earlier)
    limits = _listed("limits", options.get("limits", ()))
    return TypedConditions(
        after=tuple(require("after", one, str, "a job, or its name or id") for one in names),
        by_frame=options.get("by_frame", False),
        not_before=typed_time(options.get("not_before")),
        done_by=typed_time(options.get("done_by")),
        max_machines=options.get("max_machines"),
        limits=tuple(require("Each of limits", one, str, "a text") for one in limits),
    )


def _without_none(values: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value is not None}


def _metadata(given: Mapping[str, AnyPath]) -> dict[str, str]:
    texts = {k: os.fspath(one) if isinstance(one, os.PathLike) else one for k, one in given.items()}
    return {key: require(f"metadata[{key!r}]", one, str, "a text") for key, one in texts.items()}


def _setting_text(key: str, value: Any) -> str:
    if isinstance(value, os.PathLike) or key in _PATH_SETTINGS:
        return path_text(key, value)
    if key == "frames":
        return frames_text(value)
    wanted = "a text, a number, True or False"
    return str(require(f"settings[{key!r}]", value, str | bool | Number, wanted))


def _overrides(given: Mapping[str, Any]) -> dict[str, Any]:
    overrides = _without_none(given)
    for key, value in overrides.items():
        name = f"overrides[{key!r}]"
        if isinstance(value, os.PathLike):
            overrides[key] = path_text(name, value)
        elif not isinstance(value, str):
            for one in value if isinstance(value, tuple) else [value]:
                require(name, one, bool | int | float, "a text, a number or numbers")
    return overrides


def _whole_folders(folders: Iterable[AnyPath]) -> tuple[str, ...]:
    listed = _listed("with_folders", folders)
    paths = tuple(os.path.abspath(path_text("with_folders", one)) for one in listed)  # noqa: PTH100 -- symlinks stay
    for path in paths:
        drives.progress(path)
        if not Path(path).is_dir():
            raise Refused(f"There is no folder {path}.", remedy="Check with_folders.")
    return paths
