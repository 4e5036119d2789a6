"""Reads what the tasks of jobs with transferred files have made, and which tasks need it."""

from __future__ import annotations

import sqlite3
from collections import defaultdict, deque
from collections.abc import AsyncIterator, Iterable, Sequence
from typing import Final, NamedTuple

from flamenco_p2p.farm.files import Blob, OutputFile
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, MAX_TASK_NUMBER, JobId, TaskKey
from flamenco_p2p.rules.graphs import reachable
from flamenco_p2p.rules.queue.waiting import FrameMakers, task_frames
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.reader import Reads, query
from flamenco_p2p.wire.files.transferred_files import JobOutputs

FILES, QUEUE = queries("files"), queries("queue")

PAGE: Final = 500


class ResultReads(Reads):
    """The results of tasks, wherever they are."""

    @query
    def outputs(
        self, db: sqlite3.Connection, task: TaskKey, after: str = "", limit: int = PAGE
    ) -> list[OutputFile]:
        """Return a page of the files that a finished task has made, by path."""
        rows = db.execute(FILES["results_of_task"], (*task, after, limit))
        return [OutputFile(*row) for row in rows]

    async def output_pages(self, task: TaskKey) -> AsyncIterator[list[OutputFile]]:
        """Yield all files that a finished task has made, page by page."""
        after = ""
        while page := await self.outputs(task, after):
            yield page
            if len(page) < PAGE:
                return
            after = page[-1].path

    async def pages_to_deliver(self, tasks: Sequence[TaskKey]) -> AsyncIterator[list[OutputFile]]:
        """Yield the files of finished tasks of a job, page by page, without superseded ones."""
        left, after = deque(tasks), ""

        def question(db: sqlite3.Connection) -> list[OutputFile]:
            nonlocal after
            page: list[OutputFile] = []
            while left and len(page) < PAGE:
                rows = db.execute(FILES["results_of_task"], (*left[0], after, PAGE)).fetchall()
                outdated = _superseded_paths(db, left[0])
                page += [OutputFile(*row) for row in rows if row[0] not in outdated]
                after = rows[-1][0] if len(rows) == PAGE else ""
                if not after:
                    left.popleft()
            return page

        while left:
            yield await self.ask(question)

    @query
    def output(self, db: sqlite3.Connection, task: TaskKey, path: str) -> OutputFile | None:
        """Return a file that a finished task has made."""
        row = db.execute(FILES["result"], (*task, path)).fetchone()
        return None if row is None else OutputFile(path, *row)

    async def dependency_outputs(
        self, task: TaskKey
    ) -> AsyncIterator[list[tuple[TaskKey, OutputFile]]]:
        """Yield, page by page, the results of all tasks that a task depends on, even indirectly.

        The newest results come last: a re-rendered frame comes twice.
        """

        def dependencies(db: sqlite3.Connection) -> list[int]:
            all_numbers = _dependencies(db, task)
            done = (
                dict(db.execute(FILES["finished_at"], (task.job,))) if len(all_numbers) > 1 else {}
            )
            return sorted(all_numbers, key=lambda no: (done.get(no, 0), no), reverse=True)

        numbers = await self.ask(dependencies)
        if not numbers:
            return

        def some_results(db: sqlite3.Connection) -> list[tuple[TaskKey, OutputFile]]:
            results: list[tuple[TaskKey, OutputFile]] = []
            while numbers and len(results) < PAGE:
                before = TaskKey(task.job, numbers.pop())
                rows = db.execute(FILES["results_of_task"], (*before, "", -1))
                results += [(before, OutputFile(*row)) for row in rows]
            return results

        while page := await self.ask(some_results):
            yield page

    @query
    def awaited_tasks(self, db: sqlite3.Connection, job: JobId) -> set[TaskKey]:
        """Return the tasks whose results unfinished ones will use."""
        waiting = [no for (no,) in db.execute(FILES["waiting"], (job,))]
        return {TaskKey(job, no) for no in _needed_by(db, job, waiting)}

    @query
    def first_paths(self, db: sqlite3.Connection, job: JobId) -> list[str]:
        """Return the paths of a page of a job's results."""
        return [path for (path,) in db.execute(FILES["first_paths"], (job, PAGE))]

    @query
    def results_at(self, db: sqlite3.Connection, job: JobId, path: str) -> frozenset[Blob]:
        """Return all that a job has ever made with a path."""
        return frozenset(Blob(*row) for row in db.execute(FILES["results_at"], (job, path)))

    @query
    def count_results(self, db: sqlite3.Connection, job: JobId) -> JobOutputs:
        """Count the results of a job."""
        files, size, delivered = db.execute(FILES["count_results"], (job,)).fetchone()
        (safe,) = db.execute(FILES["count_safe"], (job,)).fetchone()
        return JobOutputs(
            files=files, size_bytes=int(size), safe=safe + int(delivered), delivered=int(delivered)
        )


