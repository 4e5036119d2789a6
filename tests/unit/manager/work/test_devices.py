"""Tasks go to machines with the graphics cards that their scenes need, or wait for one."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.devices import (
    DENOISER,
    OPTIX_DENOISER,
    DeviceNeed,
    Drawing,
    GraphicsCard,
    RenderDevices,
)
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import Code, RepairKind
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import InstalledBlender
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task

GPU = DeviceNeed(gpu=True)
NO_CARD = RenderDevices()
SMALL = RenderDevices(cards=(GraphicsCard(type="OPTIX", name="Small", memory_mib=8000),))
LARGE = RenderDevices(cards=(GraphicsCard(type="OPTIX", name="Large", memory_mib=24000),))


async def machine(farm: SmallFarm, name: str, devices: RenderDevices | None) -> WorkerId:
    """Return a worker with a Blender; None: it does not know yet what that can render with."""
    blender = InstalledBlender(major=4, minor=2)
    if devices is not None:
        blender = InstalledBlender(major=4, minor=2, devices=devices)
    return await farm.worker(name, ("blender", "misc"), blenders=(blender,))


async def lacks(farm: SmallFarm, worker: WorkerId, task: TaskKey, needs: DeviceNeed) -> TaskStatus:
    """Let a worker report that it lacks a device; return the task's status."""
    update = TaskUpdate(task_status=TaskStatus.FAILED, activity="Failed: no card", needs=needs)
    await farm.manager.dispatch.report(worker, task, update)
    details = await farm.reads.task(task)
    assert details is not None
    return details[0].status


async def repair_of(farm: SmallFarm, job: JobId) -> RepairKind | None:
    ((_, summary),) = farm.manager.live_state.with_summaries([await farm.shown(job)])
    return None if summary.repair is None else summary.repair.kind


async def waits_for(farm: SmallFarm, job: JobId) -> Code:
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    return reason.code


async def test_a_job_for_gpus_waits_for_a_card_until_people_allow_processors(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), device=GPU)
    plain = await machine(farm, "plain", NO_CARD)
    await farm.manager.worker_sessions.record_status(
        await machine(farm, "card", SMALL), WorkerStatus.OFFLINE, clock.fresh_request_id()
    )
    assert await farm.gets(plain) is None
    assert await waits_for(farm, job) is Code.NOT_AWAKE
    await farm.manager.job_control.allow_cpu(job, clock.fresh_request_id())
    assert await farm.gets(plain) == TaskKey(job, 1)


@pytest.mark.parametrize(("other", "is_rendered"), [(NO_CARD, True), (SMALL, False), (None, False)])
async def test_processors_render_if_no_machine_on_or_off_has_a_card(
    farm: SmallFarm, other: RenderDevices | None, is_rendered: bool
) -> None:
    job = await farm.job(Task(), device=GPU)
    plain, off = await machine(farm, "plain", NO_CARD), await machine(farm, "off", other)
    await farm.manager.worker_sessions.record_status(
        off, WorkerStatus.OFFLINE, clock.fresh_request_id()
    )
    assert (await waits_for(farm, job) is Code.SOON) == is_rendered
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.gets(plain) == (TaskKey(job, 1) if is_rendered else None)


async def test_a_job_offers_processors_while_all_cards_are_off(farm: SmallFarm) -> None:
    job = await farm.job(Task(), device=GPU)
    plain, card = await machine(farm, "plain", NO_CARD), await machine(farm, "card", SMALL)
    assert await repair_of(farm, job) is None
    await farm.manager.worker_sessions.record_status(
        card, WorkerStatus.OFFLINE, clock.fresh_request_id()
    )
    assert await repair_of(farm, job) is RepairKind.CPU
    await farm.manager.repairs.carry_out(job, RepairKind.CPU, clock.fresh_request_id())
    assert await repair_of(farm, job) is None
    assert await farm.gets(plain) == TaskKey(job, 1)


