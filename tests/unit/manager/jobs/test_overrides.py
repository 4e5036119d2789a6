"""New overrides of a job apply to all frames that are not finished."""

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.devices import DeviceNeed, RenderDevices
from flamenco_p2p.farm.files import Blob, Checkout
from flamenco_p2p.farm.ids import NodeId, TaskKey
from flamenco_p2p.farm.jobs import Assignment, Overrides
from flamenco_p2p.farm.workers import InstalledBlender
from tests.unit.manager.small_farm import SmallFarm, Task

HOME = NodeId(b"h" * 16)
CHECKOUT = Checkout(
    manifest=Blob("ab" * 32, 24), files=1, size_bytes=9, submitting_node=HOME, folder_id="x"
)


async def given(farm: SmallFarm, worker: bytes) -> Assignment:
    answer = await farm.manager.dispatch.long_poll(worker)
    assert isinstance(answer, Assignment)
    return answer


async def sets(farm: SmallFarm, job: bytes, overrides: Overrides) -> None:
    await farm.manager.job_control.set_overrides(job, overrides, clock.fresh_request_id())


async def test_frames_that_are_being_rendered_start_anew(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task(), overrides={"samples": 8})
    anna = await farm.worker("anna")
    first = await given(farm, anna)
    assert first.overrides == {"samples": 8}
    await sets(farm, job, {"samples": 8})
    assert (await farm.manager.dispatch.renew(anna, first.task)).may_keep_running
    await sets(farm, job, {"samples": 64})
    assert not (await farm.manager.dispatch.renew(anna, first.task)).may_keep_running
    again = await given(farm, anna)
    assert (again.task, again.overrides) == (first.task, {"samples": 64})
    assert again.attempt != first.attempt
    assert (await farm.shown(job)).spec.overrides == {"samples": 64}


async def test_a_frame_that_was_begun_early_with_earlier_overrides_does_not_count(
    farm: SmallFarm,
) -> None:
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    job = await farm.job(Task(), Task(), checkout=CHECKOUT)
    anna = await farm.worker("anna", node=HOME)
    first = await given(farm, anna)
    early = await farm.manager.dispatch.reserve_next(anna, first.task)
    assert early is not None
    await farm.completes(anna, first.task)
    await sets(farm, job, {"samples": 64})
    then = await given(farm, anna)
    assert then.task == early.task == TaskKey(job, 2)
    assert then.attempt != early.attempt


async def test_a_machine_without_a_card_renders_while_an_override_chooses_processors(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), Task(), device=DeviceNeed(gpu=True))
    blender = InstalledBlender(major=4, minor=2, devices=RenderDevices())
    laptop = await farm.worker("laptop", blenders=(blender,))
    assert await farm.gets(laptop) is None
    await sets(farm, job, {"device": "CPU"})
    await farm.completes(laptop, (await given(farm, laptop)).task)
    await sets(farm, job, {})
    assert await farm.gets(laptop) is None
