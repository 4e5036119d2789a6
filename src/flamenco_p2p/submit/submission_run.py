"""Submit one .blend: scan it, store its files, and create the job.

In a node, `submissions` runs this. On a machine without a node, the command runs it directly. An
`UploadTarget` stores the files.
"""

import asyncio
import logging
import math
import os
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import chain, repeat
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec import UNSET, Struct, structs

from flamenco_p2p import clock, routes
from flamenco_p2p.client.base_client import AnyJson
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused, unexpected
from flamenco_p2p.common.jobs.following import FINAL_STATES
from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.common.protocol.shot_keys import PixelFormat
from flamenco_p2p.common.text import join_names, truncate
from flamenco_p2p.farm.checks import CheckedFrame
from flamenco_p2p.farm.devices import IMAGE_FORMATS, NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import TagId, format_id, job_id_for, parse_id
from flamenco_p2p.farm.kept import FinishedFrame
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.rules.files import transfer_mode
from flamenco_p2p.rules.files.checkout_layout import blender_relative_path
from flamenco_p2p.rules.files.placement import ExpectedJob
from flamenco_p2p.rules.frames.checks import Doubts, check_plan
from flamenco_p2p.rules.frames.frame_ranges import count_frames, format_frames, listed_frames
from flamenco_p2p.rules.frames.kept import with_task_for_each_frame
from flamenco_p2p.rules.frames.raw_passes import pass_sources
from flamenco_p2p.rules.jobs.blender_needs import join_device_needs, with_overridden_engine
from flamenco_p2p.rules.jobs.worker_commands import TEXTURE_CACHE_SETTING
from flamenco_p2p.submit import added_files, job_sources, preflight, problems
from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.blend.scan_messages import ScanResult
from flamenco_p2p.submit.context import (
    SubmissionContext,
    awaited_ids,
    awaited_settings,
    list_file,
    wait_for_whole_jobs,
)
from flamenco_p2p.submit.file_upload import BlendChanged, Progress
from flamenco_p2p.submit.flamenco_workers import protect_from_flamenco_workers
from flamenco_p2p.submit.job_scan import (
    accepted_overrides,
    is_combination,
    is_unchanged,
    overridden_paths,
    overrides_of,
    refuse_missing_overrides,
    scan_for_job,
    unsolved_problems,
)
from flamenco_p2p.submit.kept_frames import KeptFrameFiles, is_check_wanted
from flamenco_p2p.submit.keys.stored_keys import StoredKeys, save_keys
from flamenco_p2p.submit.origins_file import origins_file
from flamenco_p2p.submit.retries import retry_while_unavailable
from flamenco_p2p.submit.scene_output import add_scene_output
from flamenco_p2p.submit.shared_files import shared_files
from flamenco_p2p.system import drives
from flamenco_p2p.wire import submissions as wire
from flamenco_p2p.wire.files.transferred_files import HeldThing, Holdings
from flamenco_p2p.wire.jobs import MAX_WARNINGS, parse_submitted_job
from flamenco_p2p.wire.json import BadBody

log = logging.getLogger(__name__)

SCAN_TRIES: Final = 5
# After this time, the artist may have solved the problems that an early scan has found.
PROBLEMS_LAST_S: Final = 10.0
_COMPARING: Final = "Finding the changed frames …"


