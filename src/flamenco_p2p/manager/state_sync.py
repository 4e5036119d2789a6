"""Gives clients such as the web page the state of the whole farm: in full, or only its changes.

A client that was away names the last log entry that it knows, and any node can tell it what has
changed since.
"""

from collections.abc import Collection, Iterable
from itertools import islice
from typing import Final

from msgspec import UNSET, UnsetType, structs

from flamenco_p2p import clock
from flamenco_p2p.farm import events
from flamenco_p2p.farm.ids import JobId, WorkerId, format_id, format_task_id
from flamenco_p2p.farm.job_views import JobView
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.manager.work.claims import Claim
from flamenco_p2p.rules.jobs.job_views import job_view
from flamenco_p2p.rules.jobs.set_views import set_view
from flamenco_p2p.rules.jobs.waiting_facts import SECOND_ATTEMPT
from flamenco_p2p.store.reads.lists import JobOrder, JobQuery
from flamenco_p2p.wire import jobs as wire_jobs
from flamenco_p2p.wire import workers as wire_workers
from flamenco_p2p.wire.events import FollowedJob, Message, News, Work, render_event
from flamenco_p2p.wire.files.artifacts import NewestStill, Still
from flamenco_p2p.wire.json import rfc3339
from flamenco_p2p.wire.tasks import TaskCell

MAX_JOBS: Final = 500
LISTED_NOTICES: Final = 3  # A set of jobs shows at most this many notices in lists.
MAX_RECHECKED_JOBS: Final = 50
MAX_TASK_SUMMARIES: Final = 2000
"""If more than this many tasks of a job have changed, the client loads them all again."""


