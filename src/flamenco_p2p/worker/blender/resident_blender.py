"""Keep Blender open between frames: its start and loading often take longer than a frame."""

import asyncio
import json
import math
import secrets
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack
from functools import partial
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.common.machine.blender_variables import environment_with
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.protocol.frames import (
    END_BATCH,
    FAILED,
    QuestionMessage,
    RenderAnswer,
    RenderMessage,
    RenderRequest,
)
from flamenco_p2p.common.protocol.scenes import SceneQuestion
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.system.process_activity import idle_timeout
from flamenco_p2p.system.resources import IdleCores
from flamenco_p2p.worker import capacity, process
from flamenco_p2p.worker.blender.output_parser import may_lack_card_memory
from flamenco_p2p.worker.blender.reads import ObservedReads
from flamenco_p2p.worker.capacity import FrameMemory, free_memory_share
from flamenco_p2p.worker.frames_at_once import FrameCost

# An unused Blender is closed after these times, as people may need its memory.
IDLE_LIMIT_S: Final = 180.0  # A Blender with an open file waits this long for its next frame.
IDLE_ON_CARD_LIMIT_S: Final = 10.0  # A Blender that holds graphics memory waits only this long.
UNUSED_LIMIT_S: Final = 180.0  # A Blender that was started early waits this long for a job.
# After its first frame, a Blender is stuck if it uses neither processor nor disk for this long.
STUCK_S: Final = 60.0
# A spare Blender starts after this long without a task, when the job has probably been finished.
SPARE_AFTER_S: Final = 1.0
# An early Blender only starts if this share of the memory is free, as a submission needs some, too.
ENOUGH_MEMORY: Final = 0.25

OnLine = Callable[[str], Awaitable[None]]
OnProcess = Callable[[int], None]  # The argument is a process id.


class Setup(NamedTuple):
    """How a Blender was started. Blenders with equal setups render equal frames."""

    argv: tuple[str, ...]  # This command starts a Blender that waits for requests.
    file: tuple[int, ...] = ()  # These numbers change when the .blend is saved again.
    without_file: tuple[str, ...] = ()  # This command starts a Blender that opens the file later.
    variables: tuple[tuple[str, str], ...] = ()  # These are added to Blender's environment.
    # This is equal for setups that differ only in scene and overrides.
    family: tuple[str, ...] = ()


class _CardMayBeFull(Exception):
    """Blender may save a wrong picture, because others use the card's memory."""


