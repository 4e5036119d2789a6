"""Lists of jobs and tasks: filtered, sorted, in pages, and counted.

A search finds a text anywhere, in upper or lower case.
"""

import re
import sqlite3
from collections import defaultdict
from collections.abc import Collection, Sequence
from enum import StrEnum
from functools import cache, lru_cache

import msgspec
from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, JobId, TagId, WorkerId, id_time_ms
from flamenco_p2p.farm.jobs import Job, ShotVersion
from flamenco_p2p.farm.statuses import JobStatus, TaskState, TaskStatus
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.rules.frames.frame_state import FrameState, shared_frames, shown_task
from flamenco_p2p.rules.jobs.rerendering import ExistingTask, number_ranges
from flamenco_p2p.rules.jobs.status import (
    ENDED_STATUSES,
    count_by_status,
    task_states_for,
    task_status,
)
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.farm import Reads, query
from flamenco_p2p.store.reads.frames import frame_state, frame_states
from flamenco_p2p.store.rows import JobRow
from flamenco_p2p.wire.migration import MovedCommand, MovedTask
from flamenco_p2p.wire.tasks import TaskCell, short_worker_id

LISTS, TASKS = queries("lists"), queries("tasks")


class JobOrder(StrEnum):
    """The order of a job list. `PRIORITY` is the order in which jobs are rendered."""

    OLDEST = "oldest"
    NEWEST = "newest"
    PRIORITY = "priority"


class JobQuery(Struct, frozen=True, kw_only=True):
    """A filter for jobs. A field that is None or empty selects all jobs.

    `search` is looked for in the name, submitter, comment, note and metadata. With `deleted`, the
    deleted jobs are listed instead of all others. `after` is the last job of the previous page.
    """

    statuses: tuple[JobStatus, ...] = ()
    type: str | None = None
    tag: TagId | None = None
    set_id: str = ""
    search: str = ""
    deleted: bool = False
    order: JobOrder = JobOrder.OLDEST
    after: JobId | None = None
    limit: int | None = None


class TaskQuery(Struct, frozen=True, kw_only=True):
    """A filter for the tasks of a job. A field that is None or empty selects all tasks.

    `worker` selects the tasks that this worker has, or had last. `after` is the number of the last
    task of the previous page. `newest` limits the list to so many of the most recently changed
    tasks, and sorts it by the time of change.
    """

    statuses: tuple[TaskStatus, ...] = ()
    type: str | None = None
    worker: WorkerId | None = None
    search: str = ""
    after: int = 0
    limit: int | None = None
    newest: int | None = None


class ListedTask(Struct, frozen=True, gc=False):
    no: int
    name: str
    type: str
    priority: int
    steps: int
    worker: WorkerId | None
    updated_ms: int
    status: TaskStatus
    role: str
    frames: str


def _sets(db: sqlite3.Connection, statement: str, parameter: str | int) -> dict[str, list[Job]]:
    sets = defaultdict[str, list[Job]](list)
    for row in JobRow.load_all(db, LISTS[statement], parameter):
        if row.in_set:
            sets[row.in_set.id].append(row.record(db))
    return dict(sets)


