"""Compile submissions to jobs with the scripts of job types, in child processes.

Nothing here blocks or decodes more than a small header; pages of tasks pass through as bytes.
"""

import asyncio
import contextlib
import logging
import sys
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

import msgspec
import psutil
from msgspec import structs

from flamenco_p2p.common.errors import Outdated, Refused, Unknown
from flamenco_p2p.common.frames.output_files import VIDEO_FORMATS
from flamenco_p2p.compiler import messages
from flamenco_p2p.compiler.messages import FRAME_HEADER, Compiled, Failed, JobType, Limits

log = logging.getLogger(__name__)

_MAX_CHILDREN: Final = 2
_MAX_TASKS_FOR_REUSE: Final = 10_000
_answers: Final = msgspec.msgpack.Decoder[messages.Answer](messages.Answer)
_LISTING_S: Final = 60.0
_MAX_WAITS: Final = 10  # times the CPU time that a script may use


class UnknownJobType(Unknown):
    def __init__(self, name: str) -> None:
        super().__init__(
            f"There is no job type {name!r}.",
            remedy="Refresh the list of job types and choose another one.",
        )


class ScriptFailed(Refused):
    """The problem begins with the script's own message, which is written for artists."""


class CompiledJob(Compiled, frozen=True, kw_only=True):
    """The result of a script. `pages` can be read once.

    Each is msgpack of at most 256 KiB: [tasks, dependencies]. A task is [no, name, type, priority,
    steps_total, commands as JSON bytes]; a dependency entry is [no, [[first, last], …]], the
    numbers of the tasks for which task `no` waits. The entries of one task may continue in later
    pages, so a page may have no tasks.
    """

    pages: AsyncIterator[bytes]


