"""Reads what tasks have made, which nodes have it, and what is not delivered yet."""

import sqlite3
import sys
from collections import defaultdict
from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, groupby, islice
from typing import Final, NamedTuple

import msgspec
from msgspec import UNSET, Struct, structs

from flamenco_p2p.farm.decisions import is_removed, successor_in
from flamenco_p2p.farm.files import (
    JOB_INPUTS,
    Blob,
    Checkout,
    FileLocation,
    OutputFile,
    ReplicaState,
)
from flamenco_p2p.farm.ids import (
    FIRST_ADDED_TASK,
    MAX_TASK_NUMBER,
    AttemptId,
    JobId,
    NodeId,
    TaskKey,
)
from flamenco_p2p.farm.jobs import JobDependency
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.frames.blender_arguments import FrameNames
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.rules.frames.frame_state import FrameState, IfTaken, if_taken, oldest_first
from flamenco_p2p.rules.graphs import reachable
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.queue.waiting import FrameMakers
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.farm_state import load_metadata
from flamenco_p2p.store.reads.farm import FarmReads, Reads, cached_query, query
from flamenco_p2p.store.reads.frames import frame_states
from flamenco_p2p.wire.files.transferred_files import JobOutputs

FARM, FILES, HISTORY, TASKS = map(queries, ("farm", "files", "history", "tasks"))

PAGE: Final = 500
JOBS_KEPT: Final = 4

_checkout = msgspec.json.Decoder(Checkout)
Holders = frozenset[NodeId]
_Successors = Mapping[NodeId, NodeId | None]


class UndeliveredResults(Struct, frozen=True):
    """A finished task whose results have not reached the output folder yet.

    `holders` are the nodes that have the results. `ended` is true if the job has ended, so that
    only people wait for them.
    """

    task: TaskKey
    epoch: int
    checkout: Checkout
    holders: tuple[NodeId, ...]
    ended: bool


class UndeliveredCount(NamedTuple):
    """How many files of a job are not delivered, and to how many frames and tasks they belong."""

    files: int
    frames: int
    tasks: int


class LostResults(Struct, frozen=True):
    """A task that is queued again because its results were lost; `attempt` had made them."""

    task: TaskKey
    attempt: AttemptId
    holders: tuple[NodeId, ...]


class JobWithFiles(Struct, frozen=True):
    """A job whose files the farm copies between machines.

    `ended` is true once the job has ended and all its results are delivered, so that its input
    files are no longer needed. `overwrites` is true if it saves with Blender's *Overwrite* option.
    `has_work` is true while some of its tasks are still to run.
    """

    job: JobId
    checkout: Checkout
    ended: bool
    created_ms: int
    scene: str | None  # This JSON list has the path of the .blend file and the name of the scene.
    output_path: str | None
    name: str
    # This identifies the job's last change by generation and log index. The index alone would not
    # do, since the parts of a split farm use the same indexes.
    version: tuple[bytes, int]
    overwrites: bool
    has_work: bool
    is_withdrawn: bool


class JobResult(Struct, frozen=True):
    task: TaskKey
    file: OutputFile
    state: FrameState


class ResultDetails(Struct, frozen=True):
    """A result file, with the details that a list of results needs.

    `names` says how the task's frames are named, and `holders` which nodes have the file.
    `versions` has the contents that all attempts at the task have saved at this path.
    """

    result: JobResult
    names: FrameNames
    holders: tuple[NodeId, ...]
    versions: frozenset[Blob]


