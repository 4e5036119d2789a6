"""Let machines render a case's job. They talk to the manager as workers do."""

import asyncio
import heapq
import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.farm.jobs import Assignment, FinishAgain
from flamenco_p2p.farm.raw_passes import PassSource
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.in_blender.costs import Costs
from flamenco_p2p.manager.work import claims
from flamenco_p2p.rules.frames.batches import wanted_size
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.wire.tasks import BatchResult, TaskUpdate
from flamenco_p2p.worker.state_machine import SHORT_TASK_S
from tests.simulation.plan.blender import Blender, Frame
from tests.simulation.plan.cases import REQUEST_S, Case, Machine
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME
from tests.unit.rules.frames.test_batches import commands

Life = AsyncIterator[float | None]
"""Yields how long it is busy; None: until another has done something."""


class Outcome(NamedTuple):
    seconds: float
    evaluations: int  # of the set
    jumps_back: int
    raw_passes: tuple[int, ...]  # of how many frames each machine has kept them
    case: Case  # for its limit: no plan can use holds for whose keys the job cannot pay


@asynccontextmanager
async def new_world(folder: Path, machines: int) -> AsyncIterator[World]:
    # Reservations expire by the event loop's clock, and the machines here always renew them.
    with patch.multiple(claims, RESERVED_S=3600, REPORT_S=3600):
        async with small_farm(folder) as farm:
            farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
            farm.manager.workers.files.check_nodes(clock.steady_s())
            world = World(farm, [await farm.worker(f"{n}", node=HOME) for n in range(machines)])
            with patch.object(clock, "steady_s", lambda: world.now_s):
                yield world


async def render(case: Case, folder: Path) -> Outcome:
    async with new_world(folder, len(case.machines)) as world:
        return await (_render_new_look(world, case) if case.kind == "new look" else world.run(case))


async def _render_new_look(world: World, case: Case) -> Outcome:
    calm = tuple(Machine(one.slowness) for one in case.machines)
    earlier = Case("plain", case.length, case.frame_s, case.set_s, calm, passes_share=0)
    case = replace(case, raw_passes=(await world.run(earlier)).raw_passes)
    source = PassSource(job_id=format_id(world.job), frames=f"1-{case.length}", until_ms=2**62)
    return await world.run(case, finish_again=FinishAgain(sources=(source,), overrides={}))


class World:
    def __init__(self, farm: SmallFarm, workers: list[WorkerId]) -> None:
        self.farm, self.workers = farm, workers
        self.now_s = clock.steady_s()

    async def run(self, case: Case, **spec: object) -> Outcome:
        self._case, self._began_s = case, self.now_s
        self._unfinished = {*case.frames}
        self.job = await self.submit(case, **spec)
        blenders = [Blender(case, one.slowness) for one in case.machines]
        lives = [*map(self._life, self.workers, case.machines, blenders), self._housekeeping()]
        turns, idle = count(), []
        due = [(self.now_s, next(turns), life) for life in lives]
        while self._unfinished and self.now_s - self._began_s < 20 * case.limit_s:
            self.now_s, _, life = heapq.heappop(due)
            if (seconds := await anext(life)) is None:
                idle.append(life)
                continue
            for at_s, one in (*((self.now_s, one) for one in idle), (self.now_s + seconds, life)):
                heapq.heappush(due, (at_s, next(turns), one))
            idle.clear()
        for life in lives:
            await life.aclose()
        return Outcome(
            self.now_s - self._began_s,
            sum(one.evaluations for one in blenders),
            sum(one.jumps_back for one in blenders),
            tuple(one.raw_passes for one in blenders),
            replace(case, knows_holds=any(one.has_found_holds for one in blenders)),
        )

    async def submit(self, case: Case, **spec: object) -> JobId:
        tested = (1, case.length // 2, case.length) if case.kind == "test frames" else ()
        self._frames = case.frames
        tasks = [
            Task(commands=commands(f"{one}"), priority=50 + (one in tested)) for one in case.frames
        ]
        settings = b'{"frames": "%s"}' % format_frames(case.frames).encode()
        job_type = "made-up" if case.left_out_s else "simple-blender-render"
        return await self.farm.job(
            *tasks, type=job_type, checkout=CHECKOUT, settings=settings, holds=not case.left_out_s,
            **spec,
        )  # fmt: skip

    async def _housekeeping(self) -> Life:
        while True:
            yield max(1.0, self._case.frame_s / 10)
            await self.farm.manager.frame_plans.check(0)

    async def _life(self, worker: WorkerId, machine: Machine, blender: Blender) -> Life:
        manager, reserved = self.farm.manager, None
        size, are_tasks_short, stall = 1, False, machine.stall
        while True:
            if not isinstance(task := await manager.dispatch.long_poll(worker), Assignment):
                yield None
                continue
            task = reserved if reserved and reserved.task == task.task else task
            reserved = None
            if are_tasks_short:
                reserved = await manager.dispatch.reserve_next(
                    worker, task.task, size, is_early=True
                )
            queue, began_s = manager.ready_tasks.queue_of(self.job), blender.spent_s
            frames = [self._frames[task.task.no - 1], *(one.frame for one in task.batch)]
            holds = manager.held_frames.order_for(worker, task)
            done = blender.render(
                frames, holds, await manager.raw_passes.order_for(worker, task, queue)
            )
            seconds, job_s = blender.spent_s - began_s + REQUEST_S, self.now_s - self._began_s
            are_tasks_short = seconds < SHORT_TASK_S
            if began_s:
                size = wanted_size(blender.costs.frame_s or blender.costs.reused_s)
            if job_s + seconds > stall[0]:
                seconds, stall = seconds + stall[1], (math.inf, 0.0)
            if job_s + seconds > machine.lost_at_s:
                yield max(0.0, machine.lost_at_s - job_s)
                await manager.worker_sessions.sign_off(worker, clock.fresh_request_id())
                await asyncio.sleep(0)
                yield 0.0
                yield math.inf
            yield seconds
            reserved = reserved or await manager.dispatch.reserve_next(worker, task.task, size)
            await manager.dispatch.report(worker, task.task, completion(task, done, blender.costs))
            await asyncio.sleep(0)  # the rest of a batch returns in the loop's next turn
            self._unfinished -= {*frames[: len(done)]}
            yield 0.0


def completion(task: Assignment, done: list[Frame], costs: Costs) -> TaskUpdate:
    batch = tuple(
        BatchResult(
            task=one.task, attempt=format_id(one.attempt), epoch=one.epoch, activity="", files=(),
            **vars(frame),
        )
        for one, frame in zip(task.batch, done[1:], strict=False)
    )  # fmt: skip
    return TaskUpdate(
        task_status=TaskStatus.COMPLETED, attempt=format_id(task.attempt), batch=batch,
        costs=BlenderCosts(**costs.facts()), **vars(done[0]),
    )  # fmt: skip
