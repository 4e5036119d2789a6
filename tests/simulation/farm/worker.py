"""A worker that sends the requests of the real one, and renders by waiting."""

import asyncio
import hashlib
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from msgspec import json, structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, FarmError, Refused
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices.remarks import KEPT_DIFFERS
from flamenco_p2p.farm.decisions import SignOnWorker
from flamenco_p2p.farm.files import JOB_INPUTS, FileLocation, OutputFile, ReplicaState, ReturnCause
from flamenco_p2p.farm.files import TaskFilesRequest as FilesRequest
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import ResultFile
from flamenco_p2p.wire.tasks import BatchResult, TaskUpdate
from tests.simulation.farm.keeping import finds_difference
from tests.simulation.farm.shared_folder import save_staged, save_video
from tests.simulation.farm.stand_ins import store_blob
from tests.simulation.farm.virtual_time import now_s

TASK_TYPES = ("blender", "ffmpeg")
LONG_POLL_S = 10
VIDEO_S = 1.0
NO_FILES = ReturnCause.NO_FILES


def frame_path(job, frame):
    """Return the path below the output folder; the jobs of a set have a folder each."""
    return f"{subfolder(job)}/{frame:06}.png"


def subfolder(job):
    return f"camera{job.name[1:]}"


@dataclass
class Run:
    """`finished`: the files of the task, and then of each task of its batch."""

    task: Assignment
    work: asyncio.Task | None = None
    finished: list[tuple[ResultFile, ...]] = field(default_factory=list)
    notices: dict[int, tuple[Notice, ...]] = field(default_factory=dict)  # by index of `finished`
    outputs: tuple[str, ...] = ()  # what it has saved in a shared folder
    end: dict | None = None  # its last report, if it has finished nothing


