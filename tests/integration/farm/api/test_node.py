"""A node's start and its problems: a port in use, a full disk, damaged files."""

import asyncio
import http.client
import socket
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.common.machine.node_search import read_address
from flamenco_p2p.config import Config
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.node import running_node
from flamenco_p2p.store.reads.lists import ListedTask, TaskQuery
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Answer, Farm
from tests.support.small_disk import SmallDisk, small_disk


def test_a_node_uses_the_next_free_port_if_its_own_is_in_use(tmp_path: Path) -> None:
    with socket.socket() as other:
        other.bind(("127.0.0.1", 0))
        other.listen()
        port = other.getsockname()[1]
        with NodeInAThread(tmp_path, port=port) as node:
            assert int(node.url.rpartition(":")[2]) > port
            assert read_address(tmp_path) == node.url
            with closing(Farm(node.url)) as farm:
                farm.get("/version")
    assert read_address(tmp_path) is None


@pytest.mark.parametrize("host", ["203.0.113.1", "no-such-name.invalid"])
def test_an_address_of_another_machine_is_refused(tmp_path: Path, host: str) -> None:
    with pytest.raises(Refused, match="cannot serve on"), NodeInAThread(tmp_path, host=host):
        pass


def test_a_second_node_in_the_same_folder_does_not_start(
    node: NodeInAThread, own_farm: Farm, tmp_path: Path
) -> None:
    with pytest.raises(Conflict, match="already"), NodeInAThread(tmp_path / "node"):
        pass
    own_farm.get("/version")


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[SmallDisk]:
    """A small disk."""
    with small_disk(tmp_path / "disk") as disk:
        yield disk


def test_a_farm_is_readable_on_a_full_disk_and_continues_when_there_is_room(
    disk: SmallDisk,
) -> None:
    with NodeInAThread(disk.folder / "node") as node, closing(Farm(node.url)) as farm:
        worker = farm.worker()
        job = farm.made_to_measure({}, {})
        task = worker.gets()["uuid"]
        unwanted = farm.made_to_measure({}, {})
        disk.fill()
        answer = refused_in_the_end(farm)
        assert answer.headers["Retry-After"] == "1"
        assert answer.message.startswith("The disk that holds the farm's data on “")
        assert answer.message.endswith(
            " Free some space on it; the farm goes on by itself, and nothing accepted is lost."
        )
        if disk.is_mounted:
            assert "so it accepts no jobs now" in answer.message
            farm.set_job(unwanted, "canceled").says(204)
            farm.ask("DELETE", f"{V3}/jobs/{unwanted}").says(204)
        farm.ask("POST", f"{V3}/shaman/files/{'a' * 64}/1", raw=b"x").says(507)
        assert farm.job(job)["status"] == "active"
        assert worker.may_run(task)["mayKeepRunning"]
        disk.free()
        insist(lambda: worker.completes(task))
        worker.does()
        assert farm.job(job)["status"] == "completed"
        farm.jobs.clear()
    with NodeInAThread(disk.folder / "node") as node, closing(Farm(node.url)) as farm:
        assert farm.job(job)["status"] == "completed"


def insist(act: Callable[[], None]) -> None:
    """Repeat an action as long as the node closes the connection without a response."""
    while True:
        try:
            return act()
        except ConnectionError:
            continue


def refused_in_the_end(farm: Farm) -> Answer:
    """Submit jobs until the disk is full; return the error."""
    body = farm.submission(comment="x" * 50_000)
    while (answer := farm.ask("POST", f"{V3}/jobs", body)).status == 200:
        pass
    return answer.says(503)


@pytest.mark.parametrize("name", ["farm.db", "raft.db"])
def test_a_damaged_database_is_set_aside_and_the_node_starts(tmp_path: Path, name: str) -> None:
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        job = farm.made_to_measure({})
        farm.jobs.clear()
    (tmp_path / name).write_bytes(b"no database " * 1000)
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        assert farm.job(job)["status"] == "queued"
        farm.worker().does()
        assert farm.job(job)["status"] == "completed"
    assert (tmp_path / "attic" / f"{name}.1").exists()


async def test_a_node_stops_at_once_and_leaves_nothing_running(tmp_path: Path) -> None:
    folder = await asyncio.to_thread(DataFolder, tmp_path)
    config = Config(worker=False, host="127.0.0.1", port=0)
    async with running_node(config, folder) as running:
        assert running.url.startswith("http://127.0.0.1:")
        assert running.worker is None
    await asyncio.to_thread(folder.release)


def test_an_incomplete_list_breaks_the_connection(
    node: NodeInAThread, own_farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    job = own_farm.submit()["id"]
    lists = node.farm.manager.job_reports.lists
    pages = lists.tasks

    async def one_page(job_id: JobId, query: TaskQuery, limit: int) -> list[ListedTask]:
        if query.after:
            raise ZeroDivisionError
        return await pages(job_id, query, limit)

    with monkeypatch.context() as patch:
        patch.setattr("flamenco_p2p.api.jobs.tasks.PAGE_SIZE", 2)
        patch.setattr(lists, "tasks", one_page)
        with pytest.raises((http.client.HTTPException, ConnectionError)):
            own_farm.ask("GET", f"{V3}/jobs/{job}/tasks")
    assert len(own_farm.tasks(job)) == 3