@dataclass(eq=False)
class SubmissionRun:
    """Carries one .blend from the request to the job. `changed` signals a new state or notice."""

    _request: wire.SubmissionWanted
    key: str  # This UUID stays the same when the submission is tried again.
    _context: SubmissionContext
    _preparation: asyncio.Task[EarlyScan | None] | None = None  # This task runs `prepare`.

    def __post_init__(self) -> None:
        self.changed = asyncio.Event()
        self._view = wire.Submission(
            id=self.key, state="looking", way="peer", why="", files_total=0, files_done=0,
            bytes_total=0, bytes_done=0, bytes_per_s=0, problems=(),
        )  # fmt: skip
        # This version of Blender is started before the job exists; None for a paused job.
        self._blender: tuple[int, int] | None = None
        self._scan_result = ScanResult()
        self._folder = self._context.folder
        self._progress = Progress()
        self._job: AnyJson = {}
        self._output = self._stale_frames = ""
        self._stored: Mapping[str, Blob] = {}
        self._added: Sequence[str] = ()
        self._keys: StoredKeys | None = None
        self._for_video: Mapping[int, PixelFormat] = {}
        self._raw_passes: Mapping[int, tuple[str, FinishedFrame]] = {}
        self._lacking_raw_passes: Set[int] = frozenset()
        self._doubts = Doubts()
        self._began_ms = clock.now_ms()
        self._source: job_sources.JobSource | None = None

    @property
    def state(self) -> wire.State:
        return self._view.state

    @property
    def is_over(self) -> bool:
        return self.state in FINAL_STATES

    def view(self) -> wire.Submission:
        progress = self._progress
        speed = progress.speed(clock.steady_s()) if self.state == "storing" else 0
        left = progress.bytes_total - progress.bytes_done
        return structs.replace(
            self._view,
            files_total=progress.files_total,
            files_done=progress.files_done,
            bytes_total=progress.bytes_total,
            bytes_done=progress.bytes_done,
            bytes_per_s=round(speed),
            eta_s=math.ceil(left / speed) if speed else UNSET,
            problems=tuple(self._scan_result.problems),
            output=self._output or UNSET,
        )

    async def run(self) -> None:
        """Run the submission; `view` returns the outcome."""
        try:
            self._set_state("done", job_id=await self._run())
        except asyncio.CancelledError:
            self._set_state("aborted")
            raise
        except Exception as error:  # An unexpected file must not stop the node.
            if not isinstance(error, FarmError):
                log.exception("submitting “%s” failed", self._request.blendfile)
                error = unexpected("The submission failed", error)
            failure = wire.SubmissionError(message=error.problem, remedy=error.remedy)
            self._set_state("failed", error=failure)
        else:
            await self._record(job_sources.HASHED_LATER_BYTES if self._context.outlasts else 0)

    async def _record(self, hashed_bytes: int) -> None:
        """Record what the job was made from. Without a record, it merely counts as out of date."""
        if self._source is None or self._context.sources is None:
            return
        sources = job_sources.JobSources(self._context.sources, self._context.digests)
        try:
            self._source = await drives.run(
                sources.folder, sources.save, self._source, hashed_bytes
            )
            if self._keys is not None:
                await asyncio.to_thread(save_keys, sources, self._source.job_id, self._keys)
                self._keys = None
            if self.is_over:
                source = self._source
                # Free the large values, since the node remembers many submissions.
                self._source = None
                self._stored, self._for_video, self._raw_passes = {}, {}, {}
                self._lacking_raw_passes = frozenset()
                self._doubts = Doubts()
                await asyncio.to_thread(sources.forget_oldest)
                if source.has_inventories:
                    from flamenco_p2p.submit import inventories

                    turn = self._context.inventory_turn if self._context.outlasts else None
                    await inventories.keep(sources, source, turn)
        except (OSError, FarmError) as error:
            log.warning("cannot record the files of “%s”: %s", self._request.blendfile, error)

    def _set_state(self, state: wire.State, notice: str = "", **more: object) -> None:
        if self.state != "aborted":  # An abort is final, even if the job has yet to be deleted.
            self._view = structs.replace(self._view, state=state, notice=notice or UNSET, **more)
            self.changed.set()

    async def _start_blender(self, need: DeviceNeed) -> None:
        if self._blender:
            await self._context.start_blender(self._blender, need)

    async def _run(self) -> str:
        job = _read_job(self._request)
        path, saved_by = await preflight.checked_blend(self._request.blendfile)
        job.setdefault("blender", {"version": f"{saved_by[0]}.{saved_by[1]}"})
        if job.get("initial_status") != "paused":
            self._blender = saved_by
        if self._preparation is None:
            await self._start_blender(NO_DEVICE_NEED)
        self._output = transfer_mode.output_folder(job["settings"], self._request.output)
        shared = tuple(self._context.shared_folders())
        choice = preflight.choose_mode(path, shared, self._request)
        self._set_state("looking", way=choice.mode, why=choice.reason, is_usual_way=choice.is_usual)
        async with temporary_folder(self._context.folder) as self._folder:
            # Until the job exists, nothing else protects its blobs from cleanup.
            with self._context.target.keep_incoming():
                if choice.mode == "shared":
                    await self._scan(path, job, shared)
                    if self._scan_result.saves_passes and is_combination(job):
                        await self._separate_passes(job["settings"])
                if self._view.way == "peer":
                    await self._upload_files(path, job)
                if self._request.only_frames or self._request.changed_frames:
                    await self._choose_kept_frames(job, saved_by)
                return await self._submit_job(job)

    async def _choose_kept_frames(self, job: AnyJson, saved_by: tuple[int, int]) -> None:
        from flamenco_p2p.submit import changed_frames

        context, scan = self._context, self._scan_result
        found = await self._retry(lambda: changed_frames.ask(context, self._request, scan))
        if found.changes.is_estimate:
            self._set_state(self.state, _COMPARING)
            submitted = changed_frames.Submitted(self._request, job, scan, saved_by)
            found = await self._retry(partial(changed_frames.by_keys, context, found, submitted))
        context.spare_blenders.dismiss()
        job.pop("keep", None)
        if found.keep:
            job["keep"], self._stale_frames = found.keep, found.stale_frames
        elif found.obstacle:
            scan.problems.append(problems.problem(warnings.NOT_KEPT, why=found.obstacle))
        self._keys, self._for_video = found.keys, found.for_video
        self._raw_passes, self._doubts = found.raw_passes, found.doubts
        self._lacking_raw_passes = found.lacking_raw_passes
        self._set_state(self.state, changes=found.changes)

    async def _separate_passes(self, settings: AnyJson) -> None:
        """Keep the jobs of a set from overwriting each other's passes in a shared folder.

        Only this program's workers give the passes of each job their own folder, and only if the
        job type has `output_rules`. Otherwise the job's files are copied, or the artist is warned.
        """
        async with FarmClient(self._context.url()) as farm:
            listed = await self._retry(lambda: farm.call(routes.FETCH_WORKERS))
        others = [one.name for one in listed.workers if not one.version.startswith("flamenco-p2p")]
        if "output_rules" in settings and not others:
            return
        if self._request.way == "auto":
            why = "The job's files are copied, so that each combination keeps its own passes."
            self._set_state("looking", way="peer", why=why)
        else:
            who = f"Flamenco's own worker on {join_names(others, 3)}" if others else "the job type"
            self._scan_result.problems.append(
                problems.problem(warnings.SAME_PASSES, "", "compositor", who=who)
            )

    async def _keep_frames(self, job: AnyJson) -> list[CheckedFrame]:
        """Add the files of kept frames to the job; return the frames to render again as a check.

        Frames that cannot be kept are rendered, and a problem says why.
        """
        job_id = format_id(job_id_for(parse_id(self.key) or b""))
        files = KeptFrameFiles(
            job, self._output, self._stored, self._context, self._folder, job_id,
            self._for_video, self._doubts,
        )  # fmt: skip
        found, changes = self._scan_result.problems, self._view.changes
        kept = listed_frames(job["keep"]["frames"]) if changes else ()
        try:
            lost = await self._retry(files.add_to_job)
            if unexpected_frames := {*lost} - files.unsuited:
                frames = truncate(format_frames(unexpected_frames))
                found.append(problems.problem(warnings.SOME_NOT_KEPT, frames=frames))
        except (FarmError, OSError) as error:
            del job["keep"]
            lost = [*kept]
            found.append(problems.problem(warnings.NOT_KEPT, why=str(error)))
        if lost and changes:
            from flamenco_p2p.submit.changed_frames import without_lost

            self._set_state(
                self.state, changes=without_lost(changes, {*kept}, lost, self._stale_frames)
            )
        return files.checked

    def _finish_again(self, job: AnyJson) -> set[int]:
        """Tell the job which frames it can make from raw passes, not by rendering; return them."""
        changes = self._view.changes
        due = listed_frames(changes.frames) if changes else ()
        frames = {frame: self._raw_passes[frame] for frame in due if frame in self._raw_passes}
        finished: set[int] = set()
        is_only_check = len(frames) == 1 and is_check_wanted()
        if changes and not is_only_check and (sources := pass_sources(frames)):
            job["finish_again"] = msgspec.to_builtins(sources)
            job["settings"] = with_task_for_each_frame(job["settings"])
            finished = {frame for one in sources for frame in listed_frames(one.frames)}
        if changes:
            from flamenco_p2p.submit.changed_frames import with_new_look

            changes = with_new_look(changes, finished, self._lacking_raw_passes)
            self._set_state(self.state, changes=changes)
        return finished

    async def _reuse_frames(self, job: AnyJson) -> None:
        """Add the frames from earlier versions to the job, and a plan to verify some by rendering.

        These are the kept frames, and the frames that are made from raw passes.
        """
        checked = await self._keep_frames(job) if job.get("keep") else []
        finished = self._finish_again(job)
        if checked or (finished and is_check_wanted()):
            frames = listed_frames(str(job["settings"].get("frames", "")))
            job["check_plan"] = msgspec.to_builtins(
                check_plan(frames, checked, finished, self._doubts)
            )

    async def _submit_job(self, job: AnyJson) -> str:
        await self._reuse_frames(job)
        if self._view.way == "shared":
            await self._retry(lambda: protect_from_flamenco_workers(job, self._context.url()))
        scan, need = self._scan_result, self._scan_result.device
        if isinstance(name := job["settings"].get("format"), str) and name in IMAGE_FORMATS:
            # The worker's Blender must be able to save frames in this format.
            need = join_device_needs(need, DeviceNeed(features=(name,)))
        need = with_overridden_engine(need, overrides_of(job))
        job["device"] = msgspec.to_builtins(need) | job.get("device", {})
        scan.problems = problems.for_job_type(scan.problems, job.get("type"))
        if why := job["settings"].get("in_order_because"):
            scan.problems.append(problems.problem(warnings.IN_ORDER, why=str(why)))
        lasting = [one.notice for one in scan.problems if problems.is_lasting(one)][:MAX_WARNINGS]
        job["warnings"] = [*map(str, lasting)]
        job["notices"] = msgspec.to_builtins([one.worded() for one in lasting])
        if self._view.way == "shared":
            job["shared_files"] = msgspec.to_builtins(shared_files(self._request.blendfile, scan))
        self._job = job
        self._set_state("submitting")
        async with FarmClient(self._context.url()) as farm:
            query = {"keep": "true"} if "keep" in job else {}
            send = partial(farm.send, routes.SUBMIT_JOB, body=job, key=self.key, query=query)
            reply = await self._retry(send)
            script = ""
            with suppress(FarmError):  # The job exists now, so its submission must not fail.
                script = (await farm.script_digests()).get(job["type"], "")
            job_id, files = reply.record.id, job.get("storage", {}).get("files")
            if files and "home" not in files:
                held = Holdings(
                    node=self._context.target.node, held=[HeldThing(job_id=job_id, how="held")]
                )
                await self._retry(lambda: farm.call(routes.REPORT_FILE_LOCATIONS, body=held))
            self._source = await asyncio.to_thread(
                job_sources.source_of, reply.record, self._request, scan, self._stored,
                output=self._output, temporary=self._folder, scanned_ms=self._began_ms,
                blob_path=self._context.blob_path, stale_frames=self._stale_frames, script=script,
            )  # fmt: skip
            await self._record(job_sources.HASHED_AT_ONCE_BYTES)
            if self.state == "aborted":
                await self._retry(lambda: farm.call(routes.DELETE_JOB, job_id))
        return job_id

    async def _retry[T](self, request: Callable[[], Awaitable[T]]) -> T:
        def show(why: str) -> None:
            self._set_state(self.state, why if self.state == "submitting" else "")

        return await retry_while_unavailable(request, show, _endless_pauses())

    def cancel(self) -> bool:
        """Cancel the submission; return whether it can be stopped at once.

        While the request is being sent, it is unknown whether the farm has the job. So the request
        is completed with the job paused, and then the job is deleted.
        """
        if self.state != "submitting":
            return True
        self._job["initial_status"] = "paused"
        self._set_state("aborted")
        return False

    async def _scan(self, path: Path, job: AnyJson, shared: tuple[str, ...] | None) -> None:
        """Find out what the job needs. Raises `Refused` if a problem needs the artist's consent."""
        more = [
            value
            for value in job["settings"].values()
            if isinstance(value, str) and _may_be_input(value, path, self._output)
        ]
        if self._added:
            more += await drives.run(path, added_files.matching_paths, self._added, self._output)
        ids = awaited_ids(job) if shared is None else ()
        awaited = await self._retry(lambda: self._context.awaited_jobs(ids))
        more += awaited_settings(job["settings"], awaited, self._output)
        scene = _rendered_scene(job["settings"])
        if job.get("type") == SCRIPT_JOB_TYPE:
            scene = None  # A script needs no camera, so no scene is checked.
            # The script is needed even if it lies in the output folder.
            if script := job["settings"].get("script"):
                more.append(str(script))
        preparation, self._preparation = self._preparation, None
        early = None if preparation is None else await preparation
        whole_folders = preflight.absolute_whole_folders(self._request)
        overridden = list(overridden_paths(overrides_of(job), path).values())
        cache = self._request.profile.texture_cache
        fits = (
            early is not None
            and not (awaited or overridden or cache)
            and await drives.run(path, early.fits, [*more, *whole_folders], shared, scene)
        )
        run = partial(
            scan_blend, path, self._context.folder, more=more, shared=shared, scene=scene,
            whole_folders=whole_folders, awaited=awaited, overridden=overridden,
            texture_cache=cache,
        )  # fmt: skip
        scan = await scan_for_job(job, run, early.result if early and fits else None)
        if not awaited_ids(job):
            # This comes before the other problems, as the artist must not be offered to submit
            # a job whose every frame would fail.
            refuse_missing_overrides(scan.problems)
        if accepted := accepted_overrides(scan, denoises_on_gpu=self._context.denoises_on_gpu()):
            job["overrides"] = overrides_of(job) | accepted
            scan.problems = unsolved_problems(scan, accepted)
        self._scan_result = scan
        if shared is not None and scan.chosen_cache:
            portable = cache if Path(cache).anchor else cache.replace(os.sep, "/")
            job["settings"][TEXTURE_CACHE_SETTING] = portable
        if wait_for_whole_jobs(job, scan.other_frames, is_shared=shared is not None):
            scan.problems.append(problems.problem(warnings.AWAITS_ALL))
        if scan.awaited:
            scan.files.append(await asyncio.to_thread(list_file, scan.awaited, self._folder))
        await self._start_blender(scan.device)
        await preflight.complete_scan(
            scan, path, self._output, self._request.profile, self._folder,
            copies_files=shared is None, paths_differ=self._context.shared_paths_differ(),
            shared=shared or (),
        )  # fmt: skip
        if scan.blocking_problems and not self._request.missing_ok:
            first, *others = scan.blocking_problems
            rest = "is 1 more problem" if len(others) == 1 else f"are {len(others)} more problems"
            remedy = first.remedy or "Fix this, or submit the job anyway."
            raise Refused(first.sentence, remedy=remedy + (f" There {rest}." if others else ""))

    async def _upload_files(self, path: Path, job: AnyJson, tries: int = SCAN_TRIES) -> None:
        """Store the job's files, and adapt the paths in its settings."""
        self._set_state("looking")
        if sources := self._context.sources:
            self._added = await asyncio.to_thread(
                added_files.added_globs, sources, self._request.blendfile
            )
        await self._scan(path, job, None)
        context, scan = self._context, self._scan_result
        has_python = any(one.place.lower().endswith(".py") for one in scan.files)
        if scan.builds_paths or has_python or job.get("type") == SCRIPT_JOB_TYPE:
            origins = partial(origins_file, scan, path, self._output, self._added, self._folder)
            scan.files.append(await drives.run(path, origins))
        changed = await drives.run(self._output or path, add_scene_output, scan, job["settings"])
        self._set_state("storing")
        try:
            async with context.head_start(expected_job(job, scan.device, scan.size_bytes)) as offer:
                upload = context.file_upload(self._progress)
                manifest, self._stored = await upload.upload(scan.files, offer), upload.stored
        except BlendChanged:
            if tries == 1:
                raise
            await self._upload_files(path, job, tries - 1)
            return
        job["settings"] = transfer_mode.portable_settings(
            job["settings"] | changed, self._output, scan.places
        )
        for name, (target, _) in overridden_paths(overrides_of(job), path).items():
            if place := scan.places.get(target):
                job["overrides"][name] = blender_relative_path(place, scan.places[path.as_posix()])
        files = {
            "sha": manifest.sha,
            "size": manifest.size,
            "files": len(scan.files),
            "total_bytes": scan.size_bytes,
        }
        if self._output:
            files |= await drives.run(
                self._output, context.register_output_folder, Path(self._output)
            )
        job["storage"] = {"files": files}


