"""Jobs, tasks and workers after two parts of a split farm were merged."""

from collections.abc import Callable, Iterator

import pytest

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.events import (
    FarmIdAdded,
    JobChanged,
    JobRemoved,
    NodeChanged,
    SettingsChanged,
    TagChanged,
    TasksReady,
    TrustedNetworkAdded,
)
from flamenco_p2p.farm.files import Blob, Checkout, OutputFile
from flamenco_p2p.farm.ids import FarmId, NodeId, TagId, TaskKey
from flamenco_p2p.farm.jobs import JobEdit
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.farm.verdicts import Choice, Verdict
from flamenco_p2p.farm.workers import SleepSchedule, Tag
from flamenco_p2p.store.payloads import pack, unpack
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.store.reads.history import TaskHistory
from tests.unit.store.branches import Branch, replicated_rows
from tests.unit.store.in_memory_farm import FarmOnPaper, packed, spec
from tests.unit.store.recalculation import look_at

Split = Callable[[], tuple[Branch, Branch]]


@pytest.fixture
def split(farm: FarmOnPaper) -> Iterator[Split]:
    """Split the farm into two parts."""
    made: list[Branch] = []

    def split() -> tuple[Branch, Branch]:
        made.extend((Branch(farm, 1), Branch(farm, 2)))
        return made[0], made[1]

    yield split
    for branch in made:
        branch.close()


def heal(anna: Branch, bert: Branch) -> None:
    """Merge the data of bert's part into anna's; the other way around has the same result."""
    payloads = anna.payloads(anna.known)
    anna.join(bert, bert.known)
    bert.take(payloads)
    assert replicated_rows(anna) == replicated_rows(bert)
    look_at(anna.path, joined=True)


# --- jobs


def test_jobs_submitted_to_either_part_can_be_rendered_after_the_merge(
    farm: FarmOnPaper, split: Split
) -> None:
    worker = farm.worker()
    anna, bert = split()
    mine, other = anna.job(), bert.job([(), (1,)])
    heal(anna, bert)
    assert {anna.job_status(mine), anna.job_status(other)} == {JobStatus.QUEUED}
    anna.render(other, 1, 2, worker=worker)
    assert anna.job_status(other) is JobStatus.COMPLETED


def test_a_job_is_invisible_until_all_its_rows_were_merged(split: Split) -> None:
    anna, bert = split()
    job = bert.job([(), (1,), ()])
    *most, last = bert.payloads(bert.known, 100)
    assert not [event for event in anna.take(most) if isinstance(event, JobChanged)]
    assert anna.job_status(job) is JobStatus.UNDER_CONSTRUCTION
    (event,) = [one for one in anna.take([last]) if isinstance(one, JobChanged)]
    assert (event.job, event.previous) == (anna.job_record(job), None)
    assert anna.statuses(job) == [TaskStatus.QUEUED] * 3


def test_a_job_that_is_being_merged_cannot_be_submitted_completed_or_abandoned(
    split: Split,
) -> None:
    anna, bert = split()
    job = bert.job([(), ()])
    *most, last = bert.payloads(bert.known, 100)
    anna.take(most)
    slice_ = jd.AddTasks(job=job, slice=1, payload=packed([1, 2], {}))
    for decision in (
        jd.BeginJob(job=job, spec=spec()),
        slice_,
        jd.CompleteJob(job=job, task_count=2),
    ):
        assert isinstance(anna.refusal_of(decision), Conflict)
    anna.decide(jd.AbandonJob(job=job))
    anna.take([last])
    assert anna.job_status(job) is JobStatus.QUEUED


def test_a_complete_job_replaces_an_incomplete_one_of_the_other_part(
    farm: FarmOnPaper, split: Split
) -> None:
    job = farm.begun_job()
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1, 2, 3], {3: [1]})))
    anna, bert = split()
    bert.decide(jd.BeginJob(job=job, spec=spec(name="the script ran again")))
    bert.decide(jd.AddTasks(job=job, slice=1, payload=packed([1, 2], {2: [1]})))
    bert.decide(jd.CompleteJob(job=job, task_count=2))
    heal(anna, bert)
    assert anna.job_record(job).tally.total == 2
    assert anna.job_record(job).spec.name == "the script ran again"


