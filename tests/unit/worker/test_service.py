"""The worker as a part of its node, and its effects on the node when it ends."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from flamenco_p2p.config import Config
from flamenco_p2p.farm.devices import GraphicsCard, RenderDevices
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.system import resources
from flamenco_p2p.worker import service as service_module
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from flamenco_p2p.worker.service import INTERNAL_ERROR_STATUS, WorkerService
from tests.unit.worker.fake_manager import FakeManager, serve_fake_manager


@pytest.fixture(autouse=True)
def searches(monkeypatch: pytest.MonkeyPatch) -> list[Sequence[str]]:
    """Replace the search for programs, and record each call."""
    searches = []

    async def find(configured: Sequence[str], _more: object) -> Programs:
        searches.append(configured)
        return Programs()

    monkeypatch.setattr(service_module, "find_programs", find)
    return searches


@pytest.fixture
async def farm() -> AsyncIterator[FakeManager]:
    async with serve_fake_manager() as served:
        yield served


def new_service(farm: FakeManager, folder: Path, **settings: Any) -> WorkerService:
    return WorkerService(Config(name="anna", **settings), folder, NodeId(bytes(16)), farm.url)


@asynccontextmanager
async def running_service(
    farm: FakeManager, folder: Path, **settings: Any
) -> AsyncIterator[WorkerService]:
    """Run the worker inside this context."""
    service = new_service(farm, folder, **settings)
    async with asyncio.TaskGroup() as tasks, asyncio.timeout(60):
        tasks.create_task(service.run())
        yield service
        await service.stop()


async def test_a_restarting_worker_searches_for_programs_again(
    farm: FakeManager, tmp_path: Path, searches: list[Sequence[str]]
) -> None:
    farm.answers["task"].put_nowait((423, {"status_requested": "restart"}))
    async with running_service(farm, tmp_path) as service:
        for _ in range(2):
            assert (await farm.next_call("sign-on"))["can_restart"] is True
            await farm.next_call("task")
        assert len(searches) == 2
        assert not service.node_exit_status.done()
    assert farm.order.count("register-worker") == 1
    assert farm.order[-1] == "sign-off"


async def test_with_restart_exit_code_a_restart_ends_the_node_with_that_status(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.answers["task"].put_nowait((423, {"status_requested": "restart"}))
    async with running_service(farm, tmp_path, restart_exit_code=47) as service:
        assert await service.node_exit_status == 47
    assert farm.order[-1] == "sign-off"


@pytest.mark.parametrize("at_first", [None, RenderDevices()], ids=["unknown", "no card"])
async def test_the_farm_hears_of_graphics_cards_once_blender_has_answered(
    at_first: RenderDevices | None,
    farm: FakeManager,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    programs = Programs((BlenderProgram((4, 2, 1), "installed", ("/b",), "/b", at_first),))
    cards = RenderDevices(cards=(GraphicsCard(type="HIP", name="Radeon"),), eevee="gpu")
    signed_on = asyncio.Event()

    async def search(*_: object) -> Programs:
        return programs

    async def known(given: Programs) -> Programs:
        return given

    async def ask(given: Programs) -> Programs:
        await signed_on.wait()
        return replace(given, blenders=(replace(given.blenders[0], devices=cards),))

    monkeypatch.setattr(service_module, "find_programs", search)
    monkeypatch.setattr(devices, "with_known_devices", known)
    monkeypatch.setattr(devices, "ask_for_devices", ask)
    async with running_service(farm, tmp_path):
        first = await farm.next_call("sign-on")
        assert "cards" not in first["blenders"][0].get("devices", {})
        await farm.next_call("task")  # the worker has not waited for the answer
        signed_on.set()
        farm.answers["task"].put_nowait((204, None))
        (blender,) = (await farm.next_call("sign-on"))["blenders"]
        assert blender["devices"] == {
            "cards": [{"type": "HIP", "name": "Radeon"}], "eevee": "gpu",
            "memory_mib": resources.MEMORY_BYTES >> 20,
        }  # fmt: skip


async def test_a_node_for_one_task_ends_with_its_worker(farm: FakeManager, tmp_path: Path) -> None:
    farm.answers["task"].put_nowait((204, None))
    async with running_service(farm, tmp_path, once=True) as service:
        assert await service.node_exit_status == 0


async def test_a_node_for_one_task_ends_after_an_internal_error(
    farm: FakeManager, tmp_path: Path
) -> None:
    folder = tmp_path / "worker"
    folder.write_text("no folder")
    async with running_service(farm, folder, once=True) as service:
        assert await service.node_exit_status == INTERNAL_ERROR_STATUS


async def test_a_worker_told_to_stop_does_not_end_its_node(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.answers["task"].put_nowait((423, {"status_requested": "offline"}))
    async with running_service(farm, tmp_path) as service:
        await farm.next_call("sign-off")
    assert not service.node_exit_status.done()
    assert farm.order.count("sign-on") == 1


@pytest.mark.parametrize(
    ("module", "step"), [(service_module, "find_programs"), (devices, "with_known_devices")]
)
async def test_a_node_that_stops_while_its_worker_prepares_starts_no_worker(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, module: object, step: str
) -> None:
    looking, enough = asyncio.Event(), asyncio.Event()

    async def look(*_: object) -> Programs:
        looking.set()
        await enough.wait()
        return Programs()

    monkeypatch.setattr(module, step, look)
    async with asyncio.TaskGroup() as tasks, asyncio.timeout(60):
        service = new_service(farm, tmp_path)
        tasks.create_task(service.run())
        await looking.wait()
        stopping = tasks.create_task(service.stop())
        await asyncio.sleep(0)
        enough.set()
        await stopping
    assert farm.order == []


async def test_a_worker_stops_without_waiting_for_the_search_for_programs(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    has_begun = asyncio.Event()

    async def find_for_ever(*_: object) -> None:
        has_begun.set()
        await asyncio.Event().wait()

    monkeypatch.setattr(service_module, "find_programs", find_for_ever)
    async with running_service(farm, tmp_path):
        await has_begun.wait()
    assert not farm.order
