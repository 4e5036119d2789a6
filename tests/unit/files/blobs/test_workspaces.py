"""The files of a job, as its tasks find them on this machine."""

import hashlib
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs import staging, workspaces
from flamenco_p2p.files.blobs.staging import StorageFull
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import InputMissing, Workspaces, put_manifest
from flamenco_p2p.rules.files.transfer_mode import for_windows
from flamenco_p2p.system.disk import delete_file
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile

pytestmark = pytest.mark.on_windows


class Disk:
    """A store, and workspaces on the same disk."""

    def __init__(self, folder: Path, threads: ThreadPoolExecutor) -> None:
        self.folder = folder
        self.blobs = BlobStore(folder / "file-store", "anna", threads)
        self.places = self.open()

    def open(self, platform: str = "linux") -> Workspaces:
        """Create new workspaces, as after a restart."""
        return Workspaces(self.folder / "work", self.blobs, platform)

    def blob(self, text: str) -> Blob:
        """Store a text."""
        return self.blobs.put_pieces([text.encode()])

    def job(self, **texts: str) -> Blob:
        """Store the files of a job; return their manifest."""
        files = [ManifestFile(path, *self.blob(text)) for path, text in texts.items()]
        return put_manifest(self.blobs, files)


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    """Return an empty disk."""
    with ThreadPoolExecutor(1) as threads:
        yield Disk(tmp_path, threads)


def content(folder: str | Path) -> dict[str, str]:
    """Return all files below a folder, with their texts."""
    root = Path(folder)
    files = [path for path in root.rglob("*") if path.is_file()]
    return {path.relative_to(root).as_posix(): path.read_text() for path in files}


FILES = {"scene.blend": "scene", "tex tures/Ωmega.png": "picture", "tex tures/copy.png": "picture"}


def test_the_tasks_of_a_job_share_its_input_files(disk: Disk) -> None:
    manifest = disk.job(**FILES)
    first, second = disk.places.enter("one", manifest), disk.places.enter("two", manifest)
    assert content(first) == FILES
    assert first == second == disk.open().enter("one", manifest)
    assert disk.places.enter("three", disk.job(x="y")) != first


def test_blender_can_open_baked_nodes_for_writing(disk: Disk) -> None:
    baked = "bake/1509208075/meta/00001_00000.json"
    path = Path(disk.places.enter("one", disk.job(**FILES, **{baked: "{}"})), baked)
    begun = (*disk.places.command_prefix, sys.executable, "-Sc", f"open({str(path)!a}, 'r+')")
    assert subprocess.run(begun, check=False).returncode == 0
    assert Path(disk.places.enter("two", disk.job(**FILES, **{baked: "{}"}))) == path.parents[3]
    path.write_text("changed")
    assert disk.blobs.touch_intact(disk.blob("{}"))


@pytest.mark.parametrize("heeds_modes", [True, False])
@pytest.mark.not_in_wine("started by root, it writes to read-only files")
def test_a_task_cannot_change_stored_blobs(
    disk: Disk, monkeypatch: pytest.MonkeyPatch, heeds_modes: bool
) -> None:
    if not heeds_modes:  # as root, where setpriv is missing
        monkeypatch.setattr(workspaces, "find_read_only_prefix", lambda _: None)
    path = Path(disk.places.enter("one", disk.job(**FILES)), "scene.blend")
    assert path.stat().st_mode & 0o222 == 0
    change = [sys.executable, "-Sc", f"open({str(path)!a}, 'w')"]
    subprocess.run([*disk.places.command_prefix, *change], check=False, capture_output=True)
    assert disk.blobs.touch_intact(disk.blob("scene"))
    if heeds_modes:
        assert path.read_text() == "scene"


