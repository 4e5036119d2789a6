"""Remember running programs on disk, so that a restart can end what a crash left."""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.disk import read_json, write_atomically
from flamenco_p2p.worker import process
from flamenco_p2p.worker.scratch_folders import delete_abandoned

log = logging.getLogger(__name__)

_NAME: Final = "running.json"


class ProcessRegistry:
    """The running programs. `add` and `remove` return at once; `save_changes` writes the file."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / _NAME
        self._alive: set[int] = set()
        self._changed = asyncio.Event()

    def add(self, pid: int) -> None:
        """Add a running program."""
        self._alive.add(pid)
        self._changed.set()

    def remove(self, pid: int) -> None:
        """Remove a program that has ended."""
        self._alive.discard(pid)
        self._changed.set()

    def pids(self) -> tuple[int, ...]:
        """Return the ids of the running programs."""
        return tuple(self._alive)

    async def save_changes(self) -> None:
        """Write the file whenever the running programs change, until cancelled."""
        while True:
            await self._changed.wait()
            self._changed.clear()
            try:
                await asyncio.to_thread(self._write, sorted(self._alive))
            except OSError as error:
                log.warning("%s cannot be written: %s", self._path, error)

    async def kill_orphans(self) -> None:
        """End programs that a crashed worker left behind, and delete their temporary files."""
        left = await asyncio.to_thread(read_json, self._path, list[tuple[int, float]], warns=True)
        for pid in await process.kill_orphans(left or []):
            log.info("ended process %d, which a previous run of this node had started", pid)
        await asyncio.to_thread(delete_abandoned)
        with suppress(OSError):
            await asyncio.to_thread(self._path.unlink, missing_ok=True)

    def _write(self, alive: list[int]) -> None:
        identities = [identity for pid in alive if (identity := process.process_identity(pid))]
        write_atomically(self._path, msgspec.json.encode(identities), private=True)
