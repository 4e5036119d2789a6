"""Jobs with a deadline, on a real manager whose clock is set forward as frames are rendered."""

import asyncio
import re
from collections.abc import AsyncIterator
from pathlib import Path

import msgspec
import pytest

from blender_addon.core.answers import read_job
from blender_addon.core.watch import has_stopped
from flamenco_p2p import clock
from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.farm.deadlines import PROBE_TASKS, Deadline, DeadlineOutlook, DeadlineState
from flamenco_p2p.farm.decisions import SetSleepSchedule, SetWorkerStatus
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import RequeueTasks, SetConditions
from flamenco_p2p.farm.job_reports import JobSummary
from flamenco_p2p.farm.jobs import Assignment, ConditionsChange, JobSpec, SetMember
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import SleepSchedule
from flamenco_p2p.manager.jobs.submission import JobSubmitter, Submission
from flamenco_p2p.manager.queue.deadlines import Deadlines
from flamenco_p2p.rules.jobs.worker_commands import apply_overrides
from flamenco_p2p.rules.journal import NOTIFIED_ACTIONS
from flamenco_p2p.rules.queue.deadlines import describe, probe_numbers
from flamenco_p2p.store.reads.journal import Journal, JournalQuery
from flamenco_p2p.store.reads.lists import TaskQuery
from tests.unit.manager.small_farm import SmallFarm, Task

FRAMES = 40
JOB_TYPES = bundled_folder("jobtypes")


class Evening:
    """One machine. A frame takes `fixed_s`, and a second for each of its 512 samples."""

    job: JobId
    in_set: SetMember | msgspec.UnsetType = msgspec.UNSET
    holds: bool | msgspec.UnsetType = msgspec.UNSET

    def __init__(self, farm: SmallFarm, compiler: JobCompiler, worker: WorkerId) -> None:
        self.farm, self.compiler, self.worker = farm, compiler, worker
        self.now_ms, self.fixed_s = clock.now_ms(), 20
        self.rendered: dict[str, int] = {}  # samples, by task

    async def submit(
        self, hours: float, kind: str = "simple-blender-render", **more: object
    ) -> None:
        settings = {
            "frames": f"1-{FRAMES}", "chunk_size": 1, "blendfile": "/a.blend", "format": "PNG",
            "render_output_path": "/out/######", "fps": 0, "scene_samples": 512,
        }  # fmt: skip
        spec = JobSpec(
            name="shot", type=kind, priority=50, settings=msgspec.json.encode(settings | more),
            metadata={}, submitter_platform="linux", in_set=self.in_set, holds=self.holds,
        )  # fmt: skip
        self.job, self.due_ms = clock.fresh_job_id(), self.now_ms + round(hours * 3_600_000)
        manager, due = (
            self.farm.manager,
            ConditionsChange(done_by_ms=self.due_ms if hours else None),
        )
        submitter = JobSubmitter(
            manager.context,
            self.compiler,
            manager.condition_changes,
            manager.keeping,
        )
        await submitter.submit(Submission(job=self.job, spec=spec, conditions=due))

    async def check(self) -> None:
        """Each time as a new manager would, which knows only what is stored."""
        await Deadlines(self.farm.manager.context, self.farm.manager.forecast).check(self.now_ms)

    async def render(self) -> bool:
        task = await self.farm.manager.dispatch.long_poll(self.worker)
        if not isinstance(task, Assignment):
            return False
        commands = apply_overrides(msgspec.json.decode(task.commands), task.overrides)
        found = re.findall(r"cycles.samples = (\d+)", str(commands))
        self.rendered[task.name] = samples = int(found[-1]) if found else 512
        self.now_ms += 1000 * (self.fixed_s + samples)
        await self.farm.completes(self.worker, task.task)
        await self.check()
        return True

    async def summary(self) -> JobSummary:
        return (await self.farm.manager.job_reports.details(self.job)).summary

    async def until(self, state: str) -> Deadline:
        while (deadline := (await self.summary()).deadline) and deadline.state != state:
            assert await self.render()
        assert deadline
        return deadline

    async def finish(self) -> set[int]:
        """Return the samples of all frames."""
        while await self.render():
            pass
        assert (await self.farm.shown(self.job)).status is JobStatus.COMPLETED
        return {samples for name, samples in self.rendered.items() if name.startswith("render")}

    async def accept(self, samples: int) -> None:
        request = clock.fresh_request_id()
        for _ in range(2):  # as after a lost answer
            await self.farm.manager.deadlines.accept(self.job, samples, request)

    async def warnings(self) -> list[str]:
        entries = await Journal(self.farm.reads).lines(JournalQuery())
        return [one.what for one in entries if one.deed in NOTIFIED_ACTIONS - {"completed"}]


