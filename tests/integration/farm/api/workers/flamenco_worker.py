"""The HTTP client of Flamenco's own worker, by the bytes it sends and reads.

It keeps one connection and sends Go's headers. It reads a body only if its type is JSON, and treats
an empty JSON body as a broken response.
"""

import base64
import gzip
import json
import socket
from dataclasses import dataclass
from typing import Any, Self
from urllib.parse import urlsplit

AGENT = "Flamenco/3.8.5 (0a1b2c3d)"
SECRET = "0123456789abcdef" * 4


class NoAnswer(Exception):
    """The response counts as a broken connection: the worker will repeat the request."""


@dataclass(frozen=True)
class Reply:
    """A response as the worker understands it. `json` is None if there was no JSON."""

    status: int
    json: Any


class StockWorker:
    """One worker of Flamenco; a context manager."""

    def __init__(self, url: str, name: str = "stock") -> None:
        self._address = urlsplit(url)
        self._name = name
        self.credentials = ""
        self.id = ""

    def __enter__(self) -> Self:
        address = (self._address.hostname, self._address.port)
        self._socket = socket.create_connection(address, timeout=60)
        self._stream = self._socket.makefile("rb")
        return self

    def __exit__(self, *_: object) -> None:
        self._stream.close()
        self._socket.close()

    def registers(self, platform: str = "linux", *types: str) -> Self:
        """Register, as on the first start."""
        types = types or ("blender", "ffmpeg", "file-management", "misc")
        body = {
            "name": self._name, "platform": platform, "secret": SECRET,
            "supported_task_types": types,
        }  # fmt: skip
        self.id = self.ask("POST", "register-worker", body).json["uuid"]
        self.credentials = base64.b64encode(f"{self.id}:{SECRET}".encode()).decode()
        return self

    def signs_on(self) -> str:
        """Sign on, and take and return the requested status."""
        body = {
            "name": self._name, "software_version": "3.8.5", "can_restart": True,
            "supported_task_types": ["blender", "ffmpeg", "file-management", "misc"],
        }  # fmt: skip
        reply = self.ask("POST", "sign-on", body)
        assert reply.status == 200  # for anything else it registers a second time
        wanted = str(reply.json["status_requested"])
        if wanted not in ("offline", "restart"):
            wanted = wanted if wanted == "awake" else "asleep"
            assert self.becomes(wanted) == Reply(204, None)
        return wanted

    def becomes(self, status: str) -> Reply:
        return self.ask("POST", "state-changed", {"status": status})

    def reports(self, task: str, **update: Any) -> Reply:
        return self.ask("POST", f"task/{task}", update)

    def ask(self, method: str, path: str, body: Any = None) -> Reply:
        """Send a request, and read the response as Flamenco's client does."""
        raw = b"" if body is None else json.dumps(body).encode()
        return self.send(method, path, raw, "application/json" if body is not None else "")

    def send(self, method: str, path: str, raw: bytes, content_type: str) -> Reply:
        lines = [
            f"{method} /api/v3/worker/{path} HTTP/1.1",
            f"Host: {self._address.netloc}",
            f"User-Agent: {AGENT}",
        ]
        if method == "POST":
            lines.append(f"Content-Length: {len(raw)}")
        if self.credentials:
            lines.append(f"Authorization: Basic {self.credentials}")
        if content_type:
            lines.append(f"Content-Type: {content_type}")
        lines += ["Accept-Encoding: gzip", "", ""]
        self._socket.sendall("\r\n".join(lines).encode() + raw)
        return self._read()

    def _read(self) -> Reply:
        first = self._stream.readline().decode()
        if not first.startswith("HTTP/1.1 "):
            raise NoAnswer(f"closed: {first!r}")
        status = int(first.split(" ")[1])
        headers: dict[str, str] = {}
        while line := self._stream.readline().decode().strip():
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
        raw = self._body(status, headers)
        if headers.get("content-encoding") == "gzip":
            raw = gzip.decompress(raw)
        if "json" not in headers.get("content-type", ""):
            return Reply(status, None)
        try:
            parsed = json.loads(raw)
        except ValueError as error:
            raise NoAnswer(f"{status} promises JSON and has {raw!r}") from error
        if status >= 400 and status != 423 and not _is_error(parsed):
            raise NoAnswer(f"{status} with {parsed!r}")
        return Reply(status, parsed)

    def _body(self, status: int, headers: dict[str, str]) -> bytes:
        if status == 204:
            assert "content-length" not in headers
            assert "transfer-encoding" not in headers
            return b""
        if headers.get("transfer-encoding") == "chunked":
            raw = b""
            while size := int(self._stream.readline(), 16):
                raw += self._stream.read(size)
                self._stream.readline()
            self._stream.readline()
            return raw
        return self._stream.read(int(headers["content-length"]))


def _is_error(parsed: Any) -> bool:
    match parsed:
        case {"code": int(), "message": str()}:
            return True
        case _:
            return False
