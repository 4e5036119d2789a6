"""Runs a scenario: the steps, then all machines together until the farm is at rest."""

import asyncio
import logging
import os
import tempfile
import traceback
import zlib
from collections import Counter
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

from flamenco_p2p import clock
from tests.simulation.farm import laws, people
from tests.simulation.farm.consensus import Network
from tests.simulation.farm.firewalls import Firewalls
from tests.simulation.farm.node import Machine
from tests.simulation.farm.record import Broken, Record
from tests.simulation.farm.scenario import FAULTS, Scenario
from tests.simulation.farm.studio import Studio
from tests.simulation.farm.virtual_time import CURRENT, Process, now_s, virtual_time

MEMORY = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
SETTINGS = {"worker_timeout": "15s", "files.lost_after": "30s"}  # so that short splits reach them
BETWEEN_REQUESTS_S = 1.0  # more than clocks differ
QUIET_S = 11.0  # delivery looks at everything again in this time
LONG_QUIET_S = 65.0  # in each tenth run, for the checks that are rarer
PATIENCE_S = 100.0  # without any change, until a law counts as broken
LONGEST_S = 600.0
REPAIR_S = 5.0


class Outcome(NamedTuple):
    """`law`: the one that is broken, or "". `lines`: the transcript; with which are details."""

    scenario: Scenario
    law: str
    verdict: str
    lines: list[tuple[str, bool]]
    counts: Counter[str]

    @property
    def trace(self):
        return zlib.crc32(repr(self.lines).encode())


class World:
    def __init__(self, scenario, folder):
        self.scenario, self.folder = scenario, folder
        self.record, self.process = Record(), Process()
        self.machines = [Machine(self, one) for one in scenario.machines]
        self.network = Network(self.machines, self.record, self.process, scenario.seed)
        self.firewalls = Firewalls(self.machines, self.network, self.record)
        self.studio = Studio(self) if scenario.drive else None

    async def run(self):
        self.network.change(lambda: [one.start() for one in self.machines])
        await self._on(self.machines[0].node, self._change_settings)
        await asyncio.sleep(1)
        request = None
        for step in self.scenario.steps:
            if step.machine and step.kind not in FAULTS and request is not None:
                await asyncio.wait([request])
                await asyncio.sleep(max(0, BETWEEN_REQUESTS_S - step.wait_s))
            await asyncio.sleep(step.wait_s)
            if step.kind in ("join", "start"):
                await laws.check_waiting_jobs(self._managers(), self.record)
            request = self._take(step) or request
        if request is not None:
            await asyncio.wait([request])
        if self.studio:
            self.studio.end_steps()
        self.network.change(lambda: [one.start() for one in self.machines if not one.node])
        self.network.join()
        for machine in self.firewalls.lasting():
            await laws.check_stalled_jobs([one.node for one in self.machines], machine, self.record)
            await self._repair(machine)
        await self._check_at_rest()

    async def _repair(self, machine):
        """Restart a machine so that its call backs work."""
        self.record.say("*", f"repair of {machine.name}")
        self.network.change(machine.crash)
        await asyncio.sleep(REPAIR_S)
        self.firewalls.walls[machine] = self.firewalls.walls[machine]._replace(calls_back=True)
        self.network.change(machine.start)

    def _managers(self):
        return [one.node for one in self.machines if one.node and one.node.is_managing]

    def _on(self, node, work):
        return node.process.spawn(work(node))

    async def _change_settings(self, node):
        key = clock.fresh_request_id()
        await node.call(lambda to: to.manager.settings.change(SETTINGS, key))

    def _take(self, step):
        """Cause a fault, or begin a request and return it."""
        machine = next((one for one in self.machines if one.name == step.machine), None)
        if step.machine and (machine is None or (machine.node is None) != (step.kind == "start")):
            return None
        self.record.say("*", str(step))
        match step.kind:
            case "split":
                self.network.split([one for one in self.machines if one.name in step.value])
            case "join":
                self.network.join()
            case "crash":
                self.network.change(machine.crash)
            case "start":
                self.network.change(machine.start)
            case "wall":
                self.firewalls.walls[machine] = step.value
            case "fail":
                machine.fails_next = True
            case _ if machine is None:
                self.studio.take(step)
            case _ if self.studio:
                return self._on(machine.node, lambda at: self.studio.carry_out(step, at))
            case _:
                return self._on(machine.node, lambda at: people.carry_out(step, at, self.record))
        return None

    async def _check_at_rest(self):
        record, until_s = self.record, now_s() + LONGEST_S
        quiet_s = least_s = QUIET_S if self.scenario.seed % 10 else LONG_QUIET_S
        record.say("*", "all machines are on and connected")
        while now_s() < until_s:
            if (left_s := record.changed_s + quiet_s - now_s()) > 1e-6:
                await asyncio.sleep(left_s)
                continue
            try:
                await self._check_laws([one.node for one in self.machines])
            except Broken:
                if quiet_s >= PATIENCE_S:
                    raise
                quiet_s = min(PATIENCE_S, 2 * quiet_s)
            else:
                record.counts["runs that needed patience"] += quiet_s > least_s
                return
        raise Broken("4, the farm does not come to rest", f"after {LONGEST_S:g} s")

    def _check_laws(self, nodes):
        if self.studio:
            return self.studio.check_at_rest(nodes)
        return laws.check_at_rest(nodes, self.record)

    def replace(self, real, source, target, **more):
        """Stands between the program and the system's call that replaces a file."""
        if "film" in Path(target).relative_to(self.folder).parts and Path(target).exists():
            laws.check_replacement(CURRENT.get().node.machine, self.record, source, target)
        real(source, target, **more)


