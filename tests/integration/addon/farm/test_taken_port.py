"""A killed node leaves its address behind, and another program may have the port by then."""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from blender_addon.core.find_node import own_node
from blender_addon.core.watch import View, Watch
from flamenco_p2p.common.machine.node_search import ADDRESS_FILE
from flamenco_p2p.data_folder import DataFolder
from tests.integration.addon.farm.test_start_node import check_start, environment
from tests.integration.farm import terminal

NO_NODE = "No node is running on this machine."


class OtherProgram(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        status, body = self.server.answer
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_: object) -> None:
        """Do not log requests."""


@pytest.fixture
def other_program() -> Iterator[ThreadingHTTPServer]:
    with ThreadingHTTPServer(("127.0.0.1", 0), OtherProgram) as server:
        server.answer = 404, "<h1>Not found</h1>"
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def leave_address(folder: Path, url: str) -> None:
    """Make a data folder look as it does after a kill of its node."""
    data = DataFolder(folder)
    data.identity()
    data.token()
    data.release()
    (folder / ADDRESS_FILE).write_text(url, encoding="utf-8")


def view_of(folder: Path, other_machine: str = "") -> View:
    watch = Watch(
        submitter="anna@studio", cache_file=folder / "types.json",
        find=lambda: own_node({"FLAMENCO_P2P_DATA_DIR": str(folder)}), search=tuple,
    )  # fmt: skip
    watch.fallback_address = other_machine
    return watch.refresh()


@pytest.mark.parametrize(
    "answer",
    [
        (404, "<h1>Not found</h1>"),
        (404, json.dumps({"code": 404, "message": "Not found"})),
        (401, "Log in first"),
        (302, ""),
        (200, ""),
        (200, json.dumps({"status": "fine"})),
    ],
)
def test_another_program_is_not_taken_for_a_node(
    other_program: ThreadingHTTPServer, tmp_path: Path, answer: tuple[int, str]
) -> None:
    other_program.answer, url = answer, f"http://127.0.0.1:{other_program.server_port}"
    leave_address(tmp_path, url)
    assert view_of(tmp_path).problem == NO_NODE
    assert view_of(tmp_path, url).problem == f"There is no flamenco-p2p node at {url}."


def test_the_node_of_another_user_is_not_taken_for_ones_own(node: str, tmp_path: Path) -> None:
    leave_address(tmp_path, node)
    assert view_of(tmp_path).problem == NO_NODE
    assert not view_of(tmp_path, node).node.is_here


@pytest.mark.filterwarnings("ignore:subprocess .* is still running:ResourceWarning")
def test_the_start_waits_for_the_node_on_its_new_port(
    other_program: ThreadingHTTPServer, tmp_path: Path
) -> None:
    port = str(other_program.server_port)
    leave_address(tmp_path, f"http://127.0.0.1:{port}")
    check_start(environment(tmp_path, *terminal.command("--port", port, "--solo", "--no-worker")))
