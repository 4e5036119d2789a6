"""What people read about jobs in which frames failed, and about those that were stopped."""

from msgspec.structs import replace

from flamenco_p2p.common.notices import errors
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.files import Blob, Checkout
from flamenco_p2p.farm.jobs import Job, Tally
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.activities import quoted_error
from flamenco_p2p.rules.jobs.job_summary import job_summary
from tests.unit.notices import error_of
from tests.unit.wire import examples as the

NO_CAMERA = "All frames tried so far fail alike, on anna, bert: The scene “Shot” has no camera."


def job(*, frames: int, per_task: int, tally: Tally, activity: str = "") -> Job:
    """Return a job with a video of all frames; it has ended if it has no task left to do."""
    settings = f'{{"frames": "1-{frames}"}}'.encode()
    has_ended = not tally.ready and not tally.active
    return replace(
        the.PLAIN_JOB, spec=replace(the.PLAIN_SPEC, settings=settings), tally=tally,
        status=JobStatus.FAILED if has_ended or activity else JobStatus.ACTIVE, activity=activity,
        error=quoted_error(activity) if activity else None,
        steps_total=frames + 1, steps_done=tally.done * per_task,
    )  # fmt: skip


def test_a_stopped_job_says_why_and_what_helps() -> None:
    stopped = job(frames=40, per_task=1, tally=Tally(total=41, ready=40), activity=NO_CAMERA)
    error = error_of("The scene “Shot” has no camera.", errors.NO_CAMERA, workers="anna, bert")
    stopped = replace(stopped, cause=Cause.SCENE, error=error)
    summary = job_summary(stopped, machines=0)
    assert summary.reason.startswith(f"{NO_CAMERA} In Blender, choose the scene's camera")
    assert summary.can_retry  # its file can be saved again in its place
    copied = replace(stopped.spec, checkout=Checkout(manifest=Blob("0" * 64, 1)))
    assert not job_summary(replace(stopped, spec=copied), machines=0).can_retry


def test_an_old_activity_is_no_reason_for_failed_frames() -> None:
    ended = job(frames=40, per_task=1, tally=Tally(total=41, done=39, failed=1), activity="resumed")
    summary = job_summary(ended, machines=0)
    assert (summary.reason, summary.failure, summary.can_retry) == ("", "", True)


def test_a_requeued_job_is_rendering_while_its_tasks_run() -> None:
    requeued = replace(the.PLAIN_JOB, status=JobStatus.QUEUED)
    assert [job_summary(requeued, machines).state for machines in (0, 1)] == [
        "waiting",
        "rendering",
    ]
