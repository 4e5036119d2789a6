"""Adding tasks to a job, and what is requeued because of them."""

from collections.abc import Mapping, Sequence

import pytest

from flamenco_p2p.common.errors import Conflict, Unknown
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.events import TaskLeaseChanged, TasksReady
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, JobId, RequestId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskStatus
from tests.unit.store.branches import Branch
from tests.unit.store.in_memory_farm import FarmOnPaper, packed
from tests.unit.store.recalculation import look_at

NEW = FIRST_ADDED_TASK + 7
DONE, QUEUED = TaskStatus.COMPLETED, TaskStatus.QUEUED


def more(
    farm: FarmOnPaper,
    job: JobId,
    *numbers: int,
    again: tuple[int, ...] = (),
    waits: Mapping[int, Sequence[int]] | None = None,
) -> jd.ExtendJob:
    """Return the decision that adds tasks; `waits`: the dependencies."""
    return jd.ExtendJob(
        job=job, payload=packed(numbers, waits or {}), again=again,
        epoch=farm.job_record(job).epoch + 1, activity="more",
    )  # fmt: skip


@pytest.fixture
def anna(farm: FarmOnPaper) -> WorkerId:
    return farm.worker()


@pytest.fixture
def film(farm: FarmOnPaper, anna: WorkerId) -> JobId:
    """A completed job: two frames, and a video of them."""
    job = farm.job([(), (), (1, 2)])
    farm.render(job, 1, 2, 3, worker=anna)
    assert farm.job_status(job) is JobStatus.COMPLETED
    return job


def test_a_frame_added_to_a_completed_job_is_rendered_and_its_video_made_again(
    farm: FarmOnPaper, anna: WorkerId, film: JobId
) -> None:
    farm.decide(more(farm, film, NEW, waits={3: [NEW]}))
    assert farm.job_status(film) is JobStatus.ACTIVE
    assert farm.statuses(film) == [DONE, DONE, QUEUED, QUEUED]
    assert (farm.task_row(film, 3).unmet, farm.task_row(film, 3).before) == (1, 3)
    farm.render(film, NEW, 3, worker=anna)
    assert farm.job_status(film) is JobStatus.COMPLETED
    assert farm.job_record(film).steps_total == 40
    look_at(farm.path)


def test_the_scheduler_gets_added_tasks_without_dependencies(
    farm: FarmOnPaper, film: JobId
) -> None:
    farm.decide(more(farm, film, NEW, NEW + 1, waits={NEW + 1: [NEW]}))
    (ready,) = [event for event in farm.events if isinstance(event, TasksReady)]
    assert ready == TasksReady(job=film, tasks=(("blender", 50, NEW),))


def test_an_added_task_waits_for_tasks_that_are_requeued_with_it(
    farm: FarmOnPaper, film: JobId
) -> None:
    farm.decide(more(farm, film, NEW, again=(1,), waits={NEW: [1, 2]}))
    assert farm.statuses(film) == [QUEUED, DONE, QUEUED, QUEUED]
    assert farm.task_row(film, NEW).unmet == 1
    look_at(farm.path)


def test_a_running_video_task_without_the_new_frame_is_stopped(
    farm: FarmOnPaper, anna: WorkerId
) -> None:
    job = farm.job([(), (1,)])
    farm.render(job, 1, worker=anna)
    farm.assign(job, 2, anna)
    farm.decide(more(farm, job, NEW, waits={2: [NEW]}))
    assert TaskLeaseChanged(worker=anna, task=TaskKey(job, 2)) in farm.events
    assert farm.task_row(job, 2).unmet == 1
    look_at(farm.path)


def test_a_failed_job_runs_again_and_a_paused_one_stays_paused(
    farm: FarmOnPaper, film: JobId
) -> None:
    job = farm.job([(), ()])
    farm.decide(jd.FailJob(job=job, epoch=1, activity="given up"))
    farm.decide(more(farm, job, NEW))
    assert farm.job_status(job) is JobStatus.QUEUED
    farm.want(job, DesiredState.PAUSED)
    farm.decide(more(farm, job, NEW + 1))
    assert farm.job_status(job) is JobStatus.PAUSED
    farm.decide(more(farm, film, NEW))
    assert farm.job_record(film).desired is DesiredState.ACTIVE