def test_rows_are_refused_without_changes_if_earlier_ones_are_missing(
    split: Split,
) -> None:
    anna, bert = split()
    bert.job([(), (1,), (2,)])
    payloads = bert.payloads(bert.known, 100)
    for lost in range(len(payloads) - 1):
        trial = Branch(anna, 10 + lost)
        refusals = 0
        for payload in payloads[:lost] + payloads[lost + 1 :]:
            trial.advance_clock_for(payload)
            before = trial.dump(without=("meta",))
            if trial.try_decision(d.MergeRows(payload=payload)).refusal is not None:
                refusals += 1
                assert trial.dump(without=("meta",)) == before
        kept = unpack(payloads[lost])[0][0]
        assert refusals or kept in ("task_commands", "dependencies")
        trial.close()


def test_a_removed_job_stays_removed_with_all_changes_of_the_other_part(
    farm: FarmOnPaper, split: Split
) -> None:
    worker, job = farm.worker(), farm.job([(), (1,)])
    anna, bert = split()
    anna.decide(jd.RemoveJob(job=job))
    bert.render(job, 1, worker=worker)
    bert.assign(job, 2, worker)
    events = Branch(bert, 3).take(anna.payloads(anna.known))
    assert JobRemoved(job=job) in events
    heal(anna, bert)
    assert anna.query("SELECT * FROM attempts") == []
    assert isinstance(anna.refusal_of(jd.BeginJob(job=job, spec=spec())), Conflict)


def test_the_later_of_two_requests_wins(farm: FarmOnPaper, split: Split) -> None:
    job = farm.job()
    anna, bert = split()
    bert.decide(jd.SetPriority(job=job, priority=1))
    anna.want(job, DesiredState.PAUSED)
    anna.decide(jd.SetPriority(job=job, priority=2))
    bert.decide(jd.SetPriority(job=job, priority=3))
    heal(anna, bert)
    record = anna.job_record(job)
    assert (record.status, record.priority) == (JobStatus.PAUSED, 3)


def test_a_failed_job_stays_failed_though_the_other_part_requeued_some_tasks(
    farm: FarmOnPaper, split: Split
) -> None:
    worker, job = farm.worker(), farm.job([()] * 30)
    failed = farm.assign(job, 1, worker)
    farm.decide(farm.failure(job, 1, worker, failed.attempt, hard=True))
    given = farm.assign(job, 2, worker)
    anna, bert = split()
    anna.decide(jd.FailJob(job=job, epoch=1, activity="by hand"))
    bert.decide(
        bert.failure(job, 2, worker, given.attempt, hard=True, block=True, epoch=2, retry=(1,))
    )
    heal(anna, bert)
    assert anna.job_status(job) is JobStatus.FAILED
    anna.requeue_tasks(job, 1)
    assert anna.job_status(job) is JobStatus.ACTIVE


# --- tasks


def test_a_finished_frame_stays_finished_though_the_other_part_retried_it(
    farm: FarmOnPaper, split: Split
) -> None:
    worker, other, job = farm.worker(), farm.worker(), farm.job([()] * 30)
    first = farm.assign(job, 1, worker)
    anna, bert = split()
    anna.decide(anna.completion(job, 1, worker, first.attempt))
    bert.decide(bert.failure(job, 1, worker, first.attempt, hard=True))
    given = bert.assign(job, 2, worker)
    bert.decide(
        bert.failure(job, 2, worker, given.attempt, hard=True, block=True, epoch=2, retry=(1,))
    )
    bert.assign(job, 1, other)
    heal(anna, bert)
    assert anna.statuses(job)[0] is TaskStatus.COMPLETED
    assert anna.held() == {}


