"""Checks whether results can be saved in the folder that an artist has chosen."""

from __future__ import annotations

import asyncio
import os
import shutil
import sys
import tempfile
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.rules.files.transfer_mode import is_windows_path
from flamenco_p2p.submit import problems
from flamenco_p2p.system.disk import flush_open
from flamenco_p2p.system.errors import file_error_text, is_disk_full
from flamenco_p2p.wire.jobs.submissions import Problem

_TEST_DATA: Final = bytes(64 * 1024)


async def output_problems(folder: str, *, copies_files: bool) -> list[Problem]:
    """Return why results cannot be saved in a folder.

    This blocks the job only if the results are delivered there by this machine.
    """
    problem = await asyncio.to_thread(output_folder_problem, folder) if folder else None
    if problem is None:
        return []
    return [problem if copies_files else msgspec.structs.replace(problem, blocks=False)]


def output_folder_problem(folder: str) -> Problem | None:
    """Return why files cannot be saved in a folder, which need not exist yet. Blocks."""
    if is_path_of_other_system(folder):
        return problems.unwritable(folder, "it is a path of Windows")
    if sys.platform == "win32" and '"' in folder:
        why = "it contains a quotation mark (in a terminal, leave out a backslash before one)"
        return problems.unwritable(folder, why)
    path = Path(os.path.abspath(folder))  # noqa: PTH100 -- symlinks stay as the artist knows them
    try:
        parents = (one for one in (path, *path.parents) if os.path.lexists(one))
        if (existing := next(parents, None)) is None:
            return problems.unwritable(folder, f"“{path.anchor}” is not connected")
        if not existing.is_dir():
            return problems.unwritable(folder, f"“{existing}” is not a folder")
        _test_write(existing, path.relative_to(existing))
    except (OSError, ValueError) as error:  # the name may have invalid characters
        why = "the disk is full" if is_disk_full(error) else file_error_text(error)
        return problems.unwritable(folder, why)
    return None


def is_path_of_other_system(path: str) -> bool:
    """Return whether a path is absolute on Windows only, and this is another system."""
    return sys.platform != "win32" and is_windows_path(path)


def _test_write(folder: Path, subfolder: Path) -> None:
    """Write a file in new subfolders of a folder, and delete them again."""
    test_folder = Path(tempfile.mkdtemp(prefix=".fp2p", dir=folder))
    try:
        (test_folder / subfolder).mkdir(parents=True, exist_ok=True)
        with (test_folder / subfolder / "0").open("wb", buffering=0) as file:
            file.write(_TEST_DATA)
            flush_open(file.fileno())
    finally:
        shutil.rmtree(test_folder, ignore_errors=True)
