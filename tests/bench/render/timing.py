"""Runs programs, waits for nodes, and takes turns: the parts of each comparison with Blender."""

import asyncio
import re
import sys
import tempfile
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from rich.console import Console

from flamenco_p2p.common.formats.pixel_digests import pixel_digest
from tests.bench.callers import Submitter
from tests.bench.own_node import OwnNode

PROGRAM = Path(sys.executable).with_name("flamenco-p2p")
RENDER_TIME = re.compile(rb"RenderTime\0(\d\d):(\d\d\.\d\d)")
WAIT_S = 3600.0
QUIET_S = 3.0  # after a job, a worker starts a Blender for the next one


class Time(NamedTuple):
    """Seconds until the last frame, and those of them in which no frame was rendered."""

    whole_s: float
    not_rendering_s: float

    @classmethod
    def of(cls, whole_s: float, frames: Iterable[Path]) -> Time:
        """Return the time of these frames."""
        stamps = (RENDER_TIME.search(frame.read_bytes()) for frame in frames)
        return cls(
            whole_s, whole_s - sum(60 * int(one[1]) + float(one[2]) for one in stamps if one)
        )


Measurement = Callable[[int], Awaitable[Time]]  # from the number of the round


async def run(*argv: object) -> None:
    """Run a program. Raises `RuntimeError`."""
    with tempfile.TemporaryFile() as output:  # a pipe would keep this program busy
        process = await asyncio.create_subprocess_exec(
            *map(str, argv), stdout=output, stderr=output
        )
        try:
            status = await process.wait()
        except asyncio.CancelledError:
            process.kill()
            await process.wait()
            raise
        if status:
            output.seek(0)
            ending = output.read().decode(errors="replace")[-2000:]
            raise RuntimeError(f"{argv[0]} has failed with status {status}:\n{ending}")


async def in_turns(
    name: str, repeats: int, alone: Measurement, farm: Measurement, console: Console
) -> tuple[list[Time], list[Time]]:
    """Measure both; return the times of each round."""
    alone_s, farm_s = [], []
    for number in range(repeats):
        if number % 2:
            farm_s.append(await farm(number))
        alone_s.append(await alone(number))
        if not number % 2:
            farm_s.append(await farm(number))
        console.print(f"{name}: {alone_s[-1].whole_s:.2f} s, {farm_s[-1].whole_s:.2f} s")
    return alone_s, farm_s


async def until_idle(nodes: Sequence[OwnNode], pause_s: float = 1) -> None:
    """Return when all jobs have ended, and the nodes have started what waits for the next one."""
    with closing(Submitter(nodes[0].url)) as client:
        async with asyncio.timeout(WAIT_S):
            while any(  # noqa: ASYNC110 -- another process
                job["status"] not in ("completed", "failed", "canceled")
                for job in (await client.get("/api/v3/jobs"))["jobs"]
            ):
                await asyncio.sleep(pause_s)
    await asyncio.sleep(QUIET_S)


def pictures(folder: Path) -> list[bytes]:
    return [pixel_digest(path) for path in sorted(folder.rglob("*.png"))]
