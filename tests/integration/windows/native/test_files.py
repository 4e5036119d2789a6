"""Files, paths and names as only Windows has them."""

import _winapi
import ctypes
import os
import stat
import string
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.files.blobs.checkouts import Checkouts
from flamenco_p2p.files.blobs.staging import PartialBlob
from flamenco_p2p.files.output_folder import DiskNotMounted, Unwritable
from flamenco_p2p.in_blender.submission.setting_values import evaluate_all
from flamenco_p2p.library.arguments import path_text
from flamenco_p2p.library.script_submission import _request
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.system.disk import flush, read_when_free, replace
from tests.unit.files.blobs.test_store import blob_of
from tests.unit.files.blobs.test_workspaces import Disk, content
from tests.unit.files.test_output_folder import OutputFolder

pytestmark = pytest.mark.on_windows

_OTHERS_MAY_READ = 1


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    with ThreadPoolExecutor(1) as threads:
        yield Disk(tmp_path, threads)


@pytest.fixture
def home(tmp_path: Path) -> Iterator[OutputFolder]:
    with closing(OutputFolders(tmp_path / "homes.db")) as homes:
        yield OutputFolder(tmp_path, homes, "windows")


class Viewer:
    """Has a file open, as other programs do."""

    def __init__(self, path: str | Path, sharing: int = _OTHERS_MAY_READ) -> None:
        self._handle = ctypes.windll.kernel32.CreateFileW(
            str(path), _winapi.GENERIC_READ, sharing, None, _winapi.OPEN_EXISTING, 0, None
        )
        assert self._handle > 0

    def close(self) -> None:
        if self._handle:
            _winapi.CloseHandle(self._handle)
        self._handle = 0


def test_a_file_is_read_once_its_writer_lets_go(tmp_path: Path, monkeypatch) -> None:
    (file := tmp_path / "answer.json").write_bytes(b"{}")
    with closing(Viewer(file, sharing=0)) as writer:
        monkeypatch.setattr(time, "sleep", lambda _: writer.close())
        assert read_when_free(file) == b"{}"


def test_flushing_keeps_a_last_byte_0x1a(tmp_path: Path) -> None:
    (tmp_path / "frame.exr").write_bytes(b"pixels\x1a")
    flush(tmp_path / "frame.exr")
    assert (tmp_path / "frame.exr").read_bytes() == b"pixels\x1a"


def test_a_continued_download_keeps_a_last_byte_0x1a(disk: Disk) -> None:
    blob = blob_of(b"pixels\x1a")
    with closing(PartialBlob(disk.blobs.staging, blob)) as partial:
        partial.write(0, memoryview(b"pixels\x1a"))
        partial.mark_present(0)
    with closing(PartialBlob(disk.blobs.staging, blob)) as partial:
        assert partial.read(0, 99) == b"pixels\x1a"


@pytest.mark.parametrize(
    ("typed", "folder"),
    [
        ("//render", r"C:\shot\render"),
        ("//render/final", r"C:\shot\render\final"),
        (r"//..\render", r"C:\render"),
        (r"\\server\share\render", r"\\server\share\render"),
        ("D:/render", r"D:\render"),
    ],
)
def test_two_slashes_mean_the_scenes_folder_and_backslashes_a_share(typed, folder) -> None:
    assert _request("C:/shot/a.blend", {"output": typed}).settings["render_output_root"] == folder


def test_a_path_object_that_has_lost_its_two_slashes_is_refused() -> None:
    with pytest.raises(TypeError, match="as a text"):
        path_text("output", Path("/render"))


@pytest.mark.parametrize(
    ("name", "folder"), [("a: why? a|b", "a_ why_ a_b"), ("CON", "_CON"), ("etc.", "etc_")]
)
def test_any_job_name_gives_a_folder_below_the_output_folder(name: str, folder: str) -> None:
    settings = [
        {"key": "path", "type": "string", "subtype": "dir_path", "eval": "Path('C:/x', jobname)"},
        {"key": "title", "type": "string", "eval": "jobname"},
    ]
    values, _ = evaluate_all(settings, {}, {"Path": Path, "jobname": name})
    assert values == {"path": rf"C:\x\{folder}", "title": name}


