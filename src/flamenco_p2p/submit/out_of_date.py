"""Find out whether a job is out of date, by comparing its record with the present files and jobs.

In doubt, a job is out of date. No .blend is scanned: as long as the recorded files are unchanged,
they refer to the same paths. Workers have observed which other files the job's scripts read. If a
.blend was saved again, `inventories` tells how it differs.
"""

import asyncio
import math
import os
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from msgspec import UNSET, structs

from flamenco_p2p import routes
from flamenco_p2p.client.errors import suppress_status
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.frames.keys import is_same_shot
from flamenco_p2p.common.jobs import variants
from flamenco_p2p.common.jobs.new_job import default_output_root
from flamenco_p2p.common.jobs.stored_variants import BadChoice
from flamenco_p2p.common.protocol.scenes import Contents
from flamenco_p2p.common.text import is_or_has, job_title, join_names
from flamenco_p2p.farm.completion import Read
from flamenco_p2p.farm.kept import FinishedFrames
from flamenco_p2p.rules.files.transfer_mode import (
    OUTPUT_ROOT_SETTING,
    is_inside,
)
from flamenco_p2p.rules.frames.blender_arguments import is_frame_of_video
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames, parse_frames
from flamenco_p2p.store.local.digests import FileVersion
from flamenco_p2p.submit import inventories
from flamenco_p2p.submit.artist_blender import artists_colours
from flamenco_p2p.submit.blend.inventory_messages import SceneChanges
from flamenco_p2p.submit.blend.searches import changed_reads, new_files, path_key
from flamenco_p2p.submit.context import awaited_ids
from flamenco_p2p.submit.differing_settings import differences_from_request, differing_keys
from flamenco_p2p.submit.file_upload import present_version
from flamenco_p2p.submit.job_sources import JobSource, JobSources
from flamenco_p2p.submit.present_files import PresentFiles
from flamenco_p2p.submit.result_files import (
    fixed_outputs,
    lacks_skipped_frames,
    lost_files,
    missing_in_shared_folder,
    result_folders,
)
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import MadeFile
from flamenco_p2p.wire.job_reports import JobDetails
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.shots import ShotsWanted
from flamenco_p2p.wire.submissions import Recipe

_WITHOUT_RESULT: Final = frozenset({"failed", "canceled", "deleted"})
# A result's file may be saved on this machine this long after the end of the task that made it, or
# of the job that read it.
_SAVING_S: Final = 10.0
_ALWAYS_HASHED_BYTES: Final = 1024**2
_NOT_RENDERED: Final = "not rendered from this path on this machine yet"
MISSING: Final = "results are missing"
_SKIPPED_MISSING: Final = "skipped frames are missing or empty"
REPLACED: Final = "another job has replaced results"
_SAME_AGAIN: Final = (
    "type", "priority", "metadata", "comment", "owner", "worker_tag", "blender", "device",
    "holds",
)  # fmt: skip

Labels = dict[str, str]


class Verdict(NamedTuple):
    causes: list[str]  # These say why the file is out of date; the list is empty if it is not.
    current: list[JobSource]  # These jobs of the file are still up to date.
    # These jobs, named by scene, camera and so on, must be rendered. None means all of the file's.
    due: list[Labels] | None


class FileChanges(NamedTuple):
    """What has changed since a job was submitted."""

    others: list[str]  # These changes outside the .blend files may affect every picture.
    scene: SceneChanges
    sounds: list[str]

    @property
    def besides(self) -> list[str]:
        """The changes that affect results such as the video, but no picture."""
        return [*(f"{one} changed" for one in self.scene.besides), *self.sounds]

    @property
    def causes(self) -> list[str]:
        named = (f"{one} changed" for one in self.scene.named)
        return [*dict.fromkeys((*self.others, *named, *self.besides))]


