"""Encode the segments of a job's preview on idle cores, while this machine renders the job.

This only fills the cache. The task of the preview finds its frames by itself, and encodes the
segments that it misses, so a mistake or a crash here costs only time.
"""

import asyncio
import fnmatch
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p.clock import steady_s
from flamenco_p2p.farm.events import JobChanged, JobRemoved, TaskLeaseChanged
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.rules.jobs import worker_commands
from flamenco_p2p.rules.jobs.status import SCHEDULABLE
from flamenco_p2p.rules.settings.variables import OUTPUTS_VARIABLE
from flamenco_p2p.store.reads.files import FileReads, JobResult
from flamenco_p2p.store.reads.videos import VideoReads
from flamenco_p2p.system.background import FailureLog
from flamenco_p2p.system.resources import IdleCores
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.video.encoders import Encoder, encoder_for
from flamenco_p2p.worker.video.frames import select_rendered
from flamenco_p2p.worker.video.pool import MAX_ENCODERS, EncoderPool, SegmentEncoders
from flamenco_p2p.worker.video.segments import Picture, Segment, cut, segment_length

_PAUSE_S: Final = 0.2  # Over a shorter time, idle cores cannot be measured.
_LOOKING_SHARE: Final = 0.1  # Looking for new frames takes at most this share of the time.


class _Preview(NamedTuple):
    task: TaskKey
    encoder: Encoder
    pattern: Path
    rendered: list[tuple[str, str]]  # Each is an output path, and the frames rendered to it.
    frames: list[int]

    @classmethod
    def of(cls, task: TaskKey, values: Mapping[str, Any], encoder: Encoder) -> _Preview:
        paths = values[worker_commands.PATHS_PARAMETER]
        frames = values[worker_commands.FRAMES_PARAMETER]
        lists = filter(None, (*frames, values.get("skippedFrames")))
        numbers = sorted({number for text in lists for number in parse_frames(text)})
        rendered = [*zip(paths, frames, strict=True)]
        return cls(task, encoder, Path(values["inputGlob"]), rendered, numbers)


class _Work(NamedTuple):
    """The segments of a preview that are not in the cache."""

    ready: list[Segment]  # All their frames are on this machine.
    last: int = 0  # So many segments still lack frames, if the job is about to end.


