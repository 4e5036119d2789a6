"""Nodes inside the test's own process, which find each other only by `join`."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

from flamenco_p2p.config import Config
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.node import RunningNode, running_node

HOME: Final = "127.0.0.1"


@asynccontextmanager
async def node(
    folder: Path,
    name: str,
    *,
    join: RunningNode | None = None,
    worker: bool = False,
    port: int = 0,
    **settings: Any,
) -> AsyncIterator[RunningNode]:
    """Run a node while the context lasts. `settings`: more of `Config`."""
    config = Config(
        name=name, host=HOME, port=port, discovery=False, worker=worker,
        join=() if join is None else (f"{HOME}:{join.port}",), **settings,
    )  # fmt: skip
    data = await asyncio.to_thread(DataFolder, folder / name)
    try:
        async with running_node(config, data) as running:
            yield running
    finally:
        await asyncio.to_thread(data.release)
