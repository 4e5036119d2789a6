"""The steps of a submission, for commands and scripts; `set_submission` takes them in turn.

Blender reads the scene's settings, the person agrees to copy add-ons and to replace files, and the
node gets the job. It scans and stores the files (`flamenco_p2p.submit`), as it does for the add-on.
"""

import asyncio
import json
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

import msgspec
from msgspec import UNSET, Raw, structs

from flamenco_p2p import clock, routes
from flamenco_p2p.client.base_client import AnyJson, as_plain, as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE
from flamenco_p2p.common.jobs.variants import Combination, folder_name, placed
from flamenco_p2p.common.notices import versions
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.job_builder import JobRequest
from flamenco_p2p.library.lookup import connected_node, find_job_type, find_tag_id
from flamenco_p2p.library.node_submission import submit_scene
from flamenco_p2p.library.scene_output import OldFiles, skip_existing
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.files.transfer_mode import OUTPUT_PATH_SETTING, local_path, output_folder
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.rules.frames.overrides import check_against_settings
from flamenco_p2p.submit.job_settings import OpenScene
from flamenco_p2p.submit.problems import MISSING_FILES
from flamenco_p2p.submit.retries import retry_while_unavailable
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import read_json
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.submissions import (
    BlenderProfile,
    ChangedFrames,
    Problem,
    Recipe,
    Submission,
    SubmissionWanted,
)

log = logging.getLogger("flamenco_p2p")


@dataclass(frozen=True)
class Submitted:
    """A new job, and where its results go."""

    job: Job
    output: str = ""  # the folder on this machine to which results are delivered
    transfer_reason: str = ""  # a sentence on how machines get its files, if that is unusual
    backups: int = 0  # files in its output's place that will be renamed

    @property
    def folder(self) -> str:
        """The folder of its frames, as a path of this machine; "" if it has none."""
        settings = as_record(self.job.settings, AnyJson)
        return local_path(job_builder.output_folder(settings) or "", self.output)


def with_local_paths(job: Job, output: str) -> AnyJson:
    """Return a job of the API with this machine's paths of its results."""
    shown = as_plain(job)
    settings = shown["settings"]
    for key, value in settings.items():
        if isinstance(value, str):
            settings[key] = local_path(value, output)
    return shown


@dataclass(frozen=True)
class Planned:
    """A job that is ready to be submitted."""

    request: JobRequest
    job: AnyJson  # as the API takes it
    labels: Mapping[str, str] = field(default_factory=dict)  # in a set
    blendfile: Path | None = None
    profile: BlenderProfile = field(default_factory=BlenderProfile)
    recipe: Recipe | None = None  # of a combination
    after: tuple[str, ...] = ()  # the names of the earlier jobs of its set whose results it reads
    changes: ChangedFrames | None = None  # if it keeps frames

    def waiting_for(self, ids: Sequence[str]) -> Planned:
        conditions = self.job.get("conditions", {})
        links = {one: {"job_id": one} for one in ids}
        links |= {one["job_id"]: one for one in conditions.get("after", ())}
        job = self.job | {"conditions": conditions | {"after": [*links.values()]}}
        return replace(self, job=job) if ids else self

    @property
    def output_folder(self) -> str:
        """The folder into which its results are delivered. Raises `Refused`."""
        return output_folder(self.job["settings"], self.request.output)

    @property
    def wanted(self) -> SubmissionWanted:
        return SubmissionWanted(
            blendfile=str(self.blendfile),
            job=Raw(msgspec.json.encode(self.job)),
            way=self.request.way,
            output=self.request.output,
            missing_ok=bool(self.request.missing_ok),
            profile=self.profile,
            whole_folders=self.request.whole_folders,
            blender_path=self.request.blender_path,
            recipe=self.recipe or self.request.recipe(self.job["settings"]),
            only_frames=self.request.only_frames,
            changed_frames=self.request.changed_frames,
        )


