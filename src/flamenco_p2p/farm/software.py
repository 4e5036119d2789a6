"""Records of the programs that machines copy from each other: Blender, FFmpeg and this one."""

import posixpath
from collections.abc import Awaitable, Callable
from enum import StrEnum
from typing import Annotated, Final, Literal

import msgspec
from msgspec import Meta, Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.files import Blob, parse_blob

Number = Annotated[int, Meta(ge=0)]
Digest = Annotated[str, Meta(pattern=r"^[0-9a-f]{16}\Z")]
VersionText = Annotated[str, Meta(pattern=r"^[0-9][0-9A-Za-z.+]{0,40}\Z")]

UpdateState = Literal["current", "outdated", "waiting", "updating", "failed", "by-hand", "off"]

MAX_LISTING_BYTES: Final = 64 * 1024 * 1024

STOPPED: Final = "stopped"
"""The setting `update_to` after an update that was cancelled or has failed."""

NOEXEC_REMEDY = (
    "Mount that disk with `exec`, or move the data folder to another disk (--data-dir), and "
    "restart the node; or install Blender on that machine."
)


class PortableProgram(Struct, frozen=True, kw_only=True):
    """A Blender or FFmpeg that runs from any folder, on machines with the same `system`.

    `id`: from the content of its executable. `start`: the executable's path in the folder.
    `origin`: its path on the machine where a person has put it.
    """

    id: Digest
    kind: Literal["blender", "ffmpeg"]
    version: tuple[Number, ...] = ()
    system: str
    start: str
    origin: str
    missing_features: tuple[str, ...] = ()

    @property
    def title(self) -> str:
        """Its name for people, such as “Blender 4.5.1”."""
        name = "Blender" if self.kind == "blender" else "FFmpeg"
        return f"{name} {'.'.join(map(str, self.version))}".strip()


class MorePrograms(Struct, frozen=True, kw_only=True):
    """Programs that no search finds."""

    own_blenders: tuple[str, ...] = ()
    copied_blenders: dict[str, str] = {}  # with the path of each on its first machine
    copied_ffmpegs: tuple[str, ...] = ()
    awaits_blender: bool = False  # the Blender that all jobs name is still being copied
    has_fetched: bool = False  # the embedded Blender has arrived since the node's start
    excuse: Callable[[str], Awaitable[str]] | None = None  # see `Copies.excuse`


NO_MORE_PROGRAMS: Final = MorePrograms()


class Build(Struct, frozen=True, kw_only=True):
    """A version of this program. `id`: from the content of its files.

    `committed_s`: the time of its commit, which orders builds with the same number; 0: unknown.
    """

    id: Digest
    version: VersionText
    committed_s: Number = 0


class UpdateStep(StrEnum):
    """What a machine does for an update."""

    NONE = ""
    COPYING = "copying"
    FINISHING = "finishing"  # its running task
    STARTING = "starting"
    CANARY = "on-trial"


class UpdateFailure(Struct, frozen=True, kw_only=True):
    """Why a machine has not got a build. `went_back`: it had started that build.

    `attempt`: of the `UpdateOrder`.
    """

    build: str
    attempt: int
    why: str
    went_back: bool = False


class UpdateOrder(Struct, frozen=True, kw_only=True):
    """Tells a machine to copy a build from the node `source`, and to try it for `trial_s`.

    `attempt`: differs each time that a person asks for an update. Each machine first gets the
    order with `only_copy`, and without it when its turn to switch has come.
    """

    build: Build
    source: str
    attempt: Number
    trial_s: Annotated[float, Meta(ge=0)]
    only_copy: bool = False


