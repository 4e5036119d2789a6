"""Machines come into a locked farm, stay in it, and are removed."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from flamenco_p2p import routes
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import NodeRestarting
from flamenco_p2p.common.machine.node_search import read_token
from flamenco_p2p.farm.cluster import Contact
from flamenco_p2p.wire.lock import CodeWanted, JoinRequest, Locking
from tests.integration.farm.locked.farms import (
    add_link,
    call,
    job_names,
    join_farm,
    locked_farm,
    notes,
    submit,
    until,
)


async def requests(farm: FarmClient) -> list[JoinRequest]:
    return list((await farm.call(routes.FETCH_ACCESS)).requests)


async def test_a_machine_is_admitted_removed_and_returns_only_with_a_new_key(
    tmp_path: Path,
) -> None:
    async with locked_farm(tmp_path, "anna", "ben") as studio:
        ben, cleo = studio.users["ben"], await studio.start("cleo", "ben")
        (asking,) = await until(lambda: requests(ben))
        assert asking.fingerprint in await until(lambda: notes(cleo, "asks to join"))
        assert studio.online("cleo") == {"cleo"}

        await until(lambda: ben.call(routes.ADMIT_APPLICANT, asking.id), lambda _: True)
        await studio.together("anna", "ben", "cleo")
        assert (await call("GET", f"{studio.nodes['cleo'].url}/api/v3/jobs"))[0] == 401

        await ben.call(routes.REMOVE_MACHINE, asking.id)
        await studio.together("anna", "ben")
        await until(lambda: notes(cleo, "was removed"))
        removed = [(await one.call(routes.GET_CLUSTER)).removed for one in (cleo, ben)]
        assert removed == [True, False]
        others = studio.nodes["cleo"].cluster.other_nodes()
        assert {one.contact for one in others} == {Contact.LOCKED_OUT}
        assert await requests(ben) == []
        with pytest.raises(FarmSaid, match="no setting"):
            await ben.call(routes.CHANGE_SETTINGS, body={f"access.x.removed.{asking.id}": None})

        with pytest.raises(FarmSaid, match="new key"):
            await join_farm(cleo, "AAAA-AAAA", f"127.0.0.1:{studio.nodes['ben'].port}")
        assert isinstance(await studio.nodes["cleo"].fatal_error, NodeRestarting)
        await studio.stop("cleo")
        await studio.start("cleo")
        await studio.join_with_code("cleo", "ben", studio.nodes["ben"].port)
        await studio.together("anna", "ben", "cleo")
        assert await studio.machine("ben", "cleo") != asking.id


async def test_a_code_brings_in_one_machine_with_its_jobs_but_not_its_settings(
    tmp_path: Path,
) -> None:
    async with locked_farm(tmp_path, "anna") as studio:
        anna, address = studio.users["anna"], f"127.0.0.1:{studio.nodes['anna'].port}"
        ben, cleo = await studio.start("ben", farm="Attic"), await studio.start("cleo")
        await ben.call(routes.CHANGE_SETTINGS, body={"machine_watts": 321})
        await submit(ben, "his own")
        code = (await anna.call(routes.CREATE_CODE, body=CodeWanted())).code
        with pytest.raises(FarmSaid, match="code is wrong"):
            await join_farm(ben, "AAAA-AAAA", address)

        await join_farm(ben, code.lower().replace("-", " "), address)
        await studio.together("anna", "ben")
        settings = {one.key: one.value for one in (await anna.call(routes.FETCH_SETTINGS)).settings}
        assert settings["machine_watts"] != 321
        assert await job_names(anna) == ["his own"]
        with pytest.raises(FarmSaid, match="used already"):
            await join_farm(cleo, code, address)


async def test_a_machine_with_a_link_in_its_settings_joins_by_itself_and_leaves(
    tmp_path: Path,
) -> None:
    async with locked_farm(tmp_path, "anna") as studio:
        anna = studio.users["anna"]
        link = await add_link(anna, "cloud", "everything")
        rented = await studio.start("rented", "anna", code=link.url)
        await studio.together("anna", "rented")

        await rented.call(
            routes.LEAVE_FARM, token=await asyncio.to_thread(read_token, tmp_path / "rented") or ""
        )
        await studio.stop("rented")
        await until(partial(anna.call, routes.FETCH_ACCESS), lambda now: len(now.machines) == 1)
        assert not (await (await studio.start("rented")).call(routes.GET_CLUSTER)).locked


async def test_a_machine_whose_code_is_refused_does_not_ask_instead(tmp_path: Path) -> None:
    async with locked_farm(tmp_path, "anna") as studio:
        ben = await studio.start("ben", "anna", code="AAAA-AAAA")
        assert "code is wrong" in await until(lambda: notes(ben, "join CODE"))
        assert await requests(studio.users["anna"]) == []
        await studio.join_with_code("ben", "anna", studio.nodes["anna"].port)
        await studio.together("anna", "ben")


async def test_a_machine_that_was_off_follows_the_lock_and_the_unlock(tmp_path: Path) -> None:
    async with locked_farm(tmp_path, "anna", "ben") as studio:
        anna = studio.users["anna"]
        await studio.stop("ben")
        await anna.call(routes.UNLOCK_FARM)
        await studio.start("ben", "anna")
        await studio.locked("anna", "ben", locked=False)
        assert (await call("GET", f"{studio.nodes['ben'].url}/api/v3/jobs"))[0] == 200

        await studio.stop("ben")
        await anna.call(routes.LOCK_FARM, body=Locking())
        await studio.start("ben", "anna")
        await studio.locked("anna", "ben")
        await studio.together("anna", "ben")


async def test_a_machine_that_was_off_follows_a_manager_that_was_admitted_meanwhile(
    tmp_path: Path,
) -> None:
    async with locked_farm(tmp_path, "anna", "ben") as studio:
        await studio.stop("ben")
        cleo = await studio.start("cleo")
        await studio.join_with_code("cleo", "anna", studio.nodes["anna"].port)
        await until(partial(cleo.call, routes.GET_CLUSTER), lambda now: len(now.voters) == 2)
        await studio.stop("anna")
        await submit(cleo, "film")
        await studio.start("anna", "cleo")
        await studio.together("anna", "cleo")
        await studio.start("ben", "anna")
        await studio.together("anna", "ben", "cleo")


async def test_the_last_machine_stays_locked_without_its_tables_until_its_user_unlocks_it(
    tmp_path: Path,
) -> None:
    async with locked_farm(tmp_path, "anna") as studio:
        await studio.stop("anna")
        for path in [*(tmp_path / "anna").rglob("*")]:
            if ".db" in path.name and path.is_file():
                path.unlink()
        anna = await studio.start("anna")
        jobs = f"{studio.nodes['anna'].url}/api/v3/jobs"
        assert (await call("GET", jobs))[0] == 401
        await anna.call(routes.UNLOCK_FARM)
        assert (await call("GET", jobs))[0] == 200
