"""Find the Blenders and the FFmpeg of this machine, and choose the right Blender for a job."""

import asyncio
import hashlib
import importlib.util
import os
import platform
import re
import shutil
import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Literal, get_args

from msgspec import Struct, field, structs

from flamenco_p2p.common.machine.blender_variables import remembered_blenders
from flamenco_p2p.common.machine.node_search import user_folder
from flamenco_p2p.data_folder import cache_folder
from flamenco_p2p.distribution import blender_wheel
from flamenco_p2p.distribution.blender_wheel import PinnedBlender
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed, RenderDevices
from flamenco_p2p.farm.software import NO_MORE_PROGRAMS, MorePrograms
from flamenco_p2p.in_blender import loader
from flamenco_p2p.rules.errors import error_line
from flamenco_p2p.system.disk import real_path
from flamenco_p2p.system.process_activity import idle_timeout
from flamenco_p2p.system.tools import runs_on
from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender.drawing import FIRST_WITH_VULKAN, DrawingSetup
from flamenco_p2p.worker.ffmpeg_arguments import H264

# The kinds are listed in the order of preference.
BlenderKind = Literal["configured", "installed", "copied", "embedded"]
FfmpegKind = Literal["installed", "copied", "embedded"]

EMBEDDED_SCRIPT: Final = loader.FOLDER / "embedded_blender.py"

# A program counts as stuck after this long without using processor or disk. A new program gets more
# time, as it waits while a virus scanner, or macOS itself, checks it.
_NEW_IDLE_LIMIT_S: Final = 120.0
_IDLE_LIMIT_S: Final = _NEW_IDLE_LIMIT_S if sys.platform == "darwin" else 15.0
_ANSWER_LIMIT_S: Final = 300.0  # A first start may load about 800 MB from a slow disk.
_PRINTS_WHEEL: Final = (
    "import importlib.util as u, sys; s = u.find_spec('bpy');"
    "print(s.origin if s else f'{sys.executable} has no package bpy')"
)
_VERSION: Final = re.compile(r"^Blender (\d+)\.(\d+)(?:\.(\d+))?")
_ENCODER: Final = re.compile(r"^ *[VAS][.A-Z]{5} ([^ =]+) ")
_MISSING_LIBRARY: Final = re.compile(r"(\S+): cannot open shared object file")
LIBRARIES_DEBIAN: Final = (
    "libx11-6 libxrender1 libxfixes3 libxi6 libxkbcommon0 libsm6 libice6 libgl1 libegl1"
)
"""Packages that the embedded Blender needs on Debian, Ubuntu and similar systems."""

FETCH_OFFER: Final = (
    "To get one from the Internet, press “Fetch Blender” on the farm's page, or run "
    "`flamenco-p2p fetch-blender`."
)
FETCHES_BLENDER: Final = "This machine has no Blender yet, and fetches one by itself."
NO_FFMPEG: Final = "No FFmpeg was found. To make videos on this machine, install Blender or FFmpeg."
BLENDER_ENCODES_VIDEOS: Final = "No FFmpeg was found, so Blender makes the videos on this machine."

_LIBRARIES_FEDORA: Final = (
    "sudo dnf install -y libX11 libXrender libXfixes libXi libxkbcommon libSM libICE "
    "libglvnd-glx libglvnd-egl"
)

Version = tuple[int, int, int]

MAX_WRAPPER_BYTES: Final = 1_000_000
"""A smaller program is only a launcher (as with snap), or leaves its work to libraries.

Its answers can change while its own file stays the same, so they are not simply cached.
"""

_SYSTEM_PROGRAMS: Final = "/usr/bin"
_SYSTEM_LIBRARIES: Final = "/etc/ld.so.cache"
"""Linux rewrites this file whenever packages add, replace or remove libraries."""

STORE_PROBLEM: Final = (
    "Blender from the Microsoft Store cannot render for the farm, as Windows does not let other "
    "programs start it. Install the same version from blender.org; you can keep both."
)
_STEAM_KEY: Final = r"Software\Valve\Steam"
_STEAM_FOLDERS: Final = (
    "Library/Application Support/Steam",
    ".steam/steam",
    ".local/share/Steam",
    ".var/app/com.valvesoftware.Steam/.local/share/Steam",
    "snap/steam/common/.local/share/Steam",
)
_STEAM_LIBRARY: Final = re.compile(r'"path"\s+"(.+)"')


