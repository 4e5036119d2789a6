"""Keep inventories of the .blend files of jobs, and compare them with the present files.

An inventory summarises a .blend, so that the file can be compared after it has been overwritten.
Inventories lie beside the `job_sources`, named by content, and so do the answers of comparisons.
A child process makes both, because reading a .blend in Python is slow and takes much memory.

A lost inventory is made again if the file's content is still somewhere. Otherwise all frames count
as changed.
"""

import asyncio
import hashlib
import math
import os
import subprocess
import sys
import threading
from contextlib import suppress
from pathlib import Path
from typing import Final
from weakref import WeakValueDictionary

import msgspec
from msgspec import structs

from flamenco_p2p import __version__, clock
from flamenco_p2p.store.local.digests import FileVersion
from flamenco_p2p.submit.blend.inventory_messages import (
    BlendVersion,
    InventoryOrder,
    SceneChanges,
)
from flamenco_p2p.submit.file_upload import PATIENCE_S, is_settled, present_version
from flamenco_p2p.submit.job_sources import JobSource, JobSources
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import read_json
from flamenco_p2p.system.tools import NO_WINDOW

# Existing data folders have the inventories under this former name.
FOLDER: Final = "fingerprints"
_COMMAND: Final = (sys.executable, "-P", "-m", "flamenco_p2p.submit.blend.inventory_child")
_FIRST_FRAMES_S: Final = 5.0
# The child yields to renders, but must not starve: it has to read a file before the next save.
_LOW_NICE: Final = 10
_LOW_ON_WINDOWS: Final[int] = getattr(subprocess, "BELOW_NORMAL_PRIORITY_CLASS", 0)

# A second question waits for the answer that is being made. Each lock belongs to one event loop.
_comparing: Final = WeakValueDictionary[tuple[asyncio.AbstractEventLoop, Path], asyncio.Lock]()


async def keep(sources: JobSources, source: JobSource, turn: asyncio.Lock | None) -> None:
    """Make and save the inventories of a new job's .blend files. Raises `OSError`, `FarmError`.

    A node passes the lock `turn`, so that it runs one child process at a time. A command passes
    None; it starts the child and does not wait for it.
    """
    order = _order(sources, source)
    kept = [sources.folder / FOLDER / one.key for one in order.old.values()]
    if await asyncio.to_thread(all, map(Path.exists, kept)):
        return
    if turn is None:
        await asyncio.to_thread(_forget_oldest, sources)
        await asyncio.to_thread(_start_detached, order)
        return
    # If all .blend files have stored copies, which nobody can overwrite, there is no hurry. Then
    # the job's first frames get the processor first.
    if len(source.copies) == len(kept):
        await asyncio.sleep(_FIRST_FRAMES_S)
    async with turn:
        await _run(order, sources, source)


async def compare(sources: JobSources, source: JobSource) -> SceneChanges | None:
    """Return how a job's .blend files have changed; None if that is unknown. Raises `FarmError`."""
    if not source.has_inventories:
        return None
    try:
        new = await drives.run(source.wanted.blendfile, _present, sources, source, step_s=math.inf)
        return await _compare(sources, source, _order(sources, source), new)
    except OSError:
        return None


async def between(sources: JobSources, old: JobSource, new: JobSource) -> SceneChanges | None:
    """Return how the .blend files of two jobs differ; None if unknown. Raises `FarmError`."""
    if not (old.has_inventories and new.has_inventories):
        return None
    try:
        return await _compare(sources, new, _order(sources, old), _order(sources, new).old)
    except OSError:
        return None


