"""`submit` announces its scene before the command is imported, if this machine may render it."""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from flamenco_p2p.cli import early_announcement
from flamenco_p2p.cli.early_announcement import announce_early
from flamenco_p2p.data_folder import default_folder, mark_data_folder

TOKEN = "5e" * 32


@pytest.fixture
def announced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[list[object]]:
    """Return the announcements to a server that has the place of the node of `tmp_path`."""
    bodies: list[object] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            if self.headers["Authorization"] == f"Bearer {TOKEN}":
                bodies.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_error(404)

    monkeypatch.setattr(early_announcement, "_LIMIT_S", 60)
    monkeypatch.delenv("FLAMENCO_P2P_MANAGER", raising=False)
    monkeypatch.chdir(tmp_path)
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        (tmp_path / "address").write_text(f"http://127.0.0.1:{server.server_port}")
        (tmp_path / "token").write_text(TOKEN)
        mark_data_folder(tmp_path)
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield bodies
        server.shutdown()


@pytest.mark.parametrize("name", ["shot.blend", "Größe 1.BLEND"])
def test_the_scene_is_announced_with_its_whole_path(
    announced: list[object], tmp_path: Path, name: str
) -> None:
    announce_early(["submit", "--set", "library=other.blend", name, "--wait"], tmp_path)
    expected = {"blendfile": str(tmp_path / name), "only_blender": True, "changed_frames": False}
    assert announced == [expected]


def test_a_search_for_changed_frames_is_announced(announced: list[object], tmp_path: Path) -> None:
    announce_early(["submit", "shot.blend", "--changed-frames"], tmp_path)
    assert announced[0]["changed_frames"]


@pytest.mark.posix
def test_the_node_in_the_default_folder_is_found(
    announced: list[object], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    default_folder([]).parent.mkdir(parents=True)
    default_folder([]).symlink_to(tmp_path)
    announce_early(["submit", "shot.blend"], None)
    assert len(announced) == 1


@pytest.mark.parametrize(
    "arguments",
    [
        "status shot.blend", "submit --type sleep", "submit shot.blend --check",
        "submit shot.blend --paused", "--manager=http://other submit shot.blend",
        "submit not\udce4utf8.blend",
    ],
)  # fmt: skip
def test_nothing_is_announced_if_this_machine_will_not_render_now(
    announced: list[object], tmp_path: Path, arguments: str
) -> None:
    announce_early(arguments.split(), tmp_path)
    assert not announced
