"""Reads what has happened to tasks: attempts, failures, and the time of machines.

Each query is cheap even for a job of a hundred thousand tasks.
"""

import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

import msgspec
from msgspec import structs

from flamenco_p2p.common.notices import Notice, causes, said
from flamenco_p2p.farm import job_reports as reports
from flamenco_p2p.farm.completion import OpenedFile, Read, TaskTimes
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Attempt, Job, Task
from flamenco_p2p.farm.kept_scenes import SceneReport
from flamenco_p2p.farm.statuses import JobStatus, TaskState
from flamenco_p2p.farm.verdicts import Verdict
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.rules.frames.frame_state import FrameState, earlier_results
from flamenco_p2p.rules.frames.holds import JOB_TYPES, first_epoch
from flamenco_p2p.rules.jobs.estimates import PHASES, TaskDuration, split_phases
from flamenco_p2p.rules.jobs.job_summary import task_groups
from flamenco_p2p.rules.jobs.retry_policy import FailedTry, FailureInARow
from flamenco_p2p.rules.jobs.status import task_status
from flamenco_p2p.rules.jobs.waiting_facts import Dependency, TaskFacts
from flamenco_p2p.rules.plan.runs import Position
from flamenco_p2p.rules.queue.shares import HISTORY_S, SLOT_S, Ledger, PastWork, account_of, recount
from flamenco_p2p.rules.queue.waiting import FrameGate, Unfinished
from flamenco_p2p.rules.workers import timeline
from flamenco_p2p.store import schema
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.farm_state import meta_value
from flamenco_p2p.store.reads.farm import Reads, cached_query, query
from flamenco_p2p.store.reads.frames import frame_states, input_pictures
from flamenco_p2p.store.rows import JobRow

HISTORY = queries("history")

SAMPLED_SECTIONS: Final = 16
TASKS_PER_SECTION: Final = 25
TASKS_OF_TYPE_PER_SECTION: Final = 10
MAX_NAMED_DEPENDENCIES: Final = 5
_MAX_FAILURES: Final = 200  # More failures than this add nothing to the judgement of their cause.
# Reports list frame numbers only for jobs up to this size, as the add-on asks every second.
MAX_TASKS_TO_NAME: Final = 5000

RECENT_JOBS: Final = 20
RECENT_ATTEMPTS: Final = 1000  # So many attempts of each recent job are used to compare speeds.


