"""Results are delivered to the output folder, and no file of the artist is ever lost."""

import errno
import os
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from flamenco_p2p.common.results.marks import set_output_mark
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.files.output_folder import (
    DeliveredFile,
    DiskNotMounted,
    Undeliverable,
    Unwritable,
    deliver_file,
)
from flamenco_p2p.rules.files.file_names import InvalidPath
from flamenco_p2p.store.local.output_folders import OutputFolders
from tests.support.failing_calls import where_calls_fail
from tests.unit.files.blobs.test_store import blob_of

pytestmark = pytest.mark.on_windows

JOB, OTHER_JOB = JobId(b"1" * 16), JobId(b"2" * 16)


class OutputFolder:
    """An output folder, and results for it."""

    def __init__(self, folder: Path, homes: OutputFolders, platform: str = "linux") -> None:
        self.platform = platform
        self.folder = folder / "renders"
        self.homes = homes
        self._blobs = folder

    def put(
        self, path: str, text: str, job: JobId = JOB, disk: Path | None = None, **more: int
    ) -> DeliveredFile:
        """Deliver a text."""
        blob = blob_of(text.encode())
        source = self._blobs / blob.sha
        source.write_text(text)
        records = self.homes.deliveries_of(job)
        return deliver_file(
            self.folder, path, blob, str(source), records, self.platform, disk=disk, **more
        )

    def files(self) -> dict[str, str]:
        """Return all files in the folder."""
        paths = [path for path in self.folder.rglob("*") if path.is_file()]
        return {path.relative_to(self.folder).as_posix(): path.read_text() for path in paths}


@pytest.fixture
def home(tmp_path: Path) -> Iterator[OutputFolder]:
    """Return an output folder that does not exist yet."""
    with closing(OutputFolders(tmp_path / "homes.db")) as homes:
        yield OutputFolder(tmp_path, homes)


def test_results_are_delivered_and_the_artist_may_change_them(home: OutputFolder) -> None:
    put = home.put("shot/0001.png", "frame")
    assert put == DeliveredFile(home.folder / "shot/0001.png", is_renamed=False)
    assert home.put("shot/0001.png", "frame") == put, "it is there"
    put.path.write_text("painted over")
    assert home.files() == {"shot/0001.png": "painted over"}


def test_a_delivered_file_is_replaced_by_a_newer_result(home: OutputFolder) -> None:
    home.put("0001.png", "old")
    assert not home.put("0001.png", "newer").is_renamed
    assert home.files() == {"0001.png": "newer"}


def test_a_job_never_replaces_the_file_of_another_one(home: OutputFolder) -> None:
    home.put("0001.png", "first")
    assert home.put("0001.png", "second", OTHER_JOB).is_renamed
    home.put("0001.png", "first, again")
    home.put("0001.png", "second, again", OTHER_JOB)
    assert home.files() == {"0001.png": "first, again", "0001 (farm).png": "second, again"}


def test_a_delivered_frame_that_has_become_empty_is_replaced(home: OutputFolder) -> None:
    home.put("0001.png", "frame").path.write_text("")
    (home.folder / "0002.png").write_text("")  # as while another program saves it
    home.put("0001.png", "again")
    home.put("0002.png", "frame")
    assert home.files() == {"0001.png": "again", "0002.png": "", "0002 (farm).png": "frame"}


def test_equal_frames_of_two_jobs_are_one_file_until_one_of_them_changes(
    home: OutputFolder,
) -> None:
    for job in (JOB, OTHER_JOB):
        assert not home.put("0001.png", "frame", job).is_renamed
    home.put("0001.png", "brighter")
    assert home.files() == {"0001.png": "frame", "0001 (farm).png": "brighter"}