def test_a_frame_that_a_person_requeued_is_rendered_again(farm: FarmOnPaper, split: Split) -> None:
    worker, job = farm.worker(), farm.job([(), ()])
    anna, bert = split()
    anna.render(job, 1, worker=worker)
    bert.requeue_tasks(job, 1)
    heal(anna, bert)
    assert anna.statuses(job)[0] is TaskStatus.QUEUED


def test_a_task_is_ready_when_the_other_part_has_finished_its_last_dependency(
    farm: FarmOnPaper, split: Split
) -> None:
    worker, job = farm.worker(), farm.job([(), (), (1, 2)])
    anna, bert = split()
    anna.render(job, 1, worker=worker)
    bert.render(job, 2, worker=worker)
    events = Branch(anna, 3).take(bert.payloads(bert.known))
    assert [event.tasks for event in events if isinstance(event, TasksReady)] == [
        (("blender", 50, 3),)
    ]
    heal(anna, bert)
    assert anna.job_record(job).tally.ready == 1


def test_a_task_that_both_parts_assigned_stays_with_one_worker_and_both_may_finish_it(
    farm: FarmOnPaper, split: Split
) -> None:
    one, two, job = farm.worker(), farm.worker(), farm.job()
    anna, bert = split()
    mine, other = anna.assign(job, 1, one), bert.assign(job, 1, two)
    heal(anna, bert)
    assert anna.held() == {one: TaskKey(job, 1)}
    assert isinstance(anna.refusal_of(anna.failure(job, 1, two, other.attempt)), Conflict)
    bert.decide(bert.completion(job, 1, two, other.attempt))
    assert bert.job_status(job) is JobStatus.COMPLETED
    anna.decide(anna.completion(job, 1, one, mine.attempt))
    heal(anna, bert)
    assert anna.query("SELECT count(*) FROM attempts WHERE ended_ms IS NULL") == [(0,)]


def test_a_worker_with_two_tasks_keeps_the_one_it_got_last(farm: FarmOnPaper, split: Split) -> None:
    worker, job = farm.worker(), farm.job([(), ()])
    anna, bert = split()
    anna.assign(job, 1, worker)
    bert._ticks += 1
    bert.assign(job, 2, worker)
    heal(anna, bert)
    assert anna.held() == {worker: TaskKey(job, 2)}
    assert anna.statuses(job) == [TaskStatus.QUEUED, TaskStatus.ACTIVE]


def test_an_attempt_that_lost_its_task_never_gets_it_back_once_the_worker_has_another(
    farm: FarmOnPaper, split: Split
) -> None:
    one, two, job = farm.worker(), farm.worker(), farm.job([(), ()])
    anna, bert = split()
    given = anna.assign(job, 1, one)
    bert.assign(job, 1, two)
    heal(anna, bert)
    anna.assign(job, 2, two)
    anna.decide(anna.failure(job, 1, one, given.attempt))
    anna.join(bert, bert.known)
    assert anna.held() == {two: TaskKey(job, 2)}


def test_a_lease_ends_if_the_other_part_canceled_the_job_or_deleted_the_worker(
    farm: FarmOnPaper, split: Split
) -> None:
    one, two, mine, other = farm.worker(), farm.worker(), farm.job(), farm.job()
    anna, bert = split()
    anna.assign(mine, 1, one)
    anna.assign(other, 1, two)
    bert.want(mine, DesiredState.CANCELED)
    bert.reports(two, WorkerStatus.ASLEEP)
    heal(anna, bert)
    assert anna.held() == {}
    assert anna.job_status(mine) is JobStatus.CANCELED
    assert anna.job_status(other) is JobStatus.ACTIVE


# --- workers and the farm


def test_a_request_is_not_undone_by_the_workers_reports_to_the_other_part(
    farm: FarmOnPaper, split: Split
) -> None:
    worker = farm.worker()
    anna, bert = split()
    anna.request_status(worker, WorkerStatus.ASLEEP)
    bert._ticks += 5
    bert.reports(worker, WorkerStatus.AWAKE)
    heal(anna, bert)
    record = anna.worker_record(worker)
    assert record.requested is not None
    assert record.requested.status is WorkerStatus.ASLEEP


