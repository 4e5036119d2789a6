"""Checkouts are complete, stay inside their folder, and deletion never affects other files."""

import errno
import hashlib
import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.checkouts import (
    CheckoutConflict,
    CheckoutRecord,
    Checkouts,
    FilesMissing,
    blob_of_link,
)
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.files.file_names import InvalidPath
from flamenco_p2p.system.disk import delete_file
from tests.unit.files.blobs.test_store import blob_of

pytestmark = pytest.mark.on_windows


class Storage:
    """A storage with blobs and checkouts."""

    def __init__(self, root: Path, threads: ThreadPoolExecutor) -> None:
        self.root = root
        self.jobs = root / "jobs"
        self.blobs = BlobStore(root / "file-store", "anna", threads)
        self.checkouts = Checkouts(self.jobs, self.blobs)

    def blob(self, text: str) -> Blob:
        """Store a text."""
        data = text.encode()
        blob = Blob(hashlib.sha256(data).hexdigest(), len(data))
        path = Path(self.blobs.path(blob))
        path.parent.mkdir(parents=True, exist_ok=True)
        if not path.exists():
            path.write_bytes(data)
        return blob

    def create(self, wanted: str, *paths: str, request: str = "") -> str:
        """Create a checkout of files that contain their own paths."""
        files = [(self.blob(path), path) for path in paths]
        return self.checkouts.create(wanted, files, request or f"request for {wanted}")

    def all(self) -> list[str]:
        """Return everything in the folder of checkouts."""
        return sorted(path.relative_to(self.jobs).as_posix() for path in self.jobs.rglob("*"))


@pytest.fixture
def storage(tmp_path: Path) -> Iterator[Storage]:
    """Return an empty storage."""
    with ThreadPoolExecutor(1) as threads:
        yield Storage(tmp_path / "storage", threads)


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_files_are_laid_out_as_relative_links(storage: Storage, tmp_path: Path) -> None:
    place = storage.create("my job", "scene.blend", "textures/wood/a.png")
    assert place == "my job"
    link = storage.jobs / "my job/textures/wood/a.png"
    target = link.readlink().as_posix()
    assert target.startswith("../../../../file-store/stored/")
    assert blob_of_link(target) == storage.blob("textures/wood/a.png")
    storage.root.rename(tmp_path / "mounted elsewhere")
    assert (tmp_path / "mounted elsewhere/jobs/my job/scene.blend").read_text() == "scene.blend"


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_files_that_blender_opens_for_writing_are_copies(storage: Storage) -> None:
    baked = "bake/1/meta/00001_00000.json"
    storage.create("job", "a.blend", baked, "z.png")
    assert not (storage.jobs / "job" / baked).is_symlink()
    assert (storage.jobs / "job" / baked).stat().st_mode & 0o200
    assert (storage.jobs / "job/z.png").is_symlink()
    assert storage.checkouts.remove("job")
    assert storage.all() == []


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_links_work_if_the_folder_of_jobs_is_a_link(storage: Storage, tmp_path: Path) -> None:
    (tmp_path / "big disk/jobs").mkdir(parents=True)
    storage.root.mkdir()
    storage.jobs.symlink_to(tmp_path / "big disk/jobs")
    storage.create("a/b", "x.blend")
    assert (tmp_path / "big disk/jobs/a/b/x.blend").read_text() == "x.blend"


def test_a_taken_name_gets_a_suffix(storage: Storage) -> None:
    assert storage.create("job", "a", request="1") == "job"
    second = storage.create("job", "b", request="2")
    assert second.startswith("job-")
    assert len(second) == len("job-") + 4
    assert (storage.jobs / "job/a").read_text() == "a"
    assert (storage.jobs / second / "b").read_text() == "b"


def test_a_repeated_request_makes_no_second_checkout(storage: Storage) -> None:
    storage.create("job", "a", request="1")
    second = storage.create("job", "b", request="2")
    assert storage.create("job", "b", request="2") == second
    assert storage.create("job", "a", request="1") == "job"
    assert len(list(storage.jobs.iterdir())) == 2


def test_a_checkout_cannot_contain_another_one(storage: Storage) -> None:
    storage.create("a", "x")
    with pytest.raises(CheckoutConflict):
        storage.create("a/b", "y")
    assert storage.all() == ["a", "a/x"]


def test_a_folder_may_contain_several_checkouts(storage: Storage) -> None:
    storage.create("show/shot 1", "x")
    storage.create("show/shot 2", "x")
    assert storage.create("show", "x").startswith("show-")


def test_the_path_of_a_deleted_checkout_can_be_used_again(storage: Storage) -> None:
    storage.create("a", "x")
    delete_file(storage.jobs / "a/x")
    (storage.jobs / "a").rmdir()
    assert storage.create("a/b", "y") == "a/b"


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_a_checkout_is_not_created_through_a_link(storage: Storage, tmp_path: Path) -> None:
    storage.jobs.mkdir(parents=True)
    (storage.jobs / "away").symlink_to(tmp_path)
    with pytest.raises(CheckoutConflict):
        storage.create("away/job", "x")
    assert not (tmp_path / "job").exists()


