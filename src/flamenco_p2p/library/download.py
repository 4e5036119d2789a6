"""Downloads results into a person's folder. The next one arrives while the last one is saved.

A call to the folder needs a thread of its own (`system/drives`), which costs more than a small
frame does. So a result takes only one call, and a further one for each large piece.
"""

import asyncio
import math
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple

from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.output_folder import (
    DeliveredFile,
    DeliveryRecords,
    deliver_file,
    find_delivered,
    find_equal_picture,
    flush_folders,
)
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import PIECE_BYTES, delete_file, unused_path
from flamenco_p2p.wire.files.transferred_files import MadeFile

_MOST_TRIES: Final = 2  # for files of the same machines that are off: each try takes seconds


class FetchCount(NamedTuple):
    files: int = 0  # results in the folder
    new: int = 0  # those of them that were downloaded now


class _Part:
    """A result on its way. Its hidden file is made by the first `write`. The methods block."""

    def __init__(self, folder: Path) -> None:
        self.path, self.unwritten = unused_path(folder, ".flamenco-p2p-"), bytearray()
        self._file: BinaryIO | None = None

    def write(self) -> None:
        if self._file is None:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            self._file = self.path.open("xb")
        self._file.write(self.unwritten)
        self.unwritten.clear()

    def close(self) -> None:
        if self._file is not None:
            self._file.close()

    def delete(self) -> None:
        if self._file is not None:
            with suppress(OSError):  # as on a full disk
                self._file.close()
            delete_file(self.path)
            self._file = None


@dataclass(eq=False)
class Download:
    """One download. `on_progress` gets the results in their order."""

    farm: FarmClient
    folder: Path
    records: DeliveryRecords
    on_progress: Callable[[FetchCount, Path], None]
    say: Callable[[str], None]

    def __post_init__(self) -> None:
        self._count = FetchCount()
        self._parts: set[_Part] = set()
        self._saved: list[DeliveredFile] = []
        self._failed_tries = Counter[frozenset[str]]()  # by who has the files
        self._first_failure: FarmSaid | None = None

    async def run(self, outputs: Sequence[MadeFile]) -> FetchCount:
        """Download the results that the folder lacks. Raises `FarmError` and `OSError`."""
        found = await drives.run(self.folder, list, map(self._find, outputs))
        missing = [one for one, path in zip(outputs, found, strict=True) if path is None]
        received = asyncio.Queue[_Part | None](1)
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._receive_all(missing, received))
                for output, path in zip(outputs, found, strict=True):
                    if path:
                        self._note(path, is_new=False)
                    elif part := await received.get():
                        await self._save(output, part)
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None
        finally:
            for part in self._parts:
                await drives.run(self.folder, part.delete)
        await drives.run(self.folder, flush_folders, self.folder, self._saved)
        if self._first_failure:
            raise _incomplete(self._count.files, len(outputs), self._first_failure)
        return self._count

    def _find(self, output: MadeFile) -> Path | None:
        return find_delivered(self.folder, output.path, Blob(output.sha, output.size), os_name())

    async def _receive_all(
        self, outputs: Sequence[MadeFile], received: asyncio.Queue[_Part | None]
    ) -> None:
        for output in outputs:
            await received.put(await self._receive(output))

    async def _receive(self, output: MadeFile) -> _Part | None:
        """Download a result; None if its machines cannot be reached."""
        if self._failed_tries[holders := frozenset(output.holders)] >= _MOST_TRIES:
            return None
        self._parts.add(part := _Part(self.folder))
        try:
            async for piece in self.farm.download(output.url):
                part.unwritten += piece
                if len(part.unwritten) >= PIECE_BYTES:
                    await drives.run(self.folder, part.write)
        except FarmSaid as error:
            if error.answered != HTTPStatus.SERVICE_UNAVAILABLE:
                raise
            self._failed_tries[holders] += 1
            self._first_failure = self._first_failure or error
            return None
        return part

    async def _save(self, output: MadeFile, part: _Part) -> None:
        # Closing a large file on a share may take any time.
        saved = await drives.run(self.folder, self._put_in_place, output, part, step_s=math.inf)
        self._parts.remove(part)
        if isinstance(saved, Path):
            self._note(saved, is_new=False)
            return
        if saved.is_renamed:
            name = saved.path.name
            self.say(f"Another file “{output.path}” exists, so the result is saved as {name}")
        self._saved.append(saved)
        self._note(saved.path, is_new=True)

    def _put_in_place(self, output: MadeFile, part: _Part) -> DeliveredFile | Path:
        """Deliver a result, or return the file that has its picture already. Blocks.

        That file stays, as it may have metadata that somebody has added.
        """
        part.write()
        part.close()  # Windows does not open a file twice
        folder, source, blob = self.folder, str(part.path), Blob(output.sha, output.size)
        same = find_equal_picture(folder, output.path, source, os_name())
        saved = same or deliver_file(folder, output.path, blob, source, self.records, os_name())
        part.delete()
        return saved

    def _note(self, path: Path, *, is_new: bool) -> None:
        self._count = FetchCount(self._count.files + 1, self._count.new + is_new)
        self.on_progress(self._count, path)


def _incomplete(fetched: int, total: int, first: FarmSaid) -> FarmSaid:
    text = f"Fetched {fetched:,} of {count_noun(total, 'file')}."
    if total - fetched > 1:
        text += f" {total - fetched:,} are missing, for example:"
    return FarmSaid(first.answered, f"{text} {first.message}")
