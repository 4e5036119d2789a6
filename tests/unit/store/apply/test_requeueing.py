"""Requeueing jobs and single tasks: what is done again, and what is kept."""

from functools import partial

from flamenco_p2p.common.errors import Conflict, Unknown
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.deadlines import DeadlineOutlook
from flamenco_p2p.farm.events import JobChanged
from flamenco_p2p.farm.files import Blob, Checkout, TaskResult
from flamenco_p2p.farm.ids import AttemptId, JobId
from flamenco_p2p.farm.jobs import BlenderNeed, ChosenBlender
from flamenco_p2p.farm.statuses import DesiredState, JobStatus
from tests.unit.store.in_memory_farm import FarmOnPaper, packed

CANCELED = DesiredState.CANCELED
FRAMES_AND_VIDEO = ((), (), (1, 2))


def test_requeueing_a_completed_job_renders_everything_again(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(FRAMES_AND_VIDEO)
    farm.render(job, 1, 2, 3, worker=anna)
    assert farm.job_status(job) is JobStatus.COMPLETED
    farm.requeue_job(job)
    assert farm.job_status(job) is JobStatus.QUEUED
    assert farm.statuses(job) == ["queued"] * 3
    record = farm.job_record(job)
    assert (record.steps_done, record.tally.ready, record.tally.done) == (0, 2, 0)
    farm.render(job, 1, 2, 3, worker=anna)
    assert farm.job_status(job) is JobStatus.COMPLETED


def test_frames_of_a_batch_that_began_before_a_restart_do_not_count(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.begun_job(checkout=Checkout(manifest=Blob("ab" * 32, 24)))
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed((1, 2, 3), {}, name="render-{}")))
    farm.decide(jd.CompleteJob(job=job, task_count=3))
    given, outlook = farm.assign(job, 1, anna), DeadlineOutlook(done_by_ms=1)
    farm.decide(jd.RestartFrames(job=job, overrides={"samples": 8}, outlook=outlook, activity=""))
    second = TaskResult(task=2, attempt=AttemptId(farm.fresh()), epoch=1, activity="", files=())
    report = partial(jd.CompleteWithResults, job=job, worker=anna, activity="", files=())
    farm.try_decision(report(task=1, attempt=given.attempt, batch=(second,)))
    farm.try_decision(report(task=3, attempt=AttemptId(farm.fresh()), batch=(), reserved_epoch=1))
    assert farm.statuses(job) == ["queued"] * 3


def chosen(job: JobId, minor: int, epoch: int, why_again: str = "") -> jd.ChooseBlender:
    blender = ChosenBlender(epoch=epoch, major=5, minor=minor)
    return jd.ChooseBlender(job=job, blender=blender, why_again=why_again)


def test_another_blender_for_a_job_renders_all_frames_again_if_it_must(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(FRAMES_AND_VIDEO, blender=BlenderNeed(major=4, minor=2))
    farm.decide(chosen(job, 0, 1))
    given = farm.assign(job, 1, anna)
    assert given.blender == BlenderNeed(major=5, minor=0, newer_allowed=False)
    farm.decide(farm.completion(job, 1, anna, given.attempt))
    farm.assign(job, 2, anna)
    farm.decide(chosen(job, 1, 2, "Blender 5.0 lacks something"))
    assert farm.statuses(job) == ["queued"] * 3
    assert farm.holder(job, 2) is None
    farm.render(job, 1, worker=anna)
    farm.decide(chosen(job, 2, 3))
    assert farm.statuses(job) == ["completed", "queued", "queued"]


def test_of_two_choices_of_a_blender_only_the_later_one_counts(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(FRAMES_AND_VIDEO, blender=BlenderNeed(major=4, minor=2))
    farm.decide(chosen(job, 0, 2))
    for outdated in (chosen(job, 1, 2), chosen(job, 1, 1)):
        assert farm.try_decision(outdated).refusal is not None
    assert farm.job_record(job).spec.blender == BlenderNeed(
        major=4, minor=2, chosen=ChosenBlender(epoch=2, major=5, minor=0)
    )
    farm.render(job, 1, 2, 3, worker=anna)
    assert farm.try_decision(chosen(job, 1, 3, "late")).refusal is not None


def test_requeueing_a_canceled_job_keeps_its_finished_frames(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(FRAMES_AND_VIDEO)
    farm.render(job, 1, worker=anna)
    farm.want(job, CANCELED)
    farm.requeue_job(job)
    assert farm.job_status(job) is JobStatus.QUEUED
    assert farm.statuses(job) == ["completed", "queued", "queued"]


def test_requeueing_a_job_keeps_frames_that_succeeded_at_the_second_attempt(
    farm: FarmOnPaper,
) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job(FRAMES_AND_VIDEO)
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    farm.render(job, 1, worker=bert)
    farm.requeue_job(job)
    assert farm.statuses(job) == ["completed", "queued", "queued"]
    farm.render(job, 2, 3, worker=anna)
    assert farm.job_status(job) is JobStatus.COMPLETED


def test_requeueing_a_job_does_not_stop_tasks_that_are_being_retried(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    farm.assign(job, 1, bert)
    farm.requeue_job(job)
    assert farm.holder(job, 1) == bert
    farm.decide(farm.completion(job, 1, bert))
    assert farm.statuses(job) == ["completed", "queued"]


def test_requeueing_a_failed_job_clears_its_failures_and_blocks(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, hard=True, block=True, fail_job="nobody is left"))
    assert farm.job_status(job) is JobStatus.FAILED
    assert farm.job_record(job).activity == "nobody is left"
    farm.requeue_job(job)
    assert farm.job_status(job) is JobStatus.QUEUED
    farm.assign(job, 1, anna)


def test_requeueing_a_job_in_an_epoch_that_has_begun_is_refused(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((),) * 20)
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, hard=True))
    farm.requeue_tasks(job, 1)
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, hard=True))
    same_epoch = farm.job_record(job).epoch
    refusal = farm.refusal_of(jd.RequeueJob(job=job, epoch=same_epoch, activity=""))
    assert isinstance(refusal, Conflict)


