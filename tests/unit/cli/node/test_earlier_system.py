"""A new system continues with the data folder of the earlier one."""

import os
import shutil
import uuid
from pathlib import Path
from types import SimpleNamespace

import platformdirs
import pytest

from flamenco_p2p import data_folder
from flamenco_p2p.cli.node.run import adopt_data_folder
from flamenco_p2p.common.machine import node_search
from flamenco_p2p.data_folder import DataFolder, Identity, default_folder

CARDS = ("d8:bb:c1:00:00:01",)


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Give the test a home folder, and this computer a network card."""
    own = str(tmp_path / "flamenco-p2p")
    monkeypatch.setattr(platformdirs, "user_data_dir", lambda *_, **__: own)
    monkeypatch.setattr(data_folder, "unique_addresses", lambda: CARDS)


def identity_under(system: str, monkeypatch: pytest.MonkeyPatch) -> Identity:
    """Return the identity of a node that starts under a system."""
    monkeypatch.setattr(data_folder, "machine_id", lambda: system)
    place = default_folder([])
    adopt_data_folder(place)
    folder = DataFolder(place, [])
    try:
        return folder.identity()
    finally:
        folder.release()


def test_a_computer_stays_itself_under_a_new_system(monkeypatch: pytest.MonkeyPatch) -> None:
    first = identity_under("one", monkeypatch)
    assert identity_under("another", monkeypatch) == first
    assert identity_under("one", monkeypatch) == first, "both systems are installed"


def test_another_computer_with_the_same_home_folder_is_another_node(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    first = identity_under("one", monkeypatch)
    monkeypatch.setattr(data_folder, "unique_addresses", lambda: ("d8:bb:c1:00:00:02",))
    assert identity_under("another", monkeypatch).node != first.node


def test_a_running_node_keeps_its_folder(monkeypatch: pytest.MonkeyPatch) -> None:
    first = identity_under("one", monkeypatch)
    host = DataFolder(default_folder([]), [])
    assert identity_under("container", monkeypatch).node != first.node
    host.release()


@pytest.fixture
def mac(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Identity:
    """Return the identity that version 0.2.0 gave a Mac, whose system now hides its addresses."""
    monkeypatch.setattr(uuid, "getnode", lambda: 0xD8BBC1000001)
    first = identity_under("", monkeypatch)
    monkeypatch.setattr(uuid, "getnode", lambda: 0x020000000000)
    monkeypatch.setattr(data_folder, "unique_addresses", lambda: ())
    monkeypatch.setattr(node_search, "sys", SimpleNamespace(platform="darwin"))
    monkeypatch.setattr(node_search, "machine_id", lambda: data_folder.machine_id())
    monkeypatch.setattr(node_search, "_base_folders", lambda _: [tmp_path / "flamenco-p2p"])
    return first


@pytest.mark.posix
def test_a_mac_keeps_the_folder_that_was_named_by_its_hardware_address(
    mac: Identity, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (folder,) = tmp_path.glob("flamenco-p2p/*")
    for _ in range(2):
        assert identity_under("mac", monkeypatch) == mac
        assert default_folder([]) == next(node_search.usual_folders({})) == folder
    assert identity_under("another mac", monkeypatch).node != mac.node


@pytest.mark.usefixtures("mac")
@pytest.mark.posix
def test_of_several_folders_a_mac_keeps_the_one_that_names_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (last,) = tmp_path.glob("flamenco-p2p/*")
    other = shutil.copytree(last, last.with_name("f" * 12))
    os.utime(other, (2, 2))
    identity_under("mac", monkeypatch)
    os.utime(last, (1, 1))
    assert default_folder([]) == last


@pytest.mark.posix
def test_a_copy_of_such_a_folder_on_another_mac_is_another_node(
    mac: Identity, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (folder,) = tmp_path.glob("flamenco-p2p/*")
    shutil.copytree(folder.rename(tmp_path / "first mac"), folder)
    copy = identity_under("another mac", monkeypatch)
    assert copy.node != copy.copied_from == mac.node