class FileReads(Reads):
    def __init__(self, reads: FarmReads) -> None:
        super().__init__(reads)
        self.farm = reads
        self.of_jobs_before = AwaitedResultReads(reads)

    async def outputs(self, task: TaskKey) -> list[OutputFile]:
        return [one.file for one in await self.results_of(task)]

    @query
    def to_deliver(self, db: sqlite3.Connection, tasks: Sequence[TaskKey]) -> list[JobResult]:
        """Return the result files of some tasks of one job, except those that were replaced.

        A file is replaced if another task has made a newer one at the same path.
        """
        job = tasks[0].job
        own = [one for _, no in tasks for one in _results(db, job, frame_states(db, job, no, no))]
        return _newest(db, own)

    @query
    def newest(self, db: sqlite3.Connection, results: list[JobResult]) -> list[JobResult]:
        return _newest(db, results)

    @query
    def added_paths(self, db: sqlite3.Connection, results: Sequence[JobResult]) -> set[str]:
        return {*_added_paths(db, results)}

    @query
    def output(self, db: sqlite3.Connection, task: TaskKey, path: str) -> OutputFile | None:
        row = db.execute(FILES["result"], (*task, path)).fetchone()
        return None if row is None else OutputFile(path, *row)

    @query
    def dependency_outputs(self, db: sqlite3.Connection, task: TaskKey) -> list[JobResult]:
        """Return the results of all tasks that a task depends on, even indirectly.

        The newest results come last. A frame that was rendered again by another task appears twice.
        """
        found = _dependencies(db, task)
        states = frame_states(db, task.job, min(found), max(found)) if found else ()
        return list(_results(db, task.job, oldest_first(s for s in states if s.task in found)))

    @query
    def holders_of_dependencies(self, db: sqlite3.Connection, task: TaskKey) -> set[Holders]:
        """Return the nodes that have the results of each task on which a task depends."""
        keys = (TaskKey(task.job, no) for no in _dependencies(db, task))
        return {frozenset(nodes) for key in keys if (nodes := _newest_locations(db, *key))}

    @query
    def awaited_tasks(
        self, db: sqlite3.Connection, job: JobId, *, but_by: int | None = None
    ) -> set[TaskKey]:
        """Return the tasks of a job whose results its unfinished tasks will need.

        The needs of the task with the number `but_by` are ignored.
        """
        waiting = [no for (no,) in db.execute(FILES["waiting"], (job,)) if no != but_by]
        return {TaskKey(job, no) for no in _needed_by(db, job, waiting)}

    @query
    def first_paths(self, db: sqlite3.Connection, job: JobId) -> list[str]:
        return [path for (path,) in db.execute(FILES["first_paths"], (job, PAGE))]

    @query
    def contested_paths(self, db: sqlite3.Connection, job: JobId) -> list[str]:
        """Return the paths at which tasks have saved different files."""
        return [path for (path,) in db.execute(FILES["contested_paths"], (job,))]

    @query
    def results_at(self, db: sqlite3.Connection, job: JobId, path: str) -> frozenset[Blob]:
        """Return the contents of all files that any attempt of a job has saved at a path."""
        return frozenset(Blob(*row) for row in db.execute(FILES["results_at"], (job, path)))

    @query
    def has_made_video(self, db: sqlite3.Connection, job: JobId) -> bool:
        """Return whether a job whose output format is a video has ever made that video."""
        return db.execute(FILES["made_video"], (job,)).fetchone() is not None

    @query
    def versions(self, db: sqlite3.Connection, task: TaskKey, path: str) -> frozenset[Blob]:
        """Return the contents of all files that any attempt at a task has saved at a path."""
        return _versions(db, task, path)

    @query
    def other_versions(
        self, db: sqlite3.Connection, results: Iterable[JobResult]
    ) -> list[tuple[OutputFile, Blob]]:
        """Return the results that both parts of a split farm have rendered with different content.

        Each result is paired with the content that the other part has made.
        """
        return [
            (one.file, Blob(*row))
            for one in results
            for row in db.execute(FILES["other_versions"], (*one.task, one.file.path, one.file.sha))
        ]

    @cached_query
    def count_results(self, db: sqlite3.Connection, job: JobId) -> JobOutputs:
        files, size, delivered = db.execute(FILES["count_results"], (job,)).fetchone()
        (safe,) = db.execute(FILES["count_safe"], (job,)).fetchone()
        has_earlier = db.execute(FILES["requeued_result"], (job,)).fetchone() is not None
        return JobOutputs(
            files=files, size_bytes=int(size), safe=safe + int(delivered), delivered=int(delivered),
            has_earlier=has_earlier or UNSET,
        )  # fmt: skip

    @query
    def count_undelivered(self, db: sqlite3.Connection, job: JobId) -> UndeliveredCount:
        paths, frames, tasks = set(), set[int](), set()
        for no, role, own_frames, path in db.execute(FILES["undelivered_files"], (job,)):
            if role in (TaskRole.FRAME, TaskRole.ITEM) and no not in tasks:
                frames.update(listed_frames(own_frames))
            paths.add(path)
            tasks.add(no)
        return UndeliveredCount(len(paths), len(frames), len(tasks))

    @query
    def results_of(self, db: sqlite3.Connection, task: TaskKey) -> list[JobResult]:
        return list(_results(db, task.job, frame_states(db, *task, task.no)))

    async def result_pages(self, job: JobId) -> AsyncIterator[list[JobResult]]:
        """Yield the files that a job has made, by task and path."""
        after = (0, "")
        while page := await self.ask(partial(_page, job=job, after=after, limit=PAGE)):
            yield page
            after = (page[-1].task.no, page[-1].file.path)

    @query
    def result_details(
        self, db: sqlite3.Connection, job: JobId, after: tuple[int, str], limit: int
    ) -> list[ResultDetails]:
        details = []
        for (task, epoch), results in groupby(
            _page(db, job, after, limit), lambda one: (one.task, one.state.epoch)
        ):
            names = FrameNames.of_task(*db.execute(TASKS["commands"], task).fetchone())
            holders = _locations(db, task, epoch)
            details += [
                ResultDetails(one, names, holders, _versions(db, task, one.file.path))
                for one in results
            ]
        return details

    async def job_dependencies(self, job_id: JobId) -> dict[JobId, JobDependency]:
        job = await self.farm.job(job_id)
        return {} if job is None else {one.job: one for one in job.conditions.after}

    @cached_query
    def undelivered(
        self,
        db: sqlite3.Connection,
        after: TaskKey | None = None,
        limit: int = PAGE,
        *,
        submitting_node: NodeId | None = None,
    ) -> list[UndeliveredResults]:
        """Return a page of tasks with undelivered results.

        With `submitting_node`, only the results that this node has to deliver count.
        """
        successors = _successors(db)
        rows = (
            row
            for row in db.execute(FILES["away"], (*(after or (b"", 0)), -1))
            if submitting_node in (None, _present_checkout(row[3], successors).submitting_node)
        )
        return [_undelivered_results(db, row, successors) for row in islice(rows, limit)]

    @query
    def undelivered_of(
        self, db: sqlite3.Connection, tasks: Iterable[TaskKey]
    ) -> list[UndeliveredResults]:
        successors = _successors(db)
        return [
            _undelivered_results(db, row, successors)
            for task in tasks
            for row in db.execute(FILES["away"], (task.job, task.no - 1, 1)).fetchall()
            if row[:2] == task
        ]

    async def undelivered_pages(
        self, *, submitting_node: NodeId | None = None
    ) -> AsyncIterator[list[UndeliveredResults]]:
        after: TaskKey | None = None
        while page := await self.undelivered(after, submitting_node=submitting_node):
            yield page
            if len(page) < PAGE:
                return
            after = page[-1].task

    @cached_query
    def jobs_to_deliver(self, db: sqlite3.Connection) -> dict[JobId, NodeId | None]:
        """Return the jobs with undelivered results, each with the node that delivers them."""
        jobs: dict[JobId, NodeId | None] = {}
        job, successors = JobId(b""), _successors(db)
        while rows := db.execute(FILES["away"], (job, sys.maxsize, 1)).fetchall():
            job = rows[0][0]
            jobs[job] = _present_checkout(rows[0][3], successors).submitting_node
        return jobs

    @query
    def awaiting_delivery(self, db: sqlite3.Connection, jobs: Iterable[JobId]) -> set[JobId]:
        """Return which of these jobs have undelivered results that some node still has."""
        return {job for job in jobs if db.execute(FILES["awaits_delivery"], (job,)).fetchone()[0]}

    @query
    def awaited_results(self, db: sqlite3.Connection, job: JobId, most: int = -1) -> list[str]:
        """Return the paths of a job's undelivered results that a node still has."""
        return [path for (path,) in db.execute(FILES["awaited"], (job, most))]

    async def results_that_need(
        self,
        node: NodeId,
        *,
        members: Collection[NodeId] | None = None,
        has_successor: bool = False,
    ) -> dict[JobId, list[str]]:
        """Return by job the paths of undelivered results that would never arrive without `node`.

        Either no other node has such a result, or it is to be delivered on this node and no
        successor takes over. Only the copies on `members` count, or all copies if that is None.
        """
        found: dict[JobId, list[str]] = {}
        async for page in self.undelivered_pages():
            for results in page:
                holders = [one for one in results.holders if members is None or one in members]
                is_for_node = results.checkout.submitting_node == node and not has_successor
                if holders == [node] or (results.holders and is_for_node):
                    paths = [file.path for file in await self.outputs(results.task)]
                    found.setdefault(results.task.job, []).extend(paths)
        return found

    @cached_query
    def lost_results(self, db: sqlite3.Connection) -> list[LostResults]:
        """Return the tasks that were requeued because their results were lost."""
        by_task: dict[TaskKey, LostResults] = {}
        for job, no, attempt, epoch in db.execute(FILES["lost"], (PAGE,)):
            task = TaskKey(JobId(job), no)
            if task not in by_task:
                by_task[task] = LostResults(task, AttemptId(attempt), _locations(db, task, epoch))
        return list(by_task.values())

    @cached_query
    def locations(
        self, db: sqlite3.Connection, job: JobId, task: int = JOB_INPUTS
    ) -> dict[NodeId, ReplicaState]:
        """Return the nodes that have a job's input files, or a task's newest results."""
        return _newest_locations(db, job, task)

    @query
    def holders_of_inputs(
        self, db: sqlite3.Connection, jobs: Iterable[JobId]
    ) -> dict[JobId, Holders]:
        return {job: frozenset(_newest_locations(db, job, JOB_INPUTS)) for job in jobs}

    @query
    def held_and_rendered_twice(self, db: sqlite3.Connection, node: NodeId) -> list[FileLocation]:
        """Return the tasks that were completed twice, and of which a node holds results.

        The node's files may be those of the attempt that does not count.
        """
        rows = db.execute(FILES["held_and_rendered_twice"], (node,))
        return [FileLocation(job, task, epoch, ReplicaState.HELD) for job, task, epoch in rows]

    @query
    def input_locations(self, db: sqlite3.Connection) -> list[tuple[JobId, NodeId, ReplicaState]]:
        rows = db.execute(FILES["holders_of_inputs"])
        return [(JobId(job), NodeId(node), ReplicaState(how)) for job, node, how in rows]

    @cached_query
    def jobs_with_files(self, db: sqlite3.Connection) -> list[JobWithFiles]:
        jobs, successors, history = [], _successors(db), load_metadata(db).segments
        for job, text, ended, ms, scene, path, name, mod, *flags in db.execute(FILES["travelling"]):
            checkout = _present_checkout(text, successors)
            branch = next((one.generation_id for one in reversed(history) if one.first <= mod), b"")
            jobs.append(
                JobWithFiles(
                    job,
                    checkout,
                    bool(ended),
                    ms,
                    scene,
                    path,
                    name,
                    (branch, mod),
                    *map(bool, flags),
                )
            )
        return jobs

    async def is_unfinished(self, job_id: JobId) -> bool:
        job = await self.farm.job(job_id)
        return job is not None and job.status not in ENDED_STATUSES and not job.is_deleted

    async def if_taken(self, job_id: JobId) -> IfTaken:
        return if_taken(job) if (job := await self.farm.job(job_id)) else IfTaken.WITHHOLD

    @cached_query
    def delivery_node(self, db: sqlite3.Connection, checkout: Checkout) -> NodeId | None:
        """Return the node that delivers a job's results now; None if people fetch them."""
        return _present_node(checkout.submitting_node, _successors(db))


