"""How decisions about jobs change the farm."""

from collections.abc import Callable
from typing import Any

import pytest

from flamenco_p2p.common.errors import Conflict, Unfitting, Unknown
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.events import JobChanged, JobRemoved, TaskLeaseChanged
from flamenco_p2p.farm.ids import JobId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import BlenderNeed
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, JobStatus
from tests.unit.store.in_memory_farm import FarmOnPaper, packed, spec

ACTIVE, PAUSED, CANCELED = DesiredState.ACTIVE, DesiredState.PAUSED, DesiredState.CANCELED
FRAMES_AND_VIDEO = ((), (), (1, 2))


# --- submission


def test_a_job_is_invisible_until_all_its_tasks_have_arrived(farm: FarmOnPaper) -> None:
    job = farm.begun_job()
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1, 2], {2: [1]})))
    assert farm.job_status(job) is JobStatus.UNDER_CONSTRUCTION
    assert farm.events == []
    farm.decide(jd.CompleteJob(job=job, task_count=2))
    assert farm.job_status(job) is JobStatus.QUEUED
    (event,) = farm.events
    assert isinstance(event, JobChanged)
    assert event.previous is None
    assert event.job == farm.job_record(job)
    assert (event.job.tally.total, event.job.tally.ready, event.job.steps_total) == (2, 1, 20)


def test_a_job_keeps_all_fields_of_its_submission(farm: FarmOnPaper) -> None:
    fields: dict[str, Any] = {
        "name": "Ünïcode", "type": "t", "priority": -3, "settings": b'{"a":1}',
        "metadata": {"k": "v"}, "submitter_platform": "windows", "submitter": "s", "owner": "o",
        "comment": "c", "time_zone": "Europe/Amsterdam", "shaman_checkout_id": "x/y",
        "worker_tag": TagId(b"tag"), "blender": BlenderNeed(major=4, minor=2, newer_allowed=False),
        "desired": PAUSED,
    }  # fmt: skip
    job = farm.job(**fields)
    assert farm.job_record(job).spec == spec(**fields)
    assert farm.job_status(job) is JobStatus.PAUSED


def test_a_slice_that_arrives_twice_counts_once(farm: FarmOnPaper) -> None:
    job = farm.begun_job()
    part = jd.AddTasks(job=job, slice=1, payload=packed([1, 2], {}))
    farm.decide(part)
    farm.decide(part)
    assert farm.job_record(job).tally.total == 2


@pytest.mark.parametrize(
    ("number", "payload"),
    [
        pytest.param(3, packed([2], {}), id="a slice is missing"),
        pytest.param(2, packed([3], {}), id="a task is missing"),
        pytest.param(2, packed([1], {}), id="a task comes twice"),
        pytest.param(2, packed([2], {3: [1]}), id="a dependency of an unknown task"),
        pytest.param(2, packed([2], {0: [1]}), id="a dependency of task 0"),
    ],
)
def test_a_slice_out_of_order_is_refused_completely(
    farm: FarmOnPaper, number: int, payload: bytes
) -> None:
    job = farm.begun_job()
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1], {})))
    refusal = farm.refusal_of(jd.AddTasks(job=job, slice=number, payload=payload))
    assert isinstance(refusal, Conflict)
    farm.decide(jd.AddTasks(job=job, slice=2, payload=packed([2], {2: [1]})))
    farm.decide(jd.CompleteJob(job=job, task_count=2))


def test_dependencies_may_follow_in_later_slices(farm: FarmOnPaper) -> None:
    job = farm.begun_job()
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1, 2, 3], {3: [1]})))
    farm.decide(jd.AddTasks(job=job, slice=2, payload=packed([], {3: [2], 2: [1]})))
    farm.decide(jd.CompleteJob(job=job, task_count=3))
    assert farm.job_record(job).tally.ready == 1
    assert farm.query("SELECT before, unmet FROM tasks ORDER BY task_no") == [
        (0, 0),
        (1, 1),
        (2, 2),
    ]


