"""Submit one .blend: scan it, store its files, and create the job.

`submissions` runs it in a node, the terminal on other machines. An `UploadTarget` stores the files.
"""

from __future__ import annotations

import asyncio
import logging
import math
import os
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import chain, repeat
from pathlib import Path
from typing import Any, Final, TypeVar

import msgspec
from msgspec import UNSET, Struct

from flamenco_p2p import clock
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.devices import IMAGE_FORMATS, NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.errors import (
    FarmError,
    Refused,
    unexpected,
)
from flamenco_p2p.farm.ids import TagId, parse_id
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.rules.files.checkout_layout import blender_relative_path
from flamenco_p2p.rules.files.placement import ExpectedJob
from flamenco_p2p.rules.files.transfer_mode import (
    TransferChoice,
    choose_transfer_mode,
    is_inside,
    output_folder,
    portable_settings,
    with_forward_slashes,
)
from flamenco_p2p.rules.frames.frame_ranges import count_frames
from flamenco_p2p.rules.frames.overrides import input_paths
from flamenco_p2p.rules.jobs.blender_needs import join_device_needs, without_replaced_engine
from flamenco_p2p.rules.jobs.job_summary import BAKES_FIRST
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.paths import absolute
from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.blend.scan_messages import NeededFile, ScanResult
from flamenco_p2p.submit.context import (
    SubmissionContext,
    awaited_ids,
    awaited_settings,
    list_file,
    start_nothing,
    wait_for_whole_jobs,
)
from flamenco_p2p.submit.file_upload import BlendChanged, Progress, Speed
from flamenco_p2p.submit.job_submission import retry_while_unavailable, submit_job
from flamenco_p2p.submit.preflight import (
    absolute_path,
    absolute_whole_folders,
    choose_mode,
    complete_scan,
)
from flamenco_p2p.submit.scene_output import add_scene_output
from flamenco_p2p.wire.jobs import MAX_WARNINGS, parse_submitted_job
from flamenco_p2p.wire.json import BadBody
from flamenco_p2p.wire.submissions import (
    ExpectedSubmission,
    State,
    Submission,
    SubmissionError,
    SubmissionWanted,
)

log = logging.getLogger(__name__)

SCAN_TRIES: Final = 5

T = TypeVar("T")
AnyJson = dict[str, Any]