async def test_a_worker_with_a_card_gets_the_job_at_once(farm: SmallFarm) -> None:
    job = await farm.job(Task(), device=GPU)
    assert await farm.gets(await machine(farm, "plain", NO_CARD)) is None
    assert await farm.gets(await machine(farm, "small", SMALL)) == TaskKey(job, 1)


async def test_a_need_that_two_machines_notice_moves_the_job_to_one_with_a_card(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task())  # Flamenco's add-on does not say what a scene needs
    plain, other = await machine(farm, "plain", NO_CARD), await machine(farm, "other", NO_CARD)
    task = await farm.gets(plain)
    assert task is not None
    assert await lacks(farm, plain, task, GPU) is TaskStatus.QUEUED
    assert (await farm.shown(job)).spec.device == DeviceNeed()
    assert await farm.gets(plain) is None
    assert await farm.gets(other) == task
    assert await lacks(farm, other, task, GPU) is TaskStatus.QUEUED
    assert (await farm.shown(job)).spec.device == GPU
    assert await farm.gets(await machine(farm, "small", SMALL)) == task


async def test_what_one_machine_says_keeps_no_other_one_from_a_job(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task())
    broken, plain = await machine(farm, "broken", SMALL), await machine(farm, "plain", NO_CARD)
    task = await farm.gets(broken)
    assert task is not None
    await lacks(farm, broken, task, DeviceNeed(gpu=True, larger_than_mib=8000))
    assert await farm.gets(broken) is None
    assert await farm.does_all(plain) == [TaskKey(job, 1), TaskKey(job, 2)]


async def test_a_machine_that_is_alone_says_twice_that_a_scene_needs_a_card(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task())
    plain = await machine(farm, "plain", NO_CARD)
    for _ in range(2):
        task = await farm.gets(plain)
        assert task is not None
        await lacks(farm, plain, task, GPU)
    assert (await farm.shown(job)).spec.device == GPU
    assert await farm.gets(plain) is None


async def test_a_scene_that_did_not_fit_goes_to_a_machine_with_a_larger_card(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), device=GPU)
    small = await machine(farm, "small", SMALL)
    task = await farm.gets(small)
    assert task is not None
    too_small = DeviceNeed(gpu=True, larger_than_mib=8000)
    assert await lacks(farm, small, task, too_small) is TaskStatus.QUEUED
    assert await farm.gets(small) is None
    assert await waits_for(farm, job) is Code.NO_DEVICE
    assert await farm.gets(await machine(farm, "large", LARGE)) == task


async def test_the_same_machine_continues_with_its_processor_if_that_is_allowed(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(), device=DeviceNeed(gpu=True, cpu_allowed=True))
    small = await machine(farm, "small", SMALL)
    task = await farm.gets(small)
    assert task is not None
    too_small = DeviceNeed(gpu=True, larger_than_mib=8000)
    assert await lacks(farm, small, task, too_small) is TaskStatus.QUEUED
    again = await farm.manager.dispatch.long_poll(small)
    assert isinstance(again, Assignment)
    assert SMALL.cards_for(again.device) == ()


async def test_a_machine_that_should_be_able_to_render_a_task_has_failed_it(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(), device=GPU)
    large = await machine(farm, "large", LARGE)
    await machine(farm, "small", SMALL)
    task = await farm.gets(large)
    assert task is not None
    assert await lacks(farm, large, task, GPU) is TaskStatus.SOFT_FAILED


async def test_a_machine_that_does_not_know_its_cards_yet_has_not_failed_a_task(
    farm: SmallFarm,
) -> None:
    await farm.job(Task(), device=GPU)
    new = await machine(farm, "new", None)
    task = await farm.gets(new)
    assert task is not None
    assert await lacks(farm, new, task, GPU) is TaskStatus.QUEUED


async def test_only_machines_with_a_blender_that_has_all_features_get_a_job(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task())  # Flamenco's add-on does not say what a scene uses
    poor = await machine(farm, "poor", RenderDevices(missing_features=("OPENIMAGEDENOISE",)))
    task = await farm.gets(poor)
    assert task is not None
    denoised = DeviceNeed(features=("OPENIMAGEDENOISE",))
    assert await lacks(farm, poor, task, denoised) is TaskStatus.QUEUED
    assert await farm.gets(poor) is None
    assert await waits_for(farm, job) is Code.NO_DEVICE
    assert await farm.gets(await machine(farm, "rich", RenderDevices())) == task


