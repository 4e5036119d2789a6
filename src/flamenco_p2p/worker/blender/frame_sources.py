"""Collect what an open Blender says that its frames are made from: keys, passes and files."""

from contextlib import suppress

import msgspec
from msgspec import structs

from flamenco_p2p.common.protocol import lines
from flamenco_p2p.common.protocol.raw_passes import PassFacts
from flamenco_p2p.farm.completion import OpenedFile, RecordedKey
from flamenco_p2p.farm.raw_passes import PassReport
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE


class FrameSources:
    """Reads from Blender's output for one request what the frames are made from.

    That is their keys (digests of all that makes a picture), raw passes, and the opened files.

    `identity` is the `file_identity` that the .blend had before the request.
    """

    def __init__(self, identity: tuple[int, ...] = ()) -> None:
        self.is_making_keys = False
        self._identity = identity
        self._keys: list[RecordedKey] = []
        self._passes: list[PassFacts] = []
        self._opened: list[OpenedFile] = []

    def add(self, line: str) -> bool:
        """Parse a line of Blender's output; return whether it was consumed and needs no logging."""
        if line.endswith(marks := (lines.KEYS_BEGIN, lines.KEYS_END)):
            self.is_making_keys = line.endswith(lines.KEYS_BEGIN)
            return line in marks  # Other text may precede the marker, and must then be logged.
        with suppress(msgspec.DecodeError):  # A script of the file may print anything.
            if line.startswith(lines.FRAME_KEY):
                key = line.removeprefix(lines.FRAME_KEY)
                self._keys.append(msgspec.json.decode(key, type=RecordedKey))
                return True
            if line.startswith(lines.RAW_PASSES):
                facts = line.removeprefix(lines.RAW_PASSES)
                self._passes.append(msgspec.json.decode(facts, type=PassFacts))
                return True
            if line.startswith(lines.OPENED_FILES):
                files = line.removeprefix(lines.OPENED_FILES)
                self._opened = msgspec.json.decode(files, type=list[OpenedFile])
                return True
        return False

    def take_keys(self) -> list[RecordedKey]:
        """Return the frame keys printed since the last call, as many as fit into a report."""
        keys, self._keys = self._keys, []
        return keys[:MAX_AT_ONCE]

    def take_raw_passes(self) -> PassReport:
        """Return the raw passes since the last call, as far as they fit into a report."""
        passes, self._passes = self._passes[:MAX_AT_ONCE], []
        return PassReport(
            names=tuple((one["frame"], one["name"]) for one in passes),
            finished_again=sum(one["is_finished_again"] for one in passes),
        )

    def opened(self) -> list[OpenedFile]:
        """Return the opened .blend and its libraries; [] if they are unknown, or too many."""
        if not (self._identity and 0 < len(self._opened) <= MAX_AT_ONCE):
            return []
        blend, *libraries = self._opened
        _, size, mtime_ns = self._identity
        if (blend.size, blend.mtime_ms) != (size, mtime_ns // 10**6):
            # The .blend was saved while Blender started, so Blender may have read either version.
            blend = structs.replace(blend, size=0, mtime_ms=0)
        return [blend, *libraries]
