"""An X server and a D-Bus daemon for tests, with stand-ins for the programs of a desktop."""

import asyncio
import os
import shutil
import socket
import struct
import subprocess
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any, cast

from dbus_fast import ErrorType, Message, MessageType, Variant
from dbus_fast.aio import MessageBus

COOKIE = bytes(range(16))


def write_authority(file: Path, number: str, cookie: bytes = COOKIE) -> None:
    """Write the password of a display as `xauth` does."""
    fields = (socket.gethostname().encode(), number.encode(), b"MIT-MAGIC-COOKIE-1", cookie)
    entry = struct.pack(">H", 256)
    file.write_bytes(entry + b"".join(struct.pack(">H", len(part)) + part for part in fields))


@contextmanager
def x_server(folder: Path) -> Iterator[str]:
    """Run an X server that needs the password; yield the number of its display.

    Each process has its own number, as the server cannot tell which ones other tests use.
    """
    authority = folder / "server's authority"
    write_authority(authority, "")
    reading, writing = os.pipe()
    program = shutil.which("Xvfb") or "/usr/bin/Xvfb"
    # -noreset: otherwise it begins anew when the last program leaves.
    command = [program, "-displayfd", str(writing), "-noreset", "-nolisten", "tcp", "-auth"]
    with subprocess.Popen(
        [*command, str(authority), f":{1000 + os.getpid()}"],
        pass_fds=[writing], stderr=subprocess.DEVNULL,
    ) as server:  # fmt: skip
        os.close(writing)
        with os.fdopen(reading) as answer:
            chosen = answer.readline().strip()
        try:
            yield chosen
        finally:
            server.kill()


@contextmanager
def dbus_daemon(folder: Path) -> Iterator[str]:
    """Run a bus; yield its address."""
    address = f"unix:path={folder / 'bus'}"
    command = ["dbus-daemon", "--session", "--nofork", "--print-address", f"--address={address}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as daemon:
        assert daemon.stdout is not None
        daemon.stdout.readline()
        try:
            yield address
        finally:
            daemon.kill()


class WaylandServer(asyncio.Protocol):
    """Stand in for a desktop: answer as KWin 5.27 does, in pieces, and report idleness."""

    def __init__(self, *interfaces: str) -> None:
        self.interfaces = interfaces
        self.was_asked = asyncio.Event()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.WriteTransport, transport)

    def data_received(self, data: bytes) -> None:
        while data:
            target, size_and_request = struct.unpack_from("=II", data)
            request = size_and_request & 0xFFFF
            content, data = data[8 : size_and_request >> 16], data[size_and_request >> 16 :]
            if (target, request) == (1, 1):  # get_registry
                for name, interface in enumerate(self.interfaces):
                    text = interface.encode() + b"\0"
                    text = struct.pack("=I", len(text)) + text + bytes(-len(text) % 4)
                    self.send(content, 0, struct.pack("=I", name) + text + struct.pack("=I", 1))
            elif (target, request) == (1, 0):  # sync
                self.send(content, 0, bytes(4))
            elif len(content) == 12 and struct.unpack_from("=I", content, 4)[0] == 5000:
                self.notification = content[:4]  # get_idle_notification, with its new id
                self.was_asked.set()

    async def report(self, *, is_idle: bool) -> None:
        """Tell the program that asked for it."""
        await self.was_asked.wait()
        self.send(self.notification, 0 if is_idle else 1)

    def send(self, sender: bytes, event: int, content: bytes = b"") -> None:
        message = sender + struct.pack("=I", (8 + len(content)) << 16 | event) + content
        for start in range(0, len(message), 5):
            self.transport.write(message[start : start + 5])

    @asynccontextmanager
    async def serving(self, socket: Path) -> AsyncIterator[None]:
        """Accept connections."""
        loop = asyncio.get_running_loop()
        async with await loop.create_unix_server(lambda: self, socket):
            yield
            self.transport.close()


class Service:
    """A program on the bus. `answers`: by path and method, or by path and property."""

    def __init__(self, answers: Mapping[tuple[str, str], tuple[str, Any]]) -> None:
        self.answers = dict(answers)

    def __call__(self, call: Message) -> Message | None:
        if call.message_type is not MessageType.METHOD_CALL:
            return None
        name = call.member
        if call.interface == "org.freedesktop.DBus.Properties":
            name = call.body[-1]
        answer = self.answers.get((call.path, name))
        if answer is None:
            return Message.new_error(call, ErrorType.UNKNOWN_METHOD, f"no {name}")
        signature, value = answer
        if call.member == "Get":
            signature, value = "v", Variant(signature, value)
        return Message.new_method_return(call, signature, [value])


@asynccontextmanager
async def on_bus(address: str, name: str, service: Service) -> AsyncIterator[None]:
    """Offer a service on the bus."""
    bus = await MessageBus(bus_address=address).connect()
    bus.add_message_handler(service)
    await bus.request_name(name)
    try:
        yield
    finally:
        if bus.connected:
            bus.disconnect()
    async with asyncio.timeout(10):
        await bus.wait_for_disconnect()