class SubmissionRun:
    """One submission. `key`: a UUID that stays the same when it is tried again.

    `preparation`: of this submission; see `preparation.prepare`.
    """

    def __init__(
        self,
        request: SubmissionWanted,
        key: str,
        context: SubmissionContext,
        preparation: asyncio.Task[EarlyScan | None] | None = None,
    ) -> None:
        self.key = key
        self.state: State = "looking"
        self.changed = asyncio.Event()
        self._request = request
        self._context = context
        self._preparation = preparation
        self._start_blender: Callable[[DeviceNeed], Awaitable[None]]
        self._start_blender = partial(start_nothing, (0, 0))
        self._choice = TransferChoice("peer", "")
        self._scan_result = ScanResult()
        self._folder = context.folder
        self._progress = Progress()
        self._speed = Speed()
        self._job: AnyJson = {}
        self._job_id = ""
        self._output = ""
        self._notice = ""
        self._is_cancelled = False
        self._error: FarmError | None = None

    @property
    def is_over(self) -> bool:
        """Whether the submission has ended."""
        return self.state in ("done", "failed", "aborted")

    async def run(self) -> None:
        """Run the submission; `view` returns the outcome."""
        try:
            await self._run()
            self._set_state("aborted" if self._is_cancelled else "done")
        except FarmError as error:
            if not self._is_cancelled:
                self._error = error
                self._set_state("failed")
        except asyncio.CancelledError:
            self._set_state("aborted")
            raise
        except Exception as error:  # an unexpected file must not stop the node
            log.exception("submitting “%s” failed", self._request.blendfile)
            self._error = unexpected("The submission failed", error)
            self._set_state("failed")

    async def _run(self) -> None:
        job = _read_job(self._request)
        path, saved_by = await asyncio.to_thread(
            check_blend_file, absolute_path(self._request.blendfile)
        )
        job.setdefault("blender", {"version": f"{saved_by[0]}.{saved_by[1]}"})
        if job.get("initial_status") != "paused":
            self._start_blender = partial(self._context.start_blender, saved_by)
        if self._preparation is None:
            await self._start_blender(NO_DEVICE_NEED)
        self._output = output_folder(job["settings"], self._request.output)
        shared = tuple(self._context.shared_folders())
        self._choice = choose_mode(path, shared, self._request)
        async with temporary_folder(self._context.folder) as self._folder:
            with self._context.target.keep_incoming():  # until the job exists, nothing else does
                if self._choice.mode == "shared":
                    await self._scan(path, job, shared)
                else:
                    await self._upload_files(path, job)
                await self._submit_job(job)

    async def _submit_job(self, job: AnyJson) -> None:
        need = join_device_needs(self._scan_result.device, _need_of_format(job["settings"]))
        need = without_replaced_engine(need, job.get("overrides") or ())
        found = msgspec.to_builtins(need)
        job["device"] = found | job.get("device", {})
        if job.get("type") == BAKES_FIRST:
            scan = self._scan_result
            scan.problems = [one for one in scan.problems if one.kind != "unbaked"]
        lasting = filter(problems.is_lasting, self._scan_result.problems)
        job["warnings"] = [problem.sentence for problem in lasting][:MAX_WARNINGS]
        self._job = job
        self._set_state("submitting")
        async with FarmClient(self._context.url()) as farm:
            submitted = await submit_job(
                farm, job, self._show_retry, key=self.key, pauses_s=_endless_pauses()
            )
            self._job_id = submitted.record.id
            files = job.get("storage", {}).get("files")
            if files and "home" not in files:
                node = self._context.target.node
                await self._retry(lambda: farm.report_job_files(node, self._job_id))
            if self._is_cancelled:
                await self._retry(lambda: farm.delete_job(self._job_id))

    async def _retry(self, request: Callable[[], Awaitable[T]]) -> T:
        return await retry_while_unavailable(request, self._show_retry, pauses_s=_endless_pauses())

    def _show_retry(self, why: str) -> None:
        self._notice = why
        self.changed.set()

    def cancel(self) -> bool:
        """Cancel the submission; return whether it can be stopped at once.

        While the request is being sent, it is unknown whether the farm has the job. So it is
        completed with the job paused, and then the job is deleted.
        """
        if self.state != "submitting":
            return True
        self._is_cancelled = True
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
        ids = awaited_ids(job) if shared is None else ()
        awaited = await self._retry(lambda: self._context.awaited_jobs(ids))
        more += awaited_settings(job["settings"], awaited, self._output)
        scene = _rendered_scene(job["settings"])
        preparation, self._preparation = self._preparation, None
        early = None if preparation is None else await preparation
        whole_folders = absolute_whole_folders(self._request)
        overridden = list(_overridden_paths(job, path).values())
        if (
            early is not None
            and not (awaited or overridden)
            and await asyncio.to_thread(early.fits, [*more, *whole_folders], shared, scene)
        ):
            self._scan_result = early.result
        else:
            self._scan_result = await scan_blend(
                path, self._context.folder, more=more, shared=shared, scene=scene,
                whole_folders=whole_folders, awaited=awaited, overridden=overridden,
            )  # fmt: skip
        for one in () if awaited_ids(job) else self._scan_result.problems:
            if (one.kind, one.used_by) == ("missing", "override"):  # every frame would fail
                raise Refused(
                    f"An override names “{one.path}”, which does not exist.",
                    remedy="Correct its path; // is the folder of the .blend.",
                )
        if wait_for_whole_jobs(job, self._scan_result.other_frames, is_shared=shared is not None):
            self._scan_result.problems.append(problems.waits_for_all_frames())
        if listed := self._scan_result.awaited:
            self._scan_result.files.append(await asyncio.to_thread(list_file, listed, self._folder))
        await self._start_blender(self._scan_result.device)
        await complete_scan(
            self._scan_result, self._output, self._request.profile, self._folder,
            copies_files=shared is None, paths_differ=self._context.shared_paths_differ(),
        )  # fmt: skip
        if self._scan_result.blocking_problems and not self._request.missing_ok:
            first, *others = self._scan_result.blocking_problems
            count = len(others)
            rest = "is 1 more problem" if count == 1 else f"are {count} more problems"
            more_problems = f" There {rest}." if others else ""
            raise Refused(
                first.sentence + more_problems,
                remedy=first.remedy or "Fix this, or submit the job anyway.",
            )

    async def _upload_files(self, path: Path, job: AnyJson) -> None:
        """Store the job's files, and adapt the paths in its settings."""
        context = self._context
        upload = context.file_upload(self._progress)
        for attempt in range(SCAN_TRIES):
            self._set_state("looking")
            await self._scan(path, job, None)
            changed = await asyncio.to_thread(add_scene_output, self._scan_result, job["settings"])
            self._set_state("storing")
            try:
                scan = self._scan_result
                async with context.head_start(
                    expected_job(job, scan.device, scan.size_bytes)
                ) as offer:
                    manifest = await upload.upload(scan.files, offer)
                break
            except BlendChanged:
                if attempt == SCAN_TRIES - 1:
                    raise
        else:
            raise AssertionError("the last try breaks or raises")
        job["settings"] = portable_settings(job["settings"] | changed, self._output, scan.places)
        for name, (target, _) in _overridden_paths(job, path).items():
            if place := scan.places.get(target):
                job["overrides"][name] = blender_relative_path(place, scan.places[path.as_posix()])
        files = {
            "sha": manifest.sha,
            "size": manifest.size,
            "files": len(self._scan_result.files),
            "total_bytes": self._scan_result.size_bytes,
        }
        if self._output:
            files |= await asyncio.to_thread(context.register_output_folder, Path(self._output))
        job["storage"] = {"files": files}

    def _set_state(self, state: State) -> None:
        self.state = state
        self.changed.set()

    def view(self) -> Submission:
        """Return the progress of the submission."""
        progress = self._progress
        speed = self._speed.update(progress.bytes_done, clock.steady_s())
        left = progress.bytes_total - progress.bytes_done
        is_storing = self.state == "storing"
        return Submission(
            id=self.key,
            state=self.state,
            way=self._choice.mode,
            why=self._choice.reason,
            files_total=progress.files_total,
            files_done=progress.files_done,
            bytes_total=progress.bytes_total,
            bytes_done=progress.bytes_done,
            bytes_per_s=round(speed) if is_storing else 0,
            eta_s=math.ceil(left / speed) if is_storing and speed else UNSET,
            problems=tuple(self._scan_result.problems),
            notice=self._notice if self.state == "submitting" and self._notice else UNSET,
            job_id=(self.state == "done" and self._job_id) or UNSET,
            output=self._output or UNSET,
            error=(
                UNSET
                if self._error is None
                else SubmissionError(message=self._error.problem, remedy=self._error.remedy)
            ),
        )