class Lists(Reads):
    @query
    def job_ids(
        self, db: sqlite3.Connection, query: JobQuery, titled: Collection[JobId] = ()
    ) -> tuple[list[JobId], int]:
        """Return the ids of one page of matching jobs, and the total number of matches.

        `titled` has the jobs whose title with its version matches the search, since titles are not
        stored. Raises `Refused` if the job before the page no longer exists.
        """
        statuses = msgspec.json.encode(query.statuses).decode() if query.statuses else None
        parameters = {
            "deleted": query.deleted, "statuses": statuses, "type": query.type, "tag": query.tag,
        }  # fmt: skip
        rows = db.execute(LISTS["jobs"], parameters).fetchall()
        if query.set_id:
            members = {*db.execute(LISTS["jobs_of_set"], (query.set_id,))}
            rows = [row for row in rows if row[:1] in members]
        if query.search:
            text = query.search.casefold()
            rows = [row for row in rows if row[0] in titled or _matches_text(text, *row[3:])]
        newest_first = query.order is JobOrder.NEWEST
        keys = sorted((_key(query.order, *row[:3]) for row in rows), reverse=newest_first)
        total = len(keys)
        if query.after is not None:
            last = _key_of(db, query.order, query.after)
            keys = [key for key in keys if (key < last if newest_first else key > last)]
        return [key[-1] for key in keys[: query.limit]], total

    @query
    def jobs(self, db: sqlite3.Connection, ids: Sequence[JobId]) -> list[Job]:
        """Return the jobs with these ids in the same order, leaving out those that are gone."""
        rows = (JobRow.load_complete(db, job) for job in ids)
        return [row.record(db) for row in rows if row is not None]

    @query
    def sets_changed_since(self, db: sqlite3.Connection, since_ms: int) -> list[list[Job]]:
        """Return the jobs of each set that has changed since `since_ms` and has several jobs.

        The jobs of a set are sorted oldest first, and include deleted ones.
        """
        sets = _sets(db, "jobs_of_changed_sets", since_ms).values()
        return [jobs for jobs in sets if (member := jobs[0].spec.in_set) and member.size > 1]

    @query
    def sets(self, db: sqlite3.Connection, ids: Collection[str]) -> dict[str, list[Job]]:
        """Return the jobs of these sets, oldest first, with the deleted ones."""
        return _sets(db, "jobs_of_sets", msgspec.json.encode([*ids]).decode())

    @query
    def shot_versions(self, db: sqlite3.Connection) -> list[ShotVersion]:
        """Return the shot and version of every job, including deleted jobs, oldest first."""
        return [ShotVersion(*row) for row in db.execute(LISTS["shot_versions"])]

    @query
    def job_counts(self, db: sqlite3.Connection) -> dict[JobStatus, int]:
        return {JobStatus(status): count for status, count in db.execute(LISTS["count_jobs"])}

    @query
    def unchanged_since(
        self, db: sqlite3.Connection, last_ms: int, *, with_unended: bool
    ) -> list[JobId]:
        """Return the jobs that have not changed since `last_ms` and are not marked for deletion."""
        rows = db.execute(LISTS["updated_jobs"], (last_ms,)).fetchall()
        return [JobId(id_) for id_, status in rows if with_unended or status in ENDED_STATUSES]

    @query
    def deleted_before(self, db: sqlite3.Connection, hlc: int) -> list[JobId]:
        rows = db.execute(LISTS["deleted_before"], (hlc.to_bytes(8, "big"),)).fetchall()
        return [JobId(id_) for (id_,) in rows]

    @query
    def tasks(
        self, db: sqlite3.Connection, job_id: JobId, query: TaskQuery, limit: int
    ) -> list[ListedTask]:
        if (job := JobRow.load_complete(db, job_id)) is None:
            return []
        statuses = {
            condition: status
            for status in TaskStatus
            for condition in _conditions((status,), job.status)
        }
        parameters = _filter(job, query) | {"after": query.after, "limit": limit}
        rows = db.execute(LISTS["newest_tasks" if query.newest else "tasks"], parameters)
        return [
            ListedTask(no, name, type_, priority, steps, by, updated, statuses[state], role, frames)
            for no, name, type_, priority, steps, by, updated, state, role, frames in rows
        ]

    @query
    def count_tasks(self, db: sqlite3.Connection, job_id: JobId, query: TaskQuery) -> int:
        if (job := JobRow.load_complete(db, job_id)) is None:
            return 0
        if not (query.statuses or query.type or query.worker or query.search):
            return job.n_total
        (count,) = db.execute(LISTS["count_tasks"], _filter(job, query)).fetchone()
        return int(count)

    @query
    def task_counts(self, db: sqlite3.Connection, job: Job) -> dict[TaskStatus, int]:
        (soft_failed,) = db.execute(LISTS["count_soft_failed"], (job.id,)).fetchone()
        return count_by_status(job.tally, soft_failed, job.status)

    @query
    def tasks_by_name(
        self, db: sqlite3.Connection, job: JobId, names: Collection[str]
    ) -> dict[str, list[ExistingTask]]:
        by_name: dict[str, list[ExistingTask]] = {}
        names_json = msgspec.json.encode(list(names)).decode()
        for name, no, state in db.execute(LISTS["by_name"], (job, names_json)).fetchall():
            (commands,) = db.execute(TASKS["commands"], (job, no)).fetchone()
            by_name.setdefault(name, []).append(ExistingTask(no, TaskState(state), commands))
        return by_name

    @query
    def added_tasks(self, db: sqlite3.Connection, job: JobId) -> dict[int, str]:
        """Return the tasks that were added to a job after its submission: names by number."""
        return dict(db.execute(LISTS["added"], (job, FIRST_ADDED_TASK)).fetchall())

    @query
    def added_frames(self, db: sqlite3.Connection, job: JobId) -> set[int]:
        rows = db.execute(LISTS["added_frames"], (job, FIRST_ADDED_TASK))
        return {frame for (text,) in rows for frame in listed_frames(text)}