def test_an_existing_task_is_not_added_again(farm: FarmOnPaper, film: JobId) -> None:
    farm.decide(more(farm, film, NEW, waits={3: [NEW]}))
    farm.decide(more(farm, film, NEW, NEW + 1, waits={3: [NEW, NEW + 1]}))
    assert len(farm.statuses(film)) == 5
    assert farm.task_row(film, 3).before == 4
    look_at(farm.path)


def test_a_repeated_request_adds_nothing_twice(farm: FarmOnPaper, film: JobId) -> None:
    request, decision = RequestId(b"request"), more(farm, film, NEW, again=(1,))
    farm.decide(decision, request=request)
    before = farm.dump(without=("meta",))
    farm.decide(decision, request=request)
    assert farm.dump(without=("meta",)) == before


def test_impossible_additions_change_nothing(farm: FarmOnPaper, film: JobId) -> None:
    farm.decide(more(farm, film, NEW))
    farm.decide(jd.RequeueJob(job=film, epoch=5, activity="once more"))
    renamed = jd.ExtendJob(
        job=film, payload=packed([1], {}).replace(b"task 1", b"task 9"), again=(), epoch=6,
        activity="",
    )  # fmt: skip
    assert isinstance(farm.refusal_of(renamed), Conflict)
    assert isinstance(farm.refusal_of(more(farm, film, NEW + 1, again=(99,))), Unknown)
    assert isinstance(farm.refusal_of(more(farm, film, NEW + 1, waits={3: [99]})), Unknown)
    old = jd.ExtendJob(job=film, payload=packed([NEW + 1], {}), again=(), epoch=5, activity="")
    assert isinstance(farm.refusal_of(old), Conflict)
    farm.want(film, DesiredState.CANCELED)
    assert "Requeue the job" in farm.refusal_of(more(farm, film, NEW + 1)).remedy
    farm.decide(jd.RequestDeletion(job=film))
    assert isinstance(farm.refusal_of(more(farm, film, NEW + 1)), Conflict)


def test_only_an_added_task_is_rendered_from_scratch(
    farm: FarmOnPaper, anna: WorkerId, film: JobId
) -> None:
    farm.decide(more(farm, film, NEW, again=(1,)))
    given = farm.assign(film, 1, anna)
    assert not given.from_scratch
    farm.decide(farm.completion(film, 1, anna, given.attempt))
    assert farm.assign(film, NEW, anna).from_scratch


def test_frames_that_two_parts_of_a_farm_add_to_a_job_are_all_kept(
    farm: FarmOnPaper, anna: WorkerId, film: JobId
) -> None:
    left, right = Branch(farm, 1), Branch(farm, 2)
    left.decide(more(left, film, NEW, waits={3: [NEW]}))
    right.decide(more(right, film, NEW + 50, NEW + 51, waits={3: [NEW + 50, NEW + 51]}))
    left.join(right, len(farm.log))
    ready = {
        no for event in left.events if isinstance(event, TasksReady) for _, _, no in event.tasks
    }
    assert ready == {NEW + 50, NEW + 51}
    assert left.job_record(film).tally.total == 6
    assert left.task_row(film, 3).unmet == 3
    look_at(left.path, joined=True)
    left.render(film, NEW, NEW + 50, NEW + 51, 3, worker=anna)
    assert left.job_status(film) is JobStatus.COMPLETED
    left.close()
    right.close()


def test_a_frame_is_still_rendered_if_the_other_part_has_completed_the_job(
    farm: FarmOnPaper, anna: WorkerId
) -> None:
    job = farm.job([(), (1,)])
    left, right = Branch(farm, 1), Branch(farm, 2)
    left.render(job, 1, 2, worker=anna)
    assert left.job_status(job) is JobStatus.COMPLETED
    right.decide(more(right, job, NEW, waits={2: [NEW]}))
    for joined, other in ((left, right), (Branch(right, 3), left)):
        joined.join(other, len(farm.log))
        assert joined.job_status(job) is JobStatus.ACTIVE
        assert joined.statuses(job) == [DONE, QUEUED, QUEUED]
        look_at(joined.path, joined=True)
        joined.close()
    right.close()
