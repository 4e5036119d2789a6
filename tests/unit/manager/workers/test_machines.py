"""Machines that are gone are forgotten: by people, or because others have their place."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, NotManager, Unknown
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.events import NodeChanged
from flamenco_p2p.farm.ids import NodeId, TagId, WorkerId
from flamenco_p2p.farm.workers import Tag
from tests.unit.manager.small_farm import SmallFarm

OLD, NEW = NodeId(b"o" * 16), NodeId(b"n" * 16)
PLACE = "http://10.0.0.5:8080"
GPU = Tag(id=TagId(b"gpu-" * 4), name="gpu")


def forgotten(farm: SmallFarm) -> list[NodeId]:
    """Return the machines that the farm has removed."""
    return [one.node for one in farm.events if isinstance(one, NodeChanged) and not one.public_key]


@pytest.fixture
async def old(farm: SmallFarm) -> WorkerId:
    """Return the worker of a machine that is off."""
    farm.nodes.append(NodeView(id=OLD, name="anna", public_url=PLACE))
    return await farm.worker("anna", node=OLD)


async def test_a_machine_goes_with_its_workers(farm: SmallFarm, old: WorkerId) -> None:
    await farm.manager.machines.forget(OLD)
    assert forgotten(farm) == [OLD]
    assert old not in farm.manager.live_state.workers


async def test_a_machine_that_is_on_stays(farm: SmallFarm) -> None:
    farm.nodes.append(NodeView(id=NEW, name="anna", online=True))
    with pytest.raises(Conflict, match="anna"):
        await farm.manager.machines.forget(NEW)
    with pytest.raises(Unknown):
        await farm.manager.machines.forget(OLD)
    assert forgotten(farm) == []


async def test_deleting_a_worker_removes_its_machine_if_that_is_off(
    farm: SmallFarm, old: WorkerId
) -> None:
    farm.nodes.append(NodeView(id=NEW, name="berta", online=True))
    berta = await farm.worker("berta", node=NEW)
    for worker in (berta, old):
        await farm.manager.machines.remove_worker(worker, clock.fresh_request_id())
    assert forgotten(farm) == [OLD]


async def test_a_machine_that_was_set_up_anew_replaces_its_old_self(
    farm: SmallFarm, old: WorkerId
) -> None:
    administration = farm.manager.worker_administration
    await administration.create_tag(GPU, clock.fresh_request_id())
    await administration.set_tags(old, [GPU.id], clock.fresh_request_id())
    farm.nodes.append(NodeView(id=NEW, name="anna", public_url=PLACE, online=True))
    await farm.manager.machines.check()  # its worker has not registered yet
    new = await farm.worker("anna", node=NEW)
    await farm.manager.machines.check()
    assert forgotten(farm) == [OLD]
    assert [*farm.manager.live_state.workers] == [new]
    assert farm.manager.live_state.worker(new).tags == {GPU.id}


async def test_a_machine_is_listed_until_its_workers_are_gone(
    farm: SmallFarm, old: WorkerId, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Another node may become manager between the two."""
    propose = farm.replica.propose

    async def fail_once(*_: object, **__: object) -> None:
        monkeypatch.setattr(farm.replica, "propose", propose)
        raise NotManager

    monkeypatch.setattr(farm.replica, "propose", fail_once)
    with pytest.raises(NotManager):
        await farm.manager.machines.forget(OLD)
    assert forgotten(farm) == []
    await farm.manager.machines.forget(OLD)
    assert forgotten(farm) == [OLD]
    assert isinstance(farm.events[-1], NodeChanged)


async def test_a_worker_that_had_to_register_again_is_listed_once(farm: SmallFarm) -> None:
    for name in ("carl", "dora"):  # the answers are lost
        await farm.manager.worker_sessions.register(
            name=name, secret=name, platform="linux", address="127.0.0.1", task_types=(),
            request=clock.fresh_request_id(),
        )  # fmt: skip
    carl = await farm.worker("carl", node=NodeId(b"c" * 16))
    workers = farm.manager.live_state.workers
    for names in (["carl", "carl", "dora"], ["carl", "dora"]):
        await farm.manager.machines.check()
        assert sorted(worker.name for worker in workers.values()) == names
    assert carl in workers
