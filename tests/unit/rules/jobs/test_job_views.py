"""The views of jobs and sets: which notices they have, and which action is next."""

import itertools

import pytest
from msgspec.structs import replace

from flamenco_p2p.common.jobs.progress import KINDS
from flamenco_p2p.common.notices import Notice, errors, said
from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.holds import HoldSummary
from flamenco_p2p.farm.ids import JobId, NodeId, format_id
from flamenco_p2p.farm.job_reports import Code, JobState, JobSummary, Reason, Repair, RepairKind
from flamenco_p2p.farm.job_views import ActionKind, JobView, Severity
from flamenco_p2p.farm.jobs import SetMember, Tally
from flamenco_p2p.farm.kept import KeptFrames, KeptFrom
from flamenco_p2p.farm.stalls import AwaitedTransfers, LateResults
from flamenco_p2p.farm.statuses import JobStatus, WorkerStatus
from flamenco_p2p.rules.jobs.job_sets import ARRIVAL_MS
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.rules.jobs.job_views import JobFacts, job_view
from flamenco_p2p.rules.jobs.set_views import set_view
from flamenco_p2p.rules.jobs.waiting_facts import FarmContext, JobWork
from flamenco_p2p.rules.jobs.waiting_reasons import job_waiting_reasons
from tests.unit.rules.jobs.test_waiting_reasons import (
    ANNA,
    BERTA,
    FREE,
    GPU,
    OTHER,
    THIS,
    WITHOUT_CARD,
    job,
    worker,
)

CAMERA = Repair(kind=RepairKind.CAMERA, label="Use the camera")
ASLEEP = worker("carla", status=WorkerStatus.ASLEEP)
RUNNING = job(JobStatus.ACTIVE, tally=Tally(total=5, ready=4, active=1))
FAILED = job(JobStatus.FAILED, error=Notice(errors.NO_CAMERA))
PAUSED, DONE = job(JobStatus.PAUSED), job(JobStatus.COMPLETED)
TO_APPROVE = job(JobStatus.PAUSED, cause=Cause.TEST_FRAMES)


def facts(the_job, context: FarmContext = FREE, **summary) -> JobFacts:
    machines = the_job.tally.active
    counts = {"done": 0, "total": 5, "noun": "frame", "machines": machines}
    return JobFacts(
        job=the_job,
        summary=JobSummary(state=job_state(the_job, machines), **(counts | summary)),
        reasons=job_waiting_reasons(the_job, ("blender",), context),
        top_priority=70,
    )


def said_by(view: JobView) -> tuple[list[str], str]:
    return [one.code for one in view.notices], view.action.kind if view.action else ""


def whole(*members: JobFacts, size: int = 0, deleted: int = 0) -> JobView:
    """Return the view of a set, whose jobs are labelled a, b, and so on."""
    named = []
    for at, one in enumerate(members):
        member = SetMember(id="s", name="s", size=size or len(members), labels={"v": "abcd"[at]})
        spec = replace(one.job.spec, in_set=member)
        named.append(replace(one, job=replace(one.job, id=JobId(bytes([at]) * 16), spec=spec)))
    return set_view(named, [one.job for one in named] + [DONE] * deleted, 20)


def test_every_state_has_a_kind() -> None:
    assert {*KINDS} == {*JobState}


def test_kept_frames_are_told_before_holds() -> None:
    versions = (KeptFrom(job_id="1", name="shot v1", frames="1"),)
    kept = KeptFrames(count=1, frames="1", proved=True, versions=versions)
    holds = HoldSummary(copied=1, saved_s=1, sentence="It has copied a frame.")
    view = job_view(replace(facts(DONE), kept=kept, holds=holds))
    assert [one.code for one in view.notices] == [codes.KEPT, codes.HOLDS]


def test_every_reason_for_waiting_has_a_line() -> None:
    ends = {Code.COMPLETED, Code.FAILED, Code.CANCELED, Code.DELETING, Code.ALL_FAILED}
    assert {*Code} - {*codes.WAITING} == ends | {Code.DEPENDENCY_FAILED}  # that is a task's


@pytest.mark.parametrize(
    ("the_job", "done", "expected"),
    [
        (job(), 5, "5 of 5 frames, later steps remain"),
        (job(), 2, "2 of 5 frames"),
        (RUNNING, 5, "5 of 5 frames"),
        (DONE, 5, "5 frames"),
    ],
)
def test_a_job_that_waits_with_all_its_frames_says_what_is_left(the_job, done, expected) -> None:
    assert job_view(facts(the_job, done=done)).progress == expected


