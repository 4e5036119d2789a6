"""Find the Blenders and the FFmpeg of this machine that would run on another one, too."""

import asyncio
import functools
import hashlib
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.farm.software import PortableProgram
from flamenco_p2p.files.blobs.staging import sha256_of
from flamenco_p2p.files.copy_folder import LocalProgram, this_system
from flamenco_p2p.system.disk import real_path
from flamenco_p2p.worker import programs
from flamenco_p2p.worker.blender.devices import with_known_devices

_SERIES: Final = "[0-9]*.[0-9]*"
_STATIC_FFMPEG_BYTES: Final = 15_000_000  # a smaller one has its codecs in libraries


def portable_folder(blender: str) -> Path | None:
    """Return the folder with all that a Blender needs; None for one of a system package. Blocks."""
    folder = resources = real_path(blender).parent
    if folder.parts[-2:] == ("Contents", "MacOS"):
        folder, resources = folder.parents[1], folder.parent / "Resources"
    home = real_path(Path.home())
    if folder in (home, *home.parents, home / "Downloads", home / "Desktop", home / "Documents"):
        return None  # unpacked among somebody's own files
    return folder if any(resources.glob(f"{_SERIES}/scripts")) else None


async def find_portable(named: Sequence[str]) -> tuple[list[LocalProgram], list[str]]:
    """Return the portable programs in the usual places, and among the Blenders `named`.

    Also return a sentence about each of these Blenders that does not start.
    """
    found, problems = [], []
    for kind, path in await asyncio.to_thread(programs.blender_candidates, named):
        with suppress(OSError):
            if (folder := await asyncio.to_thread(portable_folder, path)) is None:
                continue
            if isinstance(blender := await programs.probe_blender(kind, path), str):
                problems.append(blender)
                continue
            (blender,) = (await with_known_devices(programs.Programs((blender,)))).blenders
            found.append(await asyncio.to_thread(_blender, blender, folder))
    for ffmpeg in await programs.find_ffmpegs():
        with suppress(OSError):
            found += await asyncio.to_thread(_ffmpeg, ffmpeg.path)
    return found, problems


def _blender(blender: programs.BlenderProgram, folder: Path) -> LocalProgram:
    start = real_path(blender.path)
    program = PortableProgram(
        id=_id_of(start, blender.version), kind="blender", version=blender.version,
        system=this_system(), start=start.relative_to(folder).as_posix(), origin=blender.path,
        missing_features=() if blender.devices is None else blender.devices.missing_features,
    )  # fmt: skip
    return LocalProgram(program, folder, blender.path)


def _ffmpeg(path: str) -> list[LocalProgram]:
    file = real_path(path)
    if file.stat().st_size < _STATIC_FFMPEG_BYTES:
        return []
    program = PortableProgram(
        id=_id_of(file, ()), kind="ffmpeg", system=this_system(), origin=path,
        start="ffmpeg.exe" if sys.platform == "win32" else "ffmpeg",
    )  # fmt: skip
    return [LocalProgram(program, file.parent, str(file))]


def _id_of(file: Path, version: tuple[int, ...]) -> str:
    status = file.stat()
    digest = _digest(file, status.st_size, status.st_mtime_ns)
    return hashlib.sha256(repr((digest, version)).encode()).hexdigest()[:16]


@functools.lru_cache(maxsize=64)
def _digest(file: Path, _size: int, _changed_ns: int) -> str:
    return sha256_of(str(file))
