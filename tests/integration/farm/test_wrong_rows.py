"""A node whose rows differ from those of the others gets new ones."""

import asyncio
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from flamenco_p2p.cluster.replication import consistency_check
from flamenco_p2p.node import RunningNode
from flamenco_p2p.raft import voter_selection
from tests.integration.farm.api import requests
from tests.integration.farm.nodes import node

WITHIN_S = 60.0


@pytest.fixture(autouse=True)
def _vote_soon(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make new members voters without the usual waiting time."""
    monkeypatch.setattr(voter_selection, "STABLE_BEFORE_VOTING_S", 0.2)


async def ask(running: RunningNode, path: str, body: Any = None, status: int = 200) -> Any:
    """Send a request to a node, as POST if it has a body; return the answer."""
    async with (
        aiohttp.ClientSession(running.url) as session,
        session.request("GET" if body is None else "POST", path, json=body) as answer,
    ):
        assert answer.status == status, await answer.text()
        return await answer.json() if status in (200, 409) else None


async def until(
    running: RunningNode, condition: Callable[[dict[str, Any]], object]
) -> dict[str, Any]:
    """Wait until a condition holds for the farm as a node sees it."""
    async with asyncio.timeout(WITHIN_S):
        while True:
            cluster: dict[str, Any] = await ask(running, "/api/p2p/v1/cluster")
            if condition(cluster):
                return cluster
            await asyncio.sleep(0.1)


def two_vote(cluster: dict[str, Any]) -> bool:
    """Return whether there are two voters and a manager."""
    return len(cluster["voters"]) == 2 and cluster["manager"] is not None


async def register(running: RunningNode, name: str) -> None:
    """Register a worker."""
    body = {"name": name, "secret": "s", "platform": "linux", "supported_task_types": ["misc"]}
    await ask(running, "/api/v3/worker/register-worker", body)


async def workers(running: RunningNode) -> set[str]:
    """Return the names of the registered workers."""
    answer = await ask(running, "/api/v3/worker-mgt/workers")
    return {worker["name"] for worker in answer["workers"]}


async def until_known(running: RunningNode, *names: str) -> None:
    """Wait until a node has exactly these workers; its copy may lag for a moment."""
    async with asyncio.timeout(WITHIN_S):
        while True:
            if await workers(running) == {*names}:
                return
            await asyncio.sleep(0.1)


def opened(path: Path, mode: str) -> sqlite3.Connection:
    """Open an existing database of a node."""
    return sqlite3.connect(f"{path.as_uri()}?mode={mode}", uri=True)


async def eventually(condition: Callable[[], object]) -> None:
    """Wait until a condition on files holds."""
    await asyncio.to_thread(requests.eventually, condition, WITHIN_S)


async def test_a_node_with_wrong_rows_replaces_them_and_says_so(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(consistency_check, "FIRST_CHECK_S", 0.0)
    monkeypatch.setattr(consistency_check, "CHECK_INTERVAL_S", 1.0)
    monkeypatch.setattr(consistency_check, "POLL_S", 0.2)
    async with node(tmp_path, "right") as right, node(tmp_path, "wrong", join=right) as wrong:
        await until(wrong, two_vote)
        await register(wrong, "one")
        await eventually(lambda: spoil(tmp_path / "wrong" / "farm.db"))
        await until(wrong, lambda c: "It has a new one now" in str(c["notes"]))
        await until_known(wrong, "one")
        await until(wrong, lambda c: two_vote(c) and not c["notes"])
        assert not wrong.fatal_error.done()
    for name in ("right", "wrong"):
        with closing(opened(tmp_path / name / "farm.db", "ro")) as db:
            assert ("flipped",) not in db.execute("SELECT address FROM workers").fetchall()
    assert (tmp_path / "wrong" / "attic" / "farm.db.1").exists()


def spoil(path: Path) -> int:
    """Change rows directly, as defective memory might; return how many."""
    with closing(opened(path, "rw")) as db, db:
        return db.execute("UPDATE workers SET address = 'flipped'").rowcount
