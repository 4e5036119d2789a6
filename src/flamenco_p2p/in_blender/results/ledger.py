"""Remember the contents that the farm has made, for files that have lost their mark."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final, Protocol

from .file_operations import PIECE_BYTES

MARKS: Final = ".flamenco-p2p"
"""The farm's own folder at the top of a shared folder."""

_DIGITS: Final = 32  # of a digest; more would only take room


class Ledger(Protocol):
    """A set of SHA-256 digests. A lost entry only makes a file count as a person's."""

    def has_made(self, digest: str) -> bool: ...

    def add_made(self, digest: str) -> None: ...


class SharedLedger:
    """The ledger of a shared folder, which all machines read and write.

    Each file has the digests with one beginning, so a search reads little. Machines append without
    a lock, and a network drive may lose one of two simultaneous lines.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def has_made(self, digest: str) -> bool:
        try:
            return digest[:_DIGITS].encode() in self._file_for(digest).read_bytes()
        except OSError:
            return False

    def add_made(self, digest: str) -> None:
        with suppress(OSError):  # the folder may be another user's
            try:
                self._append(digest)
            except FileNotFoundError:
                self._folder.mkdir(exist_ok=True)
                self._append(digest)

    def _append(self, digest: str) -> None:
        with self._file_for(digest).open("ab") as file:
            file.write(f"{digest[:_DIGITS]}\n".encode())

    def _file_for(self, digest: str) -> Path:
        return self._folder / digest[:2]


def ledger_of(folder: str | Path) -> SharedLedger | None:
    """Return the ledger of the shared folder that contains a folder, if there is one."""
    start = Path(os.path.abspath(folder))
    for top in (start, *start.parents):
        if os.path.isdir(top / MARKS):
            return SharedLedger(top / MARKS / "results")
    return None


def digest_of(path: str | Path, on_progress: Callable[[], None] = lambda: None) -> str:
    """Return the digest of a file. Raises `OSError`."""
    digest = hashlib.sha256()
    with open(path, "rb", buffering=0) as file:
        while piece := file.read(PIECE_BYTES):
            digest.update(piece)
            on_progress()
    return digest.hexdigest()