_Key = tuple[int, int, JobId]


def _key(order: JobOrder, id_: bytes, priority: int, created_ms: int) -> _Key:
    """Return the sort key of a job. Ids may not sort by age, since submitters can choose them."""
    return (-priority if order is JobOrder.PRIORITY else 0, created_ms, JobId(id_))


def _key_of(db: sqlite3.Connection, order: JobOrder, job: JobId) -> _Key:
    if (row := JobRow.load(db, job)) is None:
        if order is not JobOrder.PRIORITY:
            return _key(order, job, 0, id_time_ms(job))
        raise Refused(
            "The job before this page no longer exists.", remedy="Begin with the first page again."
        )
    return _key(order, job, row.priority, row.created_ms)


def _matches_text(text: str, name: str, metadata: bytes, *more: str) -> bool:
    values = msgspec.json.decode(metadata, type=dict[str, str]).values()
    return any(text in value.casefold() for value in (name, *more, *values))


def _conditions(statuses: Collection[TaskStatus], job: JobStatus) -> list[int]:
    """Return the codes by which `sql/lists.sql` selects the tasks that have these statuses."""
    return [
        4 * state + 2 * leased + failed for state, leased, failed in task_states_for(statuses, job)
    ]


def _filter(job: JobRow, query: TaskQuery) -> dict[str, object]:
    conditions = pattern = None
    if query.statuses:
        conditions = msgspec.json.encode(_conditions(query.statuses, job.status)).decode()
    if query.search:
        escaped = re.sub(r"[\\%_]", r"\\\g<0>", query.search)
        pattern = f"%{escaped}%"
    return {
        "job": job.id, "conditions": conditions, "type": query.type, "worker": query.worker,
        "pattern": pattern,
    }  # fmt: skip


class TaskSummaries(Reads):
    @query
    def page(
        self, db: sqlite3.Connection, job: JobId, *, after: int = 0, limit: int, since: int = -1
    ) -> list[TaskCell]:
        """Return a page of a job's tasks, in the order of their numbers.

        With `since`, only the tasks that have changed after that log index are returned.
        """
        row = JobRow.load(db, job)
        return (
            [] if row is None else _with_shown_tasks(db, row, _cells(db, row, after, limit, since))
        )

    @query
    def by_number(self, db: sqlite3.Connection, job: JobId, numbers: list[int]) -> list[TaskCell]:
        if (row := JobRow.load(db, job)) is None:
            return []
        cells = [cell for no in numbers for cell in _cells(db, row, no - 1, 1, -1) if cell.no == no]
        return _with_shown_tasks(db, row, cells)

    @query
    def jobs_since(self, db: sqlite3.Connection, index: int) -> tuple[list[JobId], list[JobId]]:
        """Return the jobs that have changed after a log entry, and those deleted since."""
        changed = [JobId(id_) for (id_,) in db.execute(LISTS["jobs_since"], (index,))]
        gone = [JobId(id_) for (id_,) in db.execute(LISTS["removed_since"], (index,))]
        return changed, gone