def test_a_drive_that_is_gone_is_named(home: OutputFolder) -> None:
    drives = (Path(f"{letter}:/") for letter in string.ascii_uppercase[3:])
    drive = next(one for one in drives if not one.exists())
    home.folder = drive / "render"
    with pytest.raises(DiskNotMounted):
        home.put("1.png", "frame", disk=drive)


def test_deliveries_are_known_under_any_spelling_of_their_folder(home: OutputFolder) -> None:
    home.put("1.png", "frame")
    with closing(OutputFolders(home.folder.parent / "homes.db")) as restarted:
        assert [*restarted.deliveries_in(home.folder.with_name("RENDERS"))] == ["1.png"]


def test_a_frame_in_a_viewer_is_replaced_once_it_is_closed(home: OutputFolder) -> None:
    frame = home.put("1.png", "first").path
    with closing(Viewer(frame)), pytest.raises(Unwritable, match="open in another program"):
        home.put("1.png", "second")
    assert home.files() == {"1.png": "first"}
    home.put("1.png", "second")
    assert home.files() == {"1.png": "second"}


def test_a_read_only_file_is_replaced(home: OutputFolder) -> None:
    home.put("1.png", "first").path.chmod(stat.S_IREAD)
    home.put("1.png", "second")
    assert home.files() == {"1.png": "second"}


def test_a_file_stays_while_a_scanner_keeps_its_successor(tmp_path: Path) -> None:
    for name in ("old", "new"):
        (tmp_path / name).write_text(name)
    with closing(Viewer(tmp_path / "new", sharing=0)), pytest.raises(PermissionError):
        replace(tmp_path / "new", tmp_path / "old")
    assert (tmp_path / "old").read_text() == "old"


def test_deleting_waits_for_a_scanner(disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    blob = disk.blob("frame")
    with closing(Viewer(disk.blobs.path(blob))) as scanner:
        monkeypatch.setattr(time, "sleep", lambda pause_s: pause_s and scanner.close())
        assert disk.blobs.delete(blob, float("inf"))


def test_a_node_ends_while_a_command_reads_its_address(tmp_path: Path, monkeypatch) -> None:
    folder = DataFolder(tmp_path)
    folder.write_address("http://127.0.0.1:1")
    with (tmp_path / "address").open() as command:
        monkeypatch.setattr(time, "sleep", lambda pause_s: pause_s and command.close())
        folder.release()
    assert not (tmp_path / "address").exists()


def test_a_cleanup_leaves_an_open_file_for_later(disk: Disk) -> None:
    blob = disk.blob("frame")
    with disk.blobs.open(blob):
        assert not disk.blobs.delete(blob, float("inf"))
    assert disk.blobs.delete(blob, float("inf"))


def test_changed_inputs_that_blender_has_open_are_laid_out_elsewhere(disk: Disk) -> None:
    manifest = disk.job(scene="scene")
    folder = disk.places.enter("one", manifest)
    disk.places.leave("one")
    with Path(folder, "cache").open("wb"):
        assert content(disk.places.enter("two", manifest)) == {"scene": "scene"}


def test_inputs_are_read_only_also_after_others_were_deleted(disk: Disk) -> None:
    manifest = disk.job(scene="scene")
    disk.places.enter("one", manifest, keep=False)
    disk.places.leave("one")
    assert not os.access(Path(disk.places.enter("two", manifest), "scene"), os.W_OK)


def test_a_checkout_can_be_read_and_deleted(disk: Disk) -> None:
    checkouts = Checkouts(disk.folder / "jobs", disk.blobs)
    checkouts.create("shot", [(disk.blob("wood"), "maps/wood.png")], "request")
    assert (disk.folder / "jobs/shot/maps/wood.png").read_text() == "wood"
    assert checkouts.remove("shot")
    assert not (disk.folder / "jobs/shot").exists()


def test_links_of_a_checkout_have_backslashes(disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    targets = []  # Wine makes no links, and Windows only in Developer Mode
    monkeypatch.setattr(os, "symlink", lambda target, _: targets.append(target))
    Checkouts(disk.folder / "jobs", disk.blobs).create("shot", [(disk.blob("x"), "a/b")], "request")
    assert targets[0].startswith(r"..\..\..\file-store\stored")
    assert "/" not in targets[0]
