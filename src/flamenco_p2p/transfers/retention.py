"""Find out which files this node must keep, and which it may delete after telling the farm.

A node keeps the input files of active jobs that were submitted here, or that too few other nodes
have. It keeps undelivered results, and uploads whose job does not exist yet. For active jobs that
were submitted here, it also keeps the results that they have made or read, since later tasks build
on them.

`files/blobs/staging` protects the blobs that running tasks and transfers use. `disk_cache` does the
deleting.
"""

import asyncio
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from msgspec import Struct, field

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, NodeId
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import awaited_files, manifest_files
from flamenco_p2p.rules.files.placement import REPLICAS
from flamenco_p2p.store.reads.files import FileReads, JobWithFiles
from flamenco_p2p.wire.files.checkout_manifest import BadManifest

UPLOAD_GRACE_S: Final = 3600.0  # Uploads are kept this long while no manager accepts their job.
CLOCK_TOLERANCE_S: Final = 60.0  # The times of files may differ this much from the clock.


class JobRetention(Struct):
    """How many bytes this node keeps for one job."""

    job: JobId
    inputs_bytes: int = 0
    results_bytes: int = 0
    is_releasable: bool = False  # True if enough other nodes have the input files, too.


class RetainedBlobs(Struct):
    """All blobs that this node must keep. There may be a million, so their digests are shortened.

    A *pinned* blob always stays. The blobs of a *releasable* job may be deleted once the job is
    released, which tells the farm that this node gives them up.
    """

    of_jobs: dict[JobId, JobRetention] = field(default_factory=dict)
    manifests: dict[JobId, Blob] = field(default_factory=dict)  # Only releasable jobs are listed.
    _pinned: set[bytes] = field(default_factory=set)
    _releasable: dict[JobId, set[bytes]] = field(default_factory=dict)

    def __contains__(self, blob: object) -> bool:
        """Return whether a blob must stay as long as no job is released."""
        return isinstance(blob, Blob) and (
            (short := _short_digest(blob)) in self._pinned
            or any(short in digests for digests in self._releasable.values())
        )

    def for_job(self, job: JobId) -> JobRetention:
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

    def releasable_jobs(self, blobs: Iterable[Blob]) -> list[JobId]:
        """Return the releasable jobs that keep some of these blobs.

        The jobs with enough copies elsewhere come first, and those of which this node has the
        second copy come last.
        """
        wanted = set(map(_short_digest, blobs))
        jobs = (job for job, digests in self._releasable.items() if not digests.isdisjoint(wanted))
        return sorted(jobs, key=lambda job: not self.of_jobs[job].is_releasable)

    def release(self, job: JobId) -> None:
        del self._releasable[job]
        del self.of_jobs[job]


def _short_digest(blob: Blob) -> bytes:
    # A collision has a chance of 1 in 10^19, and would only keep a blob for longer.
    return bytes.fromhex(blob.sha[:16])


def _add(digests: set[bytes], blobs: Iterable[Blob]) -> int:
    size = 0
    for blob in blobs:
        digests.add(_short_digest(blob))
        size += blob.size
    return size


