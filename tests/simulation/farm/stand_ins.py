"""What a node has instead of child processes, connections and the files of logs."""

import asyncio
from contextlib import asynccontextmanager
from functools import cache
from pathlib import Path

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.compiler import messages
from flamenco_p2p.compiler.job_compiler import CompiledJob
from flamenco_p2p.compiler.script_runner import ScriptRunner
from flamenco_p2p.farm.events import StallsReported
from flamenco_p2p.files.blobs.staging import set_integrity_mark
from flamenco_p2p.rules.files.placement import DiskQuota
from flamenco_p2p.transfers import disk_cache, download, stall_reports
from flamenco_p2p.transfers.file_locations import NoSource
from tests.simulation.farm.virtual_time import now_s


@cache
def _scripts():
    return ScriptRunner(messages.StartUp([str(bundled_folder("jobtypes"))], messages.Limits()))


@cache
def _job_type(name):
    return _scripts()._answer(messages.Describe(name))


class Compiler:
    """Runs the real job types in this process, once for the same settings."""

    _compiled = {}  # noqa: RUF012 -- for all runs

    async def job_type(self, name):
        return _job_type(name)

    @asynccontextmanager
    async def compile(self, request):
        if (key := (request.type, request.settings)) not in self._compiled:
            head = _scripts()._answer(messages.Compile(request))
            self._compiled[key] = head, [*_scripts()._pages]
        head, pages = self._compiled[key]

        async def each():
            for page in pages:
                yield page

        await asyncio.sleep(0.01)
        yield CompiledJob(**structs.asdict(head) | {"name": request.name}, pages=each())


class NoLogs:
    def append_buffered(self, *_):
        pass

    async def append(self, *_, **__):
        pass

    append_each = delete_job = append


def store_blob(blobs, blob, content):
    if not blobs.has(blob):
        (path := Path(blobs.path(blob))).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        set_integrity_mark(str(path))


class Downloader(download.Downloader):
    """Copies blobs from the machines that it reaches, which takes the machine's `download_s`."""

    node = None

    def _source(self, blob):
        return next((one for one in self.node.peers() if one.blobs.has(blob)), None)

    async def fetch(self, wanted, _on_progress=None, *, idle_timeout_s=60.0, is_stranded=bool):
        began_s = now_s()
        while missing := sorted(await asyncio.to_thread(self.blobs.missing, wanted := [*wanted])):
            offered = any(map(self._source, missing))
            await asyncio.sleep(self.node.machine.hardware.download_s if offered else 1)
            for blob in missing:
                if source := self._source(blob):
                    store_blob(self.blobs, blob, source.blobs.read(blob, 0, blob.size))
                    self.stalls.note_progress(blob)
                    continue
                self.stalls.note_failure(blob, began_s)
                if now_s() - began_s > (5 if is_stranded() else idle_timeout_s):
                    raise NoSource(blob, 0)

    async def unavailable(self, blobs, *, if_silent=False):
        if len(self._members()) > len(self.node.peers()) and not if_silent:
            return set()
        return {blob for blob in blobs if self._source(blob) is None}


class DiskCache(disk_cache.DiskCache):
    """Of a disk that is never full."""

    async def share(self):
        return DiskQuota(0, 2**40, 2**40)

    async def run(self):
        pass


class LocationReporter(disk_cache.LocationReporter):
    node = None

    async def report_now(self, locations):
        request = clock.fresh_request_id()
        async with self._in_order:
            await self.node.call(
                lambda to: to.manager.output_tracking.record_locations(
                    self._node, locations, request
                )
            )

    async def run(self):
        while await self._wake_up.wait():
            self._wake_up.clear()
            await self.send_pending()
            await asyncio.sleep(disk_cache.GATHER_S)


class StallReporter(stall_reports.StallReporter):
    node = None

    async def _send(self, stalls):
        async def handle(manager):
            manager.bus.publish([StallsReported(node=self._node, stalls=stalls)])

        await self.node.call(handle)