class JobCompiler:
    """Runs job-type scripts. Close it when done, as it may keep a child process."""

    def __init__(self, folders: Sequence[Path], *, limits: Limits = Limits()) -> None:  # noqa: B008 - frozen
        """Use the scripts in these folders. If two have the same name, the first folder wins."""
        self._start_up = messages.StartUp([str(folder) for folder in folders], limits)
        self._limits = limits
        self._free = asyncio.Semaphore(_MAX_CHILDREN)
        self._idle: list[RunnerProcess] = []
        self._closed = False
        self._logged_warnings: set[tuple[str, str]] = set()  # by digest and text
        self._scripts_over_limit: dict[str, ScriptFailed] = {}  # by digest
        self._described: dict[str, tuple[str, JobType]] = {}  # with its digest, by name

    async def job_types(self) -> list[JobType]:
        """Return every valid job type, sorted by name. Errors in others are logged once."""
        return [one for one in (await self.all_job_types()).values() if isinstance(one, JobType)]

    async def all_job_types(self) -> dict[str, JobType | ScriptFailed]:
        """Return every job type by name, or the error in its script."""
        job_types: dict[str, JobType | ScriptFailed] = {}
        for name, digest in (await self._digests()).items():
            try:
                job_types[name] = await self._describe(name, digest)
            except UnknownJobType:
                continue  # deleted a moment ago
            except ScriptFailed as error:
                self._warn_once(digest, f"Job type {name} is left out: {error.problem}")
                job_types[name] = error
        return job_types

    async def job_type(self, name: str) -> JobType:
        """Return one job type. Raises `UnknownJobType` or `ScriptFailed`."""
        if (digest := (await self._digests()).get(name)) is None:
            raise UnknownJobType(name)
        return await self._describe(name, digest)

    @asynccontextmanager
    async def compile(self, request: messages.CompileRequest) -> AsyncIterator[CompiledJob]:
        """Compile a submission. Its pages can be read while the context is open.

        Raises `UnknownJobType`, `ScriptFailed`, or `Outdated` for another `type_etag`.
        """
        async with self._child() as child:
            answer = await child.ask(messages.Compile(request), work_s=self._limits.time_s)
            match answer:
                case Compiled():
                    self._log_printed(request.type, answer)
                    pages = self._pages(child)
                    try:
                        yield CompiledJob(**structs.asdict(answer), pages=pages)
                    finally:
                        await pages.aclose()  # a kept iterator must not use the child's next job
                        await child.drop_job(answer.task_count)
                case Failed():
                    self._log_printed(request.type, answer)
                    remedy = answer.remedy or _remedy_for(answer.problem)
                    raise ScriptFailed(answer.problem, remedy=remedy)
                case messages.EtagDiffers():
                    self._described.pop(request.type, None)  # it may depend on the date
                    raise Outdated(
                        f"The job type {request.type!r} has changed since this job was prepared.",
                        remedy="Refresh the list of job types and submit again.",
                    )
                case messages.NoSuchType():
                    raise UnknownJobType(request.type)
                case _:
                    raise AssertionError(answer)

    async def close(self) -> None:
        """End the idle child. Working children end with their work."""
        self._closed = True
        while self._idle:
            await self._idle.pop().end()

    async def _pages(self, child: RunnerProcess) -> AsyncGenerator[bytes]:
        work_s = self._limits.time_s
        while isinstance(answer := await child.ask(messages.NextPage(), work_s=work_s), bytes):
            yield answer
        if isinstance(answer, Failed):
            raise ScriptFailed(answer.problem, remedy=answer.remedy)

    async def _digests(self) -> dict[str, str]:
        async with self._child() as child:
            answer = await child.ask(messages.ListNames(), work_s=_LISTING_S)
        if not isinstance(answer, messages.JobTypeNames):
            raise AssertionError(answer)
        return answer.digests

    async def _describe(self, name: str, digest: str) -> JobType:
        if (known := self._scripts_over_limit.get(digest)) is not None:
            raise ScriptFailed(known.problem, remedy=known.remedy)
        if (described := self._described.get(name)) is not None and described[0] == digest:
            return described[1]
        async with self._child() as child:
            try:
                answer = await child.ask(
                    messages.Describe(name), work_s=self._limits.describe_time_s
                )
            except ScriptFailed as error:
                self._scripts_over_limit[digest] = error
                raise
        match answer:
            case JobType():
                for warning in answer.warnings:
                    self._warn_once(digest, f"Job type {name}: {warning}")
                self._described[name] = digest, answer
                return answer
            case Failed():
                failure = ScriptFailed(answer.problem, remedy=answer.remedy)
                if answer.exceeded_limit:
                    self._scripts_over_limit[digest] = failure
                raise failure
            case messages.NoSuchType():
                raise UnknownJobType(name)
            case _:
                raise AssertionError(answer)

    @asynccontextmanager
    async def _child(self) -> AsyncIterator[RunnerProcess]:
        """Provide a child process. Afterwards keep one for the next request, and end others."""
        async with self._free:
            child = self._idle.pop() if self._idle else None
            is_new = False
            if child is None or not child.is_idle:
                child, is_new = await RunnerProcess.start(self._start_up), True
            try:
                if is_new:  # its start must not count as a script's time
                    await child.ask(messages.ListNames(), work_s=_LISTING_S)
                yield child
            finally:
                if child.is_idle and not self._idle and not self._closed:
                    self._idle.append(child)
                else:
                    await child.end()

    def _log_printed(self, job_type: str, answer: Compiled | Failed) -> None:
        for level, text in answer.printed:
            write = log.warning if level == "warning" else log.info
            write("Job type %s says: %s", job_type, text)

    def _warn_once(self, digest: str, text: str) -> None:
        if (digest, text) not in self._logged_warnings:
            self._logged_warnings.add((digest, text))
            log.warning("%s", text)


def _remedy_for(problem: str) -> str:
    """Return a remedy for scenes that save a video, which some scripts refuse."""
    if not any(name in problem for name in VIDEO_FORMATS):
        return ""
    return (
        "The scene is set to save a video. Choose an image format such as PNG: with `--set "
        "format=PNG`, or in Blender's Output Properties. Or use the job type "
        "simple-blender-render, which makes a video from the frames."
    )


