"""The notice that a damaged disk has destroyed data of the farm.

The notice is a text file beside the databases. It stays until a person deletes it, the damaged
files are deleted, or another machine has given this one the farm's data.
"""

from __future__ import annotations

import asyncio
import logging
from pathlib import Path
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.disk import write_atomically
from flamenco_p2p.store.quarantine import DAYS_KEPT, QUARANTINE_FOLDER

log = logging.getLogger(__name__)

NOTICE_FILE: Final = "data-was-lost.txt"
POLL_S = 2.0


def write_data_loss_notice(folder: Path, newest_ms: int) -> None:
    """Write the notice that both databases in a folder were lost.

    `newest_ms`: time of the newest change that could be read; 0: none could.
    """
    if newest_ms:
        details = (
            "This machine has restored the farm from what was still readable, as it was on "
            f"{_local_time(newest_ms)}. Later changes are lost: check the jobs, and submit missing "
            "ones again."
        )
    else:
        details = (
            "Nothing was readable any more: the farm's jobs, workers and settings are gone on this "
            "machine. If another machine has this farm, turn it on, and they come back from there. "
            "Otherwise submit the jobs again."
        )
    text = (
        f"On {_local_time(clock.now_ms())} both databases of the farm in “{folder}” were damaged "
        f"or missing. {details} Delivered frames are still in their output folders. Damaged files "
        f"are kept for {DAYS_KEPT} days in “{folder / QUARANTINE_FOLDER}”. To hide this message, "
        f"delete “{folder / NOTICE_FILE}”."
    )
    log.critical("%s", text)
    write_atomically(folder / NOTICE_FILE, text.encode())


class DataLossNotice:
    """The notice in a folder. `problem`: its text; empty if there is none."""

    def __init__(self, folder: Path) -> None:
        self._notice = folder / NOTICE_FILE
        self._is_resolved = False
        self.problem = ""

    def load(self) -> None:
        """Read the notice; delete it once it is resolved or the damaged files are gone. Blocks."""
        try:
            age_s = clock.now_ms() / 1000 - self._notice.stat().st_mtime
            if self._is_resolved or age_s > DAYS_KEPT * 86_400:
                self._notice.unlink()
            self.problem = self._notice.read_text("utf-8", "replace").strip()
        except OSError:
            self.problem = ""

    async def run(self) -> None:
        """Notice when somebody deletes the file."""
        while self.problem:
            await asyncio.sleep(POLL_S)
            await asyncio.to_thread(self.load)

    def resolve(self) -> None:
        """Delete the notice soon, because another machine gives this one the farm's data."""
        self._is_resolved = True


def _local_time(milliseconds: int) -> str:
    return f"{clock.utc_datetime(milliseconds).astimezone():%Y-%m-%d at %H:%M}"