class MachineSoftware(Struct, frozen=True, kw_only=True):
    """The programs of a machine.

    `build`: null if its files were replaced while it runs. `is_manager`: of the machines that have
    its version. `by_hand`: how to update it, if the farm leaves it alone. `copied_build`: the id of
    the build that it has copied and checked, and can switch to. `copies`: the programs that it has
    from other machines. `notes`: what it copies now, and what it could not copy.
    `blender_offer`: name and size of the Blender that the machine lacks, and could fetch.
    `why_no_worker`: why its node runs without a worker. `why_no_tasks`: why that worker does not
    take all kinds of tasks. `former_version`: the one before the farm's last update, if the machine
    still has it; it `can_go_back` while it has data that the former version can read.
    """

    node: str
    name: str
    version: str
    build: Build | None = None
    is_manager: bool = False
    by_hand: str = ""
    step: UpdateStep = UpdateStep.NONE
    copied_build: str = ""
    failure: UpdateFailure | None = None
    copies: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    blender_offer: str = ""
    why_no_worker: str = ""
    why_no_tasks: str = ""
    former_version: str = ""
    can_go_back: bool = False
    is_going_back: bool = False


class MachineUpdate(Struct, frozen=True, kw_only=True):
    """A machine's part in an update; `text` says it in words.

    `copies`, `notes` and `blender_offer`: as in `MachineSoftware`.
    """

    node: str
    name: str
    version: str
    state: UpdateState
    text: str
    copies: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    blender_offer: str = ""


class FarmUpdate(Struct, frozen=True, kw_only=True):
    """The versions of all machines, and the update that runs or is possible.

    `version`: the one to which machines are updated, or would be. `offer`: the words of the button
    that starts the update; "" if no machine needs it, or it `is_running`. `former_version`: to
    which undoing the last update leads; "" if there was none. `why_no_undo`: "" if it is possible.
    """

    headline: str
    version: str
    offer: str = ""
    is_running: bool = False
    machines: tuple[MachineUpdate, ...] = ()
    former_version: str = ""
    why_no_undo: str = ""


class UpdateRequest(Struct, frozen=True, kw_only=True):
    """`source`: the name or id of the machine whose version all get; "": the newest version."""

    source: str = ""


class ListedFile(Struct, frozen=True, array_like=True):
    path: str  # in the folder, with slashes
    blob: Blob
    is_executable: bool = False


class FolderListing(Struct, frozen=True):
    files: list[ListedFile]
    links: dict[str, str] = {}  # the relative target of each symbolic link
    folders: list[str] = []  # only empty ones


class Storing(Struct, frozen=True):
    """The blob that lists a program's files, or the `problem`. Neither: ask again."""

    sha: str = ""
    size: int = 0
    problem: str = ""


class PortablePrograms(Struct, frozen=True):
    """The programs that can be copied from a machine."""

    programs: list[PortableProgram]


def encode_listing(listing: FolderListing) -> bytes:
    return msgspec.msgpack.encode(listing)


def decode_listing(content: bytes) -> FolderListing:
    """Return a listing of which nothing lies outside its folder. Raises `Refused`."""
    try:
        listing = msgspec.msgpack.decode(content, type=FolderListing)
    except (msgspec.DecodeError, UnicodeError) as error:
        raise Refused(f"The list of its files is damaged: {error}.") from None
    for path in (*(one.path for one in listing.files), *listing.links, *listing.folders):
        if not is_inside(path) or _passes_link(path, listing):
            raise Refused(f"The list of its files has a path outside its folder: {path[:80]}")
    for path, target in listing.links.items():
        if not _leads_inside(path, target):
            raise Refused(f"The list of its files has a link out of its folder: {path[:80]}")
    if any(parse_blob(*one.blob) != one.blob for one in listing.files):
        raise Refused("The list of its files has an invalid digest.")
    return listing


def is_inside(path: str) -> bool:
    """Return whether a relative path stays in its folder on every system."""
    names = path.split("/")
    return not any(name in ("", ".", "..") or set(name) & set("\\:\0") for name in names)


def _passes_link(path: str, listing: FolderListing) -> bool:
    while path := posixpath.dirname(path):
        if path in listing.links:
            return True
    return False


def _leads_inside(path: str, target: str) -> bool:
    """Only leading steps may go up: after a link, ".." could lead anywhere."""
    is_plain = posixpath.normpath(target) == target
    return is_plain and is_inside(posixpath.normpath(posixpath.join(path, "..", target)))
