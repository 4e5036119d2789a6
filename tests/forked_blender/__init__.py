"""A real Blender that starts in milliseconds: each start is a fork of one that has just started.

Such a Blender has seen no file, and executes its command line itself. It differs from a new one in
ways that some tests must avoid:

- The process that the caller starts only stands for it. Blender ends a moment after that process,
  and signals and measurements do not reach it.
- It has not printed its version, and has read its environment variables already.
- Its pools have no threads, so it shows no races between them.
"""

from __future__ import annotations

import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import pytest

HERE: Final = Path(__file__).parent
OPTIONS: Final = ("-b", "-y", "--factory-startup")
MOST_ARGUMENTS: Final = 1000

not_forked: Final = pytest.mark.parametrize("program", ["new"], indirect=True)
"""Gives a test of the worker a `program` that starts as usual."""


@contextmanager
def forking(program: Sequence[str], options: Sequence[str] = OPTIONS) -> Iterator[tuple[str, ...]]:
    """Yield a command to use in place of `program`, the installed Blender or the embedded one.

    `options`: those that the installed Blender reads before it runs any script. For a command line
    with other ones, `program` is started as usual.
    """
    if sys.platform != "linux":
        yield tuple(program)
        return
    server = str(HERE / "server.py")
    with tempfile.TemporaryDirectory() as folder:
        address = str(Path(folder, "socket"))
        if program[0] == sys.executable:
            argv, usual = [sys.executable, server, program[1], address], None
        else:
            argv = [*program, *options, "--python", server, "--", *["-"] * MOST_ARGUMENTS, address]
            usual = [program, options]
        pipe = subprocess.PIPE
        with subprocess.Popen(argv, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT) as process:
            assert process.stdout is not None
            assert b"ready\n" in process.stdout, "Blender has ended"
            yield sys.executable, "-IS", str(HERE / "client.py"), address, json.dumps(usual)


@contextmanager
def forking_in_path() -> Iterator[None]:
    """Make `blender -b -y` a fork for this process, and for nodes that it starts meanwhile."""
    installed = shutil.which("blender")
    assert installed is not None
    with (
        forking([installed], ("-b", "-y")) as argv,
        tempfile.TemporaryDirectory() as folder,
        pytest.MonkeyPatch.context() as patch,
    ):
        program = Path(folder, "blender")
        program.write_text(f'#!/bin/sh\nexec {shlex.join(argv)} "$@"\n', encoding="utf-8")
        program.chmod(0o755)
        patch.setenv("PATH", folder, prepend=os.pathsep)
        yield
