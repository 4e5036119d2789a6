"""Merges rows of another branch of history into those here.

Every row that was sent gets this entry's log index, changed or not, so that a later merge includes
it. Times stay as they are in the rows, because nobody has changed anything now. The cost depends on
the payload and not on the size of its jobs, except when many tasks depend on the same one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.errors import Conflict, Refused
from flamenco_p2p.farm.events import (
    AttemptsMerged,
    FarmIdAdded,
    FileLocationChanged,
    NodeChanged,
    SettingsChanged,
    TagChanged,
    TaskLeaseChanged,
    TrustedNetworkAdded,
    WorkerChanged,
)
from flamenco_p2p.farm.files import JOB_INPUTS, ReplicaState
from flamenco_p2p.farm.ids import AttemptId, FarmId, JobId, NodeId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.workers import Tag
from flamenco_p2p.rules.cluster.row_merge import JOB_TABLES, LEGACY_TABLE_MERGES, TABLE_MERGES, Row
from flamenco_p2p.store.apply.jobs import MERGE_IN_PROGRESS, drop_job
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.payloads import COMPLETED_JOBS, Section, latest_hlc_in, unpack
from flamenco_p2p.store.rows import JobRow, TaskRow, WorkerRow

FARM = queries("farm")
JOBS = queries("jobs")

COMPLETE_COLUMN: Final = TABLE_MERGES["jobs"].columns.index("complete")


def merge_rows(work: UnitOfWork, decision: d.MergeRows) -> None:
    """Merge the rows of a payload into those here.

    Refused, without any change, if an earlier payload is missing: the transfer starts over.
    """
    sections = unpack(decision.payload)
    if latest_hlc_in(sections) > work.hlc:
        # Later changes here would have an earlier stamp, and be lost in the next merge.
        raise Refused("Rows cannot be merged before they were written.")
    merge = _PayloadMerge(work, sections)
    for table, _, rows in sections:
        merge.merge_table(table, rows)
        if rows and table in ("attempts", "journal"):  # hooks may have got them in that branch
            work.db.execute(FARM["set_meta"], ("events_merged_index", work.mod))
            work.db.execute(FARM["set_meta"], ("events_merged_ms", work.now_ms))
    merge.update_derived()


class _Statements:
    """The SQL that merges rows of one table."""

    def __init__(self, table: str, **new: str) -> None:
        merge = TABLE_MERGES[table]
        key = " AND ".join(f"{column} = ?" for column in merge.key)
        columns = ", ".join((*merge.columns, "mod", *new))
        values = ", ".join(["?"] * (len(merge.columns) + 1) + list(new.values()))
        merged = ", ".join(f"{column} = ?" for column in (*merge.merged_columns, "mod"))
        names = ", ".join(merge.columns)
        self.here = f"SELECT {names} FROM {table} WHERE {key}"  # noqa: S608 -- all names are ours
        self.insert = f"INSERT INTO {table} ({columns}) VALUES ({values})"  # noqa: S608
        self.update = f"UPDATE {table} SET {merged} WHERE {key}"  # noqa: S608


STATEMENTS: Final = {table: _Statements(table) for table in TABLE_MERGES} | {
    "jobs": _Statements("jobs", status="'under-construction'", slices=str(MERGE_IN_PROGRESS))
}


class _PayloadMerge:
    """Merges one payload. Raises `Conflict` if an earlier one is missing."""

    def __init__(self, work: UnitOfWork, sections: list[Section]) -> None:
        self._work = work
        self._tasks = TaskMerge(work)
        self._jobs: set[JobId] = set()
        self._removed_jobs: set[JobId] = set()
        coming = {row[0] for table, _, rows in sections if table == "jobs" for row in rows}
        for table, _, rows in sections:
            if table in JOB_TABLES or table == COMPLETED_JOBS:
                self._check_jobs({row[0] for row in rows}, coming)
        for table, _, rows in sections:
            if table in ("jobs", COMPLETED_JOBS):
                self._check_order(table, rows)
        tasks = {row[:2] for table, _, rows in sections if table == "tasks" for row in rows}
        for table, _, rows in sections:
            if table == "dependencies":
                ends = {
                    (row[0], no)
                    for row in rows
                    if row[0] not in self._removed_jobs
                    for no in row[1:]
                }
                if not self._tasks.all_exist(ends - tasks):
                    raise _missing_rows()

    def _check_jobs(self, jobs: set[JobId], coming: set[JobId]) -> None:
        for job in jobs:
            if self._work.db.execute(JOBS["is_removed"], (job,)).fetchone() is not None:
                self._removed_jobs.add(job)
            elif job not in coming and self._work.find_job(job) is None:
                raise _missing_rows()

    def _check_order(self, table: str, rows: list[Row]) -> None:
        for row in rows:
            if row[0] in self._removed_jobs:
                continue
            job = self._work.find_job(row[0])
            is_complete = job is not None and job.complete
            if table == "jobs":
                in_order = is_complete or not row[COMPLETE_COLUMN]
            else:
                in_order = is_complete or (
                    job is not None
                    and job.slices == MERGE_IN_PROGRESS
                    and job.tally["total"] >= row[1]
                )
            if not in_order:
                raise _missing_rows()

    def merge_table(self, table: str, rows: list[Row]) -> None:
        """Merge the rows of one table."""
        if table in JOB_TABLES or table == COMPLETED_JOBS:
            rows = [row for row in rows if row[0] not in self._removed_jobs]
            self._jobs.update(JobId(row[0]) for row in rows)
        handlers: dict[str, Callable[[list[Row]], None]] = {
            "workers": self._merge_workers, "removed_jobs": self._merge_removed_jobs,
            "jobs": self._merge_jobs, "tasks": self._tasks.merge_tasks,
            "dependencies": self._tasks.merge_dependencies, COMPLETED_JOBS: self._complete_jobs,
        }  # fmt: skip
        if (handler := handlers.get(table)) is not None:
            handler(rows)
            return
        for row in self._merge_rows(table, rows):
            self._emit_event(table, row)

    def _emit_event(self, table: str, row: Row) -> None:
        match table:
            case "farms":
                self._work.emit(FarmIdAdded(farm=FarmId(row[0]), name=row[2]))
            case "nodes":
                self._work.emit(NodeChanged(node=NodeId(row[0]), name=row[2], public_key=row[3]))
            case "homes":
                self._work.emit(TrustedNetworkAdded(fingerprint=row[0]))
            case "settings":
                self._work.emit(SettingsChanged(values={row[0]: row[2]}))
            case "worker_tags":
                tag = Tag(id=TagId(row[0]), name=row[2], description=row[3])
                self._work.emit(TagChanged(tag=tag, removed=row[4] is not None))
            case "holdings" if row[1] == JOB_INPUTS:
                how = ReplicaState(row[5])
                self._work.emit(
                    FileLocationChanged(job=JobId(row[0]), node=NodeId(row[2]), how=how)
                )
            case _:
                pass  # the event of its job covers it

    def _merge_rows(self, table: str, rows: list[Row]) -> list[Row]:
        """Merge rows into those here; return those that are new or have changed."""
        changed = []
        sql, db, mod = STATEMENTS[table], self._work.db, self._work.mod
        merge = (TABLE_MERGES if self._work.last_write_wins else LEGACY_TABLE_MERGES)[table]
        width = len(merge.key)
        for row in rows:
            current = db.execute(sql.here, row[:width]).fetchone()
            if current is None:
                merged = row
                db.execute(sql.insert, (*row, mod))
            else:
                merged = merge.merge_rows(current, row)
                db.execute(sql.update, (*merged[width:], mod, *row[:width]))
            if merged != current:
                changed.append(merged)
        if table == "attempts":
            if changed:
                self._work.emit(AttemptsMerged())
            self._tasks.attempts_changed.update(TaskKey(row[0], row[1]) for row in rows)
        elif table == "failures":
            self._tasks.failures_changed.update(TaskKey(row[0], row[1]) for row in rows)
        elif table in ("results", "holdings"):
            self._tasks.results_changed.update(TaskKey(row[0], row[1]) for row in rows)
        return changed

    def _merge_workers(self, rows: list[Row]) -> None:
        db = self._work.db
        for row in rows:
            worker_id = WorkerId(row[0])
            before = WorkerRow.load(db, worker_id)
            self._merge_rows("workers", [row])
            self._work.evict_worker(worker_id)
            after = WorkerRow.load(db, worker_id)
            if after is None:
                continue
            last_write_wins = self._work.last_write_wins
            record = after.record(last_write_wins=last_write_wins)
            if before is not None and before.record(last_write_wins=last_write_wins) == record:
                continue
            previous = before.status if before is not None else after.status
            self._work.emit(
                WorkerChanged(
                    worker=record, previous=None if previous is after.status else previous
                )
            )

    def _merge_removed_jobs(self, rows: list[Row]) -> None:
        self._merge_rows("removed_jobs", rows)
        for row in rows:
            drop_job(self._work, JobId(row[0]))
            self._removed_jobs.add(JobId(row[0]))

    def _merge_jobs(self, rows: list[Row]) -> None:
        for row in rows:
            job_id = JobId(row[0])
            job = self._work.find_job(job_id)
            if job is not None and not job.complete and job.slices != MERGE_IN_PROGRESS:
                drop_job(self._work, job_id)  # begun here, too, and not visible yet
            self._merge_rows("jobs", [row])
            self._work.evict_job(job_id)

    def _complete_jobs(self, rows: list[Row]) -> None:
        for job_id, _ in rows:
            if not self._work.job(job_id).complete:
                self._work.db.execute(JOBS["set_whole"], (self._work.mod, job_id))
                self._work.evict_job(job_id)
                self._work.job(job_id).last_announced = None  # it was not visible before

    def update_derived(self) -> None:
        """Update everything that follows from the merged rows, and emit events."""
        self._tasks.update_derived()
        for job_id in sorted(self._jobs | self._tasks.jobs):
            self._work.mark_dirty(self._work.job(job_id), refresh_tasks=True)


def _missing_rows() -> Conflict:
    return Conflict("Rows of another branch of the farm came before those they build on.")


# --- Merges tasks and dependencies of another branch of history, and derives leases and tallies.
# Leases follow from the open attempts: each worker is at its youngest one, and of several workers
# at the same task, the smallest attempt id gets it. The other attempts stay open, since ending them
# here would depend on the order of merges; they end when their task or worker is next assigned
# (apply/tasks).

FILES = queries("files")
MERGE = queries("merge")

KEEP_TIMESTAMP = 0  # a time that does not change the task's own


class TaskMerge:
    """Merges the tasks of one payload, and updates those that it affects."""

    def __init__(self, work: UnitOfWork) -> None:
        self._work = work
        self._db = work.db
        self.failures_changed: set[TaskKey] = set()
        self.attempts_changed: set[TaskKey] = set()
        self.jobs: set[JobId] = set()  # of tasks whose lease began or ended
        self.new_tasks: set[TaskKey] = set()  # of jobs that were here already
        self.results_changed: set[TaskKey] = set()  # whose results or their locations have changed

    # --- rows

    def merge_tasks(self, rows: list[Row]) -> None:
        """Merge tasks into those here."""
        for row in rows:
            job = self._work.job(JobId(row[0]))
            task = TaskRow.load(self._db, job, row[1])
            if task is None:
                self._insert(job, row)
            else:
                self._merge_row(task, row)

    def _insert(self, job: JobRow, row: Row) -> None:
        steps, state = row[5], TaskState(row[7])
        is_ready = state is TaskState.WAITING
        self._db.execute(MERGE["insert_task"], (*row, self._work.mod, is_ready))
        job.tally["total"] += 1
        job.tally["ready" if is_ready else state.name.lower()] += 1
        job.steps_total += steps
        job.steps_done += steps if state is TaskState.DONE else 0
        if job.complete:
            self.new_tasks.add(TaskKey(job.id, row[1]))

    def _merge_row(self, task: TaskRow, row: Row) -> None:
        current = (
            *task.key, task.name, task.type, task.priority, task.steps, task.since, task.state,
            task.epoch, task.done, task.lost, task.stopped, task.stopped_as, task.updated_ms,
            task.activity,
        )  # fmt: skip
        merged = TABLE_MERGES["tasks"].merge_rows(current, row)
        if merged == current:
            self._db.execute(MERGE["stamp_task"], (self._work.mod, *task.key))
            return
        if merged[2:6] != current[2:6]:
            self._redefine(task, merged[2:6])
        was_done, epoch = task.state is TaskState.DONE, task.epoch
        task.since, state, task.epoch, task.done, task.lost, task.stopped, *changed = merged[6:]
        stopped_as, task.updated_ms, task.activity = changed
        task.state, task.stopped_as = TaskState(state), TaskState(stopped_as)
        if task.epoch != epoch:
            self.failures_changed.add(task.key)
            self.results_changed.add(task.key)
        self._work.write_task(task)
        if was_done and task.state is not TaskState.DONE:
            self._work.hold_dependents(task, KEEP_TIMESTAMP)
        elif not was_done and task.state is TaskState.DONE:
            self._work.release_dependents(task, KEEP_TIMESTAMP)

    def _redefine(self, task: TaskRow, definition: Row) -> None:
        more = -task.steps
        task.name, task.type, task.priority, task.steps = definition
        more += task.steps
        task.job.steps_total += more
        task.job.steps_done += more if task.state is TaskState.DONE else 0
        self._db.execute(MERGE["redefine_task"], (*definition, *task.key))

    def all_exist(self, keys: Iterable[tuple[bytes, int]]) -> bool:
        """Return whether all these tasks exist here."""
        return all(self._db.execute(MERGE["task_state"], key).fetchone() for key in keys)

    def merge_dependencies(self, rows: list[Row]) -> None:
        """Merge dependencies; the tasks at both ends were merged before."""
        new_dependencies: dict[TaskKey, list[bool]] = {}
        for row in rows:
            if self._db.execute(MERGE["insert_dependency"], (*row, self._work.mod)).rowcount == 0:
                self._db.execute(MERGE["stamp_dependency"], (*row, self._work.mod))
                continue
            job_id, before, no = row
            (state,) = self._db.execute(MERGE["task_state"], (job_id, before)).fetchone()
            new_dependencies.setdefault(TaskKey(job_id, no), []).append(state != TaskState.DONE)
        for key, are_open in new_dependencies.items():
            task = self._work.task(key)
            task.before += len(are_open)
            task.unmet += sum(are_open)
            self._work.write_task(task)

    # --- what follows

    def update_derived(self) -> None:
        """Update what follows from the merged rows."""
        self._db.executemany(MERGE["recount_failures"], sorted(self.failures_changed))
        self._update_leases()
        for key in sorted(self.new_tasks):
            task = self._work.task(key)
            if task.tally_key() == "ready":
                self._work.announce_ready(task)
        self._db.executemany(MERGE["last_holder"], sorted(self.attempts_changed))
        self._db.executemany(
            FILES["derive_away"], sorted(self.results_changed | self.attempts_changed)
        )

    def _update_leases(self) -> None:
        holders = self._lease_holders()
        held = {TaskKey(job, no): attempt for job, no, attempt in self._db.execute(MERGE["held"])}
        for key in sorted(held):
            if key not in holders or holders[key][0] != held[key]:
                self._end_lease(key)
        for key in sorted(holders):
            if held.get(key) != holders[key][0]:
                self._begin_lease(key, *holders[key])

    def _lease_holders(self) -> dict[TaskKey, tuple[AttemptId, WorkerId, int]]:
        youngest: dict[WorkerId, tuple[int, AttemptId, TaskKey]] = {}
        for job, no, worker, started_ms, attempt in self._db.execute(MERGE["open_attempts"]):
            mine = (started_ms, attempt, TaskKey(job, no))
            youngest[worker] = max(mine, youngest.get(worker, mine))
        holders: dict[TaskKey, tuple[AttemptId, WorkerId, int]] = {}
        for worker, (started_ms, attempt, key) in youngest.items():
            holder = (attempt, worker, started_ms)
            holders[key] = min(holder, holders.get(key, holder))
        return holders

    def _end_lease(self, key: TaskKey) -> None:
        task = self._work.task(key)
        assert task.worker is not None  # noqa: S101 -- it was found as held
        self._work.emit(TaskLeaseChanged(worker=task.worker, task=key))
        task.attempt = None
        self._work.write_task(task)
        self.attempts_changed.add(key)
        self.jobs.add(key.job)

    def _begin_lease(
        self, key: TaskKey, attempt: AttemptId, worker: WorkerId, started_ms: int
    ) -> None:
        task = self._work.task(key)
        task.attempt, task.worker, task.touched_ms = attempt, worker, started_ms
        self._work.write_task(task)
        self.jobs.add(key.job)
        self._work.emit(
            TaskLeaseChanged(
                worker=worker, task=key, attempt=attempt, name=task.name, steps_total=task.steps
            )
        )
