"""One PC whose Blenders share its cores and its card. The manager and the worker's rule are real.

Time passes in ticks. In each one, the Blenders that need cores or the card get equal parts of them.
"""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import NamedTuple

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.devices import CardLoad
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.in_blender.costs import Costs
from flamenco_p2p.worker.frames_at_once import FrameCost, FramesAtOnce, Room
from tests.simulation.plan.blender import Frame
from tests.simulation.plan.cases import OPENING_S, Case
from tests.simulation.plan.farm import World, completion, new_world

TICK_S = 0.01
FULL_CARD_SLOWNESS = 6  # an RTX 4060 with four Blenders, by the figures in `test_frames_at_once`


class Work(NamedTuple):
    """A part of a frame: its time alone, and the cores that it uses; None if it uses the card."""

    seconds: float
    cores: float | None = 1.0


@dataclass(frozen=True)
class Shot:
    frame: tuple[Work, ...]
    frames: int
    cores: int = 16
    card_memory: float = 0.02  # the share of each Blender
    compiling_s: float = 0.0  # what each further Blender takes in addition before its first frame

    @property
    def frame_s(self) -> float:
        return sum(one.seconds for one in self.frame)

    @property
    def alone_s(self) -> float:
        return OPENING_S + self.frames * self.frame_s


class _Blender:
    def __init__(self) -> None:
        self.costs, self.is_warm = Costs(), False
        self.work: Work | None = None
        self.task: Assignment | None = None
        self.frames: list[Frame] = []  # of that task


async def render(shot: Shot, folder: Path) -> float:
    """Return the seconds from the first task to the last frame."""
    async with new_world(folder, machines=1) as world:
        return await _Machine(world, shot).run()


class _Machine:
    """Follows `worker/tasks/task_runner` and `further_slots`."""

    def __init__(self, world: World, shot: Shot) -> None:
        self._world, self._shot = world, shot
        self._dispatch, [self._worker] = world.farm.manager.dispatch, world.workers
        self._rule = FramesAtOnce(shot.cores)
        self._blenders = {0: _Blender()}
        self._lives = {0: self._first_life()}
        self._done = self._busy_ticks = 0

    async def run(self) -> float:
        world, shot = self._world, self._shot
        await world.submit(Case("plain", shot.frames, shot.frame_s, 0.0))
        began_s, readings = world.now_s, self._readings()
        for tick in count():
            if self._done == shot.frames or tick * TICK_S > 3 * shot.alone_s + 60:
                break
            world.now_s += TICK_S
            if tick % 100 == 0:
                await world.farm.manager.frame_plans.check(0)
            self._share_out()
            await anext(readings)
            for slot, life in list(self._lives.items()):
                if self._lives.get(slot) is life and await anext(life, "ended") == "ended":
                    del self._lives[slot], self._blenders[slot]
        for life in (*self._lives.values(), readings):
            await life.aclose()
        return world.now_s - began_s

    def _count_open(self) -> int:
        return sum(bool(one.is_warm or one.task) for one in self._blenders.values())

    def _share_out(self) -> None:
        works = [one.work for one in self._blenders.values() if one.work]
        on_card = sum(one.cores is None for one in works)
        self._busy_ticks += on_card > 0
        is_full = self._count_open() * self._shot.card_memory > 1
        self._card_speed = 1 / max(1, on_card) / (FULL_CARD_SLOWNESS if is_full else 1)
        self._core_speed = min(1, self._shot.cores / max(1, sum(one.cores or 0 for one in works)))

    async def _readings(self) -> AsyncIterator[None]:
        while True:
            before, ticks = self._busy_ticks, round((self._rule.reading_pause_s or 0) / TICK_S)
            for _ in range(ticks or 1):
                yield
            if ticks:
                blenders = self._count_open()
                memory = min(1, blenders * self._shot.card_memory)
                load = CardLoad((self._busy_ticks - before) / ticks, memory)
                self._rule.add_reading([load], blenders)

    async def _first_life(self) -> AsyncIterator[None]:
        reserved = None
        while True:
            beside = {one.task.task: slot for slot, one in self._blenders.items() if one.task}
            task = await self._dispatch.long_poll(self._worker, running=beside)
            if task is None:
                for _ in range(10):
                    yield
                continue
            if slot := beside.get(task.task):
                await self._lives.pop(slot).aclose()
                del self._blenders[slot]
            self._present = task = reserved if reserved and reserved.task == task.task else task
            self._fill()
            async for _ in self._render(0, task):
                yield
            reserved = await self._dispatch.reserve_next(self._worker, task.task, self._rule.batch)
            await self._report(0)

    def _fill(self) -> None:
        for slot in range(1, self._rule.count):
            if slot not in self._lives:
                self._blenders[slot], self._lives[slot] = _Blender(), self._further_life(slot)

    async def _further_life(self, slot: int) -> AsyncIterator[None]:
        for _ in range(round(self._rule.start_delay_s(slot) / TICK_S)):
            yield
        while slot < self._rule.count:
            task = await self._dispatch.task_beside(
                self._worker, self._present.task, self._rule.batch, slot=slot,
                is_cold=not self._blenders[slot].is_warm,
            )  # fmt: skip
            if task is None:
                return
            async for _ in self._render(slot, task):
                yield
            await self._report(slot)

    async def _render(self, slot: int, task: Assignment) -> AsyncIterator[None]:
        blender, shot = self._blenders[slot], self._shot
        blender.task, blender.frames = task, []
        blender.costs.begin_request()
        opening_s = 0.0 if blender.is_warm else OPENING_S
        async for _ in self._do(blender, Work(opening_s)):
            yield
        compiling = Work(shot.compiling_s if slot and not blender.is_warm else 0.0)
        for _ in range(1 + len(task.batch)):
            began_s = self._world.now_s
            for work in (compiling, *shot.frame):
                async for _ in self._do(blender, work):
                    yield
            seconds = self._world.now_s - began_s
            blender.costs.add_frame(seconds, is_steady=blender.is_warm)
            blender.frames.append(Frame(TaskTimes(rendering=seconds, starting=opening_s)))
        self._measure(slot, blender)

    async def _do(self, blender: _Blender, work: Work) -> AsyncIterator[None]:
        blender.work, left_s = work, work.seconds
        while left_s > 1e-9:
            yield
            left_s -= TICK_S * (self._card_speed if work.cores is None else self._core_speed)
        blender.work = None

    def _measure(self, slot: int, blender: _Blender) -> None:
        processor_s = sum(one.seconds * (one.cores or 0) for one in self._shot.frame)
        cost = FrameCost(blender.costs.frame_s, processor_s, cards=1)
        if blender.is_warm:
            warm = sum(one.is_warm for one in self._blenders.values())
            self._rule.add(slot, cost, len(blender.frames), warm=warm, room=Room(100))
            self._fill()
        else:
            self._rule.add_unsteady(cost)
        blender.is_warm = True

    async def _report(self, slot: int) -> None:
        blender = self._blenders[slot]
        task, blender.task = blender.task, None
        update = completion(task, blender.frames, blender.costs)
        await self._dispatch.report(self._worker, task.task, update)
        await asyncio.sleep(0)  # the claim ends in the loop's next turn
        self._done += len(blender.frames)
