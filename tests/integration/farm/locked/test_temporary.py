"""Temporary nodes get no secrets, and leave nothing behind in the list of machines."""

import asyncio
import operator
from functools import partial
from pathlib import Path

import pytest

from flamenco_p2p import routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.farm_info import FarmAcceptance, NamedMachine
from flamenco_p2p.wire.lock import Locking
from tests.integration.farm.locked.farms import (
    Studio,
    add_link,
    locked_farm,
    submit,
    until,
)

ROUNDS = "flamenco_p2p.manager.lock.ABSENT_ROUNDS"


async def test_a_key_ends_when_its_node_has_left_and_the_link_lets_it_return(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with locked_farm(tmp_path, "anna", "ben") as studio:
        link = (await add_link(studio.users["anna"], "cloud", "everything")).url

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
                machines = (await studio.users[name].call(routes.FETCH_ACCESS)).machines
                assert [one.name for one in machines] == ["anna", "ben"]

        await studio.start("cloud", "anna", temporary=True, code=link)
        await until(is_in)


async def test_a_lock_keeps_in_whoever_is_connected(tmp_path: Path) -> None:
    studio = Studio(tmp_path)
    try:
        anna = await studio.start("anna")
        cloud = await studio.start("cloud", "anna", temporary=True)
        await until(partial(cloud.call, routes.GET_CLUSTER), lambda now: now.manager)
        await studio.start("ben", "anna")
        await until(partial(anna.call, routes.GET_CLUSTER), lambda now: len(now.nodes) == 3)
        await anna.call(routes.LOCK_FARM, body=Locking())
        listed = {
            one.name: one.temporary for one in (await anna.call(routes.FETCH_ACCESS)).machines
        }
        assert listed == {"anna": False, "ben": False, "cloud": True}
        await studio.locked("ben", "cloud")
        await submit(cloud, "from the cloud")
    finally:
        await studio.stop()


async def plant_secrets(farm: FarmClient, secret: str) -> None:
    await farm.call(
        routes.CHANGE_SETTINGS,
        body={
            "mail.server": f"smtp://farm:{secret}@127.0.0.1:9",
            "chat.webhook": f"http://127.0.0.1:9/{secret}",
            "mqtt.client.password": secret,
            "manager_name": secret[-5:],
        },
    )
    receiver = {"address": f"http://127.0.0.1:9/{secret}", "headers": {"Key": secret}}
    await farm.send(routes.SAVE_HOOK, "review", body=receiver)
    await farm.send(
        routes.SET_PROVIDER,
        body={**receiver, "node": (await farm.call(routes.GET_CLUSTER)).manager.id},
    )


def files_with(secret: str, folder: Path) -> list[Path]:
    files = (path for path in folder.rglob("*") if path.is_file())
    return [path for path in files if secret.encode() in path.read_bytes()]


async def test_a_temporary_node_gets_no_secret_by_snapshot_log_or_merge(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    studio, received, receive = Studio(tmp_path), bytearray(), Replica.receive

    def record(replica: Replica, node: NodeId, data: bytes, **more: bool) -> None:
        if replica.folder.name == "cloud":
            received.extend(data)
        receive(replica, node, data, **more)

    async def has_name(name: str) -> None:
        await until(
            partial(studio.users["cloud"].call, routes.GET_CLUSTER), lambda now: now.farm == name
        )

    monkeypatch.setattr(Replica, "receive", record)
    try:
        anna = await studio.start("anna")
        await plant_secrets(anna, "Birnbaum41-older")
        await plant_secrets(anna, "Birnbaum41-first")
        await studio.start("cloud", "anna", temporary=True)
        await has_name("first")
        await plant_secrets(anna, "Birnbaum41-later")
        await has_name("later")

        ben = await studio.start("ben")
        await plant_secrets(ben, "Birnbaum41-other")
        await anna.call(
            routes.ACCEPT_FARM,
            body=FarmAcceptance(farm=(await ben.call(routes.GET_CLUSTER)).farm_id, name="other"),
        )
        await ben.call(routes.JOIN_BY_ADDRESS, body=NamedMachine(address=studio.nodes["anna"].url))
        await has_name("other")

        assert b"other" in received
        assert b"Birnbaum41" not in received
        assert not await asyncio.to_thread(files_with, "Birnbaum41", tmp_path / "cloud")
        assert await asyncio.to_thread(files_with, "Birnbaum41-other", tmp_path / "anna")
    finally:
        await studio.stop()
