"""With older members in the farm, this version changes the rows exactly as they do.

The hashes below are those of the programs that knew only this level, after the same histories.
"""

import random
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.protocol.keys import KeySet
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import Completion, OpenedFile, Read, RecordedKey, TaskTimes
from flamenco_p2p.farm.devices import CPU_ALLOWED, DeviceNeed, RenderDevices
from flamenco_p2p.farm.ids import TagId, TaskKey
from flamenco_p2p.farm.jobs import BlenderNeed
from flamenco_p2p.farm.levels import FAIR_FAILURES, LAST_WRITE_WINS
from flamenco_p2p.farm.raw_passes import PassReport
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, WorkerStatus
from flamenco_p2p.farm.workers import InstalledBlender, SleepSchedule, StatusRequest
from flamenco_p2p.store.payloads import collect_changes
from flamenco_p2p.store.reads.history import TaskHistory
from flamenco_p2p.store.tables import state_hash
from tests.unit.store.branches import Branch
from tests.unit.store.in_memory_farm import FarmOnPaper
from tests.unit.store.reads.test_task_history import run_query

OF_OLDER_MEMBERS = {
    (7, 0): "b1c7645c6724974ef8febb44e4740539893d2a5d",
    (7, 1): "b1c7645c97e7ece1b9fbac9fe681c530ee658f32",
    (8, 0): "cccc059fbf2373c67db3abfbecfd1958fc1fe13e",
    (8, 1): "cccc059fe15b001db4e50916879892b040ea723a",
}
OLDER_LEVEL = 7
STEPS = 400


def apply_decisions(farm: FarmOnPaper, rng: random.Random, steps: int) -> None:
    """Apply all kinds of decisions; some are refused."""
    jobs = [farm.job(((), (), (1, 2), (3,)), priority=rng.randrange(100)) for _ in range(4)]
    workers = [farm.worker() for _ in range(3)]
    tags = [TagId(farm.fresh()) for _ in range(2)]
    held = {}
    for _ in range(steps):
        job, worker, no = rng.choice(jobs), rng.choice(workers), rng.randrange(1, 5)
        epoch = farm.query("SELECT epoch FROM jobs WHERE job_id = ?", job)[0][0]
        mine = held.get(worker, (job, no, None))
        text = rng.choice(("one", "another"))
        again = {"epoch": epoch + rng.randrange(2), "activity": text}
        kinds = {
            "assign": farm.assignment(job, no, worker),
            "complete": farm.completion(mine[0], mine[1], worker, mine[2]),
            "fail": farm.failure(
                mine[0], mine[1], worker, mine[2],
                hard=rng.random() < 0.5, block=rng.random() < 0.2, epoch=epoch + 1,
                fail_job=rng.choice(("", "", "", "hopeless")), retry=(rng.randrange(1, 5),),
            ),
            "desire": jd.SetDesiredState(job=job, desired=rng.choice(list(DesiredState)),
            activity=text),
            "priority": jd.SetPriority(job=job, priority=rng.choice((10, 90))),
            "tag of job": jd.SetJobTag(job=job, tag=rng.choice((None, *tags))),
            "bin": jd.SetDeleted(job=job, deleted=rng.random() < 0.3),
            "give up": jd.FailJob(job=job, epoch=epoch, activity=text),
            "requeue job": jd.RequeueJob(job=job, **again),
            "requeue": jd.RequeueTasks(job=job, tasks=(no,), **again),
            "settle": jd.SetTaskOutcome(
                job=job, task=no, epoch=epoch, activity=text,
                outcome=rng.choice((AttemptOutcome.COMPLETED, AttemptOutcome.FAILED,
                AttemptOutcome.CANCELED)),
            ),
            "cancel": jd.CancelTasks(job=job, tasks=(no, 1), activity=text),
            "lose": jd.RequeueLostResults(job=job, tasks=((no, epoch), (no, 1)), **again),
            "unblock": jd.ClearBlock(job=job, worker=worker, task_type="blender"),
            "report": d.SetWorkerStatus(
                worker=worker, status=rng.choice((*[WorkerStatus.AWAKE] * 5, *WorkerStatus)),
            ),
            "sign off": d.SignOffWorker(worker=worker, activity=text),
            "ask": d.RequestWorkerStatus(
                worker=worker, is_lazy=rng.random() < 0.5,
                status=rng.choice((WorkerStatus.AWAKE, WorkerStatus.ASLEEP, WorkerStatus.OFFLINE)),
            ),
            "tags": d.SetWorkerTags(worker=worker, tags=tuple(rng.sample(tags, 1))),
            "sleep": d.SetSleepSchedule(
                worker=worker,
                schedule=rng.choice((None, SleepSchedule(is_active=False, start=60))),
            ),
            "save tag": d.SaveTag(tag=rng.choice(tags), name=text, description=""),
            "set": d.ChangeSettings(values={rng.choice("ab"): rng.choice((None, "1", "2"))}),
        }  # fmt: skip
        frequent = ["assign", "complete", "report"] * 8
        kind = rng.choice([*frequent, *kinds])
        outcome = farm.try_decision(kinds[kind])
        if kind == "assign" and outcome.assignment is not None:
            held[worker] = (job, no, kinds[kind].attempt)


