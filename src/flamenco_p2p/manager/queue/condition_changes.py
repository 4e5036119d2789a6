"""Checks and changes the conditions of jobs: what they wait for, and their limits."""

import asyncio
from collections.abc import Iterable

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.ids import JobId, RequestId, format_id
from flamenco_p2p.farm.job_decisions import SetConditions
from flamenco_p2p.farm.jobs import NO_CHANGE, ConditionsChange, JobDependency
from flamenco_p2p.manager.context import ManagerContext, ManagerPart, find_job
from flamenco_p2p.rules.queue.shares import parse_amounts
from flamenco_p2p.rules.settings.validation import shorten


class ConditionChanges(ManagerPart):
    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        # Two changes that are checked at the same time could together make a cycle.
        self._lock = asyncio.Lock()

    async def change(self, job_id: JobId, change: ConditionsChange, request: RequestId) -> None:
        """Change some conditions of a job.

        Raises `Unknown` for the job, and `Refused` as `check` does.
        """
        async with self._lock:
            job = await find_job(self._reads, job_id)
            await self.check(job_id, change, known=job.conditions.after)
            if change != NO_CHANGE:
                decision = SetConditions(job=job_id, change=change)
                await self._proposer.propose(decision, request=request)

    async def continue_anyway(self, job_id: JobId, request: RequestId) -> None:
        """Let a waiting job go on, by removing the dependencies that cannot be met without help.

        If it has no such dependency, all its dependencies and its start time are removed.
        """
        if await self._reads.knows_request(request):
            return
        job = await find_job(self._reads, job_id)
        change = ConditionsChange(after=(), not_before_ms=0)
        if stuck := self._live_state.waiting_jobs.stuck_dependencies(job):
            others = tuple(one for one in job.conditions.after if one not in stuck)
            change = ConditionsChange(after=others)
        await self.change(job_id, change, request)

    async def check(
        self, job: JobId, change: ConditionsChange, known: Iterable[JobDependency] = ()
    ) -> None:
        """Raise `Refused` if new conditions make a cycle, or name an unknown job or limit.

        `known` are the job's present dependencies, which are not checked again.
        """
        if change == NO_CHANGE:
            return
        limits = parse_amounts(self._settings.now.limits)
        for name in change.limits or ():
            if name not in limits:
                from difflib import get_close_matches

                remedy = (
                    f"It has: {', '.join(limits) or 'none'}. Add it to the setting "
                    f"“limits” with its number of machines, such as: {shorten(name)} 3."
                )
                if similar := get_close_matches(shorten(name), limits, 1):
                    remedy = f"Do you mean “{similar[0]}”? New ones go into the setting “limits”."
                raise Refused(f"The farm has no limit “{shorten(name)}”.", remedy=remedy)
        for awaited in {one.job for one in change.after or ()} - {one.job for one in known}:
            await self._check_dependency(job, awaited)

    async def _check_dependency(self, job: JobId, awaited: JobId) -> None:
        if awaited == job:
            raise Refused("A job cannot wait for itself.", remedy="Choose another job.")
        first = await self._reads.job(awaited)
        if first is None or first.is_deleted:
            raise Refused(
                f"There is no job {format_id(awaited)} to wait for.",
                remedy="It may have been deleted; look at the list of jobs.",
            )
        unseen, seen = [one.job for one in first.conditions.after], set[JobId]()
        while unseen:
            if (earlier := unseen.pop()) == job:
                title = self._live_state.title(first.id, first.spec.name)
                raise Refused(
                    f"“{title}” waits for this job, so neither would ever start.",
                    remedy="Remove that link first.",
                )
            if earlier not in seen and (found := await self._reads.job(earlier)) is not None:
                seen.add(earlier)
                unseen += [one.job for one in found.conditions.after]
