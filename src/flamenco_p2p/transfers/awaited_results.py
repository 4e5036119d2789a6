"""Adds the results of the jobs that a job waits for to its checkout on this machine.

The outcome is an ordinary manifest, so its folder is laid out, shared and checked as any other.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple

from flamenco_p2p.farm.errors import TemporarilyUnavailable
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.task_file_provider import TaskFilesRequest
from flamenco_p2p.files.blobs.awaited_results import awaited_files
from flamenco_p2p.files.blobs.manifests import manifest_files, put_manifest
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.files.awaited_results import AwaitedFiles, place_results, require_files
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile


class TaskInputs(NamedTuple):
    """The files of a task. `is_shared`: the job's other tasks have the same ones."""

    manifest: Blob
    is_shared: bool


async def add_awaited_results(
    request: TaskFilesRequest,
    files: FileReads,
    blobs: BlobStore,
    fetch: Callable[[Iterable[Blob]], Awaitable[None]],
) -> TaskInputs:
    """Fetch what a task needs besides its job's own files, which are here. Raises `FarmError`."""
    listed = await blobs.in_thread(awaited_files, blobs, request.manifest)
    if not listed:
        return TaskInputs(request.manifest, is_shared=True)
    links = await files.links(request.task.job)
    added: dict[str, Blob] = {}
    required: list[tuple[AwaitedFiles, bool]] = []
    is_shared = True
    for job in sorted({one.job for one in listed}):  # the newest last
        own, link = [one for one in listed if one.job == job], links.get(job)
        by_frame, only_newer = link is not None and link.by_frame, own[0].only_newer
        results = await files.of_jobs_before.read(
            request.task, job, by_frame=by_frame, only_newer=only_newer
        )
        if link is not None and not results.is_done:  # requeued, or this node has yet to learn it
            raise TemporarilyUnavailable(f"The job “{own[0].job_name}” is not completed yet.")
        if only_newer and not results.files:
            continue
        added |= place_results(own, results.files)
        is_shared &= results.is_done and not results.is_part
        if link is not None:  # else somebody has let it continue anyway
            required += [(one, results.is_part) for one in own]

    if not (added or required):
        return TaskInputs(request.manifest, is_shared=True)

    def combine() -> Blob:
        places = {one.path: one.blob for one in manifest_files(blobs.path(request.manifest))}
        places |= added
        for one, is_part in required:
            require_files(one, places, by_frame=is_part)
        return put_manifest(blobs, (ManifestFile(path, *blob) for path, blob in places.items()))

    await fetch(added.values())
    return TaskInputs(await blobs.in_thread(combine), is_shared)
