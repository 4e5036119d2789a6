"""A port that forwards to another one, as a router does, and records and alters what passes."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

from flamenco_p2p.system.sockets import between_connections


@dataclass
class Tap:
    """`sent`: what each client has sent. `seen`: everything. `alter` changes the answers."""

    target: int
    port: int = 0
    sent: list[bytearray] = field(default_factory=list)
    seen: bytearray = field(default_factory=bytearray)
    alter: Callable[[bytes], bytes] = bytes


@asynccontextmanager
async def wire_tap(target: int) -> AsyncIterator[Tap]:
    """Forward a free port of the loopback interface to `target`."""
    tap, tasks = Tap(target), set()

    async def copy(
        source: asyncio.StreamReader, sink: asyncio.StreamWriter, sent: bytearray | None
    ) -> None:
        with suppress(OSError):
            while data := await source.read(1 << 16):
                tap.seen += data
                if sent is not None:
                    sent += data
                elif not (data := tap.alter(data)):
                    break
                sink.write(data)
                await sink.drain()
        sink.close()

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers = [writer]
        try:
            with suppress(OSError):
                answers, requests = await asyncio.open_connection("127.0.0.1", tap.target)
                writers.append(requests)
                tap.sent.append(sent := bytearray())
                await asyncio.gather(copy(reader, requests, sent), copy(answers, writer, None))
        finally:
            for one in writers:
                one.transport.abort()

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        tasks.add(asyncio.get_running_loop().create_task(forward(reader, writer)))

    server = await asyncio.start_server(accept, "127.0.0.1", 0)
    tap.port = server.sockets[0].getsockname()[1]
    try:
        yield tap
    finally:
        async with between_connections():
            server.close()
        await asyncio.sleep(0)  # tasks that were just made have their sockets now
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
