"""Scan a .blend for the files it needs, in a child process that is safe to kill: `scan_child`."""

import asyncio
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final
from uuid import uuid4

import msgspec

from flamenco_p2p.common.errors import InternalError, Refused
from flamenco_p2p.common.machine.own_folders import delete_tree, make_folder
from flamenco_p2p.rules.files.awaited_results import AwaitedJob
from flamenco_p2p.submit.blend import scan_messages as messages
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import PRIVATE_FOLDER_MODE

# A message is one line, which is very long for a .blend with many paths to rewrite.
MAX_LINE: Final = 64 * 1024 * 1024
_decoder: Final = msgspec.json.Decoder[messages.ScanMessage](messages.ScanMessage)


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
    shown: Sequence[str] = (),
    texture_cache: str = "",
) -> messages.ScanResult:
    """Find the files that a .blend needs. Raises `Refused` if it cannot be read.

    `folder` is for temporary files. `ScanRequest` describes the other arguments.
    """
    request = messages.ScanRequest(
        blendfile=os.fsencode(blendfile),
        more=tuple(map(os.fsencode, more)),
        shared=None if shared is None else tuple(map(os.fsencode, shared)),
        scene=scene,
        whole_folders=tuple(map(os.fsencode, whole_folders)),
        awaited=tuple(awaited),
        overridden=tuple((os.fsencode(path), is_sure) for path, is_sure in overridden),
        shown=tuple(shown),
        texture_cache=texture_cache,
    )
    unpacked = folder / f"{uuid4()}.unpacked"
    try:
        await asyncio.to_thread(_make_scratch_folder, unpacked)
        return await _run_child(request, blendfile, unpacked)
    finally:
        await asyncio.to_thread(delete_tree, unpacked, ignore_errors=True)


def _make_scratch_folder(folder: Path) -> None:
    folder.parent.mkdir(mode=PRIVATE_FOLDER_MODE, parents=True, exist_ok=True)
    make_folder(folder)


async def _run_child(
    request: messages.ScanRequest, blendfile: Path, unpacked: Path
) -> messages.ScanResult:
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "flamenco_p2p.submit.blend.scan_child",
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        limit=MAX_LINE,
        # The child's temporary files go into a folder that this process deletes, because a killed
        # child cannot clean up.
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
        with suppress(TimeoutError):  # A hung drive may delay even a kill.
            async with asyncio.timeout(drives.STOP_S):
                await process.communicate()


async def _next_line(lines: asyncio.StreamReader, reaching: str) -> bytes:
    while True:
        with suppress(TimeoutError):
            async with asyncio.timeout(drives.ASK_EVERY_S):
                return await lines.readline()
        await drives.require_answer(reaching)


async def _read_result(lines: asyncio.StreamReader, blendfile: Path) -> messages.ScanResult:
    files, places, reaching = [], {}, str(blendfile)
    while line := await _next_line(lines, reaching):
        match _decoder.decode(line):
            case messages.Reaching(folder=folder):
                reaching = os.fsdecode(folder)
            case messages.NeededFile() as file:
                files.append(file)
            case messages.CheckoutPlace(path=path, place=place):
                places[os.fsdecode(path).replace(os.sep, "/")] = place
            case messages.UnreadableBlend(why=why):
                raise Refused(f"“{blendfile}” cannot be submitted: {why}.")
            case messages.ScanResult() as result:
                return msgspec.structs.replace(result, files=files, places=places)
    raise InternalError(
        f"Scanning “{blendfile}” failed.",
        remedy="See the node's output. Scanning may need more memory.",
    )
