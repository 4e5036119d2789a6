"""Announcements of nodes on the network."""

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.cluster.announcements import (
    LARGEST_DATAGRAM,
    Announcement,
    from_datagram,
    from_txt_record,
    to_datagram,
    to_txt_record,
)

ANNA = Announcement(
    node=NodeId(bytes(range(16))),
    life=b"lifelife",
    name="anna ✿",
    farm="Studio",
    version="0.2.0",
    port=8080,
)
announcements = st.builds(
    Announcement,
    node=st.binary(min_size=16, max_size=16).map(NodeId),
    life=st.binary(min_size=8, max_size=8),
    name=st.text(),
    farm=st.text(),
    version=st.text(max_size=20),
    port=st.integers(1, 65535),
)


def over_mdns(announcement: Announcement) -> Announcement | None:
    """Return an announcement after its way through an mDNS record."""
    texts = {key.encode(): value.encode() for key, value in to_txt_record(announcement).items()}
    return from_txt_record(announcement.node.hex(), announcement.port, texts)


def test_both_forms_contain_everything() -> None:
    assert from_datagram(to_datagram(ANNA, asks=True)) == (ANNA, True)
    assert from_datagram(to_datagram(ANNA, asks=False)) == (ANNA, False)
    assert over_mdns(ANNA) == ANNA


@given(announcements)
def test_any_name_can_be_announced(announcement: Announcement) -> None:
    data = to_datagram(announcement, asks=True)
    assert len(data) <= LARGEST_DATAGRAM
    read = from_datagram(data)
    assert read is not None
    assert read[0] == over_mdns(announcement)
    assert read[0].node == announcement.node
    assert read[0].name.isprintable()
    assert all(
        len(key) + 1 + len(value.encode()) <= 255
        for key, value in to_txt_record(announcement).items()
    )


@given(st.binary(max_size=200))
def test_random_bytes_are_ignored(data: bytes) -> None:
    assert from_datagram(data) is None
    head = to_datagram(ANNA, asks=True)[:14]
    assert from_datagram(head + data) is None


def test_invalid_fields_are_ignored() -> None:
    head = to_datagram(ANNA, asks=True)[:14]
    good = [True, ANNA.node, ANNA.life, "n", "f", [b"aaaa"], "1", 80]
    assert from_datagram(head + msgspec.msgpack.encode(good)) is not None
    for at, wrong in [
        (1, b"short"),
        (2, b""),
        (7, 0),
        (7, 70000),
    ]:
        forged = [*good]
        forged[at] = wrong
        assert from_datagram(head + msgspec.msgpack.encode(forged)) is None


def test_a_newer_format_is_ignored() -> None:
    data = bytearray(to_datagram(ANNA, asks=True))
    data[13] += 1
    assert from_datagram(bytes(data)) is None
    assert from_txt_record(ANNA.node.hex(), 80, {b"format": b"2"}) is None


def test_records_of_other_programs_are_ignored() -> None:
    texts = {key.encode(): value.encode() for key, value in to_txt_record(ANNA).items()}
    assert from_txt_record("printer", 80, texts) is None
    assert from_txt_record(ANNA.node.hex(), None, texts) is None
    assert from_txt_record(ANNA.node.hex(), 80, {b"path": None}) is None
    assert from_txt_record(ANNA.node.hex(), 80, {**texts, b"life": b"??"}) is None
