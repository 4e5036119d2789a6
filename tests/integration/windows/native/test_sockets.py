"""Ports stay open after the errors that Windows reports for a single peer."""

import asyncio
import gc
import socket
import ssl
import struct

import aiohttp
import pytest
from aiohttp import web

from flamenco_p2p.api.server import HttpServer
from flamenco_p2p.system.sockets import listen

NETNAME_DELETED, PORT_UNREACHABLE, NO_BUFFERS = 64, 1234, 10055

# asyncio leaves the socket of a failed `accept` to the garbage collector.
pytestmark = [
    pytest.mark.on_windows,
    pytest.mark.filterwarnings("ignore:unclosed <socket:ResourceWarning"),
]


def fail_next_operation(code: int) -> None:
    """Let the next operation of the event loop end with an error, which Wine does not report."""
    proactor = asyncio.get_running_loop()._proactor

    def fail(*_: object) -> None:
        raise OSError(0, "as on Windows", None, code)

    def register(overlapped: object, target: socket.socket, finish: object) -> object:
        if target is not asyncio.get_running_loop()._ssock:
            del proactor._register
            finish = fail
        return type(proactor)._register(proactor, overlapped, target, finish)

    proactor._register = register


@pytest.mark.parametrize("code", [NETNAME_DELETED, NO_BUFFERS])
async def test_aborted_connections_leave_the_port_open(
    code: int, caplog: pytest.LogCaptureFixture
) -> None:
    server = HttpServer("127.0.0.1", 0)
    fail_next_operation(code)
    async with server.running(web.Application(), ssl.create_default_context):
        for _ in range(5):
            with socket.create_connection(("127.0.0.1", server.port)) as caller:
                caller.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("HH", 1, 0))
        async with asyncio.timeout(20), aiohttp.request("GET", server.url) as answer:
            assert answer.status == 404
    gc.collect()
    assert not caplog.text


async def test_datagrams_still_arrive_after_one_was_refused() -> None:
    received: asyncio.Queue[bytes] = asyncio.Queue()
    bound = socket.socket(type=socket.SOCK_DGRAM)
    bound.bind(("127.0.0.1", 0))
    fail_next_operation(PORT_UNREACHABLE)
    transport = await listen(bound, lambda data, _: received.put_nowait(data))
    try:
        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            for data in (b"in place of the refusal", b"next"):
                sender.sendto(data, bound.getsockname())
        assert await asyncio.wait_for(received.get(), 20) == b"next"
    finally:
        transport.close()
