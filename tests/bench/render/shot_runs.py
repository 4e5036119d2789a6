"""Renders a shot once, with Blender alone or on the farm, and compares the files of two runs."""

import asyncio
import itertools
import re
import shutil
import time
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

from flamenco_p2p.common.formats.pixel_digests import pixel_digest
from tests.bench.callers import Submitter
from tests.bench.own_node import OwnNode
from tests.bench.render.shot_files import animation_command
from tests.bench.render.timing import PROGRAM, run, until_idle

V3, P2P = "/api/v3", "/api/p2p/v1"
LOOK_EVERY_S = 2.0
RESULT = re.compile(r"(\D*)(\d+)\.(?:png|exr)")


class Run(NamedTuple):
    """The seconds until the last file, and each file's digest by its kind and frame."""

    seconds: float
    digests: dict[tuple[str, int], bytes]
    remark: str = ""


class TooSlow(Exception):
    """The farm's job was cancelled at its time limit."""


async def render_alone(file: Path, frames: int, prefix: Sequence[str], limit_s: float) -> Run:
    """Render with `blender -a`. Raises `RuntimeError` and `TimeoutError`."""
    output, began_s = file.with_name("frames"), time.time()
    try:
        async with asyncio.timeout(limit_s):
            await run(*prefix, *animation_command(file, output, frames))
    except RuntimeError:
        if not (output / f"{frames:04}.png").exists():  # a later abort spoils nothing
            raise
    saved = _results(file.parent)
    ended_s = max(path.stat().st_ctime for path in saved.values())
    return Run(ended_s - began_s, _digests(saved))


async def render_on_farm(file: Path, frames: int, nodes: Sequence[OwnNode], limit_s: float) -> Run:
    """Submit to the first node, and wait until all rest. Raises `RuntimeError` and `TooSlow`."""
    began_s = time.time()
    await run(PROGRAM, "submit", file, "--frames", f"1-{frames}", "--data-dir", nodes[0].folder)
    with closing(Submitter(nodes[0].url)) as client:
        [job] = (await client.get(f"{V3}/jobs?order=newest&limit=1"))["jobs"]
        status = await _wait_for(client, job["id"], began_s + limit_s)
        if status is None:
            await client.cancel(job["id"])
        await until_idle(nodes, pause_s=0.25)
        saved = _results(file.parent)
        done = len({frame for _, frame in saved})
        if status is None and done < frames:
            raise TooSlow(f"cancelled after {done} frames")
        if status == "failed":
            errors = (await client.get(f"{P2P}/jobs/{job['id']}/errors"))["errors"]
            raise RuntimeError(f"The job has failed: {[one['message'] for one in errors]}")
        if not await _is_logged(client, job["id"], str(shutil.which("blender"))):
            raise RuntimeError("The nodes have rendered with another Blender.")
        has_crashed = await _is_logged(client, job["id"], "(signal ")
    if done < frames:
        raise RuntimeError(f"The farm has delivered {done} of {frames} frames.")
    ended_s = max(path.stat().st_ctime for path in saved.values())  # of their renaming
    remark = "a node's Blender has crashed" if has_crashed else ""
    return Run(ended_s - began_s, _digests(saved), remark)


async def _wait_for(client: Submitter, job: str, deadline_s: float) -> str | None:
    """Return the status with which a job ends; None if it has not ended by the deadline."""
    while time.time() < deadline_s:
        status = (await client.get(f"{V3}/jobs/{job}"))["status"]
        if status in ("completed", "failed"):
            return str(status)
        await asyncio.sleep(LOOK_EVERY_S)
    return None


async def _is_logged(client: Submitter, job: str, text: str) -> bool:
    return bool((await client.get(f"{P2P}/jobs/{job}/logs?text={quote(text)}"))["tasks"])


def _results(project: Path) -> dict[tuple[str, int], Path]:
    """Return frames and passes. The farm uses other folders than Blender, and more digits."""
    matches = ((RESULT.fullmatch(path.name), path) for path in project.rglob("*"))
    return {(match[1], int(match[2])): path for match, path in matches if match}


def _digests(files: dict[tuple[str, int], Path]) -> dict[tuple[str, int], bytes]:
    return {key: pixel_digest(path) for key, path in files.items()}


def fault_of(alone: Run, farm: Run) -> str:
    """Return why the two runs are no fair comparison, or "" if they are one."""
    keys = sorted(alone.digests.keys() | farm.digests.keys())
    if differing := [key for key in keys if alone.digests.get(key) != farm.digests.get(key)]:
        kind, frame = differing[0]
        return f"{len(differing)} of {len(keys)} FILES DIFFER, first {kind}{frame:04}"
    frames = [alone.digests[kind, frame] for kind, frame in keys if not kind]
    if any(one == following for one, following in itertools.pairwise(frames)):
        return "THE SHOT HAS HOLDS"
    return ""
