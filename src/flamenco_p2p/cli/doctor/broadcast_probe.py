"""Tests whether multicast and broadcast messages of this machine come back to it.

Each test takes two seconds and raises nothing. Other nodes ignore the broadcast, and answer the
mDNS query as any other.
"""

from __future__ import annotations

import re
import secrets
import select
import socket
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.cluster.discovery.discovery import UDP_PORT
from flamenco_p2p.cluster.discovery.mdns import SERVICE
from flamenco_p2p.datagrams import udp_socket
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.doctor.facts import MDNS_PORT, BroadcastEcho
from flamenco_p2p.system_errors import connection_error_text

LISTEN_S: Final = 2.0
_MDNS_GROUP: Final = "224.0.0.251"
_AS_RESPONDERS: Final[list[tuple[int, int, int]]] = []
if sys.platform == "linux":
    _AS_RESPONDERS.append((socket.SOL_SOCKET, socket.SO_REUSEPORT, 1))
_MAX_DATAGRAM_BYTES: Final = 9000
_ID_LABEL: Final = rb"\x20([0-9a-f]{32})"  # a label begins with its length
_RESPONSE_FLAG: Final = 0x80  # in the third byte of an mDNS message


def probe_multicast(
    interfaces: Sequence[Interface],
) -> tuple[tuple[BroadcastEcho, ...], dict[NodeId, str]]:
    """Query all networks for nodes by mDNS; return what came back, and where nodes answered."""
    tokens = {secrets.token_bytes(2): each for each in interfaces if not each.is_ipv6}
    received: set[bytes] = set()
    responders: dict[NodeId, str] = {}
    errors: dict[Interface, str] = {}
    with ExitStack() as stack:
        sockets = []
        for token, interface in tokens.items():
            try:
                listener = stack.enter_context(udp_socket(MDNS_PORT, *_AS_RESPONDERS))
                own = socket.inet_aton(interface.address)
                group = socket.inet_aton(_MDNS_GROUP)
                listener.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, group + own)
                listener.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, own)
                listener.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 255)
                listener.sendto(_mdns_query(token), (_MDNS_GROUP, MDNS_PORT))
                sockets.append(listener)
            except OSError as error:
                errors[interface] = connection_error_text(error)
        for data, host in _listen(sockets, lambda: False):
            received.add(data[:2])
            if (
                len(data) > 2
                and data[2] & _RESPONSE_FLAG
                and SERVICE.split(".")[0].encode() in data
            ):
                for label in re.findall(_ID_LABEL, data):
                    responders[NodeId(bytes.fromhex(label.decode()))] = host
    echoes = tuple(
        BroadcastEcho(interface=interface, heard=token in received, error=errors.get(interface, ""))
        for token, interface in tokens.items()
    )
    return echoes, responders


def probe_broadcast(interfaces: Sequence[Interface]) -> tuple[BroadcastEcho, ...]:
    """Send a broadcast that nodes ignore to every network, and listen for it."""
    tokens = {secrets.token_bytes(16): interface for interface in interfaces if interface.broadcast}
    tokens = {token: interface for token, interface in tokens.items() if not interface.loopback}
    received: set[bytes] = set()
    errors: dict[Interface, str] = {}
    try:
        with udp_socket(UDP_PORT, (socket.SOL_SOCKET, socket.SO_BROADCAST, 1)) as listener:
            for token, interface in tokens.items():
                try:
                    listener.sendto(token, (interface.broadcast or "", UDP_PORT))
                except OSError as error:
                    errors[interface] = connection_error_text(error)
            for data, _ in _listen([listener], lambda: received.issuperset(tokens)):
                received.add(data)
    except OSError as error:
        errors = dict.fromkeys(tokens.values(), connection_error_text(error))
    return tuple(
        BroadcastEcho(interface=interface, heard=token in received, error=errors.get(interface, ""))
        for token, interface in tokens.items()
    )


def _mdns_query(token: bytes) -> bytes:
    """Return the mDNS query for all nodes, with `token` as its id, which responders ignore."""
    labels = b"".join(bytes([len(part)]) + part.encode() for part in SERVICE.split("."))
    return token + bytes.fromhex("0000 0001 0000 0000 0000") + labels + bytes.fromhex("000c 0001")


def _listen(
    sockets: Sequence[socket.socket], enough: Callable[[], bool]
) -> Iterator[tuple[bytes, str]]:
    """Yield datagrams and their senders, for two seconds or until `enough` returns True."""
    until_s = clock.steady_s() + LISTEN_S
    while sockets and not enough() and (left_s := until_s - clock.steady_s()) > 0:
        for listener in select.select(sockets, (), (), left_s)[0]:
            with suppress(OSError):
                data, (host, _) = listener.recvfrom(_MAX_DATAGRAM_BYTES)
                yield data, host