@pytest.mark.parametrize(
    ("the_job", "context", "code", "action"),
    [
        (job(), FREE, "waits-soon", ""),
        (PAUSED, FREE, "waits-paused", "resume"),
        (TO_APPROVE, FREE, codes.TO_APPROVE, "approve"),
        (job(), replace(FREE, farm_is_paused=True), "waits-farm-paused", "resume-farm"),
        (job(), FarmContext(workers=(ASLEEP,)), "waits-not-awake", "wake"),
        (job(worker_tag=GPU), FREE, "waits-no-tag", "tag-machine"),
        (
            job(device=DeviceNeed(gpu=True)),
            FarmContext(workers=(WITHOUT_CARD,)),
            "waits-no-device",
            "allow-cpu",
        ),
        (
            job(),
            replace(FREE, work={ANNA.id: JobWork(OTHER, ("a",))}, jobs_ahead=1, tasks_ahead=1),
            "waits-busy",
            "set-priority",
        ),
        (
            job(),
            replace(FREE, is_held=True, condition=Reason(Code.HELD_UP, "…")),
            "waits-held-up",
            "continue",
        ),
    ],
)
def test_a_waiting_job_says_why_and_offers_what_helps(the_job, context, code, action) -> None:
    assert said_by(job_view(facts(the_job, context))) == ([code], action)


def test_a_job_that_renders_as_fast_as_it_can_has_no_notice() -> None:
    work = {ANNA.id: JobWork(THIS, ("a",)), BERTA.id: JobWork(OTHER, ("b",))}
    assert said_by(job_view(facts(RUNNING, FarmContext(workers=(ANNA, BERTA), work=work)))) == (
        [],
        "",
    )


def test_a_limit_is_a_detail_only_while_the_job_renders() -> None:
    limited = replace(FREE, condition=Reason(Code.LIMIT, "…"))
    working = replace(limited, work={ANNA.id: JobWork(THIS, ("a",))})
    assert [one.severity for one in job_view(facts(job(), limited)).notices] == [Severity.INFO]
    assert [one.severity for one in job_view(facts(RUNNING, working)).notices] == [Severity.DETAIL]


def test_a_job_names_the_machine_that_has_gone_with_its_frame() -> None:
    gone = worker(status=WorkerStatus.OFFLINE)
    context = FarmContext(workers=(gone,), work={gone.id: JobWork(THIS, ("a",))})
    assert said_by(job_view(facts(RUNNING, context)))[0][0] == "waits-running"


def test_only_machines_that_a_reason_does_not_explain_are_listed() -> None:
    def listed(*workers) -> list[str]:
        [notice] = job_view(facts(job(worker_tag=GPU), FarmContext(workers=workers))).notices
        return [one.name for one in notice.machines]

    assert listed(ANNA, BERTA) == []
    assert listed(ANNA, replace(ASLEEP, tags=(GPU,))) == ["carla", "anna"]


def test_a_repair_comes_before_trying_again_and_takes_the_place_of_advice() -> None:
    stopped = {"failure": "No camera.", "reason": "All fail alike. Choose.", "can_retry": True}
    view = job_view(facts(FAILED, repair=CAMERA, **stopped))
    assert said_by(view) == ([errors.NO_CAMERA], "repair")
    assert (view.notices[0].details, view.notices[0].remedy) == ("No camera.", "")
    assert said_by(job_view(facts(FAILED, **stopped))) == ([errors.NO_CAMERA], "retry")
    assert said_by(job_view(facts(FAILED, **stopped | {"can_retry": False})))[1] == ""


def test_what_failed_in_a_stopped_job_is_requeued_only_after_its_approval() -> None:
    assert said_by(job_view(facts(PAUSED, can_retry=True)))[1] == "requeue"
    assert said_by(job_view(facts(TO_APPROVE, can_retry=True)))[1] == "approve"


def with_late_frames(frames: int, the_job=DONE, done: int = 5) -> JobFacts:
    late = LateResults(
        job_name="shot", is_job_completed=the_job is DONE, files=frames + 1, frames=frames, tasks=1,
        receiver=NodeId(bytes(16)), receiver_name="laptop", holders=("desk",),
    )  # fmt: skip
    return replace(facts(the_job, done=done), transfers=AwaitedTransfers(results=late))


def test_no_bar_is_full_while_frames_or_only_the_video_are_late() -> None:
    view = job_view(with_late_frames(2))
    assert (view.state, view.share, view.progress) == ("waiting", 0.6, "3 of 5 frames delivered")
    assert job_view(with_late_frames(0)).share < 1
    assert job_view(with_late_frames(2, RUNNING)).share == 0.6


