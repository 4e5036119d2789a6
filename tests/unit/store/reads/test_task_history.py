"""Attempts, failures, durations and dependencies of tasks."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable

from msgspec import structs

from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.rules.jobs.estimates import TaskDuration
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.history import (
    MAX_NAMED_DEPENDENCIES,
    SAMPLED_SECTIONS,
    TASKS_PER_SECTION,
    TaskHistory,
)
from flamenco_p2p.store.reads.lists import Lists
from tests.unit.store.in_memory_farm import FarmOnPaper


def run_query[T](farm: FarmOnPaper, question: Callable[[FarmReads], Awaitable[T]]) -> T:
    """Return the result of a query."""

    async def ask() -> T:
        reads = FarmReads(farm.path)
        try:
            return await question(reads)
        finally:
            await reads.close()

    return asyncio.run(ask())


def task_of(farm: FarmOnPaper, job: JobId, no: int) -> tuple[Task, Job]:
    """Return a task and its job."""
    found = run_query(farm, lambda reads: reads.task(TaskKey(job, no)))
    assert found is not None
    return found[0], found[1]


def test_attempts_are_listed_in_order_including_those_before_a_requeue(farm: FarmOnPaper) -> None:
    job, anna, berta = farm.job(), farm.worker(), farm.worker()
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    farm.render(job, 1, worker=berta)
    farm.requeue_tasks(job, 1)
    farm.assign(job, 1, anna)
    found = run_query(farm, lambda reads: TaskHistory(reads).attempts(TaskKey(job, 1)))
    assert [(one.worker, one.outcome, one.epoch) for one in found] == [
        (anna, "failed", 1),
        (berta, "completed", 1),
        (anna, "", 2),
    ]
    assert [one.message for one in found] == ["failed", "done", ""]
    assert found[-1].ended_ms is None


def test_the_machine_time_is_split_by_its_use(farm: FarmOnPaper) -> None:
    job, anna, berta = farm.job([[]] * 5), farm.worker(), farm.worker()

    def complete(no: int, seconds: int, times: TaskTimes | None) -> None:
        farm.assign(job, no, anna)
        farm.wait(seconds)
        farm.decide(farm.completion(job, no, anna, completion=Completion(times=times)))

    complete(1, 50, TaskTimes(rendering=40, saving=9))
    farm.requeue_tasks(job, 1)
    complete(1, 30, TaskTimes(rendering=20.5, reopening=5))
    complete(2, 10, TaskTimes(rendering=9, starting=2))
    complete(3, 7, TaskTimes())
    complete(4, 8, None)
    farm.assign(job, 5, berta)
    farm.wait(3)
    farm.decide(farm.failure(job, 5, berta))
    farm.assign(job, 5, anna)
    record = farm.job_record(job)
    found, _ = run_query(farm, lambda reads: TaskHistory(reads).machine_time(record, 0, {}))
    assert {use: round(seconds, 1) for use, seconds in found.uses.items()} == {
        "rendering": 29.5, "starting": 2, "reopening": 5, "rest": 3.5, "repeated": 50,
        "other-tasks": 7, "unknown": 8, "failed": 3,
    }  # fmt: skip
    assert (found.starts, found.failures) == (1, {berta: 1})


def test_frames_at_the_same_time_count_once_in_the_machine_time(farm: FarmOnPaper) -> None:
    job, anna, berta = farm.job([[]] * 5), farm.worker(), farm.worker()
    for no, worker in enumerate((anna, anna, berta), 1):
        farm.decide(structs.replace(farm.assignment(job, no, worker), at_once=2))
    farm.wait(10)
    farm.decide(farm.completion(job, 2, anna))
    farm.decide(farm.completion(job, 3, berta))
    farm.decide(structs.replace(farm.assignment(job, 4, anna), at_once=2))
    for no in (4, 1):
        farm.wait(10)
        farm.decide(farm.completion(job, no, anna))
    farm.wait(100)
    farm.assign(job, 5, anna)
    farm.wait(10)
    farm.decide(farm.completion(job, 5, anna))
    record = farm.job_record(job)
    found, _ = run_query(farm, lambda reads: TaskHistory(reads).machine_time(record, 0, {}))
    assert {one: round(seconds) for one, seconds in found.workers.items()} == {anna: 40, berta: 10}
    assert round(sum(found.uses.values())) == 50


def test_failures_are_kept_after_the_task_has_succeeded(farm: FarmOnPaper) -> None:
    job, anna, berta = farm.job([[], []]), farm.worker(), farm.worker()
    for no in (1, 2):
        farm.assign(job, no, anna)
        farm.decide(farm.failure(job, no, anna, timed_out=no == 2))
    farm.render(job, 1, 2, worker=berta)
    farm.requeue_tasks(job, 1)
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    found = run_query(farm, lambda reads: TaskHistory(reads).failures(job))
    assert sorted(failure.task.no for failure in found) == [1, 1, 2]
    assert {failure.worker for failure in found} == {anna}


def test_durations_come_from_all_sections_of_a_job(farm: FarmOnPaper) -> None:
    tasks = SAMPLED_SECTIONS * TASKS_PER_SECTION
    job, worker = farm.job([[]] * tasks), farm.worker()
    farm.render(job, 1, tasks // 2, tasks, worker=worker)
    farm.assign(job, 2, worker)  # not finished, so not counted
    record = farm.job_record(job)
    found = run_query(farm, lambda reads: TaskHistory(reads).task_durations(record))
    assert found == [TaskDuration(0.001, 10, worker)] * 3  # the clock ticks once per decision


def test_the_number_of_durations_does_not_grow_with_the_job(farm: FarmOnPaper) -> None:
    tasks = SAMPLED_SECTIONS * (TASKS_PER_SECTION + 1)
    job, worker = farm.job([[]] * tasks), farm.worker()
    farm.render(job, *range(1, tasks + 1), worker=worker)
    record = farm.job_record(job)
    found = run_query(farm, lambda reads: TaskHistory(reads).task_durations(record))
    assert len(found) == SAMPLED_SECTIONS * TASKS_PER_SECTION


def test_unfinished_dependencies_are_named_beginning_with_failed_ones(farm: FarmOnPaper) -> None:
    job, worker = farm.job([*[[]] * 30, list(range(1, 31))]), farm.worker()

    def waiting() -> tuple[int, list[tuple[int, TaskStatus]]]:
        task, of_job = task_of(farm, job, 31)
        details = run_query(farm, lambda reads: TaskHistory(reads).waiting_facts(task, of_job))
        return details.unmet_dependencies, [
            (before.no, before.status) for before in details.dependencies
        ]

    farm.render(job, 1, worker=worker)
    unmet, before = waiting()
    assert unmet == 29
    assert before == [(no, TaskStatus.QUEUED) for no in range(2, 2 + MAX_NAMED_DEPENDENCIES)]
    farm.assign(job, 9, worker)
    farm.decide(farm.failure(job, 9, worker, hard=True))
    assert waiting() == (29, [(9, TaskStatus.FAILED)])


def test_ready_tasks_that_come_first_are_counted_by_priority_and_number(farm: FarmOnPaper) -> None:
    job = farm.job([[]] * 5)
    task, of_job = task_of(farm, job, 4)
    assert (
        run_query(farm, lambda reads: TaskHistory(reads).waiting_facts(task, of_job)).ahead_in_job
        == 3
    )
    assert run_query(farm, lambda reads: TaskHistory(reads).ready_types(job)) == ("blender",)


def test_task_counts_match_the_task_lists(farm: FarmOnPaper) -> None:
    job, anna, berta = farm.job([*[[]] * 30, [1]]), farm.worker(), farm.worker()
    farm.render(job, 1, worker=anna)
    farm.assign(job, 2, anna)
    farm.decide(farm.failure(job, 2, anna))
    farm.assign(job, 3, anna)
    farm.decide(farm.failure(job, 3, anna, hard=True))
    farm.assign(job, 2, berta)  # soft-failed, and running again
    farm.assign(job, 4, anna)
    farm.decide(farm.failure(job, 4, anna))
    assert counted(farm, job) == Counter(farm.statuses(job))
    farm.decide(jd.FailJob(job=job, epoch=9, activity=""))
    assert counted(farm, job) == Counter(farm.statuses(job))


def counted(farm: FarmOnPaper, job: JobId) -> dict[TaskStatus, int]:
    """Return the number of tasks by status."""
    record = farm.job_record(job)
    return run_query(farm, lambda reads: Lists(reads).task_counts(record))