def memory(mib: int) -> RenderDevices:
    return RenderDevices(memory_mib=mib)


async def test_a_task_that_filled_a_machines_memory_goes_to_a_larger_machine(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task())
    laptop = await machine(farm, "laptop", memory(8000))
    task = await farm.gets(laptop)
    assert task is not None
    tower = await machine(farm, "tower", memory(64000))
    too_small = DeviceNeed(memory_over_mib=8000)
    assert await lacks(farm, laptop, task, too_small) is TaskStatus.QUEUED
    assert await farm.gets(laptop) is None
    other = await machine(farm, "other", memory(8000))
    assert await farm.gets(other) == task
    assert await lacks(farm, other, task, too_small) is TaskStatus.QUEUED
    assert (await farm.shown(job)).spec.device == too_small
    assert await farm.gets(tower) == task


async def test_a_task_that_fits_into_no_machine_of_its_job_has_failed(farm: SmallFarm) -> None:
    await farm.job(Task())
    await farm.worker("encoder", types=("ffmpeg",))
    laptop, other = [await machine(farm, name, memory(8000)) for name in ("laptop", "other")]
    task = await farm.gets(laptop)
    assert task is not None
    needs = DeviceNeed(memory_over_mib=8000)
    assert await lacks(farm, laptop, task, needs) is TaskStatus.QUEUED
    for status in [*[TaskStatus.SOFT_FAILED] * 2, TaskStatus.FAILED]:
        assert await farm.gets(other) == task
        assert await lacks(farm, other, task, needs) is status


@pytest.mark.parametrize(
    ("kind", "times", "is_kept"),
    [
        ("blender", TaskTimes(starting=2.0, rendering=1.0), True),
        ("blender", TaskTimes(rendering=1.0), False),  # an open Blender keeps data of other frames
        ("misc", None, False),
    ],
)
async def test_only_frames_that_needed_much_memory_keep_their_job_from_small_machines(
    farm: SmallFarm, kind: str, times: TaskTimes | None, is_kept: bool
) -> None:
    job = await farm.job(Task(type=kind), Task())
    laptop, tower = (
        await machine(farm, "laptop", memory(8000)),
        await machine(farm, "tower", memory(64000)),
    )
    task = await farm.gets(tower)
    assert task is not None
    update = TaskUpdate(
        task_status=TaskStatus.COMPLETED,
        memory_bytes=40_000_000_000,
        times=times,
    )
    await farm.manager.dispatch.report(tower, task, update)
    assert await farm.gets(laptop) == (None if is_kept else TaskKey(job, 2))


@pytest.mark.parametrize("has_optix", [True, False])
async def test_osl_goes_to_optix_and_to_processors_if_no_machine_has_that(
    farm: SmallFarm, has_optix: bool
) -> None:
    job = await farm.job(Task(), device=DeviceNeed(gpu=True, features=("OSL",)))
    amd = await machine(farm, "amd", RenderDevices(cards=(GraphicsCard(type="HIP", name="RX"),)))
    assert await farm.gets(amd) is None
    other = await machine(farm, "other", SMALL if has_optix else NO_CARD)
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert any("OptiX" in one.sentence for one in reason.workers) == has_optix
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.shown(job)).spec.device.cpu_allowed != has_optix
    assert await farm.gets(other) == TaskKey(job, 1)