class ResidentBlender:
    """Keeps at most one Blender open between a slot's tasks, and reuses it if it fits.

    Hold `lock` while rendering in it, and while any other program runs for a task. This makes the
    programs of a task wait for those of the previous task.
    """

    def __init__(self, on_start: OnProcess, on_end: OnProcess) -> None:
        self._on_start = on_start
        self._on_end = on_end
        self.lock = asyncio.Lock()
        self.early = EarlyBlender(on_start, on_end)
        self.pid = 0  # This is the id of the Blender that was started last.
        self.cost: FrameCost | None = None  # This is the cost of Blender's last steady frames.
        self.estimate: FrameCost | None = None  # This is also known after a first frame.
        self.record: BlenderCosts | None = None  # Blender's last answer included these timings.
        self.used_bytes = 0  # This is Blender's memory, or 0 while it is closed.
        self.room_for_more = 0  # This many more Blenders of its size fit into the memory.
        self.idle_cores = math.inf
        self.uses_card = False  # True if the Blender of the last frame has used a graphics card.
        # This is the most Blenders that were open while this one shared its graphics card.
        self.on_card = 1
        self.warnings_of_file: list[Notice] = []  # Blender gave these when it opened the file.
        self.reads = ObservedReads()  # A one-off Blender in this slot records its reads here, too.
        self._idle: OpenBlender | None = None
        self.rendering: OpenBlender | None = None
        self._memory = FrameMemory()
        self._idle_cores = IdleCores()
        self._measuring: asyncio.Task[None] | None = None
        self._housekeeping: asyncio.Task[None] | None = None

    @property
    def is_open(self) -> bool:
        return (self.rendering or self._idle) is not None

    @property
    def has_rendered(self) -> bool:
        """Whether a Blender is open, and past its first frame."""
        blender = self.rendering or self._idle
        return blender is not None and blender.has_rendered

    @property
    def is_scene_too_large(self) -> bool:
        """Whether memory has got short while Cycles kept the scene loaded between frames."""
        return self._memory.is_scene_too_large

    def is_open_for(self, setup: Setup) -> bool:
        idle = self._idle
        return idle is not None and idle.is_running and idle.setup == setup

    def can_reopen_for(self, setup: Setup) -> bool:
        """Return whether the open Blender can take on this setup by opening its file again."""
        if (idle := self._idle) is None or not (idle.is_running and idle.can_reopen):
            return False
        return bool(setup.family) and idle.setup._replace(argv=setup.argv) == setup != idle.setup

    def waiting_pids(self) -> set[int]:
        return {self.early.pid} if self._idle is None else {self.early.pid, self._idle.pid}

    async def render(self, setup: Setup, request: RenderRequest, on_line: OnLine) -> int:
        """Render frames in the open Blender, or in a new one that then stays open.

        Returns the exit status that a Blender would have if it rendered only these frames.
        Cancelling ends Blender, and so does a sign that a shared card is full; the status is then
        1. See `OpenBlender.render` for `request`, `on_line` and errors.
        """
        if self._idle is not None and self.can_reopen_for(setup):
            self._idle.change_setup(setup)
            self.warnings_of_file = []
        if not self.is_open_for(setup) or self._memory.is_too_large:
            await self._close_idle()
            # The first frame's idle cores must not include the time before the job.
            await asyncio.to_thread(self._idle_cores.measure)
            self._memory = FrameMemory()
            self.warnings_of_file = []
        self.cost = self.estimate = self.record = None
        blender = (
            self._take()
            or self.early.take(setup)
            or OpenBlender(setup, self._handle_start, self._on_end)
        )
        self.pid, self.rendering = blender.pid, blender
        try:
            status = await blender.render(request, partial(self._check_line, on_line))
        except _CardMayBeFull:
            await blender.close()
            return 1
        except BaseException:
            await blender.close()
            raise
        finally:
            self.rendering = None
        if status is not None:
            return status
        self._idle, self.cost, self.uses_card = blender, blender.cost, blender.uses_card
        self.record = blender.record
        self.estimate = blender.estimate
        # Measuring and closing outlive the farm's task. The next frame cancels only the closing.
        if self._measuring is None or self._measuring.done():
            self._measuring = asyncio.create_task(self._measure(blender))  # noqa: TID251
        limit_s = IDLE_ON_CARD_LIMIT_S if blender.uses_card else IDLE_LIMIT_S
        closing = self._close_when_due(self._measuring, limit_s)
        self._housekeeping = asyncio.create_task(closing)  # noqa: TID251
        return 0

    async def _check_line(self, on_line: OnLine, line: str) -> None:
        await on_line(line)
        if self.on_card > 1 and may_lack_card_memory(line):
            raise _CardMayBeFull

    async def close(self) -> None:
        """End all Blenders that no task uses."""
        await self.early.close()
        await self._close_idle()

    async def _close_idle(self) -> None:
        if self._measuring is not None:
            self._measuring.cancel()
        if (blender := self._take()) is not None:
            self.used_bytes = 0
            await blender.close()

    def _take(self) -> OpenBlender | None:
        """Return the open Blender, which then belongs to the caller."""
        if self._housekeeping is not None:
            self._housekeeping.cancel()
            self._housekeeping = None
        blender, self._idle = self._idle, None
        return blender

    def _handle_start(self, pid: int) -> None:
        self.pid = pid
        self._on_start(pid)

    async def _measure(self, blender: OpenBlender) -> None:
        keeps_scene = blender.keeps_scene
        used_bytes, free_share, room = await asyncio.to_thread(_measure_memory, blender.pid)
        self.idle_cores = await asyncio.to_thread(self._idle_cores.measure)
        self._memory.add(used_bytes, free_share, keeps_scene=keeps_scene or blender.keeps_scene)
        self.used_bytes, self.room_for_more = used_bytes, room

    async def _close_when_due(self, measuring: asyncio.Task[None], limit_s: float) -> None:
        """Close Blender if it needs too much memory, or when it has been idle for long."""
        await asyncio.wait([measuring])
        if not self._memory.is_too_large:
            await asyncio.sleep(limit_s)
        self._housekeeping = None
        await self._close_idle()


def _measure_memory(pid: int) -> tuple[int, float, int]:
    """Return a program's memory, the free share of memory, and how many more such programs fit.

    Blocks.
    """
    used_bytes = capacity.memory_bytes(pid)
    return used_bytes, free_memory_share(), capacity.room_for_more(used_bytes)