@pytest.mark.parametrize("acts_before", [0, 1])
def test_no_file_stays_under_the_mount_point_of_an_unplugged_disk(
    home: OutputFolder, monkeypatch: pytest.MonkeyPatch, acts_before: int
) -> None:
    """The disk goes before the delivery, or during it."""
    disk = home.folder.parent
    looks = iter([True] * acts_before)
    monkeypatch.setattr(os.path, "ismount", lambda path: path == disk and next(looks, False))
    with pytest.raises(DiskNotMounted, match="nothing is mounted"):
        home.put("shot/0001.png", "frame", disk=disk)
    assert not home.folder.exists()
    monkeypatch.setattr(os.path, "ismount", lambda path: path == disk)
    home.put("shot/0001.png", "frame", disk=disk)
    assert home.files() == {"shot/0001.png": "frame"}


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_a_file_of_the_artist_is_never_replaced(home: OutputFolder) -> None:
    home.folder.mkdir()
    (home.folder / "0001.png").write_text("mine")
    home.put("0002.png", "ours")
    (home.folder / "0002.png").write_text("retouched")
    (home.folder / "README").symlink_to("0001.png")
    assert home.put("0001.png", "frame").is_renamed
    home.put("0002.png", "again")
    home.put("0002.png", "and again")
    home.put("README", "words")
    assert home.files() == {
        "0001.png": "mine", "0001 (farm).png": "frame",
        "0002.png": "and again", "0002.png.old": "retouched",
        "README": "mine", "README (farm)": "words",
    }  # fmt: skip


def test_an_equal_file_of_the_artist_still_belongs_to_the_artist(home: OutputFolder) -> None:
    home.folder.mkdir()
    (home.folder / "0001.png").write_text("frame")
    assert home.put("0001.png", "frame") == DeliveredFile(
        home.folder / "0001.png", is_renamed=False
    )


def png(picture: bytes, date: bytes) -> bytes:
    """Return a file that is built like a PNG."""
    chunks = ((b"IHDR", b"1"), (b"tEXt", b"Date\0" + date), (b"IDAT", picture), (b"IEND", b""))
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        len(data).to_bytes(4) + kind + data + b"-crc" for kind, data in chunks
    )


def test_a_frame_that_differs_only_in_its_date_is_replaced_unless_another_job_made_it(
    home: OutputFolder, tmp_path: Path
) -> None:
    """After a restored backup, a job renders frames again that it has delivered."""
    for no, picture in enumerate((b"sun", b"sun, retouched", b"sun")):
        (tmp_path / "renders").mkdir(exist_ok=True)
        (home.folder / f"{no}.png").write_bytes(png(picture, b"May 1"))
    records = home.homes.deliveries_of(OTHER_JOB)
    records.begin_delivery(home.folder, "2.png", blob_of(png(b"sun", b"May 1")))
    new = png(b"sun", b"May 2")
    (tmp_path / "new").write_bytes(new)
    delivered = [
        deliver_file(
            home.folder, f"{no}.png", blob_of(new), str(tmp_path / "new"),
            home.homes.deliveries_of(JOB), "linux",
        ).path.name
        for no in range(3)
    ]  # fmt: skip
    assert delivered == ["0.png", "1 (farm).png", "2 (farm).png"]
    assert (home.folder / "0.png").read_bytes() == new


@pytest.mark.parametrize("path", ["../x", "/x", "a/../../x", "C:/x", "a\\b", ""])
def test_no_path_leads_out_of_the_folder(home: OutputFolder, path: str) -> None:
    with pytest.raises(InvalidPath):
        home.put(path, "x")
    assert not home.folder.exists()


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_no_link_leads_out_of_the_folder(home: OutputFolder, tmp_path: Path) -> None:
    home.folder.mkdir()
    (tmp_path / "elsewhere").mkdir()
    (home.folder / "away").symlink_to(tmp_path / "elsewhere")
    (home.folder / "inside").symlink_to("real")
    (home.folder / "real").mkdir()
    with pytest.raises(Undeliverable, match="link to a place outside"):
        home.put("away/deep/x", "x")
    assert not list((tmp_path / "elsewhere").iterdir())
    home.put("inside/x", "x")
    assert home.files()["real/x"] == "x"


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_a_folder_may_be_a_link_itself(home: OutputFolder, tmp_path: Path) -> None:
    (tmp_path / "big disk").mkdir()
    home.folder.symlink_to(tmp_path / "big disk")
    home.put("shot/x", "x")
    assert (tmp_path / "big disk/shot/x").read_text() == "x"


