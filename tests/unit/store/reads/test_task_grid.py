"""Task summaries, and the changes since a log entry."""

import pytest

from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.farm.statuses import DesiredState, TaskStatus
from flamenco_p2p.store.reads.lists import TaskSummaries
from flamenco_p2p.wire.tasks import short_worker_id
from tests.unit.store.in_memory_farm import FarmOnPaper
from tests.unit.store.reads.test_task_history import run_query


def test_a_summary_has_the_worker_and_the_duration(farm: FarmOnPaper) -> None:
    job, anna = farm.job(((), (), (1,))), farm.worker()
    farm.render(job, 1, worker=anna)
    farm.assign(job, 2, anna)
    done, active, waiting = run_query(farm, lambda reads: TaskSummaries(reads).page(job, limit=10))
    assert (done.no, done.name, done.type) == (1, "task 1", "blender")
    assert (done.status, done.steps_completed, done.steps_total) == (TaskStatus.COMPLETED, 10, 10)
    assert done.worker == short_worker_id(anna)
    assert done.seconds > 0
    assert (active.status, active.seconds) == (TaskStatus.ACTIVE, 0)
    assert (waiting.status, waiting.worker) == (TaskStatus.QUEUED, "")


def test_the_time_of_frames_is_without_the_start_of_blender(farm: FarmOnPaper) -> None:
    job, anna = farm.job(((), ())), farm.worker()
    seconds = []
    for no, starting_s in ((1, 0.0), (2, 6.0)):
        given = farm.assign(job, no, anna)
        farm.wait(7)
        measured = Completion(times=TaskTimes(rendering=0.6, starting=starting_s, saving=0.01))
        farm.decide(farm.completion(job, no, anna, given.attempt, completion=measured))
        cells = run_query(farm, lambda reads: TaskSummaries(reads).page(job, limit=10))
        seconds.append(cells[no - 1].seconds)
    assert seconds[0] - seconds[1] == pytest.approx(6, abs=0.1)


def test_the_summary_of_a_requeued_task_has_no_duration(farm: FarmOnPaper) -> None:
    job, anna = farm.job(), farm.worker()
    farm.render(job, 1, worker=anna)
    farm.requeue_tasks(job, 1)
    (cell,) = run_query(farm, lambda reads: TaskSummaries(reads).page(job, limit=10))
    assert (cell.status, cell.seconds) == (TaskStatus.QUEUED, 0)


def test_summaries_come_in_pages_or_by_task_number(farm: FarmOnPaper) -> None:
    job = farm.job(((),) * 5)
    page = run_query(farm, lambda reads: TaskSummaries(reads).page(job, after=2, limit=2))
    assert [cell.no for cell in page] == [3, 4]
    some = run_query(farm, lambda reads: TaskSummaries(reads).by_number(job, [5, 9, 1]))
    assert [cell.no for cell in some] == [5, 1]
    assert (
        run_query(farm, lambda reads: TaskSummaries(reads).by_number(farm.fresh_job(), [1])) == []
    )


def test_a_client_that_was_away_gets_the_changes_since(farm: FarmOnPaper) -> None:
    quiet, busy, gone = farm.job(), farm.job(((), ())), farm.job()
    anna = farm.worker()
    index = farm.state.applied_index
    assert run_query(farm, lambda reads: TaskSummaries(reads).jobs_since(index)) == ([], [])
    farm.render(busy, 2, worker=anna)
    farm.decide(jd.RequestDeletion(job=gone))
    farm.decide(jd.RemoveJob(job=gone))
    assert run_query(farm, lambda reads: TaskSummaries(reads).jobs_since(index)) == ([busy], [gone])
    cells = run_query(farm, lambda reads: TaskSummaries(reads).page(busy, since=index, limit=9))
    assert [cell.no for cell in cells] == [2]
    farm.want(quiet, DesiredState.PAUSED)
    assert quiet in run_query(farm, lambda reads: TaskSummaries(reads).jobs_since(index))[0]
