"""The commands `make-directory`, `move-directory` and `copy-file`.

They may use any path that the worker can, or only the job's own folders if the farm copies its
files. A moved or copied file or folder gets its final name only when it is complete. When
cancelled, the commands stop within a megabyte and clean up.
"""

import asyncio
import errno
import os
import re
import secrets
import shutil
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.files.partial_files import partial_name
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import PIECE_BYTES, delete_file, real_path, rename_if_free, replace
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.worker.commands.context import CommandContext, CommandFailed, Parameters, quote


async def make_directory(values: Mapping[str, Any], context: CommandContext) -> None:
    path = await _allowed_path(Parameters("make-directory", values), "path", context)
    name = quote(str(path))
    await context.log(f"make-directory: creating directory {name}")
    async with _failing_as(f"make-directory: could not create directory {name}", context):
        await drives.wait(path, _make_directories, path, 0o775)


async def move_directory(values: Mapping[str, Any], context: CommandContext) -> None:
    """Rename a folder or file. If the target exists, it first gets its date as a suffix."""
    parameters = Parameters("move-directory", values)
    source = await _allowed_path(parameters, "src", context)
    target = await _allowed_path(parameters, "dest", context)
    if not await drives.wait(source, _exists, source):
        await context.log(
            f"move-directory: source path {quote(str(source))} does not exist, not moving anything"
        )
        raise parameters.invalid("src", "path does not exist")
    if await drives.wait(target, _exists, target):
        aside = await drives.wait(target, _dated_name, target)
        await _log_and_move(target, aside, context)
    await _log_and_move(source, target, context)


async def copy_file(values: Mapping[str, Any], context: CommandContext) -> None:
    parameters = Parameters("copy-file", values)
    try:
        source = await _absolute(parameters, "src", context)
        if not await drives.wait(source, _exists, source):
            raise parameters.invalid("src", "path does not exist")
        target = await _absolute(parameters, "dest", context)
        if await drives.wait(target, _exists, target):
            raise parameters.invalid("dest", "path already exists, and files are never overwritten")
    except CommandFailed as error:
        await context.log(str(error))
        raise
    names = f"{quote(str(source))} to {quote(str(target))}"
    await context.log(f"copy-file: copying {names}")
    async with _failing_as(f"copy-file: could not copy {names}", context):
        await drives.wait(target, _copy_new, source, target)
    await context.log(f"copy-file: copied {names}")


@asynccontextmanager
async def _failing_as(problem: str, context: CommandContext) -> AsyncIterator[None]:
    try:
        yield
    except OSError as error:
        text = f"{problem}: {file_error_text(error)}"
        await context.log(text)
        raise CommandFailed(text) from error


async def _allowed_path(parameters: Parameters, name: str, context: CommandContext) -> Path:
    path = Path(parameters.text(name))
    if (folders := context.folders) is None:
        return path
    if not await asyncio.to_thread(_is_inside, path, (folders.checkout, folders.outputs)):
        reason = "the farm copies this job's files, so it may only use {checkout} and {outputs}"
        raise parameters.invalid(name, reason)
    return path


def _is_inside(path: Path, folders: Iterable[str]) -> bool:
    real = real_path(path)
    return any(real.is_relative_to(real_path(folder)) for folder in folders)


def _exists(path: Path) -> bool:
    """Return whether anything is at `path`, even a broken link or something unreadable."""
    try:
        path.lstat()
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return True


async def _absolute(parameters: Parameters, name: str, context: CommandContext) -> Path:
    path = await _allowed_path(parameters, name, context)
    if not path.is_absolute():
        raise parameters.invalid(name, "path must be absolute")
    return path


async def _log_and_move(source: Path, target: Path, context: CommandContext) -> None:
    names = f"{quote(str(source))} to {quote(str(target))}"
    await context.log(f"move-directory: moving {names}")
    async with _failing_as(f"move-directory: could not move {names}", context):
        await drives.wait(target, _move, source, target)


def _dated_name(path: Path) -> Path:
    """Return a free name for the file at `path`, by adding the local time of its last change."""
    rounded = int(path.lstat().st_mtime + 0.5)
    when = datetime.fromtimestamp(rounded, UTC).astimezone()
    dated = path.with_name(f"{path.name}-{when:%Y-%m-%d_%H%M%S}")
    return _numbered(dated) if _exists(dated) else dated


def _numbered(path: Path) -> Path:
    """Return `path` with a number appended that is higher than that of any existing sibling."""
    suffix = re.compile(rf"{re.escape(path.name)}-([0-9]+)")
    names = os.listdir(path.parent)  # noqa: PTH208 - only the names are needed
    numbers = [int(match[1]) for name in names if (match := suffix.fullmatch(name))]
    return path.with_name(f"{path.name}-{max(numbers, default=0) + 1:03d}")


def _move(source: Path, target: Path) -> None:
    try:
        source.rename(target)
    except OSError:
        if real_path(target).is_relative_to(real_path(source)) or _exists(target):
            raise
    else:
        return
    # The target is on another disk, or the disk cannot rename. So copy under a temporary name,
    # rename the complete copy, and then remove the original.
    temporary = _temporary_name(target)
    try:
        if source.is_dir() and not source.is_symlink():
            shutil.copytree(source, temporary, symlinks=True, copy_function=_copy_with_times)
        else:
            _copy_with_times(str(source), str(temporary))
        drives.progress()
        replace(temporary, target)
    except BaseException:
        _remove(temporary)
        raise
    # Errors are ignored: a retry would replace the complete copy by what is left of the original.
    with suppress(OSError):
        _remove(source)


def _copy_new(source: Path, target: Path) -> None:
    if not source.is_file():
        raise OSError(errno.EINVAL, "not a regular file")
    _make_directories(target.parent, 0o750)
    temporary = _temporary_name(target)
    try:
        _copy_content(source, temporary)
        if not rename_if_free(temporary, target):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST))
    finally:
        _remove(temporary)


def _copy_content(source: Path, target: Path) -> None:
    with source.open("rb") as reading, target.open("xb") as writing:
        while piece := reading.read(PIECE_BYTES):
            drives.progress()
            writing.write(piece)


def _copy_with_times(source: str, target: str) -> str:
    if Path(source).is_symlink():
        Path(target).symlink_to(os.readlink(source))  # noqa: PTH115 - kept literally
    else:
        _copy_content(Path(source), Path(target))
        with suppress(OSError):  # Not every disk supports times and permissions.
            shutil.copystat(source, target)
    return target


def _remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        # The farm has not made this folder, but may delete it: the job has asked to move it.
        delete_tree(path, ignore_errors=True, has_other_record=True)
    elif os.path.lexists(path):
        delete_file(path)


def _temporary_name(target: Path) -> Path:
    return target.with_name(partial_name(secrets.token_hex()))


def _make_directories(path: Path, mode: int) -> None:
    """Create a folder and its parents with `mode`, which `Path.mkdir` does not use for parents."""
    for folder in reversed([path, *path.parents]):
        if not folder.is_dir():
            folder.mkdir(mode, exist_ok=True)
