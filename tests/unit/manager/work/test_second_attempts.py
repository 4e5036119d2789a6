"""Doubtful and slow frames are rendered by a second worker, and the right picture is used."""

import asyncio
import json
from collections.abc import Sequence

import pytest
from PIL import Image

from flamenco_p2p import clock
from flamenco_p2p.api.workers import _assignment_response
from flamenco_p2p.common.notices import causes, remarks, said
from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.files import Blob, Checkout, OutputFile
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId, format_id, format_task_id
from flamenco_p2p.farm.job_decisions import HandBackTasks
from flamenco_p2p.farm.job_reports import WorkerCode
from flamenco_p2p.farm.jobs import Assignment, FrameProgress
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.farm.workers import Availability, Takes
from flamenco_p2p.files.artifacts.previews import format_look
from flamenco_p2p.files.artifacts.task_logs import find_attempt
from flamenco_p2p.rules.frames.frame_faults import FALSE_ALARMS_WHILE_IDLE, FrameLook
from flamenco_p2p.store.reads.history import TaskHistory
from flamenco_p2p.wire.cluster.peer_protocol import decode_ephemeral_state
from flamenco_p2p.wire.files.artifacts import manager_period_name
from flamenco_p2p.wire.tasks import TaskUpdate
from flamenco_p2p.worker.tasks.task_files import encode_image
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once
from tests.unit.rules.frames.looks import GOOD, black, garbage

HOME = NodeId(b"h" * 16)
CHECKOUT = Checkout(
    manifest=Blob("ab" * 32, 24), files=1, size_bytes=9, submitting_node=HOME, folder_id="x"
)


def with_invalid_pixels(_: int) -> FrameLook:
    """Return a frame of which a few rows are no numbers; it looks almost as the right one."""
    return FrameLook(GOOD, (1920, 1080), 0.03)


class Machine:
    """A worker that renders frames; `spoils` says what it makes instead of the right picture."""

    def __init__(self, farm: SmallFarm, worker: WorkerId, spoils=None) -> None:
        self.farm, self.worker, self.spoils = farm, worker, spoils
        self.rendered: list[int] = []
        self.remark = ""  # with the frame's number for `{}`
        self.remark_code = remarks.PYTHON_FAILED
        self.notices = []

    async def begins(self) -> Assignment | None:
        answer = await self.farm.manager.dispatch.long_poll(self.worker)
        assert answer is None or isinstance(answer, Assignment)
        return answer

    async def ends(self, given: Assignment) -> None:
        """Report files, completion and thumbnail as a worker does."""
        await self.completes(given)
        await self.shows(given)

    async def completes(self, given: Assignment) -> None:
        frame = given.task.no
        self.rendered.append(frame)
        files = (OutputFile(f"{frame:04}.png", "cd" * 32, 9),)
        remark = said(self.remark.format(frame), self.remark_code)
        updates = (
            TaskUpdate(attempt=format_id(given.attempt), files=files),
            TaskUpdate(
                attempt=format_id(given.attempt),
                task_status=TaskStatus.COMPLETED,
                activity="Completed",
                notices=(*self.notices, *([remark] if self.remark else [])),
            ),
        )
        manager = self.farm.manager
        for update in updates:
            await manager.dispatch.report(self.worker, given.task, update)

    async def shows(self, given: Assignment) -> None:
        manager, frame = self.farm.manager, given.task.no
        made = self.spoils(frame) if self.spoils else GOOD
        look = made if isinstance(made, FrameLook) else FrameLook(made, (1920, 1080))
        picture = encode_image(Image.new("RGB", (64, 36)), 72, format_look(look))
        await manager.second_attempts.add_thumbnails(self.worker, [(given.task, frame, picture)])

    async def renders(self) -> bool:
        """Render a frame, if there is one."""
        if (given := await self.begins()) is None:
            return False
        await self.ends(given)
        return True


@pytest.fixture
async def machines(farm: SmallFarm) -> Sequence[WorkerId]:
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    return [await farm.worker(name, node=HOME) for name in ("anna", "berta")]


