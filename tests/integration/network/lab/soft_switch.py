"""An Ethernet switch that can lose and delay frames, as a process that `lan` starts.

    python -m tests.integration.network.lab.soft_switch NAMESPACE COUNT

It forwards frames between the ports p0, p1, … of a namespace. Each line on stdin replaces all
faults: `{"quiet": …, "ways": [[from, to, cut, loss, delay_s, jitter_s], …]}`. It answers `ok`, and
ends with stdin.

Packet sockets work in the namespaces of an ordinary user, since they need no device file as TAP
does. They pass segments whole and with unfinished checksums, together with the data that the kernel
needs to finish them.
"""

import asyncio
import json
import random
import socket
import sys
from typing import Any, NamedTuple

from tests.integration.network.lab.namespaces import inside

ALL_PROTOCOLS = 0x0003
SOL_PACKET, PACKET_VNET_HDR, PACKET_IGNORE_OUTGOING = 263, 15, 23
HEADER = 10  # bytes that PACKET_VNET_HDR puts before each frame
LARGEST = HEADER + 14 + 65536
AT_ONCE = 64  # frames of one port, before it is the turn of the next
BUFFER = 4 << 20
IP = (b"\x08\x00", b"\x86\xdd")


class Way(NamedTuple):
    """The faults from one port to another."""

    cut: bool
    loss: float
    delay_s: float
    jitter_s: float


class Switch:
    """Forwards frames between ports, learns addresses, and applies faults."""

    def __init__(self, ports: list[socket.socket]) -> None:
        self._loop = asyncio.get_running_loop()
        self._ports = ports
        self._port_by_address: dict[bytes, int] = {}
        self._ways: dict[tuple[int, int], Way] = {}
        self._quiet = False
        self._rng = random.Random(0)
        for number, port in enumerate(ports):
            self._loop.add_reader(port, self._receive, number)

    def set_faults(self, order: dict[str, Any]) -> None:
        """Replace all faults."""
        self._quiet = order["quiet"]
        self._ways = {(here, there): Way(*how) for here, there, *how in order["ways"]}

    def _receive(self, here: int) -> None:
        for _ in range(AT_ONCE):
            try:
                data = self._ports[here].recv(LARGEST)
            except BlockingIOError:
                return
            except OSError:  # the link is down for now
                return
            target, source = data[HEADER : HEADER + 6], data[HEADER + 6 : HEADER + 12]
            self._port_by_address[source] = here
            to_many = bool(target[0] & 1)
            if to_many and self._quiet and data[HEADER + 12 : HEADER + 14] in IP:
                continue
            known = None if to_many else self._port_by_address.get(target)
            for there in range(len(self._ports)) if known is None else (known,):
                if there != here:
                    self._forward(here, there, data)

    def _forward(self, here: int, there: int, data: bytes) -> None:
        way = self._ways.get((here, there))
        if way is None:
            self._send(there, data)
        elif not way.cut and self._rng.random() >= way.loss:
            delay_s = way.delay_s + self._rng.uniform(-way.jitter_s, way.jitter_s)
            if delay_s > 0:
                self._loop.call_later(delay_s, self._send, there, data)
            else:
                self._send(there, data)

    def _send(self, there: int, data: bytes) -> None:
        try:
            self._ports[there].send(data)
        except OSError:  # full or down: Ethernet promises nothing
            return


def open_port(name: str) -> socket.socket:
    """Return a socket that receives every frame of an interface."""
    port = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    port.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER)
    port.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
    port.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
    port.setblocking(False)
    port.bind((name, ALL_PROTOCOLS))
    return port


async def serve(namespace: str, count: int) -> None:
    """Forward frames until stdin ends."""
    with inside(namespace):
        ports = [open_port(f"p{number}") for number in range(count)]
    switch = Switch(ports)
    orders = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(orders), sys.stdin)
    print("ok", flush=True)  # noqa: T201 -- the parent process waits for it
    while line := await orders.readline():
        switch.set_faults(json.loads(line))
        print("ok", flush=True)  # noqa: T201 -- the parent process waits for it


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], int(sys.argv[2])))
