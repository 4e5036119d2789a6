"""Parse and resolve the addresses of other nodes, and keep them in a book across restarts.

The book lets nodes find each other where the network blocks multicast and broadcasts. It also has
the nodes' network cards, by which their machines can be woken.
"""

import asyncio
import errno
import ipaddress
import logging
import socket
from collections.abc import Set
from pathlib import Path
from typing import Annotated, Final, Literal

import msgspec
from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.config import PEERS_FILE
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.system.background import ProblemLog
from flamenco_p2p.system.disk import read_json, write_quickly
from flamenco_p2p.system.networks import own_end_towards
from flamenco_p2p.wire.cluster.peer_protocol import Address

log = logging.getLogger(__name__)

MAX_NODES: Final = 1000
MAX_ADDRESSES: Final = 8
_WRITE_DELAY_S: Final = 2.0
# The book is saved again only if an address's time of last contact has advanced by more than this.
_TIME_RESOLUTION_MS: Final = 60_000
_STRANGERS_FOR_MS: Final = 30 * 86_400_000
_MAX_NAME: Final = 100

RESOLVE_S: Final = 3.0


class _Contact(Struct, frozen=True):
    """An address of a node, with the times at which it last worked and was last announced.

    The times are in ms since 1970, and 0 means never.
    """

    host: str
    port: int
    worked_ms: int
    seen_ms: int


class _Peer(Struct):
    node: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{32}\Z")]
    name: str
    addresses: list[_Contact]  # The address that is most likely to work comes first.
    cards: tuple[NetworkCard, ...] = ()


class _File(Struct, frozen=True):
    format: Literal[1]
    peers: list[_Peer]


def _recency(contact: _Contact) -> tuple[int, int]:
    return contact.worked_ms, contact.seen_ms


class AddressBook:
    """The saved addresses of other nodes. Only `load`, `run` and `write` touch the disk."""

    def __init__(self, folder: Path, own_id: NodeId) -> None:
        self._path = folder / PEERS_FILE
        self._own_id = own_id
        self._entries: dict[NodeId, _Peer] = {}
        self._unsaved = asyncio.Event()
        self._problem_log = ProblemLog(log, f"Cannot write {self._path}")

    async def load(self) -> None:
        file = await asyncio.to_thread(read_json, self._path, _File, warns=True)
        for peer in file.peers if file else ():
            node = NodeId(bytes.fromhex(peer.node))
            for contact in reversed(peer.addresses):
                self._record(node, peer.name, contact)
            self.record_cards(node, peer.cards)
        self._unsaved.clear()

    async def run(self) -> None:
        try:
            while True:
                await self._unsaved.wait()
                await asyncio.sleep(_WRITE_DELAY_S)
                await self.write()
        finally:
            await self.write()

    async def write(self) -> None:
        if not self._unsaved.is_set():
            return
        self._unsaved.clear()
        content = msgspec.json.encode(_File(1, [*map(self._entry, self.nodes())]))
        with self._problem_log.catching():
            await asyncio.to_thread(write_quickly, self._path, content, private=True)

    def record_announced(self, node: NodeId, name: str, address: Address) -> None:
        worked_ms = self._contact(node, *address).worked_ms
        self._record(node, name, _Contact(*address, worked_ms, clock.now_ms()))

    def record_reached(self, node: NodeId, name: str, address: Address) -> None:
        now_ms = clock.now_ms()
        self._record(node, name, _Contact(*address, now_ms, now_ms))

    def record_cards(self, node: NodeId, cards: tuple[NetworkCard, ...]) -> None:
        """Record the network cards of a known node."""
        entry = self._entries.get(node)
        if entry is not None and cards and cards != entry.cards:
            entry.cards = cards
            self._unsaved.set()

    def forget(self, node: NodeId) -> None:
        if self._entries.pop(node, None) is not None:
            self._unsaved.set()

    def forget_absent(self, members: Set[NodeId], removed: Set[NodeId]) -> None:
        """Forget removed nodes, and non-members that have not been seen for a long time.

        While `members` is empty, the farm is not known yet, so only removed nodes are forgotten.
        """
        before_ms = clock.now_ms() - _STRANGERS_FOR_MS
        for node, entry in [*self._entries.items()]:
            seen_ms = max((times.seen_ms for times in entry.addresses), default=0)
            if node in removed or (members and node not in members and seen_ms < before_ms):
                self.forget(node)

    def nodes(self) -> tuple[NodeId, ...]:
        """Return all known nodes, beginning with the node that was reached most recently."""
        latest = {node: _recency(entry.addresses[0]) for node, entry in self._entries.items()}
        return tuple(sorted(latest, key=latest.__getitem__, reverse=True))

    def addresses(self, node: NodeId) -> tuple[Address, ...]:
        """Return a node's addresses, beginning with the one that is most likely to work."""
        return tuple(Address(one.host, one.port) for one in self._entry(node).addresses)

    def cards(self, node: NodeId) -> tuple[NetworkCard, ...]:
        return self._entry(node).cards

    def _entry(self, node: NodeId) -> _Peer:
        return self._entries.get(node) or _Peer(node.hex(), "", [])

    def _contact(self, node: NodeId, host: str, port: int) -> _Contact:
        known = (one for one in self._entry(node).addresses if (one.host, one.port) == (host, port))
        return next(known, _Contact(host, port, 0, 0))

    def _record(self, node: NodeId, name: str, contact: _Contact) -> None:
        if node == self._own_id:
            return
        if node not in self._entries and len(self._entries) >= MAX_NODES:
            del self._entries[self.nodes()[-1]]
        before = self._contact(node, contact.host, contact.port)
        entry = self._entries[node] = self._entry(node)
        others = [one for one in entry.addresses if one != before][: MAX_ADDRESSES - 1]
        entry.addresses = sorted([*others, contact], key=_recency, reverse=True)
        newer_ms = max(contact.worked_ms - before.worked_ms, contact.seen_ms - before.seen_ms)
        if newer_ms > _TIME_RESOLUTION_MS:
            self._unsaved.set()
        if name and name[:_MAX_NAME] != entry.name:
            entry.name = name[:_MAX_NAME]
            self._unsaved.set()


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
    """Return whether this machine no longer has an IP address.

    This tries to bind the address, as listing all addresses is much slower.
    """
    if ip.startswith("fe80:"):  # A link-local address cannot be bound without its interface.
        return False
    try:
        with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
            probe.bind((ip, 0))
    except OSError as error:
        return error.errno == errno.EADDRNOTAVAIL
    return False


async def resolve_avoiding(address: Address, own: Set[str]) -> list[Address]:
    """Resolve an address, leaving out results whose route begins at a local address in `own`."""
    return [at for at in await resolve(address) if not own or own_end_towards(at.host) not in own]


def url_of(address: Address) -> str:
    """Return the URL of the API at an address; empty if the port is unknown."""
    if not address.port:
        return ""
    return f"http://{f'[{address.host}]' if ':' in address.host else address.host}:{address.port}"


async def resolve(address: Address) -> list[Address]:
    """Return the IP addresses of a host; the list is empty if its name cannot be resolved.

    Callers dial by IP address, because a node accepts no host name but its own.
    """
    if normalize_ip(address.host) is not None:
        return [address]
    try:
        async with asyncio.timeout(RESOLVE_S):
            results = await asyncio.get_running_loop().getaddrinfo(address.host, address.port)
    except OSError, ValueError:
        return []
    return list(dict.fromkeys(Address(str(each[4][0]), address.port) for each in results))