class Submitter:
    """Submits jobs to one node, without questions.

    The command overrides how it talks to a person, and the library how it reaches the farm.
    """

    missing_ok_hint = ""  # how to submit a job without its missing files

    def __init__(self, target: TargetNode) -> None:
        self.target = target
        # The jobs of a set have the same problems; people see and answer them once.
        self.shown_problems: set[Problem] = set()
        self._goes_on: dict[frozenset[Problem], bool] = {}

    async def send(self, planned: Planned) -> Submitted:
        """Raises `FarmError`."""
        request, job = planned.request, planned.job
        if planned.blendfile is None:
            return Submitted(await self.send_job(job))
        wanted = planned.wanted
        others, note = await self._make_room(planned) if request.scene_output else ([], "")
        done = await self.submit_files(wanted, may_lack_files=request.missing_ok is None)
        if note:
            self.inform(note)
        if done.changes:
            self.show_changes(done.changes, job["name"] if job.get("set") else "")
        new = await self.fetch_job(done.job_id or "")
        why = "" if done.is_usual_way else done.why
        return Submitted(new, done.output or "", why, len(others))

    async def build_job(
        self, request: JobRequest, scene: OpenScene | None, combination: Combination | None = None
    ) -> AnyJson:
        """Return the job as the API takes it. Raises `Refused`."""
        resolved, job_type = await self.call(lambda farm: _look_up_names(farm, request))
        job = await asyncio.to_thread(job_builder.base_job, resolved, scene, job_type)
        if scene is None:
            return job
        keys = {setting.key for setting in job_type.settings}
        if request.scene_output and not keys >= {"frames", "render_output_path"}:
            raise Refused(
                f"Jobs of the type “{job_type.name}” cannot save where the scene says.",
                remedy="Give a folder as the output, or use another job type.",
            )
        name_in_paths = _combine(job, job_type, combination) if combination else job["name"]
        answer = await scene.evaluate(
            job_type=job_type,
            given=job["settings"],
            job_name=name_in_paths,
            overrides=request.overrides,
            scene_output=request.scene_output,
            idle_s=request.idle_s,
            on_wait=self.show_reading,
        )
        if combination:
            answer.values.update(placed(answer.values, combination))
        if request.overrides:  # the file may be set to another device
            job["device"] = {"gpu": answer.scene.gpu} | job.get("device", {})
        is_ignored = answer.scene.whole_shot_first and "whole_shot_first" not in answer.values
        if is_ignored and job_type.name not in (IMAGE_JOB_TYPE, SCRIPT_JOB_TYPE):
            self.warn(_only_in_order(job_type))
        check_against_settings(request.overrides, answer.values, scene_output=request.scene_output)
        skips = request.scene_output and not answer.scene.overwrite
        if skips and (note := await drives.run(scene.blendfile, skip_existing, answer.values)):
            self.inform(note)
        return job | {"settings": answer.values}

    async def awaited_jobs(self, request: JobRequest) -> tuple[str, ...]:
        """Return the ids of the jobs whose results a request may read. Raises `FarmError`."""
        typed = request.typed_conditions
        conditions = await self.call(typed.for_api) if typed else request.conditions
        return tuple(one["job_id"] for one in conditions.get("after", ()))

    async def with_consent(self, profile: BlenderProfile, *, wanted: bool | None) -> BlenderProfile:
        """Return the profile with the add-ons that may be copied, and store the choice.

        `wanted`: the choice for all of them; None: as chosen earlier, else ask.
        """
        if not profile.addons:
            return profile
        file = self.target.data_dir / "addons-to-copy.json"
        known = await asyncio.to_thread(read_json, file, AnyJson) or {}
        chosen = dict(known)
        for addon in profile.addons:
            if (choice := known.get(addon.module) if wanted is None else wanted) is None:
                choice = self.ask(
                    f"The scene uses the add-on “{addon.title or addon.module}”: {addon.reason}.\n"
                    "Copy it to the machines that render your jobs?",
                    default=True,
                )
            if choice is not None:
                chosen[addon.module] = choice
        try:
            if chosen != known:
                await asyncio.to_thread(file.parent.mkdir, parents=True, exist_ok=True)
                text = json.dumps(chosen, indent=2, sort_keys=True)
                await asyncio.to_thread(file.write_text, text, encoding="utf-8")
        except OSError as error:
            self.warn(f"The choice of add-ons cannot be stored: {error}")
        addons = (structs.replace(one, copy=bool(chosen.get(one.module))) for one in profile.addons)
        return structs.replace(profile, addons=tuple(addons))

    async def _make_room(self, planned: Planned) -> tuple[list[Path], str]:
        """Let the job replace the farm's files in its scene's output; return others, and a note."""
        wanted, settings, node = planned.wanted, planned.job["settings"], await self.node()
        frames = planned.changes.frames if planned.changes else settings["frames"]
        old = await drives.run(wanted.output, OldFiles, wanted, settings | {"frames": frames})
        if others := await old.release(node):  # also without old files, for the preview video
            self.ask(old.question(others), abort=True)
            await old.release(node, is_agreed=True)
        is_certain = others or not (planned.changes and planned.changes.is_estimate)
        note = old.note(len(others)) if old.paths and is_certain else ""
        return old.to_set_aside(others), note

    async def submit_files(self, wanted: SubmissionWanted, *, may_lack_files: bool) -> Submission:
        """Submit a .blend with its files; return the completed submission. Raises `Refused`.

        If something is missing, a person can submit the job without it. Where nobody can answer,
        `may_lack_files` decides about files: Blender renders without them, too.
        """
        submission = first = await self.send_files(wanted)
        self._show_new(first.problems)
        blocking = frozenset(problem for problem in first.problems if problem.blocks)
        if blocking and not wanted.missing_ok:
            if (goes_on := self._goes_on.get(blocking)) is None:
                goes_on = self.ask("Submit the job anyway?")
            if is_unasked := goes_on is None:
                goes_on = may_lack_files and _lacks_only_files(first)
            self._goes_on[blocking] = bool(goes_on)
            if goes_on:
                submission = await self.send_files(structs.replace(wanted, missing_ok=True))
                self._show_new(submission.problems)
                if is_unasked and submission.job_id:
                    self.show_missing_accepted()
            elif first.error and self.missing_ok_hint and _lacks_only_files(first):
                remedy = f"Correct this, or {self.missing_ok_hint}."
                raise Refused(first.error.message, remedy=remedy)
        if submission.error:
            raise Refused(submission.error.message, remedy=submission.error.remedy)
        if not submission.job_id:
            raise Refused("The submission was stopped.", remedy="Submit again.")
        return submission

    def _show_new(self, problems: Sequence[Problem]) -> None:
        self.show_problems([one for one in problems if one not in self.shown_problems])
        self.shown_problems.update(problems)

    # Reaching the farm

    async def node(self) -> TargetNode:
        """Return the node that takes the job's files."""
        return self.target

    async def call[T](self, request: Callable[[FarmClient], Awaitable[T]]) -> T:
        async with connected_node(self.target) as farm:
            return await request(farm)

    async def fetch_job(self, job_id: str) -> Job:
        """Return a job with the changes that any node has confirmed."""
        return await self.call(lambda farm: farm.call(routes.FETCH_JOB, job_id, fresh=True))

    async def send_job(self, job: AnyJson) -> Job:
        """Submit a job without files; return it as the farm has it."""
        key = format_id(clock.fresh_job_id())  # a repeated request makes no second job
        async with connected_node(self.target) as farm:
            send = partial(farm.send, routes.SUBMIT_JOB, body=job, key=key)
            return (await retry_while_unavailable(send, self.warn)).record

    async def send_files(self, wanted: SubmissionWanted) -> Submission:
        return await submit_scene(self.target, wanted, self.show_progress)

    # Talking to a person

    def ask(self, question: str, *, default: bool = False, abort: bool = False) -> bool | None:
        """Return the answer; None if nobody can give one. `abort`: a no ends the program."""
        return None

    def warn(self, text: str) -> None:
        log.warning(text)

    def inform(self, text: str) -> None:
        """Say something that a quiet command leaves out."""
        self.warn(text)

    def show_problems(self, problems: Sequence[Problem]) -> None:
        for problem in problems:
            self.inform(f"{problem.sentence} {problem.remedy}")

    def show_count(self, text: str) -> None:
        """Say how many jobs there will be."""
        log.info(text)

    def show_changes(self, changes: ChangedFrames, name: str = "") -> None:
        """Say which frames a new version renders. `name`: of its job, if there are several."""
        usual = versions.SOME, versions.NONE, versions.NEW_LOOK, versions.BY_KEYS
        is_usual = changes.notice.concerns(*usual)
        say = self.show_count if is_usual else self.warn
        say(f"{name}: {changes.sentence}" if name else changes.sentence)

    def show_step(self, text: str) -> None:
        """Called often during a long step, such as checking many files."""

    def show_missing_accepted(self) -> None:
        """Called when the job is submitted without its missing files, unasked."""

    def show_reading(self, seconds: float) -> None:
        """Called every second while Blender reads the scene."""

    def show_progress(self, submission: Submission) -> None:
        """Called while the files are scanned and stored."""


