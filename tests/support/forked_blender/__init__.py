"""A real Blender that starts in milliseconds: each start is a fork of one that has just started.

Such a Blender has seen no file, and executes its command line itself. It differs from a new one in
ways that some tests must avoid:

- The process that the caller starts only stands for it. Blender ends a moment after that process,
  and signals and measurements do not reach it, except through `fork_of`.
- It has not printed its version, and has read its environment variables already.
- Cycles has rendered once, and some modules of Python are imported.
- If its arguments name a file of `in_blender`, it has imported that whole package already.
- Its pools have no threads, so it shows no races between them.
- It has the factory's preferences, and ends without Blender's cleaning up.

With another home folder, or with variables for Blender or its colours, a new Blender starts.
"""

import asyncio
import json
import os
import shlex
import shutil
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import cache
from itertools import product
from pathlib import Path
from typing import Final

import psutil
import pytest

from flamenco_p2p.worker import programs
from tests.support.embedded import EMBEDDED_PYTHON
from tests.support.forked_nodes import EMBEDDED_SCRIPT
from tests.support.forks import CLIENT, lasting_folder, start_server

HERE: Final = Path(__file__).parent
OPTIONS: Final = ("-b", "-y", "--factory-startup")
READING: Final = ("-b", "--factory-startup", "--disable-autoexec")  # of a submission
MOST_ARGUMENTS: Final = 1000
EMBEDDED: Final = programs.EMBEDDED_SCRIPT
SETTINGS: Final = ("BLENDER_", "OCIO", "HOME", "XDG_CONFIG_HOME")  # beginnings of variables
THRIFTY: Final = (
    "env",
    "OMP_THREAD_LIMIT=1",
    "MALLOC_CONF=narenas:1,dirty_decay_ms:-1,oversize_threshold:0,thp:always",
    "GLIBC_TUNABLES=glibc.malloc.arena_max=1:glibc.malloc.hugetlb=1"
    ":glibc.malloc.mmap_threshold=0x2000000:glibc.malloc.trim_threshold=0x40000000",
)
"""Else each frame gets its memory from the system anew, and cloth wakes threads for each step."""
BPY: Final = "TESTS_FORKED_BPY"
"""The variable with the folder of `stand_ins_for_embedded`."""

not_forked: Final = pytest.mark.parametrize("program", ["new"], indirect=True)
"""Gives a test of the worker a `program` that starts as usual."""


@cache
def _command(program: str) -> tuple[str, ...]:
    """Return the command for a fork of the installed Blender, or of Python with `bpy`.

    It starts `program` as usual where no fork can stand in: see `can_fork` of the server.
    """
    scripts = ((), ("-y",), ("--disable-autoexec",))
    plan = {
        "options": [
            sorted(("-b", *a, *b)) for a, b in product(scripts, ((), ("--factory-startup",)))
        ],
        "otherwise": [program],
        "package": str(EMBEDDED.parent),
        "variables": {k: v for k, v in os.environ.items() if k.startswith(SETTINGS)},
    }
    server = str(HERE / "server.py")
    if program == EMBEDDED_PYTHON:
        argv = [program, server]
    else:
        argv = [program, *OPTIONS, "--python", server, "--", *["-"] * MOST_ARGUMENTS]
    return sys.executable, "-IS", str(CLIENT), start_server([*THRIFTY, *argv, json.dumps(plan)])


@contextmanager
def forking(program: Sequence[str]) -> Iterator[tuple[str, ...]]:
    """Yield a command to use in place of `program`, the installed Blender or the embedded one."""
    yield (*_command(program[0]), *program[1:]) if sys.platform == "linux" else tuple(program)


def fork_of(pid: int) -> int:
    """Return the id of the running fork for which a process stands. Only they share a pipe."""
    if sys.platform != "linux":
        return pid
    pipe, sharing = Path(f"/proc/{pid}/fd/2").readlink(), set()
    for other in psutil.pids():
        with suppress(OSError):
            if Path(f"/proc/{other}/fd/2").readlink() == pipe:
                sharing.add(other)
    (fork,) = sharing - {pid}
    return fork


def _write_program(path: Path, argv: Sequence[str], before: str = "") -> None:
    path.write_text(f'#!/bin/sh\n{before}exec {shlex.join(argv)} "$@"\n', encoding="utf-8")
    path.chmod(0o755)


@contextmanager
def stand_in_for_installed() -> Iterator[Path | None]:
    """Yield a folder for `PATH` with a `blender` that forks; None if there can be none."""
    yield _folder_for_installed()


@cache
def _folder_for_installed() -> Path | None:
    if sys.platform != "linux" or (installed := shutil.which("blender")) is None:
        return None
    with ThreadPoolExecutor(1) as pool:  # Playwright's event loop may run in this thread
        found = pool.submit(asyncio.run, programs.probe_blender("installed", installed)).result()
    assert isinstance(found, programs.BlenderProgram), found
    # Each submission asks, as the version of a script is never remembered.
    version = f"echo Blender {programs.format_version(found.version)}"
    answer = f'case " $* " in *" --version "*) {version}; exit;; esac\n'
    folder, argv = lasting_folder(), _command(installed)
    _write_program(folder / "blender", argv, answer)
    return folder


@contextmanager
def stand_ins_for_embedded() -> Iterator[Path | None]:
    """Yield a folder for `using_embedded`; None if there can be none."""
    if sys.platform != "linux":
        yield None
        return
    folder, argv = lasting_folder(), _command(EMBEDDED_PYTHON)
    _write_program(folder / "python", argv)
    arguments = f"import sys\nsys.argv[1:1] = {argv[-1]!r}, {str(EMBEDDED)!r}\n"
    (folder / EMBEDDED.name).write_text(arguments + CLIENT.read_text("utf-8"), encoding="utf-8")
    yield folder


@contextmanager
def using_installed(folder: Path | None) -> Iterator[None]:
    """Let `blender` be that of `stand_in_for_installed`, also for nodes that start meanwhile."""
    with pytest.MonkeyPatch.context() as patch:
        if folder is not None:
            patch.setenv("PATH", str(folder), prepend=os.pathsep)
        yield


@contextmanager
def using_embedded(folder: Path | None) -> Iterator[None]:
    """Fork the embedded Blender: in this process, in forked nodes, and for `python_with_bpy`."""
    with pytest.MonkeyPatch.context() as patch:
        if folder is not None:
            patch.setenv(BPY, str(folder))
            patch.setenv(EMBEDDED_SCRIPT, str(folder / EMBEDDED.name))
            patch.setattr(programs, "EMBEDDED_SCRIPT", folder / EMBEDDED.name)
        yield


def python_with_bpy() -> str:
    """Return the program for a script that imports `bpy`. It takes no options of Python."""
    return str(Path(os.environ[BPY], "python")) if BPY in os.environ else EMBEDDED_PYTHON


@contextmanager
def forking_in_path() -> Iterator[None]:
    """Fork the `blender` that renders or reads a scene, also for nodes that start meanwhile."""
    with stand_in_for_installed() as folder, using_installed(folder):
        yield
