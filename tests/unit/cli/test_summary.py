"""Jobs in a table have the same states as on the page, and are filtered by them."""

from flamenco_p2p.cli.summary import (
    StateFilter,
    activity_text,
    notice_lines,
    state_text,
    waiting_text,
)
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.common.jobs.progress import progress_text
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.job_views import JobView
from flamenco_p2p.library.lookup import ListedSet
from flamenco_p2p.library.views import view_of
from flamenco_p2p.wire.jobs import Job


def job(status: str, state: str = "") -> Job:
    known = {"state": state, "done": 1000, "total": 2000, "noun": "frame", "machines": 0}
    steps = {"status": status, "steps_completed": 3, "steps_total": 5}
    return as_record(steps | ({"summary": known} if state else {}), Job)


def test_flamencos_manager_tells_only_the_status_and_steps() -> None:
    assert (state_text(job("active")), view_of(job("active")).progress) == (
        "active",
        "3 of 5 steps",
    )


def test_large_numbers_are_readable() -> None:
    assert progress_text(1000, 2000, "frame", "", "rendering") == "1,000 of 2,000 frames"


def test_states_and_statuses_can_be_mixed() -> None:
    wanted = StateFilter("waiting,failed")
    assert wanted.statuses == "active,failed,queued,requeueing"
    found = [job("active", "rendering"), job("active", "waiting"), job("failed", "failed")]
    assert [wanted.fits(one) for one in found] == [False, True, True]
    assert not wanted.is_exact
    assert StateFilter("active,completed").is_exact


def test_the_next_action_is_one_command_for_the_job_that_it_concerns() -> None:
    repair = {"kind": "repair", "label": "Use “{Left}”", "jobs": ["member"]}
    view = {"notices": [{"details": "No camera.", "actions": [repair]}], "action": repair}
    assert notice_lines("set", as_record(view, JobView)) == [
        "No camera.",
        "Use “{Left}”: flamenco-p2p repair member",
    ]
    retry = {"action": {"kind": "retry", "jobs": ["member"]}}
    assert notice_lines("set", as_record(retry, JobView))[0].endswith("flamenco-p2p requeue set")


def test_a_job_that_starts_soon_needs_no_explanation() -> None:
    def explained(severity: str) -> str:
        notice = {"topic": "waiting", "severity": severity, "details": "No one.", "remedy": "Wake."}
        return waiting_text(as_record({"view": {"notices": [notice]}}, Job))

    assert (explained("detail"), explained("info")) == ("", "No one. Wake.")


def test_a_deleted_set_is_summed_up_from_its_jobs() -> None:
    jobs = [as_record({"view": {"state": state}}, Job) for state in ("failed", "done")]
    whole = view_of(ListedSet("s", "chair", 3, jobs))
    assert (whole.state, whole.progress) == ("failed", "1 of 3 jobs")
    assert whole.states == "1 done, 1 failed, 1 missing"


def test_a_job_that_goes_on_does_not_show_why_it_had_stopped() -> None:
    def shown(status: str) -> str:
        job = {"status": status, "activity": "Failed: no disk", "cause": Cause.FAILED_TASK.value}
        return activity_text(as_record(job, Job))

    assert (shown("failed"), shown("active")) == ("Failed: no disk", "")