def _endless_pauses() -> Iterable[float]:
    """Return endless pauses between tries: the artist can cancel at any time."""
    return chain((0.5, 1.0, 2.0), repeat(4.0))


def _read_job(request: SubmissionWanted) -> AnyJson:
    """Return the job to submit. Raises `BadBody` if it is not an object with settings."""
    job = msgspec.json.decode(request.job)
    if not isinstance(job, dict) or not all(
        isinstance(job.get(key, {}), dict) for key in ("settings", "device")
    ):
        raise BadBody("The job, its settings and its device must be objects.")
    job.setdefault("settings", {})
    return job


def _overridden_paths(job: AnyJson, blendfile: Path) -> dict[str, tuple[str, bool]]:
    """Return `input_paths` of a job, as absolute ones."""
    overrides = job.get("overrides")  # the manager checks them
    paths = input_paths(overrides if isinstance(overrides, dict) else {})
    return {
        name: (absolute(text, blendfile.as_posix()), is_sure)
        for name, (text, is_sure) in paths.items()
    }


def _rendered_scene(settings: Mapping[str, Any]) -> str | None:
    """Return the scene that a job renders; "": the file's current scene; None: no scene."""
    if not settings.keys() & {"frames", "frame", "render_output_path"}:
        return None
    scene = settings.get("scene")
    return scene if isinstance(scene, str) else ""


def _need_of_format(settings: Mapping[str, Any]) -> DeviceNeed:
    """Return what Blender needs to save a job's frames."""
    match settings.get("format"):
        case str(name) if name in IMAGE_FORMATS:
            return DeviceNeed(features=(name,))
        case _:
            return NO_DEVICE_NEED


def _may_be_input(value: str, blendfile: Path, output: str) -> bool:
    """Return whether a setting may name an input file other than the .blend."""
    path = with_forward_slashes(value)
    is_path = path.startswith("/") or path[1:3] == ":/"
    return is_path and path != blendfile.as_posix() and not is_inside(path, output)


# --- Describe a job that is being submitted, for choosing the machines that get its files early.


def expected_job(job: Mapping[str, Any], device: DeviceNeed, size_bytes: int) -> ExpectedJob:
    """Return what a job asks of machines. `device`: what its scene needs.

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


# --- Prepare a submission while the artist's program still reads the scene's settings.


class EarlyScan(Struct, frozen=True):
    """The result of a scan for the scene with which the file opens; `shared`: see `scan_blend`."""

    shared: Sequence[str] | None
    result: ScanResult

    def fits(self, more: Sequence[str], shared: Sequence[str] | None, scene: str | None) -> bool:
        """Return whether `scan_blend` would return the same now. Blocks."""
        return (
            not more
            and not self.result.problems  # they may be solved by now
            and shared == self.shared
            and scene in ("", self.result.scene)
            and all(map(_is_unchanged, self.result.files))
        )


def _is_unchanged(file: NeededFile) -> bool:
    try:
        now = NeededFile.of(Path(os.fsdecode(file.path)), file.place)
    except OSError:
        return False
    return (now.size, now.mtime_ns, now.inode) == (file.size, file.mtime_ns, file.inode)


async def prepare(request: ExpectedSubmission, context: SubmissionContext) -> EarlyScan | None:
    """Start Blender for a .blend that will be submitted, and scan it.

    Returns None if this fails; the submission then reports the problem.
    """
    try:
        path, saved_by = await asyncio.to_thread(check_blend_file, absolute_path(request.blendfile))
        await context.start_blender(saved_by, NO_DEVICE_NEED)
        if request.only_blender:
            return None
        shared = tuple(context.shared_folders())
        choice = choose_transfer_mode(path.as_posix(), shared, request.way)
        folders = shared if choice.mode == "shared" else None
        result = await scan_blend(path, context.folder, shared=folders)
        await context.start_blender(saved_by, result.device)  # it may take another one
        return EarlyScan(folders, result)
    except FarmError:
        return None
    except Exception:  # an unexpected file must not stop the node
        log.exception("preparing the submission of “%s” failed", request.blendfile)
        return None
