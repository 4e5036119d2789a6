"""Submits many .blend files as one set, or only those that are out of date.

All are checked before the first one goes. A file that is up to date is not even opened. One that
reads the results of another is out of date with it, and waits for it.
"""

import asyncio
import os
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import Any, Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE, default_output_root
from flamenco_p2p.common.jobs.variants import check_count
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.common.text import count_noun, join_names, normalize_name
from flamenco_p2p.data_folder import cache_folder
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.library import job_builder, set_submission
from flamenco_p2p.library.job_builder import JobRequest
from flamenco_p2p.library.lookup import find_job_type
from flamenco_p2p.library.node_submission import run_preflight
from flamenco_p2p.library.shot_files import common_name, find_shots, shot_names
from flamenco_p2p.library.submission import Planned, Submitted, Submitter
from flamenco_p2p.library.target import local_node_token
from flamenco_p2p.rules.files.transfer_mode import OUTPUT_ROOT_SETTING
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.store.local.digests import DigestCache
from flamenco_p2p.submit.blend.searches import folders_read, path_key, read_names
from flamenco_p2p.submit.context import awaited_ids
from flamenco_p2p.submit.job_settings import KeptBlenders
from flamenco_p2p.submit.job_sources import FOLDER, JobSource, JobSources
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.submit.preflight import output_folder_problem
from flamenco_p2p.submit.problems import MISSING_FILES, for_job_type
from flamenco_p2p.submit.problems import problem as new_problem
from flamenco_p2p.submit.result_files import fixed_outputs
from flamenco_p2p.system import drives
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.wire.submissions import PreflightWanted, Problem

_AT_ONCE: Final = 2  # each may fill much of the memory


@dataclass(eq=False)
class Shot:
    path: Path
    name: str
    request: JobRequest
    may_be_library: bool  # only its folder was named
    is_due: bool = True
    causes: list[str] = field(default_factory=list)  # why it is out of date
    current: list[JobSource] = field(default_factory=list)  # its jobs that are up to date
    outdated_scenes: Sequence[str] = ()
    libraries: set[str] = field(default_factory=set)
    reads: dict[str, str] = field(default_factory=dict)  # see `read_names`
    is_shared: bool = False
    checked: PreflightWanted | None = None
    problems: Sequence[Problem] = ()
    planned: list[Planned] = field(default_factory=list)
    error: FarmError | None = None

    @property
    def blocking(self) -> list[Problem]:
        return [one for one in self.problems if one.blocks and not self.request.missing_ok]


class _Input(NamedTuple):
    """A job whose results a file reads in `folders`."""

    reader: Shot
    maker: Shot
    job_id: str  # "": it is not submitted yet
    name: str
    awaits: list[str]
    folders: set[str]


