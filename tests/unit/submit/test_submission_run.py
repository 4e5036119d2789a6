"""Submitting one .blend to a farm that is not always available."""

import asyncio
import math
import os
import shutil
from collections.abc import AsyncIterator, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager, nullcontext
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock
from uuid import uuid4

import msgspec
import pytest
from aiohttp import web

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.files.placement import ExpectedJob
from flamenco_p2p.store.local.digests import DigestCache
from flamenco_p2p.submit import submission_run as module
from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.blend.scan_messages import ScanResult
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.file_upload import OnStored
from flamenco_p2p.submit.preflight import preflight
from flamenco_p2p.submit.problems import problem
from flamenco_p2p.submit.submission_run import SubmissionRun
from flamenco_p2p.submit.upload_targets import LocalUploadTarget
from flamenco_p2p.wire.submissions import ExpectedSubmission, PreflightWanted, SubmissionWanted
from tests.unit.loopback import served
from tests.unit.submit.free_disk import Disk

pytestmark = pytest.mark.on_windows

ORRERY = bundled_folder("examples") / "orrery.blend"
JOB = {"id": "j", "name": "shot", "type": "render", "status": "queued"}


class ScriptedFarm:
    """Answers submissions with `answers`, one after the other, then with a job."""

    def __init__(self) -> None:
        self.answers: list[int] = []
        self.jobs: list[dict[str, Any]] = []
        self.keys: set[str] = set()
        self.deleted: list[str] = []
        self.on_submission: Callable[[], object] = lambda: None
        self.worker_versions: list[str] = []

    async def workers(self, _: web.Request) -> web.Response:
        worker = {"id": "w", "name": "anna", "status": "offline", "can_restart": False}
        listed = [worker | {"version": version} for version in self.worker_versions]
        return web.json_response({"workers": listed})

    async def submit(self, request: web.Request) -> web.Response:
        self.jobs.append(msgspec.json.decode(await request.read()))
        self.keys.add(request.headers["Idempotency-Key"])
        self.on_submission()
        status = self.answers.pop(0) if self.answers else 200
        body = JOB if status == 200 else {"code": status, "message": "The farm is choosing."}
        return web.json_response(body, status=status)

    async def delete(self, request: web.Request) -> web.Response:
        self.deleted.append(request.path)
        return web.Response(status=204)


@pytest.fixture
def farm() -> ScriptedFarm:
    return ScriptedFarm()


@pytest.fixture
def disk() -> Disk:
    return Disk()


@pytest.fixture
async def context(
    farm: ScriptedFarm, disk: Disk, tmp_path: Path
) -> AsyncIterator[SubmissionContext]:
    app = web.Application()
    app.router.add_post("/api/v3/jobs", farm.submit)
    app.router.add_delete("/api/v3/jobs/{job}", farm.delete)
    app.router.add_get("/api/v3/worker-mgt/workers", farm.workers)
    digests = await asyncio.to_thread(DigestCache, tmp_path / "digests.db", 0)
    with ThreadPoolExecutor(4) as threads:
        async with served(app) as url:
            yield SubmissionContext(
                url=lambda: url,
                shared_folders=tuple,
                target=LocalUploadTarget(BlobStore(tmp_path / "store", "me", threads), "me", disk),
                register_output_folder=lambda folder: {"home": "me", "home_id": str(folder)},
                digests=digests,
                folder=tmp_path,
            )
    digests.close()


@pytest.fixture
async def scene(tmp_path: Path) -> str:
    return str(await asyncio.to_thread(shutil.copy, ORRERY, tmp_path))


