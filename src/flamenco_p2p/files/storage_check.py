"""Check whether a folder can be the farm's shared storage.

The check writes a test file and deletes it. There is one check at a time for each folder, as a disk
that hangs blocks its thread.
"""

from __future__ import annotations

import asyncio
import tempfile
from pathlib import Path
from typing import Final

from flamenco_p2p.disk import real_path
from flamenco_p2p.system_errors import file_error_text

PROGRAM_FOLDER: Final = Path(__file__).parents[1]
_PROBE: Final = "Ελπίδα → 希望\n".encode()
DISK_S: Final = 10.0
NO_ANSWER: Final = "The disk does not answer. Check the network and the file server."


class StorageChecks:
    """The running checks, by folder. Callers that ask for the same folder share one check."""

    def __init__(self) -> None:
        self._under_way: dict[str, asyncio.Future[str]] = {}

    async def why_unusable(self, path: str) -> str:
        """Return why jobs cannot be stored in a folder, as a sentence; "" if they can."""
        if (check := self._under_way.get(path)) is None:
            check = asyncio.get_running_loop().run_in_executor(None, why_unusable, path)
            self._under_way[path] = check
            check.add_done_callback(lambda _: self._under_way.pop(path))
        try:
            async with asyncio.timeout(DISK_S):
                return await asyncio.shield(check)
        except TimeoutError:
            return NO_ANSWER


def why_unusable(path: str) -> str:
    """Return why jobs cannot be stored in a folder, as a sentence; "" if they can. Blocks."""
    folder = Path(path)
    try:
        if not folder.exists():
            return "The folder does not exist."
        if not folder.is_dir():
            return "This is not a folder."
        if real_path(folder).is_relative_to(PROGRAM_FOLDER):
            return "The program itself is in this folder. Choose another one."
    except (OSError, ValueError) as error:
        return f"The folder cannot be opened: {file_error_text(error)}."
    try:
        with tempfile.NamedTemporaryFile(
            dir=folder, prefix="flamenco-writability-test-", suffix=".txt"
        ) as probe:
            probe.write(_PROBE)
            probe.flush()
    except OSError as error:
        return f"Files cannot be written there: {file_error_text(error)}."
    return ""
