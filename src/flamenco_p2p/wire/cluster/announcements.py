"""Announcements of a node on the local network, as an mDNS record or a datagram.

Anyone can send an announcement, so it is only a hint where to connect. Both forms carry a format
number; a node ignores formats that it does not know. Texts are shortened and lose their control
characters, because people see them.
"""

from collections.abc import Mapping
from typing import Final, Literal

import msgspec
from msgspec import Struct

from flamenco_p2p.farm.ids import NodeId

FORMAT: Final = 1
LARGEST_DATAGRAM: Final = 1200
NODE_BYTES: Final = 16
LIFE_BYTES: Final = 8
_MAX_TEXT: Final = 100  # bytes
_MAGIC: Final = b"flamenco-p2p "

DiscoveryMethod = Literal["mdns", "broadcast"]


class Announcement(Struct, frozen=True, kw_only=True):
    """What a node announces about itself.

    `life`: 8 random bytes of this start of the program; the same node id with two lives at once
    means a copied node. `port`: the port of its API. `version`: of the program.
    """

    node: NodeId
    life: bytes
    name: str
    farm: str
    version: str
    port: int


class DiscoveredNode(Announcement, frozen=True, kw_only=True):
    """A node that was found at `host`, an IP address, and what it announced."""

    host: str
    by: DiscoveryMethod


class _Datagram(Struct, frozen=True, array_like=True):
    asks: bool
    node: bytes
    life: bytes
    name: str
    farm: str
    tags: list[bytes]  # unused, but it keeps the places of the fields after it
    version: str
    port: int


_reader = msgspec.msgpack.Decoder(_Datagram)


def discovered_node(announcement: Announcement, host: str, by: DiscoveryMethod) -> DiscoveredNode:
    return DiscoveredNode(**msgspec.structs.asdict(announcement), host=host, by=by)


def to_datagram(announcement: Announcement, *, asks: bool) -> bytes:
    """Return an announcement as a datagram. `asks`: receivers shall answer at once."""
    content = _Datagram(
        asks,
        announcement.node,
        announcement.life,
        shorten(announcement.name),
        shorten(announcement.farm),
        [],
        shorten(announcement.version),
        announcement.port,
    )
    return _MAGIC + bytes([FORMAT]) + msgspec.msgpack.encode(content)


def from_datagram(data: bytes) -> tuple[Announcement, bool] | None:
    """Return the announcement in a datagram, and whether it asks for an answer; None: not ours."""
    head = _MAGIC + bytes([FORMAT])
    if not data.startswith(head) or len(data) > LARGEST_DATAGRAM:
        return None
    try:
        content = _reader.decode(memoryview(data)[len(head) :])
    except msgspec.MsgspecError:
        return None
    announcement = _validated(content)
    return None if announcement is None else (announcement, content.asks)


def to_txt_record(announcement: Announcement) -> dict[str, str]:
    """Return the texts of the mDNS record. Its instance name is the node's id in hexadecimal."""
    return {
        "format": str(FORMAT),
        "life": announcement.life.hex(),
        "name": shorten(announcement.name),
        "farm": shorten(announcement.farm),
        "version": shorten(announcement.version),
    }


def from_txt_record(
    instance: str, port: int | None, texts: Mapping[bytes, bytes | None]
) -> Announcement | None:
    """Return the announcement in an mDNS record; None if it is not ours."""
    decoded = {key: (value or b"").decode(errors="replace") for key, value in texts.items()}
    if decoded.get(b"format") != str(FORMAT) or port is None:
        return None
    try:
        node, life = bytes.fromhex(instance), bytes.fromhex(decoded.get(b"life", ""))
    except ValueError:
        return None
    name, farm, version = (decoded.get(key, "") for key in (b"name", b"farm", b"version"))
    return _validated(_Datagram(False, node, life, name, farm, [], version, port))


def _validated(sent: _Datagram) -> Announcement | None:
    if len(sent.node) != NODE_BYTES or len(sent.life) != LIFE_BYTES or not 0 < sent.port < 65536:
        return None
    return Announcement(
        node=NodeId(sent.node),
        life=sent.life,
        name=shorten(sent.name),
        farm=shorten(sent.farm),
        version=shorten(sent.version),
        port=sent.port,
    )


def shorten(text: str) -> str:
    plain = "".join(character for character in text if character.isprintable())
    return plain.encode(errors="replace")[:_MAX_TEXT].decode(errors="ignore")
