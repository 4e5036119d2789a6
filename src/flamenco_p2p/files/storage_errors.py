"""Turn the system's errors about stored files into messages for people."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from flamenco_p2p.farm.errors import FarmError, InternalError
from flamenco_p2p.system.errors import is_disk_full


class StorageFull(FarmError):
    """The disk has no space for a file."""

    status = 507


class StorageError(InternalError):
    """The storage folder cannot be used."""


@contextmanager
def as_storage_errors(folder: Path) -> Iterator[None]:
    """Turn system errors about a folder into `StorageFull` or `StorageError`."""
    try:
        yield
    except OSError as error:
        if is_disk_full(error):
            raise storage_full(folder) from error
        raise StorageError(
            f"Cannot use the storage folder “{folder}”: {error.strerror or error}.",
            remedy="Check this folder and its disk.",
        ) from error


def storage_full(folder: Path) -> StorageFull:
    """Return the error for a full disk."""
    return StorageFull(
        f"The disk with the storage folder “{folder}” is full.",
        remedy="Free some space, for example by deleting old jobs, and try again.",
    )
