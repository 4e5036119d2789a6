"""The node's data folder."""

import json
import os
import shutil
import stat
import subprocess
import sys
import uuid
from pathlib import Path

import platformdirs
import pytest

from flamenco_p2p import data_folder
from flamenco_p2p.common.errors import Conflict, InternalError, Refused
from flamenco_p2p.common.machine.node_search import read_address, read_token
from flamenco_p2p.data_folder import (
    FORMAT,
    FORMAT_FILE,
    WRITE_FAILED_MARK,
    DataFolder,
    Identity,
    default_folder,
)
from flamenco_p2p.rules.files.network_filesystems import Mount
from flamenco_p2p.worker.loop import Credentials, load_credentials, save_credentials

pytestmark = pytest.mark.on_windows

CARDS = ("d8:bb:c1:00:00:01",)


@pytest.fixture(autouse=True)
def cards(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run on a computer without network cards."""
    monkeypatch.setattr(data_folder, "unique_addresses", lambda: ())


def test_a_second_node_in_the_same_folder_is_refused(tmp_path: Path) -> None:
    folder = DataFolder(tmp_path / "a" / "b")
    with pytest.raises(Conflict, match="already") as refused:
        DataFolder(tmp_path / "a" / "b")
    assert str(tmp_path) in str(refused.value)
    assert "--data-dir" in refused.value.remedy
    folder.release()
    DataFolder(tmp_path / "a" / "b").release()


def test_the_folder_is_locked_for_other_processes(tmp_path: Path) -> None:
    script = (
        "import sys; from pathlib import Path; from flamenco_p2p.data_folder import DataFolder\n"
        "folder = DataFolder(Path(sys.argv[1])); print('open', flush=True); sys.stdin.read()"
    )
    argv = [sys.executable, "-c", script, str(tmp_path)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None
        assert other.stdout.readline().strip() == b"open"
        with pytest.raises(Conflict):
            DataFolder(tmp_path)
        other.kill()
    DataFolder(tmp_path).release()


@pytest.mark.posix  # child processes do not inherit files on Windows
def test_a_starting_child_process_does_not_keep_the_lock(tmp_path: Path) -> None:
    folder = DataFolder(tmp_path)
    copy = os.dup(folder._lock.fileno())  # as a new process has until it runs its program
    folder.release()
    DataFolder(tmp_path).release()
    os.close(copy)


def test_a_folder_of_a_newer_program_is_refused_and_unchanged(tmp_path: Path) -> None:
    DataFolder(tmp_path).release()
    assert (tmp_path / FORMAT_FILE).read_text() == f"{FORMAT}\n"
    (tmp_path / FORMAT_FILE).write_text(f"{FORMAT + 1}\n")
    for _ in range(2):  # the lock must be released, too
        with pytest.raises(Refused, match=r"newer flamenco-p2p.* Update this program"):
            DataFolder(tmp_path)
    assert (tmp_path / FORMAT_FILE).read_text() == f"{FORMAT + 1}\n"


def test_a_node_keeps_its_identity(tmp_path: Path) -> None:
    folder = DataFolder(tmp_path)
    first = folder.identity()
    assert folder.identity() == first
    folder.release()
    folder = DataFolder(tmp_path)
    assert folder.identity() == first
    assert len(first.public_key) == 32
    folder.release()


def identity_in(path: Path, mounts: list[Mount] | None = None) -> Identity:
    """Return the identity of a node that starts in this folder."""
    folder = DataFolder(path, mounts)
    try:
        return folder.identity()
    finally:
        folder.release()


def test_a_renamed_folder_keeps_its_identity(tmp_path: Path) -> None:
    first = identity_in(tmp_path / "a")
    (tmp_path / "a").rename(tmp_path / "b")
    assert identity_in(tmp_path / "b") == first
    assert first.copied_from is None


def test_a_copied_folder_gets_a_new_identity_and_knows_its_origin(tmp_path: Path) -> None:
    first = identity_in(tmp_path / "a")
    shutil.copytree(tmp_path / "a", tmp_path / "b")
    copy = identity_in(tmp_path / "b")
    assert copy.node != first.node
    assert copy.public_key != first.public_key
    assert copy.copied_from == first.node
    assert identity_in(tmp_path / "b") == copy
    assert identity_in(tmp_path / "a") == first
    old = json.loads((tmp_path / "b" / "node.json.old").read_text())
    assert bytes.fromhex(old["node_id"].replace("-", "")) == first.node


def test_a_folder_moved_to_another_disk_keeps_its_identity_but_not_its_votes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(data_folder, "machine_id", lambda: "one")
    first = identity_in(tmp_path / "a")
    shutil.copytree(tmp_path / "a", tmp_path / "b")
    shutil.rmtree(tmp_path / "a")
    assert identity_in(tmp_path / "b") == first
    assert (tmp_path / "b" / WRITE_FAILED_MARK).exists()
    (tmp_path / "b" / WRITE_FAILED_MARK).unlink()
    assert identity_in(tmp_path / "b") == first
    assert not (tmp_path / "b" / WRITE_FAILED_MARK).exists()


def test_a_folder_restored_from_a_backup_keeps_its_identity_but_not_its_votes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(data_folder, "machine_id", lambda: "one")
    first = identity_in(tmp_path / "a")
    (tmp_path / "a").rename(tmp_path / "before")  # a new file may get a deleted one's inode
    shutil.copytree(tmp_path / "before", tmp_path / "a")
    assert identity_in(tmp_path / "a") == first
    assert (tmp_path / "a" / WRITE_FAILED_MARK).exists()


def test_a_copied_volume_gets_a_new_identity_although_its_container_sees_the_same_place(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "IMAGE").touch()
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setattr(data_folder, "machine_id", lambda: "")
    monkeypatch.setattr(data_folder, "unique_addresses", lambda: CARDS)  # those of the host
    first = identity_in(tmp_path / "data")
    assert identity_in(tmp_path / "data") == first
    (tmp_path / "data").rename(tmp_path / "other volume")
    shutil.copytree(tmp_path / "other volume", tmp_path / "data")
    assert identity_in(tmp_path / "data").copied_from == first.node


def test_a_disk_copied_to_another_machine_gets_a_new_identity(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(data_folder, "machine_id", lambda: "one")
    first = identity_in(tmp_path)
    monkeypatch.setattr(data_folder, "machine_id", lambda: "other")
    assert identity_in(tmp_path).copied_from == first.node


def test_a_computer_keeps_its_identity_when_its_system_is_installed_anew(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(data_folder, "unique_addresses", lambda: CARDS)
    first = identity_in(tmp_path / "a")
    for system in ("another", "a third one"):
        monkeypatch.setattr(data_folder, "machine_id", lambda name=system: name)
        assert identity_in(tmp_path / "a") == first
    shutil.copytree(tmp_path / "a", tmp_path / "b")
    assert identity_in(tmp_path / "b").copied_from == first.node


def test_an_identity_from_a_backup_stays_after_the_system_was_installed_anew(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(data_folder, "unique_addresses", lambda: CARDS)
    first = identity_in(tmp_path / "a")
    (tmp_path / "a").rename(tmp_path / "before")
    shutil.copytree(tmp_path / "before", tmp_path / "a")
    monkeypatch.setattr(data_folder, "machine_id", lambda: "another")
    assert identity_in(tmp_path / "a") == first
    assert (tmp_path / "a" / WRITE_FAILED_MARK).exists()


def test_a_machine_without_a_permanent_id_keeps_its_identity(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(data_folder, "machine_id", lambda: "one")
    first = identity_in(tmp_path)
    monkeypatch.setattr(data_folder, "machine_id", lambda: "")
    assert identity_in(tmp_path) == first
    assert identity_in(tmp_path / "new").copied_from is None


def test_a_machine_without_id_and_network_card_keeps_its_folder(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(data_folder, "machine_id", lambda: "")
    monkeypatch.setattr(uuid, "getnode", lambda: uuid._random_getnode())
    assert default_folder() == default_folder()


def test_an_identity_of_an_earlier_version_is_converted(tmp_path: Path) -> None:
    first = identity_in(tmp_path / "a")
    path = tmp_path / "a" / "node.json"
    content = json.loads(path.read_text())
    del content["machine"], content["number"], content["copied_from"]
    path.write_text(json.dumps(content))
    assert identity_in(tmp_path / "a") == first
    shutil.copytree(tmp_path / "a", tmp_path / "b")
    assert identity_in(tmp_path / "b").copied_from == first.node


def test_a_disk_without_stable_inodes_does_not_change_the_identity(tmp_path: Path) -> None:
    stick = [Mount(tmp_path.anchor, "vfat")]
    first = identity_in(tmp_path / "a", stick)
    shutil.copytree(tmp_path / "a", tmp_path / "b")  # as if it were mounted again
    assert identity_in(tmp_path / "b", stick) == first


def test_a_folder_on_a_network_drive_is_refused(tmp_path: Path) -> None:
    with pytest.raises(Refused, match="network drive") as refused:
        DataFolder(tmp_path / "a", [Mount("/", "ext4"), Mount(str(tmp_path), "nfs4")])
    assert "--data-dir" in refused.value.remedy
    assert not (tmp_path / "a").exists()


def test_the_default_folder_is_never_on_a_network_drive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for kind in ("data", "state", "cache"):
        place = tmp_path / kind
        monkeypatch.setattr(platformdirs, f"user_{kind}_dir", lambda *_, at=place, **__: str(at))
    usual = default_folder([])
    assert usual.parent == tmp_path / "data"
    data = Mount(str(tmp_path / "data"), "nfs4")
    assert default_folder([data]) == tmp_path / "state" / usual.name
    elsewhere = default_folder([Mount(str(tmp_path), "cifs")])
    if sys.platform == "win32":
        assert elsewhere == usual  # Windows has no such common folder
    else:
        assert elsewhere.is_relative_to("/var/tmp")
        assert str(os.getuid()) in elsewhere.name
        assert usual.name in elsewhere.name
    everything = Mount(tmp_path.anchor, "nfs")
    assert default_folder([everything]) == usual  # which is then refused with its name


@pytest.mark.posix  # Python knows neither owner nor mode of a folder on Windows
def test_a_folder_of_another_user_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tmp_path.chmod(0o1777)
    (tmp_path / "a").mkdir()
    DataFolder(tmp_path / "a").release()
    user = os.geteuid()
    monkeypatch.setattr(os, "geteuid", lambda: user + 1)
    with pytest.raises(Refused, match="another user"):
        DataFolder(tmp_path / "a")


def test_the_token_is_permanent_and_private(tmp_path: Path) -> None:
    assert read_token(tmp_path) is None
    folder = DataFolder(tmp_path)
    token = folder.token()
    assert len(bytes.fromhex(token)) == 32
    assert folder.token() == read_token(tmp_path) == token
    if sys.platform != "win32":
        assert stat.S_IMODE((tmp_path / "token").stat().st_mode) == 0o600
        (tmp_path / "token").chmod(0o644)  # others may have read it
        assert folder.token() != token
    folder.release()


@pytest.mark.parametrize("content", ["", "xyz", "abcd"])
def test_a_damaged_token_is_replaced(tmp_path: Path, content: str) -> None:
    (tmp_path / "token").write_text(content)
    assert read_token(tmp_path) is None
    folder = DataFolder(tmp_path)
    assert folder.token() == read_token(tmp_path)
    folder.release()


def test_a_copied_folder_gets_a_new_token_and_a_new_worker(tmp_path: Path) -> None:
    folder = DataFolder(tmp_path / "a")
    folder.identity()
    token = folder.token()
    save_credentials(tmp_path / "a" / "worker", Credentials("id", "secret"))
    folder.release()
    shutil.copytree(tmp_path / "a", tmp_path / "b")
    copy = DataFolder(tmp_path / "b")
    copy.identity()
    assert copy.token() != token
    assert load_credentials(tmp_path / "b" / "worker") is None
    copy.release()


def test_two_folders_have_two_identities(tmp_path: Path) -> None:
    folders = [DataFolder(tmp_path / name) for name in "ab"]
    one, other = (folder.identity() for folder in folders)
    assert one.node != other.node
    assert one.public_key != other.public_key
    for folder in folders:
        folder.release()


@pytest.mark.parametrize("content", [b"", b"{}", b"nonsense", b'{"node_id":"x","private_key":"y"}'])
def test_a_damaged_identity_is_replaced(tmp_path: Path, content: bytes) -> None:
    folder = DataFolder(tmp_path)
    (tmp_path / "node.json").write_bytes(content)
    made = folder.identity()
    assert folder.identity() == made
    folder.release()


def test_an_unreadable_identity_is_not_replaced(tmp_path: Path) -> None:
    folder = DataFolder(tmp_path)
    (tmp_path / "node.json").mkdir()  # reading fails as on a bad disk
    with pytest.raises(InternalError, match="cannot read its identity"):
        folder.identity()
    assert (tmp_path / "node.json").is_dir()
    folder.release()


def test_the_identity_file_is_private(tmp_path: Path) -> None:
    folder = DataFolder(tmp_path)
    folder.identity()
    if sys.platform != "win32":
        assert stat.S_IMODE((tmp_path / "node.json").stat().st_mode) == 0o600
    assert not list(tmp_path.glob("*.part"))
    folder.release()


def test_the_address_exists_while_the_node_runs(tmp_path: Path) -> None:
    folder = DataFolder(tmp_path)
    assert read_address(tmp_path) is None
    folder.write_address("http://127.0.0.1:8080")
    assert read_address(tmp_path) == "http://127.0.0.1:8080"
    folder.release()
    assert read_address(tmp_path) is None
    assert read_address(tmp_path / "nowhere") is None


def test_machines_with_a_common_home_folder_have_different_data_folders(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(data_folder, "machine_id", lambda: "one")
    one = default_folder()
    monkeypatch.setattr(data_folder, "machine_id", lambda: "other")
    assert default_folder() != one
    assert default_folder().parent == one.parent
