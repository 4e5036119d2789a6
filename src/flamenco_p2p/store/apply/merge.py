"""Merges the rows of another part of a split farm into this part's tables.

Every received row gets the log index of this decision, even if it is unchanged, so that a later
merge passes it on. The times in the rows stay, because merging is not a new change. The cost
depends on the payload and not on the size of its jobs, except when many tasks depend on the same
task.
"""

from collections import defaultdict
from typing import Final

from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import events
from flamenco_p2p.farm.files import JOB_INPUTS, ReplicaState
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.workers import Tag
from flamenco_p2p.rules.cluster.row_merge import Row
from flamenco_p2p.rules.jobs.task_roles import derive_role
from flamenco_p2p.rules.journal import JOB_END_ACTIONS
from flamenco_p2p.store.apply.jobs import drop_job
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.apply.versions import number_versions, retire_number
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.fields import insert_sql, layout, update_sql
from flamenco_p2p.store.payloads import COMPLETED_JOBS, latest_hlc_in, unpack
from flamenco_p2p.store.rows import TASK_DEFINITION, TaskRow
from flamenco_p2p.store.schema import JOB_TABLES, MERGE_IN_PROGRESS, TABLES

FARM, FILES, JOBS, MERGE, TASKS = map(queries, ("farm", "files", "jobs", "merge", "tasks"))

_JOB_SECTIONS: Final = JOB_TABLES | {COMPLETED_JOBS}
_SAME_MERGE_MS: Final = 5 * 60_000
_KEEP_TIMESTAMP: Final = 0  # Passed as a time of change, this leaves a task's own time as it is.


def merge_rows(work: UnitOfWork, decision: d.MergeRows) -> None:
    """Merge one payload of rows from another part of a split farm.

    If an earlier payload is missing, the decision is refused without any change, and the transfer
    starts over.
    """
    if latest_hlc_in(sections := unpack(decision.payload)) > work.hlc:
        # The rows are dated after this decision. Changes that people make next would seem older
        # than these rows, and lose against them in the next merge.
        raise Refused("Rows cannot be merged before they were written.")
    tables: dict[str, list[Row]] = defaultdict(list)
    for section in sections:
        tables[section.table] += section.rows()
    merge = _Merge(work)
    if not merge.follows_earlier_rows(tables):
        raise Conflict("Rows of another branch of the farm came before those they build on.")
    # Record when the merge began, so that the next manager can check the merged jobs if the present
    # manager stops before it has done so.
    (before_ms,) = work.db.execute(FARM["get_meta"], ("merged_ms",)).fetchone() or (0,)
    if work.now_ms - before_ms > _SAME_MERGE_MS:
        work.db.execute(FARM["set_meta"], ("merge_index", work.mod))
    work.db.execute(FARM["set_meta"], ("merged_ms", work.now_ms))
    for table, rows in tables.items():
        merge.merge_table(table, rows)
        # Hooks may already have been called for these events in the other part of the farm.
        if rows and table in ("attempts", "journal"):
            work.db.execute(FARM["set_meta"], ("events_merged_index", work.mod))
            work.db.execute(FARM["set_meta"], ("events_merged_ms", work.now_ms))
    merge.update_derived()


