"""Lets a worker compare a frame with and without Persistent Data; see `rules/jobs/speed_ups`.

A comparison borrows the commands of a task, but is no attempt at it: it has no lease, no log and no
results, and the farm's data never learns of it. A manager that takes over begins anew.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.events import JobChanged, JobRemoved
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import JobState, Preparation
from flamenco_p2p.farm.jobs import Assignment, Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.claims import Extra
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.rules.jobs import speed_ups as rules
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.rules.jobs.scheduling import can_render, is_schedulable, job_sort_key
from flamenco_p2p.wire.tasks import TaskUpdate

log = logging.getLogger(__name__)

_SAMPLES: Final = 2
_MOST_SCENES: Final = 50
# The job's first frame is in one of the tasks with these numbers, even if test frames come before
# it.
_FIRST_TASKS: Final = [1, 2, 3, 4, 5]
_STOPPED: Final = (JobState.PAUSING, JobState.PAUSED, JobState.CANCELED, JobState.FAILED)
# A comparison may take this many times its expected duration, plus `_PATIENCE_S`.
_PATIENCE: Final = 5
_PATIENCE_S: Final = 300.0


@dataclass
class _Measured:
    """What is known about one scene, to decide whether to compare a frame.

    `job` is the scene's latest job. `workers` have measured how long preparing it takes. `settled`
    are the places in the job, as fractions of its length, that need no further comparison.

    `was_idle` says that an idle machine has begun a comparison; if that must give way to work, a
    busy machine may still compare. `is_automatic` says that the farm uses the setting by itself, so
    it is not offered.
    """

    job: Job
    samples: list[Preparation] = field(default_factory=list)
    workers: set[WorkerId] = field(default_factory=set)
    starting_s: float = 0.0
    was_idle: bool = False
    is_automatic: bool = False
    settled: set[float] = field(default_factory=set)

    def due_place(self, gain: float | None, *, is_idle: bool) -> float | None:
        job = self.job
        if self.is_automatic:
            return None
        if is_idle:
            is_due = not self.was_idle and rules.is_worth_idle_time(job, self.samples)
        else:
            is_due = rules.is_worth_a_delay(job, self.samples, self.starting_s)
        places = rules.places(job, gain) if is_due else ()
        return next((one for one in places if one not in self.settled), None)


class Comparison(Extra, eq=False, kw_only=True):
    scene: str
    place: float
    is_idle: bool
    until_ms: int


@dataclass(eq=False)
class Comparisons(ManagerPart):
    _workers: CapableWorkers
    _measured: dict[str, _Measured] = field(default_factory=dict)  # The keys come from `scene_key`.

    def is_due(self, worker: Worker) -> bool:
        """Return whether a worker should test a faster setting before its next frames."""
        return self._find(worker, is_idle=False) is not None

    def _find(self, worker: Worker, *, is_idle: bool) -> tuple[str, float] | None:
        for scene, one in self._measured.items():
            if (
                worker.id in one.workers
                and (place := one.due_place(self._live_state.gains.get(scene), is_idle=is_idle))
                # A test of a faster setting is not counted among a job's machines, so jobs that
                # limit their machines get no such test.
                and not one.job.conditions.is_limited
                and can_render(one.job, worker)
                and self._live_state.renders(worker.id, one.job)
                and (is_idle or not self._has_jobs_ahead(one.job))
            ):
                return scene, place
        return None

    def _has_jobs_ahead(self, job: Job) -> bool:
        held = self._live_state.waiting_jobs.held
        jobs = (one for one in self._live_state.jobs.values() if one.id not in held)
        return any(_has_work(one) and job_sort_key(one) < job_sort_key(job) for one in jobs)

    async def begin(self, worker: Worker, *, is_idle: bool) -> Assignment | None:
        if (found := self._find(worker, is_idle=is_idle)) is None:
            return None
        scene, place = found
        measured = self._measured[scene]
        measured.settled.add(place)
        middle = TaskKey(measured.job.id, int(measured.job.tally.total * place) + 1)
        cells = await self._task_summaries.by_number(middle.job, [*_FIRST_TASKS, middle.no])
        details = await self._reads.task(middle)
        if details is None or not cells or not cells[-1].frames or not cells[-1].steps_total:
            return None
        first = min(min(parse_frames(one.frames)) for one in cells if one.frames)
        compared = max(parse_frames(cells[-1].frames))
        if compared == first:
            return None
        # An idle machine's test of a faster setting may have to give way to real work, so this
        # point of the job still counts as untested.
        if is_idle:
            measured.settled.remove(place)
            measured.was_idle = True
        task, job, _ = details
        attempt = clock.fresh_attempt_id()
        cost_s = rules.cost_s(measured.samples[-1].frame_s, measured.starting_s)
        until_ms = clock.now_ms() + round(1000 * (_PATIENCE * cost_s + _PATIENCE_S))
        setting = rules.PERSISTENT_DATA
        log.info("%s compares a frame of %s for %s", worker.name, job.spec.name, setting.name)
        self._claims.add_extra(
            Comparison(
                worker.id, middle, attempt, name=f"{task.name} (test of {setting.name})",
                scene=scene, place=place, is_idle=is_idle, until_ms=until_ms,
            )
        )  # fmt: skip
        return structs.replace(
            Assignment.with_copied_files(job, task, attempt, job.spec.device_of_frames),
            overrides={k: v for k, v in job.spec.overrides.items() if k != setting.override},
            compared_frames=(first, compared),
        )

    def report(self, comparison: Comparison, update: TaskUpdate) -> None:
        if update.task_status in (UNSET, TaskStatus.ACTIVE):
            return
        log.info("comparison for %s: %s", comparison.name, update.activity)
        self._claims.end(comparison)
        if measured := self._measured.get(comparison.scene):
            measured.settled.add(comparison.place)
            measured.was_idle = False
        # The time saving that people were shown is changed only if a later test finds no saving at
        # all.
        is_news = update.gain == 0 or comparison.scene not in self._live_state.gains
        if update.gain is not UNSET and is_news:
            self._bus.publish(self._live_state.add_gains({comparison.scene: update.gain}))

    def add_sample(
        self, worker: WorkerId, job_id: JobId, sample: Preparation, times: TaskTimes | None
    ) -> None:
        job = self._live_state.jobs.get(job_id)
        if job is None or job.spec.checkout is None or not sample.preparing_s:
            return
        measured = self._measured_of(job)
        measured.samples = [*measured.samples, sample][-_SAMPLES:]
        measured.workers.add(worker)
        if times is not None and times.starting:
            measured.starting_s = times.starting

    def note_kept_scene(self, job_id: JobId) -> None:
        job = self._live_state.jobs.get(job_id)
        if job is not None and job.spec.checkout is not None:
            self._measured_of(job).is_automatic = True

    def _measured_of(self, job: Job) -> _Measured:
        measured = self._measured.setdefault(rules.scene_key(job), _Measured(job))
        while len(self._measured) > _MOST_SCENES:
            self._forget(next(iter(self._measured.values())).job.id)
        return measured

    async def check(self, now_ms: int) -> None:
        """End comparisons that hang, or whose workers have left."""
        is_awake = self._live_state.is_awake
        self._end_where(lambda one: not is_awake(one.worker) or now_ms > one.until_ms)

    def on_event(self, event: JobChanged | JobRemoved) -> None:
        match event:
            case JobChanged(job=job) if self._measured:
                if _has_work(job):
                    # Tests of faster settings on idle machines give way to real work.
                    self._end_where(lambda one: one.is_idle)
                self._update(job)
            case JobRemoved(job=job_id):
                self._forget(job_id)
            case _:
                pass

    def _update(self, job: Job) -> None:
        if job.is_deleted:
            self._forget(job.id)
            return
        if job_state(job, 0) in _STOPPED:
            self._end_where(lambda one: one.task.job == job.id)
        if measured := self._measured.get(scene := rules.scene_key(job)):
            measured.was_idle &= measured.job.id == job.id
            measured.job = job
            if measured.due_place(self._live_state.gains.get(scene), is_idle=True):
                self._wake_ups.wake(WORK_AVAILABLE)

    def _forget(self, job: JobId) -> None:
        self._measured = {key: one for key, one in self._measured.items() if one.job.id != job}
        self._end_where(lambda one: one.task.job == job)

    def _end_where(self, is_over: Callable[[Comparison], bool]) -> None:
        for extra in list(self._claims.extras.values()):
            if isinstance(extra, Comparison) and is_over(extra):
                self._claims.end(extra)


def _has_work(job: Job) -> bool:
    return bool(job.tally.ready) and is_schedulable(job)
