"""Run the system's own programs, and read its small files. All functions block; none raises."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final, Literal

NO_WINDOW: Final[int] = getattr(subprocess, "CREATE_NO_WINDOW", 0)  # only Windows has it


def runs_on(system: Literal["linux", "darwin", "win32"]) -> bool:
    """Return whether this is the system. Unlike `sys.platform`, this hides no branch from mypy."""
    return sys.platform == system


def user_id() -> int:
    """Return the number of the user with whose rights this program runs; -1 on Windows."""
    number = -1
    if sys.platform != "win32":
        number = os.geteuid()
    return number


def output_of(*command: str, limit_s: float = 30.0) -> str | None:
    """Run a program; return what it prints, or None if it fails or is missing."""
    path = os.pathsep.join((os.environ.get("PATH", os.defpath), "/usr/sbin", "/sbin"))
    if (program := shutil.which(command[0], path=path)) is None:
        return None
    try:
        done = subprocess.run(  # noqa: S603 -- programs of the system, with arguments from here
            (program, *command[1:]), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=False,
            stderr=subprocess.DEVNULL,  # a service that it starts may keep a pipe open
            encoding="utf-8", errors="replace", timeout=limit_s, creationflags=NO_WINDOW,
        )  # fmt: skip
    except (OSError, subprocess.TimeoutExpired):
        return None
    return None if done.returncode else done.stdout


def answer_of(*command: str) -> str:
    """Return what a program prints that only reports something; "" if it does not soon."""
    return output_of(*command, limit_s=5.0) or ""


def text_of(path: str | Path) -> str:
    """Return the text of a file without white space around it; "" if it cannot be read."""
    try:
        return Path(path).read_text("utf-8", "replace").strip()
    except OSError:
        return ""