class _AwaitedResults(NamedTuple):
    """The results of an awaited job, which a job has received only after its own submission."""

    folders: list[str]
    until_s: float
    made: Mapping[str, Sequence[MadeFile]]  # The farm lists these results; keys are `path_key`.
    is_whole: bool  # If this is true, `made` lists every result of the awaited job.


@dataclass(eq=False)
class Comparison:
    """Compares the records of jobs with the present files and with the farm.

    Answers are cached, so use a new instance for each request. The methods raise `FarmError`.
    """

    farm: FarmClient
    sources: JobSources
    _jobs: dict[str, Job | None] = field(default_factory=dict)
    _finished: dict[str, FinishedFrames] = field(default_factory=dict)
    _changes: dict[tuple[str, str], FileChanges] = field(default_factory=dict)
    _details: dict[str, JobDetails] = field(default_factory=dict)
    _scripts: dict[str, str] = field(default_factory=dict)
    _files: PresentFiles = field(init=False)

    def __post_init__(self) -> None:
        self._files = PresentFiles(self.sources)

    async def of_file(self, path: Path, wanted: Recipe, job_type: AvailableJobType) -> Verdict:
        """Decide which of the jobs that a request would make from a .blend are out of date.

        Each planned job is compared with the last job that had the same settings.
        """
        earlier = await asyncio.to_thread(self.sources.find, paths=[path])
        planned = await self._combinations(earlier, wanted)
        if planned is None:
            changes = await self.of_job(earlier[0]) if earlier else [_NOT_RENDERED]
            return Verdict(changes or ["settings differ (combinations)"], [], None)
        defaults = {one.key: one.default for one in job_type.settings}
        defaults[OUTPUT_ROOT_SETTING] = default_output_root(path)
        causes, current, due = [], [], []
        for labels in planned:
            recipe = structs.replace(wanted, labels=labels)
            last = await self._last_job(
                earlier, partial(differences_from_request, job_type.name, recipe, defaults=defaults)
            )
            if isinstance(last, str):
                found = [last]
            elif not (found := await self._since(last) or await self.other_frames(last, earlier)):
                current.append(last)
            causes += found
            due += [labels] if found else []
        return Verdict([*dict.fromkeys(causes)], current, due)

    async def _since(self, source: JobSource) -> list[str]:
        """Return what a new job from this process would have otherwise than an earlier job."""
        causes = [*await self.of_job(source), *await self.other_tools(source)]
        old = source.wanted.profile
        new = await asyncio.to_thread(artists_colours, source.wanted.blendfile, source.saved_by)
        is_other = path_key(new.colours) != path_key(old.colours)
        if is_other or new.colour_context != old.colour_context:
            causes.append("the colour configuration changed")
        return causes

    async def other_tools(self, source: JobSource) -> list[str]:
        """Return phrases if the farm would now use another Blender or script for a job."""
        if await self.status(source.job_id) == "deleted":
            return []
        causes = []
        if series := (await self.details(source.job_id)).other_blender:
            causes.append(f"the farm now renders it with Blender {series}")
        self._scripts = self._scripts or await self.farm.script_digests()
        if source.script not in ("", self._scripts.get(source.job["type"])):
            causes.append("the job type changed")
        return causes

    async def outdated_scenes(self, path: Path) -> list[str]:
        """Return a .blend's scenes whose last job is out of date; none unless several had jobs."""
        earlier = await asyncio.to_thread(self.sources.find, paths=[path])
        last = {one.job["settings"].get("scene"): one for one in reversed(earlier)}
        scenes = [name for name in last if name]
        return [name for name in scenes if len(scenes) > 1 and await self.of_job(last[name])]

    async def _combinations(
        self, earlier: Sequence[JobSource], wanted: Recipe
    ) -> list[Labels] | None:
        """Return the labels, such as scene and camera, of each job that a request would make.

        Returns None if Blender would have to open the file to tell.
        """
        if not (wanted.each or wanted.draft):
            return [{}]
        for source in earlier:
            if source.recipe.contents and await self._has_same_scene(source):
                with suppress(BadChoice, msgspec.ValidationError):
                    contents = msgspec.convert(source.recipe.contents, Contents)
                    contents["scene"] = wanted.settings.get("scene") or contents["scene"]
                    found = variants.combinations(contents, wanted.each, draft=wanted.draft)
                    return [one.labels for one in found]
        return None

    async def _has_same_scene(self, source: JobSource) -> bool:
        changes = (self._files.change(source, *one) for one in source.blends.values())
        if not await drives.run(source.wanted.blendfile, any, changes, step_s=math.inf):
            return True
        scene = await inventories.compare(self.sources, source)
        return scene is not None and not (scene.named or scene.besides)

    async def _last_job(
        self, earlier: Sequence[JobSource], differs: Callable[[JobSource], list[str]]
    ) -> JobSource | str:
        """Return the newest matching job that is completed or under way, or why there is none."""
        lost, other = [], []
        for source in earlier:
            if keys := differs(source):
                other.append(keys)
            elif (status := await self.status(source.job_id)) in _WITHOUT_RESULT:
                lost.append(f"the last job {is_or_has(status)}")
            else:
                return source
        if other and not lost:
            return f"settings differ ({join_names(min(other, key=len), 3)})"
        return lost[0] if lost else _NOT_RENDERED

    async def same_again(self, source: JobSource) -> ShotsWanted:
        """Return the request that renders a job again from the present files.

        Choices that were meant for one time only are dropped: pause, test, start time and set.
        """
        job, recipe, wanted = source.job, source.recipe, source.wanted
        before = job.get("conditions", {})
        conditions = {key: before[key] for key in ("max_machines", "limits") if key in before}
        for link in before.get("after", ()):
            if await self.status(link["job_id"]) not in ("completed", *_WITHOUT_RESULT):
                conditions.setdefault("after", []).append(link)
        same = {key: job[key] for key in _SAME_AGAIN if key in job} | {
            "name": recipe.name,
            "settings": {key: one for key, one in recipe.settings.items() if key != "test_first"},
            "overrides": recipe.overrides,
            "conditions": conditions,
        }
        if "metadata" in same:  # The render engine is left out, as it may have changed.
            same["metadata"] = {k: one for k, one in job["metadata"].items() if k != "engine"}
        return ShotsWanted(
            paths=(wanted.blendfile,), job=same, scene_output=recipe.scene_output, way=wanted.way,
            each=recipe.each, draft=recipe.draft, output=wanted.output, profile=wanted.profile,
            missing_ok=wanted.missing_ok, whole_folders=wanted.whole_folders,
            blender_path=wanted.blender_path,
        )  # fmt: skip

    async def of_job(self, source: JobSource, later: JobSource | None = None) -> list[str]:
        """Return phrases for everything that has changed since a job's frames were made.

        The results of the job `later` do not count as changes.
        """
        causes, stale = (await self.changes(source, later)).causes, await self.stale_frames(source)
        return [*causes, *([f"the kept {_named(stale)} may have changed"] if stale else [])]

    async def stale_frames(self, source: JobSource) -> set[int]:
        """Return the frames that a job has kept despite a change, and has not rendered since."""
        if not source.stale_frames or await self.status(source.job_id) == "deleted":
            return set()
        kept = (await self.details(source.job_id)).kept
        return {*parse_frames(source.stale_frames)} & {*listed_frames(kept.frames if kept else "")}

    async def changes(self, source: JobSource, later: JobSource | None = None) -> FileChanges:
        key = source.job_id, later.job_id if later else ""
        if key not in self._changes:
            causes, files = await self._changed_inputs(source, later)
            blends = {path_key(os.fsdecode(file.path)) for file, _ in source.blends.values()}
            heard = sorted(files.keys() & {path_key(os.fsdecode(one)) for one in source.sounds})
            scene, sounds = SceneChanges(), []
            if heard or blends & files.keys():
                found = await inventories.compare(self.sources, source)
                scene = found or SceneChanges(obstacle=await self._unknown_scene(source))
                if found:
                    sounds = [] if found.hears else [files.pop(one) for one in heard]
                    files = {path: one for path, one in files.items() if path not in blends}
            self._changes[key] = FileChanges([*causes, *files.values()], scene, sounds)
        return self._changes[key]

    async def _unknown_scene(self, source: JobSource) -> str:
        if source.has_inventories:
            return f"This machine no longer knows the file of “{await self.title(source.job_id)}”."
        return "Only files of Blender 5 and newer can be compared."

    async def changed_files(self, source: JobSource) -> Collection[str]:
        """Return the paths of a job's files that are changed, gone or new at this moment."""
        self._files = PresentFiles(self.sources)
        _, files = await self._changed_inputs(source, None)
        return files.keys()

    async def details(self, job_id: str) -> JobDetails:
        if job_id not in self._details:
            self._details[job_id] = await self.farm.call(routes.FETCH_JOB_DETAILS, job_id)
        return self._details[job_id]

    async def finished_frames(self, job_id: str) -> FinishedFrames:
        if job_id not in self._finished:
            found = FinishedFrames(frames=[], settings={}, lacks_blender=False)
            with suppress_status(404):  # The job may be deleted.
                found = await self.farm.call(routes.FETCH_FINISHED_FRAMES, job_id, fresh=True)
            self._finished[job_id] = found
        return self._finished[job_id]

    async def _changed_inputs(
        self, source: JobSource, later: JobSource | None
    ) -> tuple[list[str], dict[str, str]]:
        """Return the changes of a job's inputs: jobs that were rendered again, and files.

        The second value maps the `path_key` of each changed file to a phrase for its change.
        """
        causes, awaited = [], []
        for read in await asyncio.to_thread(self._read_jobs, source):
            cause = f"“{read.job.get('name')}” was rendered again"
            if read.job_id in source.awaited:
                awaited.append(await self._awaited_results(source, read))
                is_newer = (
                    await self._oldest_result_s(source) < await self._ended_s(read) < math.inf
                )
                if is_newer and _waits_for_all(source):
                    causes.append(cause)
            newer = await self.newer(read, only_completed=True)
            if newer and newer.job_id == source.job_id:
                # The job is itself the newer version of the job that it reads. That happens if an
                # earlier frame was open in Blender.
                continue
            if newer and await self._ended_s(newer) > source.scanned_ms / 1000:
                causes.append(f"{cause} into a new folder" if newer.has_own_folder else cause)
        reads = []
        with suppress_status(404):  # The job may be deleted.
            reads = (await self.farm.call(routes.FETCH_JOB_READS, source.job_id)).reads
        compare = partial(self._changed_files, source, awaited, later, reads)
        changed = await drives.run(source.wanted.blendfile, compare, step_s=math.inf)
        if source.output and any(one.startswith(path_key(source.output)) for one in changed):
            # The job's own results, such as a video in a copied folder, are no changed inputs.
            with suppress_status(404):
                async for made in self.farm.made_files(source.job_id):
                    changed.pop(path_key(f"{source.output}/{made.path}"), None)
        return causes, changed

    async def _awaited_results(self, source: JobSource, read: JobSource) -> _AwaitedResults:
        made: dict[str, list[MadeFile]] = {}
        if read.output and await self.status(read.job_id) != "deleted":
            async for one in self.farm.made_files(read.job_id):
                made.setdefault(path_key(f"{read.output}/{one.path}"), []).append(one)
        is_whole = bool(made) and await self.status(read.job_id) == "completed"
        return _AwaitedResults(result_folders(read), await self._ended_s(source), made, is_whole)

    async def jobs_of_numbered_files(self, blendfile: str) -> list[JobSource]:
        """Return the jobs of a .blend and of siblings such as `shot_v02.blend`, newest first."""
        paths = await drives.run(blendfile, _numbered_files, Path(blendfile))
        return await asyncio.to_thread(self.sources.find, paths=[blendfile, *paths])

    async def versions_of(self, source: JobSource) -> list[JobSource]:
        """Return the jobs of the same .blend, or of another file of that shot, newest first."""
        blendfile, shot = source.wanted.blendfile, await self.shot(source.job_id)
        return [
            one
            for one in await self.jobs_of_numbered_files(blendfile)
            if one.is_its_blend(blendfile) or (shot and await self.shot(one.job_id) == shot)
        ]

    async def shot(self, job_id: str) -> str:
        """Return the name of a job's shot; "" if the job is removed."""
        job = await self._job(job_id)
        return (job.summary.shot or job.name) if job else ""

    async def newer(self, source: JobSource, *, only_completed: bool = False) -> JobSource | None:
        """Return the newest later job with the same scene and settings; None if there is none."""
        for one in await self.versions_of(source):
            if one.job_id == source.job_id:
                break
            scenes = {each.job["settings"].get("scene") for each in (source, one)} - {None, ""}
            if len(scenes) < 2 and not differences_from_request(
                source.job["type"], source.recipe, one, {}
            ):
                status = await self.status(one.job_id)
                if status == "completed" or not (only_completed or status in _WITHOUT_RESULT):
                    return one
        return None

    async def status(self, job_id: str) -> str:
        job = await self._job(job_id)
        if job is None or job.binned_at or job.delete_requested_at:
            return "deleted"
        return "canceled" if job.status == "cancel-requested" else job.status

    async def title(self, job_id: str) -> str:
        """Return a job's name with its version.

        A job without a number is called v1, because it is mentioned beside a new version.
        """
        job = await self._job(job_id)
        if job is None:
            return "a deleted job"
        return job_title(job.name, job.summary.version or 1, job.summary.scene, job.summary.origin)

    async def _job(self, job_id: str) -> Job | None:
        if job_id not in self._jobs:
            with suppress_status(404):
                self._jobs[job_id] = await self.farm.call(routes.FETCH_JOB, job_id, fresh=True)
        return self._jobs.setdefault(job_id, None)

    async def _ended_s(self, source: JobSource) -> float:
        job = await self._job(source.job_id)
        return datetime.fromisoformat(job.ended).timestamp() if job and job.ended else math.inf

    async def _oldest_result_s(self, source: JobSource) -> float:
        """Return when the oldest of a job's current results was made; infinity while it runs.

        The job's end would not do: re-rendering one frame moves the end, but renews no other frame.
        """
        if (ended_s := await self._ended_s(source)) == math.inf:
            return ended_s
        made = [one async for one in self.farm.made_files(source.job_id)]
        newest = {one.path: one.at / 1000 for one in sorted(made, key=lambda one: one.at)}
        return min(newest.values(), default=ended_s)

    async def changed_overrides(self, source: JobSource) -> list[str]:
        """Return the names of the overrides that were edited after the job's submission."""
        job = await self._job(source.job_id)
        return [] if job is None else differing_keys(job.overrides, source.overrides)

    async def other_overrides(self, source: JobSource) -> str:
        if (job := await self._job(source.job_id)) is None:
            return ""
        if keys := await self.changed_overrides(source):
            return f"settings differ ({join_names(keys, 3)})"
        # If the names of the overrides differ here, then only by overrides that affect no picture.
        if job.overrides.keys() != source.overrides.keys():
            return ""
        details = await self.details(job.id)
        return "frames were rendered with other overrides" if details.earlier_results else ""

    async def other_frames(self, source: JobSource, earlier: Sequence[JobSource]) -> list[str]:
        """Return reasons why a job's frames may not show what was submitted, or may be lost."""
        if cause := await self.other_overrides(source) or await self.replaced(source, earlier):
            return [cause]
        shared = () if source.output else (await self.finished_frames(source.job_id)).frames
        if tried := [one.frame for one in shared if not source.was_submitted(one.opened)]:
            return [f"the file was saved again before the {_named(tried)}"]
        is_completed = await self.status(source.job_id) == "completed"
        if is_completed and (lost := await self._lost_results(source)):
            return [lost]
        return await self._skipped_frames(source, earlier[earlier.index(source) + 1 :])

    async def replaced(self, source: JobSource, earlier: Sequence[JobSource]) -> str:
        """Return a phrase if another job has saved different frames over this job's, or else ""."""
        at, ended_s = earlier.index(source), await self._ended_s(source)
        for index, later in enumerate(() if source.has_own_folder else earlier):
            if path_key(later.output_path) != path_key(source.output_path):
                continue
            # In a shared folder, the last job to save wins, even if it is the older one.
            if index >= at and (
                later.output or not ended_s < await self._ended_s(later) < math.inf
            ):
                continue
            has = "has" if await self.status(later.job_id) == "completed" else "may have"
            if later.overrides != source.overrides:
                return f"a job with other settings {has} replaced the frames"
            # A canceled job counts, too: it may have saved frames of a change that was undone.
            if await self.of_job(later):
                return f"a job with other files {has} replaced the frames"
        return ""

    async def was_saved_meanwhile(self, source: JobSource) -> bool:
        """Return whether a job in a shared folder may have read a later version of its files."""
        ended_ns = await self._ended_s(source) * 1e9

        def was_saved(file: FileVersion) -> bool:
            for path in (file.path, file.path + b"1"):  # Blender's `.blend1` backup keeps its time.
                with suppress(OSError):
                    if file.mtime_ns < present_version(path).mtime_ns < ended_ns:
                        return True
            return False

        files = (file for file, _ in source.blends.values())
        return await drives.run(source.wanted.blendfile, any, map(was_saved, files))

    async def of_skipped_frames(self, source: JobSource) -> list[str]:
        """Return reasons why the existing frames that a job has skipped are out of date."""
        earlier = await asyncio.to_thread(self.sources.find, paths=[source.wanted.blendfile])
        older = [one for one in earlier if one.scanned_ms < source.scanned_ms]
        return await self._skipped_frames(source, older)

    async def _skipped_frames(self, source: JobSource, older: Sequence[JobSource]) -> list[str]:
        is_completed = await self.status(source.job_id) == "completed"
        for one in older if source.job["settings"].get("skipped_frames") else ():
            # The last job with the same output path has rendered the skipped frames.
            if path_key(one.output_path) == path_key(source.output_path):
                found = await self.of_job(one, source) or await self.other_frames(one, older)
                # The job `source` itself replaces or adds frames, so these causes are ignored.
                filled = {REPLACED} if is_completed else {REPLACED, MISSING, _SKIPPED_MISSING}
                return [cause for cause in found if cause not in filled]
        return []

    async def _lost_results(self, source: JobSource) -> str:
        """Return a phrase if results of a completed job are missing or replaced, or else ""."""
        folder = source.output or Path(source.output_path).parent
        if await drives.run(folder, lacks_skipped_frames, source.job["settings"]):
            return _SKIPPED_MISSING
        if not source.output:
            return MISSING if await drives.run(folder, missing_in_shared_folder, source) else ""
        made = [one async for one in self.farm.made_files(source.job_id)]
        newest = {one.path: one for one in sorted(made, key=lambda one: one.at)}
        frames = source.folders[0] if source.has_own_folder else Path(source.output_path).parent
        tests = f"{Path(frames).as_posix()}/test"
        kept = [
            one
            for path, one in newest.items()
            if not (is_frame_of_video(path) or is_inside(f"{source.output}/{path}", tests))
        ]
        # If the job's frames stay, only they are checked. Otherwise its video is the main result.
        if not any(map(is_frame_of_video, newest)):
            kept = [one for one in kept if one.frame is not UNSET] or kept
        if await drives.run(folder, lost_files, source.output, kept):
            return MISSING
        return REPLACED if any(one.replaced for one in kept) else ""

    def _read_jobs(self, source: JobSource) -> list[JobSource]:
        """Return the jobs whose results a job reads. Blocks."""
        paths = (os.fsdecode(file.path) for file, _ in source.files)
        folders = {*map(os.path.dirname, paths), *(os.fsdecode(s.folder) for s in source.searches)}
        return [
            one
            for one in self.sources.find(jobs=awaited_ids(source.job), paths=folders)
            if one.job_id != source.job_id
            if any(is_inside(read, saved) for read in folders for saved in result_folders(one))
        ]

    def _changed_files(
        self,
        source: JobSource,
        awaited: Sequence[_AwaitedResults],
        later: JobSource | None,
        reads: Sequence[Read],
    ) -> dict[str, str]:
        """Map the `path_key` of each changed, missing or new file to a phrase. Blocks."""
        change_of = partial(self._files.change, source)
        changes = {os.fsdecode(file.path): change_of(file, sha) for file, sha in source.files}
        folders = result_folders(source)
        makers = (one.job["settings"] for one in (source, later) if one)
        own = {path_key(path) for settings in makers for path in fixed_outputs(settings)}
        for path, search in new_files((file.path for file, _ in source.files), source.searches):
            # A search for all files also finds the job's own results, which are no changes. A
            # particular sequence in the output folder does count, as another job may have made it.
            takes_all = search.kind == "below" or search.pattern.endswith(b".*")
            is_result = takes_all and any(is_inside(path, one) for one in folders)
            if not is_result:
                is_awaited = any(path_key(path) in one.made for one in awaited)
                changes[path] = "changed" if is_awaited else "is new"
        known = {*map(path_key, changes)}
        changes |= {
            path: change
            for path, change in changed_reads(reads, source.wanted.blendfile, source.scanned_ms)
            if path_key(path) not in known and not any(is_inside(path, one) for one in folders)
        }
        causes = {}
        for path, change in sorted(one for one in changes.items() if one[1]):
            # A job's own results are no inputs, even if one is open in an Image Editor.
            if path_key(path) in own:
                continue
            with suppress(OSError):
                if any(self._was_received(path, one) for one in awaited):
                    continue
            name = os.fsencode(Path(path).name).decode(errors="replace")
            causes[path_key(path)] = f"{name} {change}"
        return causes

    def _was_received(self, path: str, awaited: _AwaitedResults) -> bool:
        """Return whether a file is a result that the job has received from an awaited job.

        Raises `OSError`.
        """
        now = present_version(os.fsencode(path))
        saved_s = now.mtime_ns / 1e9
        if (versions := awaited.made.get(path_key(path))) is None:
            is_in_time = not awaited.is_whole and saved_s < awaited.until_s + _SAVING_S
            return is_in_time and any(is_inside(path, one) for one in awaited.folders)
        return any(
            (one.size > _ALWAYS_HASHED_BYTES and abs(saved_s - one.at / 1000) < _SAVING_S)
            or self.sources.digest(now) == one.sha
            for one in versions
            if one.size == now.size and one.at / 1000 <= awaited.until_s
        )


def _numbered_files(path: Path) -> list[Path]:
    with suppress(OSError):
        return [one for one in path.parent.glob("*.blend") if is_same_shot(one.stem, path.stem)]
    return []


def _named(frames: Collection[int]) -> str:
    return f"frame{'s' * (len(frames) > 1)} {join_names(format_frames(frames).split(','))}"


def _waits_for_all(source: JobSource) -> bool:
    """Return whether a job waits for whole jobs, rather than frame by frame.

    A job that waits frame by frame may end before the awaited job, so their times prove nothing.
    """
    return not any(one.get("by_frame") for one in source.job["conditions"]["after"])
