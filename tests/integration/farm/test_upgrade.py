"""The data that released versions have left after a power cut opens whole, and its work goes on."""

import asyncio
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.node import RunningNode
from tests.integration.farm.api import requests
from tests.integration.farm.nodes import node
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.support.old_folders import RELEASES, THREE, reported, unpack
from tests.unit.store.in_memory_farm import hash_at

pytestmark = pytest.mark.usefixtures("forked_nodes")


def shown(url: str) -> dict[str, Any]:
    """Return what a node shows, in the form of `reported`."""
    with closing(requests.Farm(url)) as api:
        jobs = {
            job["name"]: {key: job[key] for key in ("status", "priority", "activity")}
            | {"tasks": " ".join(api.statuses(job["id"]))}
            for job in api.get("/jobs")["jobs"]
        }
        settings = api.ask("GET", "/api/p2p/v1/settings").says(200).json()["settings"]
        return {
            "jobs": jobs,
            "tags": sorted(tag["name"] for tag in api.get("/worker-mgt/tags")["tags"]),
            "settings": {one["key"]: one["value"] for one in settings if one["is_set"]},
        }


def finished(job: dict[str, Any]) -> dict[str, Any]:
    assert job["status"] == "active"
    return job | {"status": "completed", "tasks": "completed completed completed"}


def until_completed(url: str, *names: str) -> None:
    with closing(requests.Farm(url)) as api:

        def completed() -> set[str]:
            return {job["name"] for job in api.get("/jobs")["jobs"] if job["status"] == "completed"}

        requests.eventually(lambda: completed() >= {*names}, LIMIT_S)


@pytest.mark.parametrize("release", RELEASES)
def test_the_folder_of_a_release_keeps_everything_and_finishes_its_job(
    release: str, stopped: Farm
) -> None:
    expected = reported(release)
    expected["jobs"]["unfinished"] = finished(expected["jobs"]["unfinished"])
    unpack(release, stopped.data_dir)
    stopped.start()
    until_completed(stopped.url, "unfinished")
    assert shown(stopped.url) == expected
    for when in ("early", "late", "merged"):
        assert "choose the scene's camera" in stopped.run("errors", f"{when} no camera").stdout


async def test_a_laptop_that_has_worked_alone_merges_after_all_have_migrated(
    tmp_path: Path,
) -> None:
    office, alone = reported("three-anna"), reported("three-laptop")
    expected = {
        "jobs": alone["jobs"] | office["jobs"],
        "tags": ["early", "laptop"],
        "settings": office["settings"] | alone["settings"],
    }
    for name in ("early paused", "for the laptop"):  # The laptop has changed these.
        expected["jobs"][name] = alone["jobs"][name]
    unfinished = ("office unfinished", "laptop unfinished")
    for name in unfinished:
        expected["jobs"][name] = finished(expected["jobs"][name])
    for name in THREE:
        await asyncio.to_thread(unpack, name, tmp_path / name.removeprefix("three-"))

    def have_equal_rows() -> bool:
        return len({hash_at(path) for path in tmp_path.glob("*/farm.db")}) == 1

    async def check(running: RunningNode) -> None:
        await asyncio.to_thread(until_completed, running.url, *unfinished)
        assert await asyncio.to_thread(shown, running.url) == expected

    async with (
        node(tmp_path, "ben") as ben,
        node(tmp_path, "anna", join=ben, worker=True) as anna,
        node(tmp_path, "laptop", join=anna, worker=True) as laptop,
    ):
        for running in (ben, anna, laptop):
            await check(running)
        await asyncio.to_thread(requests.eventually, have_equal_rows, LIMIT_S)
