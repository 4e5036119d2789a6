"""Starts, measures, stops and kills a node as a separate process (serve)."""

import asyncio
import os
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import psutil

from tests.support.forked_nodes import start_process

ROOT = Path(__file__).parents[2]
WORKER = "FLAMENCO_BENCH_WORKER"
START_WITHIN_S = 120.0
END_WITHIN_S = 60.0


def python_environment() -> dict[str, str]:
    """Return the environment for the checkout's code; its bytecode is kept, as in a package."""
    paths = [str(ROOT), str(ROOT / "src"), os.environ.get("PYTHONPATH", "")]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, paths))}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    return environment


def on_core(core: int) -> tuple[str, ...]:
    """Return the beginning of a command line that uses only one core. Needs Linux."""
    return "taskset", "-c", str(core)


class OwnNode:
    """A node and its data folder. `url` and `started_in_s` are set by `start`."""

    def __init__(
        self, folder: Path, port: int = 0, *join: str, worker: bool = False, core: int | None = None
    ) -> None:
        """`join`: addresses of other nodes; without them the node creates its own farm.

        `core`: the only one that the node and its programs use.
        """
        self.folder = folder
        self._prefix = () if core is None else on_core(core)
        self._port = port
        self._join = join
        self._environment = {WORKER: "1"} if worker else {}
        self._process: subprocess.Popen[bytes] | None = None
        self.url = ""
        self.started_in_s = 0.0

    async def start(self) -> None:
        """Start the node, at the same address as before; return once it answers."""
        before = time.perf_counter()
        module = (sys.executable, "-m", "tests.bench.serve")
        self._process = start_process(
            [*self._prefix, *module, str(self.folder), str(self._port), *self._join],
            stdout=subprocess.PIPE,
            env={**python_environment(), **self._environment},
        )
        assert self._process.stdout is not None
        try:
            async with asyncio.timeout(START_WITHIN_S):
                self.url = (await asyncio.to_thread(self._process.stdout.readline)).decode().strip()
        except BaseException:
            self._process.kill()  # or the thread would wait for ever
            raise
        if not self.url:
            raise RuntimeError("The node did not start; its output is above.")
        self._port = int(self.url.rpartition(":")[2])
        self.started_in_s = time.perf_counter() - before

    async def stop(self) -> None:
        """Stop the node with SIGTERM."""
        if self._process is not None:
            self._process.terminate()
            await self._wait()

    async def kill(self) -> None:
        """Kill the node."""
        assert self._process is not None
        self._process.kill()
        await self._wait()

    async def _wait(self) -> None:
        assert self._process is not None
        assert self._process.stdout is not None
        await asyncio.to_thread(self._process.wait, END_WITHIN_S)
        self._process.stdout.close()

    def memory_mib(self) -> float:
        """Return the resident memory of the node and its children."""
        own = self._own()
        total = 0
        for process in (own, *own.children(recursive=True)):
            try:
                total += process.memory_info().rss
            except psutil.NoSuchProcess:
                continue
        return total / 2**20

    def children(self) -> list[psutil.Process]:
        """Return the programs that the node has started."""
        return self._own().children(recursive=True)

    def move_to(self, core: int) -> None:
        """Let the node and its programs use only this core. Needs Linux."""
        for process in (self._own(), *self.children()):
            with suppress(psutil.NoSuchProcess, ProcessLookupError):
                for thread in process.threads():
                    os.sched_setaffinity(thread.id, {core})

    def cpu_s(self) -> float:
        """Return the processor time that the node has used, without its children."""
        times = self._own().cpu_times()
        return float(times.user + times.system)

    def _own(self) -> psutil.Process:
        assert self._process is not None
        return psutil.Process(self._process.pid)
