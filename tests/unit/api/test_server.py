"""The addresses on which a node serves."""

import asyncio
import socket
import ssl
from contextlib import suppress

import aiohttp
import pytest
from aiohttp import web

from flamenco_p2p.api.server import HttpServer, OnePortRunner

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize(
    ("host", "urls"),
    [
        ("", ["http://127.0.0.1", "http://[::1]"]),
        ("0.0.0.0", ["http://127.0.0.1", "http://[::1]"]),  # noqa: S104 -- without an application
        ("127.0.0.1", ["http://127.0.0.1"]),
        ("::1", ["http://[::1]"]),
    ],
)
async def test_a_server_answers_on_ipv4_and_ipv6_unless_it_has_one_address(
    host: str, urls: list[str]
) -> None:
    server = HttpServer(host, 0)
    answering = []
    async with (
        server.running(web.Application(), ssl.create_default_context),
        aiohttp.ClientSession() as session,
    ):
        for url in ("http://127.0.0.1", "http://[::1]"):
            try:
                async with session.get(f"{url}:{server.port}") as answer:
                    assert answer.status == 404
            except aiohttp.ClientConnectorError:
                continue
            answering.append(url)
    assert answering == urls


@pytest.mark.parametrize("rounds", range(5))
async def test_a_connection_that_arrives_while_it_stops_is_closed(rounds: int) -> None:
    server = HttpServer("127.0.0.1", 0)
    with socket.socket() as caller:
        async with server.running(web.Application(), ssl.create_default_context):
            caller.connect(("127.0.0.1", server.port))
            for _ in range(rounds):
                await asyncio.sleep(0)
        caller.settimeout(10)
        with suppress(ConnectionResetError):
            assert await asyncio.to_thread(caller.recv, 1) == b""


@pytest.mark.posix
async def test_a_server_may_have_more_connections_than_launchd_allows() -> None:
    import resource

    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, before[1]))
    try:
        async with HttpServer("127.0.0.1", 0).running(
            web.Application(), ssl.create_default_context
        ):
            assert resource.getrlimit(resource.RLIMIT_NOFILE)[0] >= 1024
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, before)


async def test_a_request_that_windows_delivers_after_the_abort_is_dropped() -> None:
    runner = OnePortRunner(web.Application(), ssl.create_default_context)
    await runner.setup()
    ours, theirs = socket.socketpair()
    with theirs:
        loop = asyncio.get_running_loop()
        _, connection = await loop.connect_accepted_socket(runner.server, ours)
        connection.abort()
        connection.data_received(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        served = runner.http().connections
        await runner.cleanup()
    assert not served
