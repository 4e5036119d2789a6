"""Starts the node's program so that it outlives Blender, and explains why a start has failed.

The functions here block.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO

from .errors import FarmError

# Windows gives these errors if a virus scanner, a group policy or Smart App Control blocks a
# program. `_BLOCKED_STATUS` is the exit status of a program if one of its libraries is blocked.
_BLOCKING_ERRORS = (225, 1260, 4551)
_BLOCKED_STATUS = 0xC0E90002
# These words are Python's. The rest of the message is from Windows, in the user's language.
_LIBRARY_FAILED = "DLL load failed"


class Blocked(FarmError):
    def __init__(self) -> None:
        super().__init__(
            "Windows blocks a file of the node.",
            "Switch off Smart App Control, or allow the file in the virus scanner.",
        )


def start(
    command: Sequence[str], output: IO[bytes], environ: Mapping[str, str]
) -> subprocess.Popen[bytes]:
    """Start a command without Blender's session, working folder and handles. Raises `FarmError`."""

    def with_flags(flags: int) -> subprocess.Popen[bytes]:
        return subprocess.Popen(  # noqa: S603 -- this program
            command, env=environ, cwd=Path.home(), start_new_session=True, creationflags=flags,
            stdin=subprocess.DEVNULL, stdout=output, stderr=output,
        )  # fmt: skip

    try:
        flags = 0
        if sys.platform == "win32":
            flags = subprocess.CREATE_NEW_PROCESS_GROUP | subprocess.CREATE_NO_WINDOW
            # Blender may run in a Windows job object that processes must not leave.
            with suppress(PermissionError):
                return with_flags(flags | subprocess.CREATE_BREAKAWAY_FROM_JOB)
        return with_flags(flags)
    except OSError as error:
        if getattr(error, "winerror", None) in _BLOCKING_ERRORS:
            raise Blocked from error
        raise FarmError(f"{command[0]} cannot be started: {error.strerror}.") from error


def run(command: Sequence[str], environ: Mapping[str, str]) -> None:
    """Run a command to its end. If it fails, raise `FarmError` with its last line of output."""
    with tempfile.TemporaryFile() as output:
        if status := start(command, output, environ).wait():
            raise FarmError(last_message(output, status) or f"It ended with the status {status}.")


def last_message(output: IO[bytes], status: int) -> str:
    """Return the last line that a failed program has printed.

    Raises `Blocked` if the output or the exit status shows that Windows has blocked a file.
    """
    output.seek(0)
    text = output.read().decode("utf-8", "replace").strip()
    if status == _BLOCKED_STATUS or _LIBRARY_FAILED in text:
        raise Blocked
    return text.rpartition("\n")[2]