@pytest.fixture
async def evening(farm: SmallFarm, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Evening]:
    made = Evening(farm, JobCompiler([JOB_TYPES]), await farm.worker())
    monkeypatch.setattr(clock, "now_ms", lambda: made.now_ms)
    yield made
    await made.compiler.close()


@pytest.mark.parametrize("deadline", ["removed", "past"])
async def test_test_frames_are_not_finished_without_a_deadline_ahead(
    evening: Evening, deadline: str
) -> None:
    farm = evening.farm
    await evening.submit(3)
    await evening.check()
    while (probe := await farm.gets(evening.worker)).no not in PROBE_TASKS:
        evening.now_ms += 532_000
        await farm.completes(evening.worker, probe)
        await evening.check()
    if deadline == "removed":
        change = ConditionsChange(done_by_ms=0)
        await farm.replica.propose(SetConditions(job=evening.job, change=change))
    else:
        evening.now_ms = evening.due_ms + 1000
    await evening.check()
    assert not (await farm.manager.dispatch.renew(evening.worker, probe)).may_keep_running
    assert await evening.finish() == {512}
    assert all(name.startswith("render") for name in evening.rendered)


@pytest.mark.parametrize("kind", ["simple-blender-render", "bake-then-render"])
async def test_all_frames_get_the_accepted_samples_in_time(evening: Evening, kind: str) -> None:
    await evening.submit(3, kind)
    await evening.check()
    offer, summary = await evening.until("offer"), await evening.summary()
    assert (next(iter(evening.rendered)) == "bake") == (kind == "bake-then-render")
    assert re.fullmatch(
        rf"With 512 samples it is done at about ..:..\. With {offer.offered}, at ..:..\.",
        offer.sentence,
    )
    own, tried = offer.compared
    assert tried.path == f"/out/test/{offer.offered}-samples/{own.frame:06}"
    assert evening.rendered[f"test-{offer.offered}-samples-{own.frame}"] == offer.offered
    assert (summary.needs_attention, summary.done, summary.total) == (True, 2, FRAMES)
    left_ms = evening.due_ms - evening.now_ms
    await evening.accept(offer.offered)
    assert await evening.finish() == {offer.offered}
    assert 0 < evening.due_ms - evening.now_ms < 0.3 * left_ms
    assert await evening.warnings() == [f"may miss the deadline of “shot”. {offer.sentence}"]


async def test_held_frames_are_copied_after_an_offer_unless_they_are_requested_again(
    evening: Evening,
) -> None:
    farm, evening.holds = evening.farm, True
    await evening.submit(3)
    await evening.accept((await evening.until("offer")).offered)

    async def may_copy() -> bool:
        task = await farm.manager.dispatch.long_poll(evening.worker)
        order = farm.manager.held_frames.order_for(evening.worker, task)
        await farm.completes(evening.worker, task.task)
        return order is not None

    assert await may_copy()
    epoch = (await farm.shown(evening.job)).epoch + 1
    await farm.replica.propose(RequeueTasks(job=evening.job, tasks=(1,), epoch=epoch, activity=""))
    assert not await may_copy()


