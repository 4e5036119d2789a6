"""Messages between a node and the child process that scans a .blend.

Each message is a line of JSON. Paths are bytes, as the system has them. Files and places come one
by one, and the rest of the `ScanResult` is the last message.
"""

import os
from pathlib import Path
from typing import Literal

from msgspec import Struct, field

from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.rules.files.awaited_results import AwaitedFiles, AwaitedJob
from flamenco_p2p.wire.submissions import Problem

ANY_JOB = "*"


class ScanRequest(Struct, frozen=True, kw_only=True):
    blendfile: bytes
    more: tuple[bytes, ...] = ()  # These paths from the job's settings are added if they exist.
    # These are the known shared folders. None means that the job's files are copied instead.
    shared: tuple[bytes, ...] | None = None
    scene: str | None = ""  # "" selects the active scene, and None means that nothing is rendered.
    whole_folders: tuple[bytes, ...] = ()  # These folders are copied with everything in them.
    awaited: tuple[AwaitedJob, ...] = ()  # The scene may read the results of these jobs.
    # Overrides name these absolute paths. The flag is false if the text may be no path at all.
    overridden: tuple[tuple[bytes, bool], ...] = ()
    shown: tuple[str, ...] = ()  # Overrides bring the data-blocks of these names into the picture.
    texture_cache: str = ""  # See `BlenderProfile`.


class ByteEdit(Struct, frozen=True, array_like=True, gc=False):
    """Replace `size` bytes of the unpacked file, from `start` on, by `text`."""

    start: int
    size: int
    text: bytes


class NeededFile(Struct, frozen=True, kw_only=True, tag="file", gc=False, omit_defaults=True):
    """A file that a job needs, with its path in the checkout and the values that show a change."""

    path: bytes
    place: str
    size: int
    mtime_ns: int
    inode: int
    changed_ms: int = 0  # This is `st_ctime`, which reveals changes that preserve `mtime_ns`.
    edits: tuple[ByteEdit, ...] = ()  # These edits rewrite the paths within the file's copy.

    @classmethod
    def of(cls, path: Path | str, place: str, status: os.stat_result | None = None) -> NeededFile:
        """Describe a file from `status`, or as it is now. Raises `OSError`. Blocks."""
        status = status or Path(path).stat()
        return cls(
            path=os.fsencode(path), place=place, size=status.st_size, mtime_ns=status.st_mtime_ns,
            inode=status.st_ino, changed_ms=status.st_ctime_ns // 10**6,
        )  # fmt: skip


class CheckoutPlace(Struct, frozen=True, kw_only=True, tag="named"):
    """Gives the path in the checkout for the .blend, or for a path in a setting or an override."""

    path: bytes
    place: str


class Search(Struct, frozen=True, array_like=True, gc=False):
    """A place where the scan has looked, so that a new file there would change the job.

    For the kind "file", `pattern` is the name of a missing file. For "names", it is a regular
    expression for entries of the folder, and a matching subfolder counts with all its files. For
    "below", it is a regular expression for paths below the folder; empty, it matches all.
    """

    kind: Literal["file", "names", "below"]
    folder: bytes
    pattern: bytes

    @classmethod
    def of(cls, kind: Literal["file", "names", "below"], folder: str, pattern: str = "") -> Search:
        return cls(kind, os.fsencode(folder), os.fsencode(pattern))


class Picture(Struct, frozen=True):
    """The size and pixel format that all frames of a sequence must share.

    `pixels` has Blender's codes for the channels and for the colour depth.
    """

    size: str
    pixels: tuple[int, int]


class ScanResult(Struct, tag="done"):
    files: list[NeededFile] = field(default_factory=list)
    # This maps the local paths of the .blend, settings and overrides to paths in the checkout.
    places: dict[str, str] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)
    device: DeviceNeed = NO_DEVICE_NEED  # A machine needs this to render the scene as it is set up.
    scene: str = ""  # This is the scene's name, or "" unless exactly one scene was scanned.
    awaited: tuple[AwaitedFiles, ...] = ()  # The scene reads these results of other jobs.
    # A frame may read several frames' results from the jobs with these ids, and not only the result
    # with its own frame number.
    other_frames: frozenset[str] = frozenset()
    libraries: tuple[str, ...] = ()  # The .blend links these files, directly or indirectly.
    searches: frozenset[Search] = frozenset()
    saves_passes: bool = False  # The scene has File Output nodes.
    builds_paths: bool = False  # Scripts or nodes may look for files that the scan has not found.
    picture: Picture | None = None  # None means that the scene is linked, or is not rendered.
    sounds: tuple[bytes, ...] = ()  # Only sounds use these files, which may be missing.
    chosen_cache: bytes = b""  # Cycles takes cached textures from this folder, not the usual one.

    @property
    def size_bytes(self) -> int:
        return sum(file.size for file in self.files)

    @property
    def blocking_problems(self) -> tuple[Problem, ...]:
        """The problems that need the artist's consent."""
        return tuple(problem for problem in self.problems if problem.blocks)


class UnreadableBlend(Struct, frozen=True, kw_only=True, tag="no blend"):
    why: str  # This completes the sentence "The file cannot be submitted: ...".


class Reaching(Struct, frozen=True, tag="reaching"):
    """Announces the next folder that the scan reads, to tell which drive hangs if it stalls."""

    folder: bytes


ScanMessage = Reaching | NeededFile | CheckoutPlace | ScanResult | UnreadableBlend