def test_a_job_with_missing_tasks_does_not_start(farm: FarmOnPaper) -> None:
    job = farm.begun_job()
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1], {})))
    assert isinstance(farm.refusal_of(jd.CompleteJob(job=job, task_count=2)), Conflict)


def test_nothing_is_added_to_a_complete_job(farm: FarmOnPaper) -> None:
    job = farm.job()
    refusal = farm.refusal_of(jd.AddTasks(job=job, slice=2, payload=packed([2], {})))
    assert isinstance(refusal, Conflict)


def test_submitting_an_existing_job_again_changes_nothing(farm: FarmOnPaper) -> None:
    job = farm.job()
    before = farm.dump(without=("meta",))
    farm.decide(jd.BeginJob(job=job, spec=spec(name="another")))
    farm.decide(jd.CompleteJob(job=job, task_count=1))
    assert farm.dump(without=("meta",)) == before


def test_a_job_without_tasks_is_completed_at_once(farm: FarmOnPaper) -> None:
    assert farm.job_status(farm.job(())) is JobStatus.COMPLETED


def test_decisions_about_an_unknown_job_are_refused(farm: FarmOnPaper) -> None:
    job, worker = farm.fresh_job(), farm.worker()
    for decision in (
        jd.AddTasks(job=job, slice=1, payload=packed([1], {})),
        jd.CompleteJob(job=job, task_count=1),
        jd.RequestDeletion(job=job),
        jd.SetDesiredState(job=job, desired=PAUSED, activity=""),
        jd.SetPriority(job=job, priority=1),
        jd.FailJob(job=job, epoch=1, activity=""),
        jd.RequeueJob(job=job, epoch=2, activity=""),
        jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity=""),
        jd.SetTaskOutcome(job=job, task=1, epoch=1, outcome=AttemptOutcome.CANCELED, activity=""),
        jd.ClearBlock(job=job, worker=worker, task_type="blender"),
        farm.assignment(job, 1, worker),
        farm.completion(job, 1, worker),
        farm.failure(job, 1, worker),
    ):
        assert isinstance(farm.refusal_of(decision), Unknown), decision


# --- requests


