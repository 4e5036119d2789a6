"""Reports on jobs in JSON: unknown values are left out, never null."""

from flamenco_p2p.farm.job_reports import (
    Code,
    Reason,
    WorkerCode,
    WorkerEligibility,
)
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.wire.job_reports import render_counts, render_waiting_reasons
from tests.unit.wire import examples as the
from tests.unit.wire.examples import as_json


def test_counts_contain_their_total() -> None:
    counts = {JobStatus.ACTIVE: 2, JobStatus.FAILED: 1}
    assert as_json(render_counts(counts)) == {"total": 3, "jobs": {"active": 2, "failed": 1}}


def test_reasons_contain_workers_and_a_remedy_if_there_is_one() -> None:
    about = WorkerEligibility(
        id=the.WORKER_ID, name="attic", code=WorkerCode.FREE, sentence="Free."
    )
    reasons = (
        Reason(code=Code.SOON, sentence="Soon.", workers=(about,)),
        Reason(code=Code.PAUSED, sentence="It is paused.", remedy="Resume it."),
    )
    of_job = as_json(render_waiting_reasons(the.PLAIN_JOB, reasons))
    assert of_job == {
        "job_id": the.JOB_TEXT,
        "status": "queued",
        "reasons": [
            {
                "code": "soon",
                "sentence": "Soon.",
                "workers": [
                    {"id": the.WORKER_TEXT, "name": "attic", "code": "free", "sentence": "Free."}
                ],
            },
            {
                "code": "paused",
                "sentence": "It is paused.",
                "remedy": "Resume it.",
                "workers": [],
            },
        ],
    }
    of_task = as_json(render_waiting_reasons(the.PLAIN_JOB, reasons, the.PLAIN_TASK))
    assert of_task["task_id"] == the.TASK_TEXT