def test_a_repeated_request_to_requeue_a_job_takes_effect_once(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.render(job, 1, worker=anna)
    again = jd.RequeueJob(job=job, epoch=2, activity="once more")
    farm.decide(again)
    farm.render(job, 1, worker=anna)
    farm.decide(again)
    assert farm.job_status(job) is JobStatus.COMPLETED


def test_requeueing_one_task_of_a_completed_job_repeats_only_its_dependents(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(FRAMES_AND_VIDEO)
    farm.render(job, 1, 2, 3, worker=anna)
    farm.requeue_tasks(job, 2)
    assert farm.statuses(job) == ["completed", "queued", "queued"]
    assert farm.job_status(job) is JobStatus.ACTIVE
    assert farm.job_record(job).tally.ready == 1
    farm.render(job, 2, 3, worker=anna)
    assert farm.job_status(job) is JobStatus.COMPLETED


def test_requeueing_a_frame_stops_the_video_that_is_being_made_from_it(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(FRAMES_AND_VIDEO)
    farm.render(job, 1, 2, worker=anna)
    farm.assign(job, 3, anna)
    farm.requeue_tasks(job, 1)
    assert farm.statuses(job) == ["queued", "completed", "queued"]
    assert farm.held() == {}
    assert isinstance(farm.refusal_of(farm.completion(job, 3, anna)), Conflict)


def test_a_requeued_task_of_a_job_that_completed_after_pausing_can_run(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.want(job, DesiredState.PAUSED)
    farm.decide(farm.completion(job, 1, anna))
    farm.requeue_tasks(job, 1)
    assert farm.job_status(job) is JobStatus.ACTIVE
    farm.render(job, 1, worker=anna)


def test_requeueing_a_finished_task_of_a_canceled_job_is_refused_and_keeps_its_result(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.render(job, 1, worker=anna)
    farm.want(job, CANCELED)
    decision = jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity="")
    assert isinstance(farm.refusal_of(decision), Conflict)


def test_a_job_whose_tasks_were_all_canceled_continues_when_one_is_requeued(
    farm: FarmOnPaper,
) -> None:
    job = farm.job(((), ()))
    farm.decide(jd.CancelTasks(job=job, tasks=(1, 2), activity="skipped"))
    assert farm.job_status(job) is JobStatus.CANCELED
    farm.requeue_tasks(job, 1)
    assert farm.statuses(job) == ["queued", "canceled"]
    farm.render(job, 1, worker=farm.worker())


def test_requeueing_tasks_succeeds_or_fails_as_a_whole(farm: FarmOnPaper) -> None:
    job = farm.job(((), ()))
    unknown = jd.RequeueTasks(job=job, tasks=(1, 9), epoch=2, activity="")
    assert isinstance(farm.refusal_of(unknown), Unknown)
    used = jd.RequeueTasks(job=job, tasks=(1,), epoch=1, activity="")
    assert isinstance(farm.refusal_of(used), Conflict)


def test_an_event_reports_the_changed_status_of_waiting_tasks_when_a_job_fails_or_continues(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, hard=True, fail_job="hopeless"))
    assert farm.statuses(job) == ["failed", "canceled"]
    assert [e.refresh_tasks for e in farm.events if isinstance(e, JobChanged)] == [True]
    farm.requeue_tasks(job, 1)
    assert farm.statuses(job) == ["queued", "queued"]
    assert [e.refresh_tasks for e in farm.events if isinstance(e, JobChanged)] == [True]


def test_a_job_whose_failed_frame_blocks_its_video_fails_instead_of_waiting_forever(
    farm: FarmOnPaper,
) -> None:
    anna = farm.worker()
    job = farm.job([*[()] * 11, tuple(range(1, 12))])
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, hard=True))
    assert farm.job_status(job) is JobStatus.ACTIVE
    farm.render(job, *range(2, 12), worker=anna)
    assert farm.job_status(job) is JobStatus.FAILED
    assert farm.statuses(job)[-1] == "canceled"