@dataclass(eq=False)
class EncodingAhead:
    """Follows the job that this node's worker renders, if this node has submitted it.

    That node gets all frames anyway. `programs_of` returns a worker's programs if it is this node's
    and awake.
    """

    _node: NodeId
    _files: FileReads
    _blobs: BlobStore
    _encoders: SegmentEncoders
    _programs_of: Callable[[WorkerId], Programs | None]
    _rendering: tuple[JobId, WorkerId] | None = None
    _has_news: asyncio.Event = field(default_factory=asyncio.Event)

    def on_event(self, event: TaskLeaseChanged | JobChanged | JobRemoved) -> None:
        if isinstance(event, TaskLeaseChanged):
            if event.attempt and event.role is TaskRole.FRAME and self._programs_of(event.worker):
                self._rendering = event.task.job, event.worker
                self._has_news.set()
        elif self._rendering is not None:
            job = event.job.id if isinstance(event, JobChanged) else event.job
            if job == self._rendering[0]:
                self._has_news.set()

    async def run(self) -> None:
        failures = FailureLog("encoding a preview ahead")
        while await self._has_news.wait():
            self._has_news.clear()
            if (rendering := self._rendering) is None:
                continue
            with failures:
                began_s, preview = steady_s(), await self._preview_of(*rendering)
                # A worker may change between two large jobs with each frame.
                await asyncio.sleep((steady_s() - began_s) / _LOOKING_SHARE)
                if preview is not None:
                    async with self._encoders.pool(preview.encoder) as pool:
                        await self._encode(preview, pool, rendering)
            while await self._goes_on(rendering):
                await self._has_news.wait()
                self._has_news.clear()
            if self._rendering == rendering:
                self._rendering = None
            else:
                self._has_news.set()

    async def _goes_on(self, rendering: tuple[JobId, WorkerId]) -> bool:
        job = await self._files.farm.job(rendering[0])
        is_active = job is not None and job.status in SCHEDULABLE
        return is_active and self._rendering == rendering and bool(self._programs_of(rendering[1]))

    async def _preview_of(self, job_id: JobId, worker: WorkerId) -> _Preview | None:
        reads = self._files.farm
        job, programs = await reads.job(job_id), self._programs_of(worker)
        checkout = job and job.spec.checkout
        if not (job and programs and checkout and checkout.submitting_node == self._node):
            return None
        if (preview := (await VideoReads(reads).of_job(job, in_any_state=True)).preview) is None:
            return None
        task = TaskKey(job_id, preview.no)
        command = {"name": worker_commands.VIDEO_COMMAND, "parameters": preview.parameters}
        commands = msgspec.json.encode([command])
        add_frames = partial(worker_commands.add_rendered_frames, TaskRole.PREVIEW, commands)
        (command,) = msgspec.json.decode(await reads.from_dependency_commands(task, add_frames))
        values: Any = command["parameters"]
        encoder = encoder_for(values, programs)
        return None if encoder is None else _Preview.of(task, values, encoder)

    async def _encode(
        self, preview: _Preview, pool: EncoderPool, rendering: tuple[JobId, WorkerId]
    ) -> None:
        idle_cores, work, look_at_s = IdleCores(), _Work([]), 0.0
        await asyncio.to_thread(idle_cores.measure)
        await asyncio.sleep(_PAUSE_S)
        while pool.failure is None and await self._goes_on(rendering):
            idle = round(min(await asyncio.to_thread(idle_cores.measure), MAX_ENCODERS))
            # If it is too early to look again, the news stay for the next round.
            if may_look := (began_s := steady_s()) >= look_at_s:
                self._has_news.clear()
            if may_look and idle:
                results = await self._files.dependency_outputs(preview.task)
                found = await asyncio.to_thread(self._find_work, preview, results, {*pool.pending})
                if found is None:
                    return
                work, look_at_s = found, began_s + (steady_s() - began_s) / _LOOKING_SHARE
            if count := max(0, min(idle, MAX_ENCODERS - len(pool.pending))):
                # The last segments should find their encoders open, unless frames are slow anyway.
                await pool.add(work.ready[:count], spare=0 if pool.has_idled else work.last)
                del work.ready[:count]
            await asyncio.sleep(_PAUSE_S)
            if not (work.ready and (idle or pool.pending)):
                await self._has_news.wait()

    def _find_work(
        self, preview: _Preview, results: Sequence[JobResult], pending: set[str]
    ) -> _Work | None:
        """Return the work that is left; None if the video is made in one piece. Blocks."""
        blobs = _frames_among(results, preview)
        first = next((one for one in blobs.values() if self._blobs.has(one)), None)
        if first is None:
            return _Work([])
        length = segment_length(self._blobs.path(first), preview.encoder)
        if not (segments := cut(preview.frames, length)):
            return None
        ready, incomplete = [], 0
        for frames in segments:
            own = [blobs[frame] for frame in frames if frame in blobs]
            pictures = [Picture(self._blobs.path(one), one.sha) for one in own]
            segment = Segment.of(pictures, preview.encoder)
            if len(own) < len(frames):
                incomplete += 1
            elif segment.name in pending or self._encoders.cache.has(segment):
                continue
            elif self._blobs.missing(own):
                incomplete += 1
            else:
                ready.append(segment)
        is_near_end = len(preview.frames) - len(blobs) <= MAX_ENCODERS * len(segments[0])
        return _Work(ready, incomplete if is_near_end else 0)


def _frames_among(results: Sequence[JobResult], preview: _Preview) -> dict[int, Blob]:
    """Return the pictures that a preview will probably show, by frame."""
    blobs = {Path(f"{{{OUTPUTS_VARIABLE}}}", one.file.path): one.file.blob for one in results}
    folder, name = preview.pattern.parent, preview.pattern.name
    files = (one for one in blobs if one.parent == folder and fnmatch.fnmatch(one.name, name))
    frames = select_rendered(files, preview.rendered).found
    return {frame.number or 0: blobs[Path(frame.path)] for frame in frames}
