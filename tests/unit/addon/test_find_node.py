"""The add-on finds the data folder of this machine's node."""

import io
import sys
import uuid
import zipfile
from pathlib import Path

import pytest

from blender_addon.core import find_node
from blender_addon.core.errors import NodeUnreachable
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node, data_folders, own_node, recorded_program
from flamenco_p2p import data_folder
from flamenco_p2p.common.machine import node_search
from flamenco_p2p.data_folder import DataFolder, default_folder
from flamenco_p2p.distribution.archives import FOLDER, ORIGIN_FILE, addon_archive

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize("chosen", ["", "XDG_DATA_HOME"])
def test_the_add_on_and_the_node_use_the_same_data_folder(
    chosen: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("XDG_DATA_HOME", "XDG_STATE_HOME", "XDG_CACHE_HOME", "FLAMENCO_P2P_DATA_DIR"):
        monkeypatch.delenv(name, raising=False)
    if chosen:
        monkeypatch.setenv(chosen, str(tmp_path / "elsewhere"))
    assert next(data_folders()) == default_folder(mounts=[])


def test_the_folder_is_found_without_machine_id_and_network_card(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(node_search, "machine_id", lambda: "")
    monkeypatch.setattr(data_folder, "machine_id", lambda: "")
    monkeypatch.setattr(uuid, "getnode", lambda: uuid._random_getnode())
    assert default_folder(mounts=[]) in data_folders()


def test_a_running_node_is_found_by_its_address_and_token(tmp_path: Path) -> None:
    environ = {"FLAMENCO_P2P_DATA_DIR": str(tmp_path)}
    assert own_node(environ) is None
    folder = DataFolder(tmp_path)
    try:
        token = folder.token()
        folder.write_address("http://127.0.0.1:8090")
        assert own_node(environ) == Node("http://127.0.0.1:8090", token)
    finally:
        folder.release()
    assert own_node(environ) is None


def test_the_node_that_handed_out_the_add_on_is_found_wherever_its_data_is(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = DataFolder(tmp_path / "elsewhere")
    archive = addon_archive(str(folder.path))
    with zipfile.ZipFile(io.BytesIO(archive.content)) as zipped:
        zipped.extract(f"{FOLDER}/{ORIGIN_FILE}", tmp_path)
    try:
        token = folder.token()
        folder.write_address("http://127.0.0.1:8090")
        monkeypatch.setattr(find_node, "ORIGIN", tmp_path / FOLDER / ORIGIN_FILE)
        assert own_node({}) == Node("http://127.0.0.1:8090", token)
    finally:
        folder.release()


def test_messages_leave_out_the_secret_of_a_link() -> None:
    with pytest.raises(NodeUnreachable, match="The node at http:// does not answer"):
        FarmClient(Node("http:///as/0123abcd")).cluster()


def test_the_last_start_command_is_returned_while_the_program_exists(tmp_path: Path) -> None:
    environ = {"FLAMENCO_P2P_DATA_DIR": str(tmp_path)}
    assert recorded_program(environ) == ()
    folder = DataFolder(tmp_path)
    folder.write_start_command([sys.executable, "-m", "it"])
    assert recorded_program(environ) == (sys.executable, "-m", "it")
    folder.write_start_command([str(tmp_path / "gone"), "-m", "it"])
    assert recorded_program(environ) == ()
    folder.release()
