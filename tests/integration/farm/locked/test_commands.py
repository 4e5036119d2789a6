"""The commands of a locked farm say what a person could not know."""

import asyncio
from functools import partial
from pathlib import Path

from click.testing import CliRunner

from flamenco_p2p import routes
from flamenco_p2p.cli import lock as access
from tests.integration.farm.locked.farms import call, locked_farm, until


async def test_they_point_out_equal_names_and_addresses_that_will_not_do(tmp_path: Path) -> None:
    async with locked_farm(tmp_path, "anna") as studio:
        anna = studio.users["anna"]

        async def run(name: str, *words: str) -> str:
            arguments = [*words, "--manager", studio.nodes["anna"].url]
            result = await asyncio.to_thread(CliRunner().invoke, getattr(access, name), arguments)
            return f"{result.output}{result.exception}"

        assert "provider" not in " ".join((await anna.call(routes.FETCH_ACCESS)).effects)
        assert "the public one" in await run("invite", "--outside")
        assert "--solo" in await run("invite")
        assert "still works" not in await run("add", "Maria")
        assert "older link “Maria” still works" in await run("add", "Maria")

        async def admit_ben() -> str:
            await studio.start("ben", "anna")
            await until(partial(anna.call, routes.FETCH_ACCESS), lambda now: now.requests)
            said = await until(lambda: run("admit", "--yes"), lambda said: "is admitted" in said)
            await studio.together("anna", "ben")
            return said

        assert "already" not in await admit_ben()
        await studio.stop("ben")
        studio.folder = tmp_path / "set up anew"
        assert "is let in already" in await admit_ben()
        await until(
            lambda: run("remove", "ben"), lambda said: ", not connected" in said and ", on)" in said
        )


async def test_admit_finds_a_machine_that_has_asked_the_former_manager(tmp_path: Path) -> None:
    async with locked_farm(tmp_path, "anna", "ben") as studio:
        ben = studio.users["ben"]
        await until(partial(ben.call, routes.GET_CLUSTER), lambda now: len(now.voters) == 2)
        await studio.start("cleo", "ben")
        await until(partial(ben.call, routes.FETCH_ACCESS), lambda now: now.requests)
        await studio.stop("anna")
        arguments = ["--yes", "--manager", studio.nodes["ben"].url]
        result = await asyncio.to_thread(CliRunner().invoke, access.admit, arguments)
        assert "“cleo” is admitted" in result.output, result.exception


async def test_flamencos_worker_stays_the_same_applicant_for_a_new_manager(tmp_path: Path) -> None:
    async with locked_farm(tmp_path, "anna", "ben") as studio:
        ben, url = studio.users["ben"], f"{studio.nodes['ben'].url}/api/v3/worker/register-worker"
        await until(partial(ben.call, routes.GET_CLUSTER), lambda now: len(now.voters) == 2)
        worker = {"name": "old", "secret": "s", "platform": "linux", "supported_task_types": []}

        async def admit() -> None:
            (asking,) = (
                await until(partial(ben.call, routes.FETCH_ACCESS), lambda now: now.requests)
            ).requests
            await studio.stop("anna")
            await ben.call(routes.ADMIT_APPLICANT, asking.id)

        (status, _), _ = await asyncio.gather(call("POST", url, json=worker), admit())
        assert status == 200
