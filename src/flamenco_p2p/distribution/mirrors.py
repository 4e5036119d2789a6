"""Downloads from a package registry, or from the mirror that a variable names. Methods block."""

import base64
import os
import ssl
from contextlib import suppress
from functools import cache
from http import HTTPStatus
from http.client import HTTPException
from importlib import import_module
from typing import Final
from urllib.error import HTTPError
from urllib.parse import unquote_to_bytes, urlsplit
from urllib.request import BaseHandler, HTTPSHandler, Request, build_opener

from flamenco_p2p.common.errors import Conflict

_SILENCE_S: Final = 30.0
_TRIES: Final = 3
_USE_ANOTHER_NODE: Final = (
    "Open this page at the address of a machine that has Internet, and click there."
)


class Mirror:
    """A source of packages. Its `url` has no password, so it may be shown. Raises `Conflict`."""

    def __init__(self, variable: str, default: str) -> None:
        self._variable = variable
        try:
            address = urlsplit(os.environ.get(variable) or default)
            _ = address.port  # a slash in the password makes the port invalid
        except ValueError:
            raise Conflict(
                f"The node's variable {variable} has no valid address.",
                remedy="Percent-encode special characters of its password, such as %2F for /.",
            ) from None
        login, _, host = address.netloc.rpartition("@")
        self.url = address._replace(netloc=host).geturl().rstrip("/")
        self._opener = build_opener(HTTPSHandler(context=_certificates()))
        if login:
            self._opener.add_handler(_Login(f"{address.scheme}://{host}/", login))

    def read(self, url: str) -> bytes:
        """Return a page of the mirror, or a file to which a page links."""
        reason, remedy = "", _USE_ANOTHER_NODE
        for _ in range(_TRIES):
            try:
                with self._opener.open(url, timeout=_SILENCE_S) as answer:
                    return bytes(answer.read())
            except HTTPError as error:
                error.close()
                reason = error.reason
                if error.code == HTTPStatus.UNAUTHORIZED:
                    remedy = f"Check the user and password in the node's {self._variable}."
                    break
            except OSError as error:
                cause = getattr(error, "reason", error)
                reason = getattr(cause, "strerror", None) or str(cause)  # without its number
            except ValueError, HTTPException:  # their texts may quote a link with a password
                reason = "invalid address or incomplete answer"
        raise Conflict(
            f"The node cannot download from {urlsplit(url).hostname} ({reason}).", remedy=remedy
        )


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
def _certificates() -> ssl.SSLContext:
    context = ssl.create_default_context()
    with suppress(ImportError):  # Macs' Pythons have none, and Windows only some
        context.load_verify_locations(import_module("certifi").where())
    return context