def test_a_deleted_worker_stays_deleted(farm: FarmOnPaper, split: Split) -> None:
    worker = farm.worker()
    anna, bert = split()
    anna.decide(d.RemoveWorker(worker=worker))
    bert.sign_on(worker)
    bert.reports(worker, WorkerStatus.AWAKE)
    heal(anna, bert)
    assert anna.worker_record(worker).deleted_ms is not None


def test_two_farms_that_were_merged_keep_both_ids(split: Split) -> None:
    anna, bert = split()
    anna.decide(d.CreateFarm(farm=FarmId(b"anna's"), name="attic"))
    bert.decide(d.CreateFarm(farm=FarmId(b"bert's"), name="cellar"))
    bert.decide(d.AdmitNode(node=NodeId(b"bert"), name="bert", public_key=b"key"))
    bert.decide(d.AddTrustedNetwork(fingerprint="router"))
    anna.decide(d.AcceptFarmMerge(farm=FarmId(b"bert's"), name="cellar"))
    events = Branch(anna, 3).take(bert.payloads(0))
    assert NodeChanged(node=NodeId(b"bert"), name="bert", public_key=b"key") in events
    assert TrustedNetworkAdded(fingerprint="router") in events
    assert FarmIdAdded(farm=FarmId(b"bert's"), name="cellar") in events
    heal(anna, bert)
    farms, nodes = anna.state.identity()
    assert {farm for farm, _ in farms} == {b"anna's", b"bert's"}
    assert [name for _, name, _ in nodes] == ["bert"]


def test_the_later_setting_tag_and_schedule_of_both_parts_wins(
    farm: FarmOnPaper, split: Split
) -> None:
    worker, tag = farm.worker(), Tag(id=TagId(b"gpu-" * 4), name="gpu")
    farm.decide(d.SaveTag(tag=tag.id, name="gpu", description=""))
    anna, bert = split()
    anna.decide(d.ChangeSettings(values={"mine": "1", "both": "1"}))
    bert._ticks += 5
    bert.decide(d.ChangeSettings(values={"other": "2", "both": "2"}))
    bert.decide(d.SetWorkerTags(worker=worker, tags=(tag.id,)))
    schedule = SleepSchedule(is_active=True, start=60)
    anna.decide(d.SetSleepSchedule(worker=worker, schedule=schedule))
    anna.decide(d.RemoveTag(tag=tag.id))
    events = Branch(bert, 3).take(anna.payloads(anna.known))
    assert TagChanged(tag=tag, removed=True) in events
    assert SettingsChanged(values={"mine": "1"}) in events
    heal(anna, bert)
    assert dict(anna.query("SELECT key, value FROM settings")) == {
        "mine": "1", "other": "2", "both": "2",
    }  # fmt: skip
    record = anna.worker_record(worker)
    assert record.tags == {tag.id}
    assert record.sleep == schedule


def test_rows_from_the_future_are_refused(split: Split) -> None:
    anna, bert = split()
    bert._ticks += 1000
    bert.job()
    payload = bert.payloads(bert.known)[0]
    assert "before they were written" in anna.refusal_of(d.MergeRows(payload=payload)).problem
    anna.take([payload])


def test_merged_rows_are_sent_again_with_the_next_merge_even_if_they_changed_nothing(
    farm: FarmOnPaper, split: Split
) -> None:
    job = farm.job([(), ()])
    anna, bert = split()
    bert.decide(jd.SetPriority(job=job, priority=1))
    _, row = unpack(bert.payloads(bert.known)[0])[0]
    anna.join(bert, bert.known)
    index = len(anna.log)
    anna.join(bert, bert.known)
    assert unpack(anna.payloads(index)[0]) == [("jobs", row)]


