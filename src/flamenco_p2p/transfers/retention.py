"""Find out which files this node must keep, and which it may delete once the farm knows.

It keeps the input files of active jobs that were submitted here or that few other nodes have,
undelivered results, and the results that active jobs which were submitted here have made or read,
since later tasks build on them. While files of a job or result are arriving, everything that was
used since is kept. `disk_cache` does the deleting.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Final

from msgspec import Struct, field

from flamenco_p2p import clock
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, NodeId
from flamenco_p2p.files.blobs.awaited_results import awaited_files
from flamenco_p2p.files.blobs.manifests import manifest_files
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.files.replica_placement import REPLICAS
from flamenco_p2p.store.reads.files import FileReads, JobResult, JobWithFiles
from flamenco_p2p.wire.files.checkout_manifest import BadManifest

UPLOAD_GRACE_S: Final = 3600.0  # how long uploads outlast a farm without a manager
CLOCK_TOLERANCE_S: Final = 60.0  # between disks and clocks


class JobRetention(Struct):
    """What this node keeps for a job. `is_releasable`: other nodes have the files, too."""

    job: JobId
    inputs_bytes: int = 0
    results_bytes: int = 0
    is_releasable: bool = False


class RetainedBlobs(Struct):
    """All blobs that this node keeps, as short digests: there may be a million."""

    of_jobs: dict[JobId, JobRetention] = field(default_factory=dict)
    _pinned: set[bytes] = field(default_factory=set)
    _releasable: dict[JobId, set[bytes]] = field(default_factory=dict)

    def __contains__(self, blob: object) -> bool:
        """Return whether a blob must stay as long as no job is released."""
        return isinstance(blob, Blob) and (
            (short := _short_digest(blob)) in self._pinned
            or any(short in digests for digests in self._releasable.values())
        )

    def for_job(self, job: JobId) -> JobRetention:
        """Return what is kept for a job."""
        return self.of_jobs.setdefault(job, JobRetention(job))

    def pin(self, blobs: Iterable[Blob]) -> int:
        """Keep these blobs; return their size in bytes."""
        return _add(self._pinned, blobs)

    def mark_releasable(self, job: JobId, blobs: Iterable[Blob]) -> int:
        """Keep these blobs until the job is released; return their size in bytes."""
        return _add(self._releasable.setdefault(job, set()), blobs)

    def is_pinned(self, blob: Blob) -> bool:
        """Return whether a blob must stay even if all jobs are released."""
        return _short_digest(blob) in self._pinned

    def releasable_jobs(self) -> list[JobId]:
        """Return the jobs whose files may be deleted once the farm knows."""
        return list(self._releasable)

    def release(self, job: JobId) -> None:
        """Stop keeping the files of a job, as the farm knows that they are deleted here."""
        del self._releasable[job]
        del self.of_jobs[job]

    def pin_job(self, job: JobId) -> None:
        """Keep the files of a job after all, as other nodes have given them up."""
        self._pinned |= self._releasable.pop(job)


def _short_digest(blob: Blob) -> bytes:
    return bytes.fromhex(blob.sha[:16])  # one blob in 10^19 is kept by mistake


def _add(digests: set[bytes], blobs: Iterable[Blob]) -> int:
    size = 0
    for blob in blobs:
        digests.add(_short_digest(blob))
        size += blob.size
    return size


class RetentionFinder:
    """Finds the blobs to keep. `up` returns the nodes that can be reached now."""

    def __init__(
        self, node: NodeId, files: FileReads, blobs: BlobStore, up: Callable[[], Collection[NodeId]]
    ) -> None:
        self._node = node
        self._files = files
        self._blobs = blobs
        self._up = up
        self._under_way: dict[object, float] = {}
        self._expected_uploads: dict[float, float] = {}
        self.unreported_since_s: Callable[[], float] = lambda: float("inf")
        """Since when this machine's worker has results of which the farm does not know yet."""

    @contextmanager
    def keep_incoming(self) -> Iterator[None]:
        """Keep all blobs that are stored or used while this context is open."""
        token = object()
        self._under_way[token] = clock.now_ms() / 1000
        try:
            yield
        finally:
            del self._under_way[token]

    def expect_upload(self, for_s: float = 0.0, grace_s: float = UPLOAD_GRACE_S) -> None:
        """Keep the files of an upload that began `for_s` seconds ago, until its job can exist."""
        now_s = clock.now_ms() / 1000
        self._expected_uploads[round(now_s - for_s, -1)] = now_s + grace_s

    def keep_since_s(self) -> float:
        """Return since when all used blobs must be kept, in seconds since 1970."""
        now_s = clock.now_ms() / 1000
        self._expected_uploads = {
            since: until for since, until in self._expected_uploads.items() if until > now_s
        }
        kept_since_s = (*self._under_way.values(), *self._expected_uploads)
        return min((self.unreported_since_s(), *kept_since_s)) - CLOCK_TOLERANCE_S

    def manifest_blobs(self, manifest: Blob) -> Iterable[Blob]:
        """Yield a manifest and the blobs it lists, as far as it can be read. Blocks."""
        yield manifest
        with suppress(FileNotFoundError, BadManifest):
            for file in manifest_files(self._blobs.path(manifest)):
                yield file.blob

    async def has_enough_replicas(self, job: JobId) -> bool:
        """Return whether enough other reachable nodes have a job's input files."""
        holders = await self._files.locations(job)
        return len((holders.keys() & set(self._up())) - {self._node}) >= REPLICAS

    async def find(self) -> RetainedBlobs:
        """Return the blobs that must be kept here now."""
        retained = RetainedBlobs()
        for job in await self._files.jobs_with_files():
            if not job.ended:
                await self._add_inputs(job, retained)
        async for page in self._files.undelivered_pages():
            for results in page:
                if self._node in results.holders:
                    retention = retained.for_job(results.task.job)
                    async for files in self._files.output_pages(results.task):
                        retention.results_bytes += retained.pin(file.blob for file in files)
        return retained

    async def find_of_all_jobs(self) -> RetainedBlobs:
        """Return the input files and results of all jobs, also of ended ones and in the bin."""
        named = RetainedBlobs()
        for job in await self._files.jobs_with_files():
            await asyncio.to_thread(named.pin, self.manifest_blobs(job.checkout.manifest))
            async for page in self._result_pages(job.job):
                named.pin(each.file.blob for each in page)
        return named

    async def _add_inputs(self, job: JobWithFiles, retained: RetainedBlobs) -> None:
        is_submitted_here = job.checkout.submitting_node == self._node
        if not is_submitted_here and self._node not in await self._files.locations(job.job):
            return
        blobs, retention = self.manifest_blobs(job.checkout.manifest), retained.for_job(job.job)
        if not is_submitted_here and await self.has_enough_replicas(job.job):
            retention.is_releasable = True
            retention.inputs_bytes = await asyncio.to_thread(
                retained.mark_releasable, job.job, blobs
            )
            return
        retention.inputs_bytes = await asyncio.to_thread(retained.pin, blobs)
        if not is_submitted_here:
            return
        for maker in {job.job, *await asyncio.to_thread(self._awaited_jobs, job.checkout.manifest)}:
            async for page in self._result_pages(maker):
                delivered = (each.file.blob for each in page if not each.away)
                retention.results_bytes += retained.pin(delivered)

    async def _result_pages(self, job: JobId) -> AsyncIterator[list[JobResult]]:
        after = (0, "")
        while page := await self._files.results(job, after):
            yield page
            after = (page[-1].task.no, page[-1].file.path)

    def _awaited_jobs(self, manifest: Blob) -> list[JobId]:
        with suppress(FileNotFoundError, Refused):
            return [one.job for one in awaited_files(self._blobs, manifest)]
        return []
