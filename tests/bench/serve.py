"""Runs a node for benchmarks: `python -m tests.bench.serve DATA_DIR PORT [HOST:PORT …]`.

The node listens on loopback. It prints its address, and ends on SIGTERM. It has a worker only with
FLAMENCO_BENCH_WORKER=1. With FLAMENCO_BENCH_PROFILE=FILE, each thread writes its profile to
FILE.THREAD.
"""

import asyncio
import cProfile
import logging
import os
import signal
import sys
import threading
from collections.abc import Sequence
from pathlib import Path

from flamenco_p2p.config import Config
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.node import running_node
from tests.bench.own_node import WORKER

PROFILE = "FLAMENCO_BENCH_PROFILE"


async def serve(folder: DataFolder, port: int, join: Sequence[str] = ()) -> None:
    """Run the node until SIGTERM. `join`: addresses of other nodes of its farm."""
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    config = Config(
        name=folder.path.name, host="127.0.0.1", port=port, discovery=False,
        worker=WORKER in os.environ, solo=not join, join=tuple(join),
    )  # fmt: skip
    async with running_node(config, folder) as running:
        print(running.url, flush=True)  # noqa: T201 -- the parent process waits for this line
        await stop.wait()


def profile_threads(target: str) -> None:
    """Make each new thread write its profile when it ends."""
    run = threading.Thread.run

    def profiled(self: threading.Thread) -> None:
        profile = cProfile.Profile()
        try:
            profile.runcall(run, self)
        finally:
            profile.dump_stats(f"{target}.{self.name}")

    threading.Thread.run = profiled  # type: ignore[method-assign]


def main() -> None:
    """Run the node with the folder and port from the arguments."""
    logging.basicConfig(level=logging.WARNING)
    folder = DataFolder(Path(sys.argv[1]))
    target = os.environ.get(PROFILE)
    if target is None:
        asyncio.run(serve(folder, int(sys.argv[2]), sys.argv[3:]))
        return
    profile_threads(target)
    profile = cProfile.Profile()
    try:
        profile.runcall(asyncio.run, serve(folder, int(sys.argv[2]), sys.argv[3:]))
    finally:
        profile.dump_stats(f"{target}.main")


if __name__ == "__main__":
    main()
