"""Downloads from a package registry, or from the mirror that a setting names. Methods block."""

import base64
import os
import ssl
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, suppress
from functools import cache
from http import HTTPStatus
from http.client import HTTPException, IncompleteRead
from importlib import import_module
from pathlib import Path
from typing import Final
from urllib.error import HTTPError
from urllib.parse import unquote_to_bytes, urlsplit
from urllib.request import BaseHandler, HTTPSHandler, ProxyHandler, Request, build_opener

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution.pip_settings import pip_setting

_SILENCE_S: Final = 30.0
_TRIES: Final = 3
_PIECE_BYTES: Final = 2**18
_USE_ANOTHER_NODE: Final = (
    "Open this page at the address of a machine that has Internet, and click there."
)


def package_index(remedy: str = _USE_ANOTHER_NODE) -> Mirror:
    """Return PyPI, or pip's mirror of it. `remedy`: what to do if it cannot be reached."""
    return Mirror(pip_setting("index-url") or "https://pypi.org/simple", "PIP_INDEX_URL", remedy)


def conda_channels(remedy: str = _USE_ANOTHER_NODE) -> Mirror:
    variable = "CONDA_CHANNEL_ALIAS"
    return Mirror(os.environ.get(variable) or "https://conda.anaconda.org", variable, remedy)


class Mirror:
    """A source of packages. Its `url` has no password, so it may be shown. Raises `Conflict`."""

    def __init__(self, url: str, setting: str, remedy: str) -> None:
        self._setting, self._remedy = setting, remedy
        try:
            address = urlsplit(url)
            _ = address.port  # a slash in the password makes the port invalid
        except ValueError:
            raise Conflict(
                f"The setting {setting} has no valid address.",
                remedy="Percent-encode special characters of its password, such as %2F for /.",
            ) from None
        login, _, host = address.netloc.rpartition("@")
        self.url = address._replace(netloc=host).geturl().rstrip("/")
        proxy = pip_setting("proxy")
        self._opener = build_opener(
            HTTPSHandler(context=_certificates(pip_setting("cert"))),
            ProxyHandler({"http": proxy, "https": proxy} if proxy else None),
        )
        if login:
            self._opener.add_handler(_Login(f"{address.scheme}://{host}/", login))

    def read(self, url: str) -> bytes:
        """Return a page of the mirror, or a small file to which a page links."""
        return b"".join(self._pieces(url, 0))

    def download(self, url: str, file: Path, size: int, on_size: Callable[[int], None]) -> None:
        """Add to a file until it has this size. Raises `OSError` for faults of the disk."""
        with file.open("ab") as content, closing(self._pieces(url, content.tell())) as pieces:
            for piece in pieces:
                content.write(piece)
                on_size(min(content.tell(), size))
                if content.tell() >= size:
                    return

    def _pieces(self, url: str, start: int) -> Generator[bytes]:
        """Yield a file from this byte on. After a broken connection, go on where it broke."""
        reason, remedy, failures = "", self._remedy, 0
        while failures < _TRIES:
            try:
                for piece in self._pieces_of_one_answer(url, start):
                    start, failures = start + len(piece), 0
                    yield piece
                return
            except HTTPError as error:
                error.close()
                reason = error.reason
                if error.code == HTTPStatus.UNAUTHORIZED:
                    remedy = f"Check the user and password in the setting {self._setting}."
                    break
            except OSError as error:
                cause = getattr(error, "reason", error)
                reason = getattr(cause, "strerror", None) or str(cause)  # without its number
            except ValueError, HTTPException:  # their texts may quote a link with a password
                reason = "invalid address or incomplete answer"
            failures += 1
        raise Conflict(f"Cannot download from {urlsplit(url).hostname} ({reason}).", remedy=remedy)

    def _pieces_of_one_answer(self, url: str, start: int) -> Iterator[bytes]:
        request = Request(url, headers={"Range": f"bytes={start}-"} if start else {})  # noqa: S310 -- a setting names it
        with self._opener.open(request, timeout=_SILENCE_S) as answer:
            known = 0 if answer.status == HTTPStatus.PARTIAL_CONTENT else start
            while piece := answer.read(_PIECE_BYTES):
                if new := piece[known:]:
                    yield new
                known = max(0, known - len(piece))
            if getattr(answer, "length", 0):  # reading in pieces does not notice an early end
                raise IncompleteRead(b"")


class _Login(BaseHandler):
    """Adds user and password to the requests for one server; links may lead to other servers."""

    def __init__(self, origin: str, login: str) -> None:
        user, _, password = login.partition(":")
        self._origin = origin
        self._encoded = base64.b64encode(unquote_to_bytes(f"{user}:{password}")).decode()

    def http_request(self, request: Request) -> Request:
        if request.full_url.startswith(self._origin):
            request.add_unredirected_header("Authorization", f"Basic {self._encoded}")
        return request

    https_request = http_request


@cache
def _certificates(own_bundle: str) -> ssl.SSLContext:
    context = ssl.create_default_context()
    with suppress(ImportError):  # Macs' Pythons have none, and Windows only some
        context.load_verify_locations(import_module("certifi").where())
    with suppress(OSError):  # a studio's proxy may have its own certificate
        context.load_verify_locations(own_bundle)
    return context
