"""Download all output files of a job as one zip archive, written while it is sent.

It may be of any size: only a part of a file is in memory at a time. Frames are compressed already,
so the archive only stores them.
"""

from __future__ import annotations

import asyncio
import time
import zipfile
from collections.abc import AsyncIterator
from typing import Final
from urllib.parse import quote

from aiohttp import hdrs, web

from flamenco_p2p.api.files.outputs import CHUNK_BYTES, ensure_local
from flamenco_p2p.api.request_context import FARM, Farm, job_in_path
from flamenco_p2p.api.streaming import disconnect
from flamenco_p2p.farm.errors import FarmError, Unknown
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.rules.files.platform_file_names import delivered_path
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.store.reads.files import ResultDetails

_PAGE_SIZE: Final = 500
_MISSING: Final = "missing files.txt"
_FIRST_YEAR: Final = 1980  # of zip archives


class _Pipe:
    """A file that keeps what is written to it until it is taken. It cannot seek."""

    def __init__(self) -> None:
        self._parts: list[bytes] = []

    def write(self, data: bytes) -> int:
        self._parts.append(bytes(data))
        return len(data)

    def flush(self) -> None:
        """Do nothing: `take` gets everything."""

    def take(self) -> bytes:
        """Return what was written since the last call."""
        taken, self._parts = b"".join(self._parts), []
        return taken


async def fetch_output_archive(request: web.Request) -> web.StreamResponse:
    """GET /api/p2p/v1/jobs/{job_id}/outputs.zip"""
    farm, job_id = request.app[FARM], job_in_path(request)
    job = await farm.manager.job_control.job(job_id)
    if not (await farm.manager.files.count_results(job_id)).files:
        raise Unknown(
            "This job has no files to download.",
            remedy="Wait for its first frame. If all machines use a shared folder, look there.",
        )
    name = quote(f"{job.spec.name}.zip", safe="")
    response = web.StreamResponse(
        headers={
            hdrs.CONTENT_TYPE: "application/zip",
            hdrs.CONTENT_DISPOSITION: f"attachment; filename*=UTF-8''{name}",
        }
    )
    await response.prepare(request)
    if request.method == hdrs.METH_HEAD:
        return response
    platform = "windows" if "Windows" in request.headers.get(hdrs.USER_AGENT, "") else ""
    try:
        async for part in _archive(farm, job_id, platform):
            await response.write(part)
    except FileNotFoundError:  # a file was deleted while it was sent
        disconnect(request)
    return response


async def _archive(farm: Farm, job: JobId, platform: str) -> AsyncIterator[bytes]:
    pipe, names, missing = _Pipe(), set[str](), list[str]()
    archive = zipfile.ZipFile(pipe, "w")  # type: ignore[call-overload]  # it needs no more methods
    async for details in _results(farm, job):
        file = details.result.file
        name = file.path if file.path not in names else f"task {details.result.task.no}/{file.path}"
        names.add(name)
        try:
            await ensure_local(farm, file.path, file.blob)
        except FarmError as error:
            missing.append(f"{name}: {error}")
            continue
        entry = zipfile.ZipInfo(delivered_path(name, platform), _date(details.at_ms))
        entry.external_attr = 0o644 << 16
        with archive.open(entry, "w", force_zip64=True) as target:
            for start in range(0, file.size, CHUNK_BYTES):
                size = min(CHUNK_BYTES, file.size - start)
                chunk = await asyncio.to_thread(farm.blobs.read, file.blob, start, size)
                await asyncio.to_thread(target.write, chunk)  # computes the checksum
                yield pipe.take()
    if missing:
        archive.writestr(_MISSING, "\n".join(missing))
    archive.close()
    yield pipe.take()


async def _results(farm: Farm, job: JobId) -> AsyncIterator[ResultDetails]:
    after = (0, "")
    while page := await farm.manager.files.result_details(job, after, _PAGE_SIZE):
        for details in page:
            if not is_range_file(details.result.file.path):
                yield details
        last = page[-1].result
        after = (last.task.no, last.file.path)


def _date(at_ms: int) -> tuple[int, int, int, int, int, int]:
    moment = time.localtime(at_ms / 1000)
    return (max(_FIRST_YEAR, moment.tm_year), *moment[1:6])
