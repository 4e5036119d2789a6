"""Queue, estimates and members go by whether a machine is there, not by what it said last."""

from collections.abc import Callable
from pathlib import Path

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.decisions import ChangeSettings, SetWorkerStatus
from flamenco_p2p.farm.ids import NodeId, WorkerId
from flamenco_p2p.farm.power import PowerPlan, PowerState, WhenDone
from flamenco_p2p.farm.statuses import FarmStatus, JobStatus, WorkerStatus
from flamenco_p2p.farm.workers import Availability, Takes
from flamenco_p2p.rules.settings.farm_settings import FARM_PAUSED
from flamenco_p2p.wire.cluster.peer_protocol import EphemeralBatch, encode_ephemeral_state
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm

BOX = NodeId(b"b" * 16)
LEADER = NodeView(id=NodeId(b"l" * 16), name="leader", role="leader", online=True)


def said(farm: SmallFarm, worker: WorkerId, contact: Contact, after_s: int = 5) -> str:
    state = farm.manager.live_state
    farm.nodes[:] = [
        LEADER,
        NodeView(id=BOX, name="box", contact=contact, online=contact is Contact.RESPONDS),
    ]
    farm.management.presence.look(state.seen_ms[worker] + 1000 * after_s)
    return state.presence(state.worker(worker)).text


async def test_a_slice_of_an_image_is_not_named(farm: SmallFarm) -> None:
    await farm.job(Task(name="frame-7-slice-11"))
    await farm.gets(box := await farm.worker("box", node=BOX))
    assert said(farm, box, Contact.SILENT).startswith("not responding; its work moves")


async def test_a_tile_is_not_called_frames(farm: SmallFarm) -> None:
    await farm.job(Task(name="render-0-64"), type="single-image-render")
    await farm.gets(box := await farm.worker("box", node=BOX))
    assert said(farm, box, Contact.SILENT).startswith("not responding; “a job/render-0-64” moves")


async def test_a_frame_waits_for_a_silent_machine_but_not_for_an_ended_program(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(name="render-3"))
    box, other = await farm.worker("box", node=BOX), await farm.worker()
    task = await farm.gets(box)
    assert (
        said(farm, box, Contact.SILENT)
        == "not responding; frame 3 moves to another machine in 55 s at the latest"
    )
    assert "no machine within reach is rendering" in farm.manager.live_state.overview()[0]
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.gets(other) is None
    said(farm, box, Contact.ENDED)
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.gets(other) == task
    assert said(farm, box, Contact.SILENT) == "off: flamenco-p2p has ended there"


async def test_a_machine_with_another_version_is_not_called_off(farm: SmallFarm) -> None:
    box = await farm.worker("box", node=BOX)
    assert said(farm, box, Contact.OTHER_VERSION) == "on, but with another version"


async def test_a_machine_that_is_back_is_on_before_its_worker_has_started(farm: SmallFarm) -> None:
    box = await farm.worker("box", node=BOX)
    for status, while_away in (
        (WorkerStatus.ERROR, "not responding"),
        (WorkerStatus.OFFLINE, "off"),
    ):
        await farm.replica.propose(SetWorkerStatus(worker=box, status=status))
        assert said(farm, box, Contact.SILENT) == while_away
        assert said(farm, box, Contact.RESPONDS) == "on, but not rendering"


async def test_frames_of_two_jobs_are_not_listed_as_those_of_one(farm: SmallFarm) -> None:
    for name in ("render-10", "render-4"):
        await farm.job(Task(name=name))
    box = await farm.worker("box", node=BOX)
    await farm.manager.dispatch.long_poll(box, running={await farm.gets(box)})
    assert len(farm.manager.live_state.claims.leases_of(box)) == 2
    assert said(farm, box, Contact.SILENT).startswith("not responding; its work moves")


async def test_no_time_is_promised_while_the_other_machines_are_busy(farm: SmallFarm) -> None:
    await farm.job(Task(name="render-3"), Task())
    await farm.gets(box := await farm.worker("box", node=BOX))
    await farm.gets(await farm.worker())
    assert said(farm, box, Contact.SILENT).endswith(
        "machine in 55 s at the latest, if one is free by then"
    )


