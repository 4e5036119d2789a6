"""The addresses of other nodes, remembered over a restart in a file of the data folder.

Nodes find each other with them where the network blocks multicast and broadcasts. The book also has
the nodes' network cards, by which their machines can be woken.
"""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import logging
import socket
from collections.abc import Set
from pathlib import Path
from typing import Annotated, Final, Literal, NamedTuple

import msgspec
from msgspec import Struct, field

from flamenco_p2p import clock
from flamenco_p2p.config import PEERS_FILE
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.system.background import ProblemLog
from flamenco_p2p.system.disk import read_json, write_quickly
from flamenco_p2p.wire.cluster.peer_protocol import Address

log = logging.getLogger(__name__)

FILE_NAME: Final = PEERS_FILE
MAX_NODES: Final = 1000
MAX_ADDRESSES: Final = 8
_WRITE_DELAY_S: Final = 2.0
_TIME_RESOLUTION_MS: Final = 60_000  # smaller changes of a time are not saved
_STRANGERS_FOR_MS: Final = 30 * 86_400_000
_MAX_NAME: Final = 100
_FORMAT: Final = 1


class _LastContact(NamedTuple):
    """When an address last worked and was last seen, in ms since 1970; 0: never."""

    reached_ms: int = 0
    seen_ms: int = 0


class _StoredAddress(Struct, frozen=True):
    host: str
    port: int
    worked_ms: int
    seen_ms: int


class _StoredPeer(Struct, frozen=True):
    node: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{32}\Z")]
    name: str
    addresses: tuple[_StoredAddress, ...]
    cards: tuple[NetworkCard, ...] = ()


class _StoredAddressBook(Struct, frozen=True):
    format: Literal[1]
    peers: tuple[_StoredPeer, ...]


class _Entry(Struct):
    name: str = ""
    addresses: dict[Address, _LastContact] = field(default_factory=dict)
    cards: tuple[NetworkCard, ...] = ()

    def likeliest_first(self) -> list[Address]:
        return sorted(self.addresses, key=lambda each: self.addresses[each], reverse=True)

    def latest_contact(self) -> _LastContact:
        return max(self.addresses.values(), default=_LastContact())


