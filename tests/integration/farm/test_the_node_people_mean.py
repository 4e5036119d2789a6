"""A node is the one that people mean: for their commands, and for other farms."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p import routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.machine.node_search import ADDRESS_FILE
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.library.lookup import connected_node
from flamenco_p2p.library.target import NodeNotRunning, TargetNode
from tests.integration.farm.nodes import node


async def test_a_command_never_reaches_another_node_than_the_one_that_people_name(
    tmp_path: Path,
) -> None:
    killed = tmp_path / "killed"
    await asyncio.to_thread(_create, killed)
    with pytest.raises(NodeNotRunning, match="killed is not running"):
        async with connected_node(TargetNode(killed, is_named=True)):
            pass

    async with node(tmp_path, "other") as other:  # it has got the port of the killed node
        (killed / ADDRESS_FILE).write_text(other.url)
        with pytest.raises(NodeNotRunning, match="killed is not running"):
            async with connected_node(TargetNode(killed, is_named=True)):
                pass
        async with connected_node(TargetNode(tmp_path / "other", is_named=True)) as farm:
            assert (await farm.call(routes.GET_VERSION)).name


def _create(folder: Path) -> None:
    data = DataFolder(folder)
    data.identity()
    data.release()


async def test_no_farm_takes_over_a_node_that_founds_its_own(tmp_path: Path) -> None:
    async with node(tmp_path, "old", farm="Studio") as old, FarmClient(old.url) as farm:
        await farm.call(
            routes.CHANGE_SETTINGS, body={"task_fail_after_softfail_count": 4}
        )  # it is used from now on
    async with (
        node(tmp_path, "new", farm="Studio") as new,
        node(tmp_path, "old", farm="Studio", join=new) as old,
    ):
        async with asyncio.timeout(60):
            while not old.cluster.view().strangers:  # noqa: ASYNC110 -- other nodes set no event
                await asyncio.sleep(0.05)
        assert [each.name for each in new.cluster.view().nodes] == ["new"]