def test_pausing_lets_running_tasks_finish_and_assigns_no_more(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.want(job, PAUSED)
    assert farm.job_status(job) is JobStatus.PAUSE_REQUESTED
    assert farm.statuses(job) == ["active", "paused"]
    assert isinstance(farm.refusal_of(farm.assignment(job, 2, bert)), Conflict)
    farm.decide(farm.completion(job, 1, anna))
    assert farm.job_status(job) is JobStatus.PAUSED
    farm.want(job, ACTIVE)
    assert farm.job_status(job) is JobStatus.ACTIVE
    assert farm.statuses(job) == ["completed", "queued"]


def test_a_soft_failure_does_not_cancel_a_pause(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.want(job, PAUSED)
    farm.decide(farm.failure(job, 1, anna))
    assert farm.job_status(job) is JobStatus.PAUSED
    assert farm.statuses(job) == ["paused", "paused"]
    farm.want(job, ACTIVE)
    assert farm.statuses(job) == ["soft-failed", "queued"]


def test_a_pausing_job_is_paused_once_its_last_worker_signs_off(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.want(job, PAUSED)
    farm.decide(d.SignOffWorker(worker=anna, activity="left"))
    assert farm.job_status(job) is JobStatus.PAUSED


def test_canceling_takes_the_tasks_from_their_workers_at_once(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.want(job, CANCELED)
    assert farm.job_status(job) is JobStatus.CANCELED
    assert farm.statuses(job) == ["canceled", "canceled"]
    assert farm.held() == {}
    assert TaskLeaseChanged(worker=anna, task=TaskKey(job, 1)) in farm.events
    (changed,) = [event for event in farm.events if isinstance(event, JobChanged)]
    assert (changed.previous, changed.refresh_tasks) == (JobStatus.ACTIVE, True)


def test_canceling_a_pausing_job_stops_its_running_tasks(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.want(job, PAUSED)
    farm.want(job, CANCELED)
    assert (farm.job_status(job), farm.held()) == (JobStatus.CANCELED, {})


def test_a_late_failure_does_not_restart_a_canceled_job(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.want(job, CANCELED)
    assert isinstance(farm.refusal_of(farm.failure(job, 1, anna)), Conflict)
    assert farm.job_status(job) is JobStatus.CANCELED


def test_a_task_completed_after_canceling_counts_and_the_job_stays_canceled(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.want(job, CANCELED)
    farm.decide(farm.completion(job, 1, anna))
    assert farm.job_status(job) is JobStatus.CANCELED
    assert farm.statuses(job) == ["completed", "canceled"]


def test_a_completed_job_cannot_be_paused_canceled_or_failed(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.render(job, 1, worker=anna)
    for desired in DesiredState:
        decision = jd.SetDesiredState(job=job, desired=desired, activity="")
        assert isinstance(farm.refusal_of(decision), Unfitting)
    assert isinstance(farm.refusal_of(jd.FailJob(job=job, epoch=1, activity="")), Unfitting)


def test_failing_a_job_takes_its_tasks_from_their_workers(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(jd.FailJob(job=job, epoch=1, activity="by hand"))
    assert farm.job_status(job) is JobStatus.FAILED
    assert farm.statuses(job) == ["canceled", "canceled"]
    assert farm.held() == {}


def test_failing_a_job_that_was_requeued_meanwhile_is_refused(farm: FarmOnPaper) -> None:
    job = farm.job()
    farm.requeue_job(job)
    refusal = farm.refusal_of(jd.FailJob(job=job, epoch=1, activity="by hand"))
    assert isinstance(refusal, Conflict)
    assert farm.job_status(job) is JobStatus.QUEUED


def test_a_job_has_the_priority_that_was_set_last(farm: FarmOnPaper) -> None:
    job = farm.job(priority=50)
    farm.decide(jd.SetPriority(job=job, priority=80))
    (event,) = farm.events
    assert isinstance(event, JobChanged)
    assert event.job == farm.job_record(job)
    assert (event.job.priority, event.refresh_tasks) == (80, False)


def test_a_record_is_the_same_before_and_after_a_restart(farm: FarmOnPaper) -> None:
    job = farm.job(priority=50)
    farm.decide(jd.SetPriority(job=job, priority=80))
    farm.want(job, PAUSED)
    (event,) = farm.events
    farm.reopen()
    farm.decide(jd.RequestDeletion(job=job))
    (again,) = farm.events
    assert isinstance(event, JobChanged)
    assert isinstance(again, JobChanged)
    assert again.job.spec == event.job.spec


@pytest.mark.parametrize(
    "make_decision",
    [
        lambda job: jd.SetDesiredState(job=job, desired=DesiredState.ACTIVE, activity="again"),
        lambda job: jd.SetPriority(job=job, priority=50),
        lambda job: jd.SetJobTag(job=job, tag=None),
        lambda job: jd.SetDeleted(job=job, deleted=False),
        lambda job: jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity="again", confirms=True),
        lambda job: jd.ClearBlock(job=job, worker=WorkerId(b"anna"), task_type="blender"),
    ],
)
def test_a_request_that_changes_nothing_is_stored_without_an_event(
    farm: FarmOnPaper, make_decision: Callable[[JobId], d.AnyDecision]
) -> None:
    job = farm.job(priority=50)
    record, index = farm.job_record(job), len(farm.log)
    farm.decide(make_decision(job), asker=Requester("ana", "anna"))
    assert farm.events == []
    assert farm.job_record(job) == record
    assert farm.query("SELECT count(*) FROM journal WHERE mod > ?", index) == [(0,)]
    assert farm.query("SELECT count(*) FROM jobs WHERE mod > ?", index) == [(1,)]


# --- deleting


def test_a_job_marked_for_deletion_gets_no_workers(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.decide(jd.RequestDeletion(job=job))
    marked = farm.job_record(job).delete_requested_ms
    assert marked is not None
    assert isinstance(farm.refusal_of(farm.assignment(job, 1, anna)), Conflict)
    farm.decide(jd.RequestDeletion(job=job))
    assert farm.job_record(job).delete_requested_ms == marked


def test_only_the_id_of_a_removed_job_is_kept(farm: FarmOnPaper) -> None:
    anna, job, other = farm.worker(), farm.job(FRAMES_AND_VIDEO), farm.job()
    farm.render(job, 1, worker=anna)
    farm.assign(job, 2, anna)
    farm.decide(jd.RemoveJob(job=job))
    assert JobRemoved(job=job) in farm.events
    assert TaskLeaseChanged(worker=anna, task=TaskKey(job, 2)) in farm.events
    rows = farm.dump(without=("removed_jobs", "requests"))
    assert not [row for some in rows.values() for row in some if job in row]
    assert farm.query("SELECT job_id FROM removed_jobs") == [(job,)]
    farm.assign(other, 1, anna)


def test_a_removed_job_does_not_come_back(farm: FarmOnPaper) -> None:
    job = farm.job()
    farm.decide(jd.RemoveJob(job=job))
    assert isinstance(farm.refusal_of(jd.BeginJob(job=job, spec=spec())), Conflict)
    part = jd.AddTasks(job=job, slice=1, payload=packed([1], {}))
    assert isinstance(farm.refusal_of(part), Unknown)


def test_an_unknown_job_that_is_removed_can_never_be_submitted(farm: FarmOnPaper) -> None:
    job = farm.fresh_job()
    farm.decide(jd.RemoveJob(job=job))
    assert farm.events == []
    assert isinstance(farm.refusal_of(jd.BeginJob(job=job, spec=spec())), Conflict)
    assert farm.query("SELECT * FROM jobs") == []


def test_submitting_an_incomplete_job_again_starts_over(
    farm: FarmOnPaper,
) -> None:
    job = farm.begun_job(name="the first try")
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1, 2, 3], {2: [1]})))
    farm.decide(jd.BeginJob(job=job, spec=spec(name="the second")))
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1], {})))
    farm.decide(jd.CompleteJob(job=job, task_count=1))
    record = farm.job_record(job)
    assert (record.spec.name, record.tally.total, record.tally.ready) == ("the second", 1, 1)
    assert len(farm.query("SELECT * FROM tasks")) == 1
    assert farm.query("SELECT * FROM dependencies") == []


def test_an_abandoned_job_is_deleted_completely_and_may_be_submitted_again(
    farm: FarmOnPaper,
) -> None:
    job = farm.begun_job()
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1, 2], {2: [1]})))
    farm.decide(jd.AbandonJob(job=job))
    assert not any(farm.dump(without=("meta",)).values())
    farm.decide(jd.BeginJob(job=job, spec=spec()))
    farm.decide(jd.AbandonJob(job=farm.fresh_job()))


def test_a_complete_job_cannot_be_abandoned(farm: FarmOnPaper) -> None:
    job = farm.job()
    farm.decide(jd.AbandonJob(job=job))
    assert farm.job_status(job) is JobStatus.QUEUED


def test_a_job_in_the_bin_stops_and_is_restored_unchanged(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.decide(jd.SetDeleted(job=job, deleted=True))
    assert (farm.job_status(job), farm.held()) == (JobStatus.CANCELED, {})
    farm.decide(jd.SetDeleted(job=job, deleted=False))
    assert farm.job_status(job) is JobStatus.ACTIVE
    assert farm.statuses(job) == ["queued", "queued"]


def test_a_job_that_is_being_deleted_permanently_cannot_be_restored(farm: FarmOnPaper) -> None:
    job = farm.job()
    farm.decide(jd.SetDeleted(job=job, deleted=True))
    farm.decide(jd.RequestDeletion(job=job))
    assert "for good" in str(farm.refusal_of(jd.SetDeleted(job=job, deleted=False)))
