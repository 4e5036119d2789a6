"""Nodes with different Blenders make all frames of a job with the same one."""

from __future__ import annotations

import asyncio
import os
import shutil
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final

import aiohttp
import pytest

from flamenco_p2p.node import RunningNode
from tests.integration.nodes import node

pytestmark = pytest.mark.blender

RENDERS: Final = {"worker": True, "use": "always"}
LIMIT_S: Final = 240.0
FRAMES: Final = 8
GATE = """
import bpy, os, time
def wait(scene, *_):
    while scene.frame_current > 1 and not os.path.exists({path!r}):
        time.sleep(0.05)
wait.forgets_frames = True
bpy.app.handlers.render_pre.append(wait)
"""
"""Keeps a job from ending before the test has paused it."""

ADD_GATE = """
import bpy
text = bpy.data.texts.new("gate.py")
text.write({code!r})
text.use_module = True
"""
SCENE = """
import bpy, sys
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x = scene.render.resolution_y = 32
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
"""


async def run(*argv: str, **variables: str) -> str:
    """Run a program; return its output."""
    process = await asyncio.create_subprocess_exec(
        *argv, env=os.environ | variables, stdout=-1, stderr=asyncio.subprocess.STDOUT
    )
    output, _ = await asyncio.wait_for(process.communicate(), LIMIT_S)
    assert process.returncode == 0, output.decode()
    return output.decode()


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
            await asyncio.sleep(0.1)


async def submit(node: RunningNode, folder: Path, scene: Path) -> str:
    """Submit a scene; return the job's id."""
    before = {job["id"] for job in (await ask(node, "/api/v3/jobs"))["jobs"]}
    argv = ("submit", str(scene), "--frames", f"1-{FRAMES}", "--output", str(folder / "frames"))
    python = (sys.executable, "-m", "flamenco_p2p.cli")
    await run(*python, *argv, FLAMENCO_P2P_DATA_DIR=str(folder / "first"))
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
            kind = "embedded" if "embedded_blender.py" in log else "installed"
            found.add((task["worker"]["name"], kind))
    return found


async def test_all_frames_of_a_job_come_from_one_blender(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    installed, scene, script = shutil.which("blender"), tmp_path / "a.blend", tmp_path / "make.py"
    assert installed is not None
    gate = tmp_path / "gate"
    script.write_text(ADD_GATE.format(code=GATE.format(path=str(gate))) + SCENE)
    await run(installed, "-b", "--factory-startup", "-P", str(script), "--", str(scene))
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
        await asyncio.to_thread(gate.touch)
        async with node(tmp_path, "late", join=first, **RENDERS):
            await until(lambda: are_awake(2))
            await ask(first, f"/api/v3/jobs/{job}/setstatus", go_on)
            assert await who_rendered(first, job) == {("first", "installed")}
            later = await submit(first, tmp_path, scene)
            assert await who_rendered(first, later) == {("first", "embedded"), ("late", "embedded")}