async def test_the_optix_denoiser_waits_for_optix_until_people_choose_the_other_one(
    farm: SmallFarm,
) -> None:
    need = DeviceNeed(cpu_allowed=True, features=(OPTIX_DENOISER,))
    job = await farm.job(Task(), Task(), device=need, overrides={"samples": 4})
    amd = await machine(farm, "amd", RenderDevices(cards=(GraphicsCard(type="HIP", name="A"),)))
    assert await farm.gets(amd) is None
    assert await repair_of(farm, job) is RepairKind.OTHER_DENOISER
    assert await farm.gets(await machine(farm, "nvidia", SMALL)) == TaskKey(job, 1)
    other = {"samples": 4, "cycles.denoiser": "OPENIMAGEDENOISE"}
    await farm.manager.job_control.set_overrides(job, other, clock.fresh_request_id())
    assert await farm.gets(amd) is not None


async def test_one_click_replaces_the_optix_denoiser_on_a_farm_without_optix(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), device=DeviceNeed(features=(OPTIX_DENOISER,)))
    plain = await machine(farm, "plain", NO_CARD)
    debian = await machine(farm, "debian", RenderDevices(missing_features=(DENOISER,)))
    await farm.manager.repairs.carry_out(job, RepairKind.OTHER_DENOISER, clock.fresh_request_id())
    assert await farm.gets(debian) is None
    given = await farm.manager.dispatch.long_poll(plain)
    assert given.overrides == {"cycles.denoiser": "OPENIMAGEDENOISE"}
    assert given.device.features == (DENOISER,), "the worker must choose a Blender that has it"


@pytest.mark.parametrize(
    ("job_type", "has_optix_when_on", "is_replaced"),
    [(IMAGE_JOB_TYPE, False, True), (IMAGE_JOB_TYPE, True, False), ("animation", False, False)],
)
async def test_only_an_image_on_a_farm_without_optix_gets_the_other_denoiser_unasked(
    farm: SmallFarm, job_type: str, has_optix_when_on: bool, is_replaced: bool
) -> None:
    job = await farm.job(Task(), type=job_type, device=DeviceNeed(features=(OPTIX_DENOISER,)))
    await machine(farm, "plain", NO_CARD)
    absent = await machine(farm, "absent", SMALL if has_optix_when_on else NO_CARD)
    await farm.manager.worker_sessions.sign_off(absent, clock.fresh_request_id())
    assert await repair_of(farm, job) is RepairKind.OTHER_DENOISER
    await farm.manager.housekeeping.run_once(clock.now_ms())
    overrides = (await farm.shown(job)).spec.overrides
    assert overrides == ({"cycles.denoiser": "OPENIMAGEDENOISE"} if is_replaced else {})


DRAWN_ON_CARD = DeviceNeed(eevee=True, draws_on_card=True)
IN_SOFTWARE, ON_CARD = RenderDevices(eevee=Drawing.CPU), RenderDevices(eevee=Drawing.GPU)


async def test_a_machine_that_draws_in_software_waits_until_people_allow_processors(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), device=DRAWN_ON_CARD)
    server, card = await machine(farm, "server", IN_SOFTWARE), await machine(farm, "card", ON_CARD)
    await farm.manager.worker_sessions.record_status(
        card, WorkerStatus.OFFLINE, clock.fresh_request_id()
    )
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.gets(server) is None
    assert await repair_of(farm, job) is RepairKind.CPU
    await farm.manager.repairs.carry_out(job, RepairKind.CPU, clock.fresh_request_id())
    assert await farm.gets(server) == TaskKey(job, 1)


async def test_software_draws_once_the_farm_has_no_card_any_more(farm: SmallFarm) -> None:
    job = await farm.job(Task(), device=DRAWN_ON_CARD)
    server = await machine(farm, "server", IN_SOFTWARE)
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.gets(server) == TaskKey(job, 1)


async def test_no_denoiser_is_offered_that_no_blender_has(farm: SmallFarm) -> None:
    job = await farm.job(Task(), device=DeviceNeed(features=(OPTIX_DENOISER,)))
    plain = await machine(farm, "plain", RenderDevices(missing_features=("OPENIMAGEDENOISE",)))
    assert await repair_of(farm, job) is RepairKind.DENOISER
    await farm.manager.repairs.carry_out(job, RepairKind.DENOISER, clock.fresh_request_id())
    assert await farm.gets(plain) == TaskKey(job, 1)
