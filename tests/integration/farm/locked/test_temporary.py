"""Temporary nodes that come with a link leave nothing behind in the list of machines."""

import operator
from functools import partial
from pathlib import Path

import pytest

from flamenco_p2p.client.lines import lines_of
from tests.integration.farm.locked.farms import Studio, locked_farm, submit, until

ROUNDS = "flamenco_p2p.manager.lock.ABSENT_ROUNDS"


async def test_a_key_ends_when_its_node_has_left_and_the_link_lets_it_return(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with locked_farm(tmp_path, "anna", "ben") as studio:
        link = (await studio.users["anna"].add_link("cloud", "everything"))["url"]

        nodes = studio.nodes.values

        async def is_in() -> bool:
            return all(len(one.cluster._membership.transport.connected()) == 2 for one in nodes())

        async def admitted(name: str) -> bool:
            return lines_of(studio.node_id(name)).admits(key)

        await studio.start("cloud", "anna", temporary=True, code=link)
        await until(is_in)
        key = lines_of(studio.node_id("cloud")).own.public
        await until(partial(admitted, "ben"))
        await studio.stop("cloud")

        with monkeypatch.context() as patch:
            patch.setattr(ROUNDS, 1)
            for name in ("anna", "ben"):
                await until(partial(admitted, name), operator.not_)
                machines = (await studio.users[name].access())["machines"]
                assert [one["name"] for one in machines] == ["anna", "ben"]

        await studio.start("cloud", "anna", temporary=True, code=link)
        await until(is_in)


async def test_a_lock_keeps_in_whoever_is_connected(tmp_path: Path) -> None:
    studio = Studio(tmp_path)
    try:
        anna = await studio.start("anna")
        cloud = await studio.start("cloud", "anna", temporary=True)
        await until(cloud.cluster, lambda now: now["manager"])
        await studio.start("ben", "anna")
        await until(anna.cluster, lambda now: len(now["nodes"]) == 3)
        await anna.lock()
        listed = {one["name"]: one.get("temporary") for one in (await anna.access())["machines"]}
        assert listed == {"anna": False, "ben": False, "cloud": True}
        await studio.locked("ben", "cloud")
        await submit(cloud, "from the cloud")
    finally:
        await studio.stop()
