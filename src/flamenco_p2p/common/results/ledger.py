"""Remember what the farm has made: contents, for files that have lost their mark, and places."""

from __future__ import annotations

import hashlib
import json
import os
import unicodedata
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple, Protocol

from .file_operations import PIECE_BYTES
from .places import Place, read_place, write_place

MARKS: Final = ".flamenco-p2p"
"""The farm's own folder at the top of a shared folder."""

_DIGITS: Final = 32  # of a digest; more would only take room
_FILES_PER_FOLDER: Final = 64  # for its places, so that two machines rarely append to one at once


class Ledger(Protocol):
    """A set of SHA-256 digests, and a record for each place of a picture.

    A lost digest only makes a file count as a person's. Without its record, a retouch is set aside.
    """

    def has_made(self, digest: str) -> bool: ...

    def add_made(self, digest: str) -> None: ...

    def places(self, folder: Path, names: Collection[str]) -> dict[str, Place]:
        """Return the records that exist for these names in a folder."""

    def set_place(self, path: Path, place: Place) -> None: ...


class VideoFrames(NamedTuple):
    """The states of a video and of its frames, which are named by their paths from its folder."""

    video: str
    frames: Mapping[str, str]


class SharedLedger:
    """The ledger of a shared folder, which all machines read and write. `top`: that folder.

    Each file has the entries with one beginning, so a search reads little. Machines append without
    a lock, and a network drive may lose one of two simultaneous lines.
    """

    def __init__(self, top: Path) -> None:
        self._top = top

    def has_made(self, digest: str) -> bool:
        return digest[:_DIGITS].encode() in _read(self._top / MARKS / "results" / digest[:2])

    def add_made(self, digest: str) -> None:
        _append(self._top / MARKS / "results" / digest[:2], digest[:_DIGITS])

    def places(self, folder: Path, names: Collection[str]) -> dict[str, Place]:
        keys, records = {_key(name): name for name in names}, self._records_of(folder)
        texts: dict[str, str] = {}
        for file in {_file_of_places(key) for key in keys}:
            lines = _read(records / file).decode(errors="replace").splitlines()
            texts.update(line.partition(" ")[::2] for line in lines)  # the last line counts
        return {name: read_place(texts[key]) for key, name in keys.items() if key in texts}

    def set_place(self, path: Path, place: Place) -> None:
        key = _key(path.name)
        _append(self._records_of(path.parent) / _file_of_places(key), f"{key} {write_place(place)}")

    def video_frames(self, video: Path) -> VideoFrames | None:
        """Return what the last video with this path was made from, if that is recorded."""
        try:
            state, frames = json.loads(_read(self._records_of(video.parent) / _key(video.name)))
            return VideoFrames(state, dict(frames))
        except (ValueError, TypeError):
            return None

    def set_video_frames(self, video: Path, frames: VideoFrames) -> None:
        records = self._records_of(video.parent)
        with suppress(OSError):  # the folder may be another user's
            records.mkdir(parents=True, exist_ok=True)
            (records / _key(video.name)).write_text(json.dumps(frames), encoding="ascii")

    def _records_of(self, folder: Path) -> Path:
        below = Path(os.path.relpath(folder, self._top)).as_posix()
        return self._top / MARKS / "places" / _key(below)


def _key(name: str) -> str:
    """Machines may spell one name in different cases and forms of Unicode."""
    text = unicodedata.normalize("NFC", name).casefold()
    return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()[:16]


def _file_of_places(key: str) -> str:
    return f"{int(key, 16) % _FILES_PER_FOLDER:02}"


def _read(file: Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError:
        return b""


def _append(file: Path, line: str) -> None:
    def append() -> None:
        with file.open("ab") as opened:
            opened.write(f"{line}\n".encode())

    with suppress(OSError):  # the folder may be another user's
        try:
            append()
        except FileNotFoundError:
            file.parent.mkdir(parents=True, exist_ok=True)
            append()


def ledger_of(folder: str | Path) -> SharedLedger | None:
    """Return the ledger of the shared folder that contains a folder, if there is one."""
    start = Path(os.path.abspath(folder))
    for top in (start, *start.parents):
        if os.path.isdir(top / MARKS):
            return SharedLedger(top)
    return None


def digest_of(path: str | Path, on_progress: Callable[[], None] = lambda: None) -> str:
    """Return the digest of a file. Raises `OSError`."""
    digest = hashlib.sha256()
    with open(path, "rb", buffering=0) as file:
        while piece := file.read(PIECE_BYTES):
            digest.update(piece)
            on_progress()
    return digest.hexdigest()