def _undelivered_results(
    db: sqlite3.Connection, row: tuple[bytes, int, int, str, int], successors: _Successors
) -> UndeliveredResults:
    job, no, epoch, text, ended = row
    task, checkout = TaskKey(JobId(job), no), _present_checkout(text, successors)
    return UndeliveredResults(task, epoch, checkout, _locations(db, task, epoch), bool(ended))


def _successors(db: sqlite3.Connection) -> _Successors:
    """Return the nodes that were removed from the farm, each with its successor or None."""
    nodes = db.execute(FARM["nodes"])
    return {NodeId(node): successor_in(key) for node, _, key in nodes if is_removed(key)}


def _present_node(node: NodeId | None, successors: _Successors) -> NodeId | None:
    ahead = dict(successors)
    while node is not None and node in ahead:
        node = ahead.pop(node)
    return node


def _present_checkout(text: str, successors: _Successors) -> Checkout:
    checkout = _checkout.decode(text)
    node = _present_node(checkout.submitting_node, successors)
    return structs.replace(checkout, submitting_node=node)


def _locations(db: sqlite3.Connection, task: TaskKey, epoch: int) -> tuple[NodeId, ...]:
    rows = db.execute(FILES["holders"], task)
    return tuple(NodeId(node) for node, of, how in rows if of == epoch and how)