class _Errors(logging.Handler):
    """The program logs an error only where it has a bug."""

    def __init__(self, record):
        super().__init__(logging.ERROR)
        self._record = record

    def emit(self, line):
        if (process := CURRENT.get()) is None or process.is_alive:
            self._record.fail(
                line.exc_info[1] if line.exc_info else RuntimeError(line.getMessage())
            )


def simulate(scenario: Scenario) -> Outcome:
    with (
        tempfile.TemporaryDirectory(prefix="farm-simulation-", dir=MEMORY) as folder,
        virtual_time(scenario.seed) as loop,
    ):
        return loop.run_until_complete(_simulate(scenario, Path(folder)))


async def _simulate(scenario, folder):
    world, loop = World(scenario, folder), asyncio.get_running_loop()
    record, logger = world.record, logging.getLogger("flamenco_p2p")
    loop.set_exception_handler(
        lambda _, about: record.fail(about.get("exception") or RuntimeError(about["message"]))
    )
    with ExitStack() as stack:
        stack.enter_context(patch.multiple(logger, handlers=[_Errors(record)], propagate=False))
        real = os.replace
        stack.enter_context(patch.object(os, "replace", lambda *a: world.replace(real, *a)))
        if world.studio:
            stack.enter_context(world.studio.watching())
        await asyncio.wait(
            [world.process.spawn(world.run()), record.failure], return_when=asyncio.FIRST_COMPLETED
        )
        outcome = _outcome(scenario, record)
        for process in (world.process, *(one.node.process for one in world.machines if one.node)):
            process.kill()
        while others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others)
        for machine in world.machines:
            machine.close()
    return outcome


def _outcome(scenario, record):
    law, verdict = "", "all laws hold"
    if record.failure.done():
        error = record.failure.result()
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        if isinstance(error, Broken):
            law, verdict = error.law, f"law {error}"
        else:
            law, verdict = type(error).__name__, "".join(traceback.format_exception(error))
    record.counts["virtual seconds"] = round(now_s())
    return Outcome(scenario, law, verdict, [*record.lines], record.counts)
