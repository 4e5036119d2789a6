"""The manual's examples for a reverse proxy, on a real nginx with a certificate."""

import hashlib
import http.client
import os
import re
import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from flamenco_p2p.bundled_files import bundled_folder
from tests.integration.farm.api.requests import TIMEOUT_S, Farm, eventually
from tests.integration.farm.locked.test_secrets import open_stream, read_until
from tests.integration.farm.studio import P2P, studio_in
from tests.unit.certificates import self_signed

NGINX = shutil.which("nginx") or shutil.which("/usr/sbin/nginx")
MANUAL = "".join(page.read_text("utf-8") for page in sorted(bundled_folder("docs").glob("*.md")))
EXAMPLES = re.findall(r"```nginx\n(.*?)```", MANUAL, re.DOTALL)
NAME = "farm.studio.example"
CONFIGURATION = """
daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http {
    access_log off; client_body_temp_path a; proxy_temp_path b;
    fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
    server {
        listen 127.0.0.1:%d ssl; ssl_certificate localhost.pem; ssl_certificate_key localhost.pem;
        %s
    }
}
"""


class Proxy(Farm):
    tls: ssl.SSLContext

    def connect(self, timeout_s: float = TIMEOUT_S) -> http.client.HTTPConnection:
        connection = http.client.HTTPSConnection(self.address, timeout=timeout_s, context=self.tls)
        self._connections.append(connection)
        return connection


@contextmanager
def nginx(folder: Path, location: str) -> Iterator[Proxy]:
    """Run nginx as the node's own user, so that only its headers give it away."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    (folder / "nginx.conf").write_text(CONFIGURATION % (port, location))
    proxy = Proxy(f"https://localhost:{port}")
    proxy.tls = ssl.create_default_context(cafile=self_signed(folder))
    with (
        subprocess.Popen([str(NGINX), "-p", folder, "-c", "nginx.conf"]) as process,
        closing(proxy),
    ):
        try:
            eventually(lambda: (folder / "nginx.pid").exists() or process.poll() is not None)
            yield proxy
        finally:
            process.kill()


@pytest.mark.skipif(NGINX is None, reason="nginx is not installed")
@pytest.mark.parametrize("example", EXAMPLES, ids=range(len(EXAMPLES)))
def test_a_proxy_serves_everything_and_opens_no_locked_farm(example: str, tmp_path: Path) -> None:
    with (
        studio_in(tmp_path / "data", names=(NAME,)) as studio,
        nginx(tmp_path, re.sub(r"(?<=proxy_pass )[^;]+", studio.url, example)) as proxy,
    ):
        browser = {"Host": f"{NAME}:8443", "Origin": f"https://{NAME}:8443"}

        def use(link: str) -> None:
            proxy.ask("GET", "/", headers=browser).says(200)
            stream = open_stream(proxy, f"{link}{P2P}/follow")
            job = proxy.ask("POST", "/api/v3/jobs", proxy.submission(), headers=browser).says(200)
            read_until(stream, job.json()["id"])
            scene = os.urandom(2 << 20)
            path = f"{link}{P2P}/files/{hashlib.sha256(scene).hexdigest()}/{len(scene)}"
            kind = {"Content-Type": "application/octet-stream"}
            proxy.ask("POST", path, raw=scene, headers=kind).says(204)
            foreign = browser | {"Origin": "https://other.example"}
            proxy.ask("GET", "/api/v3/jobs", headers=foreign).says(403)

        use("")
        studio.run("lock", "--yes")
        for headers in ({}, browser, {"X-Forwarded-For": "", "X-Forwarded-Proto": ""}):
            proxy.ask("GET", "/api/v3/jobs", headers=headers).says(401)
        made = studio.ask("POST", f"{P2P}/access/links", {"name": "Maria", "role": "submit"})
        link = "/as/" + made.json()["url"].rpartition("/")[2]
        opened = proxy.ask("GET", link, headers=browser | {"Accept": "text/html"})
        assert (opened.status, opened.headers["Location"]) == (303, "/")
        browser["Cookie"] = opened.headers["Set-Cookie"].partition(";")[0]
        use(link)
        proxy.ask("GET", f"{P2P}/hooks", headers=browser).says(403)
    assert "X-Forwarded-For" in example
