"""The commands of hooks, in the folder `hooks` of the data folder. Everything here blocks.

Only this machine's user can write them, so nobody on the network can make a hook run a program.
"""

import os
import re
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.system.disk import read_json, write_atomically
from flamenco_p2p.system.tools import runs_on

_BATCH_FILES: Final = (".bat", ".cmd")
_WINDOWS_PROGRAMS: Final = (".exe", ".com", *_BATCH_FILES)
_SHELL: Final = re.compile(r"(ba|da|k|z)?sh")
_PYTHON: Final = re.compile(r"python[\d.]*")
_PLAIN_OPTION: Final = re.compile(r"-[eux]+")  # after others, the next word may be no script


class HookCommand(msgspec.Struct, frozen=True):
    """A program with its arguments, and its working folder. `id`: the hook's `command_id`."""

    id: str
    argv: tuple[str, ...]
    folder: str


def command_file(data_dir: Path, hook: str) -> Path:
    return data_dir / "hooks" / f"{hook}.json"


def save_command(data_dir: Path, hook: str, command: HookCommand) -> None:
    text = msgspec.json.format(msgspec.json.encode(command), indent=2)
    write_atomically(command_file(data_dir, hook), text, private=True)


def load_command(data_dir: Path, hook: str) -> HookCommand | None:
    return read_json(command_file(data_dir, hook), HookCommand)


def find_program(name: str) -> str:
    """Return the absolute path of a program that the system can start. Raises `Refused`."""
    found = shutil.which(name)
    is_file = found or os.path.isfile(name)  # noqa: PTH113 -- it may be too long for a name
    if runs_on("win32") and is_file and not (found or name).lower().endswith(_WINDOWS_PROGRAMS):
        raise Refused(
            f"Windows cannot start “{name}”.",
            remedy="Write its interpreter before it, such as `python` or `powershell -File`.",
        )
    if found is None:
        raise _not_found(name)
    if sys.platform != "win32":
        _check_script(found)
    return os.path.abspath(found)  # noqa: PTH100 -- the Python of a virtual environment is a link


def check_interpreted_script(argv: Sequence[str]) -> None:
    """Raise `Refused` if a command gives a shell or Python a script that it cannot run."""
    if runs_on("win32") and (shutil.which(argv[0]) or "").lower().endswith(_BATCH_FILES):
        _check_batch_arguments(argv[1:])
    program = Path(argv[0]).name.removesuffix(".exe")
    is_shell = bool(_SHELL.fullmatch(program)) and sys.platform != "win32"
    script = next((word for word in argv[1:] if not _PLAIN_OPTION.fullmatch(word)), "-")
    if not (is_shell or _PYTHON.fullmatch(program)) or script.startswith(("-", "+")):
        return
    if not os.path.exists(script) and not (is_shell and shutil.which(script)):  # noqa: PTH110 -- it may be too long for a name
        raise Refused(
            f"There is no script “{script}”.",
            remedy=f"Give its path, or one relative to {Path.cwd()}.",
        )
    if is_shell and (_start_of(script) or b"").partition(b"\n")[0].endswith(b"\r"):
        raise _windows_line_ends(script)


def _check_batch_arguments(words: Sequence[str]) -> None:
    for word in words:
        if re.search('"' if " " in word else '["&|<>^]', word):  # one with spaces gets quotes
            raise Refused(
                f"Windows would read the argument “{word}” of a batch file as commands.",
                remedy="Write it into the batch file instead.",
            )


def _start_of(path: str) -> bytes | None:
    try:
        if not Path(path).is_file():
            return None
        with Path(path).open("rb") as file:
            return file.read(512)
    except OSError:
        return None


def _windows_line_ends(path: str) -> Refused:
    return Refused(
        f"The script {path} has the line ends of Windows (CRLF).", remedy="Save it with LF."
    )


def _not_found(name: str) -> Refused:
    if os.path.isfile(name):  # noqa: PTH113 -- a whole command may be too long for a name
        if os.access(name, os.X_OK):
            return Refused(f"“{name}” is not in the PATH.", remedy=f"Write ./{name}.")
        return Refused(
            f"“{name}” is not executable.",
            remedy="Allow that with `chmod +x`, or write its interpreter before it.",
        )
    if " " in name:
        return Refused(
            f"“{name}” is neither a program nor an address.",
            remedy="Write `-- PROGRAM ARGUMENT…` without quotes around them, or https://HOST/PATH.",
        )
    return Refused(
        f"There is no program “{name}” on this machine.",
        remedy="Install it, or give its path. An address begins with https:// or http://.",
    )


def _check_script(path: str) -> None:
    """Refuse the scripts for which the system's own error would mislead."""
    if (start := _start_of(path)) is None:
        return  # a binary can run without being readable
    first = start.partition(b"\n")[0]
    if not first.startswith(b"#!"):
        if b"\0" not in start:
            raise Refused(
                f"The script {path} does not begin with #!.",
                remedy="Add a first line such as #!/bin/sh, or write its interpreter before it.",
            )
    elif first.endswith(b"\r"):
        raise _windows_line_ends(path)
    elif (words := first[2:].split()) and words[0][:1] == b"/" and not shutil.which(words[0]):
        raise Refused(
            f"The script {path} needs {words[0].decode('utf-8', 'replace')}, which is missing.",
            remedy="Install that, or correct the script's first line.",
        )