class Shots:
    """One submission: `check`, then `submit`. A `FarmError` is about all files."""

    def __init__(
        self, submitter: Submitter, paths: Sequence[Path], request_for: Callable[[Path], JobRequest]
    ) -> None:
        """Raises `Refused`. Blocks."""
        files = find_shots(paths)
        self.shots = [
            Shot(path, name, request_for(path), files[path])
            for path, name in shot_names([*files]).items()
        ]
        self._submitter, self._request = submitter, self.shots[0].request
        parse_frames(self._request.settings.get("frames", "1"))  # no fault of any file
        self.name = normalize_name(self._request.name) or common_name([*files])
        self.summary = ""  # of what is out of date
        self.caveats: list[str] = []  # to the summary
        self._is_many, self._checks_in_full = len(files) > 1, False
        self._blenders = KeptBlenders()
        self._unfinished: set[str] = set()  # ids, among the jobs that are up to date
        for shot in self.shots if self._is_many else ():
            shot.request = replace(shot.request, name=shot.name, blenders=self._blenders)

    @property
    def due(self) -> list[Shot]:
        return [shot for shot in self.shots if shot.is_due and shot.error is None]

    async def check(self, *, changed: bool, in_full: bool = False) -> None:
        """Find the problems of all files, and plan their jobs.

        `in_full`: also those of other scenes, which else refuse only their own jobs, later.
        """
        self._checks_in_full = in_full
        submitter, request = self._submitter, self._request
        job_type = await submitter.call(lambda farm: find_job_type(farm, request.job_type))
        if changed:
            await submitter.call(lambda farm: self._compare(farm, job_type))
        scan = partial(self._scan, after=await submitter.awaited_jobs(request))
        libraries = self._remove_libraries()  # known from the records, so not even scanned
        await self._for_each("Checking", scan)
        if libraries := [*libraries, *self._remove_libraries()]:
            submitter.show_count(f"Left out, as other files link them: {join_names(libraries)}.")
        async with self._blenders:
            await self._for_each("Reading", self._plan)
            while await asyncio.to_thread(self._add_readers):
                await self._for_each("Checking", scan)
                await self._for_each("Reading", self._plan)
        if changed:
            self.summary = _summary(self.shots)
            submitter.show_count(self.summary)
            if waiting := [
                shot.name
                for shot in self.shots
                if any(job.job_id in self._unfinished for job in shot.current)
            ]:
                names = join_names(waiting, 3)
                self.caveats.append(f"Earlier jobs of {names} are not finished yet.")
            self.caveats += filter(None, map(_other_scenes_note, self.shots))
            for caveat in self.caveats:
                submitter.warn(caveat)
        await asyncio.to_thread(self._refuse_same_outputs)
        await asyncio.to_thread(self._let_readers_wait)
        if request.each:
            check_count(sum(len(one.planned) for one in self.due), Refused)

    async def submit(self) -> set_submission.SubmittedSet:
        """Submit the files that can go."""
        self._decide_on_problems()
        planned = [
            replace(
                one,
                request=replace(one.request, missing_ok=shot.request.missing_ok),
                labels={"file": shot.name, **one.labels} if self._is_many else one.labels,
            )
            for shot in self.due
            for one in shot.planned
        ]
        is_part = any(shot.current for shot in self.shots)
        done = await set_submission.submit_set(self._submitter, self.name, planned, is_part=is_part)
        done.failed.extend((shot.name, shot.error) for shot in self.shots if shot.error)
        return done

    async def unfinished_jobs(self) -> list[Submitted]:
        """Return the earlier jobs that are up to date, but were not completed at the check."""
        current = (one for shot in self.shots for one in shot.current)
        return [
            Submitted(await self._submitter.fetch_job(one.job_id), one.output)
            for one in current
            if one.job_id in self._unfinished
        ]

    async def _compare(self, farm: FarmClient, job_type: AvailableJobType) -> None:
        target, cache = self._submitter.target, cache_folder()
        folder = target.data_dir if await asyncio.to_thread(local_node_token, target) else cache
        digests = await asyncio.to_thread(DigestCache, cache / "digests.db", clock.now_ms())
        with closing(digests):
            comparison = Comparison(farm, JobSources(folder / FOLDER, digests))
            for shot in self.shots:
                self._submitter.show_step(f"Comparing {shot.name}")
                request = shot.request
                typed = await asyncio.to_thread(
                    job_builder.typed_settings, request, shot.path, job_type
                )
                verdict = await comparison.of_file(shot.path, request.recipe(typed), job_type)
                shot.causes, shot.current = verdict.causes, verdict.current
                shot.outdated_scenes = await comparison.outdated_scenes(shot.path)
                shot.is_due, shot.request = bool(shot.causes), replace(request, only=verdict.due)
                shot.libraries = {path_key(one) for job in shot.current for one in job.libraries}
                for job in shot.current:
                    shot.reads |= read_names((file.path for file, _ in job.files), job.searches)
                    if await comparison.status(job.job_id) != "completed":
                        self._unfinished.add(job.job_id)

    def _inputs(self) -> list[_Input]:
        """Return which files read results that jobs of the others have yet to make."""
        jobs = [(shot, "", one.job) for shot in self.due for one in shot.planned]
        for shot in self.shots:
            jobs += [(shot, j.job_id, j.job) for j in shot.current if j.job_id in self._unfinished]
        return [
            _Input(reader, maker, job_id, job["name"], awaited_ids(job), folders)
            for maker, job_id, job in jobs
            if (saves := _saved_names(job))
            for reader in self.shots
            if reader is not maker and (folders := folders_read(reader.reads, saves))
        ]

    def _add_readers(self) -> bool:
        """Make the files due whose jobs will not get new results; return whether there were any."""
        stale = [
            one
            for one in self._inputs()
            if any(one.job_id not in awaited_ids(job.job) for job in one.reader.current)
            if not any(job.job_id in one.awaits for job in one.reader.current)  # in a circle
        ]
        for one in stale:
            shot = one.reader
            shot.causes.append(f"“{one.name}” is rendered again")
            shot.is_due, shot.current, shot.planned = True, [], []
            shot.request = replace(shot.request, only=None)
        return bool(stale)

    def _let_readers_wait(self) -> None:
        inputs = [one for one in self._inputs() if one.reader.planned]
        makers = {shot: {one.maker for one in inputs if one.reader is shot} for shot in self.shots}
        self.shots = _in_order(makers)
        for one in (one for one in inputs if one.maker in makers[one.reader]):
            shot = one.reader
            shot.planned = [
                job.waiting_for([one.job_id])
                if one.job_id
                else replace(job, after=(*job.after, one.name))
                for job in shot.planned
            ]
            shot.problems = [
                new_problem(warnings.AWAITED, problem.path, problem.used_by, job=one.name)
                if problem.kind in ("missing", "gap")
                and path_key(Path(problem.path).parent) in one.folders
                else problem
                for problem in shot.problems
            ]
            if shot.is_shared and not shot.blocking:  # there, a scan knows of no earlier jobs
                shot.request = replace(shot.request, missing_ok=True)

    def _remove_libraries(self) -> list[str]:
        """Leave out the files that others link; return their names. Two may link each other."""
        keys = {shot: path_key(shot.path) for shot in self.shots}
        linked = [
            shot
            for shot in self.shots
            if shot.may_be_library
            if any(keys[shot] in one.libraries and keys[one] not in shot.libraries for one in keys)
        ]
        self.shots = [shot for shot in self.shots if shot not in linked]
        return [shot.name for shot in linked]

    async def _for_each(self, verb: str, step: Callable[[Shot], Awaitable[None]]) -> None:
        due = [shot for shot in self.due if not shot.planned]
        numbered = enumerate(due, 1)

        async def work() -> None:
            for number, shot in numbered:
                self._submitter.show_step(f"{verb} {number} of {len(due)}: {shot.name}")
                try:
                    await step(shot)
                except FarmError as error:
                    shot.error = error

        with single_error():
            async with asyncio.TaskGroup() as group:
                for _ in range(_AT_ONCE):
                    group.create_task(work())

    async def _scan(self, shot: Shot, after: tuple[str, ...]) -> None:
        request = shot.request
        await job_builder.checked_scene(request)
        output = "" if request.scene_output else request.settings.get(OUTPUT_ROOT_SETTING)
        wanted = PreflightWanted(
            blendfile=str(shot.path), way=request.checked_way,
            scene=request.settings.get("scene", ""),
            output=default_output_root(shot.path) if output is None else request.output,
            whole_folders=request.whole_folders, after=after, in_set=self._is_many,
            renders=request.job_type != SCRIPT_JOB_TYPE, overridden=tuple(request.overrides),
            shown=set_submission.shown_in([request]),  # a variant's problem refuses only its job
        )  # fmt: skip
        shot.checked = wanted
        found = await run_preflight(await self._submitter.node(), wanted)
        shot.problems = for_job_type(found.problems, request.job_type)
        shot.libraries = {*map(path_key, found.libraries)}
        shot.reads, shot.is_shared = found.reads, found.way == "shared"

    async def _plan(self, shot: Shot) -> None:
        planned = await set_submission.plan(self._submitter, shot.request)
        # The scan knew neither the combinations nor the scene's own output folder.
        each, node = shot.request.each, await self._submitter.node()
        if shot.checked and each and (shot.blocking or ("scene" in each and self._checks_in_full)):
            found = await set_submission.preflight_each_scene(node, shot.checked, planned)
            problems = for_job_type(found.problems, shot.request.job_type)
            known = [one for one in problems if one in shot.problems]
            # Consent to one problem counts for all jobs of the file, so it must name all.
            is_asked = self._checks_in_full or any(one.blocks for one in known)
            shot.problems = problems if is_asked else known
        is_delivered = planned and shot.request.scene_output and not shot.is_shared
        folder = planned[0].output_folder if is_delivered else ""
        if folder and (problem := await drives.run(folder, output_folder_problem, folder)):
            raise Refused(problem.sentence, remedy=problem.remedy)
        shot.planned = planned

    def _refuse_same_outputs(self) -> None:
        """Copies of a scene often keep its output path."""
        jobs = [(shot, one.job) for shot in self.shots for one in shot.current]
        jobs += [(shot, one.job) for shot in self.due for one in shot.planned]
        owners: dict[str, Shot] = {}
        for shot, job in jobs:
            for path in fixed_outputs(job["settings"]):
                if (other := owners.setdefault(path_key(path), shot)) is not shot and shot.is_due:
                    shot.error = Refused(
                        f"It would replace “{path}” of {other.name}.",
                        remedy="Give each scene its own output path.",
                    )
                    break

    def _decide_on_problems(self) -> None:
        """Ask once for all files, as `Submitter.submit_files` does for one."""
        submitter = self._submitter
        submitter.shown_problems.update(one for shot in self.shots for one in shot.problems)
        if not (blocked := [shot for shot in self.due if shot.blocking]):
            return
        names = join_names([shot.name for shot in blocked])
        answer = submitter.ask(f"Submit {count_noun(len(blocked), 'file')} anyway: {names}?")
        may_lack_files = answer is None and self._request.missing_ok is None
        for shot in blocked:
            if answer or (may_lack_files and {one.kind for one in shot.blocking} <= MISSING_FILES):
                shot.request = replace(shot.request, missing_ok=True)
            else:
                shot.error = Refused(shot.blocking[0].sentence, remedy=shot.blocking[0].remedy)
        if may_lack_files and (lacking := [shot.name for shot in blocked if not shot.error]):
            submitter.warn(f"Submitting without the missing files: {join_names(lacking)}.")


