"""This process's system and user, the system's programs and small files. All functions block."""

import getpass
import os
import shutil
import socket
import stat
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Final, Literal

NO_WINDOW: Final[int] = getattr(subprocess, "CREATE_NO_WINDOW", 0)  # only Windows has it


def runs_on(system: Literal["linux", "darwin", "win32"]) -> bool:
    """Return whether this is the system. Unlike `sys.platform`, this hides no branch from mypy."""
    return sys.platform == system


def user_id() -> int:
    """Return the effective user id; -1 on Windows."""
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
    except OSError, subprocess.TimeoutExpired:
        return None
    return None if done.returncode else done.stdout


def start_apart(command: Sequence[str], errors: IO[bytes]) -> subprocess.Popen[bytes]:
    """Start a program that outlives this terminal, also one of SSH. Raises `OSError`."""

    def with_flags(flags: int) -> subprocess.Popen[bytes]:
        return subprocess.Popen(  # noqa: S603 -- this program
            command, cwd=Path.home(), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=errors, creationflags=flags, start_new_session=True,
        )  # fmt: skip

    if sys.platform == "win32":  # its OpenSSH ends all processes in a connection's job object
        with suppress(PermissionError):  # other job objects forbid leaving them
            return with_flags(NO_WINDOW | subprocess.CREATE_BREAKAWAY_FROM_JOB)
    return with_flags(NO_WINDOW)


def answer_of(*command: str) -> str:
    """Return the output of a quick query; "" if it fails or takes long."""
    return output_of(*command, limit_s=5.0) or ""


def text_of(path: str | Path) -> str:
    """Return the text of a file without white space around it; "" if it cannot be read."""
    try:
        return Path(path).read_text("utf-8", "replace").strip()
    except OSError:
        return ""


def continue_without_window() -> bool:
    """Let a Python with an invisible console run this program's command; return whether it does.

    Otherwise either this program or each Blender that it starts would open a window. On other
    systems, and for a Python with a console, do nothing.
    """
    program = Path(sys.executable)
    if program.name.lower() != "pythonw.exe":
        return False
    command = (str(program.with_name("python.exe")), *sys.orig_argv[1:])
    subprocess.Popen(command, creationflags=NO_WINDOW)  # noqa: S603 -- this program
    return True


def has_no_login() -> bool:
    """Return whether Windows runs this program apart from any login, as it does at its start."""
    if sys.platform == "win32":
        import ctypes

        session = ctypes.c_ulong()
        if ctypes.windll.kernel32.ProcessIdToSessionId(os.getpid(), ctypes.byref(session)):
            return session.value == 0
    return False


def user_name() -> str:
    try:
        return getpass.getuser()
    except OSError, KeyError:  # a user id without a name, as in some containers
        return "somebody"


def give_home() -> None:
    """Set HOME if the user has none, as in some containers. Blender and libraries need it."""
    if runs_on("win32"):
        return  # every user has one
    try:
        Path.home()
    except RuntimeError:
        os.environ["HOME"] = _temporary_home()


def _temporary_home() -> str:
    """Return a folder that stays the same, unless somebody else has taken its place."""
    import tempfile  # rarely needed, and every command would wait for it

    with suppress(OSError):
        folder = Path(tempfile.gettempdir(), f"flamenco-p2p-{user_id()}")
        folder.mkdir(mode=stat.S_IRWXU, exist_ok=True)
        if folder.lstat().st_uid == user_id() and not folder.is_symlink():
            return str(folder)
    return tempfile.mkdtemp()


def user_and_host() -> str:
    """Return USER@HOST, as jobs and the journal show it. Blocks briefly."""
    return f"{user_name()}@{socket.gethostname()}"
