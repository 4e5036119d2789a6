"""A folder of its own for what a program puts aside while it runs.

Programs that are killed, such as an open Blender, never delete their temporary files. Over months
these would fill the disk.
"""

from __future__ import annotations

import asyncio
import os
import secrets
import shutil
import tempfile
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Final

import psutil

_PREFIX: Final = "flamenco-p2p-of-"  # followed by the id of the process that deletes the folder
_VARIABLES: Final = ("TMPDIR", "TEMP", "TMP")
_CLOCK_TOLERANCE_S: Final = 2.0


@asynccontextmanager
async def scratch_variables() -> AsyncIterator[Mapping[str, str]]:
    """Yield environment variables that name a new folder; delete it at the end.

    There are none if no folder can be created: most programs run without one.
    """
    try:
        folder = await asyncio.to_thread(_create)
    except OSError:
        yield {}
        return
    try:
        yield dict.fromkeys(_VARIABLES, folder)
    finally:
        await asyncio.to_thread(shutil.rmtree, folder, ignore_errors=True)


@contextmanager
def folder_of_this_process() -> Iterator[Path]:
    """Yield a new folder, and delete it at the end; first delete what killed processes left.

    Processes that are just ending may still write there. What they leave is deleted next time.
    """
    delete_abandoned()
    prefix = f"{_PREFIX}{os.getpid()}-"
    with tempfile.TemporaryDirectory(prefix=prefix, ignore_cleanup_errors=True) as folder:
        yield Path(folder)


def keep_file(file: Path) -> Path:
    """Move a file out of a program's folder; return where it stays until this process deletes it.

    Raises `OSError`. Blocks.
    """
    name = f"{_PREFIX}{os.getpid()}-{secrets.token_hex(8)}-{file.name}"
    return Path(shutil.move(file, Path(tempfile.gettempdir(), name)))


def delete_abandoned() -> None:
    """Delete the files and folders of processes that were killed. Blocks."""
    for path in Path(tempfile.gettempdir()).glob(f"{_PREFIX}*"):
        owner = path.name.removeprefix(_PREFIX).partition("-")[0]
        if owner.isdecimal() and _is_abandoned(path, int(owner)):
            shutil.rmtree(path, ignore_errors=True)
            with suppress(OSError):  # a folder is gone
                path.unlink()


def _create() -> str:
    folder = tempfile.mkdtemp(prefix=f"{_PREFIX}{os.getpid()}-")
    Path(folder).chmod(0o1777)  # as /tmp, because tasks may run with another user's rights
    return folder


def _is_abandoned(path: Path, owner: int) -> bool:
    """Return whether the owner has ended. Its id may belong to a newer process meanwhile."""
    try:
        return psutil.Process(owner).create_time() > path.stat().st_ctime + _CLOCK_TOLERANCE_S
    except psutil.NoSuchProcess:
        return True
    except (psutil.Error, OSError):
        return False