def _newest_locations(db: sqlite3.Connection, job: JobId, task: int) -> dict[NodeId, ReplicaState]:
    rows = db.execute(FILES["holders"], (job, task)).fetchall()
    newest = max((epoch for _, epoch, _ in rows), default=0)
    return {NodeId(node): ReplicaState(how) for node, epoch, how in rows if how and epoch == newest}


def _results(
    db: sqlite3.Connection, job: JobId, states: Iterable[FrameState],
    after: tuple[int, str] = (0, ""),
) -> Iterator[JobResult]:  # fmt: skip
    for state in states:
        task, seen = TaskKey(job, state.task), after[1] if state.task == after[0] else ""
        for row in db.execute(FILES["results_of_attempt"], (*task, state.attempt, seen)):
            yield JobResult(task, OutputFile(*row), state)


def _added_paths(db: sqlite3.Connection, results: Sequence[JobResult]) -> list[str]:
    """Return the paths of those results that a task added after submission has saved, too."""
    if not results:
        return []
    paths = msgspec.json.encode([one.file.path for one in results]).decode()
    rows = db.execute(FILES["added_paths"], (results[0].task.job, FIRST_ADDED_TASK, paths))
    return [path for (path,) in rows]


def _newest(db: sqlite3.Connection, results: list[JobResult]) -> list[JobResult]:
    """Return a job's results without those that a newer result at the same path replaces.

    This happens when an added task renders the frame of another task again.
    """
    if not (added := _added_paths(db, results)):
        return results
    job = results[0].task.job
    makers = db.execute(FILES["makers"], (job, msgspec.json.encode(added).decode()))
    states = oldest_first(one for (no,) in makers for one in frame_states(db, job, no, no))
    newest = {one.file.path: one.task for one in _results(db, job, states)}
    return [one for one in results if newest.get(one.file.path, one.task) == one.task]