def test_input_files_take_no_additional_disk_space(
    disk: Disk, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(workspaces, "clone", lambda *_: False)  # as on most disks
    laid = disk.places.enter("one", disk.job(**FILES))
    assert Path(laid, "scene.blend").samefile(disk.blobs.path(disk.blob("scene")))


def test_a_job_that_does_not_fit_leaves_nothing_behind(
    disk: Disk, monkeypatch: pytest.MonkeyPatch
) -> None:
    manifest = disk.job(**FILES)
    monkeypatch.setattr(workspaces, "clone", lambda *_: False)
    monkeypatch.setattr(workspaces, "find_read_only_prefix", lambda _: None)
    monkeypatch.setattr(staging, "MIN_FREE_BYTES", 1 << 60)
    with pytest.raises(StorageFull):
        disk.places.enter("one", manifest)
    assert not disk.places.idle_inputs()


def spoil(files: str, how: str) -> None:
    """Change a job's folder as tasks may do."""
    path = Path(files, "scene.blend")
    match how:
        case "write":
            path.chmod(0o644)
            path.write_text("SCENE")
        case "replace":
            delete_file(path)
            path.write_text("scene")
        case "delete":
            delete_file(path)
        case _:
            Path(files, "cache").mkdir()
            Path(files, "cache", "0001.bphys").touch()


@pytest.mark.parametrize("how", ["write", "replace", "delete", "add"])
def test_changed_input_files_are_replaced_for_the_next_task(disk: Disk, how: str) -> None:
    manifest = disk.job(**FILES)
    laid = disk.places.enter("one", manifest)
    spoil(laid, how)
    disk.job(**FILES)  # writing to a read-only file has changed the blob
    other = disk.places.enter("two", manifest)
    assert other != laid, "the first attempt still uses its folder"
    assert content(other) == FILES
    disk.places.leave("one")
    assert disk.places.enter("three", manifest) == laid
    assert content(laid) == FILES


def test_an_incomplete_folder_is_replaced_after_a_crash(disk: Disk) -> None:
    manifest = disk.job(**FILES)
    laid = Path(disk.places.enter("one", manifest))
    (laid.parent / "manifest").unlink()
    delete_tree(laid / "tex tures", has_other_record=True)
    assert content(disk.open().enter("one", manifest)) == FILES


def test_a_damaged_blob_is_not_used(disk: Disk) -> None:
    manifest = disk.job(**FILES)
    path = Path(disk.blobs.path(disk.blob("scene")))
    path.chmod(0o644)
    path.write_text("SCENE")
    with pytest.raises(InputMissing, match=r"scene\.blend"):
        disk.places.enter("one", manifest)


def test_names_that_are_equal_on_a_platform_are_kept_apart(disk: Disk) -> None:
    manifest = disk.job(**{"Wood.png": "1", "wood.png": "2", "ab:c": "3"})
    places = disk.open("windows")
    laid = places.enter("one", manifest)
    assert content(laid) == {"Wood.png": "1", "wood~2.png": "2", "ab%3Ac": "3"}
    assert places.enter("two", manifest) == laid


def test_an_attempt_gets_earlier_results_and_returns_new_ones(disk: Disk) -> None:
    brought = {"shot/0001.png": disk.blob("one"), "shot/0002.png": disk.blob("two")}
    folder = Path(disk.places.prepare_outputs("attempt", brought))
    assert content(folder) == {"shot/0001.png": "one", "shot/0002.png": "two"}
    (folder / "shot/video.mp4").write_text("video")
    (folder / "shot/0003.png.unfinished2").write_text("moved aside")
    (folder / "secret").symlink_to("/etc/passwd")
    delete_file(folder / "shot/0002.png")
    (folder / "shot/0002.png").write_text("new")
    again = disk.open()
    assert Path(again.prepare_outputs("attempt", brought)) == folder, "after a crash"
    made = again.new_outputs("attempt", brought)
    assert [path for path, _ in made] == ["shot/0002.png", "shot/video.mp4"]
    assert Path(made[1][1]).read_text() == "video"


def test_folders_in_use_are_kept(disk: Disk) -> None:
    name = Path(disk.places.enter("attempt", disk.job(**FILES))).parent.name
    disk.places.prepare_outputs("attempt", {})
    assert not disk.places.idle_inputs() + disk.places.idle_attempts()
    assert not disk.places.delete_inputs(name)
    disk.places.leave("attempt")
    assert [idle.name for idle in disk.places.idle_inputs()] == [name]
    assert disk.places.delete_inputs(name)
    assert [idle.name for idle in disk.open().idle_attempts()] == ["attempt"]
    disk.places.delete_outputs("attempt")
    assert content(disk.folder / "work") == {}


def test_any_output_folder_of_a_task_can_be_deleted(disk: Disk, tmp_path: Path) -> None:
    folder = Path(disk.places.prepare_outputs("attempt", {"x/y": disk.blob("one")}))
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine/file").touch()
    (folder / "link").symlink_to(tmp_path / "mine")
    (folder / "x").chmod(0o500)
    disk.places.delete_outputs("attempt")
    assert not folder.exists()
    assert (tmp_path / "mine/file").exists()


def test_equal_files_are_stored_once(disk: Disk) -> None:
    disk.job(**FILES)
    stored = list(Path(disk.blobs.stored_folder).rglob("*.blob"))
    assert hashlib.sha256(b"picture").hexdigest()[2:] in {path.parent.name for path in stored}
    assert len(stored) == 3


@pytest.mark.parametrize("job", ["sh010: why? a|b", "CON", "etc.", "100%3A"])
def test_results_from_windows_keep_names_that_it_cannot_hold(disk: Disk, job: str) -> None:
    places, brought = disk.open("windows"), {f"{job}/1.png": disk.blob("one")}
    outputs = places.prepare_outputs("attempt", brought)
    video = Path(for_windows(f"{{outputs}}/{job}/{job}.mp4").format(outputs=outputs))
    video.write_text(video.with_name("1.png").read_text())
    assert [path for path, _ in places.new_outputs("attempt", brought)] == [f"{job}/{job}.mp4"]
