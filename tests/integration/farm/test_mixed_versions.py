"""Nodes with different versions: all stay connected, and an outdated one reports it.

The newer version is this program with one more migration of the farm's tables. The nodes run in one
process, each with its own data folder and port; a node's version is fixed when it starts.
"""

import asyncio
import sqlite3
from collections.abc import Callable
from contextlib import AsyncExitStack, closing
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from flamenco_p2p import clock
from flamenco_p2p.cluster import manager_role
from flamenco_p2p.cluster.replication import consistency_check
from flamenco_p2p.farm.levels import FIRST_LEVEL
from flamenco_p2p.farm.software import UpdateStep
from flamenco_p2p.features.software.updater import Coordinator, Updater
from flamenco_p2p.node import RunningNode
from flamenco_p2p.raft import join_server, voter_selection
from flamenco_p2p.store.rows import level_of
from tests.integration.farm.api import requests
from tests.integration.farm.nodes import node
from tests.unit.store.newer_program import A_COLUMN, NEWEST, knows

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


def one_voter_asks_for_an_update(cluster: dict[str, Any]) -> bool:
    """Return whether a single voter manages the farm and asks to update the other node.

    An outdated node may be a voter until it meets a change that it cannot apply.
    """
    asks = "keeps no copy of the farm's data; update it" in str(cluster["notes"])
    return asks and len(cluster["voters"]) == 1 and cluster["manager"] is not None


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


def level_at(folder: Path, name: str) -> int:
    """Return the level of a node's tables; 0 while the database is being replaced."""
    try:
        with closing(opened(folder / name / "farm.db", "ro")) as db:
            return level_of(db)
    except sqlite3.OperationalError:
        return 0


def opened(path: Path, mode: str) -> sqlite3.Connection:
    """Open an existing database of a node."""
    return sqlite3.connect(f"{path.as_uri()}?mode={mode}", uri=True)


async def until_level(folder: Path, name: str, level: int) -> None:
    """Wait until a node's tables have a level."""
    await eventually(lambda: level_at(folder, name) == level)


async def eventually(condition: Callable[[], object]) -> None:
    """Wait until a condition on files holds."""
    await asyncio.to_thread(requests.eventually, condition, WITHIN_S)