async def owners(farm: SmallFarm, job: JobId, count: int) -> list[WorkerId | None]:
    details = [await farm.reads.task(TaskKey(job, no)) for no in range(1, count + 1)]
    return [one[0].worker for one in details if one is not None]


async def shown_work(farm: SmallFarm, machine: Machine) -> str:
    """Return the id of the task that the page shows for a machine."""
    news = await farm.manager.state_sync.full_state()
    return next(one.task_id for one in news.work if one.worker_id == format_id(machine.worker))


@pytest.mark.parametrize("spoils", [garbage, black, with_invalid_pixels])
@pytest.mark.parametrize("bad_one", [0, 1])
async def test_the_frames_of_a_machine_that_makes_garbage_are_replaced(
    farm: SmallFarm, machines: Sequence[WorkerId], spoils, bad_one: int
) -> None:
    job = await farm.job(*[Task()] * 20, checkout=CHECKOUT)
    both = [
        Machine(farm, worker, spoils if at == bad_one else None)
        for at, worker in enumerate(machines)
    ]
    while any([await machine.renders() for machine in both]):
        pass
    good, bad = both[1 - bad_one], both[bad_one]
    assert set(await owners(farm, job, 20)) == {good.worker}
    assert len(bad.rendered) < 8
    assert (bad.worker, "blender") in await farm.reads.blocked_workers(job)
    [remark] = (await farm.manager.job_reports.details(job)).remarks
    assert remark.endswith("looked wrong, and was replaced.")
    assert await farm.manager.frame_checks.faults(job) == {}
    assert (await farm.shown(job)).status == "completed"


@pytest.mark.parametrize("bad_ones", [range(1, 9), range(5, 13)])
async def test_black_frames_up_to_the_end_of_a_job_are_replaced(
    farm: SmallFarm, machines: Sequence[WorkerId], bad_ones: range
) -> None:
    """One machine has rendered the whole beginning or end, so there is no later neighbour."""
    job = await farm.job(*[Task()] * 12, checkout=CHECKOUT)
    good, bad = Machine(farm, machines[0]), Machine(farm, machines[1], black)
    for frame in range(1, 13):
        await (bad if frame in bad_ones else good).renders()
    while any([await machine.renders() for machine in (good, bad)]):
        pass
    assert set(await owners(farm, job, 12)) == {good.worker}


@pytest.mark.parametrize("bad_one", [0, 1])
async def test_calm_frames_with_errors_do_not_replace_lively_ones_without(
    farm: SmallFarm, machines: Sequence[WorkerId], bad_one: int
) -> None:
    """A script reads data that only one machine has; on the other one, nothing moves."""
    job = await farm.job(*[Task()] * 12, checkout=CHECKOUT)

    def moving(frame: int) -> bytes:
        return garbage(frame) if frame > 2 else GOOD  # too little has moved for a thumbnail

    both = [Machine(farm, one, None if n == bad_one else moving) for n, one in enumerate(machines)]
    both[bad_one].remark = "Python code in the file failed: no step_{}.txt. Frames may look wrong."
    while any([await machine.renders() for machine in both]):
        pass
    assert set(await owners(farm, job, 12)) == {machines[1 - bad_one]}
    assert await farm.reads.blocked_workers(job) == [(machines[bad_one], "blender")]