async def _compare(
    sources: JobSources, source: JobSource, order: InventoryOrder, new: dict[str, BlendVersion]
) -> SceneChanges | None:
    """Compare the old files of `order` with `new`, for the scene and frames of the job `source`.

    Raises `OSError`.
    """
    settings = source.job["settings"]
    cameras = {"cameras": settings["cameras"]} if settings.get("cameras") else {}
    order = structs.replace(
        order, new=new, frames=str(settings["frames"]),
        scene=settings.get("scene") or "", overrides=source.overrides | cameras,
        addons=tuple(one.title or one.module for one in source.wanted.profile.addons),
    )  # fmt: skip
    contents = [{at: one.key for at, one in files.items()} for files in (order.old, new)]
    name = _hash((__version__, contents, order.frames, order.scene, order.overrides, order.addons))
    answer = sources.folder / FOLDER / name
    async with _comparing.setdefault((asyncio.get_running_loop(), answer), asyncio.Lock()):
        if not await asyncio.to_thread(read_json, answer, SceneChanges):
            await _run(structs.replace(order, answer=name), sources, source)
    return await asyncio.to_thread(read_json, answer, SceneChanges)


def _order(sources: JobSources, source: JobSource) -> InventoryOrder:
    old = {}
    for key, (file, sha) in source.blends.items():
        backup = file.path + b"1"  # When it saves, Blender renames the previous file to `.blend1`.
        places = (*filter(None, [source.copies.get(sha)]), file.path, backup)
        old[key] = _version(file, sha, places, source.scanned_ms)
    return InventoryOrder(folder=os.fsencode(sources.folder / FOLDER), old=old)


def _present(sources: JobSources, source: JobSource) -> dict[str, BlendVersion]:
    """Identify the present contents of a job's .blend files. Raises `OSError`. Blocks."""
    now_ms = clock.now_ms()
    files = {key: present_version(file.path) for key, (file, _) in source.blends.items()}
    return {
        key: _version(one, sources.digest(one), (one.path,), now_ms) for key, one in files.items()
    }


def _version(file: FileVersion, sha: str, places: tuple[bytes, ...], at_ms: int) -> BlendVersion:
    status = file.size, file.mtime_ns, file.inode
    is_trusted = is_settled(file, at_ms) or not sha
    return BlendVersion(sha or _hash(file), places, status if is_trusted else None)


def _hash(value: object) -> str:
    return hashlib.sha256(msgspec.json.encode(value)).hexdigest()


async def _run(order: InventoryOrder, sources: JobSources, source: JobSource) -> None:
    """Run the child process to its end. Its priority is low unless somebody awaits an answer."""
    child = await asyncio.create_subprocess_exec(
        *_COMMAND,
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        creationflags=NO_WINDOW | (0 if order.answer else _LOW_ON_WINDOWS),
    )
    try:
        if child.stdin is None:
            raise AssertionError("started without a pipe")
        if not order.answer:
            _renice(child.pid)
        child.stdin.write(msgspec.json.encode(order))
        child.stdin.close()
        while not await _ends_within(child, drives.ASK_EVERY_S):
            await drives.require_answer(source.wanted.blendfile, PATIENCE_S)
    finally:
        if child.returncode is None:
            with suppress(ProcessLookupError):
                child.kill()
            await _ends_within(child, drives.STOP_S)  # A hung drive may delay even a kill.
    await asyncio.to_thread(_forget_oldest, sources)


async def _ends_within(child: asyncio.subprocess.Process, limit_s: float) -> bool:
    with suppress(TimeoutError):
        async with asyncio.timeout(limit_s):
            await child.wait()
    return child.returncode is not None


def _start_detached(order: InventoryOrder) -> None:
    """Start a child with a low priority, which may outlive this process. Blocks."""
    child = subprocess.Popen(  # noqa: S603 -- this program
        _COMMAND,
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        creationflags=NO_WINDOW | _LOW_ON_WINDOWS,
    )
    _renice(child.pid)
    threading.Thread(target=child.wait, daemon=True).start()
    if child.stdin is None:
        raise AssertionError("started without a pipe")
    with child.stdin:
        child.stdin.write(msgspec.json.encode(order))


def _renice(pid: int) -> None:
    if sys.platform != "win32":
        with suppress(OSError):  # The call fails if the priority is lower already.
            os.setpriority(os.PRIO_PROCESS, pid, _LOW_NICE)


def _forget_oldest(sources: JobSources) -> None:
    with suppress(OSError):  # Another child process may have just renamed a file.
        sources.forget_oldest(FOLDER)