def test_missing_files_are_named_and_nothing_is_created(storage: Storage) -> None:
    files = [(storage.blob("a"), "a")] + [(Blob("0" * 64, n), f"missing {n}") for n in range(12)]
    with pytest.raises(FilesMissing, match=r"12 files.*“missing 0”.*“missing 9” and 2 more") as no:
        storage.checkouts.create("job", files, "1")
    assert no.value.status == 424
    assert not storage.jobs.exists()


@pytest.mark.parametrize("path", ["../x", "/x", "a/../../x", "C:/x", "a\\b", "a//b", "a\0b"])
def test_a_path_outside_of_the_checkout_is_refused(storage: Storage, path: str) -> None:
    with pytest.raises(InvalidPath):
        storage.checkouts.create("job", [(storage.blob("x"), path)], "1")
    assert not storage.jobs.exists()


@pytest.mark.parametrize(
    "files",
    [[("a", "x"), ("b", "x")], [("a", "x"), ("b", "x/y")], [("b", "x/y"), ("a", "x")]],
)
def test_two_files_with_one_path_are_refused(
    storage: Storage, files: list[tuple[str, str]]
) -> None:
    storage.create("show/job", "other", request="1")
    with pytest.raises(CheckoutConflict):
        storage.checkouts.create(
            "show/job", [(storage.blob(text), path) for text, path in files], "2"
        )
    assert storage.all() == ["show", "show/job", "show/job/other"]
    with pytest.raises(CheckoutConflict):
        storage.checkouts.create("new/job", [(storage.blob(t), p) for t, p in files], "3")
    assert storage.all() == ["show", "show/job", "show/job/other"]


def test_the_same_file_may_be_listed_twice(storage: Storage) -> None:
    assert storage.create("job", "x", "x") == "job"


def test_a_disk_without_links_gets_copies(
    storage: Storage, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_links(*_: object) -> None:
        raise OSError(errno.EOPNOTSUPP, "no links here")

    monkeypatch.setattr(os, "symlink", no_links)
    storage.create("hard", "a/x", "a/x", "y")
    monkeypatch.setattr(os, "link", no_links)
    storage.create("copied", "a/x", "a/x", "y")
    for job in ("hard", "copied"):
        assert (storage.jobs / job / "a/x").read_text() == "a/x"
        assert not (storage.jobs / job / "a/x").is_symlink()
        assert storage.checkouts.remove(job)
    assert storage.all() == []


# --- deleting


def test_only_the_given_checkout_is_deleted(storage: Storage) -> None:
    storage.create("show/a", "x", "deep/er/y")
    storage.create("show/b", "x")
    storage.create("c", "x")
    assert storage.checkouts.remove("show/a")
    assert storage.all() == ["c", "c/x", "show", "show/b", "show/b/x"]
    assert storage.checkouts.remove("show/b")
    assert storage.all() == ["c", "c/x"]
    assert not storage.checkouts.remove("show/b")


@pytest.mark.parametrize(
    "place", ["", ".", "..", "/", "../jobs", "show", "show/", "show/.", "a/../b", "nobody's", "x\0",
              "show/a/..", "./show/a", "SHOW/A", "../file-store", "/etc", "\ud800"],
)  # fmt: skip
def test_other_folders_are_never_deleted(storage: Storage, place: str) -> None:
    storage.create("show/a", "x")
    (storage.jobs / "nobody's").mkdir()
    (storage.jobs / "nobody's/x").symlink_to("../show/a/x")
    before = storage.all()
    assert not storage.checkouts.remove(place)
    assert storage.all() == before
    assert storage.blobs.has(storage.blob("x"))


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_other_files_in_a_checkout_stay(storage: Storage) -> None:
    storage.create("job", "scene.blend", "textures/a.png")
    (storage.jobs / "job/render").mkdir()
    (storage.jobs / "job/render/0001.png").write_bytes(b"a frame")
    (storage.jobs / "job/mine").symlink_to("/etc")
    assert storage.checkouts.remove("job")
    assert storage.all() == ["job", "job/mine", "job/render", "job/render/0001.png"]


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_a_checkout_that_was_replaced_by_a_link_is_kept(storage: Storage, tmp_path: Path) -> None:
    storage.create("job", "x")
    (storage.jobs / "job").rename(tmp_path / "archive")
    (storage.jobs / "job").symlink_to(tmp_path / "archive")
    assert not storage.checkouts.remove("job")
    assert (tmp_path / "archive/x").is_symlink()


def test_an_incomplete_checkout_is_deleted_after_a_day(storage: Storage) -> None:
    storage.create("whole", "x")
    storage.create("half", "x")
    assert storage.blobs.touch_intact(blob_of(b"x"))  # marks it, as an upload does
    storage.checkouts._write_record(CheckoutRecord(place="half", request="1", whole=False))
    storage.checkouts.remove_abandoned(time.time() + 23 * 3600)
    assert (storage.jobs / "half").exists()
    storage.checkouts.remove_abandoned(time.time() + 25 * 3600)
    assert storage.all() == ["whole", "whole/x"]


def test_the_checkout_of_a_file_is_found(storage: Storage) -> None:
    storage.create("show/a", "x.blend")
    assert storage.checkouts.checkout_containing("show/a/x.blend") == "show/a"
    assert storage.checkouts.checkout_containing("show/b/x.blend") is None
    assert storage.checkouts.checkout_containing("../show/a") is None