class _Merge:
    """Merges one payload."""

    def __init__(self, work: UnitOfWork) -> None:
        self._work, self._db = work, work.db
        self._jobs: set[JobId] = set()
        self._removed_jobs: set[JobId] = set()
        # These tasks were added to jobs that are already visible, so they are announced if ready.
        self._new_tasks: set[TaskKey] = set()
        # The tasks whose derived columns must be updated, by the table that has changed.
        self._affected: dict[str, set[TaskKey]] = {
            table: set() for table in ("attempts", "failures", "results", "holdings")
        }

    def follows_earlier_rows(self, tables: dict[str, list[Row]]) -> bool:
        """Return whether each job and task to which the rows refer is stored or in this payload."""
        ids = {row["job_id"] for table in _JOB_SECTIONS for row in tables.get(table, ())}
        self._removed_jobs = {
            job for job in ids if self._db.execute(JOBS["is_removed"], (job,)).fetchone()
        }
        ids -= self._removed_jobs
        is_complete = {row["job_id"]: row["complete"] for row in tables.get("jobs", ())}
        totals = {row["job_id"]: row["n_total"] for row in tables.get(COMPLETED_JOBS, ())}
        for job_id in ids:
            job = self._work.find_job(job_id)
            if job is not None and job.complete:
                continue
            if is_complete.get(job_id) or (job is None and job_id not in is_complete):
                return False
            if job_id in totals and (
                job is None or job.slices != MERGE_IN_PROGRESS or job.n_total < totals[job_id]
            ):
                return False
        ends = {
            TaskKey(row["job_id"], row[end])
            for row in tables.get("dependencies", ())
            for end in ("before_no", "task_no")
            if row["job_id"] in ids
        }
        ends -= {*map(_task_of, tables.get("tasks", ()))}
        return all(self._db.execute(MERGE["task_state"], key).fetchone() for key in ends)

    def merge_table(self, table: str, rows: list[Row]) -> None:
        if table in _JOB_SECTIONS:
            rows = [row for row in rows if row["job_id"] not in self._removed_jobs]
            self._jobs.update(row["job_id"] for row in rows)
        if table in self._affected:
            self._affected[table].update(map(_task_of, rows))
        handlers = {
            "workers": self._merge_workers, "removed_jobs": self._merge_removed_jobs,
            "jobs": self._merge_jobs, "tasks": self._merge_tasks,
            "dependencies": self._merge_dependencies, COMPLETED_JOBS: self._complete_jobs,
        }  # fmt: skip
        if table in handlers:
            handlers[table](rows)
            return
        changed = self._merge_rows(table, rows)
        if changed and table == "attempts":
            self._work.emit(events.AttemptsMerged())
        # A merged journal entry can change the time at which a job has ended.
        if table == "journal":
            for row in changed:
                if row["deed"] in JOB_END_ACTIONS.values():
                    self._work.announce_job(row["about"])
        for event in filter(None, (_event_of(table, row) for row in changed)):
            self._work.emit(event)

    def _merge_rows(self, table: str, rows: list[Row], **if_new: int) -> list[Row]:
        """Merge received rows into a table; return the rows that are new or have changed."""
        shape, mod = layout(TABLES[table]), self._work.mod
        values = [column for column in shape.sent if column not in shape.key]
        insert = insert_sql(shape, ("mod", *shape.sent, *if_new))
        update, touch = update_sql(shape, ("mod", *values)), update_sql(shape, ["mod"])
        changed = []
        for row in rows:
            key = [row[column] for column in shape.key]
            if (stored := self._db.execute(shape.select_sent, key).fetchone()) is None:
                self._db.execute(insert, (mod, *row.values(), *if_new.values()))
                changed.append(row)
                continue
            current = dict(zip(shape.sent, stored, strict=True))
            if (merged := shape.merge(current, row)) == current:
                self._db.execute(touch, (mod, *key))
            else:
                self._db.execute(update, (mod, *[merged[column] for column in values], *key))
                changed.append(merged)
        return changed

    def _merge_workers(self, rows: list[Row]) -> None:
        for row in rows:
            before = self._work.find_worker(row["worker_id"])
            self._merge_rows("workers", [row])
            self._work.evict_worker(row["worker_id"])
            after = self._work.find_worker(row["worker_id"])
            if after is not None and (before is None or before.record() != after.record()):
                previous = before.status if before and before.status is not after.status else None
                self._work.emit(events.WorkerChanged(worker=after.record(), previous=previous))

    def _merge_removed_jobs(self, rows: list[Row]) -> None:
        self._merge_rows("removed_jobs", rows)
        for row in rows:
            retire_number(self._work, row["job_id"])
            drop_job(self._work, row["job_id"])
            self._removed_jobs.add(row["job_id"])

    def _merge_jobs(self, rows: list[Row]) -> None:
        for row in rows:
            job = self._work.find_job(row["job_id"])
            if job is not None and not job.complete and job.slices != MERGE_IN_PROGRESS:
                # The same job was also being submitted here. That copy is not visible yet, so it
                # can go.
                drop_job(self._work, job.id)
            self._work.evict_job(row["job_id"])
        self._merge_rows("jobs", rows, slices=MERGE_IN_PROGRESS)

    def _complete_jobs(self, rows: list[Row]) -> None:
        for row in rows:
            if not (job := self._work.job(row["job_id"])).complete:
                job.complete, job.arrived, job.slices = True, self._work.mod, 0
                job.save(self._db)  # `_update_leases` reads this row with SQL.
                number_versions(self._work, job)

    def _merge_tasks(self, rows: list[Row]) -> None:
        shape = layout(TaskRow)
        insert, touch = insert_sql(shape, ("mod", "ready", *shape.sent)), update_sql(shape, ["mod"])
        for row in rows:
            job, key = self._work.job(row["job_id"]), _task_of(row)
            if not row["role"]:  # A migration leaves this to the merge, as it sees only the row.
                commands = self._db.execute(TASKS["commands"], key).fetchone() or ()
                row["role"], row["frames"] = derive_role(job.type, row["name"], *commands)
            if (stored := self._db.execute(shape.select_sent, key).fetchone()) is not None:
                current = dict(zip(shape.sent, stored, strict=True))
                if (merged := shape.merge(current, row)) == current:
                    self._db.execute(touch, (self._work.mod, *key))
                else:
                    self._change_task(self._work.task(key), current, merged)
                continue
            is_ready = row["state"] == TaskState.WAITING
            self._db.execute(insert, (self._work.mod, is_ready, *row.values()))
            job.n_total += 1
            job.steps_total += row["steps"]
            tally_key = "ready" if is_ready else TaskState(row["state"]).name.lower()
            # The 0 leaves out the task's frames, which are counted when the job is saved.
            job.count(tally_key, row["steps"], 0, 1)
            if job.complete:
                self._new_tasks.add(key)

    def _change_task(self, task: TaskRow, current: Row, merged: Row) -> None:
        was_done = task.state is TaskState.DONE
        for column, field in layout(TaskRow).sent.items():
            if merged[column] != current[column]:
                setattr(task, field.name, field.kind.read(merged[column]))
                if field.name in TASK_DEFINITION:
                    task.write(self._db, (field.name,))
                    task.job.counted_tasks = 0
        task.job.steps_total += task.steps - current["steps"]
        task.job.steps_done += task.steps - current["steps"] if was_done else 0
        if task.epoch != current["epoch"]:
            self._affected["failures"].add(task.key)
            self._affected["results"].add(task.key)
        self._work.write_task(task)
        if was_done and task.state is not TaskState.DONE:
            self._work.hold_dependents(task, _KEEP_TIMESTAMP)
        elif not was_done and task.state is TaskState.DONE:
            self._work.release_dependents(task, _KEEP_TIMESTAMP)

    def _merge_dependencies(self, rows: list[Row]) -> None:
        """Merge dependencies, and update how many tasks each dependent task waits for.

        The tasks at both ends must have been merged before.
        """
        added: dict[TaskKey, list[bool]] = defaultdict(list)
        for row in self._merge_rows("dependencies", rows):
            before = (row["job_id"], row["before_no"])
            (state,) = self._db.execute(MERGE["task_state"], before).fetchone()
            added[_task_of(row)].append(state != TaskState.DONE)
        for key, are_open in added.items():
            task = self._work.task(key)
            task.before += len(are_open)
            task.unmet += sum(are_open)
            self._work.write_task(task)

    def update_derived(self) -> None:
        affected = self._affected
        self._db.executemany(MERGE["recount_failures"], sorted(affected["failures"]))
        self._update_leases()
        for task in map(self._work.task, sorted(self._new_tasks)):
            if task.tally_key() == "ready":
                self._work.announce_ready(task)
        self._db.executemany(MERGE["last_holder"], sorted(affected["attempts"]))
        with_results = affected["attempts"] | affected["results"] | affected["holdings"]
        self._db.executemany(FILES["derive_away"], sorted(with_results))
        for job in map(self._work.job, sorted(self._jobs)):
            self._work.mark_dirty(job, refresh_tasks=True)
            if job.complete:
                self._work.emit(events.JobMerged(job=job.id))

    def _update_leases(self) -> None:
        """Derive from the open attempts which worker runs which task.

        A worker is assumed to run its newest open attempt. If several workers run the same task,
        the smallest attempt id gets the lease. The other attempts stay open, since ending them here
        would make the result depend on the order of merges. The manager ends them, at the latest
        when their task is next assigned.
        """
        holders = self._lease_holders()
        held = {TaskKey(job, no): attempt for job, no, attempt in self._db.execute(MERGE["held"])}
        for key in sorted(held):
            if key not in holders or holders[key][0] != held[key]:
                self._end_lease(key)
        for key, (attempt, worker, started_ms) in sorted(holders.items()):
            if held.get(key) != attempt:
                task = self._work.task(key)
                task.attempt, task.worker, task.touched_ms = attempt, worker, started_ms
                self._work.write_task(task)
                self._jobs.add(key.job)
                self._work.emit(task.lease_event(worker, attempt, started_ms))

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
        self._work.emit(events.TaskLeaseChanged(worker=task.worker, task=key))
        task.attempt = None
        self._work.write_task(task)
        self._affected["attempts"].add(key)
        self._jobs.add(key.job)


def _task_of(row: Row) -> TaskKey:
    return TaskKey(row["job_id"], row["task_no"])


def _event_of(table: str, row: Row) -> events.Event | None:
    """Return the event that announces a merged row, or None if its job's event is enough."""
    match table:
        case "farms":
            return events.FarmIdAdded(farm=row["farm_id"], name=row["name"])
        case "nodes":
            key = row["public_key"]
            return events.NodeChanged(node=row["node_id"], name=row["name"], public_key=key)
        case "homes":
            return events.TrustedNetworkAdded(fingerprint=row["fingerprint"])
        case "settings":
            return events.SettingsChanged(values={row["key"]: row["value"]})
        case "worker_tags":
            tag = Tag(id=row["tag_id"], name=row["name"], description=row["description"])
            return events.TagChanged(tag=tag, removed=row["deleted_ms"] is not None)
        case "holdings" if row["task_no"] == JOB_INPUTS:
            how = ReplicaState(row["how"])
            return events.FileLocationChanged(job=row["job_id"], node=row["node_id"], how=how)
        case _:
            return None
