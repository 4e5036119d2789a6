"""Fetching a system's Python and packages."""

import base64
import hashlib
import threading
import traceback
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution import fetching
from flamenco_p2p.distribution.fetching import fetch
from flamenco_p2p.distribution.packing import zipped

WHEEL = zipped({"tiny.py": b"tiny"})
SHA = hashlib.sha256(WHEEL).hexdigest()
LOGIN = "Basic " + base64.b64encode(b"anna:secret/@").decode()


class Mirror(BaseHTTPRequestHandler):
    """An index with a password. It redirects downloads to another host, which refuses logins."""

    def do_GET(self) -> None:
        port, is_storage = self.server.server_port, self.path == "/storage"
        link = f"http://127.0.0.1:{port}/tiny-1-py3-none-any.whl#sha256={SHA}"
        if self.headers["Authorization"] != (None if is_storage else LOGIN):
            self.send_error(401)
            return
        self.send_response(302 if self.path.endswith(".whl") else 200)
        self.send_header("Location", f"http://localhost:{port}/storage")
        self.end_headers()
        self.wfile.write(WHEEL if is_storage else f'<a href="{link}">'.encode())


@pytest.fixture
def mirror(monkeypatch) -> Iterator[str]:
    """Yield the host and port of a mirror, for a program that pins only its one package."""
    pins = {"pythons.txt": "", "packages.txt": f"tiny==1 \\\n    --hash=sha256:{SHA}\n"}
    monkeypatch.setattr(fetching, "_pins", pins.get)
    monkeypatch.setenv("no_proxy", "*")
    with HTTPServer(("127.0.0.1", 0), Mirror) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield f"127.0.0.1:{server.server_port}"
        server.shutdown()
        thread.join()


def test_a_mirrors_password_goes_to_that_mirror_alone(mirror, monkeypatch) -> None:
    monkeypatch.setenv("PIP_INDEX_URL", f"http://anna:secret%2F%40@{mirror}/simple")
    assert fetch("windows-x64")["python/packages/tiny.py"] == b"tiny"


@pytest.mark.parametrize("password", ["secret", "secret/x", "secret#x", "[secret]", "a secret"])
def test_a_refused_or_malformed_password_is_not_printed(password, mirror, monkeypatch) -> None:
    monkeypatch.setenv("PIP_INDEX_URL", f"http://anna:{password}@{mirror}/simple")
    with pytest.raises(Conflict, match="PIP_INDEX_URL") as raised:
        fetch("windows-x64")
    assert "secret" not in "".join(traceback.format_exception(raised.value))


def test_a_failed_download_is_explained_without_an_error_number(free_port, monkeypatch) -> None:
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", f"http://127.0.0.1:{free_port}")
    with pytest.raises(Conflict, match=r"127.0.0.1 \(\w.*refused"):
        fetch("windows-x64")
