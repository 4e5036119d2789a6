"""Unused blobs are deleted; when in doubt, they stay."""

import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.checkouts import CollectionStopped, DeletedBlobs, collect_garbage
from tests.unit.files.blobs.test_checkouts import Storage

pytestmark = pytest.mark.on_windows

OLD_S = time.time() - 100_000


@pytest.fixture
def storage(tmp_path: Path) -> Iterator[Storage]:
    """Return a storage with a folder for jobs."""
    with ThreadPoolExecutor(1) as threads:
        storage = Storage(tmp_path / "storage", threads)
        storage.jobs.mkdir(parents=True)
        yield storage


def old_blob(storage: Storage, text: str) -> Blob:
    """Store a text whose last use was long ago."""
    blob = storage.blob(text)
    os.utime(storage.blobs.path(blob), (OLD_S, OLD_S))
    return blob


def age(storage: Storage) -> None:
    """Make the last use of all blobs long ago."""
    for path in Path(storage.blobs.stored_folder).rglob("*.blob"):
        os.utime(path, (OLD_S, OLD_S))


def sweep(storage: Storage, jobs: Path | None = None) -> DeletedBlobs:
    """Delete blobs that were not used for a day."""
    before_s = time.time() - 86_400
    return collect_garbage(storage.blobs, str(jobs or storage.jobs), before_s, lambda: False)


def test_old_blobs_that_no_job_uses_are_deleted_with_their_folders(storage: Storage) -> None:
    old_blob(storage, "old")
    storage.blob("young")
    assert sweep(storage) == DeletedBlobs(1, 3)
    assert len(list(Path(storage.blobs.stored_folder).rglob("*"))) == 3


def test_blobs_in_checkouts_stay(storage: Storage) -> None:
    storage.create("job", "deep/down/x")
    age(storage)
    assert sweep(storage) == DeletedBlobs(0, 0)
    storage.checkouts.remove("job")
    assert sweep(storage) == DeletedBlobs(1, 11)


@pytest.mark.parametrize("which", ["storage", "jobs"])
@pytest.mark.not_in_wine("it makes no symbolic links")
def test_used_blobs_stay_if_a_parent_folder_is_a_link(
    storage: Storage, tmp_path: Path, which: str
) -> None:
    storage.create("job", "x")
    age(storage)
    folder = storage.root if which == "storage" else storage.jobs
    folder.rename(tmp_path / "real")
    folder.symlink_to(tmp_path / "real")
    assert sweep(storage) == DeletedBlobs(0, 0)


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_absolute_links_of_another_mount_protect_blobs(storage: Storage) -> None:
    blob = old_blob(storage, "x")
    path = f"/Volumes/farm/file-store/stored/{blob.sha[:2]}/{blob.sha[2:]}/{blob.size}.blob"
    (storage.jobs / "x").symlink_to(path)
    assert sweep(storage) == DeletedBlobs(0, 0)


def test_plain_copies_protect_blobs(storage: Storage) -> None:
    old_blob(storage, "copied")
    old_blob(storage, "unused!")
    (storage.jobs / "job").mkdir()
    (storage.jobs / "job/copy").write_text("copied")
    assert sweep(storage) == DeletedBlobs(1, 7)


def test_nothing_is_deleted_if_the_checkouts_cannot_be_read(storage: Storage) -> None:
    blob = old_blob(storage, "x")
    with pytest.raises(FileNotFoundError):
        sweep(storage, storage.jobs / "missing")
    assert storage.blobs.has(blob)


def test_a_blob_that_is_used_during_the_collection_stays(storage: Storage) -> None:
    blob = old_blob(storage, "x")
    looks = iter([False] * 4)  # the last one is just before the deletion

    def use_at_the_last_moment() -> bool:
        if next(looks, None) is None:
            storage.blobs.touch(blob)
        return False

    collect_garbage(storage.blobs, str(storage.jobs), time.time() - 86_400, use_at_the_last_moment)
    assert storage.blobs.has(blob)


def test_other_files_are_kept(storage: Storage) -> None:
    old_blob(storage, "x")
    odd = Path(storage.blobs.stored_folder, "README.txt")
    odd.write_text("hello")
    os.utime(odd, (OLD_S, OLD_S))
    assert sweep(storage) == DeletedBlobs(1, 1)
    assert odd.exists()


def test_the_collection_can_be_stopped(storage: Storage) -> None:
    old_blob(storage, "x")
    with pytest.raises(CollectionStopped):
        collect_garbage(storage.blobs, str(storage.jobs), time.time(), lambda: True)


def test_a_store_may_be_empty(storage: Storage) -> None:
    assert sweep(storage) == DeletedBlobs(0, 0)