def test_repeating_the_present_state_or_merging_nothing_changes_nothing(farm: FarmOnPaper) -> None:
    farm.job()
    before = farm.dump(without=("meta",))
    farm.decide(d.CheckConsistency(index=1, hash=b"hash"))
    farm.decide(d.MergeRows(payload=pack([])))
    assert farm.dump(without=("meta",)) == before


@pytest.mark.parametrize("last", ["later", ""])
def test_the_later_note_is_kept_beside_other_edits(
    farm: FarmOnPaper, split: Split, last: str
) -> None:
    job = farm.job()
    anna, bert = split()
    anna.decide(jd.EditJob(job=job, edit=JobEdit(note="sooner", priority=7)))
    bert.advance_clock_to(anna)
    bert.decide(jd.EditJob(job=job, edit=JobEdit(note=last)))
    for one, other in ((anna, bert), (bert, anna)):
        merged = one.join(other, other.known).job_record(job)
        assert (merged.note, merged.priority) == (last, 7)


def test_the_verdicts_of_both_parts_stay_also_after_a_requeue(farm, split):
    job, worker = farm.job(), farm.worker()
    farm.render(job, 1, worker=worker)
    hers, his = (Verdict(1, 7, choice, worker, worker) for choice in (Choice.SAME, Choice.UNKNOWN))
    anna, bert = split()
    anna.decide(jd.JudgeFrames(job=job, task=1, verdicts=(hers,)))
    bert.decide(jd.JudgeFrames(job=job, task=1, verdicts=(his,)))
    bert.requeue_tasks(job, 1)
    heal(anna, bert)
    assert TaskHistory.verdicts.__wrapped__(None, anna.reader, job) == {hers, his}


def test_the_submitting_machines_attempt_counts_for_state_files_and_delivery(farm, split):
    home = NodeId(b"h" * 16)
    job = farm.job(checkout=Checkout(manifest=Blob("ab" * 32, 1), submitting_node=home))
    hers, his = farm.worker(), farm.worker()
    farm.state.db.execute("UPDATE workers SET node_id = ? WHERE worker_id = ?", (home, hers))
    anna, bert = split()
    bert.render(job, 1, worker=his)  # first, but without a file
    anna.advance_clock_to(bert)
    attempt, file = anna.assign(job, 1, hers).attempt, OutputFile("1.png", "cd" * 32, 9)
    anna.decide(jd.RecordResults(job=job, task=1, worker=hers, attempt=attempt, files=(file,)))
    anna.decide(anna.completion(job, 1, hers, attempt))
    heal(anna, bert)
    for branch in (anna, bert):
        (result,) = FileReads.results_of.__wrapped__(None, branch.reader, TaskKey(job, 1))
        assert (result.file, result.state.worker, result.state.is_undelivered) == (file, hers, True)


# --- results that lack a change of the other part

FILM = [(), (), (), (1, 2, 3)]


def outdated(branch, job):
    return TaskHistory.outdated.__wrapped__(None, branch.reader, job)


def test_frames_are_outdated_if_they_were_finished_after_overrides_that_they_lack(farm, split):
    job, hers, his = farm.job(FILM, overrides={"samples": 8}), farm.worker(), farm.worker()
    anna, bert = split()
    bert.render(job, 1, worker=his)
    anna.advance_clock_to(bert)
    anna.decide(jd.SetOverrides(job=job, overrides={"samples": 64}))
    anna.render(job, 2, 3, worker=hers)
    bert.advance_clock_to(anna)
    bert.render(job, 2, worker=his)
    assert outdated(anna, job) == outdated(bert, job) == ([], [])
    heal(anna, bert)
    assert outdated(anna, job) == outdated(bert, job) == ([2], [])
    anna.requeue_tasks(job, 2)
    anna.render(job, 2, 4, worker=his)
    assert outdated(anna, job) == ([], [])


