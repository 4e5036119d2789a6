"""Nodes with different Blenders make all frames of a job with the same one."""

import asyncio
import shutil
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final

import aiohttp
import pytest

from flamenco_p2p.node import RunningNode
from tests.integration.farm.nodes import node
from tests.integration.farm.studio import NO_VIDEO, before_each_frame, run_command, save_scene
from tests.support.embedded import EMBEDDED_PYTHON

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_bpy")]

RENDERS: Final = {"worker": True, "use": "always"}
LIMIT_S: Final = 240.0
FRAMES: Final = 8
GATE = """
while scene.frame_current > int(os.readlink({path!r})):
    time.sleep(0.05)
"""
"""Keeps a job from ending too early: frames after the one that a link names have to wait."""


def allow_frames(gate: Path, last: int) -> None:
    gate.with_suffix(".new").symlink_to(str(last))
    gate.with_suffix(".new").replace(gate)


async def ask(node: RunningNode, path: str, body: Any = None) -> Any:
    """Send a request, as POST if it has a body; return the answer."""
    method = "GET" if body is None else "POST"
    async with (
        aiohttp.ClientSession(node.url) as session,
        session.request(method, path, json=body) as answer,
    ):
        assert answer.status < 300, await answer.text()
        return await answer.json() if "json" in answer.content_type else await answer.text()


async def until(is_true: Callable[[], Awaitable[bool]]) -> None:
    async with asyncio.timeout(LIMIT_S):
        while not await is_true():  # noqa: ASYNC110 -- the nodes are asked as by a person
            await asyncio.sleep(0.25)


async def submit(node: RunningNode, folder: Path, scene: Path) -> str:
    """Submit a scene; return the job's id."""
    before = {job["id"] for job in (await ask(node, "/api/v3/jobs"))["jobs"]}
    argv = ("submit", str(scene), "--frames", f"1-{FRAMES}", "--output", str(folder / "frames"))
    await asyncio.to_thread(run_command, folder / "first", *argv, *NO_VIDEO)
    (job,) = {job["id"] for job in (await ask(node, "/api/v3/jobs"))["jobs"]} - before
    return str(job)


async def who_rendered(node: RunningNode, job: str) -> set[tuple[str, str]]:
    """Return the machines and the kinds of Blender that made the job's frames, once it is done."""

    async def is_done() -> bool:
        return bool((await ask(node, f"/api/v3/jobs/{job}"))["status"] == "completed")

    await until(is_done)
    found = set()
    for task in (await ask(node, f"/api/v3/jobs/{job}/tasks"))["tasks"]:
        if task["task_type"] == "blender":
            log = await ask(node, (await ask(node, f"/api/v3/tasks/{task['id']}/log"))["url"])
            kind = "embedded" if EMBEDDED_PYTHON in log else "installed"
            found.add((task["worker"]["name"], kind))
    return found


async def test_all_frames_of_a_job_come_from_one_blender(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    installed, scene, gate = shutil.which("blender"), tmp_path / "a.blend", tmp_path / "gate"
    assert installed is not None
    await asyncio.to_thread(save_scene, scene, before_each_frame(GATE.format(path=str(gate))))
    await asyncio.to_thread(allow_frames, gate, 1)
    monkeypatch.setenv("PATH", str(tmp_path))  # there, nodes find no Blender
    async with node(tmp_path, "first", blenders=(installed,), **RENDERS) as first:

        async def are_awake(count: int) -> bool:
            workers = (await ask(first, "/api/v3/worker-mgt/workers"))["workers"]
            return [one["status"] for one in workers] == ["awake"] * count

        await until(lambda: are_awake(1))
        job = await submit(first, tmp_path, scene)

        async def has_begun() -> bool:
            return bool((await ask(first, f"/api/v3/jobs/{job}"))["tally"]["done"])

        await until(has_begun)
        pause, go_on = ({"status": one, "reason": "test"} for one in ("paused", "active"))
        await ask(first, f"/api/v3/jobs/{job}/setstatus", pause)
        await asyncio.to_thread(allow_frames, gate, FRAMES)
        async with node(tmp_path, "late", join=first, **RENDERS):
            await until(lambda: are_awake(2))
            await ask(first, f"/api/v3/jobs/{job}/setstatus", go_on)
            assert await who_rendered(first, job) == {("first", "installed")}
            await asyncio.to_thread(allow_frames, gate, 0)
            later = await submit(first, tmp_path, scene)

            async def both_render() -> bool:
                tasks = (await ask(first, f"/api/v3/jobs/{later}/tasks"))["tasks"]
                return {one["worker"]["name"] for one in tasks} >= {"first", "late"}

            await until(both_render)
            await asyncio.to_thread(allow_frames, gate, FRAMES)
            assert await who_rendered(first, later) == {("first", "embedded"), ("late", "embedded")}
