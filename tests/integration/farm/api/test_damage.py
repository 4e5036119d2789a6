"""A node whose database is damaged while it runs or before it starts."""

import asyncio
import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.cluster.persistence import recovery
from flamenco_p2p.cluster.persistence.recovery import NOTICE_FILE, SNAPSHOT_FOLDER
from flamenco_p2p.common.errors import InternalError, NodeRestarting
from flamenco_p2p.config import Config
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.node import running_node
from flamenco_p2p.store import integrity_check
from flamenco_p2p.store.raft_log import RaftLog
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, eventually

ALONE = Config(worker=False, host="127.0.0.1", port=0, solo=True)
LIMIT_S = 60.0
PAGE = 4096


def damage(path: Path) -> None:
    """Overwrite a page with task commands, which the start does not read."""
    content = bytearray(path.read_bytes())
    page = content.rindex(b'"name":"echo"') // PAGE * PAGE
    content[page : page + PAGE] = b"\xff" * PAGE
    path.write_bytes(content)


def replace(path: Path, old: bytes, new: bytes) -> None:
    """Replace bytes everywhere in a file."""
    content = path.read_bytes()
    assert old in content
    path.write_bytes(content.replace(old, new))


def spoil_text(path: Path) -> None:
    """Make names of jobs invalid text, in pages that are otherwise intact."""
    replace(path, b"an unusual name", b"an unusual \xffame")


def spoil_json(path: Path) -> None:
    """Make metadata of jobs invalid JSON, in pages that are otherwise intact."""
    replace(path, b'"an unusual word"', b'\xa2an unusual word"')


def spoil_pages(path: Path) -> None:
    """Overwrite the headers of the pages with jobs."""
    content = bytearray(path.read_bytes())
    for page in range(PAGE, len(content), PAGE):
        if b"an unusual name" in content[page : page + PAGE]:
            content[page : page + 8] = b"\xff" * 8
    path.write_bytes(content)


def farm_with_jobs(folder: Path) -> list[str]:
    with NodeInAThread(folder) as node, closing(Farm(node.url)) as farm:
        jobs = [farm.submit()["id"] for _ in range(20)]
        for job in jobs:
            farm.set_job(job, "cancel-requested").says(204)
        farm.jobs.clear()
    return [str(job) for job in jobs]