class DeviceAnswer(Struct, frozen=True):
    """All devices that a Blender has listed. `renderer` names the card that drew a test picture."""

    devices: RenderDevices
    renderer: str = ""


class BlenderProgram(Struct, frozen=True):
    version: Version
    kind: BlenderKind
    argv: tuple[str, ...]
    path: str  # This is only shown to people; `argv` starts the program.
    # The devices that the farm may use; None until `blender/devices` has probed this Blender.
    devices: RenderDevices | None = None
    # None until probed, or if Blender has no choice of back end.
    drawing: DrawingSetup | None = None
    answer: DeviceAnswer | None = None

    @property
    def may_choose_backend(self) -> bool:
        """Whether its command line can choose Vulkan or OpenGL; the embedded Blender's cannot."""
        is_program = self.kind != "embedded" and not runs_on("darwin")
        return is_program and self.version[:2] >= FIRST_WITH_VULKAN

    def lacking_for(self, need: DeviceNeed) -> tuple[str, ...]:
        """Return the features that a job needs and that this Blender is known to lack."""
        return () if self.devices is None else self.devices.lacking_for(need)

    def lacks_card(self, need: DeviceNeed) -> bool:
        """Return whether a job wants a graphics card, and this Blender is known to have none."""
        return need.gpu and self.devices is not None and not self.devices.cards_for(need)


class FfmpegProgram(Struct, frozen=True):
    kind: FfmpegKind
    path: str
    encoders: frozenset[str] = frozenset()  # This is empty if the encoders are unknown.


class BlenderRequirement(Struct, frozen=True):
    version: tuple[int, int] | None  # This is Blender's major and minor version; None if unknown.
    newer_allowed: bool

    def is_met_by(self, version: Version) -> bool:
        series = self.version or version[:2]
        return version[:2] == series or (self.newer_allowed and version[:2] > series)


class NoBlender(Struct, frozen=True):
    reason: str  # These sentences say why no Blender of this machine is suitable.