def _page(
    db: sqlite3.Connection, job: JobId, after: tuple[int, str], limit: int
) -> list[JobResult]:
    return list(islice(_results(db, job, frame_states(db, job, after[0]), after), limit))


def _versions(db: sqlite3.Connection, task: TaskKey, path: str) -> frozenset[Blob]:
    return frozenset(Blob(*row) for row in db.execute(FILES["versions"], (*task, path)))


def _dependencies(db: sqlite3.Connection, task: TaskKey) -> set[int]:
    """Return the tasks that a task depends on, even indirectly."""
    if db.execute(FILES["has_dependencies"], task).fetchone() != (1,):
        return set()
    nearest = dict(db.execute(FILES["dependencies_of_task"], task))
    if not any(nearest.values()):
        return set(nearest)
    return _needed_by(db, task.job, [task.no])


def _needed_by(db: sqlite3.Connection, job: JobId, numbers: Iterable[int]) -> set[int]:
    """Return the numbers of all tasks on which the given tasks depend, even indirectly."""
    direct = defaultdict(list)
    for before, no in db.execute(FILES["dependencies"], (job,)):
        direct[no].append(before)
    return set(reachable((before for no in numbers for before in direct[no]), direct.__getitem__))


class AwaitedResults(NamedTuple):
    """The results of another job for which a task waits.

    `files` has the newest files last; a frame that was rendered again appears twice. `is_done` is
    true if all tasks that should make these files are completed. `is_part` is true if only some
    frames of the job are awaited. `holders` has, for each of these tasks, the nodes with its
    results.
    """

    files: list[JobResult]
    is_done: bool
    is_part: bool
    holders: set[Holders]