def _endless_pauses() -> Iterable[float]:
    return chain((0.5, 1.0, 2.0), repeat(4.0))  # Retrying forever is safe: the artist can cancel.


def _read_job(request: wire.SubmissionWanted) -> AnyJson:
    job = msgspec.json.decode(request.job)
    if not isinstance(job, dict) or not all(
        isinstance(job.get(key, {}), dict) for key in ("settings", "device")
    ):
        raise BadBody("The job, its settings and its device must be objects.")
    job.setdefault("settings", {})
    return job


def _rendered_scene(settings: Mapping[str, Any]) -> str | None:
    """Return the name of a job's scene, "" for the active scene, or None if it renders no scene."""
    if not settings.keys() & {"frames", "frame", "render_output_path"}:
        return None
    scene = settings.get("scene")
    return scene if isinstance(scene, str) else ""


def _may_be_input(value: str, blendfile: Path, output: str) -> bool:
    """Return whether a setting may name an input file other than the .blend."""
    path = transfer_mode.with_forward_slashes(value)
    is_path = path.startswith("/") or path[1:3] == ":/"
    return is_path and path != blendfile.as_posix() and not transfer_mode.is_inside(path, output)


def expected_job(job: Mapping[str, Any], device: DeviceNeed, size_bytes: int) -> ExpectedJob:
    """Return what a job needs from machines, to choose the machines that get its files early.

    A job that begins paused, or that the farm will refuse, is expected to have no tasks.
    """
    try:
        submitted = parse_submitted_job(msgspec.json.encode(job))
        tag = parse_id(submitted.worker_tag)
        begins = submitted.initial_status != "paused" and bool(tag or not submitted.worker_tag)
        return ExpectedJob(
            size_bytes=size_bytes,
            tasks=_count_tasks(job["settings"]) if begins else 0,
            tag=None if tag is None else TagId(tag),
            blender=submitted.blender_need,
            device=join_device_needs(device, submitted.device),
        )
    except FarmError:
        return ExpectedJob(size_bytes=size_bytes, tasks=0)