async def test_the_estimate_includes_the_wait_for_a_silent_machine(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    job = await farm.job(*[Task()] * 5)
    box, other = await farm.worker("box", node=BOX), await farm.worker()
    for _ in range(4):
        task = await farm.gets(other)
        wait(10)
        await farm.completes(other, task)
    await farm.gets(box)
    assert "in 55 s" in said(farm, box, Contact.SILENT)
    estimate = await farm.manager.forecast.of_job(await farm.shown(job))
    assert estimate.earliest_s <= 10
    assert estimate.likely_s == 55 + 10 < estimate.latest_s


async def test_no_frame_is_promised_to_another_machine_of_a_paused_farm(farm: SmallFarm) -> None:
    await farm.job(Task(name="render-3"))
    box, _ = await farm.worker("box", node=BOX), await farm.worker()
    await farm.gets(box)
    await farm.replica.propose(ChangeSettings(values={FARM_PAUSED: "true"}))
    assert "back to the queue" in said(farm, box, Contact.SILENT)


async def test_no_frame_is_promised_to_a_machine_that_does_not_render(farm: SmallFarm) -> None:
    await farm.job(Task(name="render-3"))
    box, other = await farm.worker("box", node=BOX), await farm.worker()
    await farm.gets(box)
    farm.manager.live_state.availability[other] = Availability(takes=Takes.NOTHING)
    assert "back to the queue" in said(farm, box, Contact.SILENT)


async def test_the_frame_of_a_pausing_job_is_not_promised_to_another_machine(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(name="render-3"))
    box, _ = await farm.worker("box", node=BOX), await farm.worker()
    await farm.gets(box)
    control = farm.manager.job_control
    await control.set_job_status(job, JobStatus.PAUSED, "", clock.fresh_request_id())
    text = said(farm, box, Contact.SILENT)
    assert text == "not responding; frame 3 moves back to the queue in 55 s"
    _, (_, cause) = await farm.manager.job_reports.why_job(job)
    assert cause.sentence == f"box is {text}."


async def test_a_frame_is_named_with_its_job_if_there_are_several(farm: SmallFarm) -> None:
    await farm.job(Task(name="render-3"), name="shot")
    await farm.gets(box := await farm.worker("box", node=BOX))
    await farm.job(Task(name="render-3"))
    assert "frame 3 of “shot” moves" in said(farm, box, Contact.SILENT)


async def test_a_frame_that_another_machine_has_begun_has_no_countdown(farm: SmallFarm) -> None:
    await farm.job(Task(name="render-3"))
    box, other = await farm.worker("box", node=BOX), await farm.worker()
    farm.manager.live_state.availability[other] = Availability(second_attempt=await farm.gets(box))
    assert said(farm, box, Contact.SILENT) == "not responding; frame 3 runs on another machine now"


async def test_a_silent_machine_gets_no_work_and_its_old_reason_is_not_shown(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task())
    box = await farm.worker("box", node=BOX)
    said(farm, box, Contact.SILENT)
    assert await farm.gets(box) is None
    assert (await farm.manager.forecast.forecast()).estimate.why == "No machine is available."
    farm.manager.workers.files.record_decline(await farm.shown(job), box, "Its disk is full.")
    _, [reason] = await farm.manager.job_reports.why_job(job)
    assert [one.sentence for one in reason.workers] == ["It is not responding."]
    farm.manager.workers.files.forget_declines(job)
    assert said(farm, box, Contact.RESPONDS) == "ready"
    assert await farm.gets(box) is not None


async def test_flamencos_worker_is_not_responding_once_its_reports_are_overdue(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(name="render-1-4"))
    worker = await farm.worker()
    await farm.gets(worker)
    assert said(farm, worker, Contact.SILENT, 20) == "rendering"
    assert (
        said(farm, worker, Contact.SILENT, 40)
        == "not responding; frames 1-4 move back to the queue in 20 s"
    )


async def test_a_member_believes_the_manager(tmp_path: Path) -> None:
    async with small_farm(tmp_path) as farm:
        box, shared = await farm.worker("box", node=BOX), farm.manager.ephemeral_state
        said(farm, box, Contact.SILENT)
        batch = shared.next_message()
        assert said(farm, box, Contact.RESPONDS) == "ready"
        await farm.management.stop_managing()
        farm.management.receive(batch)
        assert said(farm, box, Contact.RESPONDS) == "not responding"
        farm.management.receive(encode_ephemeral_state(EphemeralBatch(FarmStatus.IDLE)))
        assert said(farm, box, Contact.RESPONDS) == "ready"


async def test_a_new_manager_gives_no_work_to_the_one_that_has_just_turned_off(
    tmp_path: Path,
) -> None:
    async with small_farm(tmp_path) as farm:
        box = await farm.worker("box", node=BOX)
        await farm.job(Task())
        await farm.management.stop_managing()
        farm.management.presence.receive({})  # the last message of the old manager
        asleep = PowerPlan(action=WhenDone.SLEEP, state=PowerState.DOWN)
        farm.nodes[:] = [LEADER, NodeView(id=BOX, name="box", power=asleep)]
        farm.management.presence.look(clock.now_ms())
        await farm.management.start_managing()
        assert await farm.gets(box) is None


async def test_a_node_without_any_blender_is_not_called_ready(farm: SmallFarm) -> None:
    box = await farm.worker("box", types=("misc",), node=BOX)
    assert said(farm, box, Contact.RESPONDS) == "without a working Blender"
    of_flamenco = await farm.worker("encoder", types=("ffmpeg",))
    assert said(farm, of_flamenco, Contact.RESPONDS) == "ready"