def test_a_damaged_page_is_repaired_without_loss(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    jobs = farm_with_jobs(tmp_path)
    damage(tmp_path / "farm.db")
    monkeypatch.setattr(integrity_check, "POLL_S", 0.05)
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        eventually((tmp_path / "attic" / "farm.db.1").exists)
        assert [job["id"] for job in farm.get("/jobs")["jobs"]] == jobs
        assert farm.task(farm.tasks(jobs[-1])[0]["id"])["commands"][0]["name"] == "echo"


def test_a_change_waits_until_a_damaged_page_is_repaired(tmp_path: Path) -> None:
    jobs = farm_with_jobs(tmp_path)
    with closing(sqlite3.connect(tmp_path / "farm.db")) as db:
        found = "SELECT rootpage FROM sqlite_schema WHERE name = 'requests'"
        (page,) = db.execute(found).fetchone()
    with (tmp_path / "farm.db").open("r+b") as file:
        file.seek((page - 1) * PAGE)
        file.write(b"\xff" * PAGE)
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        assert not (tmp_path / "attic").exists()  # the damage is not noticed yet
        farm.set_job(jobs[0], "requeueing").says(204)
        assert farm.job(jobs[0])["status"] == "queued"
        assert [job["id"] for job in farm.get("/jobs")["jobs"]] == jobs
    assert (tmp_path / "attic" / "farm.db.1").exists()


def farm_with_living_jobs(folder: Path) -> list[str]:
    with NodeInAThread(folder) as node, closing(Farm(node.url)) as farm:
        metadata = {"note": "an unusual word"}
        jobs = [farm.submit(name="an unusual name", metadata=metadata)["id"] for _ in range(3)]
        farm.jobs.clear()
    return [str(job) for job in jobs]


def test_the_start_repairs_damaged_pages_that_it_reads(tmp_path: Path) -> None:
    jobs = farm_with_living_jobs(tmp_path)
    spoil_pages(tmp_path / "farm.db")
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        assert [job["id"] for job in farm.get("/jobs")["jobs"]] == jobs


@pytest.mark.parametrize("spoil", [spoil_text, spoil_json])
def test_damaged_content_that_the_start_reads_is_repaired_by_a_restart(
    tmp_path: Path, spoil: Callable[[Path], None]
) -> None:
    jobs = farm_with_living_jobs(tmp_path)
    spoil(tmp_path / "farm.db")
    with pytest.raises(NodeRestarting, match="damaged"), NodeInAThread(tmp_path):
        pass
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        assert [job["id"] for job in farm.get("/jobs")["jobs"]] == jobs
        assert {job["name"] for job in farm.get("/jobs")["jobs"]} == {"an unusual name"}
    assert (tmp_path / "attic" / "farm.db.1").exists()


def test_the_farm_reports_damaged_and_restored_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(recovery, "POLL_S", 0.05)
    jobs = farm_with_living_jobs(tmp_path)
    for name in ("farm.db", "raft.db"):
        (tmp_path / name).write_bytes(b"no database " * 500)
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        assert [job["id"] for job in farm.get("/jobs")["jobs"]] == jobs
        (note,) = [note for note in node_notes(farm) if "were damaged" in note]
        assert f"“{tmp_path / 'attic'}”" in note
        (tmp_path / NOTICE_FILE).unlink()
        eventually(lambda: note not in node_notes(farm))


def node_notes(farm: Farm) -> list[str]:
    """Return the problems that a node reports."""
    notes: list[str] = farm.ask("GET", "/api/p2p/v1/cluster").says(200).json()["notes"]
    return notes


def test_a_start_with_irreparable_data_fails_with_a_message(tmp_path: Path) -> None:
    farm_with_living_jobs(tmp_path)
    shutil.rmtree(tmp_path / SNAPSHOT_FOLDER)
    with closing(RaftLog(tmp_path / "raft.db")) as log:
        log.compact(log.last)
    spoil_text(tmp_path / "farm.db")
    with pytest.raises(NodeRestarting, match="damaged"), NodeInAThread(tmp_path):
        pass
    for _ in range(2):
        with pytest.raises(InternalError, match="is invalid"), NodeInAThread(tmp_path):
            pass
    assert not (tmp_path / "attic").exists()  # there is no better copy of the tables


def test_a_damaged_row_is_repaired_when_it_is_read(tmp_path: Path) -> None:
    (job, *_) = farm_with_jobs(tmp_path)
    replace(
        tmp_path / "farm.db", b"echo-sleep-test", b"echo-sleep-\xffest"
    )  # not read at the start

    async def begins_again() -> None:
        held = await asyncio.to_thread(DataFolder, tmp_path)
        async with running_node(ALONE, held) as running, asyncio.timeout(LIMIT_S):
            with closing(Farm(running.url)) as farm:
                answer = await asyncio.to_thread(farm.ask, "GET", f"/api/v3/jobs/{job}")
            assert answer.says(503).headers["Retry-After"]
            assert isinstance(await running.fatal_error, NodeRestarting)
        await asyncio.to_thread(held.release)

    asyncio.run(begins_again())
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        assert farm.job(job)["type"] == "echo-sleep-test"


def test_a_damaged_member_copies_the_farm_from_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(recovery, "POLL_S", 0.05)
    folder = tmp_path / "bert"
    apart: dict[str, Any] = {"solo": False, "discovery": False}
    with NodeInAThread(tmp_path / "anna", **apart) as anna, closing(Farm(anna.url)) as farm:
        job = str(farm.submit(name="an unusual name")["id"])
        farm.jobs.clear()
        bert = apart | {"name": "bert", "join": (farm.address,)}
        with NodeInAThread(folder, **bert) as node:
            has_all_of(anna, node)
        with closing(RaftLog(folder / "raft.db")) as log:
            log.compact(log.last)
        spoil_text(folder / "farm.db")
        with pytest.raises(NodeRestarting, match="damaged"), NodeInAThread(folder, **bert):
            pass
        with NodeInAThread(folder, **bert) as node, closing(Farm(node.url)) as again:
            has_all_of(anna, node)
            assert again.job(job)["name"] == "an unusual name"
            eventually(lambda: not (folder / NOTICE_FILE).exists())
    assert {path.name for path in (folder / "attic").iterdir()} >= {"farm.db.1", "raft.db.1"}


def has_all_of(anna: NodeInAThread, node: NodeInAThread) -> None:
    index = anna.farm.cluster.replica.applied_index
    assert node.do(node.farm.cluster.replica.wait_applied(index, LIMIT_S / 2))