class Programs(Struct, frozen=True):
    """The Blenders and FFmpegs of this machine, and what has gone wrong with them so far.

    `missing` has sentences about programs that cannot be used. The fields from `unsuitable` on
    remember failures, so that later tasks avoid them. All copies of the record share these fields.
    """

    blenders: tuple[BlenderProgram, ...] = ()
    ffmpeg: FfmpegProgram | None = None
    """The preferred FFmpeg; if possible, one that has H.264, which all players support."""
    other_ffmpeg: FfmpegProgram | None = None
    missing: tuple[str, ...] = ()
    libraries_missing: bool = False
    """Whether only system libraries are missing for the embedded Blender."""
    fetchable: PinnedBlender | None = None
    """The embedded Blender, if this machine could have it, but has not fetched it."""
    has_store_blender: bool = False
    more: MorePrograms = NO_MORE_PROGRAMS
    unused_cards: tuple[str, ...] = ()  # This is the machine's setting of the same name.
    # This maps a .blend and its requirement to the commands of Blenders that lacked something.
    unsuitable: dict[tuple[str, BlenderRequirement | None], set[tuple[str, ...]]] = field(
        default_factory=dict
    )
    # CUDA has rendered these .blend files, with these needs, after OptiX had failed.
    without_optix: set[tuple[str, DeviceNeed]] = field(default_factory=set)
    # For these .blend files, the card had no memory left to denoise.
    denoised_by_processor: set[str] = field(default_factory=set)
    # Blender has not found the cards with these Vulkan ids, so its list of cards has changed.
    missing_cards: set[str] = field(default_factory=set)
    # OpenGL has drawn these .blend files after Vulkan had failed.
    without_vulkan: set[str] = field(default_factory=set)
    # In these jobs, until their next requeuing, a Blender has ended while it computed frame keys.
    # The entries are values of `HoldOrder.round`.
    without_keys: set[str] = field(default_factory=set)
    # These jobs are rendered without shortcuts here, as a Blender has ended to avoid saving a wrong
    # frame, or has saved a frame that was not requested.
    in_safe_mode: set[str] = field(default_factory=set)
    # The keys are jobs whose scene Cycles has kept between frames; False forbids doing so again.
    keeps_scene: dict[str, bool] = field(default_factory=dict)

    def without(self, commands: Collection[tuple[str, ...]]) -> Programs:
        others = (one for one in self.blenders if one.argv not in commands)
        return structs.replace(self, blenders=tuple(others))

    def started_by(self, argv: Sequence[str]) -> BlenderProgram | None:
        return next((one for one in self.blenders if one.argv == tuple(argv)), None)

    def choose_blender(
        self, required: BlenderRequirement | None, device: DeviceNeed = NO_DEVICE_NEED
    ) -> BlenderProgram | NoBlender:
        """Choose the Blender for a job: the required minor series, or if allowed the next newer.

        An older Blender is never chosen, as it would refuse the file or crash. Having all features
        that the job needs counts first, and then being able to use the graphics card. Among equals,
        a configured Blender comes before an installed, copied or embedded one; then the newest.
        """
        if not self.blenders:
            return NoBlender(" ".join(self._no_blender_messages()))

        def preference(one: BlenderProgram) -> tuple[object, ...]:
            distance = () if series is None else one.version[:2]
            newest = [-number for number in one.version]
            rank = get_args(BlenderKind).index(one.kind)
            return bool(one.lacking_for(device)), one.lacks_card(device), distance, rank, newest

        series = None if required is None else required.version
        if required is None or series is None:
            return min(self.blenders, key=preference)
        suitable = [one for one in self.blenders if required.is_met_by(one.version)]
        if suitable:
            return min(suitable, key=preference)
        available = ", ".join(sorted({format_version(one.version) for one in self.blenders}))
        newer = " or newer" if required.newer_allowed else ""
        need = format_version(series)
        store = f" {STORE_PROBLEM}" if self.has_store_blender else ""
        offer = f" {FETCH_OFFER}" if self.needs_fetch(required) else ""
        return NoBlender(
            f"The job needs Blender {need}{newer}; this machine has {available}. "
            f"Install Blender {need} here.{store}{offer}"
        )

    def needs_fetch(self, required: BlenderRequirement) -> bool:
        """Return whether the Blender that can be fetched meets a need, and none of those here."""
        versions = (one.version for one in self.blenders)
        helps = self.fetchable is not None and required.is_met_by(self.fetchable.version)
        return helps and not any(map(required.is_met_by, versions))

    def named_blender(self, path: str) -> str:
        """Return the Blender for a path that a job names: the path itself, or the local copy."""
        copies = self.more.copied_blenders.items()
        copy = next((copy for copy, origin in copies if origin == path), None)
        return path if copy is None or Path(path).exists() else copy

    def ffmpeg_for_encoder(self, encoder: str) -> FfmpegProgram | None:
        """Return the preferred FFmpeg, or the other FFmpeg if only that has the encoder."""
        other = self.other_ffmpeg
        if self.ffmpeg is None or encoder in self.ffmpeg.encoders or other is None:
            return self.ffmpeg
        return other if encoder in other.encoders else self.ffmpeg

    def runnable_task_types(self, task_types: Sequence[str]) -> tuple[str, ...]:
        """Return the task types that this machine has programs for; the worker asks for these."""
        unavailable = set()
        if not self.blenders or self.more.awaits_blender:
            unavailable.add("blender")
        if self.ffmpeg is None and not self.blenders:  # Without FFmpeg, Blender can encode videos.
            unavailable.add("ffmpeg")
        return tuple(kind for kind in task_types if kind not in unavailable)

    def describe(self, *, may_fetch: bool = False) -> list[str]:
        """Return sentences about this machine's programs, missing ones, and how to install them.

        `may_fetch`: the machine fetches the embedded Blender without asking.
        """
        available = [
            f"Blender {format_version(one.version)} ({one.kind}): {one.path}"
            for one in self.blenders
        ]
        missing = self.missing if self.blenders else self._no_blender_messages(may_fetch=may_fetch)
        if self.ffmpeg is None:
            return [*available, *missing, BLENDER_ENCODES_VIDEOS if self.blenders else NO_FFMPEG]
        return [*available, f"FFmpeg ({self.ffmpeg.kind}): {self.ffmpeg.path}", *missing]

    def _no_blender_messages(self, *, may_fetch: bool = False) -> list[str]:
        if may_fetch and self.fetchable:
            return [FETCHES_BLENDER, *self.missing]
        return [
            "No Blender was found on this machine. Install one from blender.org, put its folder "
            "into PATH, or name it in the settings. If another machine has a portable one, this "
            "machine copies it when a job needs it.",
            *([FETCH_OFFER] if self.fetchable else []),
            *self.missing,
        ]


