"""The state of the farm for clients that show all of it: in full, or what changed.

A client that was away names the last log entry that it knows, to any node.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec import UNSET, UnsetType, structs

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id, format_task_id
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.manager.change_set import ChangeSet
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import Lease
from flamenco_p2p.store.reads.lists import JobOrder, JobQuery
from flamenco_p2p.wire.files.thumbnails import NewestStill, Still
from flamenco_p2p.wire.jobs import jobs as wire_jobs
from flamenco_p2p.wire.jobs.task_grid import TaskCell
from flamenco_p2p.wire.json import rfc3339
from flamenco_p2p.wire.state_sync import FollowedJob, News, Work
from flamenco_p2p.wire.workers import workers as wire_workers
from flamenco_p2p.wire.workers.tags import render_tags

MAX_JOBS: Final = 500
MAX_TASK_SUMMARIES: Final = 2000
"""If more tasks of a job have changed, the client loads them all again."""


class StateSync(ManagerPart):
    """Reads from this node's copy of the farm's data."""

    def overview(self) -> tuple[str, dict[JobState, int]]:
        """Return what the farm does in a sentence, and how many unfinished jobs have each state."""
        return self._live_state.overview(is_paused=self._settings.now.is_paused)

    async def full_state(self) -> News:
        """Return everything except the task summaries, which clients request for each job."""
        newest, total = await self._lists.job_ids(JobQuery(order=JobOrder.NEWEST, limit=MAX_JOBS))
        jobs = {job.id: job for job in await self._lists.jobs(newest)} | {
            job.id: job for job in self._live_state.jobs.values() if job.deleted_ms is None
        }
        return structs.replace(
            self._workers_and_tags(),
            anew=True,
            jobs=self._jobs(jobs.values()),
            older=total - len(jobs),
        )

    async def changes_since(self, index: int, job: JobId | None) -> News:
        """Return what changed after a log entry. `job`: the one whose tasks the client follows."""
        changed, gone = await self._task_summaries.jobs_since(index)
        running = {lease.task.job for lease in self._live_state.leases.values()}
        followed: FollowedJob | UnsetType = UNSET
        if job is not None:
            cells = await self._task_summaries.page(job, since=index, limit=MAX_TASK_SUMMARIES + 1)
            followed = self._followed_job(job, cells)
        renumbered = self._live_state.versions.renumbered_by({*changed, *gone})
        jobs = await self._lists.jobs(list({*changed, *running, *renumbered}))
        gone += [job.id for job in jobs if job.deleted_ms is not None]
        return structs.replace(
            self._workers_and_tags(),
            jobs=self._jobs(job for job in jobs if job.deleted_ms is None),
            gone=[format_id(id_) for id_ in gone],
            job=followed,
        )

    async def render_changes(self, changes: ChangeSet) -> News:
        """Return the present state of what is in a change set."""
        followed: FollowedJob | UnsetType = UNSET
        if changes.job is not None and (
            changes.tasks or changes.logged or changes.thumbnails or changes.tasks_reset
        ):
            reload = changes.tasks_reset or len(changes.tasks) > MAX_TASK_SUMMARIES
            cells = (
                []
                if reload
                else await self._task_summaries.by_number(changes.job, sorted(changes.tasks))
            )
            followed = structs.replace(
                self._followed_job(changes.job, cells), anew=reload, logged=sorted(changes.logged),
                stills=[Still(one.frame, one.key.no, one.at_ms) for one in changes.thumbnails],
            )  # fmt: skip
        jobs = [*self._changed_jobs(changes)]
        if others := changes.renumbered - {job.id for job in jobs}:
            jobs += [job for job in await self._lists.jobs([*others]) if job.deleted_ms is None]
        return News(
            now=rfc3339(clock.now_ms()),
            headline=self.overview()[0],
            jobs=self._jobs(jobs),
            workers=self._workers(changes.workers | changes.leases),
            work=self._work(changes.assignments),
            gone=[format_id(id_) for id_ in changes.removed],
            tags=render_tags(self._live_state.tags.values()) if changes.tags else UNSET,
            rendered=[format_id(id_) for id_ in changes.rendered],
            stills=[
                NewestStill(job_id=format_id(job), frame=one.frame, task=one.key.no, at=one.at_ms)
                for job, one in changes.newest_thumbnails.items()
            ],
            settings=changes.settings,
            job=followed,
        )

    async def task_summaries(self, job: JobId, after: int, limit: int) -> list[TaskCell]:
        """Return a page of a job's tasks, in order."""
        return self._with_steps(job, await self._task_summaries.page(job, after=after, limit=limit))

    def _workers_and_tags(self) -> News:
        """Return all workers and tags: there are few enough."""
        return News(
            now=rfc3339(clock.now_ms()),
            headline=self.overview()[0],
            workers=self._workers(self._live_state.workers),
            work=self._work(self._live_state.workers),
            tags=render_tags(self._live_state.tags.values()),
        )

    def _changed_jobs(self, changes: ChangeSet) -> Iterable[Job]:
        """Return the changed jobs, those that wait for them, and those with other workers now."""
        waiting = {
            lease.task.job for id_ in changes.workers for lease in self._live_state.leases_of(id_)
        }
        followers = self._live_state.waiting_jobs.followers
        for id_ in (*changes.jobs, *changes.removed):
            waiting.update(followers(JobId(id_)))
        at_work = {
            id_: job
            for id_ in changes.worked_on | waiting
            if (job := self._live_state.jobs.get(id_)) is not None and job.deleted_ms is None
        }
        return (at_work | changes.jobs).values()

    def _jobs(self, jobs: Iterable[Job]) -> list[wire_jobs.Job]:
        return [
            wire_jobs.render_job(job, summary)
            for job, summary in self._live_state.with_summaries(jobs)
        ]

    def _workers(self, wanted: Iterable[WorkerId]) -> list[wire_workers.Worker]:
        live_state = self._live_state
        return [
            wire_workers.render_worker(
                worker,
                live_state.seen_ms.get(id_),
                tags=live_state.tags.values(),
                availability=live_state.availability.get(id_),
                presence=live_state.presence(worker),
            )
            for id_ in wanted
            if (worker := live_state.workers.get(id_)) is not None
        ]

    def _work(self, workers: Iterable[WorkerId]) -> list[Work]:
        return [
            _work(id_, self._live_state.leases_of(id_)) or self._second_attempt(id_)
            for id_ in workers
        ]

    def _second_attempt(self, worker: WorkerId) -> Work:
        present = self._live_state.availability.get(worker)
        task = None if present is None else present.second_attempt
        if task is None:
            return Work(worker_id=format_id(worker))
        return Work(
            worker_id=format_id(worker),
            job_id=format_id(task.job),
            task_id=format_task_id(task),
            name="a second attempt",
        )

    def _followed_job(self, job: JobId, cells: list[TaskCell]) -> FollowedJob:
        if len(cells) > MAX_TASK_SUMMARIES:
            return FollowedJob(id=format_id(job), anew=True)
        return FollowedJob(id=format_id(job), cells=self._with_steps(job, cells))

    def _with_steps(self, job: JobId, cells: list[TaskCell]) -> list[TaskCell]:
        """Return task summaries with the steps that workers have done so far."""
        leases = self._live_state.leases.values()
        steps = {lease.task.no: lease.steps_done for lease in leases if lease.task.job == job}
        return [
            structs.replace(cell, steps_completed=steps[cell.no]) if cell.no in steps else cell
            for cell in cells
        ]


def _work(worker: WorkerId, leases: Sequence[Lease]) -> Work | None:
    if not leases:
        return None
    lease, *others = leases
    return Work(
        worker_id=format_id(worker),
        job_id=format_id(lease.task.job),
        task_id=format_task_id(lease.task),
        name=lease.name,
        steps_completed=lease.steps_done,
        steps_total=lease.steps_total,
        since=rfc3339(lease.started_ms),
        heard=rfc3339(lease.last_progress_ms),
        frame=UNSET if lease.frame is None else lease.frame,
        others=[work for other in others if (work := _work(worker, [other])) is not None],
        held=lease.held_since_ms is not None,
    )