async def test_without_an_answer_it_renders_as_it_is_and_the_offer_follows_the_clock(
    evening: Evening,
) -> None:
    await evening.submit(3)
    first = await evening.until("offer")
    evening.rendered.clear()
    await evening.until("measuring")
    assert (await evening.until("offer")).offered < first.offered
    with pytest.raises(Conflict, match="does not offer"):
        await evening.accept(511)
    assert await evening.finish() == {512}
    assert len(await evening.warnings()) == 2  # the offer, and that nothing fits any more
    tests = [samples for name, samples in evening.rendered.items() if name.startswith("test")]
    assert sum(tests) < 0.05 * 512 * FRAMES  # to renew the offer


async def test_a_click_gives_the_samples_that_were_shown(evening: Evening) -> None:
    await evening.submit(3)
    shown = await evening.until("offer")
    await evening.until("measuring")
    assert (await evening.until("offer")).offered < shown.offered
    await evening.accept(shown.offered)
    with pytest.raises(Conflict):  # a second click does not begin anew
        await evening.accept(shown.offered)
    assert await evening.finish() == {shown.offered}


async def test_an_offer_stands_for_ten_minutes(evening: Evening, monkeypatch) -> None:
    await evening.submit(3)
    await evening.until("offer")
    deadlines, looks = evening.farm.manager.deadlines, []
    await deadlines.check(evening.now_ms)
    monkeypatch.setattr(Deadlines, "_find", lambda *_: asyncio.sleep(0, looks.append(minute)))
    for minute in range(1, 12):
        await deadlines.check(evening.now_ms + minute * 60_000)
    assert looks == [10]


async def test_probes_leave_a_shared_folder_with_their_job(evening: Evening, tmp_path) -> None:
    await evening.submit(3, render_output_path=f"{tmp_path}/out/######")
    own, tried = (Path(one.path) for one in (await evening.until("offer")).compared)
    tried.parent.mkdir(parents=True)
    own.touch(), tried.touch()
    await evening.farm.manager.deadlines.check(evening.now_ms)
    assert tried.exists()
    await evening.finish()
    await evening.farm.manager.deadlines.check(evening.now_ms)
    assert [*own.parent.iterdir()] == [own]


async def test_a_persons_file_beside_probes_stays(evening: Evening, tmp_path) -> None:
    await evening.submit(3, render_output_path=f"{tmp_path}/out/######")
    _, tried = (Path(one.path) for one in (await evening.until("offer")).compared)
    tried.parent.mkdir(parents=True)
    tried.touch()
    (notes := tried.with_name("000099.png")).write_text("painted")
    await evening.farm.manager.deadlines.check(evening.now_ms)
    await evening.finish()
    await evening.farm.manager.deadlines.check(evening.now_ms)
    assert [*tried.parent.iterdir()] == [notes]


async def test_a_frame_that_has_just_begun_makes_way_for_probes(evening: Evening) -> None:
    farm, worker = evening.farm, evening.worker
    await evening.submit(3)
    while (await farm.shown(evening.job)).tally.done < 6:  # a frame, and the first probes
        await evening.render()
    second = await farm.gets(worker)
    evening.now_ms += 532_000
    await farm.completes(worker, second)
    assert (await farm.gets(worker)).no == 3
    await evening.check()
    assert (await farm.gets(worker)).no in PROBE_TASKS


async def test_a_job_that_becomes_slightly_late_warns_without_more_probes(evening: Evening) -> None:
    await evening.submit(3)
    offered = (await evening.until("offer")).offered
    await evening.accept(offered)
    evening.now_ms = evening.due_ms - 1000 * (FRAMES - 3) * (evening.fixed_s + offered)
    assert "too close to start again" in (await evening.until("late")).sentence
    assert len(await evening.warnings()) == 2


