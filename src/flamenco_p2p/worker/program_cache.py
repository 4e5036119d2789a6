"""Remember what programs answered, until their files change: asking again takes seconds."""

from __future__ import annotations

import hashlib
import platform
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.data_folder import cache_folder
from flamenco_p2p.disk import real_path
from flamenco_p2p.farm.patterns import lazy_pattern

Version = tuple[int, int, int]

MAX_WRAPPER_BYTES: Final = 1_000_000
"""A smaller file starts another program (as with snap) or uses libraries for most of its work:
these may change without it."""

_SYSTEM_PROGRAMS: Final = "/usr/bin"
_SYSTEM_LIBRARIES: Final = "/etc/ld.so.cache"
"""Linux writes this list anew whenever packages add, replace or remove libraries."""

_CACHED_VERSION: Final = lazy_pattern(r"(\d+) (\d+) (\d+)\n")


def cached_version(program: str) -> Version | None:
    """Return the remembered version of a program, if its file has not changed. Blocks briefly."""
    match = _CACHED_VERSION.fullmatch(cached_answer(program))
    return (int(match[1]), int(match[2]), int(match[3])) if match else None


def cache_version(program: str, version: Version) -> None:
    """Remember the version of a program. Blocks briefly."""
    cache_answer(program, "{} {} {}\n".format(*version))


def cached_answer(program: str) -> str:
    """Return what a program answered earlier; nothing if its file has changed since."""
    try:
        return _cache_file(program).read_text("ascii")
    except (OSError, ValueError):
        return ""


def cache_answer(program: str, answer: str) -> None:
    with suppress(OSError):
        if Path(program).stat().st_size >= MAX_WRAPPER_BYTES or _system_libraries(program):
            place = _cache_file(program)
            place.parent.mkdir(parents=True, exist_ok=True)
            place.write_text(answer, "ascii")


def _cache_file(program: str) -> Path:
    """Return the file for a program's answer.

    Its name depends on the machine, as several machines may share a home folder.
    """
    identity = (*program_identity(program), *_system_libraries(program))
    name = hashlib.sha256(repr(identity).encode()).hexdigest()[:32]
    return cache_folder() / "blenders" / name


def _system_libraries(program: str) -> tuple[int, ...]:
    """Return a value that changes with the libraries of a small program from a Linux package.

    Empty for other programs. Blocks. Raises `OSError`.
    """
    file = real_path(program)
    if str(file.parent) != _SYSTEM_PROGRAMS or file.stat().st_size >= MAX_WRAPPER_BYTES:
        return ()
    with file.open("rb") as content:
        if content.read(4) != b"\x7fELF":  # a script that starts another program
            return ()
    return (Path(_SYSTEM_LIBRARIES).stat().st_mtime_ns,)


def program_identity(program: str) -> tuple[str, str, int, int]:
    """Return values that change with a program's file. Blocks. Raises `OSError`."""
    file = Path(program).stat()
    return platform.node(), str(real_path(program)), file.st_size, file.st_mtime_ns
