"""All frames of a job come from one Blender, whichever machines render them."""

import json

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.decisions import SignOnWorker
from flamenco_p2p.farm.devices import DeviceNeed, Drawing, RenderDevices
from flamenco_p2p.farm.files import Blob, Checkout
from flamenco_p2p.farm.ids import JobId, NodeId, WorkerId
from flamenco_p2p.farm.job_decisions import ChooseBlender
from flamenco_p2p.farm.job_reports import Code
from flamenco_p2p.farm.jobs import Assignment, BlenderNeed
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import Availability, InstalledBlender, Takes
from flamenco_p2p.manager import live_state
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once

FILE = BlenderNeed(major=3, minor=4)
ASKED = RenderDevices(eevee=Drawing.CPU)


def frame(exe: str = "{blender}") -> Task:
    command = {"name": "blender-render", "parameters": {"exe": exe, "blendfile": "a.blend"}}
    return Task(commands=json.dumps([command]).encode())


async def machine(farm: SmallFarm, name: str, *series: str, node: NodeId | None = None) -> WorkerId:
    """Return a worker with these Blenders."""
    versions = [map(int, one.split(".")) for one in series]
    blenders = [InstalledBlender(major=one, minor=two, devices=ASKED) for one, two in versions]
    return await farm.worker(name, blenders=tuple(blenders), node=node)


async def renders_with(farm: SmallFarm, worker: WorkerId) -> str | None:
    """Let a worker ask for a task; return which Blender must render it, as the worker is told."""
    given = await farm.manager.dispatch.long_poll(worker)
    if given is None:
        return None
    assert isinstance(given, Assignment)
    assert given.blender is not None
    newer = "+" if given.blender.newer_allowed else ""
    return f"{given.blender.major}.{given.blender.minor}{newer}"


async def lacks(farm: SmallFarm, worker: WorkerId, need: DeviceNeed) -> None:
    """Let a worker report that its Blender lacks something that its task needs."""
    (lease,) = farm.manager.live_state.claims.leases_of(worker)
    report = TaskUpdate(task_status=TaskStatus.FAILED, activity="Failed: it lacks", needs=need)
    await farm.manager.dispatch.report(worker, lease.task, report)


async def waits(farm: SmallFarm, job: JobId) -> tuple[Code, str]:
    await farm.manager.housekeeping.run_once(clock.now_ms())
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    return reason.code, reason.workers[0].sentence


async def test_the_blender_of_most_machines_renders_all_frames(farm: SmallFarm) -> None:
    job = await farm.job(*[frame()] * 4, blender=FILE)
    laptop = await machine(farm, "laptop", "3.4")
    towers = [await machine(farm, name, "5.0", "4.5") for name in ("one", "two")]
    assert await renders_with(farm, laptop) is None
    assert await renders_with(farm, towers[0]) == "4.5"
    late = await machine(farm, "late", "3.4", "4.5", "5.0")
    assert await renders_with(farm, late) == "4.5"
    assert await renders_with(farm, await machine(farm, "new", "5.0")) is None
    _, reasons = await farm.manager.job_reports.why_job(job)
    sentences = {one.name: one.sentence for reason in reasons for one in reason.workers}
    expected = "It only has Blender 5.0; this job's frames come from Blender 4.5."
    assert sentences["new"] == expected


async def test_machines_that_never_render_do_not_count(farm: SmallFarm) -> None:
    await farm.job(frame(), blender=FILE)
    both = await machine(farm, "both", "4.5", "5.0")
    await machine(farm, "tower", "5.0")
    for name in ("one", "two"):
        never = Availability(takes=Takes.NOTHING, reason="set to never render")
        artist = await machine(farm, name, "4.5")
        farm.manager.workers.use.report(artist, never)
    assert await renders_with(farm, both) == "5.0"