def _count_tasks(settings: Mapping[str, Any]) -> int | None:
    """Return how many tasks the usual job types make of these settings; None for other settings."""
    match settings:
        case {"frames": str(frames), "chunk_size": int(size)} if size > 0:
            return -(-count_frames(frames) // size)
        case {"frames": str(frames)}:
            return count_frames(frames)
        case _:
            return None


class EarlyScan(Struct, frozen=True):
    """A scan that was made before the request arrived, of the scene with which the file opens.

    `shared` is the argument that `scan_blend` was given, and `ended_s` a time of `steady_s`.
    """

    shared: Sequence[str] | None
    result: ScanResult
    ended_s: float

    def fits(self, more: Sequence[str], shared: Sequence[str] | None, scene: str | None) -> bool:
        """Return whether a new scan with these arguments would have the same result. Blocks."""
        return (
            not more
            and (not self.result.problems or clock.steady_s() - self.ended_s < PROBLEMS_LAST_S)
            and shared == self.shared
            and scene in ("", self.result.scene)
            and all(map(is_unchanged, self.result.files))
        )


async def prepare(request: wire.ExpectedSubmission, context: SubmissionContext) -> EarlyScan | None:
    """Start Blender for a .blend and scan it, while the submitter still reads its settings.

    Returns None if this fails; the submission then reports the problem.
    """
    try:
        if request.saved_by:  # On Windows, Blender could not replace a file that is open here.
            await context.start_blender(request.saved_by, NO_DEVICE_NEED)
            return None
        path, saved_by = await preflight.checked_blend(request.blendfile)
        await context.start_blender(saved_by, NO_DEVICE_NEED)
        if request.only_blender:
            return None
        shared = tuple(context.shared_folders())
        choice = transfer_mode.choose_transfer_mode(path.as_posix(), shared, request.way)
        folders = shared if choice.mode == "shared" else None
        result = await scan_blend(path, context.folder, shared=folders)
        # The devices that the scene needs may call for another Blender.
        await context.start_blender(saved_by, result.device)
        return EarlyScan(folders, result, clock.steady_s())
    except FarmError:
        return None
    except Exception:  # An unexpected file must not stop the node.
        log.exception("preparing the submission of “%s” failed", request.blendfile)
        return None
