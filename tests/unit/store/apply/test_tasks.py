"""How decisions about single tasks change the farm."""

import pytest
from msgspec import structs

from flamenco_p2p.common.errors import Conflict, Unknown
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.farm.events import TaskChanged, TaskLeaseChanged, TasksReady
from flamenco_p2p.farm.files import Blob, Checkout, TaskResult
from flamenco_p2p.farm.ids import AttemptId, JobId, RequestId, TaskKey, WorkerId, uuid7
from flamenco_p2p.farm.statuses import AttemptOutcome, JobStatus, WorkerStatus
from tests.unit.store.in_memory_farm import BEGINNING_MS, FarmOnPaper

FRAMES_AND_VIDEO = ((), (), (1, 2))


def manual_outcome(
    job: JobId, no: int, outcome: AttemptOutcome, epoch: int = 1
) -> jd.SetTaskOutcome:
    """Return the decision of a person that a task has ended."""
    return jd.SetTaskOutcome(job=job, task=no, epoch=epoch, outcome=outcome, activity="by hand")


# --- assigning


def test_an_assignment_has_all_that_a_worker_needs(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(priority=70, type="the type")
    given = farm.assign(job, 1, anna)
    assert (given.task, given.epoch, given.name, given.type) == (
        TaskKey(job, 1), 1, "task 1", "blender",
    )  # fmt: skip
    assert (given.priority, given.steps_total, given.commands) == (50, 10, b'[{"name":"echo"}]')
    assert (given.job_priority, given.job_type, given.outputs_stale) == (70, "the type", ())
    assert farm.job_status(job) is JobStatus.ACTIVE
    (changed,) = [event for event in farm.events if isinstance(event, TaskChanged)]
    assert (changed.previous, changed.status, changed.worker) == ("queued", "active", anna)


def test_assigning_the_same_attempt_again_gives_the_same_answer(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    decision = farm.assignment(job, 1, anna)
    first = farm.decide(decision).assignment
    again = farm.decide(decision).assignment
    assert first == again
    assert farm.events == []


def test_a_task_is_assigned_to_one_worker_only(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    assert isinstance(farm.refusal_of(farm.assignment(job, 1, bert)), Conflict)


def test_a_worker_holds_one_task_at_a_time(farm: FarmOnPaper) -> None:
    anna, job, other = farm.worker(), farm.job(((), ())), farm.job()
    farm.assign(job, 1, anna)
    assert isinstance(farm.refusal_of(farm.assignment(job, 2, anna)), Conflict)
    assert isinstance(farm.refusal_of(farm.assignment(other, 1, anna)), Conflict)


def test_a_task_waits_for_all_its_dependencies(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(FRAMES_AND_VIDEO)
    assert isinstance(farm.refusal_of(farm.assignment(job, 3, anna)), Conflict)
    farm.render(job, 1, worker=anna)
    assert isinstance(farm.refusal_of(farm.assignment(job, 3, anna)), Conflict)
    farm.render(job, 2, worker=anna)
    ready = TasksReady(job=job, tasks=(("blender", 50, 3),))
    assert ready in farm.events
    farm.assign(job, 3, anna)


@pytest.mark.parametrize("status", [s for s in WorkerStatus if s is not WorkerStatus.AWAKE])
def test_only_a_worker_that_is_awake_gets_a_task(farm: FarmOnPaper, status: WorkerStatus) -> None:
    anna, job = farm.worker(), farm.job()
    farm.reports(anna, status)
    assert isinstance(farm.refusal_of(farm.assignment(job, 1, anna)), Conflict)


@pytest.mark.parametrize("is_lazy", [False, True])
def test_a_worker_with_an_open_request_gets_no_new_task(farm: FarmOnPaper, is_lazy: bool) -> None:
    anna, job = farm.worker(), farm.job()
    farm.request_status(anna, WorkerStatus.ASLEEP, is_lazy=is_lazy)
    assert isinstance(farm.refusal_of(farm.assignment(job, 1, anna)), Conflict)


def test_unknown_and_deleted_workers_get_no_task(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    stranger = WorkerId(b"stranger")
    assert isinstance(farm.refusal_of(farm.assignment(job, 1, stranger)), Unknown)
    farm.decide(d.RemoveWorker(worker=anna))
    assert isinstance(farm.refusal_of(farm.assignment(job, 1, anna)), Unknown)


def test_an_incomplete_job_gets_no_workers(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.begun_job()
    assert isinstance(farm.refusal_of(farm.assignment(job, 1, anna)), Unknown)


def test_an_attempt_that_has_ended_cannot_begin_again(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    decision = farm.assignment(job, 1, anna)
    farm.decide(decision)
    farm.decide(jd.HandBackTasks(worker=anna, activity="back"))
    assert isinstance(farm.refusal_of(decision), Conflict)
    farm.assign(job, 1, anna)


# --- completing


def test_a_finished_task_stays_finished_when_it_is_reported_again(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(jd.HandBackTasks(worker=anna, activity="back"))
    farm.render(job, 1, worker=bert)
    before = farm.dump(without=("meta",))
    farm.decide(farm.completion(job, 1, anna))
    assert farm.dump(without=("meta",)) == before


def test_a_worker_that_lost_its_task_may_still_complete_it_in_the_same_round(
    farm: FarmOnPaper,
) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(jd.HandBackTasks(worker=anna, activity="back"))
    farm.assign(job, 1, bert)
    farm.decide(farm.completion(job, 1, anna))
    assert farm.statuses(job) == ["completed", "queued"]
    assert TaskLeaseChanged(worker=bert, task=TaskKey(job, 1)) in farm.events
    assert farm.held() == {}
    outcomes = farm.query("SELECT worker_id, outcome FROM attempts")
    assert dict(outcomes) == {anna: "completed", bert: "canceled"}
    assert isinstance(farm.refusal_of(farm.failure(job, 1, bert)), Conflict)


def test_a_completion_from_before_a_requeue_is_refused(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    given = farm.assign(job, 1, anna)
    farm.requeue_tasks(job, 1)
    for attempt in (None, given.attempt):
        assert isinstance(farm.refusal_of(farm.completion(job, 1, anna, attempt)), Conflict)
    assert farm.statuses(job) == ["queued"]


def test_a_report_about_another_workers_task_is_refused(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job()
    given = farm.assign(job, 1, anna)
    for attempt in (None, given.attempt, AttemptId(b"made up")):
        assert isinstance(farm.refusal_of(farm.completion(job, 1, bert, attempt)), Conflict)
        assert isinstance(farm.refusal_of(farm.failure(job, 1, bert, attempt)), Conflict)


def test_a_worker_has_as_many_tasks_at_once_as_the_manager_allows(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), (), ()))
    first = farm.assign(job, 1, anna)
    another = farm.assignment(job, 2, anna)
    assert isinstance(farm.refusal_of(another), Conflict)
    second = farm.decide(structs.replace(another, at_once=2)).assignment
    assert isinstance(farm.refusal_of(farm.assignment(job, 3, anna)), Conflict)
    assert farm.leases() == {TaskKey(job, 1): anna, TaskKey(job, 2): anna}
    farm.decide(farm.completion(job, 1, anna, first.attempt))
    farm.decide(farm.completion(job, 2, anna, second.attempt))
    assert farm.statuses(job) == ["completed", "completed", "queued"]
    assert {outcome for (outcome,) in farm.query("SELECT outcome FROM attempts")} == {"completed"}


def test_a_repeated_request_gets_the_newest_of_several_assignments(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), (), ()))
    farm.assign(job, 3, anna)
    request = RequestId(farm.fresh())
    second = structs.replace(farm.assignment(job, 2, anna), at_once=2)
    given = farm.decide(second, request=request).assignment
    again = structs.replace(farm.assignment(job, 1, anna), at_once=3)
    assert farm.decide(again, request=request).assignment == given


def test_a_worker_that_goes_to_sleep_hands_back_all_its_tasks(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(structs.replace(farm.assignment(job, 2, anna), at_once=2))
    farm.decide(jd.HandBackTasks(worker=anna, activity="back"))
    assert farm.leases() == {}
    assert farm.statuses(job) == ["queued", "queued"]


def test_a_report_about_an_unknown_task_is_refused(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    assert isinstance(farm.refusal_of(farm.completion(job, 2, anna)), Unknown)


def test_a_report_without_attempt_is_about_the_workers_newest_one_even_if_clocks_disagree(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(jd.HandBackTasks(worker=anna, activity="back"))
    minted_by_a_slow_clock = AttemptId(uuid7(BEGINNING_MS - 60_000, bytes(10)))
    farm.decide(jd.AssignTask(job=job, task=1, worker=anna, attempt=minted_by_a_slow_clock))
    farm.decide(farm.failure(job, 1, anna))
    assert farm.statuses(job) == ["soft-failed", "queued"]


def test_an_assignment_names_the_outputs_of_earlier_rounds(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.decide(farm.completion(job, 1, anna, outputs=("b.png", "a.png")))
    farm.requeue_tasks(job, 1)
    assert farm.assign(job, 1, anna).outputs_stale == ("a.png", "b.png")
    farm.decide(farm.completion(job, 1, anna, outputs=("a.png",)))
    rows = farm.query("SELECT path, epoch FROM outputs ORDER BY path")
    assert rows == [("a.png", 2), ("b.png", 1)]


# --- failing


def test_a_soft_failed_task_goes_to_another_worker(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    assert farm.statuses(job) == ["soft-failed"]
    assert isinstance(farm.refusal_of(farm.assignment(job, 1, anna)), Conflict)
    farm.render(job, 1, worker=bert)
    assert farm.job_status(job) is JobStatus.COMPLETED


def test_a_requeued_task_may_go_to_a_worker_that_failed_it_before(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    farm.requeue_tasks(job, 1)
    assert farm.statuses(job) == ["queued"]
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    assert farm.statuses(job) == ["soft-failed"]


def test_a_blocked_worker_gets_no_task_of_that_type_in_that_job_until_it_is_unblocked(
    farm: FarmOnPaper,
) -> None:
    anna, job, other = farm.worker(), farm.job(((), ())), farm.job()
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, block=True))
    assert isinstance(farm.refusal_of(farm.assignment(job, 2, anna)), Conflict)
    farm.render(other, 1, worker=anna)
    farm.decide(jd.ClearBlock(job=job, worker=anna, task_type="blender"))
    farm.assign(job, 2, anna)


def test_tasks_that_failed_on_a_blocked_worker_go_to_others(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job(((),) * 30)
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, hard=True))
    farm.assign(job, 2, anna)
    farm.decide(farm.failure(job, 2, anna, block=True, retry=(1,), epoch=2))
    assert farm.statuses(job)[:3] == ["queued", "soft-failed", "queued"]
    farm.render(job, 1, 2, worker=bert)


def test_an_outdated_decision_to_retry_does_not_clear_a_later_failure(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((),) * 30)
    farm.requeue_tasks(job, 1)
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, hard=True))
    farm.assign(job, 2, anna)
    farm.decide(farm.failure(job, 2, anna, block=True, retry=(1,), epoch=2))
    assert farm.statuses(job)[:2] == ["failed", "soft-failed"]


def test_a_failed_task_cannot_fail_again(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((),) * 30)
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    assert isinstance(farm.refusal_of(farm.failure(job, 1, anna)), Conflict)
    assert farm.query("SELECT count(*) FROM failures") == [(1,)]


def test_a_task_of_a_silent_worker_has_timed_out(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna, timed_out=True))
    assert farm.query("SELECT outcome FROM attempts") == [("timed-out",)]


def test_a_job_goes_on_until_all_tasks_have_ended_however_many_failed(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((),) * 5)
    for no in range(1, 5):
        farm.assign(job, no, anna)
        farm.decide(farm.failure(job, no, anna, hard=True))
        assert farm.job_status(job) is JobStatus.ACTIVE
    farm.render(job, 5, worker=anna)
    assert farm.job_status(job) is JobStatus.FAILED
    assert farm.statuses(job) == [*["failed"] * 4, "completed"]


def test_a_job_that_fails_frees_its_workers(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job(((),) * 3)
    farm.assign(job, 1, anna)
    farm.assign(job, 2, bert)
    farm.decide(farm.failure(job, 1, anna, hard=True, fail_job="hopeless"))
    assert farm.job_status(job) is JobStatus.FAILED
    assert farm.held() == {}


def test_a_worker_gets_a_task_again_that_it_has_failed_only_if_the_manager_says_so(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(((),))
    farm.assign(job, 1, anna)
    farm.decide(farm.failure(job, 1, anna))
    second = farm.assignment(job, 1, anna)
    assert isinstance(farm.refusal_of(second), Conflict)
    farm.decide(structs.replace(second, again=True))
    assert farm.held() == {anna: TaskKey(job, 1)}


# --- on people's request


def test_a_person_cancels_a_running_task(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(manual_outcome(job, 1, AttemptOutcome.CANCELED))
    assert farm.statuses(job) == ["canceled", "queued"]
    assert farm.held() == {}
    farm.render(job, 2, worker=anna)
    assert farm.job_status(job) is JobStatus.CANCELED


def test_a_task_that_is_named_twice_is_canceled_once(farm: FarmOnPaper) -> None:
    job = farm.job(((), ()))
    farm.decide(jd.CancelTasks(job=job, tasks=(1, 1), activity="skipped"))
    assert farm.statuses(job) == ["canceled", "queued"]
    assert farm.job_status(job) is JobStatus.QUEUED


def test_a_canceled_task_that_is_completed_later_counts(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.decide(manual_outcome(job, 1, AttemptOutcome.CANCELED))
    farm.decide(farm.completion(job, 1, anna))
    assert farm.job_status(job) is JobStatus.COMPLETED


def test_a_person_can_complete_a_frame_and_its_dependents_continue(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(FRAMES_AND_VIDEO)
    farm.render(job, 1, worker=anna)
    farm.decide(manual_outcome(job, 2, AttemptOutcome.COMPLETED))
    assert TasksReady(job=job, tasks=(("blender", 50, 3),)) in farm.events
    farm.render(job, 3, worker=anna)
    assert farm.job_status(job) is JobStatus.COMPLETED


def test_an_ended_task_cannot_get_a_worse_outcome(farm: FarmOnPaper) -> None:
    job = farm.job(((),) * 30)
    farm.decide(manual_outcome(job, 1, AttemptOutcome.COMPLETED))
    farm.decide(manual_outcome(job, 2, AttemptOutcome.FAILED))
    for no, outcome in (
        (1, AttemptOutcome.CANCELED), (1, AttemptOutcome.FAILED), (2, AttemptOutcome.CANCELED),
    ):  # fmt: skip
        assert isinstance(farm.refusal_of(manual_outcome(job, no, outcome)), Conflict)


def test_ending_a_task_that_was_requeued_meanwhile_is_refused(farm: FarmOnPaper) -> None:
    job = farm.job(((), ()))
    farm.requeue_tasks(job, 1)
    assert isinstance(farm.refusal_of(manual_outcome(job, 1, AttemptOutcome.CANCELED)), Conflict)
    farm.decide(manual_outcome(job, 1, AttemptOutcome.CANCELED, epoch=2))


def test_an_attempt_can_only_be_handed_back_while_it_is_running(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    other = AttemptId(farm.fresh())
    farm.decide(jd.HandBackTasks(worker=anna, activity="", attempt=other))
    assert farm.holder(job, 1) == anna
    present = farm.task_row(job, 1).attempt
    farm.decide(jd.HandBackTasks(worker=anna, activity="", attempt=present))
    assert farm.holder(job, 1) is None


def test_the_frames_of_a_batch_share_its_time_as_their_worker_has_measured(
    farm: FarmOnPaper,
) -> None:
    anna = farm.worker()
    job = farm.job(((), (), ()), checkout=Checkout(manifest=Blob("ab" * 32, 24)))
    given = farm.assign(job, 1, anna)
    farm.wait(6)
    first, *others = (
        {"activity": "", "files": (), "completion": Completion(times=TaskTimes(rendering=s))}
        for s in (0.5, 2.0, 0.5)
    )
    batch = tuple(
        TaskResult(task=no, attempt=AttemptId(farm.fresh()), epoch=1, **one)
        for no, one in enumerate(others, 2)
    )
    farm.decide(
        jd.CompleteWithResults(
            job=job, task=1, worker=anna, attempt=given.attempt, batch=batch, **first
        )
    )
    took = farm.query("SELECT ended_ms - started_ms FROM attempts ORDER BY task_no")
    assert [round(ms / 1000) for (ms,) in took] == [1, 4, 1]