class AddressBook:
    """One node's address book. All methods except `load`, `run` and `write` return at once."""

    def __init__(self, folder: Path, own_id: NodeId) -> None:
        self._path = folder / FILE_NAME
        self._own_id = own_id
        self._entries: dict[NodeId, _Entry] = {}
        self._unsaved = asyncio.Event()
        self._problem_log = ProblemLog(log, f"Cannot write {self._path}")

    async def load(self) -> None:
        """Read the file; ignore a damaged one."""
        file = await asyncio.to_thread(read_json, self._path, _StoredAddressBook, warns=True)
        for peer in file.peers if file else ():
            node = NodeId(bytes.fromhex(peer.node))
            for stored in reversed(peer.addresses):
                times = _LastContact(stored.worked_ms, stored.seen_ms)
                self._record(node, peer.name, Address(stored.host, stored.port), times)
            self.record_cards(node, peer.cards)
        self._unsaved.clear()

    async def run(self) -> None:
        """Keep the file up to date until cancelled."""
        try:
            while True:
                await self._unsaved.wait()
                await asyncio.sleep(_WRITE_DELAY_S)
                await self.write()
        finally:
            await self.write()

    async def write(self) -> None:
        """Save new addresses."""
        if not self._unsaved.is_set():
            return
        self._unsaved.clear()
        peers = tuple(map(self._stored_peer, self.nodes()))
        content = msgspec.json.encode(_StoredAddressBook(_FORMAT, peers))
        try:
            await asyncio.to_thread(write_quickly, self._path, content, private=True)
            self._problem_log.resolve()
        except OSError as error:
            self._problem_log.report(error.strerror)

    def record_announced(self, node: NodeId, name: str, address: Address) -> None:
        """Record an address at which a node was seen."""
        worked_ms = self._last_contact(node, address).reached_ms
        self._record(node, name, address, _LastContact(worked_ms, clock.now_ms()))

    def record_reached(self, node: NodeId, name: str, address: Address) -> None:
        """Record an address at which a node was reached."""
        now_ms = clock.now_ms()
        self._record(node, name, address, _LastContact(now_ms, now_ms))

    def record_cards(self, node: NodeId, cards: tuple[NetworkCard, ...]) -> None:
        """Record the network cards of a known node; older versions do not tell theirs."""
        entry = self._entries.get(node)
        if entry is not None and cards and cards != entry.cards:
            entry.cards = cards
            self._unsaved.set()

    def forget(self, node: NodeId) -> None:
        """Remove a node that no longer belongs to the farm."""
        if self._entries.pop(node, None) is not None:
            self._unsaved.set()

    def forget_absent(self, members: Set[NodeId], removed: Set[NodeId]) -> None:
        """Remove the nodes that a farm has removed, and others that were not seen for long.

        Members stay, and so do all while this node has no data of its farm.
        """
        before_ms = clock.now_ms() - _STRANGERS_FOR_MS
        for node, entry in [*self._entries.items()]:
            seen_ms = max((times.seen_ms for times in entry.addresses.values()), default=0)
            if node in removed or (members and node not in members and seen_ms < before_ms):
                self.forget(node)

    def nodes(self) -> tuple[NodeId, ...]:
        """Return all known nodes, the last reached first."""
        entries = self._entries
        return tuple(sorted(entries, key=lambda node: entries[node].latest_contact(), reverse=True))

    def addresses(self, node: NodeId) -> tuple[Address, ...]:
        """Return a node's addresses, the likeliest first; empty if it is unknown."""
        return tuple(self._entry(node).likeliest_first())

    def cards(self, node: NodeId) -> tuple[NetworkCard, ...]:
        """Return a node's network cards; empty if they are unknown."""
        return self._entry(node).cards

    def name(self, node: NodeId) -> str:
        """Return a node's name; empty if it is unknown."""
        return self._entry(node).name

    def _entry(self, node: NodeId) -> _Entry:
        return self._entries.get(node) or _Entry()

    def _last_contact(self, node: NodeId, address: Address) -> _LastContact:
        return self._entry(node).addresses.get(address, _LastContact())

    def _record(self, node: NodeId, name: str, address: Address, times: _LastContact) -> None:
        if node == self._own_id:
            return
        before = self._last_contact(node, address)
        entry = self._entries.get(node)
        if entry is None:
            if len(self._entries) >= MAX_NODES:
                del self._entries[self.nodes()[-1]]
            entry = self._entries[node] = _Entry()
        if address not in entry.addresses and len(entry.addresses) >= MAX_ADDRESSES:
            del entry.addresses[entry.likeliest_first()[-1]]
        entry.addresses[address] = times
        if (
            times.reached_ms - before.reached_ms > _TIME_RESOLUTION_MS
            or times.seen_ms - before.seen_ms > _TIME_RESOLUTION_MS
        ):
            self._unsaved.set()
        if name and name[:_MAX_NAME] != entry.name:
            entry.name = name[:_MAX_NAME]
            self._unsaved.set()

    def _stored_peer(self, node: NodeId) -> _StoredPeer:
        entry = self._entries[node]
        addresses = (_StoredAddress(*one, *entry.addresses[one]) for one in entry.likeliest_first())
        return _StoredPeer(node.hex(), entry.name, tuple(addresses), entry.cards)


# --- IP addresses as text: normalize, check, resolve and show them.

RESOLVE_S: Final = 3.0


def normalize_ip(text: str) -> str | None:
    """Return an IP address in its usual form; None if no machine can have it."""
    try:
        ip = ipaddress.ip_address(text)
    except ValueError:
        return None
    if isinstance(ip, ipaddress.IPv6Address) and ip.ipv4_mapped is not None:
        ip = ip.ipv4_mapped
    return None if ip.is_unspecified or ip.is_multicast else str(ip)


def is_lost(ip: str) -> bool:
    """Return whether this machine no longer has an address. Listing them all is much slower."""
    if ip.startswith("fe80:"):  # it cannot be bound without its interface
        return False
    try:
        with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
            probe.bind((ip, 0))
    except OSError as error:
        return error.errno == errno.EADDRNOTAVAIL
    return False


def url_of(address: Address) -> str:
    """Return the URL of the API at an address; empty if the port is unknown."""
    if not address.port:
        return ""
    return f"http://{f'[{address.host}]' if ':' in address.host else address.host}:{address.port}"


async def resolve(address: Address) -> list[Address]:
    """Return the IP addresses of a host name; none if it is unknown.

    Nodes are addressed only by IP address, because they accept no host name but their own.
    """
    if normalize_ip(address.host) is not None:
        return [address]
    try:
        async with asyncio.timeout(RESOLVE_S):
            results = await asyncio.get_running_loop().getaddrinfo(address.host, address.port)
    except (OSError, ValueError):
        return []
    return list(dict.fromkeys(Address(str(each[4][0]), address.port) for each in results))
