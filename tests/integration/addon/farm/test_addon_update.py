"""An add-on of another version than its node says so, and replaces itself by the node's."""

import errno
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from blender_addon.core import addon_update, errors, farm_client
from blender_addon.core.addon_update import VersionMismatch
from blender_addon.core.errors import FarmError
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node
from blender_addon.core.watch import Watch
from flamenco_p2p import __version__
from flamenco_p2p.common.handshake import CallerKind, user_agent
from flamenco_p2p.distribution import archives

OLD = "0.0.9"
FARM = "http://127.0.0.1:9"
STEPS = Path(__file__).parents[1] / "blender" / "updating_itself.py"


@pytest.fixture
def old_addon(tmp_path: Path) -> Path:
    """The file of an older add-on, with a node inside."""
    (download := tmp_path / f"flamenco-p2p-{OLD}-linux-x86_64").write_text("the program")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(archives, "__version__", OLD)
        archives.write_addon_with_node(download, tmp_path / "old.zip", FARM)
    archives.addon_archive.cache_clear()
    return tmp_path / "old.zip"


@pytest.fixture
def installed(tmp_path: Path) -> Path:
    (folder := tmp_path / "addons" / "farm").mkdir(parents=True)
    (folder / "old.py").write_text("")
    return folder


@pytest.mark.parametrize(("own", "is_node_newer"), [(OLD, True), ("99.0.0", False)])
def test_a_node_of_another_version_is_shown_as_one_sentence(
    client: FarmClient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, own: str, is_node_newer
) -> None:
    watch = Watch(submitter="anna", cache_file=tmp_path / "types.json", search=tuple)
    assert watch.refresh().mismatch is None
    monkeypatch.setattr(farm_client, "_USER_AGENT", user_agent(own, CallerKind.ADDON))
    for module in (addon_update, errors):
        monkeypatch.setattr(module, "VERSION", own)
    view = watch.refresh()
    assert (view.node, view.mismatch) == (None, VersionMismatch(client.node, __version__))
    assert view.mismatch.is_node_newer == is_node_newer
    assert f"{'newer' if is_node_newer else 'older'} than this add-on ({own})." in view.problem
    assert watch.refresh() is view  # so the panel is not drawn again
    assert client.addon()["version"] == __version__


def test_a_node_that_checks_no_versions_is_recognised(tmp_path: Path) -> None:
    class OldNode(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"generation": "1", "nodes": [], "git": "flamenco-p2p-0.5.0"}')

        def log_message(self, *_: object) -> None:
            """Do not log requests."""

    with HTTPServer(("127.0.0.1", 0), OldNode) as server, ThreadPoolExecutor(1) as thread:
        thread.submit(server.serve_forever)
        node = Node(f"http://127.0.0.1:{server.server_port}", "token")
        watch = Watch(submitter="anna", cache_file=tmp_path / "types.json", find=lambda: node)
        try:
            assert watch.refresh().mismatch == VersionMismatch(node, "0.5.0")
        finally:
            server.shutdown()
    assert "0.5.0, which is older than this add-on" in watch.view.problem


def test_the_old_addon_stays_if_the_new_one_cannot_take_its_place(
    client: FarmClient, installed: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    real_rename = Path.rename

    def rename(source: Path, target: Path) -> None:
        if source.suffix == ".new":
            raise PermissionError(errno.EACCES, "A virus scanner reads it")
        real_rename(source, target)

    monkeypatch.setattr(Path, "rename", rename)
    monkeypatch.setattr(addon_update, "BUSY_PAUSE_S", 0)
    with pytest.raises(FarmError, match="cannot be replaced: A virus scanner"):
        addon_update.update(client, installed)
    assert [one.name for one in installed.parent.rglob("*")] == ["farm", "old.py"]


def test_a_linked_folder_is_left_alone(client: FarmClient, installed: Path) -> None:
    (link := installed.with_name("link")).symlink_to(installed)
    with pytest.raises(FarmError, match="is a link"):
        addon_update.update(client, link)
    assert link.is_symlink()


@pytest.mark.real_blender
@pytest.mark.parametrize("kind", ["extension", "legacy"])
def test_the_addon_updates_itself_in_a_running_blender(
    node: str, old_addon: Path, tmp_path: Path, kind: str
) -> None:
    variables = {name: text for name, text in os.environ.items() if not name.startswith("PYTHON")}
    variables |= {"HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path / "preferences")}
    result = tmp_path / "seen.json"
    done = subprocess.run(
        ["blender", "-b", "--python", STEPS, "--", kind, old_addon, result], env=variables,
        text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False,
    )  # fmt: skip
    assert result.exists(), done.stdout
    kept = {"preference": "mine", "farm": FARM, "carried": "the program", "beside it": []}
    kept["buttons in the status bar"] = 1
    assert json.loads(result.read_text()) == {
        "after a broken one": {"runs": OLD, "listed": OLD, "offered": True, **kept},
        "after the click": {"runs": __version__, "listed": __version__, "offered": False, **kept},
    }