@pytest.fixture
def submission_run(
    context: SubmissionContext, scene: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> SubmissionRun:
    monkeypatch.setattr(module, "_endless_pauses", lambda: [0.01] * 10)
    settings = {
        "blendfile": scene, "render_output_path": f"{tmp_path}/out/####", "format": "WEBP",
    }  # fmt: skip
    job = msgspec.Raw(msgspec.json.encode({"settings": settings}))
    return SubmissionRun(SubmissionWanted(blendfile=scene, job=job), str(uuid4()), context)


async def test_a_job_with_its_own_files_has_no_paths_of_this_machine(
    submission_run: SubmissionRun, farm: ScriptedFarm, tmp_path: Path
) -> None:
    await submission_run.run()
    submission = submission_run.view()
    assert (submission.state, submission.way, submission.job_id, submission.files_done) == (
        "done",
        "peer",
        "j",
        1,
    )
    (job,) = farm.jobs
    folder = tmp_path.as_posix().replace(":", "").lstrip("/")
    assert job["settings"] == {
        "blendfile": f"{{checkout}}/{folder}/orrery.blend",
        "render_output_path": "{outputs}/####",
        "format": "WEBP",
    }
    assert job["device"]["features"] == ["CYCLES", "WEBP"]
    files = job["storage"]["files"]
    assert (files["files"], files["total_bytes"]) == (1, ORRERY.stat().st_size)
    assert (files["home"], files["home_id"]) == ("me", str(tmp_path / "out"))


async def test_a_full_disk_is_reported_before_the_upload(
    submission_run: SubmissionRun, context: SubmissionContext, disk: Disk, scene: str
) -> None:
    disk.spare = 1000
    found = await preflight(PreflightWanted(blendfile=scene), context)
    (problem,) = [problem for problem in found.problems if problem.kind == "room"]
    assert f"{found.size_bytes} bytes are needed, 1000 are left" in problem.sentence
    assert problem.blocks
    await submission_run.run()
    submission = submission_run.view()
    assert (submission.state, submission.bytes_done) == ("failed", 0)


async def test_files_stay_until_the_job_exists(
    submission_run: SubmissionRun, farm: ScriptedFarm, disk: Disk
) -> None:
    users: list[int] = []
    farm.answers = [503]
    farm.on_submission = lambda: users.append(disk.users)
    await submission_run.run()
    assert (users, disk.users) == ([1, 1], 0)


async def test_a_submission_continues_after_a_change_of_manager(
    submission_run: SubmissionRun, farm: ScriptedFarm
) -> None:
    farm.answers = [503, 503]
    await submission_run.run()
    assert submission_run.view().state == "done"
    assert len(farm.jobs) == 3
    assert farm.keys == {submission_run.key}


async def test_a_submission_cancelled_without_an_answer_leaves_no_job(
    submission_run: SubmissionRun, farm: ScriptedFarm
) -> None:
    farm.answers = [503]
    ended_at_once: list[bool] = []

    def cancel_once() -> None:
        if not ended_at_once:
            ended_at_once.append(submission_run.cancel())

    farm.on_submission = cancel_once
    await submission_run.run()
    assert ended_at_once == [False]
    assert submission_run.view().state == "aborted"
    assert farm.jobs[-1]["initial_status"] == "paused"
    assert farm.deleted == ["/api/v3/jobs/j"]


@pytest.mark.parametrize("is_saved_again", [False, True])
async def test_a_scene_is_scanned_once_unless_it_changes_after_its_announcement(
    submission_run: SubmissionRun,
    context: SubmissionContext,
    farm: ScriptedFarm,
    scene: str,
    monkeypatch: pytest.MonkeyPatch,
    *,
    is_saved_again: bool,
) -> None:
    scans = []

    async def scan(*args: Any, **more: Any) -> ScanResult:
        scans.append(args)
        return await scan_blend(*args, **more)

    monkeypatch.setattr(module, "scan_blend", scan)
    async with asyncio.TaskGroup() as group:
        submission_run._preparation = group.create_task(
            module.prepare(ExpectedSubmission(blendfile=scene), context)
        )
    if is_saved_again:
        await asyncio.to_thread(os.utime, scene, (1, 1))
    await submission_run.run()
    assert submission_run.view().state == "done"
    assert len(farm.jobs) == 1
    assert len(scans) == (2 if is_saved_again else 1)


@pytest.mark.parametrize(("age_s", "counts"), [(-math.inf, True), (module.PROBLEMS_LAST_S, False)])
async def test_the_problems_of_an_early_scan_count_until_they_may_have_been_solved(
    submission_run: SubmissionRun, context: SubmissionContext, scene: str,
    *, age_s: float, counts: bool,
) -> None:  # fmt: skip
    early = await module.prepare(ExpectedSubmission(blendfile=scene), context)
    early.result.problems.append(remark := problem(warnings.AWAITS_ALL))
    submission_run._preparation = asyncio.get_running_loop().create_future()
    submission_run._preparation.set_result(
        msgspec.structs.replace(early, ended_s=early.ended_s - age_s)
    )
    await submission_run.run()
    assert (remark in submission_run.view().problems) == counts


async def test_blender_starts_for_a_file_that_is_still_being_saved(
    context: SubmissionContext,
) -> None:
    context = msgspec.structs.replace(context, start_blender=(start := AsyncMock()))
    await module.prepare(ExpectedSubmission(blendfile="", saved_by=(5, 2)), context)
    start.assert_awaited_once_with((5, 2), DeviceNeed())


@pytest.mark.parametrize("has_new_file", [False, True])
async def test_a_checked_file_of_a_set_is_only_scanned_again_after_a_change(
    context: SubmissionContext, scene: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *,
    has_new_file: bool,
) -> None:  # fmt: skip
    (cache := tmp_path / "simulated").mkdir()
    same = {"blendfile": scene, "whole_folders": (str(cache),)}
    await preflight(PreflightWanted(**same, in_set=True), context)
    if has_new_file:
        (cache / "0001.vdb").write_text("smoke")
    scans = []
    monkeypatch.setattr(
        module, "scan_blend", lambda *a, **k: scans.append(a) or scan_blend(*a, **k)
    )
    job = msgspec.json.encode({"settings": {"frames": "1", "scene": "Scene"}, "set": {}})
    run = SubmissionRun(
        SubmissionWanted(**same, output=str(tmp_path), job=msgspec.Raw(job)), str(uuid4()), context
    )
    await run.run()
    assert run.state == "done", run.view().error
    assert len(scans) == has_new_file


async def test_blender_starts_for_expected_and_begun_submissions_but_not_for_paused_jobs(
    submission_run: SubmissionRun, context: SubmissionContext, scene: str
) -> None:
    started = []

    async def start(version: tuple[int, int], need: DeviceNeed) -> None:
        started.append((version, need))

    context = msgspec.structs.replace(context, start_blender=start)
    _, saved_by = await asyncio.to_thread(check_blend_file, Path(scene))
    early = await module.prepare(ExpectedSubmission(blendfile=scene), context)
    before_and_after_scan = [(saved_by, DeviceNeed()), (saved_by, early.result.device)]
    assert started == before_and_after_scan
    for status, count in (("paused", 1), ("queued", 2)):
        job = msgspec.json.encode(
            {"settings": {"blendfile": scene, "frames": "1"}, "initial_status": status}
        )
        request = SubmissionWanted(blendfile=scene, job=msgspec.Raw(job))
        await SubmissionRun(request, str(uuid4()), context).run()
        assert started == before_and_after_scan * count


async def test_a_file_that_is_no_scene_is_not_prepared(
    context: SubmissionContext, tmp_path: Path
) -> None:
    notes = tmp_path / "notes.blend"
    notes.write_text("not a scene")
    assert await module.prepare(ExpectedSubmission(blendfile=str(notes)), context) is None


async def test_stored_files_are_offered_before_the_job_exists(
    context: SubmissionContext, scene: str, farm: ScriptedFarm
) -> None:
    offered: list[tuple[int | None, list[int], int]] = []

    def head_start(job: ExpectedJob) -> AbstractAsyncContextManager[OnStored]:
        return nullcontext(
            lambda blobs: offered.append((job.tasks, [one.size for one in blobs], len(farm.jobs)))
        )

    settings = {"blendfile": scene, "frames": "1-3"}
    job = {"name": "shot", "type": "render", "submitter_platform": "linux", "settings": settings}
    request = SubmissionWanted(blendfile=scene, job=msgspec.Raw(msgspec.json.encode(job)))
    context = msgspec.structs.replace(context, head_start=head_start)
    await SubmissionRun(request, str(uuid4()), context).run()
    assert offered == [(3, [ORRERY.stat().st_size], 0)]


async def test_an_unexpected_error_names_itself(
    submission_run: SubmissionRun, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module.preflight, "checked_blend", lambda _: 1 / 0)
    await submission_run.run()
    assert "The submission failed (ZeroDivisionError: division by zero)." in str(
        submission_run.view()
    )


@pytest.mark.parametrize(
    ("software", "backups"),
    [
        ("flamenco-p2p 0.6.0", []),
        ("3.8.5", ["0002.png.old"]),
    ],
)
async def test_a_retouch_in_a_shared_folder_is_copied_if_a_worker_would_overwrite_it(
    context: SubmissionContext, farm: ScriptedFarm, scene: str, tmp_path: Path, software, backups
) -> None:
    farm.worker_versions = ["flamenco-p2p 0.6.0", software]
    for name in ("0002.png", "0003.png"):
        (tmp_path / name).write_text("painted")
    settings = {
        "blendfile": scene, "render_output_path": f"{tmp_path}/####", "format": "PNG",
        "frames": "1-2", "overwrite": True,
    }  # fmt: skip
    wanted = SubmissionWanted(
        blendfile=scene, job=msgspec.Raw(msgspec.json.encode({"settings": settings}))
    )
    shared = msgspec.structs.replace(context, shared_folders=lambda: [str(tmp_path)])
    found: list[str] = []
    farm.on_submission = lambda: found.extend(path.name for path in tmp_path.glob("*.old"))
    await (run := SubmissionRun(wanted, str(uuid4()), shared)).run()
    assert (run.state, found) == ("done", backups)