class RunnerProcess(msgspec.Struct, eq=False):
    """A running child. Use it from one task at a time."""

    _process: asyncio.subprocess.Process
    _grace_s: float
    _head: tuple[int, bytes] | None = None  # of a partly received answer
    _has_answered: bool = True

    @classmethod
    async def start(cls, start_up: messages.StartUp) -> RunnerProcess:
        """Start a child. It is ready when its first answer arrives."""
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "flamenco_p2p.compiler.script_runner",
            msgspec.json.encode(start_up).decode(),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
        )
        return cls(process, start_up.limits.grace_s)

    @property
    def is_idle(self) -> bool:
        return self._has_answered and self._process.returncode is None

    async def ask(self, question: messages.Question, *, work_s: float) -> messages.Answer | bytes:
        """Send a request; return its answer, or the payload of a PAGE frame.

        Raises `ScriptFailed` if the child dies, or is killed after using `work_s` of CPU time. Only
        CPU time counts, as scripts run slowly while this machine renders.
        """
        self._has_answered = False
        try:
            kind, payload = await self._exchange(question, work_s)
        except TimeoutError:
            await self.end()
            raise ScriptFailed(
                f"The script ran longer than {work_s:g} s.",
                remedy="Look for a loop that does not end.",
            ) from None
        except (OSError, asyncio.IncompleteReadError) as error:
            await self.end()
            raise ScriptFailed(
                f"The script crashed its process (exit code {self._process.returncode}).",
                remedy="It may need too much memory, or be nested too deeply.",
            ) from error
        self._has_answered = True
        return _answers.decode(payload) if kind == messages.MESSAGE else payload

    async def drop_job(self, task_count: int) -> None:
        """Make the child drop its job. After a large one, end it, as only that frees the memory."""
        stdin = self._process.stdin
        if task_count > _MAX_TASKS_FOR_REUSE:
            await self.end()
        elif self.is_idle and stdin is not None:
            stdin.write(messages.frame(messages.DropJob()))

    async def end(self) -> None:
        if self._process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                self._process.kill()
        await self._process.communicate()

    async def _exchange(self, question: messages.Question, work_s: float) -> tuple[bytes, bytes]:
        """Return the answer's kind and payload. Raises `TimeoutError`, also if the child hangs."""
        stdin, stdout = self._process.stdin, self._process.stdout
        if stdin is None or stdout is None:
            raise BrokenPipeError
        before_s = await asyncio.to_thread(_cpu_time_s, self._process.pid)
        stdin.write(messages.frame(question))
        for _ in range(_MAX_WAITS):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(work_s + self._grace_s):
                    await stdin.drain()
                    return await self._next_frame(stdout)
            if await asyncio.to_thread(_cpu_time_s, self._process.pid) - before_s >= work_s:
                break
        raise TimeoutError

    async def _next_frame(self, stdout: asyncio.StreamReader) -> tuple[bytes, bytes]:
        """Return a frame's kind and payload. After a cancelled call, the next one continues."""
        if self._head is None:
            self._head = FRAME_HEADER.unpack(await stdout.readexactly(FRAME_HEADER.size))
        size, kind = self._head
        if size > messages.MAX_FRAME_BYTES:
            raise BrokenPipeError
        payload = await stdout.readexactly(size)
        self._head = None
        return kind, payload


def _cpu_time_s(pid: int) -> float:
    try:
        process = psutil.Process(pid)
        # On Windows, the Python of a virtual environment only starts the real one.
        started = process.children() if sys.platform == "win32" else []
        times = [one.cpu_times() for one in (process, *started)]
    except psutil.Error:  # it has ended; reading its answer fails then
        return 0.0
    return float(sum(one.user + one.system for one in times))