def test_a_frame_is_outdated_if_it_was_rendered_before_the_overrides_and_with_them(farm, split):
    job, hers, his = farm.job(FILM), farm.worker(), farm.worker()
    anna, bert = split()
    anna.render(job, 1, 2, worker=hers)
    bert.advance_clock_to(anna)
    bert.decide(jd.SetOverrides(job=job, overrides={"samples": 64}))
    bert.render(job, 2, worker=his)
    heal(anna, bert)
    assert outdated(anna, job) == ([2], [])


def test_a_frame_from_before_the_overrides_stays_although_the_other_part_repeats_it(farm, split):
    job, hers, his = farm.job(FILM), farm.worker(), farm.worker()
    anna, bert = split()
    anna.render(job, 1, worker=hers)
    anna.decide(jd.SetOverrides(job=job, overrides={"samples": 64}))
    bert.advance_clock_to(anna)
    bert.render(job, 1, 2, worker=his)
    heal(anna, bert)
    assert outdated(anna, job) == ([2], [])


def test_a_running_frame_is_outdated_by_other_overrides_but_not_by_the_same_ones(farm, split):
    changed, same = farm.job(), farm.job()
    workers = farm.worker(), farm.worker()
    anna, bert = split()
    for job, worker, overrides in zip((changed, same), workers, ({"samples": 8}, {}), strict=True):
        bert.assign(job, 1, worker)
        anna.decide(jd.SetOverrides(job=job, overrides=overrides))
    heal(anna, bert)
    assert (outdated(anna, changed), outdated(anna, same)) == (([1], []), ([], []))


@pytest.mark.parametrize("anna_has_a_video", [True, False])
def test_a_video_is_outdated_if_each_part_has_rerendered_a_frame(farm, split, anna_has_a_video):
    job, hers, his = farm.job(FILM), farm.worker(), farm.worker()
    farm.render(job, 1, 2, 3, 4, worker=hers)
    anna, bert = split()
    anna.requeue_tasks(job, 1)
    anna.render(job, *(1, 4)[: 1 + anna_has_a_video], worker=hers)
    bert.advance_clock_to(anna)
    bert.requeue_tasks(job, 2)
    bert.render(job, 2, 4, worker=his)
    assert outdated(anna, job) == outdated(bert, job) == ([], [])
    heal(anna, bert)
    assert outdated(anna, job) == ([], [4])
    anna.requeue_tasks(job, 4)
    anna.render(job, 4, worker=hers)
    assert outdated(anna, job) == ([], [])


def test_work_that_both_parts_did_alike_is_not_outdated(farm, split):
    job, hers, his = farm.job(FILM), farm.worker(), farm.worker()
    farm.render(job, 1, worker=hers)
    farm.requeue_tasks(job, 1)
    farm.decide(jd.SetOverrides(job=job, overrides={"samples": 8}))
    anna, bert = split()
    anna.render(job, 1, 2, 3, 4, worker=hers)
    bert.render(job, 1, 2, 3, 4, worker=his)
    heal(anna, bert)
    assert outdated(anna, job) == ([], [])


def test_a_job_has_ended_when_one_part_completed_it_although_the_other_had_resumed_it(farm, split):
    job, worker = farm.job(), farm.worker()
    anna, bert = split()
    anna.want(job, DesiredState.PAUSED)
    anna.want(job, DesiredState.ACTIVE)
    bert.render(job, 1, worker=worker)
    ended_ms = bert.job_record(job).ended_ms
    heal(anna, bert)
    anna.wait(600)
    anna.decide(jd.SetPriority(job=job, priority=70))
    assert anna.job_record(job).ended_ms == ended_ms


def test_test_frames_that_both_parts_have_finished_are_in_the_journal_once(farm, split):
    job = farm.job(FILM)
    anna, bert = split()
    for part in (anna, bert):
        part.decide(
            jd.SetDesiredState(
                job=job, desired=DesiredState.PAUSED, activity="", cause=Cause.TEST_FRAMES,
                by_itself=True,
            )
        )  # fmt: skip
    heal(anna, bert)
    assert anna.query("SELECT count(*) FROM journal WHERE deed = 'to-look-at'") == [(1,)]
