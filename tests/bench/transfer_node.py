"""Runs a node that only stores and transfers files, for `transfers`.

    python -m tests.bench.transfer_node NUMBER FOLDER HOST

It reads commands as lines of JSON from stdin, and answers in the same way.
"""

import asyncio
import json
import os
import resource
import sys
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

from aiohttp import web

from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.files.blobs.workspaces import Workspaces, manifest_files
from flamenco_p2p.files.raw_passes import RawPassFolder
from flamenco_p2p.rules.files.placement import ExpectedJob
from flamenco_p2p.store.local.digests import DigestCache
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.submit.blend.scan_messages import NeededFile
from flamenco_p2p.submit.file_upload import FileUpload, Progress
from flamenco_p2p.submit.upload_targets import LocalUploadTarget
from flamenco_p2p.system.disk import flush
from flamenco_p2p.transfers.disk_cache import DiskCache, LocationReporter
from flamenco_p2p.transfers.head_start import HeadStart
from flamenco_p2p.transfers.retention import RetentionFinder
from tests.bench.figures import percentile
from tests.unit.transfers.nodes_with_blobs import Node, app_of

BEAT_S = 0.05


@dataclass
class Other:
    """Id, name and address of another node."""

    id: NodeId
    name: str
    url: str


def processor_s() -> float:
    """Return the processor time of this process."""
    used = resource.getrusage(resource.RUSAGE_SELF)
    return used.ru_utime + used.ru_stime


async def record_delays(delays: list[float]) -> None:
    """Record the delay of the event loop until cancelled."""
    while True:
        before = time.perf_counter()
        await asyncio.sleep(BEAT_S)
        delays.append(time.perf_counter() - before - BEAT_S)


@asynccontextmanager
async def measured_delays() -> AsyncIterator[list[float]]:
    """Yield a list of the delays of the event loop during the context."""
    delays: list[float] = []
    async with asyncio.TaskGroup() as group:
        watching = group.create_task(record_delays(delays))
        yield delays
        watching.cancel()


class ProjectNode(Node):
    """A node that also submits projects and lays them out, without a farm."""

    def __init__(self, number: int, folder: Path) -> None:
        super().__init__([], number, folder)
        self.project = folder / "project"
        self.workspaces = Workspaces(folder / f"work-{number}", self.blobs, "linux")
        self.disk_cache = DiskCache(
            self.blobs, self.workspaces,
            RetentionFinder(self.id, cast("FileReads", None), self.blobs, tuple),
            LocationReporter(self.id, str), self.fetching, lambda: 100, folder / "jobs",
            RawPassFolder(folder / "raw-passes"),
        )  # fmt: skip
        self.head_start = HeadStart(
            self.blobs, self.fetching, self.disk_cache, self.peers, self.members
        )
        self.files: list[NeededFile] = []

    def make_project(self, files: int, mib: int) -> None:
        """Write files with new content, `mib` MiB in all."""
        self.project.mkdir(exist_ok=True)
        self.files = []
        for number in range(files):
            path = self.project / f"{number}.exr"
            with path.open("wb") as file:
                file.writelines(random_pieces(max(1, mib // files)))
            flush(path)
            status = path.stat()
            self.files.append(
                NeededFile(
                    path=bytes(path), place=path.name, size=status.st_size,
                    mtime_ns=status.st_mtime_ns, inode=status.st_ino,
                )
            )  # fmt: skip

    def clear(self) -> None:
        """Delete all blobs and checkouts."""
        for folder in self.workspaces.idle_inputs():
            self.workspaces.delete_inputs(folder.name)
        delete_tree(Path(self.blobs.stored_folder), has_other_record=True)

    async def submit(self, *, with_head_start: bool) -> Blob:
        """Store the project; return its manifest."""
        job = ExpectedJob(size_bytes=sum(file.size for file in self.files))
        target = LocalUploadTarget(self.blobs, self.name, self.disk_cache)
        with (
            closing(DigestCache(self.project / "digests.db", 0)) as digests,
        ):
            upload = FileUpload(target, digests, self.project, Progress())
            async with self.head_start.offering(lambda *_: with_head_start, job) as offer:
                return await upload.upload(self.files, offer)

    async def check_out(self, manifest: Blob) -> float:
        """Download a project and lay it out; return the seconds that the latter took."""
        await self.fetching.fetch([manifest])
        await self.fetching.fetch(file.blob for file in manifest_files(self.blobs.path(manifest)))
        before = time.perf_counter()
        await asyncio.to_thread(self.workspaces.enter, manifest.sha, manifest)
        self.workspaces.leave(manifest.sha)
        return time.perf_counter() - before


def random_pieces(mib: int) -> Iterator[bytes]:
    """Yield different pieces of one MiB."""
    piece = os.urandom(1 << 20)
    return (os.urandom(8) + piece[8:] for _ in range(mib))


async def execute(node: ProjectNode, command: dict[str, Any]) -> Any:
    """Execute a command; return its answer."""
    match command["do"]:
        case "meet":
            others = [Other(NodeId(bytes.fromhex(i)), n, u) for i, n, u in command["others"]]
            node.up[:] = [node, *cast("list[Node]", others)]
            return None
        case "make":
            return await asyncio.to_thread(node.blobs.put_pieces, random_pieces(command["mib"]))
        case "make-project":
            return await asyncio.to_thread(node.make_project, command["files"], command["mib"])
        case "submit":
            return await node.submit(with_head_start=command["head_start"])
        case "check-out":
            return await node.check_out(Blob(*command["manifest"]))
        case "clear":
            return await asyncio.to_thread(node.clear)
        case "rest":
            return processor_s()
        case "fetch":
            before, used_s = time.perf_counter(), processor_s()
            async with measured_delays() as delays:
                await node.fetching.fetch([Blob(*blob) for blob in command["blobs"]])
            return {
                "seconds": time.perf_counter() - before,
                "processor_s": processor_s() - used_s,
                "late_s": percentile(delays or [0.0], 0.99),  # none, if it ended within a beat
                "memory_mib": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024,
            }
        case unknown:
            raise ValueError(unknown)


async def main() -> None:
    """Serve files, and execute commands until stdin ends."""
    number, folder, host = sys.argv[1:]
    node = ProjectNode(int(number), Path(folder))
    runner = web.AppRunner(app_of(node), access_log=None)
    await runner.setup()
    await web.TCPSite(runner, host, 0).start()
    print_answer([node.id.hex(), node.name, f"http://{host}:{runner.addresses[0][1]}"])
    async with node.peers:
        while line := await asyncio.to_thread(sys.stdin.readline):
            print_answer(await execute(node, json.loads(line)))
    await runner.cleanup()
    node.threads.shutdown()
    node.lines.shutdown()


def print_answer(answer: Any) -> None:
    """Print an answer as a line of JSON."""
    print(json.dumps(answer), flush=True)  # noqa: T201 -- the parent process reads it


if __name__ == "__main__":
    asyncio.run(main())
