"""Scan a .blend for the files it needs, in a child process.

`scan_child` does the work; killing it when cancelled is safe.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from uuid import uuid4

import msgspec
from msgspec import Struct, field

from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.errors import InternalError, Refused
from flamenco_p2p.rules.files.awaited_results import AwaitedFiles, AwaitedJob
from flamenco_p2p.submit.blend.scan_messages import (
    MAX_LINE,
    CheckoutPlace,
    NeededFile,
    ProblemFound,
    ScanDone,
    ScanRequest,
    UnreadableBlend,
    scan_message_decoder,
)
from flamenco_p2p.wire.jobs.submissions import Problem


class ScanResult(Struct):
    """What a job needs. `places`: the checkout paths of the .blend and of the extra paths.

    `device`: the devices that the scene needs to be rendered as it is set up. `scene`: its name, if
    one scene was scanned. `awaited`: the results of other jobs that it reads.
    """

    files: list[NeededFile] = field(default_factory=list)
    places: dict[str, str] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)
    device: DeviceNeed = NO_DEVICE_NEED
    scene: str = ""
    awaited: tuple[AwaitedFiles, ...] = ()
    other_frames: frozenset[str] = frozenset()  # see `AwaitedPaths`

    @property
    def size_bytes(self) -> int:
        """The size of all files together."""
        return sum(file.size for file in self.files)

    @property
    def blocking_problems(self) -> tuple[Problem, ...]:
        """The problems that need the artist's consent."""
        return tuple(problem for problem in self.problems if problem.blocks)


async def scan_blend(
    blendfile: Path,
    folder: Path,
    *,
    more: Sequence[str] = (),
    shared: Sequence[str] | None = None,
    scene: str | None = "",
    whole_folders: Sequence[str] = (),
    awaited: Sequence[AwaitedJob] = (),
    overridden: Sequence[tuple[str, bool]] = (),
) -> ScanResult:
    """Find the files that a .blend needs. Raises `Refused` if it cannot be read.

    `folder`: an existing one for temporary files. `more`: paths in the job's settings. `shared`:
    the folders that all machines see, as far as known; None: the files are copied to the machines.
    `scene`: the one to render; "": the one with which the file opens; None: none. `whole_folders`:
    those to copy with everything in them. `awaited`: jobs whose results it may read.
    `overridden`: see `ScanRequest`.
    """
    request = ScanRequest(
        blendfile=os.fsencode(blendfile),
        more=tuple(map(os.fsencode, more)),
        shared=None if shared is None else tuple(map(os.fsencode, shared)),
        scene=scene,
        whole_folders=tuple(map(os.fsencode, whole_folders)),
        awaited=tuple(awaited),
        overridden=tuple((os.fsencode(path), is_sure) for path, is_sure in overridden),
    )
    unpacked = folder / f"{uuid4()}.unpacked"
    try:
        return await _run_child(request, blendfile, unpacked)
    finally:
        await asyncio.to_thread(shutil.rmtree, unpacked, ignore_errors=True)


async def _run_child(request: ScanRequest, blendfile: Path, unpacked: Path) -> ScanResult:
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "flamenco_p2p.submit.blend.scan_child",
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        limit=MAX_LINE,
        # For unpacked files, which a killed child cannot delete.
        env={**os.environ, **dict.fromkeys(("TMPDIR", "TEMP", "TMP"), str(unpacked))},
    )
    try:
        if process.stdin is None or process.stdout is None:
            raise AssertionError("started without pipes")
        with suppress(ConnectionError):
            process.stdin.write(msgspec.json.encode(request))
            await process.stdin.drain()
        process.stdin.close()
        return await _read_result(process.stdout, blendfile)
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                process.kill()
        await process.communicate()


async def _read_result(lines: asyncio.StreamReader, blendfile: Path) -> ScanResult:
    result = ScanResult()
    async for line in lines:
        match scan_message_decoder.decode(line):
            case NeededFile() as file:
                result.files.append(file)
            case CheckoutPlace(path=path, place=place):
                result.places[os.fsdecode(path).replace(os.sep, "/")] = place
            case ProblemFound(problem=problem):
                result.problems.append(problem)
            case UnreadableBlend(why=why):
                raise Refused(f"“{blendfile}” cannot be submitted: {why}.")
            case ScanDone(device=device, scene=scene, awaited=awaited, other_frames=other_frames):
                result.device, result.scene, result.awaited = device, scene, awaited
                result.other_frames = other_frames
                return result
    raise InternalError(
        f"Scanning “{blendfile}” failed.",
        remedy="See the node's output. Scanning may need more memory.",
    )
