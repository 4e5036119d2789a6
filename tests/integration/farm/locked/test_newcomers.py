"""What a newcomer brings along, and what people are told when they get a step wrong."""

from functools import partial
from pathlib import Path

import aiohttp
import pytest

from flamenco_p2p import routes
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.wire.farm_info import FarmAcceptance
from flamenco_p2p.wire.lock import Locking
from tests.integration.farm.locked.farms import (
    ELSEWHERE,
    Studio,
    add_link,
    call,
    job_names,
    join_farm,
    locked_farm,
    notes,
    submit,
    until,
)


async def test_an_older_farm_brings_neither_its_name_nor_its_other_machines(tmp_path: Path) -> None:
    studio = Studio(tmp_path)
    try:
        cleo = await studio.start("cleo")
        await studio.start("ben", "cleo")
        await studio.together("ben", "cleo")
        await submit(cleo, "her own")
        await studio.stop("ben")
        anna = await studio.start("anna", farm="Class")
        await until(partial(anna.call, routes.LOCK_FARM, body=Locking()))
        await studio.join_with_code("cleo", "anna", studio.nodes["anna"].port)
        await studio.together("anna", "cleo")
        assert await job_names(anna) == ["her own"]
        for farm in (anna, cleo):
            cluster = await until(
                partial(farm.call, routes.GET_CLUSTER), lambda now: now.farm == "Class"
            )
            assert {node.name for node in cluster.nodes} == {"anna", "cleo"}
        with pytest.raises(FarmSaid, match="already"):
            await join_farm(cleo, "AAAA-AAAA", "")

        await until(partial(anna.call, routes.UNLOCK_FARM), lambda _: True)
        await studio.locked("anna", locked=False)
        state = await until(partial(anna.call, routes.FETCH_ACCESS), lambda now: not now.locked)
        assert [one.name for one in state.machines] == ["anna", "cleo"]
        assert (await anna.call(routes.GET_CLUSTER)).farm == "Class"
    finally:
        await studio.stop()


@pytest.mark.parametrize("way", ["with a code", "into the unlocked farm"])
async def test_of_all_that_a_removed_machine_did_only_its_new_job_returns(
    tmp_path: Path, way: str
) -> None:
    async with locked_farm(tmp_path, "anna", "laptop") as studio:
        anna, laptop = studio.users["anna"], studio.users["laptop"]
        film, node = await submit(anna, "film"), studio.node_id("laptop")
        link = await add_link(anna, "Maria", "look")
        await until(lambda: job_names(laptop))
        await anna.call(routes.REMOVE_MACHINE, await studio.machine("anna", "laptop"))
        await until(lambda: notes(laptop, "was removed"))
        await submit(laptop, "holiday")
        await laptop.call(routes.DELETE_JOB, film)
        await laptop.call(routes.CHANGE_SETTINGS, body={"machine_watts": 321})
        own_link = await add_link(laptop, "friend", "everything")
        await laptop.call(routes.UNLOCK_FARM)

        if way == "with a code":
            with pytest.raises(FarmSaid, match="new key"):
                await join_farm(laptop, "AAAA-AAAA", f"127.0.0.1:{studio.nodes['anna'].port}")
            await studio.stop("laptop")
            await studio.start("laptop")
            await studio.join_with_code("laptop", "anna", studio.nodes["anna"].port)
        else:
            await anna.call(routes.UNLOCK_FARM)
        await studio.together("anna", "laptop")

        assert studio.node_id("laptop") == node  # its jobs and files name it
        for name, farm in studio.users.items():
            assert await job_names(farm) == ["film", "holiday"]
            settings = (await farm.call(routes.FETCH_SETTINGS)).settings
            assert not any(one.value == 321 for one in settings)
            if way == "with a code":
                for key, status in ((link.key, 200), (own_link.key, 401)):
                    url = f"{studio.nodes[name].url}/as/{key}/api/v3/jobs"
                    assert (await call("GET", url))[0] == status


async def test_a_removed_machine_keeps_away_from_one_that_has_missed_it(tmp_path: Path) -> None:
    async with locked_farm(tmp_path, "anna", "ben", "laptop") as studio:
        await studio.stop("ben")
        await studio.users["anna"].call(
            routes.REMOVE_MACHINE, await studio.machine("anna", "laptop")
        )
        await until(lambda: notes(studio.users["laptop"], "was removed"))
        await studio.stop("anna", "laptop")
        await studio.start("laptop")
        await studio.start("ben", "laptop")

        async def has_met_it() -> bool:
            foreign = studio.nodes["ben"].cluster._membership.foreign_nodes
            return bool(foreign) or "laptop" in studio.online("ben")

        await until(has_met_it)
        assert studio.online("ben") == {"ben"}


async def test_a_farm_that_was_locked_after_it_was_met_cannot_be_accepted(tmp_path: Path) -> None:
    studio = Studio(tmp_path)
    try:
        anna = await studio.start("anna", farm="Class")
        await studio.together("anna")
        ben = await studio.start("ben", "anna", farm="Attic")
        (other,) = (
            await until(partial(ben.call, routes.GET_CLUSTER), lambda now: now.strangers)
        ).strangers
        await studio.together("ben")
        await until(partial(anna.call, routes.LOCK_FARM, body=Locking()))
        with pytest.raises(FarmSaid, match=r"is locked.*admit.*join CODE"):
            await ben.call(
                routes.ACCEPT_FARM, body=FarmAcceptance(farm=other.farm, name=other.name)
            )
        await until(partial(ben.call, routes.GET_CLUSTER), lambda now: not now.strangers)
    finally:
        await studio.stop()


async def test_badly_pasted_links_work_or_say_what_is_wrong(tmp_path: Path) -> None:
    async with locked_farm(tmp_path, "anna") as studio:
        url = studio.nodes["anna"].url
        link = f"{url}/as/{(await add_link(studio.users['anna'], 'Maria', 'look')).key}"
        headers, jar = ELSEWHERE | {"Accept": "text/html"}, aiohttp.CookieJar(unsafe=True)
        async with aiohttp.ClientSession(headers=headers, cookie_jar=jar) as browser:
            for address, status, text in (
                (link, 200, ""),
                (link[:-4], 401, "not complete"),
                (f"{url}/as/{'0' * 32}", 401, "no longer valid"),
                (f"{url}/api/v3/jobs", 200, ""),
            ):
                async with browser.get(address) as answer:
                    assert (answer.status, text in await answer.text()) == (status, True)

        for pasted in (f"<{link}>", f"{link[:-9]} {link[-9:]}"):
            async with FarmClient(pasted) as farm:
                assert (await farm.call(routes.FETCH_ACCESS)).role == "look"
        async with FarmClient(link.replace("http:", "https:")) as farm:
            with pytest.raises(FarmUnreachable, match="Write the address with http://"):
                await farm.call(routes.FETCH_ACCESS)