async def find_blenders(
    extra_blenders: Sequence[str] = (), copied: Collection[str] = ()
) -> Programs:
    async with asyncio.TaskGroup() as tasks:
        programs = [
            tasks.create_task(probe_blender(kind, path))
            for kind, path in await asyncio.to_thread(blender_candidates, extra_blenders)
        ]
        programs += [tasks.create_task(probe_blender("copied", path)) for path in copied]
        embedded = tasks.create_task(_embedded_blender())
    wheel = embedded.result()
    own = _embedded_blender_error(wheel) if isinstance(wheel, list) else wheel
    answers = [*(task.result() for task in programs), own]
    blenders = tuple(answer for answer in answers if isinstance(answer, BlenderProgram))
    in_store = await asyncio.to_thread(has_store_blender)
    if in_store and all(one.kind == "embedded" for one in blenders):
        answers.append(STORE_PROBLEM)
    return Programs(
        blenders=blenders,
        fetchable=await asyncio.to_thread(blender_wheel.fetchable),
        has_store_blender=in_store,
        missing=tuple(dict.fromkeys(answer for answer in answers if isinstance(answer, str))),
        libraries_missing=isinstance(wheel, list) and any(map(_MISSING_LIBRARY.search, wheel)),
    )


async def find_programs(
    extra_blenders: Sequence[str] = (), more: MorePrograms = NO_MORE_PROGRAMS
) -> Programs:
    """Find this machine's Blenders and FFmpegs, which may take some seconds.

    `extra_blenders` are the paths that the settings name.
    """
    async with asyncio.TaskGroup() as tasks:
        named = (*extra_blenders, *more.own_blenders)
        blenders = tasks.create_task(find_blenders(named, more.copied_blenders))
        ffmpegs = tasks.create_task(find_ffmpegs(more.copied_ffmpegs))
    ffmpeg, other_ffmpeg, *_ = (*ffmpegs.result(), None, None)
    return structs.replace(blenders.result(), ffmpeg=ffmpeg, other_ffmpeg=other_ffmpeg, more=more)


async def why_not_working(kind: Literal["blender", "ffmpeg"], path: str) -> str:
    """Test a new program by asking for its version; return its error, or "" if it works."""
    option = "--version" if kind == "blender" else "-version"
    lines = await _program_output((path, option), is_new=True)
    if _parse_version(lines) or any(line.startswith("ffmpeg version ") for line in lines):
        return ""
    return error_line(lines).replace(f"{path}: ", "") or "nothing"


def format_version(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version))


def blender_candidates(extra_blenders: Sequence[str]) -> list[tuple[BlenderKind, str]]:
    """Return where a Blender may be; each file once, under the first name that leads to it."""
    named: list[tuple[BlenderKind, str]] = [("configured", path) for path in extra_blenders]
    if on_path := shutil.which("blender"):
        named.append(("installed", on_path))
    named += [("installed", str(path)) for path in installed_blenders()]
    by_file: dict[str, tuple[BlenderKind, str]] = {}
    for kind, path in named:
        by_file.setdefault(str(real_path(path)), (kind, path))
    return list(by_file.values())


async def probe_blender(kind: BlenderKind, path: str) -> BlenderProgram | str:
    """Run the Blender at `path` and return it, or a sentence why it cannot be used."""
    answer = await _version_of(path, (path,))
    if isinstance(answer, list):
        if is_from_store(path):
            return STORE_PROBLEM
        output = error_line(reversed(answer)) or "nothing"
        return (
            f"{path} is not a working Blender (its output: {output}). "
            "Repair it, or remove it from PATH or the settings."
        )
    return BlenderProgram(answer, kind, (path,), path)


async def embedded_or_problem() -> BlenderProgram | str:
    """Return the embedded Blender, or a sentence why it does not start."""
    found = await _embedded_blender()
    return found if isinstance(found, BlenderProgram) else _embedded_blender_error(found or ())


