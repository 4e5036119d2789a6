"""Compile submissions to jobs with the scripts of job types, in child processes.

Nothing here blocks or decodes more than a small header; slices of tasks pass through as bytes.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from msgspec import structs

from flamenco_p2p.compiler.errors import ScriptFailed, UnknownJobType
from flamenco_p2p.compiler.messages import (
    Compile,
    Compiled,
    CompileRequest,
    Describe,
    EtagDiffers,
    Failed,
    JobType,
    JobTypeNames,
    Limits,
    ListNames,
    NextSlice,
    NoSuchType,
    StartUp,
)
from flamenco_p2p.compiler.runner_process import RunnerProcess
from flamenco_p2p.farm.errors import Outdated

log = logging.getLogger(__name__)
_MAX_CHILDREN: Final = 2
_MAX_TASKS_FOR_REUSE: Final = 10_000
_VIDEO_FORMATS: Final = ("FFMPEG", "AVI_RAW", "AVI_JPEG")
_LEVELS: Final = {"info": logging.INFO, "warning": logging.WARNING}


class CompiledJob(Compiled, frozen=True, kw_only=True):
    """The result of a script. `slices` can be read once.

    Each is msgpack of at most 256 KiB: [tasks, dependencies]. A task is [no, name, type, priority,
    steps_total, commands as JSON bytes]; a dependency entry is [no, [[first, last], …]], the
    numbers of the tasks for which task `no` waits. The entries of one task may continue in later
    slices, so a slice may have no tasks.
    """

    slices: AsyncIterator[bytes]


class JobCompiler:
    """Runs job-type scripts. Close it when done, as it may keep a child process."""

    def __init__(self, folders: Sequence[Path], *, limits: Limits = Limits()) -> None:  # noqa: B008 - frozen
        """Use the scripts in these folders. If two have the same name, the first folder wins."""
        self._start_up = StartUp([str(folder) for folder in folders], limits)
        self._limits = limits
        self._free = asyncio.Semaphore(_MAX_CHILDREN)
        self._idle: list[RunnerProcess] = []
        self._closed = False
        self._logged_warnings: set[tuple[str, str]] = set()  # by fingerprint and text
        self._scripts_over_limit: dict[str, ScriptFailed] = {}  # by fingerprint
        self._described: dict[str, tuple[str, JobType]] = {}  # with its fingerprint, by name

    async def job_types(self) -> list[JobType]:
        """Return every valid job type, sorted by name. Errors in others are logged once."""
        return [one for one in (await self.all_job_types()).values() if isinstance(one, JobType)]

    async def all_job_types(self) -> dict[str, JobType | ScriptFailed]:
        """Return every job type by name, or the error in its script."""
        job_types: dict[str, JobType | ScriptFailed] = {}
        for name, fingerprint in (await self._fingerprints()).items():
            try:
                job_types[name] = await self._describe(name, fingerprint)
            except UnknownJobType:
                continue  # deleted a moment ago
            except ScriptFailed as error:
                self._warn_once(fingerprint, f"Job type {name} is left out: {error.problem}")
                job_types[name] = error
        return job_types

    async def job_type(self, name: str) -> JobType:
        """Return one job type. Raises `UnknownJobType` or `ScriptFailed`."""
        fingerprint = (await self._fingerprints()).get(name)
        if fingerprint is None:
            raise UnknownJobType(name)
        return await self._describe(name, fingerprint)

    @asynccontextmanager
    async def compile(self, request: CompileRequest) -> AsyncIterator[CompiledJob]:
        """Compile a submission. Its slices can be read while the context is open.

        Raises `UnknownJobType`, `ScriptFailed`, or `Outdated` for another `type_etag`.
        """
        async with self._child() as child:
            answer = await child.ask(Compile(request), work_s=self._limits.time_s)
            match answer:
                case Compiled():
                    self._log_printed(request.type, answer)
                    slices = self._slices(child)
                    try:
                        yield CompiledJob(**structs.asdict(answer), slices=slices)
                    finally:
                        await slices.aclose()  # a kept iterator must not use the child's next job
                        await _drop_job(child, answer)
                case Failed():
                    self._log_printed(request.type, answer)
                    remedy = answer.remedy or _remedy_for(answer.problem)
                    raise ScriptFailed(answer.problem, remedy=remedy)
                case EtagDiffers():
                    self._described.pop(request.type, None)  # it may depend on the date
                    raise Outdated(
                        f"The job type {request.type!r} has changed since this job was prepared.",
                        remedy="Refresh the list of job types and submit again.",
                    )
                case NoSuchType():
                    raise UnknownJobType(request.type)
                case _:
                    raise AssertionError(answer)

    async def close(self) -> None:
        """End the idle child. Working children end with their work."""
        self._closed = True
        while self._idle:
            await self._idle.pop().end()

    async def _slices(self, child: RunnerProcess) -> AsyncGenerator[bytes]:
        work_s = self._limits.time_s
        while isinstance(answer := await child.ask(NextSlice(), work_s=work_s), bytes):
            yield answer
        if isinstance(answer, Failed):
            raise ScriptFailed(answer.problem, remedy=answer.remedy)

    async def _fingerprints(self) -> dict[str, str]:
        async with self._child() as child:
            answer = await child.ask(ListNames(), work_s=60.0)
        if not isinstance(answer, JobTypeNames):
            raise AssertionError(answer)
        return answer.fingerprints

    async def _describe(self, name: str, fingerprint: str) -> JobType:
        if (known := self._scripts_over_limit.get(fingerprint)) is not None:
            raise ScriptFailed(known.problem, remedy=known.remedy)
        if (described := self._described.get(name)) is not None and described[0] == fingerprint:
            return described[1]
        async with self._child() as child:
            try:
                answer = await child.ask(Describe(name), work_s=self._limits.describe_time_s)
            except ScriptFailed as error:
                self._scripts_over_limit[fingerprint] = error
                raise
        match answer:
            case JobType():
                for warning in answer.warnings:
                    self._warn_once(fingerprint, f"Job type {name}: {warning}")
                self._described[name] = fingerprint, answer
                return answer
            case Failed():
                failure = ScriptFailed(answer.problem, remedy=answer.remedy)
                if answer.exceeded_limit:
                    self._scripts_over_limit[fingerprint] = failure
                raise failure
            case NoSuchType():
                raise UnknownJobType(name)
            case _:
                raise AssertionError(answer)

    @asynccontextmanager
    async def _child(self) -> AsyncIterator[RunnerProcess]:
        """Provide a child process. Afterwards keep one for the next request, and end others."""
        async with self._free:
            child = self._idle.pop() if self._idle else None
            if child is None or not child.is_idle:
                child = await RunnerProcess.start(self._start_up)
            try:
                yield child
            finally:
                if child.is_idle and not self._idle and not self._closed:
                    self._idle.append(child)
                else:
                    await child.end()

    def _log_printed(self, job_type: str, answer: Compiled | Failed) -> None:
        for level, text in answer.printed:
            log.log(_LEVELS.get(level, logging.INFO), "Job type %s says: %s", job_type, text)

    def _warn_once(self, fingerprint: str, text: str) -> None:
        if (fingerprint, text) not in self._logged_warnings:
            self._logged_warnings.add((fingerprint, text))
            log.warning("%s", text)


def _remedy_for(problem: str) -> str:
    """Return a remedy for scenes that save a video, which some scripts refuse."""
    if not any(name in problem for name in _VIDEO_FORMATS):
        return ""
    return (
        "The scene is set to save a video. Choose an image format such as PNG: with `--set "
        "format=PNG`, or in Blender's Output Properties. Or use the job type "
        "simple-blender-render, which makes a video from the frames."
    )


async def _drop_job(child: RunnerProcess, header: Compiled) -> None:
    """Make the child drop its job. After a large job, end it, as only that frees the memory."""
    if header.task_count > _MAX_TASKS_FOR_REUSE:
        await child.end()
    else:
        child.drop_job()