def _dependencies(db: sqlite3.Connection, task: TaskKey) -> set[int]:
    """Return the tasks that a task depends on, even indirectly."""
    if db.execute(FILES["has_dependencies"], task).fetchone() != (1,):
        return set()
    nearest = dict(db.execute(FILES["dependencies_of_task"], task))
    if not any(nearest.values()):
        return set(nearest)
    return _needed_by(db, task.job, [task.no])


def _needed_by(db: sqlite3.Connection, job: JobId, numbers: Iterable[int]) -> set[int]:
    """Return the tasks on which these depend, even indirectly."""
    direct = defaultdict(list)
    for before, no in db.execute(FILES["dependencies"], (job,)):
        direct[no].append(before)
    return set(reachable((before for no in numbers for before in direct[no]), direct.__getitem__))


def _superseded_paths(db: sqlite3.Connection, task: TaskKey) -> frozenset[str]:
    """Return the paths of a task for which its job has newer results.

    That happens when some of the frames that the task rendered are rendered again.
    """
    (has_more,) = db.execute(FILES["has_more_frames"], (task.job, FIRST_ADDED_TASK)).fetchone()
    if not has_more:
        return frozenset()
    done: dict[int, int] = dict(db.execute(FILES["finished_at"], (task.job,)))
    newer = {no for no, at_ms in done.items() if at_ms > done.get(task.no, 0)}
    return frozenset(
        path for no in newer
        for path, _, _ in db.execute(FILES["results_of_task"], (task.job, no, "", -1))
    )  # fmt: skip


# --- Reads what a task gets of the results of a job that its own job waits for.

JOBS_KEPT: Final = 4


class AwaitedResults(NamedTuple):
    """`files`: the newest last, as a re-rendered frame comes twice.

    `is_done`: all tasks that should make them are completed. `is_part`: only those of some frames.
    """

    files: list[OutputFile]
    is_done: bool
    is_part: bool


class AwaitedResultReads:
    """Remembers the frames of the last few jobs, as each task that follows one needs them."""

    def __init__(self, reads: FarmReads) -> None:
        self._reads = reads
        self._makers: dict[tuple[JobId, int], FrameMakers] = {}  # a job may get more tasks

    async def read(
        self, task: TaskKey, awaited: JobId, *, by_frame: bool, only_newer: bool
    ) -> AwaitedResults:
        """Return the results of a job's completed tasks.

        `by_frame`: of those that `task` waits for. `only_newer`: than the job of `task`.
        """
        makers = await self._makers_in(awaited) if by_frame else None
        own = await self._reads.job(task.job) if only_newer else None
        since_ms = 0 if own is None else own.created_ms
        return await self._reads.ask(lambda db: _results(db, task, awaited, makers, since_ms))

    async def _makers_in(self, job_id: JobId) -> FrameMakers:
        def question(db: sqlite3.Connection) -> FrameMakers:
            rows = db.execute(QUEUE["task_frames"], (job_id,))
            return FrameMakers({no: task_frames(name, commands) for no, name, _, commands in rows})

        job = await self._reads.job(job_id)
        key = job_id, 0 if job is None else job.tally.total
        makers = self._makers.pop(key, None) or await self._reads.ask(question)
        self._makers = dict([*self._makers.items(), (key, makers)][-JOBS_KEPT:])
        return makers


def _results(
    db: sqlite3.Connection, task: TaskKey, awaited: JobId, makers: FrameMakers | None, since_ms: int
) -> AwaitedResults:
    own = db.execute(QUEUE["frames_of_task"], task).fetchone()
    part = makers.of(task_frames(*own)) if makers and own else None
    spans = [(0, MAX_TASK_NUMBER)] if part is None else [(no, no) for no in part]
    tasks = sorted(row for span in spans for row in db.execute(QUEUE["ends"], (awaited, *span)))
    files = [
        OutputFile(*row)
        for ended_ms, no, _ in tasks
        if ended_ms >= since_ms
        for row in db.execute(FILES["results_of_task"], (awaited, no, "", -1))
    ]
    return AwaitedResults(files, all(is_done for _, _, is_done in tasks), part is not None)