def _other_scenes_note(shot: Shot) -> str:
    jobs = [one.job for one in shot.current] + [one.job for one in shot.planned]
    covered = {job["settings"].get("scene") for job in jobs}
    others = [f"“{name}”" for name in shot.outdated_scenes if jobs and name not in covered]
    if not others or "scene" in shot.request.each:
        return ""
    return (
        f"Earlier jobs of {shot.name} with other scenes are out of date: {join_names(others, 3)}. "
        "If the file still has these scenes, `--each scene=all` renders them."
    )


def _summary(shots: Sequence[Shot]) -> str:
    """Return a sentence such as “4 of 30 are out of date: wood.png changed.”"""
    count, total = sum(bool(shot.causes) for shot in shots), len(shots)
    if not count:
        return f"All {total} are up to date." if total > 1 else "It is up to date."
    ranked = Counter(cause for shot in shots for cause in shot.causes).most_common()
    subject = f"{count} of {total} {'is' if count == 1 else 'are'}" if total > 1 else "It is"
    return f"{subject} out of date: {join_names([cause for cause, _ in ranked], 3)}."


def _in_order(makers: dict[Shot, set[Shot]]) -> list[Shot]:
    """Return each file after its makers; remove those that would close a circle."""
    while True:
        sorter = TopologicalSorter[Shot](dict.fromkeys(makers, ()))  # else as they were named
        for shot, earlier in makers.items():
            sorter.add(shot, *earlier)
        try:
            return [*sorter.static_order()]
        except CycleError as error:
            maker, reader = error.args[1][-2:]
            makers[reader].remove(maker)


def _saved_names(job: Mapping[str, Any]) -> dict[str, list[str]]:
    """Return the names of a job's results, by their folder's key."""
    found: dict[str, list[str]] = {}
    for folder, name in map(os.path.split, map(path_key, fixed_outputs(job["settings"]))):
        found.setdefault(folder, []).append(name)
    return found