async def test_an_error_that_both_machines_have_had_does_not_protect_garbage(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    job = await farm.job(*[Task()] * 12, checkout=CHECKOUT)
    good, bad = Machine(farm, machines[0]), Machine(farm, machines[1])
    good.remark = bad.remark = "A texture is missing: a. Something may be missing in the frames."
    good.remark_code = bad.remark_code = remarks.MISSING
    await bad.renders()
    bad.remark, bad.spoils = "", garbage  # its open Blender does not repeat the error
    while any([await machine.renders() for machine in (good, bad)]):
        pass
    assert set((await owners(farm, job, 12))[1:]) == {good.worker}


async def test_black_frames_do_not_replace_those_with_a_harmless_error(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    job = await farm.job(*[Task()] * 12, checkout=CHECKOUT)
    good, bad = Machine(farm, machines[0]), Machine(farm, machines[1], black)
    good.remark = "Python code in the file failed: no printer. Frames may look wrong."
    while any([await machine.renders() for machine in (good, bad)]):
        pass
    assert set(await owners(farm, job, 12)) == {good.worker}


async def test_a_failure_of_a_script_is_told_once_with_its_machine(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    job = await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    anna, berta = (Machine(farm, one) for one in machines)
    berta.remark = "Python code in the file failed: no step {}. Frames may look wrong."
    while any([await machine.renders() for machine in (anna, berta)]):
        pass
    [remark] = (await farm.manager.job_reports.details(job)).remarks
    assert remark == f"{berta.remark.format(2)} This happened on berta."


async def test_a_film_that_ends_black_stays_so(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    job = await farm.job(*[Task()] * 12, checkout=CHECKOUT)
    film = [Machine(farm, worker, lambda no: GOOD if no < 8 else black(no)) for worker in machines]
    while any([await machine.renders() for machine in film]):
        pass
    assert sum(len(machine.rendered) for machine in film) <= 14
    assert await farm.manager.frame_checks.faults(job) == {}


async def test_a_doubtful_frame_that_is_meant_so_stays(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    job = await farm.job(*[Task()] * 9, checkout=CHECKOUT)

    def odd(frame: int) -> bytes:
        return garbage(5) if frame == 5 else GOOD

    both = [Machine(farm, worker, odd) for worker in machines]
    while any([await machine.renders() for machine in both]):
        pass
    assert sorted(both[0].rendered + both[1].rendered) == [1, 2, 3, 4, 5, 5, 6, 7, 8, 9]
    assert await farm.manager.frame_checks.faults(job) == {}
    assert await farm.reads.blocked_workers(job) == []


async def test_a_film_that_always_flickers_is_not_rendered_twice(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    await farm.job(*[Task()] * 150, checkout=CHECKOUT)

    def flickers(frame: int) -> bytes:
        return garbage(frame) if frame % 3 == 0 else GOOD

    both = [Machine(farm, worker, flickers) for worker in machines]
    while any([await machine.renders() for machine in both]):
        pass
    again = sum(len(machine.rendered) for machine in both) - 150
    assert FALSE_ALARMS_WHILE_IDLE <= again <= FALSE_ALARMS_WHILE_IDLE + len(both)


async def test_an_idle_machine_renders_what_takes_too_long_elsewhere(
    farm: SmallFarm, machines: Sequence[WorkerId], monkeypatch: pytest.MonkeyPatch
) -> None:
    job = await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    slow, quick = (Machine(farm, worker) for worker in machines)
    stuck = await slow.begins()
    assert stuck is not None
    while await quick.renders():
        pass
    second_attempts = farm.manager.second_attempts
    await second_attempts.check(clock.now_ms())
    assert await quick.begins() is None  # it has only begun
    await second_attempts.check(clock.now_ms() + 5000)
    again = await quick.begins()
    assert again is not None
    assert again.task == stuck.task
    assert (await farm.manager.dispatch.renew(quick.worker, again.task)).may_keep_running
    assert await shown_work(farm, quick) == format_task_id(again.task)
    running = await farm.manager.task_timeouts.running_tasks(clock.now_ms())
    assert sorted(one.name for one in running) == [stuck.name, f"{stuck.name} (second attempt)"]
    assert all(one.ran_s < 60 for one in running)
    await quick.ends(again)
    assert not await shown_work(farm, quick)
    assert not (await farm.manager.dispatch.renew(slow.worker, stuck.task)).may_keep_running
    assert set(await owners(farm, job, 6)) == {quick.worker}
    attempts = await TaskHistory(farm.reads).attempts(stuck.task)
    assert [(one.outcome, one.message) for one in attempts] == [
        ("canceled", "Another machine was faster"), ("completed", "Completed"),
    ]  # fmt: skip


async def test_a_silent_machine_was_not_slower_and_its_attempt_ends_at_its_loss(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    node = NodeId(b"N" * 16)
    lost, other = Machine(farm, await farm.worker("carl", node=node)), Machine(farm, machines[0])
    stuck = await lost.begins()
    asking = farm.manager.dispatch.renew(lost.worker, stuck.task, 60, since_ms=0)
    left_open = asyncio.create_task(asking)
    while await other.renders():
        pass
    farm.nodes.append(NodeView(id=node, name="carl", contact=Contact.SILENT))
    farm.management.presence.look(clock.now_ms())
    await farm.manager.second_attempts.check(clock.now_ms() + 5000)
    await asyncio.sleep(0.01)  # so that "now" is later than the loss
    assert await other.renders()
    await left_open
    (first,) = [
        one
        for one in await TaskHistory(farm.reads).attempts(stuck.task)
        if one.outcome == "canceled"
    ]
    assert first.cause.code == causes.STOPPED_REPORTING
    assert first.ended_ms == farm.manager.live_state.absent_since_ms[lost.worker]
    await farm.manager.dispatch.renew(lost.worker, stuck.task, since_ms=0)  # it is back
    attempts = await TaskHistory(farm.reads).attempts(stuck.task)
    assert next(one.ended_ms for one in attempts if one.id == first.id) > first.ended_ms


async def test_a_second_attempt_that_never_reached_its_worker_is_given_again(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    await farm.job(*[Task()] * 5, checkout=CHECKOUT)
    slow, quick = (Machine(farm, worker) for worker in machines)
    stuck = await slow.begins()
    while await quick.renders():
        pass
    await farm.manager.second_attempts.check(clock.now_ms() + 5000)
    answers = [await quick.begins() for _ in range(4)]
    assert [one and one.task for one in answers] == [stuck.task] * 3 + [None]


async def test_the_second_attempt_ends_when_the_first_one_is_faster(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    await farm.job(*[Task()] * 5, checkout=CHECKOUT)
    slow, quick = (Machine(farm, worker) for worker in machines)
    stuck = await slow.begins()
    assert stuck is not None
    while await quick.renders():
        pass
    await farm.manager.second_attempts.check(clock.now_ms() + 5000)
    again = await quick.begins()
    assert again is not None
    await slow.ends(stuck)
    assert not (await farm.manager.dispatch.renew(quick.worker, again.task)).may_keep_running
    assert await quick.begins() is None


async def test_a_second_attempt_that_hangs_too_ends_after_two_minutes(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    job = await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    slow, quick = (Machine(farm, worker) for worker in machines)
    assert await slow.begins() is not None
    while await quick.renders():
        pass
    second_attempts, now_ms = farm.manager.second_attempts, clock.now_ms()
    await second_attempts.check(now_ms + 5000)
    again = await quick.begins()
    assert again is not None
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert {one.code for one in reason.workers} == {WorkerCode.RUNNING}
    await second_attempts.check(now_ms + 100_000)
    assert (await farm.manager.dispatch.renew(quick.worker, again.task)).may_keep_running
    await second_attempts.check(now_ms + 130_000)
    assert not (await farm.manager.dispatch.renew(quick.worker, again.task)).may_keep_running


async def test_pictures_of_several_attempts_may_arrive_together(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    job = await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    good, bad = Machine(farm, machines[0]), Machine(farm, machines[1], black)
    for machine in (good, good, bad, bad):
        await machine.renders()
    others = (good, Machine(farm, await farm.worker("carla", node=HOME)))
    again = [(machine, await machine.begins()) for machine in others]
    for machine, given in again:
        await machine.completes(given)
    await asyncio.gather(*[machine.shows(given) for machine, given in again])
    assert bad.worker not in await owners(farm, job, 4)


async def test_the_farm_says_that_it_checks_a_frame_of_a_finished_job(farm, machines) -> None:
    await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    first = Machine(farm, machines[0], lambda no: black(no) if no == 3 else GOOD)
    while await first.renders():
        pass
    second = Machine(farm, machines[1])
    again = await second.begins()
    assert farm.manager.live_state.overview()[0].startswith("Checking a finished frame")
    await farm.job(Task(), checkout=CHECKOUT)
    text = "One job is waiting, while one machine renders a frame again."
    assert farm.manager.live_state.overview()[0] == text
    given = await first.begins()
    text = "Rendering one job on one machine; one other renders a frame again."
    assert farm.manager.live_state.overview()[0] == text
    await first.completes(given)
    await second.ends(again)
    assert farm.manager.live_state.overview()[0] == "Nothing to render."


async def test_a_check_of_ones_own_finished_job_runs_while_one_uses_the_machine(farm, machines):
    await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    first = Machine(farm, machines[0], lambda no: black(no) if no == 3 else GOOD)
    while await first.renders():
        pass
    use, second = farm.manager.workers.use, Machine(farm, machines[1])
    use.report(second.worker, Availability(takes=Takes.OWN, reason="in use"))
    again = await second.begins()
    answer = await _assignment_response(farm, second.worker, again)
    assert json.loads(answer.body).get("is_own", True)

    use.report(second.worker, Availability(takes=Takes.NOTHING, held=(again.task,)))
    assert farm.manager.live_state.overview()[0] == "Nothing to render."
    assert not (await farm.manager.dispatch.renew(second.worker, again.task)).may_keep_running
    use.report(second.worker, Availability())
    assert (await second.begins()).task == again.task


async def test_a_new_manager_forgets_the_second_attempts_of_the_previous_one(farm, machines):
    state, job = farm.manager.live_state, await farm.job(Task())
    state.availability[machines[0]] = Availability(second_attempt=TaskKey(job, 1))
    await farm.management.start_managing()
    assert state.presence(state.worker(machines[0])).text == "ready"
    told = decode_ephemeral_state(farm.manager.ephemeral_state.next_message())
    assert (machines[0], Availability()) in told.availability


async def test_a_canceled_job_ends_its_second_attempts(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    job = await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    good, bad = Machine(farm, machines[0]), Machine(farm, machines[1], black)
    for machine in (good, good, bad):
        await machine.renders()
    again = await good.begins()
    assert again is not None
    assert again.task.no == 3
    assert (await farm.manager.dispatch.renew(good.worker, again.task)).may_keep_running
    await farm.manager.job_control.set_job_status(
        job, JobStatus.CANCELED, "", clock.fresh_request_id()
    )
    assert not (await farm.manager.dispatch.renew(good.worker, again.task)).may_keep_running


async def test_a_second_attempt_that_samples_goes_on(
    farm: SmallFarm, machines: Sequence[WorkerId]
) -> None:
    await farm.job(*[Task()] * 6, checkout=CHECKOUT)
    slow, quick = (Machine(farm, worker) for worker in machines)
    assert await slow.begins() is not None
    while await quick.renders():
        pass
    second_attempts = farm.manager.second_attempts
    await second_attempts.check(clock.now_ms() + 5000)
    again = await quick.begins()
    assert again is not None
    farm.manager.live_state.claims.extras[quick.worker].last_progress_ms -= 130_000
    update = TaskUpdate(frame=FrameProgress(0.5, None))
    await farm.manager.dispatch.report(quick.worker, again.task, update)
    await second_attempts.check(clock.now_ms())
    assert (await farm.manager.dispatch.renew(quick.worker, again.task)).may_keep_running


async def test_small_test_frames_are_no_measure_for_the_others(farm: SmallFarm, machines) -> None:
    names = "test-1", "render-2", "test-3"
    job = await farm.job(*(Task(name=name) for name in names), checkout=CHECKOUT)
    anna = Machine(farm, machines[0], lambda no: GOOD if no == 2 else FrameLook(GOOD, (480, 270)))
    for _ in names:
        assert await anna.renders()
    assert await farm.manager.frame_checks.faults(job) == {}


async def repeats_a_slow_frame(farm, machines):
    """Return the job, the machine with the second attempt, and that attempt."""
    job = await farm.job(*[Task()] * 5, checkout=CHECKOUT)
    slow, quick = (Machine(farm, worker) for worker in machines)
    await slow.begins()
    while await quick.renders():
        pass
    await farm.manager.second_attempts.check(clock.now_ms() + 5000)
    return job, quick, await quick.begins()


@pytest.mark.parametrize("ends_meanwhile", [False, True])
async def test_a_second_attempt_takes_the_task_over_when_the_first_machine_loses_it(
    farm, machines, ends_meanwhile
):
    job, quick, again = await repeats_a_slow_frame(farm, machines)
    began_ms = farm.manager.live_state.claims.extras[quick.worker].started_ms
    await farm.replica.propose(HandBackTasks(worker=machines[0], activity="It is silent"))
    check = farm.manager.second_attempts.check(clock.now_ms())
    if ends_meanwhile:
        await all_at_once(check, quick.ends(again))
    else:
        await check
        task, *_ = await farm.reads.task(again.task)
        assert (task.status, task.worker) == (TaskStatus.ACTIVE, quick.worker)
        assert await Machine(farm, machines[0]).begins() is None
        assert (await farm.manager.dispatch.renew(quick.worker, again.task)).may_keep_running
        await quick.ends(again)
    assert (await farm.shown(job)).status is JobStatus.COMPLETED
    assert (await farm.manager.files.count_results(job)).files == 5
    _, last = sorted(await TaskHistory(farm.reads).attempts(again.task), key=lambda a: a.ended_ms)
    assert (last.worker, last.started_ms) == (quick.worker, began_ms)


async def test_new_overrides_end_a_second_attempt(farm, machines):
    job, quick, again = await repeats_a_slow_frame(farm, machines)
    await farm.manager.job_control.set_overrides(job, {"samples": 8}, clock.fresh_request_id())
    assert not (await farm.manager.dispatch.renew(quick.worker, again.task)).may_keep_running


async def test_a_doubtful_frame_from_before_the_overrides_is_not_rendered_with_them(farm, machines):
    job = await farm.job(*[Task()] * 9, checkout=CHECKOUT)
    first = Machine(farm, machines[0], lambda frame: black(frame) if frame == 5 else GOOD)
    while await first.renders():
        pass
    await farm.manager.job_control.set_overrides(job, {"samples": 8}, clock.fresh_request_id())
    assert await Machine(farm, machines[1]).begins() is None
    assert await farm.manager.frame_checks.faults(job) == {5: "black"}


async def test_each_of_two_attempts_at_once_has_its_own_log(farm, machines, tmp_path):
    _, quick, again = await repeats_a_slow_frame(farm, machines)
    first = farm.manager.live_state.claims.leases[again.task]
    writers = {"slow": (first.worker, first.attempt), "quick": (quick.worker, again.attempt)}
    for name in ("slow", "quick", "quick", "slow"):
        await farm.manager.dispatch.report(
            writers[name][0], again.task, TaskUpdate(log=f"<{name}>")
        )
    log = await farm.manager.context.logs.tail(again.task)
    (path := tmp_path / "whole.txt").write_bytes(log)
    for name, (_, attempt) in writers.items():
        own = b"".join(log[a:b] for a, b in find_attempt([path], [len(log)], attempt)).decode()
        assert (own.count(f"<{name}>"), own.count("<")) == (2, 2)


async def test_a_late_small_test_does_not_replace_the_picture_of_its_frame(farm, machines):
    job = await farm.job(Task(name="test-1"), Task(name="render-1"), checkout=CHECKOUT)
    picture = encode_image(Image.new("RGB", (64, 36)), 72, format_look(FrameLook(GOOD, (64, 36))))
    attempts = farm.manager.second_attempts
    attempts._thumbnails.start_new_parts(manager_period_name(1, NodeId(bytes(16))))
    for no in (2, 1):
        await attempts.add_thumbnails(machines[0], [(TaskKey(job, no), 1, picture)])
    assert [one.task for one in await attempts._thumbnails.of_job(job)] == [2]


async def test_the_picture_of_a_second_attempt_that_has_lost_is_not_shown(farm, machines):
    job, quick, again = await repeats_a_slow_frame(farm, machines)
    await farm.completes(machines[0], again.task)
    await farm.manager.second_attempts.check(clock.now_ms())
    await quick.shows(again)
    assert again.task.no not in (await farm.manager.frame_checks.of_job(job)).frames
