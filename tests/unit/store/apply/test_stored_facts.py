"""Facts of decisions are stored in columns, and are read from there instead of from sentences."""

from msgspec.structs import replace

from flamenco_p2p.common.notices import Notice, causes, said
from flamenco_p2p.common.protocol.keys import KeySet
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.completion import Completion, OpenedFile, Read, RecordedKey, TaskTimes
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.raw_passes import PassReport
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.store.reads.history import TaskHistory
from tests.unit.store.in_memory_farm import BEGINNING_MS
from tests.unit.store.reads.test_task_history import run_query


def pause(job, activity, cause):
    return jd.SetDesiredState(job=job, desired=DesiredState.PAUSED, activity=activity, cause=cause)


def only_attempt(farm, job):
    (attempt,) = run_query(farm, lambda reads: TaskHistory(reads).attempts(TaskKey(job, 1)))
    return attempt


def test_a_cause_counts_whatever_the_activity_says(farm):
    jobs = farm.job(), farm.job()
    farm.decide(pause(jobs[0], "In other words", Cause.TEST_FRAMES))
    farm.decide(pause(jobs[1], str(Notice(causes.TEST_FRAMES)), Cause.OTHER))
    assert [farm.job_record(job).cause for job in jobs] == [Cause.TEST_FRAMES, Cause.OTHER]
    assert farm.query("SELECT about FROM journal WHERE deed = 'to-look-at'") == [(jobs[0],)]


def test_an_empty_activity_gets_the_wording_of_its_notice_or_cause(farm):
    job, anna, why = farm.job(), farm.worker(), Notice(causes.RESTARTED)
    farm.assign(job, 1, anna)
    farm.decide(jd.HandBackTasks(worker=anna, notice=why))
    attempt = only_attempt(farm, job)
    assert (attempt.cause, attempt.message) == (why, "Its machine has restarted.")
    assert farm.task_row(job, 1).activity == attempt.message
    farm.decide(pause(job, "", Cause.TEST_FRAMES))
    assert farm.job_record(job).activity.startswith("Its test frames are there")


def test_a_job_that_a_person_has_failed_has_an_error_until_it_is_requeued(farm):
    job = farm.job()
    farm.decide(jd.FailJob(job=job, epoch=1, activity="Too dark", cause=Cause.MARKED_FAILED))
    assert farm.job_record(job).error == said("Too dark")
    farm.requeue_job(job)
    assert farm.job_record(job).error is None


def test_a_completion_is_read_as_it_was_reported(farm):
    job, anna = farm.job(), farm.worker()
    attempt = farm.assign(job, 1, anna).attempt
    reported = Completion(
        peak_bytes=5,
        times=TaskTimes(rendering=2.0),
        notices=(said("It is dark."),),
        reads=(Read("//sizes.csv", size=3),),
        keys=(RecordedKey(1, KeySet(*"abc"), "5.2"),),
        opened=(OpenedFile("shot.blend", 3, 9),),
        raw_passes=PassReport(names=((1, "0" * 40),)),
    )
    message = "Completed (rendering 1.00 s). It is late."
    farm.decide(farm.completion(job, 1, anna, attempt, activity=message, completion=reported))
    assert only_attempt(farm, job).completion == reported
    assert run_query(farm, lambda reads: TaskHistory(reads).script_reads(job)) == {*reported.reads}
    remarks = run_query(farm, lambda reads: TaskHistory(reads).completion_remarks(job))
    assert remarks == [(anna, said("It is dark."))]


def test_malformed_names_are_dropped_from_the_needs_of_a_job(farm):
    needed = DeviceNeed(gpu=True, features=("WEBP",), secondary=("CYCLES",), unfit=("4.2", "x"))
    job = farm.job(device=needed)
    farm.decide(jd.AddDeviceNeed(job=job, device=DeviceNeed(features=("CYCLES", "not one"))))
    expected = replace(needed, features=("CYCLES", "WEBP"), unfit=("4.2",))
    assert farm.job_record(job).spec.device == expected


def test_only_the_tombstones_of_temporary_workers_are_forgotten(farm):
    temporary, lasting = farm.registered_worker(), farm.worker()
    farm.decide(
        d.SignOnWorker(
            worker=temporary, name="cloud", address="", software="", task_types=(),
            can_restart=False, is_temporary=True,
        )
    )  # fmt: skip
    for worker in (temporary, lasting):
        farm.decide(d.RemoveWorker(worker=worker))
    farm.wait(10)
    farm.decide(d.ForgetRequests(before=(BEGINNING_MS + 5000) << 16))
    assert farm.query("SELECT worker_id FROM workers") == [(lasting,)]
