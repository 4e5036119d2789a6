"""Writes commands in hints as they can be typed now: with the program's path and data folder."""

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


def with_command(
    text: str, command: str | None = None, *, is_for_other_machine: bool = False
) -> str:
    """Return a text whose commands begin with `command`, by default with this program's path.

    Commands for this machine also get the data folder that the person has typed.
    """
    if _NAME not in text:
        return text
    start = (command or typed_command()) + ("" if is_for_other_machine else _folder_option())
    return _IN_A_HINT.sub(lambda _: start, text)


def _folder_option() -> str:
    folder = data_dir_in(sys.argv[1:])
    # The next command inherits a folder that the environment names.
    if folder is None or folder == data_dir_in(()):
        return ""
    word = as_typed(folder, Path.home(), is_windows=sys.platform == "win32")
    return f" --data-dir {word.removeprefix('& ')}"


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
