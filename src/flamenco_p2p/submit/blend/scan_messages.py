"""Messages between a node and the child process that scans a .blend.

One JSON object per line. Paths are bytes, as the system has them. Files and places come one by one;
the rest of the `ScanResult` is the last message.
"""

from __future__ import annotations

import os
from pathlib import Path

from msgspec import Struct, field

from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.rules.files.awaited_results import AwaitedFiles, AwaitedJob
from flamenco_p2p.wire.submissions import Problem

ANY_JOB = "*"


class ScanRequest(Struct, frozen=True, kw_only=True):
    """Find the files that a .blend needs. `more`: paths in the job's settings, if they exist.

    `shared`: the folders that all machines see, as far as known; None: the files are copied to the
    machines. `scene`: the one to render; "": the one with which the file opens; None: none.
    `whole_folders`: those to copy with everything in them. `awaited`: jobs whose results it may
    read. `overridden`: absolute paths in overrides, each with whether it surely is one.
    """

    blendfile: bytes
    more: tuple[bytes, ...] = ()
    shared: tuple[bytes, ...] | None = None
    scene: str | None = ""
    whole_folders: tuple[bytes, ...] = ()
    awaited: tuple[AwaitedJob, ...] = ()
    overridden: tuple[tuple[bytes, bool], ...] = ()


class ByteEdit(Struct, frozen=True, array_like=True, gc=False):
    """Replace `size` bytes of the unpacked file, from `start` on, by `text`."""

    start: int
    size: int
    text: bytes


class NeededFile(Struct, frozen=True, kw_only=True, tag="file", gc=False, omit_defaults=True):
    """A file, its path in the checkout, and values that change when the file changes.

    `edits`: changes for its copy, so that it finds the other files.
    """

    path: bytes
    place: str
    size: int
    mtime_ns: int
    inode: int
    edits: tuple[ByteEdit, ...] = ()

    @classmethod
    def of(cls, path: Path | str, place: str, status: os.stat_result | None = None) -> NeededFile:
        """Return a file as it is now, or was with this `status`. Raises `OSError`. Blocks."""
        status = status or Path(path).stat()
        return cls(
            path=os.fsencode(path), place=place, size=status.st_size, mtime_ns=status.st_mtime_ns,
            inode=status.st_ino,
        )  # fmt: skip


class CheckoutPlace(Struct, frozen=True, kw_only=True, tag="named"):
    """The checkout path of the .blend, or of one of the paths in `more`."""

    path: bytes
    place: str


class ScanResult(Struct, tag="done"):
    """What a job needs. `places`: the checkout paths of the .blend and of the extra paths.

    `device`: the devices that the scene needs to be rendered as it is set up. `scene`: its name, if
    one scene was scanned. `awaited`: the results of other jobs that it reads.
    """

    files: list[NeededFile] = field(default_factory=list)
    places: dict[str, str] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)
    device: DeviceNeed = NO_DEVICE_NEED
    scene: str = ""
    awaited: tuple[AwaitedFiles, ...] = ()
    other_frames: frozenset[str] = frozenset()  # see `AwaitedPaths`

    @property
    def size_bytes(self) -> int:
        return sum(file.size for file in self.files)

    @property
    def blocking_problems(self) -> tuple[Problem, ...]:
        """The problems that need the artist's consent."""
        return tuple(problem for problem in self.problems if problem.blocks)


class UnreadableBlend(Struct, frozen=True, kw_only=True, tag="no blend"):
    """The .blend cannot be read. `why`: the end of a sentence."""

    why: str


ScanMessage = NeededFile | CheckoutPlace | ScanResult | UnreadableBlend
