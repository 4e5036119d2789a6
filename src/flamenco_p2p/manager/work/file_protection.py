"""Protects people's files in a shared folder from Flamenco's workers, which overwrite in place."""

import asyncio
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Final

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.common.notices import Notice, remarks
from flamenco_p2p.common.results.own_workers import is_own_worker
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.events import TaskLeaseChanged
from flamenco_p2p.farm.files import ReturnCause
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.files.protection import NotProtected, States, claim_changed, protect, states_of
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.work.claims import Claim
from flamenco_p2p.manager.work.updates import TaskUpdates, log_note
from flamenco_p2p.rules.jobs.overwritten_files import Overwritten, overwritten_by_task
from flamenco_p2p.rules.jobs.worker_commands import (
    add_rendered_frames,
    commands_for_worker,
    makes_video,
)
from flamenco_p2p.system.background import background
from flamenco_p2p.system.drives import NotAnswering
from flamenco_p2p.wire.tasks import TaskUpdate

_SEEN_EVERY_S: Final = 5.0
# Recording a completed task's files as the farm's may take only this long, as the worker waits for
# the answer to its report meanwhile.
_CLAIM_WITHIN_S: Final = 3.0


@dataclass(eq=False)
class FileProtection(ManagerPart):
    """Makes the manager back up people's files before a worker gets a task that overwrites them."""

    _updates: TaskUpdates
    # This holds the states of each running task's files, as they were after the backup.
    _protected: dict[TaskKey, States] = field(default_factory=dict)
    _saved_last: set[TaskKey] = field(default_factory=set)
    # A lock for each worker keeps its backups from overlapping, as the worker may give up waiting
    # for a long backup and ask again.
    _turns: defaultdict[WorkerId, asyncio.Lock] = field(
        default_factory=lambda: defaultdict(asyncio.Lock)
    )

    def on_event(self, event: TaskLeaseChanged) -> None:
        if event.attempt is None:
            self._protected.pop(event.task, None)
            self._saved_last.discard(event.task)

    async def prepare(self, worker: WorkerId, assignment: Assignment) -> bool:
        """Back up the files that a task would overwrite; return whether the worker may start.

        If the backup fails, the task is taken back. Second attempts need no backup, as they never
        write into shared folders.
        """
        lease = self._claims.lease_of(worker, assignment.task)
        if lease is None or not self._is_at_risk(worker, lease.task.job):
            return True
        try:
            with single_error():
                async with background(self._keep_alive(lease)), self._turns[worker]:
                    await self._protect(lease)
        except (NotProtected, NotAnswering) as error:
            if self._is_still_leased(lease):
                await self._take_back(lease, str(error))
            return False
        return self._is_still_leased(lease)

    async def claim_results(self, worker: WorkerId, task: TaskKey) -> None:
        """Record the files of a completed task as the farm's, so that they need no backup later.

        Tasks that save files long before their end are left out, as people may have retouched those
        files already.
        """
        if task in self._saved_last and self._claims.lease_of(worker, task) is not None:
            # After an error the files count as people's, which only costs a backup.
            with suppress(OSError, NotAnswering, TimeoutError):
                async with asyncio.timeout(_CLAIM_WITHIN_S):
                    await claim_changed(self._protected[task])

    def _is_at_risk(self, worker_id: WorkerId, job_id: JobId) -> bool:
        worker, job = self._live_state.workers.get(worker_id), self._live_state.jobs.get(job_id)
        if worker is None or job is None or not self._settings.shared_folders:
            return False
        return job.spec.checkout is None and not is_own_worker(worker.software)

    async def _overwritten(self, key: TaskKey) -> Overwritten:
        """Return the files that a task would overwrite, with the paths of this machine."""
        if (found := await self._reads.task(key)) is None:
            return Overwritten()
        task, spec = found[0], found[1].spec
        commands, variables = task.commands, self._settings.variables
        # The name of a video depends on its frames, which may include added ones.
        if makes_video(commands):
            add_frames = partial(add_rendered_frames, task.role, commands, settings=spec.settings)
            commands = await self._reads.from_dependency_commands(key, add_frames)
        settings = variables.expand_parameters(
            msgspec.json.decode(spec.settings), platform=os_name(), job_name=spec.name
        )
        commands = commands_for_worker(commands, {}, variables, os_name(), spec.name)
        return overwritten_by_task(commands, settings, self._settings.shared_folders)

    async def _protect(self, lease: Claim) -> None:
        files = await self._overwritten(lease.task)
        if self._protected.get(lease.task) == await states_of(files.paths):
            return
        for backup in await protect(files.paths):
            kept = Notice(remarks.SET_ASIDE, {"path": str(backup)})
            self._logs.append_buffered(lease.task, log_note(str(kept)))
        states = await states_of(files.paths)
        if self._is_still_leased(lease):
            self._protected[lease.task] = states
            if files.are_saved_last:
                self._saved_last.add(lease.task)

    async def _keep_alive(self, lease: Claim) -> None:
        """Keep a task from timing out while its worker waits silently for the backup."""
        while True:
            await asyncio.sleep(_SEEN_EVERY_S)
            lease.last_report_ms = clock.now_ms()
            self._live_state.mark_seen(lease.worker, clock.now_ms())

    def _is_still_leased(self, lease: Claim) -> bool:
        return self._claims.lease_of(lease.worker, lease.task) is lease

    async def _take_back(self, lease: Claim, why: str) -> None:
        """Hand a task back in its worker's name; others may take it, or the worker retries."""
        activity = f"The manager cannot protect people's files from this worker. {why}"
        update = TaskUpdate(
            task_status=TaskStatus.QUEUED, activity=activity, cause=ReturnCause.NOT_SHARED,
            log=log_note(activity),
        )  # fmt: skip
        await self._updates.report(lease, update, None)
