"""What happened to tasks, and what they wait for: attempts, failures, durations, dependencies.

Each query is cheap even for a job of a hundred thousand tasks.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import Final

import msgspec
from msgspec import structs

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import Failure, JobGroup, MachineTime, TimeUse
from flamenco_p2p.farm.jobs import Attempt, Job, Task
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.jobs.estimates import TaskDuration
from flamenco_p2p.rules.jobs.machine_time import PHASES, split_phases
from flamenco_p2p.rules.jobs.task_groups import task_groups
from flamenco_p2p.rules.jobs.task_status import task_status
from flamenco_p2p.rules.jobs.waiting_reasons import Dependency, TaskFacts
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.reader import Reads, query
from flamenco_p2p.wire.jobs.completion_message import stored_completion

HISTORY = queries("history")

SAMPLED_SECTIONS: Final = 16
TASKS_PER_SECTION: Final = 25
TASKS_OF_TYPE_PER_SECTION: Final = 10
MAX_NAMED_DEPENDENCIES: Final = 5


class TaskHistory(Reads):
    """The history of jobs and their tasks."""

    @query
    def attempts(self, db: sqlite3.Connection, task: TaskKey) -> list[Attempt]:
        """Return all attempts at a task, oldest first."""
        return [
            Attempt(
                id=AttemptId(id_), epoch=epoch, worker=WorkerId(worker), started_ms=started,
                ended_ms=ended, outcome=outcome, message=message,
                completion=stored_completion(completion, message),
            )
            for id_, epoch, worker, started, ended, outcome, message, completion in db.execute(
                HISTORY["attempts"], task
            )
        ]  # fmt: skip

    @query
    def completion_remarks(self, db: sqlite3.Connection, job: JobId) -> list[str]:
        """Return what finished tasks say is missing in their results."""
        rows = db.execute(HISTORY["remarks"], (job,))
        return [remarks for row in rows if (remarks := stored_completion(*row).remarks)]

    @query
    def failures(self, db: sqlite3.Connection, job: JobId) -> list[Failure]:
        """Return all attempts of a job that failed or timed out."""
        return [
            Failure(
                task=TaskKey(job, no), attempt=AttemptId(attempt), worker=WorkerId(worker),
                ended_ms=ended, message=message,
            )
            for no, attempt, worker, ended, message in db.execute(
                HISTORY["failed_attempts"], (job,)
            )
        ]  # fmt: skip

    @query
    def failed_in_a_row(self, db: sqlite3.Connection, job: JobId) -> int:
        """Return how many attempts at a job's tasks have failed since one was completed."""
        return int(db.execute(HISTORY["failed_in_a_row"], (job,)).fetchone()[0])

    @query
    def task_types(self, db: sqlite3.Connection, tasks: Sequence[TaskKey]) -> dict[TaskKey, str]:
        """Return the types of tasks, except of those that no longer exist."""
        found = ((task, db.execute(HISTORY["type"], task).fetchone()) for task in tasks)
        return {task: row[0] for task, row in found if row is not None}

    @query
    def task_durations(
        self, db: sqlite3.Connection, job: Job, task_type: str | None = None
    ) -> list[TaskDuration]:
        """Return how long some finished tasks took, from all sections of a job.

        `task_type`: only tasks of this type.
        """
        section = -(-job.tally.total // SAMPLED_SECTIONS) or 1
        most = TASKS_PER_SECTION if task_type is None else TASKS_OF_TYPE_PER_SECTION
        return [
            TaskDuration(milliseconds / 1000, steps)
            for first in range(1, job.tally.total + 1, section)
            for milliseconds, steps in db.execute(
                HISTORY["took"], (job.id, first, first + section, most, task_type)
            )
        ]

    @query
    def machine_time(
        self, db: sqlite3.Connection, job: Job, now_ms: int
    ) -> tuple[MachineTime, MachineTime | None]:
        """Return the machine time of a job, and of the previous job from the same file."""
        before = db.execute(HISTORY["job_before"], (job.id,)).fetchone()
        this = _with_uses(_machine_time(db, job.id, job.spec.name, now_ms), db, job)
        if before is None:
            return this, None
        id_, name, _ = before
        return this, _machine_time(db, id_, name, now_ms)

    @query
    def previous_job_duration(
        self, db: sqlite3.Connection, job: Job, now_ms: int
    ) -> list[TaskDuration]:
        """Return how long the previous job from the same file took, if there is one."""
        if (before := db.execute(HISTORY["job_before"], (job.id,)).fetchone()) is None:
            return []
        id_, name, steps = before
        return [TaskDuration(sum(_machine_time(db, id_, name, now_ms).workers.values()), steps)]

    @query
    def groups(self, db: sqlite3.Connection, job: JobId) -> list[JobGroup]:
        """Return a job's tasks in groups."""
        tasks = db.execute(HISTORY["all_tasks"], (job,)).fetchall()
        return task_groups(tasks, db.execute(HISTORY["all_dependencies"], (job,)))

    @query
    def ready_types(self, db: sqlite3.Connection, job: JobId) -> tuple[str, ...]:
        """Return the types of a job's ready tasks."""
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
        row = db.execute(HISTORY["unmet"], task.key).fetchone()
        unmet = row[0] if row is not None else 0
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


def _machine_time(db: sqlite3.Connection, job: JobId, name: str, now_ms: int) -> MachineTime:
    took = db.execute(HISTORY["machine_time"], (job, now_ms))
    workers = {WorkerId(worker): milliseconds / 1000 for worker, milliseconds in took}
    return MachineTime(job=job, name=name, workers=workers)


def _with_uses(time: MachineTime, db: sqlite3.Connection, job: Job) -> MachineTime:
    """Return a job's machine time with how it was used."""
    uses: defaultdict[TimeUse, float] = defaultdict(float)
    failures: dict[WorkerId, int] = {}
    measured: list[TaskTimes] = []
    lost_attempts = 0
    for worker, lost, text in db.execute(HISTORY["machine_time_uses"], (job.id, job.epoch)):
        attempts = msgspec.json.decode(text, type=list[tuple[int, str, str]])
        lost_attempts += len(attempts) if lost else 0
        if lost == TimeUse.FAILED:
            failures[worker] = len(attempts)
        for milliseconds, completion, message in attempts:
            if lost:
                use = TimeUse(lost)
            elif (times := stored_completion(completion, message).times) is None:
                use = TimeUse.UNKNOWN
            else:
                use = TimeUse.REST if times.rendering else TimeUse.OTHER_TASKS
                measured.append(times)
            uses[use] += milliseconds / 1000
    phases = {phase: sum(map(attrgetter(phase), measured)) for phase in PHASES}
    starts = sum(1 for one in measured if one.starting)
    return structs.replace(
        time, uses=split_phases(uses, phases), starts=starts, failures=failures,
        rendered=sum(1 for one in measured if one.rendering), lost=lost_attempts,
    )  # fmt: skip


def _dependency(row: tuple[int, str, int, int, int], job: Job) -> Dependency:
    no, name, state, leased, failed_at = row
    status = task_status(
        state=TaskState(state), leased=bool(leased), failed_workers=failed_at, job=job.status
    )
    return Dependency(no=no, name=name, status=status)
