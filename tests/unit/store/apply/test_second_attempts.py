"""The result of a second attempt replaces that of the first one, in one decision."""

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.files import Blob, Checkout, OutputFile
from flamenco_p2p.farm.ids import AttemptId, JobId, WorkerId
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from tests.unit.store.in_memory_farm import FarmOnPaper

CHECKOUT = Checkout(manifest=Blob("ab" * 32, 24))
FILE = OutputFile("1.png", "cd" * 32, 9)


def second(
    farm: FarmOnPaper, job: JobId, worker: WorkerId, epoch: int, blocked: WorkerId | None = None
) -> jd.UseSecondAttempt:
    return jd.UseSecondAttempt(
        job=job, task=1, worker=worker, attempt=AttemptId(farm.fresh()), started_ms=1,
        epoch=epoch, files=(FILE,), why="Frame 1 was black", activity="Completed", blocked=blocked,
    )  # fmt: skip


def outcomes(farm: FarmOnPaper, job: JobId) -> list[tuple[str, str]]:
    return farm.query(
        "SELECT outcome, message FROM attempts WHERE job_id = ? AND task_no = 1"
        " ORDER BY started_ms DESC", job,
    )  # fmt: skip


def test_a_running_task_is_taken_from_its_slow_worker(farm: FarmOnPaper) -> None:
    job = farm.job([()], checkout=CHECKOUT)
    slow, quick = farm.worker(), farm.worker()
    farm.decide(farm.assignment(job, 1, slow))
    farm.decide(second(farm, job, quick, epoch=1))
    assert farm.statuses(job) == [TaskStatus.COMPLETED]
    assert farm.task_row(job, 1).worker == quick
    assert farm.leases() == {}
    assert outcomes(farm, job) == [("canceled", "Frame 1 was black"), ("completed", "Completed")]


def test_a_wrong_result_is_replaced_and_what_used_it_runs_again(farm: FarmOnPaper) -> None:
    job = farm.job([(), (1,)], checkout=CHECKOUT)
    bad, good = farm.worker(), farm.worker()
    farm.render(job, 1, 2, worker=bad)
    assert farm.job_status(job) is JobStatus.COMPLETED
    decision = second(farm, job, good, epoch=2, blocked=bad)
    farm.decide(decision)
    assert farm.task_row(job, 1).worker == good
    assert farm.statuses(job) == [TaskStatus.COMPLETED, TaskStatus.QUEUED]
    assert farm.job_status(job) is JobStatus.ACTIVE
    assert isinstance(farm.refusal_of(farm.assignment(job, 2, bad)), Conflict)
    farm.decide(decision)  # repeated after a lost answer
    assert farm.job_record(job).epoch == 2


def test_a_task_that_was_requeued_meanwhile_stays_as_it_is(farm: FarmOnPaper) -> None:
    job = farm.job([()], checkout=CHECKOUT)
    worker = farm.worker()
    farm.decide(jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity="again"))
    refusal = farm.refusal_of(second(farm, job, worker, epoch=1))
    assert "requeued" in refusal.problem
    assert farm.statuses(job) == [TaskStatus.QUEUED]
