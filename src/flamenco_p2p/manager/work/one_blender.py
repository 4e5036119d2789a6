"""Choose the Blender series and the kind of device from which all frames of a job come."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field

import msgspec
from msgspec import UNSET, structs

from flamenco_p2p.common.errors import Conflict, Unknown
from flamenco_p2p.farm.devices import CPU_ALLOWED, DeviceNeed
from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.job_decisions import AddDeviceNeed
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Availability, Takes, Worker
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.manager.work.claims import Candidate
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.jobs.blender_needs import BEST_BLENDER
from flamenco_p2p.rules.jobs.one_blender import can_go_on, is_settled, next_choice
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, can_render, is_schedulable
from flamenco_p2p.rules.settings.flamenco_configuration import PLATFORMS


@dataclass(eq=False)
class OneBlender(ManagerPart):
    """Chooses a job's Blender before its first frame, and again if no machine can use it."""

    _workers: CapableWorkers
    _choosing: dict[JobId, asyncio.Lock] = field(default_factory=dict)
    _seen: list[Worker | Availability] = field(default_factory=list)
    # No machine can go on with these jobs. They are checked again when they or the workers change.
    _waiting: dict[JobId, Job] = field(default_factory=dict)

    async def may_get(self, worker: Worker, chosen: Candidate) -> bool:
        """Choose the Blender of a job, if necessary; return whether a worker may still get a frame.

        Workers that ask at the same time wait for the same choice.
        """
        jobs, task = self._live_state.jobs, chosen.task
        job = jobs.get(task.job)
        if chosen.type != BLENDER_TASK_TYPE or job is None or is_settled(job):
            return True
        found = await self._reads.task(task)
        if found is None or not self._is_free(found[0]):
            return True
        async with self._choosing.setdefault(task.job, asyncio.Lock()):
            if (job := jobs.get(task.job)) is not None and not is_settled(job):
                await self._choose(job)
        self._choosing.pop(task.job, None)
        job = jobs.get(task.job)
        return job is None or can_render(job, worker)

    async def expected(self, worker: Worker, task: Task, job: Job) -> Job | None:
        """Return a job with the Blender that the farm would choose if a worker got this task.

        Returns None if the choice would exclude that worker.
        """
        if is_settled(job) or not self._is_free(task):
            return job
        if (choice := next_choice(job, self._all_workers(), self._in_use(job))) is not None:
            job = job.with_choice(choice.blender)
        return job if can_render(job, worker) else None

    def _is_free(self, task: Task) -> bool:
        """Return whether the farm chooses the Blender of a task, and not a person or a job type."""
        commands = msgspec.json.decode(task.commands, type=list[dict[str, object]])
        parameters = [one.get("parameters") for one in commands]
        programs = {str(one["exe"]) for one in parameters if isinstance(one, dict) and "exe" in one}
        expand = self._settings.variables.expand
        names = {expand(one, platform=platform) for one in programs for platform in PLATFORMS}
        return bool(names) and names.issubset(BEST_BLENDER)

    def _all_workers(self) -> list[Worker]:
        """Return all workers, marking those that accept no jobs as offline."""
        present = self._live_state.availability
        return [
            structs.replace(one, status=WorkerStatus.OFFLINE)
            if one.id in present and present[one.id].takes is Takes.NOTHING
            else one
            for one in self._live_state.workers.values()
        ]

    def _in_use(self, job: Job) -> set[WorkerId]:
        """Return the workers that do not render a job now, because people need their machines."""
        renders = self._live_state.renders
        return {one for one in self._live_state.availability if not renders(one, job)}

    async def _choose(self, job: Job) -> None:
        choice = next_choice(job, self._all_workers(), self._in_use(job))
        if choice is None:
            return
        try:
            await self._proposer.propose(choice)
        except Conflict, Unknown:
            return  # The job has changed; the next request or check looks at it again.
        # Workers that declined the job did so with the former Blender.
        self._workers.files.forget_declines(job.id)

    async def check(self) -> None:
        """Choose again for jobs that wait, as no machine can go on with their Blender."""
        state = self._live_state
        seen: list[Worker | Availability] = [*state.workers.values(), *state.availability.values()]
        if seen != self._seen:
            self._seen, self._waiting = seen, {}
        workers = self._all_workers()
        for job in list(state.jobs.values()):
            need = job.spec.blender
            if (
                need is not None
                and need.chosen is not None
                and job.tally.ready
                and not job.tally.active
                and is_schedulable(job)
                and self._waiting.get(job.id) is not job
                and not can_go_on(job, workers, self._in_use(job))
            ):
                self._waiting[job.id] = job
                await self._choose(job)

    async def allow_processors(self) -> None:
        """Let processors render scenes that want a graphics card, if no machine has a card.

        Blender falls back in the same way. If any machine has a card, even one that is off, the job
        waits for it, as people may prefer that.
        """
        waiting = {
            job.id: job.spec.device
            for job in self._live_state.jobs.values()
            if job.spec.device.wants_card
            and not job.spec.device.cpu_allowed
            and is_schedulable(job)
        }
        unmet = {need for need in set(waiting.values()) if _has_no_card(self._live_state, need)}
        for job in (job for job, need in waiting.items() if need in unmet):
            # The job has changed; the next check looks at it again.
            with suppress(Conflict, Unknown):
                await self._proposer.propose(AddDeviceNeed(job=job, device=CPU_ALLOWED))


def with_processors(job: Job, live_state: LiveState) -> Job:
    """Return a job as it will be after `allow_processors` has run, without waiting for that."""
    need = job.spec.device
    if need.wants_card and _has_no_card(live_state, need):
        return job.with_device(structs.replace(need, cpu_allowed=True))
    return job


def _has_no_card(live_state: LiveState, need: DeviceNeed) -> bool:
    """Return whether all machines have reported their graphics cards, and none meets `need`."""
    blenders = [one for worker in live_state.workers.values() for one in worker.blenders]
    return bool(blenders) and all(
        one.devices is not UNSET and one.devices.lacks_card_for(need) for one in blenders
    )