@pytest.mark.linux
@pytest.mark.parametrize("name", ["0001.png", "0002.png"])
@pytest.mark.parametrize("acts", [("fsync",), ("link", "rename")])
def test_a_failed_delivery_can_be_repeated_and_leaves_no_files(
    home: OutputFolder, acts: tuple[str, ...], name: str
) -> None:
    home.put("0001.png", "old")
    with pytest.raises(Unwritable, match=r"The disk .* is full.* Free some space"):
        where_calls_fail(acts, errno.ENOSPC, lambda: home.put(name, "new"))
    assert home.files() == {"0001.png": "old"}
    home.put("0001.png", "new")
    home.put("0002.png", "new")
    assert home.files() == {"0001.png": "new", "0002.png": "new"}


def test_a_file_delivered_before_a_crash_can_be_replaced(home: OutputFolder) -> None:
    home.put("0001.png", "old")
    home.homes.deliveries_of(JOB).begin_delivery(home.folder, "0001.png", blob_of(b"new"))
    (home.folder / "0001.png").write_text("new")
    set_output_mark(str(home.folder / "0001.png"))  # then the power failed
    assert not home.put("0001.png", "newest").is_renamed
    assert home.files() == {"0001.png": "newest"}


def test_a_damaged_source_is_not_delivered(home: OutputFolder, tmp_path: Path) -> None:
    (tmp_path / "source").write_text("other")
    records = home.homes.deliveries_of(JOB)
    with pytest.raises(Exception, match="damaged"):
        deliver_file(
            home.folder, "x", Blob("a" * 64, 5), str(tmp_path / "source"), records, "linux"
        )
    assert home.files() == {}


@pytest.mark.posix
def test_the_remedy_fits_what_a_disk_lacks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def said(number: int) -> str:
        return str(Unwritable(tmp_path, OSError(number, os.strerror(number))))

    assert "can only be read at present. Mount it with write access" in said(errno.EROFS)
    assert "Give its user write access" in said(errno.EACCES)
    disk = SimpleNamespace(f_files=1000, f_favail=0, f_bavail=5000)
    monkeypatch.setattr(os, "statvfs", lambda _: disk)
    assert "can hold no more files. Delete some files" in said(errno.ENOSPC)
    disk.f_bavail = 0
    assert "is full. Free some space" in said(errno.ENOSPC)


def test_the_place_below_the_output_folder_that_is_in_the_way_is_named(home: OutputFolder) -> None:
    shot = home.put("shot/0001.png", "frame").path.parent
    denied = OSError(errno.EACCES, "Permission denied", str(shot / "new" / ".0002.png.part"))
    assert f"may not write to “{shot}”" in str(Unwritable(home.folder, denied))
    (shot / "today").write_text("a note")
    for path in ("shot/today/0002.png", "shot/today/left/0002.png"):
        with pytest.raises(Unwritable, match=r"today” is in the place of a folder\. Move it away"):
            home.put(path, "frame")


def test_a_deep_frame_gets_a_name_that_windows_can_hold_and_keeps_its_number(
    home: OutputFolder,
) -> None:
    home.platform = "windows"
    assert home.put("why?/CON/1.png", "frame").path == home.folder / "why%3F/%43ON/1.png"
    for folder in ("deep/" * 60, "?" * 100 + "/"):  # no disk holds the second one when escaped
        assert home.put(f"{folder}0012.png", "frame").path.name == "0012.png"


def test_with_overwrite_a_file_from_before_the_job_gives_up_its_name(home: OutputFolder) -> None:
    home.folder.mkdir()
    for name, second in (("matte.png", 100), ("later.png", 300)):
        (home.folder / name).write_text("painted")
        os.utime(home.folder / name, (second, second))
        home.put(name, "new", overwrites_until_ms=200_000)
    assert home.files() == {
        "matte.png": "new", "matte.png.old": "painted",
        "later.png": "painted", "later (farm).png": "new",
    }  # fmt: skip