async def _look_up_names(
    farm: FarmClient, request: JobRequest
) -> tuple[JobRequest, AvailableJobType]:
    """Return the request with ids instead of names, and its job type."""
    conditions = dict(request.conditions)
    if request.typed_conditions:
        for key, value in (await request.typed_conditions.for_api(farm)).items():
            if conditions.setdefault(key, value) != value:
                raise TypeError(f"{key} is given twice: by itself, and in conditions.")
    tag = request.tag and await find_tag_id(farm, request.tag)
    job_type = await find_job_type(farm, request.job_type)
    if "whole_shot_first" in request.settings.keys() - {one.key for one in job_type.settings}:
        settings = dict(request.settings)
        if settings.pop("whole_shot_first") != str(False):
            raise Refused(_only_in_order(job_type), remedy="Leave the option out.")
        request = replace(request, settings=settings)
    return replace(request, tag=tag, conditions=conditions), job_type


def _combine(job: AnyJson, job_type: AvailableJobType, combination: Combination) -> str:
    """Give a job the name and settings of a combination; return its name for output paths."""
    keys = {"scene", *(one.key for one in job_type.settings)}  # a type without it is refused
    own = {key: value for key, value in combination.settings.items() if key in keys}
    name = folder_name(job["name"])
    job |= {"name": combination.job_name(job["name"]), "settings": own | job["settings"]}
    return name if OUTPUT_PATH_SETTING in keys else f"{name}_{combination.folder}"


def _only_in_order(job_type: AvailableJobType) -> str:
    return f"The job type “{job_type.name}” has no option for the whole shot first."


def _lacks_only_files(submission: Submission) -> bool:
    blocking = {problem.kind for problem in submission.problems if problem.blocks}
    return submission.error is not UNSET and bool(blocking) and blocking <= MISSING_FILES