class OpenBlender:
    """A Blender that renders on request (`common/protocol/frames`)."""

    def __init__(self, setup: Setup, on_start: OnProcess, on_end: OnProcess) -> None:
        self.setup = setup
        self.pid = 0
        # The first frame takes longer than the others, so its cost is left as None.
        self.cost: FrameCost | None = None
        self.estimate: FrameCost | None = None
        self.record: BlenderCosts | None = None
        # True if reopening the file would leave no trace of earlier frames.
        self.can_reopen = False
        self.has_rendered = self.uses_card = False
        self.keeps_scene = False
        self._on_start = on_start
        self._on_end = on_end
        self._process: asyncio.Task[int] | None = None
        self._stdin: asyncio.WriteTransport | None = None
        self._unsent = b""
        self._mark = ""
        self._on_line: OnLine = self._keep_line
        self._first_lines: list[str] = []
        self._answer: asyncio.Future[str] | None = None
        self._slowest_s = 0.0
        self._call_mark = ""
        self._call_ended = asyncio.Event()
        self._is_awaited = False

    @property
    def is_running(self) -> bool:
        return self._process is not None and not self._process.done()

    def change_setup(self, setup: Setup) -> None:
        """Expect requests with other arguments, for which Blender opens the file again."""
        self.setup, self.has_rendered, self._slowest_s = setup, False, 0.0

    def start(self, *, is_awaited: bool = False) -> None:
        """Start Blender unless it is running. `render` does this, too.

        With `is_awaited`, a person waits for the start, so the priority is only lowered once
        Blender renders.
        """
        if self._is_awaited and self.pid:
            process.lower_priority(self.pid)
        self._is_awaited = is_awaited
        if self._process is None:
            # This needs no task group, as `render` or `close` takes the task's result.
            self._process = asyncio.create_task(self._run())  # noqa: TID251
            self._process.add_done_callback(lambda _: self._call_ended.set())

    async def render(self, request: RenderRequest, on_line: OnLine) -> int | None:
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
        self._send(json.dumps(RenderMessage(mark=self._mark, render=request)))
        began_s = clock.steady_s()
        self.start()
        assert self._process is not None  # noqa: S101 -- just started
        async with AsyncExitStack() as stack:
            # Only a Blender that has rendered can count as stuck: a new one may wait for its file.
            if self.has_rendered:
                limit_s = max(STUCK_S, 3 * self._slowest_s)
                timeout = idle_timeout(limit_s, is_suspended=lambda: process.is_suspended(self.pid))
                watch = await stack.enter_async_context(timeout)
                watch(self.pid)
            await asyncio.wait((self._process, answer), return_when=asyncio.FIRST_COMPLETED)
        self._on_line = _ignore_line
        if not answer.done():
            return self._process.result()
        result = answer.result()
        if result == FAILED:
            await self.close()
            return 0  # A plain Blender also ends with 0 after an error; the output tells more.
        self._note_answer(RenderAnswer(*json.loads(result)), clock.steady_s() - began_s)
        return None

    def _note_answer(self, answer: RenderAnswer, took_s: float) -> None:
        self.estimate = _cost_per_frame(answer)
        self.cost = self.estimate if self.has_rendered and answer.is_steady else None
        self.has_rendered = True
        self.record = None if answer.costs is None else BlenderCosts(**answer.costs)
        self.can_reopen = answer.can_reopen
        self.keeps_scene = answer.keeps_scene
        # The flag is never reset, as the driver keeps card memory for as long as Blender runs.
        self.uses_card |= answer.cards > 0 or answer.card_assists
        self._slowest_s = max(self._slowest_s, took_s)

    def end_batch(self) -> None:
        """Let the batch that is being rendered end after its present frame."""
        self._send(END_BATCH)

    @property
    def is_called(self) -> bool:
        """Whether a question sent by `ask` is still unanswered; the answer may never come."""
        return bool(self._call_mark) and not self._call_ended.is_set()

    async def ask(self, question: SceneQuestion, folder: str, answer_path: str) -> None:
        """Ask Blender about a scene, and wait until it has written its answer to `answer_path`.

        Returns without an answer if Blender is busy with another question, or ends.
        """
        if not self.is_running or self.is_called:
            return
        self._call_mark = secrets.token_hex(16)
        self._call_ended.clear()
        message = QuestionMessage(
            mark=self._call_mark, question=question, folder=folder, answer_path=answer_path
        )
        self._send(json.dumps(message))
        await self._call_ended.wait()

    async def close(self) -> None:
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
            env=environment_with(dict(self.setup.variables)),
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

    def _send(self, text: str) -> None:
        line = f"{text}\n".encode()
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
        if before:  # The answer's marker followed other output that had no line end.
            await self._on_line(before)
        if self._answer is not None and not self._answer.done():
            self._answer.set_result(result.strip())

    async def _keep_line(self, line: str) -> None:
        self._first_lines.append(line)


