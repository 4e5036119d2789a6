"""Addresses that people type, and what they read if a node cannot be reached."""

import socket
import ssl
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from flamenco_p2p.client.connection import Connection, node_url
from flamenco_p2p.client.errors import FarmUnreachable
from flamenco_p2p.system.errors import connection_error_text
from tests.unit.certificates import self_signed


@pytest.mark.parametrize(
    ("typed", "url"),
    [
        ("farm:1234", "http://farm:1234"),
        ("farm", "http://farm"),
        (" farm:8080/ ", "http://farm:8080"),
        ("192.168.0.1:8080", "http://192.168.0.1:8080"),
        ("https://farm/x", "https://farm/x"),
    ],
)
def test_an_address_needs_no_scheme(typed: str, url: str) -> None:
    assert node_url(typed) == url


async def test_an_unknown_certificate_is_named_with_what_to_do(tmp_path: Path) -> None:
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(self_signed(tmp_path))
    server = TestServer(web.Application(), scheme="https", host="localhost")
    await server.start_server(ssl=tls)
    async with server, Connection(str(server.make_url(""))) as connection:
        with pytest.raises(FarmUnreachable, match=r"certificate is rejected \(self") as raised:
            await connection.call("GET", "/")
    assert "SSL_CERT_FILE" in raised.value.remedy


def test_numbers_of_other_libraries_are_not_read_as_those_of_the_system() -> None:
    tls = ssl.SSLError(1, "[SSL: WRONG_VERSION_NUMBER] wrong version number")
    assert "wrong version" in connection_error_text(tls)
    unknown = socket.gaierror(socket.EAI_NONAME, "Name or service not known")
    assert connection_error_text(unknown) == "name or service not known"