async def _embedded_blender() -> BlenderProgram | list[str] | None:
    """Return the `bpy` wheel's Blender; its output if it does not work; None without the wheel."""
    if not (python := await asyncio.to_thread(blender_wheel.embedded_python)):
        return None
    # As the real Blender does, it ignores the packages and variables that are meant for others.
    isolated = (python, "-Es")
    found = await _program_output((*isolated, "-Xutf8", "-Pc", _PRINTS_WHEEL))
    if not found or not await asyncio.to_thread(os.path.isfile, found[-1]):
        return found
    argv = (*isolated, str(EMBEDDED_SCRIPT))
    answer = await _version_of(found[-1], argv)
    if isinstance(answer, list):
        return answer
    return BlenderProgram(answer, "embedded", argv, "embedded in this program")


async def _version_of(file: str, argv: Sequence[str]) -> Version | list[str]:
    """Return the version of the Blender `file`, started by `argv`; its output if that fails."""
    if known := re.fullmatch(r"(\d+) (\d+) (\d+)\n", await asyncio.to_thread(cached_answer, file)):
        return int(known[1]), int(known[2]), int(known[3])
    answer = await _program_output((*argv, "--version"))
    if (version := _parse_version(answer)) is None:
        return answer
    await asyncio.to_thread(cache_answer, file, "{} {} {}\n".format(*version))
    return version


def _embedded_blender_error(answer: Sequence[str]) -> str:
    for line in answer:
        if match := _MISSING_LIBRARY.search(line):
            return (
                f"The embedded Blender cannot start: the system library {match[1]} is missing. "
                f"Install it: sudo apt-get install -y {LIBRARIES_DEBIAN} "
                f"(Fedora: {_LIBRARIES_FEDORA})"
            )
    output = error_line(answer) or "nothing"
    return f"The embedded Blender cannot start (its output: {output}). Install Blender instead."


async def find_ffmpegs(copied: Sequence[str] = ()) -> list[FfmpegProgram]:
    """Return all FFmpegs, the best one first: an installed one, if it has H.264."""
    installed = await asyncio.to_thread(shutil.which, "ffmpeg")
    embedded = await asyncio.to_thread(_embedded_ffmpegs)
    found = [await _probe_ffmpeg("installed", installed)] if installed else []
    found += [await _probe_ffmpeg("embedded", path) for path in embedded]
    found += [await _probe_ffmpeg("copied", path) for path in copied]
    return sorted((one for one in found if one), key=lambda one: H264 not in one.encoders)


async def _probe_ffmpeg(kind: FfmpegKind, path: str) -> FfmpegProgram | None:
    known = await asyncio.to_thread(cached_answer, path)
    if not known:
        lines = await _program_output((path, "-encoders"))  # FFmpeg also prints its version here.
        if not any(line.startswith("ffmpeg version ") for line in lines):
            return None
        known = " ".join(name[1] for line in lines if (name := _ENCODER.match(line)))
        await asyncio.to_thread(cache_answer, path, known)
    return FfmpegProgram(kind, path, frozenset(known.split()))


def _embedded_ffmpegs() -> list[str]:
    wheel = importlib.util.find_spec("imageio_ffmpeg")
    folders = (wheel.submodule_search_locations if wheel else None) or []
    return [str(path) for folder in folders for path in Path(folder).glob("binaries/ffmpeg-*")]


def _parse_version(lines: Sequence[str]) -> Version | None:
    for line in lines:
        if match := _VERSION.match(line):
            return int(match[1]), int(match[2]), int(match[3] or 0)
    return None


async def _program_output(argv: Sequence[str], *, is_new: bool = False) -> list[str]:
    """Return a program's output, or why it could not be started."""
    lines: list[str] = []

    idle_s = _NEW_IDLE_LIMIT_S if is_new else _IDLE_LIMIT_S
    try:
        async with asyncio.timeout(_ANSWER_LIMIT_S), idle_timeout(idle_s) as watch:
            await process.collect_output(argv, lines, on_start=watch)
    except TimeoutError:
        lines.append("nothing, as it does not end")
    except process.CannotStart as error:
        lines.append(str(error))
    return lines