def _cells(
    db: sqlite3.Connection, job: JobRow, after: int, limit: int, since: int
) -> list[TaskCell]:
    parameters = {"job": job.id, "after": after, "limit": limit, "since": since}
    rows = db.execute(LISTS["cells"], parameters)
    return [_cell(job, frame_state(row[4:]), *row[:4]) for row in rows]


def _cell(
    job: JobRow, of: FrameState, name: str, type_: str, leased: int, failed_at: int
) -> TaskCell:
    status = task_status(
        state=of.state, leased=bool(leased), failed_workers=failed_at, job=job.status
    )
    done, worker = of.steps if of.state is TaskState.DONE else 0, short_worker_id(of.worker)
    shown, others = (of.frames, "") if of.role.shows_frames else ("", of.frames)
    facts = done, of.steps, worker, of.seconds, shown, of.role, others, of.ended_ms
    return TaskCell(of.task, name, type_, status, *facts)


def _with_shown_tasks(db: sqlite3.Connection, job: JobRow, cells: list[TaskCell]) -> list[TaskCell]:
    """Note in the cells which task is shown for a frame, if several tasks render that frame."""
    if not cells or not (shared := _shared_frames(db, job.id, job.n_total)):
        return cells

    @cache
    def state_of(task: int) -> FrameState:
        [state] = frame_states(db, job.id, task, task, at_least=TaskState.WAITING)
        return state

    @cache
    def shown_for(frame: int) -> tuple[int, int]:
        return frame, shown_task([state_of(task) for task in shared[frame]])

    def completed(cell: TaskCell) -> TaskCell:
        shown = tuple(shown_for(frame) for frame in listed_frames(cell.frames) if frame in shared)
        return msgspec.structs.replace(cell, shown_tasks=shown)

    return [completed(cell) for cell in cells]


@lru_cache(16)
def _shared_frames(db: sqlite3.Connection, job: JobId, _task_count: int) -> dict[int, list[int]]:
    """Return the frames of a job that several tasks render, each with the numbers of these tasks.

    This reads all tasks, so the answer is cached until `_task_count` changes.
    """
    return shared_frames(db.execute(LISTS["frames_of_tasks"], (job,)))


def known_ids(db: sqlite3.Connection, ids: Sequence[bytes]) -> list[bytes]:
    """Return which of these ids belong to a job, worker or tag of the farm, even a deleted one."""
    return [one for one in ids if db.execute(LISTS["is_known"], (one,)).fetchone()]


def whole_tasks(db: sqlite3.Connection, job: Job, after: int, limit: int) -> list[MovedTask]:
    """Return a page of a job's tasks with their commands and dependencies, for an export.

    Running tasks are reported as if no worker had them.
    """
    rows = db.execute(LISTS["whole_tasks"], (job.id, after, limit)).fetchall()
    waits_for: dict[int, list[int]] = defaultdict(list)
    last = rows[-1][0] if rows else after
    for no, before in db.execute(LISTS["dependencies"], (job.id, after, last)):
        waits_for[no].append(before)
    return [
        MovedTask(
            number=no, name=name, type=type_, priority=priority, activity=activity,
            status=task_status(
                state=TaskState(state), leased=False, failed_workers=0, job=job.status
            ),
            commands=msgspec.json.decode(commands, type=list[MovedCommand]),
            waits_for=number_ranges(waits_for[no]),
        )
        for no, name, type_, priority, state, activity, commands in rows
    ]  # fmt: skip
