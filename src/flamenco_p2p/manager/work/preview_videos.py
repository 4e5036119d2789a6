"""Leave a job's preview video to the machine that has submitted the job, if it has rendered too.

That machine has all frames, and has encoded most of them already (`worker/video/ahead`).
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.work.kept_waiting import KeptWaiting
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.plan.runs import BlenderId

PATIENCE_S: Final = 2.0
"""A preview waits only this long for that machine, since it may be gone."""


@dataclass(eq=False)
class PreviewVideos(ManagerPart):
    _workers: CapableWorkers
    _waiting: KeptWaiting

    async def waits_for_submitter(
        self, worker: Worker, job: Job, key: TaskKey, last_jobs: Mapping[BlenderId, JobId]
    ) -> bool:
        """Return whether a worker should leave a task. `last_jobs` has each Blender's last job."""
        node = job.spec.checkout and job.spec.checkout.submitting_node
        is_last_task = job.tally.done == job.tally.total - 1
        if not is_last_task or node in (None, worker.node) or self._waiting.is_over(key):
            return False
        found = await self._reads.task(key)
        if found is None or found[0].role is not TaskRole.PREVIEW:
            return False
        task, _, failed_by = found
        there = await self._workers.available(job, task.type, task.commands) - {*failed_by}
        own = (one.id for one in self._live_state.workers.values() if one.node == node)
        if not any(one in there and last_jobs.get(BlenderId(one)) == job.id for one in own):
            return False
        self._waiting.begin(key, PATIENCE_S)
        return True