class AwaitedResultReads:
    """Reads the results of a job on which a task of another job depends.

    It remembers for the last few jobs which task makes which frame, since every dependent task
    needs that.
    """

    def __init__(self, reads: FarmReads) -> None:
        self._reads = reads
        # The keys are a job's id and its number of tasks, because a job may get more tasks.
        self._makers: dict[tuple[JobId, int], FrameMakers] = {}

    async def read(
        self, task: TaskKey, awaited: JobId, *, by_frame: bool, only_newer: bool
    ) -> AwaitedResults:
        """Return the results of the completed tasks of the job `awaited`, for which `task` waits.

        With `by_frame`, only the tasks that make the frames of `task` count. With `only_newer`,
        results from before the submission of `task`'s own job are left out.
        """
        makers = await self._makers_in(awaited) if by_frame else None
        own = await self._reads.job(task.job) if only_newer else None
        since_ms = 0 if own is None else own.created_ms
        return await self._reads.ask(
            lambda db: _awaited_results(db, task, awaited, makers, since_ms)
        )

    async def _makers_in(self, job_id: JobId) -> FrameMakers:
        def question(db: sqlite3.Connection) -> FrameMakers:
            rows = db.execute(HISTORY["task_frames"], (job_id,))
            return FrameMakers({no: listed_frames(frames) for no, _, frames in rows})

        job = await self._reads.job(job_id)
        key = job_id, 0 if job is None else job.tally.total
        makers = self._makers.pop(key, None) or await self._reads.ask(question)
        self._makers = dict([*self._makers.items(), (key, makers)][-JOBS_KEPT:])
        return makers


def _awaited_results(
    db: sqlite3.Connection, task: TaskKey, awaited: JobId, makers: FrameMakers | None, since_ms: int
) -> AwaitedResults:
    own = db.execute(TASKS["role"], task).fetchone()
    part = makers.of(listed_frames(own[1])) if makers and own else None
    spans = [(0, MAX_TASK_NUMBER)] if part is None else [(no, no) for no in part]
    found = (frame_states(db, awaited, *span, at_least=TaskState.WAITING) for span in spans)
    states = oldest_first(chain.from_iterable(found))
    recent = [one for one in states if one.attempt and one.ended_ms >= since_ms]
    holders = {frozenset(_newest_locations(db, awaited, one.task)) for one in recent}
    is_done = all(one.state is TaskState.DONE for one in states)
    files = list(_results(db, awaited, recent))
    return AwaitedResults(files, is_done, part is not None, holders - {frozenset()})