def _cost_per_frame(answer: RenderAnswer) -> FrameCost | None:
    """Return the cost of one frame from Blender's answer; None if it has rendered none."""
    if not answer.frames:
        return None
    seconds = answer.frame_s or answer.seconds / answer.frames
    processor_s = seconds * answer.processor_s / max(answer.seconds, 1e-6)
    return FrameCost(
        seconds, processor_s, answer.cards, answer.draws, answer.card_assists,
        answer.waiting_share, answer.needs_all_frames,
    )  # fmt: skip


async def _ignore_line(_: str) -> None:
    """Ignore output that belongs to no frame."""


class EarlyBlender:
    """Keeps at most one Blender that is started ahead of its job, and has no file yet.

    The Blender starts while a job is being submitted, and again after that job: people who look at
    their frames often send the next version soon.
    """

    def __init__(self, on_start: OnProcess, on_end: OnProcess) -> None:
        self._on_start = on_start
        self._on_end = on_end
        self._blender: OpenBlender | None = None
        self._spare: Sequence[str] = ()
        self._starting = asyncio.Lock()
        self._closing: asyncio.Task[None] | None = None

    @property
    def pid(self) -> int:
        """The process id of the waiting Blender, or 0 if there is none."""
        return 0 if self._blender is None else self._blender.pid

    def fits(self, setup: Setup) -> bool:
        """Return whether a running Blender can open the file of this setup now."""
        return self._has(setup) and self._blender is not None and not self._blender.is_called

    def waiting(self, program: Sequence[str]) -> OpenBlender | None:
        """Return the waiting Blender, if it was started with this program and is free."""
        blender = self._blender
        if blender is None or not blender.is_running or blender.is_called:
            return None
        if process.is_suspended(blender.pid):  # It was suspended together with its slot's task.
            return None
        # Search the whole command line, as wrappers that limit Blender's rights may come first.
        return blender if "\0".join([*program, ""]) in "\0".join(blender.setup.argv) else None

    def _has(self, setup: Setup) -> bool:
        if (blender := self._blender) is None or not blender.is_running:
            return False
        return blender.setup.argv == setup.without_file and not setup.variables

    async def start(self, argv: Sequence[str], *, is_awaited: bool = True) -> None:
        """Start a Blender without a file, unless one with this command line is waiting already."""
        setup = Setup(tuple(argv), without_file=tuple(argv))
        async with self._starting:
            if not self._has(setup):
                await self.close()
                if await asyncio.to_thread(free_memory_share) < ENOUGH_MEMORY:
                    return
                self._blender = OpenBlender(setup, self._on_start, self._on_end)
                self._blender.start(is_awaited=is_awaited)
            self._stop_closing()
            # This asyncio task outlives the caller, so it cannot belong to a task group.
            self._closing = asyncio.create_task(self._close_unused())  # noqa: TID251

    def want_spare(self, argv: Sequence[str]) -> None:
        """Set the command line for `start_spare`; with (), no spare Blender is started.

        The command line is forgotten once a Blender has waited for a job in vain.
        """
        self._spare = argv

    async def start_spare(self) -> None:
        """Start the Blender set by `want_spare` after a while. Cancel this when a task comes."""
        if self._spare:
            await asyncio.sleep(SPARE_AFTER_S)
        if self._spare:  # `want_spare` may have cleared the command line during the pause.
            await self.start(self._spare, is_awaited=False)

    def take(self, setup: Setup) -> OpenBlender | None:
        """Hand the waiting Blender over to the caller if it fits this setup; else return None."""
        if not self.fits(setup):
            return None
        self._stop_closing()
        blender, self._blender = self._blender, None
        if blender is not None:
            blender.setup = setup
        return blender

    async def close(self) -> None:
        self._stop_closing()
        blender, self._blender = self._blender, None
        if blender is not None:
            await blender.close()

    def _stop_closing(self) -> None:
        if self._closing is not None:
            self._closing.cancel()
            self._closing = None

    async def _close_unused(self) -> None:
        await asyncio.sleep(UNUSED_LIMIT_S)
        self._closing, self._spare = None, ()
        await self.close()