async def test_all_estimates_of_a_late_job_end_when_its_deadline_says(evening: Evening) -> None:
    await evening.submit(3)
    for evening.fixed_s in (20, 20, 20, 60, 60, 60, 20):  # only probes show the slow later frames
        await evening.render()
    await evening.until("offer")
    forecast, job = evening.farm.manager.forecast, await evening.farm.shown(evening.job)
    for estimate in (await forecast.of_job(job), (await forecast.forecast()).estimate):
        assert estimate.earliest_s < estimate.likely_s < estimate.latest_s
        assert estimate.likely_s == (job.outlook.end_ms - evening.now_ms) // 1000


async def test_a_job_that_fits_just_renders(evening: Evening) -> None:
    await evening.submit(8)
    await evening.until("on-time")
    assert not (await evening.summary()).needs_attention
    assert (await evening.finish(), await evening.warnings()) == ({512}, [])
    assert not (await evening.farm.manager.job_reports.details(evening.job)).remarks


async def test_a_deadline_counts_with_a_percentage_of_the_samples(evening: Evening) -> None:
    await evening.submit(3)
    control = evening.farm.manager.job_control
    await control.set_overrides(evening.job, {"samples": "25%"}, clock.fresh_request_id())
    assert (await evening.summary()).deadline.samples == 128


async def test_a_job_that_has_ended_late_says_so(evening: Evening) -> None:
    await evening.submit(3, scene_samples=0)
    await evening.finish()
    [remark] = (await evening.farm.manager.job_reports.details(evening.job)).remarks
    assert remark == "It was done 2 hours 55 minutes after its deadline."


async def test_a_start_after_the_deadline_is_late_at_once(evening: Evening) -> None:
    await evening.submit(3)
    manager, change = evening.farm.manager, ConditionsChange(not_before_ms=evening.due_ms + 1000)
    await evening.farm.replica.propose(SetConditions(job=evening.job, change=change))
    await manager.deadlines.check(evening.now_ms)
    assert (await evening.summary()).deadline.state == "late"


async def test_it_says_when_no_value_fits(evening: Evening) -> None:
    evening.fixed_s = 400
    await evening.submit(3)
    assert "fewer samples would not be in time either" in (await evening.until("late")).sentence
    assert evening.now_ms < evening.due_ms


async def test_an_urgent_job_puts_the_deadline_in_danger(evening: Evening) -> None:
    async def in_panel():
        details = await evening.farm.manager.job_reports.details(evening.job)
        return read_job(msgspec.json.decode(msgspec.json.encode(details)))

    await evening.submit(8)
    await evening.until("on-time")
    before = await in_panel()
    await evening.farm.job(*[Task()] * 30, priority=80)
    for _ in range(4):
        await evening.render()
    assert (await evening.summary()).needs_attention
    assert len(await evening.warnings()) == 1
    assert has_stopped(await in_panel(), before)


async def test_a_paused_job_is_in_danger(evening: Evening) -> None:
    await evening.submit(8)
    manager = evening.farm.manager
    await manager.job_control.set_job_status(
        evening.job, JobStatus.PAUSED, "", clock.fresh_request_id()
    )
    assert "cannot measure" in (await evening.until("measuring")).sentence
    for _ in range(2):
        evening.now_ms += 60_000
        await manager.deadlines.check(evening.now_ms)
    assert (await evening.until("late")).sentence.endswith("The job is paused.")


async def test_a_job_is_late_at_once_if_all_machines_sleep_beyond_its_deadline(
    evening: Evening,
) -> None:
    minute = evening.now_ms // 60_000
    night = SleepSchedule(
        is_active=True, start=(minute - 5) % 1440, end=(minute + 300) % 1440, time_zone="UTC"
    )
    for decision in (
        SetSleepSchedule(worker=evening.worker, schedule=night),
        SetWorkerStatus(worker=evening.worker, status=WorkerStatus.ASLEEP),
    ):
        await evening.farm.replica.propose(decision)
    await evening.submit(1)
    await evening.check()
    assert (await evening.summary()).deadline.sentence.endswith("Its turn comes too late.")