def test_a_job_tells_of_a_stalled_delivery_while_it_still_renders() -> None:
    view = job_view(with_late_frames(2, RUNNING, done=3))
    assert (view.state, view.progress) == ("rendering", "3 of 5 frames")
    assert view.notices[-1].line == "laptop cannot reach the results on desk"


def test_a_set_waits_for_the_late_results_of_one_job_unless_another_has_failed() -> None:
    view = whole(facts(DONE, done=5), with_late_frames(2))
    assert (view.state, view.share, view.states) == ("waiting", 0.8, "1 done, 1 waiting")
    assert (view.main.kind, view.notices[0].code) == ("open-folder", codes.DELIVERY_STALLED)
    assert whole(with_late_frames(2), facts(FAILED)).state == "failed"


def test_files_on_their_way_are_a_detail_until_they_are_late() -> None:
    usual = replace(facts(DONE), delivery=said("", codes.UNDELIVERED), undelivered=2)
    views = [job_view(one) for one in (usual, with_late_frames(2))]
    assert [one.notices[0].severity for one in views] == [Severity.DETAIL, Severity.ERROR]
    assert whole(usual, usual).undelivered == 4


def test_the_state_of_a_set_does_not_depend_on_the_order_of_its_jobs() -> None:
    members = [facts(one) for one in (PAUSED, TO_APPROVE, DONE, FAILED)]
    views = [whole(*some) for some in itertools.permutations(members)]
    assert {(one.state, one.progress, one.action.kind) for one in views} == {
        (JobState.APPROVAL, "1 of 4 jobs, 1 failed", ActionKind.APPROVE)
    }
    assert views[0].action.jobs == ()  # so it takes jobs that arrive later


def test_a_failure_keeps_its_own_action_while_an_approval_is_next() -> None:
    view = whole(facts(TO_APPROVE), facts(FAILED, failure="No camera.", can_retry=True))
    assert [[one.kind for one in notice.actions] for notice in view.notices] == [
        ["retry"],
        ["approve"],
    ]


@pytest.mark.parametrize(
    ("the_job", "summary", "main"),
    [
        (RUNNING, {}, ActionKind.PAUSE),
        (PAUSED, {}, ActionKind.RESUME),
        (TO_APPROVE, {}, ActionKind.APPROVE),
        (DONE, {}, ActionKind.OPEN_FOLDER),
        (job(JobStatus.CANCELED), {}, ActionKind.REQUEUE),
        (FAILED, {"failure": "No camera.", "can_retry": True}, ActionKind.RETRY),
        (FAILED, {"failure": "No camera."}, ActionKind.RENDER_AGAIN),
    ],
)
def test_each_state_has_a_main_action(the_job, summary, main) -> None:
    assert job_view(facts(the_job, **summary)).main.kind is main


def test_a_listed_failure_has_its_remedy() -> None:
    (notice,) = job_view(facts(FAILED, failure="No camera.")).notices
    assert notice.remedy


def test_a_set_counts_its_canceled_jobs_unless_all_are() -> None:
    canceled = facts(job(JobStatus.CANCELED))
    assert whole(facts(DONE), canceled).progress == "1 of 2 jobs, 1 canceled"
    assert whole(canceled, canceled).progress == "0 of 2 jobs"


def test_a_set_expects_missing_jobs_but_not_deleted_ones() -> None:
    done = facts(DONE, done=5)
    view = whole(done, size=4)
    assert (view.state, view.share, view.expected_until_ms) == ("partly done", 0.25, ARRIVAL_MS)
    assert said_by(view) == ([codes.MISSING_JOBS], "")
    assert whole(done, size=2, deleted=1).expected_until_ms == 0
    assert (whole(done, done).state, whole(done, done).progress) == ("done", "2 jobs")


def test_a_set_has_each_problem_once_with_its_jobs_and_one_action_for_them() -> None:
    failed = facts(FAILED, failure="No camera.", repair=CAMERA, needs_attention=True)
    view = whole(facts(job()), failed, facts(DONE), failed)
    assert said_by(view) == ([errors.NO_CAMERA, "waits-soon"], "repair")
    assert [one.name for one in view.notices[0].jobs] == ["b", "d"]
    assert view.action.jobs == tuple(format_id(bytes([at]) * 16) for at in (1, 3))


def test_a_set_renders_while_its_machines_go_from_one_job_to_the_next() -> None:
    busy = replace(FREE, work={ANNA.id: JobWork(THIS, ("a",))})
    view = whole(replace(facts(DONE), had_machine=True), facts(job(), busy))
    assert (view.state, view.notices) == (JobState.RENDERING, ())
    assert whole(facts(DONE), facts(job(), busy)).state is JobState.WAITING
