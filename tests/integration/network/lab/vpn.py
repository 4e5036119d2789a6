"""A stand-in for a VPN between two machines."""

import fcntl
import ipaddress
import os
import select
import struct
import threading
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

from tests.integration.network.lab.lan import Lan
from tests.integration.network.lab.namespaces import inside, run

NETWORK = "100.64.0.0/10"
ADDRESSES = ("100.101.7.1", "100.102.7.2")
_TUNSETIFF, _TUN_WITHOUT_HEADER, _TAP_WITHOUT_HEADER = 0x400454CA, 0x1001, 0x1002
_MTU = 1280
_FIRST_MULTICAST = 224


def _carry(ends: list[int], stop: threading.Event, *, imitates_card: bool) -> None:
    while not stop.is_set():
        for end in select.select(ends, [], [], 0.1)[0]:
            packet = os.read(end, 2 * _MTU)
            if imitates_card or (packet[0] >> 4 == 4 and packet[16] < _FIRST_MULTICAST):
                with suppress(OSError):  # the other end is not up yet
                    os.write(ends[1 - ends.index(end)], packet)


@contextmanager
def vpn(
    lan: Lan,
    interface: str,
    machines: Sequence[int] = (0, 1),
    addresses: Sequence[str] = ADDRESSES,
    *,
    imitates_card: bool = False,
) -> Iterator[None]:
    """Connect two machines, whatever happens to their cables.

    Addresses without a prefix make a mesh VPN. `imitates_card`: as the VPNs of games do.
    """
    with ExitStack() as stack:
        ends, stop = [], threading.Event()
        flags = _TAP_WITHOUT_HEADER if imitates_card else _TUN_WITHOUT_HEADER
        for number, address in zip(machines, map(ipaddress.ip_interface, addresses), strict=True):
            with inside(lan.namespaces[number]):
                ends.append(end := os.open("/dev/net/tun", os.O_RDWR))
            stack.callback(os.close, end)
            fcntl.ioctl(end, _TUNSETIFF, struct.pack("16sH22x", interface.encode(), flags))
            steps = [f"addr add {address} dev {interface}", f"link set {interface} mtu {_MTU} up"]
            if address.network.num_addresses == 1:
                steps.append(f"route add {NETWORK} dev {interface}")
            run("ip", "-n", lan.namespaces[number], "-batch", "-", stdin=steps)
        options = {"imitates_card": imitates_card}
        thread = threading.Thread(target=_carry, args=(ends, stop), kwargs=options)
        thread.start()
        stack.callback(thread.join)
        stack.callback(stop.set)
        yield