class Worker:
    def __init__(self, node):
        self._node, self._machine = node, node.machine
        self._hardware, self._record = node.machine.hardware, node.machine.world.record

    @property
    def _id(self):
        return self._machine.worker_id

    async def _ask(self, method, *arguments, **more):
        """Call a method of the manager, such as "dispatch.report"."""
        part, name = method.split(".")
        return await self._node.call(
            lambda to: getattr(getattr(to.manager, part), name)(*arguments, **more)
        )

    async def run(self):
        await self._sign_on()
        reserved = None
        while True:
            task = await self._next_task(0 if reserved else LONG_POLL_S)
            if reserved and not (task and _is_same(task, reserved.task)):
                reserved.work.cancel()
                if reserved.finished and not (task and task.attempt == reserved.task.attempt):
                    await self._report_end(reserved)
                reserved = None
            if task:
                reserved = await self._see_through(reserved or self._begin(task))

    async def _sign_on(self):
        machine, fresh = self._machine, clock.fresh_request_id
        if machine.worker_id is None:
            worker = await self._ask(
                "worker_sessions.register", name=machine.name, secret="", platform="linux",
                address="", task_types=TASK_TYPES, request=fresh(),
            )  # fmt: skip
            machine.worker_id = worker.id
        decision = SignOnWorker(
            worker=self._id, name=machine.name, address="", software="1", task_types=TASK_TYPES,
            can_restart=False, blenders=(), node=machine.id, can_fetch=True,
        )  # fmt: skip
        await self._ask("worker_sessions.sign_on", decision, fresh())
        await self._flush_outbox()
        await self._ask("worker_sessions.record_status", self._id, WorkerStatus.AWAKE, fresh())

    async def _next_task(self, wait_s):
        node = self._node

        async def poll(to):
            part, dispatch = node.replica.part, to.manager.dispatch
            task = await dispatch.long_poll(self._id, wait_s, lambda: node.replica.part is part)
            return task and await _with_commands(dispatch, task, self._id)

        try:
            return await node.call(poll)
        except Conflict:
            await asyncio.sleep(0.5)
            awake = self._id, WorkerStatus.AWAKE, clock.fresh_request_id()
            await self._ask("worker_sessions.record_status", *awake)
        return None

    def _begin(self, task):
        run = Run(task)
        run.work = self._node.process.spawn(self._work(run))
        return run

    async def _see_through(self, run):
        """Report an assigned task until its end; return the one that is reserved to follow."""
        task, reserved = run.task, None
        watching = self._node.process.spawn(self._watch(run))
        try:
            await self._report(task, task_status=TaskStatus.ACTIVE, activity="Started")
        except Refused:
            run.work.cancel()
        await asyncio.wait([run.work])
        watching.cancel()
        if self._hardware.batch and run.finished and not run.work.cancelled():
            with suppress(Refused):
                size = self._hardware.batch
                following = await self._ask("dispatch.reserve_next", self._id, task.task, size)
                reserved = following and self._begin(following)
        if run.finished:
            await self._report_end(run)
        elif run.end:
            with suppress(Refused):
                await self._report(task, **run.end)
        if not run.finished:
            await asyncio.sleep(0.5)
        return reserved

    async def _watch(self, run):
        since_ms = clock.now_ms()
        await asyncio.sleep(0.25)
        with suppress(Refused):
            while True:
                answer = await self._ask(
                    "dispatch.renew", self._id, run.task.task, LONG_POLL_S, since_ms=since_ms
                )
                if not answer.may_keep_running:
                    break
        run.work.cancel()

    async def _report(self, task, **fields):
        update = TaskUpdate(attempt=format_id(task.attempt), **fields)
        await self._ask("dispatch.report", self._id, task.task, update, clock.fresh_request_id())

    async def _report_end(self, run):
        batch = tuple(
            BatchResult(
                task=one.task, attempt=format_id(one.attempt), epoch=one.epoch, activity="",
                files=run.finished[at], notices=run.notices.get(at, ()),
            )
            for at, one in enumerate(run.task.batch[: len(run.finished) - 1], start=1)
        )  # fmt: skip
        self._record.counts["batches"] += bool(batch)
        fields = {"task_status": TaskStatus.COMPLETED, "files": run.finished[0], "batch": batch}
        fields |= {"notices": run.notices.get(0, ()), "outputs": run.outputs}
        self._machine.outbox.append((run.task, fields))
        await self._flush_outbox()

    async def _flush_outbox(self):
        while outbox := self._machine.outbox:
            with suppress(Refused):
                await self._report(outbox[0][0], **outbox[0][1])
            del outbox[0]

    # --- instead of Blender and FFmpeg

    async def _work(self, run):
        task, job = run.task, self._record.job(run.task.task.job)
        if task.checkout is None:
            await self._work_in_shared_folder(run, job)
            return
        try:
            inputs = await self._fetch(task)
        except FarmError as error:
            run.end = {
                "task_status": TaskStatus.QUEUED,
                "activity": error.problem,
                "cause": NO_FILES,
            }
            return
        self._record.worked_s = now_s()
        if self._machine.fails_next:
            self._machine.fails_next, job.has_failed = False, True
            await asyncio.sleep(1)
            run.end = {"task_status": TaskStatus.FAILED, "activity": "Blender has crashed"}
            return
        if task.type == "ffmpeg":
            await asyncio.sleep(VIDEO_S)
            run.finished.append((self._make_video(job, task, inputs),))
            return
        for frames in (parse_frames(task.frames), *([one.frame] for one in task.batch)):
            await asyncio.sleep(len(frames) * self._hardware.frame_s)
            samples = task.overrides.get("samples")
            made = [self._make(job, one, samples, frame_path(job, one)) for one in frames]
            for picture, _ in made:
                if finds_difference(job, task, picture.frame, self._node.name):
                    self._record.say(self._node.name, f"finds that {picture} differs")
                    picture.differs = True
                    run.notices[len(run.finished)] = (Notice(KEPT_DIFFERS),)
            run.finished.append(tuple(file for _, file in made))

    async def _work_in_shared_folder(self, run, job):
        """Its tasks have one file each."""
        task = run.task
        if task.type == "ffmpeg":
            frame, target = None, Path(_video_path(task))
        else:
            (frame,) = parse_frames(task.frames)
            target = job.folder / frame_path(job, frame)
        await asyncio.sleep(self._hardware.frame_s)
        if frame is None or job.plan.overwrites or not await drives.run(target, target.exists):
            picture, content = self._record.new_picture(job, frame, None, self._node.name)
            self._record.say(self._node.name, f"saves {picture}")
            try:
                if frame is None:
                    await drives.run(target, save_video, job, picture, content, target)
                else:
                    name, job_id = f"{job.name} {frame}", format_id(job.id)
                    await drives.run(target, save_staged, target, content, name, job_id)
            except FileNotFoundError:  # the project has moved
                job.has_failed = True
                run.end = {"task_status": TaskStatus.FAILED, "activity": "Cannot save"}
                return
            run.outputs = () if frame is None else (str(target),)
        run.finished.append(())

    async def _fetch(self, task):
        """Download what `LocalTaskFiles.open` does; return the results that the task uses."""
        files, job = self._node.transfers.task_files, task.task.job
        request = FilesRequest(task=task.task, attempt="", manifest=task.checkout.manifest)
        self._node.fetching_s.setdefault(job, now_s())
        try:
            await files._fetch_inputs(request, None)
            results = await files._fetch_earlier_results(task.task, None)
        except asyncio.CancelledError:
            self._node.fetching_s.pop(job, None)
            raise
        self._node.fetching_s.pop(job, None)
        if self._node.id not in await self._node.manager.files.locations(job):
            files._report(FileLocation(job, JOB_INPUTS, 0, ReplicaState.HELD))
        return results

    def _make_video(self, job, task, inputs):
        video, file = self._make(job, None, None, _video_path(task).removeprefix("{outputs}/"))
        for path, blob in inputs.items():
            if path.endswith(".png"):
                content = self._node.blobs.read(blob, 0, blob.size)
                video.shows[path] = self._record.pictures.get(content)  # None for a retouch
                video.made_from[path] = content
        return file

    def _make(self, job, frame, samples, path):
        picture, content = self._record.new_picture(job, frame, samples, self._node.name)
        picture.ended_s = self._record.worked_s = now_s()
        file = OutputFile(path, hashlib.sha256(content).hexdigest(), len(content))
        store_blob(self._node.blobs, file.blob, content)
        self._record.say(self._node.name, f"has made {picture}")
        return picture, ResultFile(path=file.path, sha=file.sha, size=file.size)


def _video_path(task):
    (command,) = json.decode(task.commands)
    return command["parameters"]["outputFile"]


async def _with_commands(dispatch, task, worker):
    if task.type != "ffmpeg":
        return task
    return structs.replace(task, commands=await dispatch.commands_of(task, worker))


def _is_same(task, reserved):
    facts = (one and (one.task, one.attempt, one.epoch, one.overrides) for one in (task, reserved))
    return next(facts) == next(facts)