async def test_the_tables_are_migrated_once_every_voter_has_the_new_version(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with node(tmp_path, "old") as old:
        knows(monkeypatch, A_COLUMN)
        async with node(tmp_path, "new", join=old) as new:
            await until(new, two_vote)
            await register(new, "one")
            await until(new, lambda c: any("runs an older program" in n for n in c["notes"]))
            assert await asyncio.to_thread(level_at, tmp_path, "old") == NEWEST
            assert await asyncio.to_thread(level_at, tmp_path, "new") == NEWEST
    async with (
        node(tmp_path, "old") as old,
        node(tmp_path, "new", join=old) as new,
    ):
        for name in ("old", "new"):
            await until_level(tmp_path, name, NEWEST + 1)
        await until_known(new, "one")


async def test_the_tables_are_not_migrated_while_a_machine_may_go_back_from_its_update(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with (
        node(tmp_path, "anna", solo=True) as anna,
        aiohttp.ClientSession(anna.url, raise_for_status=True) as session,
    ):
        await until(anna, lambda cluster: cluster["manager"])
        (await session.patch("/api/p2p/v1/settings", json={"update_to": "stopped"})).close()
    updaters: list[Updater] = []
    answers: list[bool] = []

    async def on_trial(updater: Updater) -> None:
        updater.step = UpdateStep.CANARY
        updaters.append(updater)

    async def watched(coordinator: Coordinator, real: Any = Coordinator.may_raise_level) -> bool:
        answers.append(await real(coordinator))
        return answers[-1]

    monkeypatch.setattr(Updater, "load", on_trial)
    monkeypatch.setattr(Coordinator, "may_raise_level", watched)
    knows(monkeypatch, A_COLUMN)
    async with node(tmp_path, "anna", solo=True):
        await eventually(lambda: len(answers) > 1)
        assert await asyncio.to_thread(level_at, tmp_path, "anna") == NEWEST
        updaters[0].step = UpdateStep.NONE
        await until_level(tmp_path, "anna", NEWEST + 1)


async def test_a_merge_that_raises_the_level_waits_while_a_machine_may_roll_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    canary_passed = asyncio.Event()

    async def may_raise_level(_: Coordinator) -> bool:
        return canary_passed.is_set()

    caplog.set_level("INFO")
    monkeypatch.setattr(join_server, "TRANSFER_EXPIRY_S", 1.0)
    settings = {"message": "hi", "sleep_duration_seconds": 0, "sleep_repeats": 1}
    job = {
        "name": "a",
        "type": "echo-sleep-test",
        "submitter_platform": "linux",
        "settings": settings,
    }
    async with AsyncExitStack() as stack:
        with monkeypatch.context() as patch:  # created first, so the other farm merges into it
            patch.setattr(Coordinator, "may_raise_level", may_raise_level)
            canary = await stack.enter_async_context(node(tmp_path, "canary"))
        await ask(canary, "/api/v3/worker-mgt/tags", {"name": "in use"})
        async with node(tmp_path, "new") as new:
            await until_level(tmp_path, "new", NEWEST)
            job_id = (await ask(new, "/api/v3/jobs", job))["id"]
            await ask(new, f"/api/p2p/v1/jobs/{job_id}/edit", {"note": "Too dark"}, status=204)
        new = await stack.enter_async_context(node(tmp_path, "new", join=canary))
        (farm,) = (await until(new, lambda c: c["manager"] and c["strangers"]))["strangers"]
        await ask(new, "/api/p2p/v1/cluster/accept", {"farm": farm["farm"]}, status=204)
        await eventually(lambda: "wait for the end of the update" in caplog.text)
        assert await asyncio.to_thread(level_at, tmp_path, "canary") == FIRST_LEVEL
        canary_passed.set()
        await until(canary, two_vote)
        assert (await ask(canary, f"/api/v3/jobs/{job_id}"))["note"] == "Too dark"


async def test_a_node_that_is_updated_alone_waits_a_week_for_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with node(tmp_path, "anna") as anna:
        async with node(tmp_path, "bert", join=anna) as bert:
            await until(bert, two_vote)
            await eventually(lambda: len(anna.cluster._membership.nodes) == 2)
        await until(anna, lambda c: len(c["voters"]) == 1 and c["manager"])
    knows(monkeypatch, A_COLUMN)
    async with node(tmp_path, "anna") as anna:
        await until(anna, lambda cluster: cluster["manager"])
        await manager_role.LeaderDuties(anna.cluster._membership, anna.cluster)._raise_level()
        assert await asyncio.to_thread(level_at, tmp_path, "anna") == NEWEST
    monkeypatch.setattr(clock, "now_ms", lambda real=clock.now_ms: real() + 8 * 86_400_000)
    async with node(tmp_path, "anna"):
        await until_level(tmp_path, "anna", NEWEST + 1)


async def test_an_older_member_rejoins_after_a_restart(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with AsyncExitStack() as stack:
        async with node(tmp_path, "old") as old:
            with monkeypatch.context() as patch:
                knows(patch, A_COLUMN)
                new = await stack.enter_async_context(node(tmp_path, "new", join=old))
            await until(new, two_vote)
        await until(new, lambda c: len(c["voters"]) == 1 and c["manager"])
        await register(new, "one")
        async with node(tmp_path, "old", join=new) as again:
            await until(again, two_vote)
            await until_known(again, "one")
        monkeypatch.setattr(manager_role, "IGNORE_ABSENT_AFTER_S", 0.0)
        knows(monkeypatch, A_COLUMN)
        await until_level(tmp_path, "new", NEWEST + 1)


async def test_an_outdated_node_reports_it_and_forwards_requests(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async with AsyncExitStack() as stack:
        with monkeypatch.context() as patch:
            knows(patch, A_COLUMN)
            manager = await stack.enter_async_context(node(tmp_path, "manager"))
            await until_level(tmp_path, "manager", NEWEST + 1)
            async with node(tmp_path, "member", join=manager) as member:
                await until(member, two_vote)
                await until_level(tmp_path, "member", NEWEST + 1)
        # Once with tables that it cannot open, once with a log that it cannot apply.
        for name in ("member", "fresh"):
            async with node(tmp_path, name, join=manager) as old:
                cluster = await until(old, lambda c: c["manager"] and "Update" in str(c["notes"]))
                assert cluster["manager"]["name"] == "manager"
                assert any("Update flamenco-p2p on this machine." in n for n in cluster["notes"])
                seen = await until(manager, one_voter_asks_for_an_update)
                (outdated,) = (one for one in seen["nodes"] if one["name"] == name)
                assert (outdated["role"], "too old" in outdated["why"]) == ("guest", True)
                await register(old, f"through {name}")
                assert f"through {name}" in await workers(old)
                assert not old.fatal_error.done()
            assert "Update flamenco-p2p on this machine." in caplog.text
            caplog.clear()
        assert await workers(manager) == {"through member", "through fresh"}
        with monkeypatch.context() as patch:
            knows(patch, A_COLUMN)
            async with node(tmp_path, "member", join=manager) as updated:
                await until(updated, two_vote)
                await until_known(updated, "through member", "through fresh")


async def test_a_migrated_farm_merges_with_an_older_one_only_after_its_update(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The older farm could not read the migrated rows, and the merge would never end."""
    tags = "/api/v3/worker-mgt/tags"
    async with node(tmp_path, "old") as old:  # created first, so the other farm merges into it
        await ask(old, tags, {"name": "there"})
        knows(monkeypatch, A_COLUMN)
        async with node(tmp_path, "new") as new:
            await ask(new, tags, {"name": "here"})
            await until_level(tmp_path, "new", NEWEST + 1)
        async with node(tmp_path, "new", join=old) as new:
            (farm,) = (await until(new, lambda c: c["manager"] and c["strangers"]))["strangers"]
            await ask(new, "/api/p2p/v1/cluster/accept", {"farm": farm["farm"]}, status=204)
            await until(new, lambda c: "keeps no copy" in str(c["notes"]))
            for _ in range(20):  # the nodes meet three times a second
                assert not (await ask(new, "/api/p2p/v1/cluster"))["sealed"]
                await asyncio.sleep(0.1)
            assert [tag["name"] for tag in (await ask(new, tags))["tags"]] == ["here"]
    async with node(tmp_path, "old") as updated, node(tmp_path, "new", join=updated) as new:
        async with asyncio.timeout(WITHIN_S):
            while True:
                if len((await ask(new, tags))["tags"]) == 2:
                    break
                await asyncio.sleep(0.1)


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