async def test_a_late_set_is_measured_and_warns_once(evening: Evening) -> None:
    evening.in_set = SetMember(id="a1bc45a3-d5ba-400b-b704-db625f7bbb32", name="film", size=4)
    evening.fixed_s = 2000
    for _ in range(4):
        evening.now_ms += 1
        await evening.submit(22)
    await evening.render()
    assert await evening.warnings() == []  # a first frame says little about four shots
    await evening.until("late")
    for _ in range(3):
        await evening.render()
    [warning] = await evening.warnings()
    assert warning.endswith("More of its set may be late.")


async def test_it_is_measured_before_an_earlier_job_goes_on(evening: Evening) -> None:
    earlier = await evening.farm.job(*[Task()] * 20)
    evening.now_ms += 1
    await evening.submit(12)
    await evening.until("on-time")
    assert await evening.farm.gets(evening.worker) == TaskKey(earlier, 1)


async def test_test_frames_go_first_while_the_job_shows_its_own_priority(evening: Evening) -> None:
    earlier = await evening.farm.job(*[Task()] * 20)
    evening.now_ms += 1
    await evening.submit(0, test_first=True)
    assert (await evening.farm.shown(evening.job)).priority == 50
    for _ in range(3):
        await evening.render()
    assert [*evening.rendered] == ["render-1", "render-21", "render-40"]
    assert await evening.farm.gets(evening.worker) == TaskKey(earlier, 1)


async def test_a_job_without_samples_is_only_watched(evening: Evening) -> None:
    await evening.submit(3, scene_samples=0)
    assert (await evening.until("late")).sentence.startswith("It is done at ")
    assert (await evening.farm.shown(evening.job)).tally.total == FRAMES


async def test_a_job_with_fewer_samples_says_nothing_about_the_next_ones_time(
    evening: Evening,
) -> None:
    await evening.submit(3)
    await evening.accept((await evening.until("offer")).offered)
    while await evening.render():
        pass
    await evening.submit(0)
    assert (await evening.farm.manager.job_reports.details(evening.job)).eta.likely_s is None


def test_an_end_in_the_deadlines_minute_is_not_named_as_another_time() -> None:
    outlook = DeadlineOutlook(done_by_ms=60_000, end_ms=90_000, state=DeadlineState.LATE)
    assert describe(outlook, 0) == "It may just miss 00:01."
    assert describe(outlook, 70_000) == "It was due at 00:01."


def test_no_end_is_named_while_probes_are_awaited_as_it_is_not_renewed_then() -> None:
    outlook = DeadlineOutlook(done_by_ms=60_000, end_ms=300_000, samples=64)
    assert (
        describe(outlook, 0) == "With 64 samples it may miss 00:01. The farm tries fewer samples."
    )


def test_a_deadline_that_has_passed_is_no_longer_in_doubt() -> None:
    outlook = DeadlineOutlook(done_by_ms=60_000, state=DeadlineState.LATE)
    assert describe(outlook, 0) == "It may not be done by 00:01."
    assert describe(outlook, 70_000) == "It was due at 00:01."


def test_two_parts_of_a_farm_give_one_number_only_to_the_same_probe() -> None:
    hers, his = (dict(probe_numbers(samples, [1, 125, 250], set())) for samples in (90, 45))
    assert hers.keys().isdisjoint(his)
    assert hers == dict(probe_numbers(90, [250, 125, 1], {*his}))
    assert hers.keys().isdisjoint(dict(probe_numbers(90, [1, 125, 250], {*hers})))
    assert probe_numbers(90, [1], {*PROBE_TASKS}) == []


async def test_a_failed_probe_does_not_fail_its_job(evening: Evening) -> None:
    await evening.submit(8)
    await evening.render()
    probe, *_ = await evening.farm.manager.job_reports.lists.tasks(
        evening.job, TaskQuery(after=PROBE_TASKS[0] - 1), 1
    )
    await evening.farm.manager.job_control.set_task_status(
        TaskKey(evening.job, probe.no), TaskStatus.FAILED, "", clock.fresh_request_id()
    )
    assert await evening.finish() == {512}
