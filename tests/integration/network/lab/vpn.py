"""A stand-in for a mesh VPN between two machines: single addresses, and no multicast."""

from __future__ import annotations

import fcntl
import os
import select
import struct
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from tests.integration.network.lab.lan import Lan
from tests.integration.network.lab.namespaces import inside, run

NETWORK = "100.64.0.0/10"
ADDRESSES = ("100.101.7.1", "100.102.7.2")
_TUNSETIFF, _TUN_WITHOUT_HEADER = 0x400454CA, 0x1001
_MTU = 1280


class Vpn:
    """`carried`: the bytes that have passed so far."""

    carried = 0

    def carry(self, ends: list[int], stop: threading.Event) -> None:
        while not stop.is_set():
            for end in select.select(ends, [], [], 0.1)[0]:
                packet = os.read(end, _MTU)
                if packet[0] >> 4 == 4 and packet[16] == 100:  # IPv4, to an address of the VPN
                    self.carried += len(packet)
                    with suppress(OSError):  # the other end is not up yet
                        os.write(ends[1 - ends.index(end)], packet)


@contextmanager
def vpn(lan: Lan, interface: str) -> Iterator[Vpn]:
    """Connect the machines 0 and 1, whatever happens to their cables."""
    with ExitStack() as stack:
        ends, tunnel, stop = [], Vpn(), threading.Event()
        for name, address in zip(lan.namespaces, ADDRESSES, strict=False):
            with inside(name):
                ends.append(end := os.open("/dev/net/tun", os.O_RDWR))
            stack.callback(os.close, end)
            request = struct.pack("16sH22x", interface.encode(), _TUN_WITHOUT_HEADER)
            fcntl.ioctl(end, _TUNSETIFF, request)
            steps = [
                f"addr add {address}/32 dev {interface}",
                f"link set {interface} mtu {_MTU} up",
                f"route add {NETWORK} dev {interface}",
            ]
            run("ip", "-n", name, "-batch", "-", stdin=steps)
        thread = threading.Thread(target=tunnel.carry, args=(ends, stop))
        thread.start()
        stack.callback(thread.join)
        stack.callback(stop.set)
        yield tunnel