def hash_after(farm: FarmOnPaper, seed: int) -> str:
    """Return the hash of the rows after a farm has run, was split in two, and was merged."""
    rng = random.Random(seed)
    apply_decisions(farm, rng, STEPS)
    anna, bert = Branch(farm, 1), Branch(farm, 2)
    known = len(farm.log)
    apply_decisions(anna, rng, STEPS // 4)
    apply_decisions(bert, rng, STEPS // 4)
    anna.join(bert, known)
    apply_decisions(anna, rng, STEPS // 4)
    whole = state_hash(anna.state.db).hex()
    for each in (farm, anna, bert):
        each.close()
    return whole


@pytest.mark.parametrize(("level", "seed"), OF_OLDER_MEMBERS)
def test_rows_are_the_same_as_those_of_older_members(tmp_path: Path, level: int, seed: int) -> None:
    expected = OF_OLDER_MEMBERS[level, seed]
    assert hash_after(FarmOnPaper(tmp_path / "farm.db", level), seed) == expected


@pytest.mark.parametrize("level", [OLDER_LEVEL, LAST_WRITE_WINS])
def test_the_devices_of_blenders_are_stored_once_all_members_know_them(
    level: int, tmp_path: Path
) -> None:
    farm = FarmOnPaper(tmp_path / "farm.db", level)
    worker = farm.registered_worker("blender")
    blender = InstalledBlender(major=4, minor=2, devices=RenderDevices(problem="It crashed."))
    farm.decide(
        d.SignOnWorker(
            worker=worker, name="anna", address="", software="", task_types=("blender",),
            can_restart=False, blenders=(blender,),
        )
    )  # fmt: skip
    (stored,) = farm.worker_record(worker).blenders
    known = level == LAST_WRITE_WINS
    assert stored == (blender if known else InstalledBlender(major=4, minor=2))
    farm.close()


@pytest.mark.parametrize("level", [OLDER_LEVEL, LAST_WRITE_WINS])
def test_the_device_of_a_job_is_stored_once_all_members_know_it(level: int, tmp_path: Path) -> None:
    farm = FarmOnPaper(tmp_path / "farm.db", level)
    job = farm.job(device=DeviceNeed(gpu=True), blender=BlenderNeed(major=4, minor=2))
    ((stored,),) = farm.query("SELECT blender FROM jobs WHERE job_id = ?", job)
    assert stored == ("4.2+ gpu" if level == LAST_WRITE_WINS else "4.2+")
    # A job that cannot wait for a graphics card is rendered by processors, as before.
    given = farm.assign(job, 1, farm.worker()).device
    assert given == (DeviceNeed(gpu=True) if level == LAST_WRITE_WINS else CPU_ALLOWED)
    farm.close()


@pytest.mark.parametrize("level", [LAST_WRITE_WINS, FAIR_FAILURES])
def test_features_of_blender_are_stored_once_all_members_know_them(
    level: int, tmp_path: Path
) -> None:
    farm = FarmOnPaper(tmp_path / "farm.db", level)
    worker = farm.registered_worker("blender")
    devices = RenderDevices(problem="It crashed.", missing_features=("WEBP",))
    farm.decide(
        d.SignOnWorker(
            worker=worker, name="anna", address="", software="", task_types=("blender",),
            can_restart=False, blenders=(InstalledBlender(major=4, minor=2, devices=devices),),
        )
    )  # fmt: skip
    needed = DeviceNeed(gpu=True, features=("WEBP",), secondary=("CYCLES",), unfit=("4.2", "x"))
    job = farm.job(device=needed)
    farm.decide(jd.AddDeviceNeed(job=job, device=DeviceNeed(features=("CYCLES", "not one"))))
    ((blenders,),) = farm.query("SELECT blenders FROM workers WHERE worker_id = ?", worker)
    ((need,),) = farm.query("SELECT blender FROM jobs WHERE job_id = ?", job)
    known = level == FAIR_FAILURES
    assert need.split(" ")[1:] == (
        ["gpu", "uses:CYCLES,WEBP", "also:CYCLES", "not:4.2"] if known else ["gpu"]
    )
    assert (b"missing_features" in blenders) == known
    farm.close()


def test_a_worker_that_has_the_requested_status_confirms_it_first(tmp_path: Path) -> None:
    farm = FarmOnPaper(tmp_path / "farm.db", OLDER_LEVEL)
    job, worker = farm.job(), farm.worker()
    farm.reports(worker, WorkerStatus.ASLEEP)
    anna, bert = Branch(farm, 1), Branch(farm, 2)
    anna.request_status(worker, WorkerStatus.AWAKE)
    bert.reports(worker, WorkerStatus.AWAKE)
    anna.join(bert, len(farm.log))
    assert anna.try_decision(anna.assignment(job, 1, worker)).refusal is not None
    assert anna.worker_record(worker).requested == StatusRequest(status=WorkerStatus.AWAKE)
    anna.reports(worker, WorkerStatus.AWAKE)
    anna.assign(job, 1, worker)
    for each in (farm, anna, bert):
        each.close()


@pytest.mark.parametrize("level", [7, 8, 9])
def test_a_completion_is_stored_and_sent_once_all_members_know_it(
    level: int, tmp_path: Path
) -> None:
    farm = FarmOnPaper(tmp_path / "farm.db", level)
    try:
        job, anna = farm.job(), farm.worker()
        attempt = farm.assign(job, 1, anna).attempt
        measured = Completion(5, TaskTimes(rendering=2.0), "It is dark.")
        said = "Completed (rendering 1.00 s). It is late."
        farm.decide(farm.completion(job, 1, anna, attempt, activity=said, completion=measured))
        expected = measured if level == 9 else Completion(0, TaskTimes(1.0), "It is late.")
        (read,) = run_query(farm, lambda reads: TaskHistory(reads).attempts(TaskKey(job, 1)))
        notice = Notice(values={"text": expected.remarks})
        assert (read.message, read.completion) == (said, replace(expected, notices=(notice,)))
        remarks = run_query(farm, lambda reads: TaskHistory(reads).completion_remarks(job))
        assert remarks == [(anna, notice)]
        sent = [
            one
            for part in collect_changes(farm.reader, 0)
            for one in msgspec.msgpack.decode(part[1:])
        ]
        versions = [version for table, version, _ in sent if table == "attempts"]
        assert versions == [3 if level == 9 else 1]  # released programs know no version 2
    finally:
        farm.close()


@pytest.mark.parametrize("level", [14, 15])
def test_reads_of_scripts_are_stored_once_all_members_know_them(level: int, tmp_path: Path) -> None:
    farm = FarmOnPaper(tmp_path / "farm.db", level)
    try:
        job, anna, read = farm.job(), farm.worker(), Read("//sizes.csv", size=3)
        attempt = farm.assign(job, 1, anna).attempt
        farm.decide(farm.completion(job, 1, anna, attempt, completion=Completion(reads=(read,))))
        stored = run_query(farm, lambda reads: TaskHistory(reads).script_reads(job))
        assert stored == ({read} if level == 15 else set())
    finally:
        farm.close()


@pytest.mark.parametrize("level", [15, 16])
def test_keys_and_opened_files_are_stored_once_all_members_know_them(
    level: int, tmp_path: Path
) -> None:
    farm = FarmOnPaper(tmp_path / "farm.db", level)
    try:
        job, anna = farm.job(), farm.worker()
        attempt = farm.assign(job, 1, anna).attempt
        reported = Completion(
            5,
            keys=(RecordedKey(1, KeySet(*"abc"), "5.2"),),
            opened=(OpenedFile("shot.blend", 3, 9),),
            raw_passes=PassReport(names=((1, "0" * 40),)),
        )
        farm.decide(farm.completion(job, 1, anna, attempt, completion=reported))
        (read,) = run_query(farm, lambda reads: TaskHistory(reads).attempts(TaskKey(job, 1)))
        assert read.completion == (reported if level == 16 else Completion(5))
    finally:
        farm.close()