async def test_machines_that_ask_at_once_cause_one_choice(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    await farm.job(*[frame()] * 8, blender=FILE)
    workers = [await machine(farm, f"w{number}", "3.4", "5.0") for number in range(4)]
    choices: list[d.AnyDecision] = []
    propose = farm.replica.propose

    async def counted(decision: d.AnyDecision, **more: object) -> object:
        choices.extend([decision] if isinstance(decision, ChooseBlender) else [])
        return await propose(decision, **more)  # type: ignore[arg-type]

    monkeypatch.setattr(farm.replica, "propose", counted)
    assert await all_at_once(*(renders_with(farm, one) for one in workers)) == ["3.4"] * 4
    assert len(choices) == 1


async def test_a_worker_prepares_its_next_task_with_the_blender_that_renders_it(
    farm: SmallFarm,
) -> None:
    node = NodeId(b"node" * 4)
    farm.nodes.append(NodeView(id=node, name="anna", online=True))
    worker = await machine(farm, "anna", "5.0", node=node)
    await farm.job(Task())
    present = await farm.gets(worker)
    assert present is not None
    await farm.job(frame(), blender=FILE, checkout=Checkout(manifest=Blob("ab" * 32, 1)))
    reserved = await farm.manager.dispatch.reserve_next(worker, present)
    await farm.completes(worker, present)
    assert reserved is not None
    assert reserved.blender == BlenderNeed(major=5, minor=0, newer_allowed=False)
    assert await farm.manager.dispatch.long_poll(worker) == reserved


async def test_a_second_attempt_uses_the_same_blender(farm: SmallFarm) -> None:
    node = NodeId(b"node" * 4)
    farm.nodes.append(NodeView(id=node, name="anna", online=True))
    await farm.job(*[frame()] * 5, blender=FILE, checkout=Checkout(manifest=Blob("ab" * 32, 1)))
    slow, quick = [await machine(farm, name, "4.5", "5.0", node=node) for name in ("slow", "quick")]
    stuck = await farm.gets(slow)
    assert stuck is not None
    await farm.does_all(quick)
    new = await machine(farm, "new", "5.0", node=node)
    await farm.manager.second_attempts.check(clock.now_ms() + 5000)
    assert await renders_with(farm, new) is None
    again = await farm.manager.dispatch.long_poll(quick)
    assert isinstance(again, Assignment)
    assert again.task == stuck
    assert again.blender == BlenderNeed(major=4, minor=5, newer_allowed=False)


async def test_another_blender_is_chosen_if_the_machine_leaves_before_its_first_frame(
    farm: SmallFarm,
) -> None:
    await farm.job(frame(), blender=FILE)
    old = await machine(farm, "old", "4.5")
    assert await renders_with(farm, old) == "4.5"
    await farm.manager.worker_sessions.sign_off(old, clock.fresh_request_id())
    new = await machine(farm, "new", "5.0")
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await renders_with(farm, new) == "5.0"


async def test_a_job_with_frames_waits_for_its_blender_until_it_is_repaired(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(live_state, "BETWEEN_TASKS_MS", -1)  # an idle worker is idle at once
    job = await farm.job(frame(), frame(), blender=FILE)
    old = await machine(farm, "old", "4.5")
    task = await farm.gets(old)
    assert task is not None
    await farm.completes(old, task)
    new = await machine(farm, "new", "5.0")
    await farm.manager.worker_sessions.sign_on(
        SignOnWorker(
            worker=old,
            name="old",
            address="",
            software="",
            task_types=("blender",),
            can_restart=False,
            blenders=(InstalledBlender(major=5, minor=0, devices=ASKED),),
            node=None,
            can_fetch=False,
        ),
        clock.fresh_request_id(),
    )
    code, sentence = await waits(farm, job)
    assert code is Code.NO_BLENDER
    assert sentence == "It only has Blender 5.0; this job's frames come from Blender 4.5."
    assert await farm.gets(new) is None
    ((_, summary),) = farm.manager.live_state.with_summaries([await farm.shown(job)])
    assert summary.failure.endswith("the Blender from which its other frames come.")
    assert summary.repair is not None
    await farm.manager.repairs.carry_out(job, summary.repair.kind, clock.fresh_request_id())
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await renders_with(farm, new) == "5.0"
    assert (await farm.shown(job)).tally.done == 1


async def test_if_the_blender_lacks_something_another_one_renders_all_frames(
    farm: SmallFarm,
) -> None:
    job = await farm.job(*[frame()] * 3, blender=FILE)
    one = await machine(farm, "one", "3.4", "5.0")
    first = await farm.gets(one)
    assert first is not None
    await farm.completes(one, first)
    assert await renders_with(farm, one) == "3.4"
    await lacks(farm, one, DeviceNeed(unfit=("3.4",)))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    shown = await farm.shown(job)
    assert (shown.status, shown.tally.done, shown.tally.ready) == (JobStatus.QUEUED, 0, 3)
    assert await renders_with(farm, one) == "5.0"
    await lacks(farm, one, DeviceNeed(unfit=("5.0",)))  # there is no other one: it has failed
    assert (await farm.shown(job)).spec.device.unfit == ("3.4",)


async def test_one_poor_build_of_a_blender_leaves_the_job_to_other_machines(
    farm: SmallFarm,
) -> None:
    job = await farm.job(*[frame()] * 3, blender=FILE)
    poor, rich = [await machine(farm, name, "3.4", "5.0") for name in ("poor", "rich")]
    assert await renders_with(farm, poor) == "3.4"
    await lacks(farm, poor, DeviceNeed(unfit=("3.4",)))
    assert await renders_with(farm, poor) is None
    assert len(await farm.does_all(rich)) == 3
    assert (await farm.shown(job)).status is JobStatus.COMPLETED


async def test_finished_frames_are_not_given_up_for_one_machine_with_a_poor_build(
    farm: SmallFarm,
) -> None:
    job = await farm.job(*[frame()] * 3, blender=FILE)
    rich, poor = await machine(farm, "rich", "3.4"), await machine(farm, "poor", "3.4", "5.0")
    first = await farm.gets(rich)
    assert first is not None
    await farm.completes(rich, first)
    await farm.manager.worker_sessions.sign_off(rich, clock.fresh_request_id())
    assert await renders_with(farm, poor) == "3.4"
    await lacks(farm, poor, DeviceNeed(unfit=("3.4",)))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    shown = await farm.shown(job)
    assert (shown.tally.done, shown.spec.device.unfit) == (1, ())
    assert await farm.gets(poor) is None


async def test_a_program_that_people_have_chosen_stays_theirs(farm: SmallFarm) -> None:
    await farm.job(frame("/opt/blender/blender"), frame(), blender=FILE)
    new, old = await machine(farm, "new", "5.0"), await machine(farm, "old", "3.4")
    assert await renders_with(farm, new) == "3.4+"
    value = {"value": "/nas/blender", "platform": "linux"}
    await farm.set(**{"variables.blender": {"values": [value]}})
    assert await renders_with(farm, old) == "3.4+"


async def test_flamencos_own_workers_render_every_job(farm: SmallFarm) -> None:
    await farm.job(frame(), frame(), frame(), blender=FILE)
    theirs = await farm.worker("theirs")
    assert await renders_with(farm, theirs) == "3.4+"
    assert await renders_with(farm, await machine(farm, "ours", "5.0")) == "5.0"
    await farm.manager.worker_sessions.record_status(
        theirs, WorkerStatus.AWAKE, clock.fresh_request_id()
    )


async def test_finished_tasks_are_given_out_again_when_another_blender_takes_over(
    farm: SmallFarm,
) -> None:
    job = await farm.job(frame(), frame(), blender=FILE)
    worker = await machine(farm, "both", "3.4", "5.0")
    first = await farm.gets(worker)
    assert first is not None
    await farm.completes(worker, first)
    await farm.gets(worker)
    await lacks(farm, worker, DeviceNeed(unfit=("3.4",)))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    await farm.does_all(worker)
    assert (await farm.shown(job)).status == "completed"