def cached_answer(program: str) -> str:
    """Return a program's earlier answer, as asking takes seconds; "" if its file has changed."""
    try:
        return _cache_file(program).read_text("ascii")
    except OSError, ValueError:
        return ""


def cache_answer(program: str, answer: str) -> None:
    with suppress(OSError):
        if Path(program).stat().st_size >= MAX_WRAPPER_BYTES or _system_libraries(program):
            place = _cache_file(program)
            place.parent.mkdir(parents=True, exist_ok=True)
            place.write_text(answer, "ascii")


def _cache_file(program: str) -> Path:
    """Return the file that caches a program's answer.

    The name depends on the machine, as several machines may share a home folder.
    """
    identity = (*program_identity(program), *_system_libraries(program))
    name = hashlib.sha256(repr(identity).encode()).hexdigest()[:32]
    return cache_folder() / "blenders" / name


def _system_libraries(program: str) -> tuple[int, ...]:
    """Return a value that changes with the libraries of a small program from a Linux package.

    The value is empty for other programs. Blocks. Raises `OSError`.
    """
    file = real_path(program)
    if str(file.parent) != _SYSTEM_PROGRAMS or file.stat().st_size >= MAX_WRAPPER_BYTES:
        return ()
    with file.open("rb") as content:
        if content.read(4) != b"\x7fELF":  # This is a script that starts another program.
            return ()
    return (Path(_SYSTEM_LIBRARIES).stat().st_mtime_ns,)


def program_identity(program: str) -> tuple[str, str, int, int]:
    """Return values that change with a program's file. Blocks. Raises `OSError`."""
    file = Path(program).stat()
    return platform.node(), str(real_path(program)), file.st_size, file.st_mtime_ns


def installed_blenders() -> Iterator[Path]:
    yield from remembered_blenders(user_folder(os.environ))
    if sys.platform == "win32":
        program = "blender.exe"
        places = {os.environ.get(name) for name in ("ProgramFiles", "ProgramW6432")}
        roots = [(Path(place), f"Blender Foundation/*/{program}") for place in places if place]
    elif sys.platform == "darwin":
        program = "Blender*.app/Contents/MacOS/Blender"
        roots = [(Path("/Applications"), program), (Path.home() / "Applications", program)]
    else:
        program = "blender"
        roots = [
            (Path("/opt"), "[bB]lender*/blender"),
            (Path.home(), "[bB]lender*/blender"),
            (Path("/usr/local"), "[bB]lender*/blender"),
            (Path("/usr/local/bin"), "blender*"),
            (Path("/snap/bin"), "blender"),
        ]
    roots += [(library / "steamapps/common/Blender", program) for library in _steam_libraries()]
    for root, pattern in roots:
        with suppress(OSError):  # A Steam library may be on a drive that is locked or gone.
            for path in sorted(root.glob(pattern)):
                if path.is_file() and os.access(path, os.X_OK):
                    yield path


def _steam_libraries() -> Iterator[Path]:
    for steam in _steam_folders():
        yield steam
        with suppress(OSError):
            listed = (steam / "steamapps/libraryfolders.vdf").read_text("utf-8", "replace")
            yield from (Path(one.replace("\\\\", "\\")) for one in _STEAM_LIBRARY.findall(listed))


def _steam_folders() -> Iterator[Path]:
    if sys.platform == "win32":
        import winreg

        with suppress(OSError), winreg.OpenKey(winreg.HKEY_CURRENT_USER, _STEAM_KEY) as key:
            yield Path(winreg.QueryValueEx(key, "SteamPath")[0])
        # The registry key is missing if the node runs as another user, so try the usual place.
        if programs := os.environ.get("PROGRAMFILES(X86)"):
            yield Path(programs, "Steam")
    else:
        yield from (Path.home() / folder for folder in _STEAM_FOLDERS)


def is_from_store(path: str) -> bool:
    return "/windowsapps/" in path.lower().replace("\\", "/")


def has_store_blender() -> bool:
    """Return whether this user has Blender from the Microsoft Store; only its alias is visible."""
    local = os.environ.get("LOCALAPPDATA")
    with suppress(OSError):
        return local is not None and any(Path(local, "Microsoft/WindowsApps").glob("blender*.exe"))
    return False
