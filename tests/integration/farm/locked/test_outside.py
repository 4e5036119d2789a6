"""A machine that reaches only one forwarded port, and that nobody can dial."""

import random
from functools import partial
from pathlib import Path

import aiohttp
import pytest

from flamenco_p2p import routes
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.network.dialler import Dialler
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.wire.cluster.peer_protocol import Address
from flamenco_p2p.wire.lock import Locking
from tests.integration.farm.locked.farms import download, locked_farm, until, upload
from tests.integration.farm.locked.wire_tap import wire_tap


async def test_it_joins_and_exchanges_files_with_machines_that_it_cannot_reach(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with (
        locked_farm(tmp_path, "anna", "ben") as studio,
        wire_tap(studio.nodes["ben"].port) as router,
    ):
        home = await studio.start("home")
        nodes = {name: studio.node_id(name) for name in studio.nodes}
        inside = {studio.nodes[name].port for name in ("anna", "ben")}
        open_socket = Dialler._open_socket

        async def behind_a_router(
            dialler: Dialler, session: aiohttp.ClientSession, at: Address, *more: float
        ) -> object:
            is_home = dialler._connector is lines_of(nodes["home"])
            if at.port in (inside if is_home else {studio.nodes["home"].port}):
                raise TimeoutError
            return await open_socket(dialler, session, at, *more)

        monkeypatch.setattr(Dialler, "_open_socket", behind_a_router)
        await studio.join_with_code("home", "anna", router.port, outside=True)
        await studio.together("anna", "ben", "home")
        await home.call(routes.CHANGE_SETTINGS, body={"machine_watts": 7})

        content = random.randbytes(3_000_000)
        for holder, fetcher in (("anna", "home"), ("home", "anna"), ("home", "ben")):
            blob = await upload(studio.nodes[holder].url, content := content[1:])
            url = studio.nodes[fetcher].cluster.url_of(nodes[holder])
            assert url != studio.nodes[holder].url
            assert await until(partial(download, url, nodes[fetcher], blob)) == content
        for farm in (studio.users["anna"], home):  # the port of a relay is no address for people
            await until(
                partial(farm.call, routes.GET_CLUSTER),
                lambda now: any(not one.url for one in now.nodes),
            )
        assert content[:32] not in router.seen

        # The port of the relay must not make others this machine's user there.
        with pytest.raises(aiohttp.ClientConnectionError):
            async with aiohttp.ClientSession() as session, session.get(f"{url}/api/v3/jobs"):
                pass

        await studio.stop("anna")
        await until(
            partial(home.call, routes.GET_CLUSTER),
            lambda farm: farm.voters == (format_id(nodes["ben"]),),
        )
        await studio.stop("ben")
        await until(
            partial(home.call, routes.GET_CLUSTER),
            lambda farm: "cannot reach the farm" in str(farm.notes),
        )


async def test_it_stays_an_outside_one_through_an_unlock_and_a_new_lock(tmp_path: Path) -> None:
    async with locked_farm(tmp_path, "anna") as studio:
        anna = studio.users["anna"]
        await studio.start("home")
        await studio.join_with_code("home", "anna", studio.nodes["anna"].port, outside=True)
        for route, body in ((routes.UNLOCK_FARM, None), (routes.LOCK_FARM, Locking())):
            await studio.together("anna", "home")
            await anna.call(route, body=body)
            await studio.locked("home", locked=route is routes.LOCK_FARM)
            machines = (await anna.call(routes.FETCH_ACCESS)).machines
            assert [one.outside for one in machines] == [False, True]
            assert {one.role for one in (await anna.call(routes.GET_CLUSTER)).nodes} == {
                "leader",
                "observer",
            }
