"""Staging folders, in which programs save the files for a shared folder until they are complete.

A staging folder is hidden within the folder for which its files are meant. So it is on the same
drive and has the same rights. Its name has two parts, for the task and for the attempt: a later
attempt can delete what a killed one has left.
"""

from __future__ import annotations

import hashlib
import os
import re
import secrets
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from .writer import Writer

_IN_PATH: Final = re.compile(r"\.[0-9a-f]{12}\.part[/\\]+[0-9a-f]{4}(?:[/\\]+|$)")
_DPX_PATH_AT: Final = 36
_DPX_PATH_BYTES: Final = 100


def new_staging_name(task: str) -> str:
    """Return the path of an attempt's staging folders, below the folders of their files."""
    return f".{hashlib.sha256(task.encode()).hexdigest()[:12]}.part/{secrets.token_hex(2)}"


def unstaged(text: str) -> str:
    """Return a text in which the paths of staged files name their places."""
    return _IN_PATH.sub("", text)


def put_staged_in_place(
    staging: Path, on_progress: Callable[[], None] = lambda: None, *, job: str = ""
) -> Iterator[Path]:
    """Move all files of a staging folder to their places; yield the backups that this has made.

    `job`: the id of the job that has made them. The emptied folders are removed. Raises `OSError`,
    whose `filename2` is the place of the file.
    """
    folder, writer = staging.parent.parent, None
    for parent, _, names in os.walk(staging, topdown=False):
        for name in sorted(names):
            writer = writer or Writer.for_shared(folder, on_progress)
            target = folder / os.path.relpath(parent, staging) / name
            try:
                if target.parent != folder:
                    target.parent.mkdir(parents=True, exist_ok=True)
                if target.suffix.lower() == ".dpx":
                    _name_place_in_dpx(Path(parent, name), target)
                backup = writer.put_in_place(Path(parent, name), target, job=job)
            except OSError as error:
                error.filename2 = str(target)
                raise
            if backup is not None:
                yield backup
        with suppress(OSError):
            os.rmdir(parent)
    with suppress(OSError):  # another attempt has files there
        os.rmdir(staging.parent)


def _name_place_in_dpx(staged: Path, target: Path) -> None:
    """Replace the staged path, with which Blender has filled a field of the file's header."""
    with staged.open("r+b") as file:
        header = file.read(_DPX_PATH_AT + _DPX_PATH_BYTES)
        named = header[_DPX_PATH_AT:].partition(b"\0")[0].replace(b"\\", b"/")
        if named and os.fsencode(staged.as_posix()).startswith(named):
            file.seek(_DPX_PATH_AT)
            file.write(os.fsencode(target)[: _DPX_PATH_BYTES - 1].ljust(_DPX_PATH_BYTES, b"\0"))


def discard_staged(staging: Path) -> None:
    """Delete the files of a staging folder."""
    for parent, _, names in os.walk(staging):
        for name in names:
            with suppress(OSError):
                os.unlink(Path(parent, name))
