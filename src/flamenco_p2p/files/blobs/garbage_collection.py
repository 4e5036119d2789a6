"""Delete blobs that have been unused for a long time, by mark and sweep.

A blob is used if a link below `jobs` leads to it. When in doubt it stays: links are recognised by
their text, so that it does not matter where a storage is mounted, and a plain file protects all
blobs of its size. `manager/files/shaman_storage` decides when to collect.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Container, Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from flamenco_p2p.farm.files import Blob, parse_blob
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.files.blobs.checkouts import blob_of_link
from flamenco_p2p.files.blobs.store import BlobStore

_BLOB: Final = lazy_pattern(r"([0-9]+)\.blob")


class DeletedBlobs(NamedTuple):
    """How many blobs were deleted, and their size."""

    blobs: int
    size_bytes: int


class CollectionStopped(Exception):
    """The collection was stopped. Blobs deleted by then were unused."""


class UsedBlobs(NamedTuple):
    """What checkouts use: linked blobs, and sizes of plain files, which may be copies of any."""

    linked: set[Blob]
    sizes: set[int]

    def has(self, blob: Blob) -> bool:
        """Return whether a blob is used, or may be."""
        return blob in self.linked or blob.size in self.sizes


def find_used_blobs(jobs: str, stop: Callable[[], bool] = lambda: False) -> UsedBlobs:
    """Return what the checkouts below a folder use. Raises `OSError` if it cannot be read."""
    used = UsedBlobs(set(), set())
    for entry in _walk(jobs, stop):
        with suppress(FileNotFoundError):  # the job was deleted meanwhile
            if not entry.is_symlink():
                used.sizes.add(entry.stat(follow_symlinks=False).st_size)
            elif (blob := blob_of_link(os.readlink(entry.path))) is not None:
                used.linked.add(blob)
    return used


def collect_garbage(
    blobs: BlobStore,
    jobs: str,
    before_s: float,
    stop: Callable[[], bool],
    protected: Container[Blob] = frozenset(),
) -> DeletedBlobs:
    """Delete unused blobs whose last use was before an instant (seconds since 1970).

    `protected`: blobs to keep for other reasons. Raises `OSError` if the folder `jobs` cannot be
    read; then nothing is deleted. Raises `CollectionStopped` soon after `stop` returns True.
    Blocks, maybe for minutes.
    """
    old = {blob for blob in iterate_blobs(blobs, stop) if blobs.is_old(blob, before_s)}
    if not old:
        return DeletedBlobs(0, 0)
    used = find_used_blobs(jobs, stop)
    count = size_bytes = 0
    for blob in old:
        _raise_if_stopped(stop)
        if not used.has(blob) and blob not in protected and blobs.delete(blob, before_s):
            count, size_bytes = count + 1, size_bytes + blob.size
    return DeletedBlobs(count, size_bytes)


def iterate_blobs(blobs: BlobStore, stop: Callable[[], bool] = lambda: False) -> Iterator[Blob]:
    """Yield all stored blobs."""
    with suppress(FileNotFoundError):
        for entry in _walk(blobs.stored_folder, stop):
            folder, name = os.path.split(entry.path)
            parent, rest = os.path.split(folder)
            if match := _BLOB.fullmatch(name):
                blob = parse_blob(os.path.basename(parent) + rest, match[1])
                if blob is not None:
                    yield blob


def _walk(root: str, stop: Callable[[], bool]) -> Iterator[os.DirEntry[str]]:
    """Yield everything below a folder except folders, without following links."""
    folders = [root]
    while folders:
        _raise_if_stopped(stop)
        folder = folders.pop()
        try:
            entries = os.scandir(folder)
        except FileNotFoundError:
            if folder == root:
                raise
            continue  # deleted meanwhile
        with entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    folders.append(entry.path)
                else:
                    yield entry


def _raise_if_stopped(stop: Callable[[], bool]) -> None:
    if stop():
        raise CollectionStopped