class TaskHistory(Reads):
    @query
    def attempts(self, db: sqlite3.Connection, task: TaskKey) -> list[Attempt]:
        """Return all attempts at a task, oldest first."""
        rows = db.execute(HISTORY["attempts"], task)
        return [
            Attempt(
                id=AttemptId(id_), epoch=epoch, worker=WorkerId(worker), started_ms=started,
                ended_ms=ended, outcome=outcome, message=message,
                completion=schema.COMPLETION.read(completion), cause=_cause(cause, message),
            )
            for id_, epoch, worker, started, ended, outcome, message, completion, cause in rows
        ]  # fmt: skip

    @cached_query
    def stray_attempts(self, db: sqlite3.Connection) -> dict[AttemptId, tuple[WorkerId, TaskKey]]:
        """Return the attempts that are still open although their worker no longer has the task."""
        rows = db.execute(HISTORY["stray_attempts"])
        return {attempt: (worker, TaskKey(*task)) for attempt, worker, *task in rows}

    @cached_query
    def completion_remarks(
        self, db: sqlite3.Connection, job: JobId
    ) -> list[tuple[WorkerId, Notice]]:
        """Return the remarks of a job's finished tasks about what their results lack.

        Each remark comes with the worker that has made it.
        """
        rows = db.execute(HISTORY["remarks"], (job,))
        return [(by, one) for by, text in rows for one in schema.COMPLETION.read(text).notices]

    @query
    def script_reads(self, db: sqlite3.Connection, job: JobId) -> set[Read]:
        rows = db.execute(HISTORY["reads"], (job,))
        return {one for (text,) in rows for one in msgspec.json.decode(text, type=list[Read])}

    @cached_query
    def opened_files(
        self, db: sqlite3.Connection, job: JobId
    ) -> list[tuple[list[OpenedFile], Sequence[int]]]:
        """Return each state in which workers have found a job's files in a shared folder.

        Each state comes with the finished frames that were rendered from it.
        """
        return [
            (msgspec.json.decode(opened, type=list[OpenedFile]), listed_frames(frames))
            for opened, frames in db.execute(HISTORY["opened_files"], (job,))
        ]

    @query
    def copies(self, db: sqlite3.Connection, job: Job) -> tuple[int, float]:
        """Return how many frames were copied from identical ones, and the seconds that it saved."""
        count, saved_s = db.execute(HISTORY["copies"], (job.id,)).fetchone()
        return int(count), saved_s

    @query
    def kept_scene(self, db: sqlite3.Connection, job: Job) -> SceneReport:
        """Return how many frames have reused Cycles' prepared scene, and the time saved."""
        frames, saved_s = db.execute(HISTORY["kept_scene"], (job.id,)).fetchone()
        return SceneReport(frames=int(frames), saved_s=saved_s)

    @query
    def may_have_copies(self, db: sqlite3.Connection, job: Job) -> bool:
        """Return whether a job has an unfinished frame that may become a copy of an equal frame.

        Frames that were requested again are always rendered, so they do not count.
        """
        values = job.id, first_epoch(job.requeued, job.restarted)
        return bool(db.execute(HISTORY["may_be_copied"], values).fetchone()[0])

    @query
    def earlier_results(self, db: sqlite3.Connection, job: Job) -> reports.EarlierResults | None:
        """Return which results are from before the last change of a job's overrides, if any."""
        if not (changed_ms := overridden_ms(db, job.id)):
            return None
        if job.tally.total <= MAX_TASKS_TO_NAME and job.spec.type in JOB_TYPES:
            return earlier_results(frame_states(db, job.id), names_frames=True)
        tried = db.execute(HISTORY["tried_before_overrides"], (job.id, changed_ms))
        states = (one for (no,) in tried for one in frame_states(db, job.id, no, no))
        return earlier_results(states, names_frames=False)

    @query
    def frame_state(self, db: sqlite3.Connection, task: TaskKey) -> FrameState | None:
        """Return the state of a completed task with the attempt that counts; otherwise None."""
        return next(frame_states(db, *task, task.no), None)

    @query
    def outdated(self, db: sqlite3.Connection, job: JobId) -> tuple[list[int], list[int]]:
        """Return the tasks whose result or running attempt has missed a change, as after a merge.

        The first list has the tasks that have missed new overrides or a requeue of the job. The
        second list has those that have missed newer results of the tasks on which they depend.
        """
        frames = {no for (no,) in db.execute(HISTORY["lacking_overrides"], (job,))}
        later = {no for (no,) in db.execute(HISTORY["lacking_inputs"], (job,))}
        frames |= {no for (no,) in db.execute(HISTORY["missed_rerun"], (job, FIRST_ADDED_TASK))}
        videos = db.execute(HISTORY["video_inputs"], (job,))
        later |= {no for no, shown in videos if shown != input_pictures(db, TaskKey(job, no))}
        return sorted(frames), sorted(later)

    @query
    def merged_lately(self, db: sqlite3.Connection, since_ms: int) -> list[JobId]:
        """Return the jobs that the last merge may have changed, unless it was before `since_ms`."""
        if (meta_value(db, "merged_ms") or 0) < since_ms:
            return []
        index = meta_value(db, "merge_index")
        return [JobId(job) for (job,) in db.execute(HISTORY["merged_lately"], (index,))]

    @query
    def small_tests(self, db: sqlite3.Connection, job: JobId) -> set[int]:
        """Return the numbers of the tasks that render test frames, which are not final frames."""
        return {no for (no,) in db.execute(HISTORY["small_tests"], (job,))}

    @query
    def kept_tasks(self, db: sqlite3.Connection, job: JobId) -> set[int]:
        return {no for (no,) in db.execute(queries("tasks")["kept"], (job,))}

    @query
    def renderers(self, db: sqlite3.Connection, job: JobId) -> dict[int, WorkerId]:
        """Return for each finished task of a job the worker whose result counts."""
        return {one.task: one.worker for one in frame_states(db, job) if one.worker}

    @query
    def verdicts(self, db: sqlite3.Connection, job: JobId) -> set[Verdict]:
        rows = db.execute(HISTORY["verdicts"], (job,))
        return {one for (text,) in rows for one in schema.VERDICTS.read(text)}

    @query
    def untried_frame_tasks(
        self, db: sqlite3.Connection, job: Job
    ) -> list[tuple[Sequence[int], Position]]:
        """Return the frames and queue position of each unfinished Blender task of a job.

        Tasks that a worker has failed, or that were requested again, are left out.
        """
        rows = db.execute(
            HISTORY["untried_frame_tasks"], (job.id, first_epoch(job.requeued, job.restarted))
        )
        return [(listed_frames(text), (-priority, no)) for no, priority, text in rows if text]

    @query
    def failures(self, db: sqlite3.Connection, job: JobId) -> list[reports.Failure]:
        """Return all attempts of a job that failed or timed out."""
        rows = db.execute(HISTORY["failed_attempts"], (job,))
        return [
            reports.Failure(
                task=TaskKey(job, no), attempt=AttemptId(attempt), worker=WorkerId(worker),
                ended_ms=ended, message=message, error=_cause(cause, message),
                is_requeued=bool(is_requeued),
            )
            for no, attempt, worker, ended, cause, message, is_requeued in rows
        ]  # fmt: skip

    @query
    def failed_in_a_row(self, db: sqlite3.Connection, job: JobId) -> int:
        """Return how many attempts at a job's tasks have failed since the job's last success."""
        return int(db.execute(HISTORY["failed_in_a_row"], (job,)).fetchone()[0])

    @query
    def task_types(self, db: sqlite3.Connection, tasks: Sequence[TaskKey]) -> dict[TaskKey, str]:
        return {task: type_ for task in tasks for (type_,) in db.execute(HISTORY["type"], task)}

    @query
    def task_durations(
        self, db: sqlite3.Connection, job: Job, task_type: str | None = None
    ) -> list[TaskDuration]:
        """Return a sample of task durations from all sections of a job.

        Only attempts since the last change of the job's overrides count.
        """
        since_ms = overridden_ms(db, job.id)
        section = -(-job.tally.total // SAMPLED_SECTIONS) or 1
        most = TASKS_PER_SECTION if task_type is None else TASKS_OF_TYPE_PER_SECTION
        return [
            TaskDuration(milliseconds / 1000, steps, worker)
            for first in range(1, job.tally.total + 1, section)
            for worker, milliseconds, steps in db.execute(
                HISTORY["took"], (job.id, first, first + section, most, task_type, since_ms)
            )
        ]

    @query
    def machine_time(
        self, db: sqlite3.Connection, job: Job, now_ms: int, absent_since_ms: Mapping[WorkerId, int]
    ) -> tuple[reports.MachineTime, reports.MachineTime | None]:
        """Return the machine time of a job, and of the previous job from the same file."""
        before = db.execute(HISTORY["job_before"], (job.id,)).fetchone()
        time = _machine_time(db, job.id, job.spec.name, now_ms, absent_since_ms)
        this = _with_uses(time, db, job)
        if before is None:
            return this, None
        id_, name, *_ = before
        return this, _machine_time(db, id_, name, now_ms)

    @query
    def tasks_at_once(self, db: sqlite3.Connection, job: JobId, now_ms: int) -> float:
        return _machine_time(db, job, "", now_ms).at_once

    @query
    def previous_job_duration(
        self, db: sqlite3.Connection, job: Job, now_ms: int
    ) -> list[TaskDuration]:
        if (before := db.execute(HISTORY["job_before"], (job.id,)).fetchone()) is None:
            return []
        id_, name, steps, is_alike = before
        # A job with other samples or overrides says nothing about this job's times.
        if not is_alike:
            return []
        steps -= len(db.execute(queries("tasks")["kept"], (id_,)).fetchall())
        time = _machine_time(db, id_, name, now_ms)
        (repeated_ms,) = db.execute(HISTORY["repeated_ms"], (id_,)).fetchone()
        return [TaskDuration(sum(time.workers.values()) - repeated_ms / 1000 / time.at_once, steps)]

    @query
    def groups(self, db: sqlite3.Connection, job: JobId) -> list[reports.JobGroup]:
        tasks = db.execute(HISTORY["all_tasks"], (job,)).fetchall()
        return task_groups(tasks, db.execute(HISTORY["all_dependencies"], (job,)))

    @query
    def ready_types(self, db: sqlite3.Connection, job: JobId) -> tuple[str, ...]:
        types: list[str] = []
        last = ""
        while (row := db.execute(HISTORY["next_ready_type"], (job, last)).fetchone()) is not None:
            last = row[0]
            types.append(last)
        return tuple(types)

    @query
    def waiting_facts(
        self, db: sqlite3.Connection, task: Task, job: Job, failed_by: Iterable[WorkerId] = ()
    ) -> TaskFacts:
        """Return what a task waits for, and how many tasks of its job come first."""
        (unmet,) = db.execute(HISTORY["unmet"], task.key).fetchone() or (0,)
        rows = []
        if unmet:
            parameters = (*task.key, MAX_NAMED_DEPENDENCIES)
            rows = db.execute(HISTORY["troubled_before"], parameters).fetchall()
            rows = rows or db.execute(HISTORY["unmet_before"], parameters).fetchall()
        position = (task.key.job, task.type, task.priority, task.key.no)
        (ahead,) = db.execute(HISTORY["ready_before"], position).fetchone()
        return TaskFacts(
            task=task,
            failed_by=frozenset(failed_by),
            unmet_dependencies=unmet,
            dependencies=tuple(_dependency(row, job) for row in rows),
            ahead_in_job=ahead,
        )


def _cause(stored: str, message: str) -> Notice:
    return schema.NOTICE.read(stored) or said(message)


def overridden_ms(db: sqlite3.Connection, job: JobId) -> int:
    """Return when a job's overrides last changed; 0 if they did not."""
    row = db.execute(HISTORY["overridden_ms"], (job,)).fetchone()
    return row[0] if row else 0


def _by_worker(times_ms: Mapping[WorkerId, int] | None) -> str:
    by_id = {worker.hex().upper(): at_ms for worker, at_ms in (times_ms or {}).items()}
    return msgspec.json.encode(by_id).decode()


def _machine_time(
    db: sqlite3.Connection, job: JobId, name: str, now_ms: int,
    absent_since_ms: Mapping[WorkerId, int] | None = None,
) -> reports.MachineTime:  # fmt: skip
    values = job, now_ms, _by_worker(absent_since_ms)
    rows = db.execute(HISTORY["machine_time"], values).fetchall()
    workers = {WorkerId(worker): busy_ms / 1000 for worker, busy_ms, _ in rows}
    attempts_s = sum(attempts_ms for *_, attempts_ms in rows) / 1000
    at_once = max(1.0, attempts_s / (sum(workers.values()) or 1))
    return reports.MachineTime(job=job, name=name, workers=workers, at_once=at_once)


def _with_uses(time: reports.MachineTime, db: sqlite3.Connection, job: Job) -> reports.MachineTime:
    uses: defaultdict[reports.TimeUse, float] = defaultdict(float)
    failures: dict[WorkerId, int] = {}
    measured: list[TaskTimes] = []
    lost_attempts = 0
    for worker, lost, text in db.execute(HISTORY["machine_time_uses"], (job.id, job.epoch)):
        attempts = msgspec.json.decode(text, type=list[tuple[int, str]])
        lost_attempts += len(attempts) if lost else 0
        if lost == reports.TimeUse.FAILED:
            failures[worker] = len(attempts)
        for milliseconds, completion in attempts:
            if lost:
                use = reports.TimeUse(lost)
            elif (times := schema.COMPLETION.read(completion).times) is None:
                use = reports.TimeUse.UNKNOWN
            else:
                use = reports.TimeUse.REST if times.rendering else reports.TimeUse.OTHER_TASKS
                measured.append(times)
            uses[use] += milliseconds / 1000
    phases = {phase: sum(map(attrgetter(phase), measured)) for phase in PHASES}
    starts = sum(1 for one in measured if one.starting)
    split = {use: seconds / time.at_once for use, seconds in split_phases(uses, phases).items()}
    return structs.replace(
        time, uses=split, starts=starts, failures=failures,
        rendered=sum(1 for one in measured if one.rendering), lost=lost_attempts,
    )  # fmt: skip


def _dependency(row: tuple[int, str, int, int, int], job: Job) -> Dependency:
    no, name, state, leased, failed_at = row
    status = task_status(
        state=TaskState(state), leased=bool(leased), failed_workers=failed_at, job=job.status
    )
    return Dependency(no=no, name=name, status=status)


class FailureReads(Reads):
    """What the manager needs to judge a failure: who else failed, and who completes such tasks."""

    @query
    def needing_attention(self, db: sqlite3.Connection) -> dict[JobId, int]:
        """Return the failed jobs that nobody has dismissed, with the time of their end."""
        rows = (JobRow.load(db, job) for (job,) in db.execute(HISTORY["needing_attention"]))
        return {row.id: row.ended_ms(db) or row.updated_ms for row in rows if row is not None}

    @query
    def tries(self, db: sqlite3.Connection, task: Task) -> tuple[FailedTry, ...]:
        """Return the failed tries of a task since it was last queued, oldest first."""
        return _tries(db.execute(HISTORY["tries"], (*task.key, task.epoch)))

    @query
    def tries_if_none_succeeded(
        self, db: sqlite3.Connection, job: Job, task_type: str
    ) -> tuple[FailedTry, ...] | None:
        """Return the failed tries of a job's tasks of a type, or None if one has succeeded."""
        if job.tally.done and db.execute(HISTORY["any_done"], (job.id, task_type, None)).fetchone():
            return None
        return _tries(db.execute(HISTORY["tries_of_type"], (job.id, task_type, _MAX_FAILURES)))

    @query
    def done_by_others(
        self, db: sqlite3.Connection, job: JobId, worker: WorkerId, task_type: str
    ) -> int:
        """Return how many tasks of a type `worker` has failed that other workers then completed.

        Returns 0 if the worker has itself completed a task of this type in this job.
        """
        (count,) = db.execute(HISTORY["done_by_others"], (job, worker, task_type)).fetchone()
        own = count and db.execute(HISTORY["any_done"], (job, task_type, worker)).fetchone()
        return 0 if own else int(count)

    @query
    def in_a_row(
        self, db: sqlite3.Connection, worker: WorkerId, since_ms: int
    ) -> tuple[FailureInARow, ...]:
        """Return a worker's failures after both its last success and `since_ms`, latest first."""
        success = db.execute(HISTORY["last_success_ms"], (worker, since_ms)).fetchone()
        after_ms = since_ms if success is None else success[0]
        rows = db.execute(HISTORY["in_a_row"], (worker, after_ms, _MAX_FAILURES))
        return tuple(
            FailureInARow(
                task=TaskKey(JobId(job), no), ended_ms=ended, error=_cause(*why),
                done_by_others=bool(done), is_shared=bool(shared),
            )
            for job, no, ended, *why, done, shared in rows
        )  # fmt: skip


def _tries(rows: Iterable[tuple[int, bytes, str, str]]) -> tuple[FailedTry, ...]:
    return tuple(
        FailedTry(task=no, worker=WorkerId(worker), error=_cause(cause, message))
        for no, worker, cause, message in rows
    )


class TimelineData(NamedTuple):
    spans: list[reports.WorkPeriod]
    efforts: list[reports.WorkTotal]
    speeds: dict[WorkerId, float]


class Timeline(Reads):
    @query
    def since(
        self,
        db: sqlite3.Connection,
        since_ms: int,
        now_ms: int,
        absent_since_ms: Mapping[WorkerId, int] | None = None,
    ) -> TimelineData:
        part_ms = max(1, (now_ms - since_ms) // timeline.TIMELINE_SLOTS)
        values = since_ms, now_ms, part_ms, _by_worker(absent_since_ms)
        rows = db.execute(HISTORY["timeline"], (*values, causes.MOVED_ON_REQUEST))
        groups = [timeline.AttemptGroup(WorkerId(w), JobId(j), *rest) for w, j, *rest in rows]
        return TimelineData(
            *timeline.build_timeline(groups, part_ms), timeline.relative_speeds(groups)
        )

    @query
    def recent_speeds(self, db: sqlite3.Connection) -> dict[WorkerId, float]:
        """Return how fast workers rendered the last jobs; see `relative_speeds`."""
        groups = [
            timeline.AttemptGroup(worker, job, 0, 0, False, 0, done, 0, done, usual_ms)
            for (job,) in db.execute(HISTORY["recent_jobs"], (RECENT_JOBS,)).fetchall()
            for worker, done, usual_ms in db.execute(HISTORY["frame_times"], (job, RECENT_ATTEMPTS))
        ]
        return timeline.relative_speeds(groups)

    @query
    def job_names(
        self, db: sqlite3.Connection, jobs: Iterable[JobId]
    ) -> list[tuple[JobId, str, str, str]]:
        """Return the name, submitter and project of each job."""
        rows = ((job, db.execute(HISTORY["names"], (job,)).fetchone()) for job in jobs)
        return [(job, row[0], row[1], row[2]) for job, row in rows if row is not None]


class QueueReads(Reads):
    """Reads what orders the queue: past machine time, and the dependencies between jobs."""

    @query
    def ledger(self, db: sqlite3.Connection, agreed: Mapping[str, int], now_ms: int) -> Ledger:
        """Return how much machine time each person or project has used in the last days.

        The times are weighted as fair sharing needs them, and recomputed from the attempts.
        """
        since_ms = now_ms - HISTORY_S * 1000
        past = []
        for job, person, project, priority in db.execute(HISTORY["jobs_at_work"], (since_ms,)):
            account = account_of(person, project, agreed)
            rows = db.execute(HISTORY["past_work"], (since_ms, now_ms, SLOT_S * 1000, job))
            past += [
                PastWork(worker, account, priority, began / 1000, ended / 1000, took / 1000)
                for worker, began, ended, took in rows
            ]
        return recount(past, agreed, now_ms / 1000)

    @query
    def ended_unfinished(self, db: sqlite3.Connection) -> dict[JobId, Unfinished]:
        """Return the failed and the canceled jobs."""
        return {
            JobId(job): Unfinished.of(name, JobStatus(status), is_deleted=is_deleted)
            for job, name, status, is_deleted in db.execute(HISTORY["ended_unfinished"])
        }

    @query
    def frame_gate(self, db: sqlite3.Connection, job: JobId, awaited: JobId) -> FrameGate:
        rows = db.execute(HISTORY["task_frames"], (job,))
        own = {no: listed_frames(frames) for no, _, frames in rows}
        other, done = {}, []
        for no, is_done, frames in db.execute(HISTORY["task_frames"], (awaited,)):
            other[no] = listed_frames(frames)
            done += [no] * is_done
        return FrameGate(own, other, done)