class StateSync(ManagerPart):
    async def full_state(self) -> News:
        """Return the farm's state for a new client, except the tasks, which it requests later."""
        newest, total = await self._lists.job_ids(JobQuery(order=JobOrder.NEWEST, limit=MAX_JOBS))
        jobs = {job.id: job for job in await self._lists.jobs(newest)} | {
            job.id: job for job in self._live_state.jobs.values() if job.deleted_ms is None
        }
        return structs.replace(
            self._workers_and_tags(),
            anew=True,
            jobs=self.listed(jobs.values()),
            sets=await self.set_views(sets_of(jobs.values())),
            older=total - len(jobs),
        )

    async def changes_since(self, index: int, job: JobId | None) -> News:
        """Return what has changed in the farm after the log entry `index`.

        `job` is the job whose tasks the client follows, if any.
        """
        changed, gone = await self._task_summaries.jobs_since(index)
        running = {lease.task.job for lease in self._claims.leases.values()}
        followed: FollowedJob | UnsetType = UNSET
        if job is not None:
            cells = await self._task_summaries.page(job, since=index, limit=MAX_TASK_SUMMARIES + 1)
            followed = self._followed_job(job, cells)
        renumbered = self._live_state.versions.renumbered_by({*changed, *gone})
        # Transfers stall and end without a change of their jobs' rows.
        transfers = {*self._live_state.awaited_transfers, *self._live_state.past_transfers}
        jobs = await self._lists.jobs(list({*changed, *running, *renumbered, *transfers}))
        sets = sets_of(jobs)
        # Removed jobs no longer tell which sets they were in, so all recent sets are sent.
        if gone:
            newest, _ = await self._lists.job_ids(JobQuery(order=JobOrder.NEWEST, limit=MAX_JOBS))
            sets |= sets_of(await self._lists.jobs(newest))
        gone += [job.id for job in jobs if job.deleted_ms is not None]
        return structs.replace(
            self._workers_and_tags(),
            jobs=self.listed(job for job in jobs if job.deleted_ms is None),
            sets=await self.set_views(sets),
            gone=[format_id(id_) for id_ in gone],
            job=followed,
        )

    async def render_changes(self, changes: ChangeSet) -> News:
        followed: FollowedJob | UnsetType = UNSET
        if changes.job is not None and (
            changes.tasks or changes.logged or changes.thumbnails or changes.tasks_reset
        ):
            reload = changes.tasks_reset or len(changes.tasks) > MAX_TASK_SUMMARIES
            numbers = [] if reload else sorted(changes.tasks)
            cells = await self._task_summaries.by_number(changes.job, numbers)
            followed = structs.replace(
                self._followed_job(changes.job, cells), anew=reload, logged=sorted(changes.logged),
                stills=[Still(one.frame, one.key.no, one.at_ms) for one in changes.thumbnails],
            )  # fmt: skip
        jobs = [*self._changed_jobs(changes)]
        if others := (changes.renumbered | changes.worked_on | changes.transfers) - {
            job.id for job in jobs
        }:
            jobs += [job for job in await self._lists.jobs([*others]) if job.deleted_ms is None]
        sets = await self.set_views(changes.sets | sets_of(jobs))
        return News(
            now=rfc3339(clock.now_ms()),
            headline=self._live_state.overview()[0],
            sets=sets,
            jobs=self.listed(jobs),
            workers=self._workers(changes.workers | changes.leases),
            work=[self._work_of(id_) for id_ in changes.assignments],
            gone=[format_id(id_) for id_ in changes.removed],
            tags=wire_workers.render_tags(self._live_state.tags.values())
            if changes.tags
            else UNSET,
            rendered=[format_id(id_) for id_ in changes.rendered],
            stills=[
                NewestStill(job_id=format_id(job), frame=one.frame, task=one.key.no, at=one.at_ms)
                for job, one in changes.newest_thumbnails.items()
            ],
            settings=changes.settings,
            merged=changes.merged,
            job=followed,
        )

    async def task_summaries(self, job: JobId, after: int, limit: int) -> list[TaskCell]:
        return self._with_steps(job, await self._task_summaries.page(job, after=after, limit=limit))

    def _workers_and_tags(self) -> News:
        """Return all workers and tags, which are few enough to be sent in full."""
        return News(
            now=rfc3339(clock.now_ms()),
            headline=self._live_state.overview()[0],
            workers=self._workers(self._live_state.workers),
            work=[self._work_of(id_) for id_ in self._live_state.workers],
            tags=wire_workers.render_tags(self._live_state.tags.values()),
        )

    def _changed_jobs(self, changes: ChangeSet) -> Iterable[Job]:
        """Return the jobs that have changed, wait for a changed job, or have other workers now."""
        waiting = set[JobId]()
        # A changed worker may have begun or ended a second attempt at any running job.
        if changes.workers:
            waiting.update(one.task.job for one in self._claims.leases.values())
        if changes.has_new_status:  # Why a job cannot start depends on which workers are present.
            ready = (job.id for job in self._live_state.jobs.values() if job.tally.ready)
            waiting.update(islice(ready, MAX_RECHECKED_JOBS))
        followers = self._live_state.waiting_jobs.followers
        for id_ in (*changes.jobs, *changes.removed):
            waiting.update(followers(JobId(id_)))
        at_work = {
            id_: job
            for id_ in changes.worked_on | waiting
            if (job := self._live_state.jobs.get(id_)) is not None and job.deleted_ms is None
        }
        return (at_work | changes.jobs).values()

    def listed(self, jobs: Iterable[Job]) -> list[wire_jobs.Job]:
        known = self._live_state.facts(jobs)
        return [wire_jobs.render_job(one.job, one.summary, job_view(one)) for one in known]

    async def set_views(self, ids: Collection[str]) -> dict[str, JobView]:
        """Return the views of job sets for lists, except sets whose jobs are all deleted."""
        return {
            id_: set_view(members, arrived, LISTED_NOTICES)
            for id_, arrived in (await self._lists.sets(ids) if ids else {}).items()
            if (members := [*self._live_state.facts(one for one in arrived if not one.is_deleted)])
        }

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

    def _work_of(self, worker: WorkerId) -> Work:
        if leases := self._claims.leases_of(worker):
            return _work(*leases)
        if (task := self._live_state.availability_of(worker).second_attempt) is None:
            return Work(worker_id=format_id(worker))
        return Work(
            worker_id=format_id(worker),
            job_id=format_id(task.job),
            task_id=format_task_id(task),
            name=SECOND_ATTEMPT,
        )

    def _followed_job(self, job: JobId, cells: list[TaskCell]) -> FollowedJob:
        if len(cells) > MAX_TASK_SUMMARIES:
            return FollowedJob(id=format_id(job), anew=True)
        return FollowedJob(id=format_id(job), cells=self._with_steps(job, cells))

    def _with_steps(self, job: JobId, cells: list[TaskCell]) -> list[TaskCell]:
        """Return task summaries in which running tasks have their latest progress."""
        leases = self._claims.leases.values()
        steps = {lease.task.no: lease.steps_done for lease in leases if lease.task.job == job}
        return [
            structs.replace(cell, steps_completed=steps[cell.no]) if cell.no in steps else cell
            for cell in cells
        ]


def sets_of(jobs: Iterable[Job]) -> set[str]:
    return {job.spec.in_set.id for job in jobs if job.spec.in_set}


def _work(lease: Claim, *others: Claim) -> Work:
    return Work(
        worker_id=format_id(lease.worker),
        job_id=format_id(lease.task.job),
        task_id=format_task_id(lease.task),
        name=lease.name,
        role=lease.role,
        frames=lease.frames,
        steps_completed=lease.steps_done,
        steps_total=lease.steps_total,
        since=rfc3339(lease.started_ms),
        heard=rfc3339(lease.last_progress_ms),
        frame=UNSET if lease.frame is None else lease.frame,
        frame_at=UNSET if lease.frame is None else rfc3339(lease.frame_ms),
        others=[*map(_work, others)],
        held=lease.suspended_ms is not None,
    )


