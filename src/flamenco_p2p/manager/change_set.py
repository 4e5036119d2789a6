"""Collects what changed, so that a subscriber gets each thing once however often it changed."""

from __future__ import annotations

from flamenco_p2p.farm.events import (
    AvailabilityChanged,
    Event,
    JobChanged,
    JobRemoved,
    LastRendered,
    SettingsChanged,
    TagChanged,
    TaskChanged,
    TaskLeaseChanged,
    TaskLogged,
    ThumbnailStored,
    WorkerChanged,
)
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job


class ChangeSet:
    """Changes since the last update to a subscriber, who may also follow the tasks of one `job`.

    `assignments`: workers whose task or its progress changed. `worked_on`: jobs that workers
    began or left. `renumbered`: jobs with another version now. `tasks`, `logged`: task numbers of
    `job`; `tasks_reset`: many of its tasks changed, without events of their own. `thumbnails`: its
    new ones; `newest_thumbnails`: the newest one of each job.
    """

    def __init__(self, job: JobId | None) -> None:
        self.job = job
        self.jobs: dict[JobId, Job] = {}
        self.workers: set[WorkerId] = set()
        self.leases: set[WorkerId] = set()  # got or lost a task, which changes their presence
        self.assignments: set[WorkerId] = set()
        self.worked_on: set[JobId] = set()
        self.renumbered: set[JobId] = set()
        self.removed: set[JobId | WorkerId] = set()
        self.rendered: set[JobId] = set()
        self.tasks: set[int] = set()
        self.logged: set[int] = set()
        self.newest_thumbnails: dict[JobId, ThumbnailStored] = {}
        self.thumbnails: list[ThumbnailStored] = []
        self.tasks_reset = False
        self.tags = False
        self.settings = False

    @property
    def has_changes(self) -> bool:
        """Whether there is anything to send."""
        return any(value for name, value in vars(self).items() if name != "job")

    def add(self, event: Event) -> None:  # noqa: C901 -- a few lines per kind of event
        """Note what an event changed."""
        match event:
            case JobChanged(job=job) if job.deleted_ms is not None:
                self.jobs.pop(job.id, None)
                self.removed.add(job.id)
            case JobChanged(job=job, refresh_tasks=refresh):
                self.removed.discard(job.id)  # it may have been restored
                self.jobs[job.id] = job
                self.tasks_reset = self.tasks_reset or (refresh and job.id == self.job)
            case JobRemoved(job=id_):
                self.jobs.pop(id_, None)
                self.removed.add(id_)
            case TaskChanged(key=key, worker=worker):
                self._add_task(key, self.tasks)
                if worker is not None:
                    self.assignments.add(worker)
            case TaskLogged(key=key):
                self._add_task(key, self.logged)
            case TaskLeaseChanged(worker=id_, task=key):
                self.leases.add(id_)
                self.assignments.add(id_)
                self.worked_on.add(key.job)
            case WorkerChanged(worker=changed) if changed.deleted_ms is not None:
                self.removed.add(changed.id)
            case WorkerChanged(worker=changed):
                self.workers.add(changed.id)
            case AvailabilityChanged(worker=id_):
                self.workers.add(id_)
                self.assignments.add(id_)  # its tasks may wait now
            case TagChanged():
                self.tags = True
            case SettingsChanged():
                self.settings = True
            case LastRendered(job=id_):
                self.rendered.add(id_)
            case ThumbnailStored(key=key):
                self.newest_thumbnails[key.job] = event
                if key.job == self.job:
                    self.thumbnails.append(event)
            case _:
                pass

    def _add_task(self, task: TaskKey, numbers: set[int]) -> None:
        if task.job == self.job:
            numbers.add(task.no)