@dataclass(eq=False)
class RetentionFinder:
    _node: NodeId
    _files: FileReads
    _blobs: BlobStore
    _up: Callable[[], Collection[NodeId]]  # Returns the nodes that can be reached now.

    def __post_init__(self) -> None:
        self._started_s = clock.steady_s()
        self._offered_ms: dict[Blob, int] = {}
        self._last_offer_s = 0.0
        self._finding = asyncio.Lock()
        self._expected_uploads: dict[float, float] = {}
        self.unreported_since_s: Callable[[], float] = lambda: float("inf")
        """Returns the time since which this node's worker has results that it has not reported."""

    def keep_offered(self, blobs: Collection[Blob], for_s: float = 0.0) -> None:
        """Keep blobs of an upload that began `for_s` seconds ago, until its job has them."""
        self._forget_old_offers()
        self._last_offer_s = clock.steady_s()
        self._offered_ms |= dict.fromkeys(blobs, clock.now_ms())
        # If the upload began before this node started, its first blobs are unknown here.
        if blobs and self._last_offer_s - for_s < self._started_s:
            self.expect_upload(for_s)

    def _forget_old_offers(self) -> None:
        if clock.steady_s() - self._last_offer_s > UPLOAD_GRACE_S:
            self._offered_ms.clear()

    async def _end_upload(self, job: JobWithFiles) -> None:
        """Stop protecting the uploaded blobs of a job, now that the job itself keeps them.

        An upload ends with the manifest, so blobs that were offered later belong to another upload.
        """
        last_ms = self._offered_ms.get(manifest := job.checkout.manifest)
        if last_ms is None or last_ms > job.created_ms:
            return
        if job.ended or self._node in await self._files.locations(job.job):
            for blob in await asyncio.to_thread(list, self.manifest_blobs(manifest)):
                if self._offered_ms.get(blob, 0) <= last_ms:
                    self._offered_ms.pop(blob, None)

    def expect_upload(self, for_s: float = 0.0, grace_s: float = UPLOAD_GRACE_S) -> None:
        """Keep the files of an upload that began `for_s` seconds ago, for another `grace_s`."""
        now_s = clock.now_ms() / 1000
        self._expected_uploads[round(now_s - for_s, -1)] = now_s + grace_s

    def keep_since_s(self) -> float:
        """Return a time, in seconds since 1970, such that every blob used since then must stay."""
        now_s = clock.now_ms() / 1000
        self._expected_uploads = {
            since: until for since, until in self._expected_uploads.items() if until > now_s
        }
        return min((self.unreported_since_s(), *self._expected_uploads)) - CLOCK_TOLERANCE_S

    def manifest_blobs(self, manifest: Blob) -> Iterable[Blob]:
        """Yield a manifest's own blob, and the blobs that it lists if it can be read. Blocks."""
        yield manifest
        with suppress(FileNotFoundError, BadManifest):
            for file in manifest_files(self._blobs.path(manifest)):
                yield file.blob

    async def other_holders(self, job: JobId) -> set[NodeId]:
        """Return the other reachable nodes that have reported a job's input files."""
        holders = await self._files.locations(job)
        return (holders.keys() & set(self._up())) - {self._node}

    async def find(self, replicas: int = REPLICAS) -> RetainedBlobs:
        """Return the blobs to keep now.

        A job's input files are releasable if at least `replicas` other nodes have them.
        """
        # A concurrent call could end the protection of an upload whose job this call has not seen.
        async with self._finding:
            retained = RetainedBlobs()
            self._forget_old_offers()
            for job in await self._files.jobs_with_files():
                await self._end_upload(job)
                if not job.ended:
                    await self._add_inputs(job, retained, replicas)
                if job.has_work:
                    await self._add_delivered(job, retained)
            await asyncio.to_thread(retained.pin, list(self._offered_ms))
            async for page in self._files.undelivered_pages():
                for results in page:
                    if self._node in results.holders:
                        retention = retained.for_job(results.task.job)
                        files = await self._files.outputs(results.task)
                        retention.results_bytes += retained.pin(file.blob for file in files)
            return retained

    async def find_of_all_jobs(self) -> RetainedBlobs:
        """Return the input files and results of all jobs, including ended and deleted jobs."""
        named = RetainedBlobs()
        for job in await self._files.jobs_with_files():
            await asyncio.to_thread(named.pin, self.manifest_blobs(job.checkout.manifest))
            async for page in self._files.result_pages(job.job):
                named.pin(each.file.blob for each in page)
        return named

    async def _add_inputs(self, job: JobWithFiles, retained: RetainedBlobs, replicas: int) -> None:
        is_submitted_here = job.checkout.submitting_node == self._node
        manifest, others = job.checkout.manifest, len(await self.other_holders(job.job))
        if not is_submitted_here and self._node not in await self._files.locations(job.job):
            are_here = map(self._blobs.has, self.manifest_blobs(manifest))
            # If no other node has the files, an unreported copy here is the only one, and stays.
            if others or not await asyncio.to_thread(all, are_here):
                return
        blobs, retention = self.manifest_blobs(manifest), retained.for_job(job.job)
        if not is_submitted_here and others >= replicas:
            retention.is_releasable = others >= REPLICAS
            retained.manifests[job.job] = manifest
            retention.inputs_bytes = await asyncio.to_thread(
                retained.mark_releasable, job.job, blobs
            )
            return
        retention.inputs_bytes = await asyncio.to_thread(retained.pin, blobs)

    async def _add_delivered(self, job: JobWithFiles, retained: RetainedBlobs) -> None:
        """Keep a job's delivered results for its later tasks.

        The submitting node keeps them. Other nodes keep them only while that node is away.
        """
        if job.checkout.submitting_node == self._node:
            before = await asyncio.to_thread(self._awaited_jobs, job.checkout.manifest)
            for maker in {job.job, *before}:
                async for page in self._files.result_pages(maker):
                    delivered = (one.file.blob for one in page if not one.state.is_undelivered)
                    retained.for_job(job.job).results_bytes += retained.pin(delivered)
        elif job.checkout.submitting_node not in self._up():
            awaited = await self._files.awaited_tasks(job.job)
            async for page in self._files.result_pages(job.job):
                retained.pin(each.file.blob for each in page if each.task in awaited)

    def _awaited_jobs(self, manifest: Blob) -> list[JobId]:
        with suppress(FileNotFoundError, Refused):
            return [one.job for one in awaited_files(self._blobs, manifest)]
        return []