class ChangeSet:
    """Collects the changes since a client's last update, so that each changed thing is sent once.

    `assignments` are the workers whose task or progress has changed. `worked_on` are the jobs that
    workers began or left, and `renumbered` the jobs whose version has changed. `newest_thumbnails`
    has the newest thumbnail of each job.

    The client may also follow the tasks of one `job`. `tasks` and `logged` are the numbers of its
    tasks that have changed or have new log lines, and `thumbnails` are its new thumbnails.
    `tasks_reset` says that many of its tasks have changed without events of their own.
    """

    def __init__(self, job: JobId | None) -> None:
        self.job = job
        self.jobs: dict[JobId, Job] = {}
        self.workers: set[WorkerId] = set()
        # These workers got or lost a task, which changes how they are shown.
        self.leases: set[WorkerId] = set()
        self.assignments: set[WorkerId] = set()
        self.worked_on: set[JobId] = set()
        self.renumbered: set[JobId] = set()
        self.transfers: set[JobId] = set()  # The transfers that these jobs wait for have changed.
        self.removed: set[JobId | WorkerId] = set()
        self.sets: set[str] = set()  # These sets of jobs have lost one of their jobs.
        self.rendered: set[JobId] = set()
        self.tasks: set[int] = set()
        self.logged: set[int] = set()
        self.newest_thumbnails: dict[JobId, events.ThumbnailStored] = {}
        self.thumbnails: list[events.ThumbnailStored] = []
        self.tasks_reset = False
        self.has_new_status = False
        self.merged = False
        self.tags = False
        self.settings = False

    @property
    def has_changes(self) -> bool:
        return any(value for name, value in vars(self).items() if name != "job")

    def add(self, event: events.Event) -> None:  # noqa: C901 -- a few lines per kind of event
        match event:
            case events.JobChanged(job=job) if job.deleted_ms is not None:
                self.jobs.pop(job.id, None)
                self.removed.add(job.id)
                self.sets |= sets_of([job])
            case events.JobChanged(job=job, refresh_tasks=refresh):
                self.removed.discard(job.id)  # The job may have been restored.
                self.jobs[job.id] = job
                self.tasks_reset = self.tasks_reset or (refresh and job.id == self.job)
            case events.JobRemoved(job=id_):
                self.jobs.pop(id_, None)
                self.removed.add(id_)
            case events.TaskChanged(key=key, worker=worker):
                if key.job == self.job:
                    self.tasks.add(key.no)
                if worker is not None:
                    self.assignments.add(worker)
            case events.TaskLogged(key=key) if key.job == self.job:
                self.logged.add(key.no)
            case events.TaskLeaseChanged(worker=id_, task=key):
                self.leases.add(id_)
                self.assignments.add(id_)
                self.worked_on.add(key.job)
            case events.WorkerChanged(worker=changed) if changed.deleted_ms is not None:
                self.removed.add(changed.id)
            case events.WorkerChanged(worker=changed, previous=previous):
                self.workers.add(changed.id)
                self.has_new_status |= previous not in (None, changed.status)
            case events.AvailabilityChanged(worker=id_):
                self.workers.add(id_)
                self.assignments.add(id_)  # The worker may have suspended its tasks.
            case events.AwaitedTransfersChanged(job=id_):
                self.transfers.add(id_)
            case events.AttemptsMerged():
                self.merged, self.tasks_reset = True, self.job is not None
            case events.TagChanged():
                self.tags = True
            case events.SettingsChanged():
                self.settings = True
            case events.LastRendered(job=id_):
                self.rendered.add(id_)
            case events.ThumbnailStored(key=key):
                self.newest_thumbnails[key.job] = event
                if key.job == self.job:
                    self.thumbnails.append(event)
            case _:
                pass


def event_payloads(event: events.Event, live_state: LiveState) -> tuple[Message, ...]:
    def name(worker: WorkerId) -> str | None:
        known = live_state.workers.get(worker)
        return None if known is None else known.name

    match event:
        case events.JobChanged(job=job):
            event = structs.replace(event, job=live_state.with_current_steps(job))
        case events.TaskLeaseChanged(worker=id) if event.attempt and id in live_state.workers:
            # Flamenco's clients expect an update of the worker when it gets a task.
            event = events.WorkerChanged(worker=live_state.workers[id])
        case _:
            pass
    return render_event(event, name, live_state.seen_ms.get)
