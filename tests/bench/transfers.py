"""Measures how fast a file is copied to several nodes at once, and a project is stored and copied.

The nodes are processes with the real file store and transfers, on loopback or, with `--mbit`, each
on a simulated machine with a network of that speed.
"""

import asyncio
import json
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from pathlib import Path
from statistics import median
from typing import Any

from tests.bench.figures import Figure
from tests.bench.own_node import ROOT
from tests.integration.farm.running import start_module
from tests.integration.network.lab.lan import Lan

HOW = (
    "one node has a file of random bytes, and the others download it together; until the last one "
    "has verified and stored it"
)
PROJECT_HOW = (
    "from the start of the storing until the files are laid out on another node, which downloads "
    "them meanwhile"
)
PROJECT_FILES = 20


class Machine:
    """A node as a process (transfer_node)."""

    def __init__(self, process: subprocess.Popen[bytes], about: list[str]) -> None:
        self._process = process
        self.about = about

    async def request(self, do: str, **words: Any) -> Any:
        """Send a command to the node; return its answer."""
        assert self._process.stdin is not None
        self._process.stdin.write(json.dumps({"do": do, **words}).encode() + b"\n")
        self._process.stdin.flush()
        return await _answer(self._process)


async def _answer(process: subprocess.Popen[bytes]) -> Any:
    assert process.stdout is not None
    if not (line := await asyncio.to_thread(process.stdout.readline)):
        raise RuntimeError("The node has ended; its output is above.")
    return json.loads(line)


@contextmanager
def _lines(count: int, mbit: int) -> Iterator[list[tuple[str, list[str]]]]:
    """Yield for each machine its address and the prefix of a command that runs there."""
    if not mbit:
        yield [("127.0.0.1", [])] * count
        return
    with Lan(count) as lan:
        for number in range(count):
            lan.throttle(number, mbit)
        yield [
            (lan.address(number), ["ip", "netns", "exec", name])
            for number, name in enumerate(lan.namespaces)
        ]


@asynccontextmanager
async def _machines(folder: Path, count: int, mbit: int) -> AsyncIterator[list[Machine]]:
    with _lines(count, mbit) as lines:
        async with AsyncExitStack() as stack:
            machines = []
            for number, (host, begin) in enumerate(lines, start=1):
                words = ["-m", "tests.bench.transfer_node", str(number), str(folder), host]
                process = start_module(
                    [*begin, sys.executable, *words],
                    cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                )  # fmt: skip
                stack.enter_context(process)  # it ends with its input
                machines.append(Machine(process, await _answer(process)))
            for machine in machines:
                everybody = [other.about for other in machines if other is not machine]
                await machine.request("meet", others=everybody)
            yield machines


async def file_transfer(folder: Path, needing: int, mib: int, mbit: int) -> list[Figure]:
    """Measure copying a file of `mib` MiB to `needing` machines at once."""
    async with _machines(folder, 1 + needing, mbit) as (first, *others):
        blob = await first.request("make", mib=mib)
        sending_s = -await first.request("rest")
        async with asyncio.TaskGroup() as group:
            fetching = [group.create_task(each.request("fetch", blobs=[blob])) for each in others]
        sending_s += await first.request("rest")
    answers = [each.result() for each in fetching]
    slowest = max(each["seconds"] for each in answers)
    setting = f"{mib:,} MiB → {needing}, {f'{mbit:,} Mbit/s' if mbit else 'loopback'}"
    return [
        Figure(what="copy a file", setting=setting, unit="s", value=slowest, how=HOW,
               goal="8 nodes in twice the time of one"),
        Figure(what="· to each", setting=setting, unit="MB/s", value=mib * 1.048576 / slowest,
               goal="80 % of the line"),
        Figure(what="· processor, receiving", setting=setting, unit="s/GB", goal="",
               value=sum(each["processor_s"] for each in answers) / needing / mib * 953.7),
        Figure(what="· processor, sending", setting=setting, unit="s/GB", goal="",
               value=sending_s / mib * 953.7),
        Figure(what="· event loop late, p99", setting=setting, unit="ms", goal="20 ms",
               value=1000 * max(each["late_s"] for each in answers)),
        Figure(what="· most memory", setting=setting, unit="MiB", goal="the same for any size",
               value=max(each["memory_mib"] for each in answers)),
    ]  # fmt: skip


async def project_transfer(folder: Path, mib: int, mbit: int) -> list[Figure]:
    """Measure storing a project of `mib` MiB and copying it, with and without a head start."""
    files = min(PROJECT_FILES, mib)  # each has at least one MiB
    async with _machines(folder, 2, mbit) as (artist, renderer):
        times: dict[bool, list[tuple[float, ...]]] = {False: [], True: []}
        for head_start in (True, False, False, True, True, False):  # in turns, as the load changes
            times[head_start].append(
                await _submit(artist, renderer, files, mib, head_start=head_start)
            )
    stored_s, copied_s, laid_out_s, without_s = map(median, zip(*times[False], strict=True))
    with_s = median(total_s for *_, total_s in times[True])
    setting = f"{mib:,} MiB in {files} files, {f'{mbit:,} Mbit/s' if mbit else 'loopback'}"
    return [
        Figure(what="store and copy a project", setting=setting, unit="s", value=with_s,
               count=len(times[True]), how=PROJECT_HOW),
        Figure(what="· without a head start", unit="s", value=without_s),
        Figure(what="· of that, storing", unit="s", value=stored_s),
        Figure(what="· of that, copying", unit="s", value=copied_s),
        Figure(what="· of that, laying out", unit="s", value=laid_out_s),
    ]  # fmt: skip


async def _submit(
    artist: Machine, renderer: Machine, files: int, mib: int, *, head_start: bool
) -> tuple[float, ...]:
    """Return the seconds for storing a new project, for copying, for laying it out, and in all."""
    await artist.request("make-project", files=files, mib=mib)
    before = time.perf_counter()
    manifest = await artist.request("submit", head_start=head_start)
    stored_s = time.perf_counter() - before
    laid_out_s = await renderer.request("check-out", manifest=manifest)
    total_s = time.perf_counter() - before
    for machine in (artist, renderer):  # the next round gets the same memory and disk space
        await machine.request("clear")
    return stored_s, total_s - stored_s - laid_out_s, laid_out_s, total_s
