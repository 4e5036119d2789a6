"""One running Blender that renders frames on request (`scripts/frame_server`)."""

from __future__ import annotations

import asyncio
import json
import os
import secrets
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.process_activity import idle_timeout
from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender.frames_at_once import FrameCost

STUCK_S: Final = 60.0
"""A Blender that has rendered a frame, and now uses neither processor nor disk, is stuck."""

OnLine = Callable[[str], Awaitable[None]]
OnProcess = Callable[[int], None]


class Setup(NamedTuple):
    """What a Blender was started with: with equal setups, Blenders render equal frames.

    `argv` starts a Blender that waits for requests. `file` tells versions of the .blend apart.
    `without_file`: starts a Blender that opens the file with its first request; empty: none can.
    `variables`: additional environment variables.
    """

    argv: tuple[str, ...]
    file: tuple[int, ...] = ()
    without_file: tuple[str, ...] = ()
    variables: tuple[tuple[str, str], ...] = ()


class OpenBlender:
    """A Blender that renders on request.

    `pid`: its process id, 0 before the start. `cost`: of the last frame; None if it was the first,
    which takes longer than the others.
    """

    def __init__(self, setup: Setup, on_start: OnProcess, on_end: OnProcess) -> None:
        """`on_start` and `on_end` get the process id."""
        self.setup = setup
        self.pid = 0
        self.cost: FrameCost | None = None
        self._on_start = on_start
        self._on_end = on_end
        self._process: asyncio.Task[int] | None = None
        self._stdin: asyncio.WriteTransport | None = None
        self._unsent = b""
        self._mark = ""
        self._on_line: OnLine = self._keep_line
        self._first_lines: list[str] = []
        self._has_rendered = False
        self._answer: asyncio.Future[str] | None = None
        self._slowest_s = 0.0
        self._call_mark = ""
        self._call_ended = asyncio.Event()
        self._is_awaited = False

    @property
    def is_running(self) -> bool:
        """Whether Blender can take another request."""
        return self._process is not None and not self._process.done()

    def start(self, *, is_awaited: bool = False) -> None:
        """Start Blender, unless that was done before. `render` does this, too.

        `is_awaited`: a person waits for its start, so its priority is only lowered when it renders.
        """
        if self._is_awaited and self.pid:
            process.lower_priority(self.pid)
        self._is_awaited = is_awaited
        if self._process is None:
            # `render` or `close` takes the task's result.
            self._process = asyncio.create_task(self._run())  # noqa: TID251
            self._process.add_done_callback(lambda _: self._call_ended.set())

    async def render(self, request: Mapping[str, Any], on_line: OnLine) -> int | None:
        """Render frames. Return None if Blender stays open, else the status with which it ended.

        `on_line` gets Blender's output; if it raises, Blender is ended first. If the caller is
        cancelled, or if this raises, `close` must follow. Raises `process.CannotStart`, and
        `TimeoutError` if Blender is stuck.
        """
        answer = self._answer = asyncio.get_running_loop().create_future()
        self._mark = secrets.token_hex(16)
        for line in self._first_lines:
            await on_line(line)
        self._first_lines.clear()
        self._on_line = on_line
        self._send(json.dumps({"mark": self._mark, **request}).encode() + b"\n")
        began_s = clock.steady_s()
        self.start()
        assert self._process is not None  # noqa: S101 -- just started
        if self._has_rendered:
            limit_s = max(STUCK_S, 3 * self._slowest_s)
            async with idle_timeout(
                limit_s, is_suspended=lambda: process.is_suspended(self.pid)
            ) as watch:
                watch(self.pid)
                await asyncio.wait((self._process, answer), return_when=asyncio.FIRST_COMPLETED)
        else:  # it may have to wait for the file
            await asyncio.wait((self._process, answer), return_when=asyncio.FIRST_COMPLETED)
        self._on_line = _ignore_line
        if not answer.done():
            return self._process.result()
        result = answer.result()
        if result == "failed":
            await self.close()
            return 0  # as a Blender that reports an error and ends
        self.cost = _cost_per_frame(result) if self._has_rendered else None
        self._has_rendered = True
        self._slowest_s = max(self._slowest_s, clock.steady_s() - began_s)
        return None

    def end_batch(self) -> None:
        """Let the batch that is being rendered end after its present frame."""
        self._send(b'{"batch_limit_s": 0}\n')

    @property
    def is_called(self) -> bool:
        """Whether a `call` is not answered yet; perhaps it never is."""
        return bool(self._call_mark) and not self._call_ended.is_set()

    async def call(self, script: Path, function: str, arguments: Sequence[object]) -> None:
        """Call a function of a script, unless Blender ends or is busy. Its output is lost."""
        if not self.is_running or self.is_called:
            return
        self._call_mark = secrets.token_hex(16)
        self._call_ended.clear()
        request = {"mark": self._call_mark, "call": [str(script), function, arguments]}
        self._send(json.dumps(request).encode() + b"\n")
        await self._call_ended.wait()

    async def close(self) -> None:
        """End Blender."""
        if self._process is not None:
            self._process.cancel()
            await asyncio.gather(self._process, return_exceptions=True)

    async def _run(self) -> int:
        return await process.run(
            self.setup.argv,
            on_line=self._handle_line,
            on_start=self._handle_start,
            on_end=self._on_end,
            on_stdin=self._handle_stdin,
            env=os.environ | dict(self.setup.variables),
            keeps_priority=True,
        )

    def _handle_start(self, pid: int) -> None:
        self.pid = pid
        if not self._is_awaited:
            process.lower_priority(pid)
        self._on_start(pid)

    def _handle_stdin(self, stdin: asyncio.WriteTransport) -> None:
        self._stdin = stdin
        stdin.write(self._unsent)

    def _send(self, line: bytes) -> None:
        if self._stdin is None:
            self._unsent += line
        else:
            self._stdin.write(line)

    async def _handle_line(self, line: str) -> None:
        if self._call_mark and line.endswith(self._call_mark):
            self._call_ended.set()
            return
        before, mark, result = line.partition(self._mark) if self._mark else (line, "", "")
        if not mark:
            await self._on_line(line)
            return
        if before:  # a message without a line end
            await self._on_line(before)
        if self._answer is not None and not self._answer.done():
            self._answer.set_result(result.strip())

    async def _keep_line(self, line: str) -> None:
        """Keep output from before the first request for it."""
        self._first_lines.append(line)


def _cost_per_frame(result: str) -> FrameCost | None:
    """Return what a frame took, from Blender's answer; None if all frames existed already."""
    frames, seconds, processor_s, cards = json.loads(result)
    return FrameCost(seconds / frames, processor_s / frames, cards) if frames else None


async def _ignore_line(_: str) -> None:
    """Ignore output that belongs to no frame."""
