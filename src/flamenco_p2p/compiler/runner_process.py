"""The node's side of one child process that runs scripts."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from typing import Final

import msgspec
import psutil

from flamenco_p2p.compiler.errors import ScriptFailed
from flamenco_p2p.compiler.messages import (
    FRAME_HEADER,
    MAX_FRAME_BYTES,
    MESSAGE,
    Answer,
    DropJob,
    Question,
    StartUp,
    frame,
)

_answers: Final = msgspec.msgpack.Decoder[Answer](Answer)
_MAX_WAITS: Final = 10  # times the CPU time that a script may use


class RunnerProcess:
    """A running child. Use it from one task at a time."""

    def __init__(self, process: asyncio.subprocess.Process, grace_s: float) -> None:
        self._process = process
        self._grace_s = grace_s
        self._head: tuple[int, bytes] | None = None  # of a partly received answer
        self._has_answered = True

    @classmethod
    async def start(cls, start_up: StartUp) -> RunnerProcess:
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
        """Whether the child runs and waits for a request."""
        return self._has_answered and self._process.returncode is None

    async def ask(self, question: Question, *, work_s: float) -> Answer | bytes:
        """Send a request; return its answer, or the payload of a SLICE frame.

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
        return _answers.decode(payload) if kind == MESSAGE else payload

    def drop_job(self) -> None:
        """Make the child drop its compiled job."""
        stdin = self._process.stdin
        if self.is_idle and stdin is not None:
            stdin.write(frame(MESSAGE, msgspec.msgpack.encode(DropJob())))

    async def end(self) -> None:
        """Kill the child and wait for its end."""
        if self._process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                self._process.kill()
        await self._process.communicate()

    async def _exchange(self, question: Question, work_s: float) -> tuple[bytes, bytes]:
        """Send a request; return the kind and payload of the answer.

        Raises `TimeoutError` if the child has used `work_s` of CPU time, or does not answer.
        """
        stdin, stdout = self._process.stdin, self._process.stdout
        if stdin is None or stdout is None:
            raise BrokenPipeError
        before_s = await asyncio.to_thread(_cpu_time_s, self._process.pid)
        stdin.write(frame(MESSAGE, msgspec.msgpack.encode(question)))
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
        if size > MAX_FRAME_BYTES:
            raise BrokenPipeError
        payload = await stdout.readexactly(size)
        self._head = None
        return kind, payload


def _cpu_time_s(pid: int) -> float:
    """Return how much CPU time a process has used."""
    try:
        process = psutil.Process(pid)
        # On Windows, the Python of a virtual environment only starts the real one.
        started = process.children() if sys.platform == "win32" else []
        times = [one.cpu_times() for one in (process, *started)]
    except psutil.Error:  # it has ended; reading its answer fails then
        return 0.0
    return float(sum(one.user + one.system for one in times))
