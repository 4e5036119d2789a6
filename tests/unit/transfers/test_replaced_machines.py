"""A machine with a copy of a removed one's data folder takes over its jobs."""

import pytest

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm.decisions import AdmitNode
from flamenco_p2p.farm.ids import NodeId
from tests.unit.manager.small_farm import SmallFarm
from tests.unit.transfers.farm_with_transfers import Member


async def remove(farm: SmallFarm, node: NodeId) -> None:
    """Remove a machine, as a person does."""
    await farm.manager.machines.forget(node)
    farm.nodes[:] = [one for one in farm.nodes if one.id != node]


@pytest.mark.parametrize("removed_first", [False, True])
async def test_the_copy_delivers_the_results(
    farm: SmallFarm, trio: list[Member], removed_first: bool
) -> None:
    anna, bert, carl = trio
    await anna.submit()
    anna.go_offline()
    if removed_first:
        await remove(farm, anna.id)
    await carl.become_copy_of(anna)
    await carl.run_background_tasks()  # only it has the files
    await bert.render(one=b"1")
    if not removed_first:
        await remove(farm, anna.id)
    await farm.manager.machines.check()
    await carl.run_background_tasks()
    assert carl.output_files() == {"one.png": b"1"}
    assert await farm.manager.files.undelivered() == []


async def test_a_machine_without_a_copy_is_not_removed_while_results_wait_for_it(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    await anna.submit()
    await bert.render(one=b"1")
    anna.go_offline()
    with pytest.raises(Conflict, match="not delivered"):
        await remove(farm, anna.id)


async def test_the_machine_itself_delivers_when_it_is_back(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, _, carl = trio
    job = await anna.submit()
    anna.go_offline()
    await carl.become_copy_of(anna)
    await remove(farm, anna.id)
    await farm.manager.machines.check()
    checkout = (await farm.shown(job)).spec.checkout
    assert checkout is not None
    assert await farm.manager.files.delivery_node(checkout) == carl.id
    await farm.replica.propose(AdmitNode(node=anna.id, name="anna", public_key=bytes(32)))
    assert await farm.manager.files.delivery_node(checkout) == anna.id
