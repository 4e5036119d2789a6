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
READING: Final = ("-b", "--factory-startup", "--disable-autoexec")  # of a submission
MOST_ARGUMENTS: Final = 1000

not_forked: Final = pytest.mark.parametrize("program", ["new"], indirect=True)
"""Gives a test of the worker a `program` that starts as usual."""


@contextmanager
def forking(
    program: Sequence[str], options: Sequence[str] = OPTIONS, otherwise: Sequence[str] = ()
) -> Iterator[tuple[str, ...]]:
    """Yield a command to use in place of `program`, the installed Blender or the embedded one.

    `options`: those that the installed Blender reads before it runs any script. For a command line
    with other ones, `otherwise` is started, or `program` as usual.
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
            usual = [otherwise or program, options]
        pipe = subprocess.PIPE
        with subprocess.Popen(argv, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT) as process:
            assert process.stdout is not None
            output = b""
            while not output.endswith(b"ready\n"):
                line = process.stdout.readline()
                assert line, output.decode(errors="replace")
                output += line
            yield sys.executable, "-IS", str(HERE / "client.py"), address, json.dumps(usual)


@contextmanager
def forking_in_path() -> Iterator[None]:
    """Fork the `blender` that renders or reads a scene, also for nodes that start meanwhile."""
    installed = shutil.which("blender")
    assert installed is not None
    version = subprocess.check_output([installed, "--version"], text=True)
    with (
        forking([installed], READING) as reader,
        forking([installed], ("-b", "-y"), otherwise=reader) as argv,
        tempfile.TemporaryDirectory() as folder,
        pytest.MonkeyPatch.context() as patch,
    ):
        program = Path(folder, "blender")
        program.write_text(
            "#!/bin/sh\n"
            # Each submission asks, as the version of a script is never remembered.
            f'[ "$1" = --version ] && exec printf %s {shlex.quote(version)}\n'
            f'exec {shlex.join(argv)} "$@"\n',
            encoding="utf-8",
        )
        program.chmod(0o755)
        patch.setenv("PATH", folder, prepend=os.pathsep)
        yield
