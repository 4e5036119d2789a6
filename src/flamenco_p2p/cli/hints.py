"""Writes commands in hints as they can be typed now: with the program's path and data folder."""

from __future__ import annotations

import functools
import os
import re
import shlex
import shutil
import sys
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path, PurePath
from typing import Final

from flamenco_p2p.bundled_files import is_standalone
from flamenco_p2p.cli.command_list import COMMANDS
from flamenco_p2p.distribution.installation import download_command

_STARTED_AS: Final = "_FLAMENCO_P2P_STARTED_AS"
_NAME: Final = "flamenco-p2p"
_IN_A_HINT: Final = re.compile(
    rf"(?<![^\s`(]){_NAME}(?=`| --[a-z]| (?:{'|'.join(COMMANDS)})(?![\w-]))"
)
_NEEDS_NO_FOLDER: Final = re.compile(
    rf"--data-dir|{_NAME} join|\bthere\b|\bon a machine\b|` on (?!this)"
)
"""In a line that names the folder itself, or whose command is for another machine."""


def with_command(text: str, command: str | None = None) -> str:
    """Return a text whose commands begin with `command`; None: with what starts this program."""
    if _NAME not in text:
        return text
    return "\n".join(_rewritten(line, command or typed_command()) for line in text.split("\n"))


def _rewritten(line: str, command: str) -> str:
    folder = data_dir_in(sys.argv[1:])
    # The next command inherits a folder that the environment names.
    if folder is not None and folder != data_dir_in(()) and not _NEEDS_NO_FOLDER.search(line):
        word = as_typed(folder, Path.home(), is_windows=sys.platform == "win32")
        command += f" --data-dir {word.removeprefix('& ')}"
    return _IN_A_HINT.sub(lambda _: command, line)


def as_typed(program: PurePath, home: PurePath, *, is_windows: bool) -> str:
    """Return the path of a program as a word for the system's usual shell."""
    if is_windows:
        return f'& "{program}"' if re.search(r"[^\w:\\.~-]", str(program)) else str(program)
    if home.name and program.is_relative_to(home):
        return f"~/{shlex.quote(str(program.relative_to(home)))}"
    return shlex.quote(str(program))


def started_as() -> dict[str, str]:
    """Return the variable that tells another version which file people have started."""
    return {_STARTED_AS: os.environ.get(_STARTED_AS) or sys.argv[0]}


@functools.cache
def typed_command() -> str:
    """Return what starts this program. The first call blocks."""
    program = _own_program()
    if program is None or shutil.which(_NAME) is not None:
        return _NAME
    return as_typed(program, Path.home(), is_windows=sys.platform == "win32")


def _own_program() -> Path | None:
    """Return the file that people have started; None for `python -m`."""
    started = Path(started_as()[_STARTED_AS])
    if started.stem == _NAME:
        return started.absolute()
    if started.name != "__main__.py" or not is_standalone():
        return None
    return download_command()


def data_dir_in(arguments: Sequence[str]) -> Path | None:
    named = os.environ.get("FLAMENCO_P2P_DATA_DIR", "")
    for before, word in pairwise(("", *arguments)):
        if before == "--data-dir" or word.startswith("--data-dir="):
            named = word.removeprefix("--data-dir=")
    return Path(named).absolute() if named else None
