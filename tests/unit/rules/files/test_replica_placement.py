"""Replicas are placed without a coordinator, and within the disk's quota."""

import pytest

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.files.placement import (
    OUTSIDE_TURNS,
    RESERVED_FREE_BYTES,
    disk_quota,
    replica_rank,
)

A, B, C, D = (NodeId(bytes([number]) * 16) for number in range(4))
ALL = {A, B, C, D}
GIB = 1024**3


def ranks(thing: bytes, up: set[NodeId], holders: set[NodeId], home: NodeId | None) -> list[int]:
    """Return the ranks of all nodes that may store a replica, sorted."""
    places = [replica_rank(thing, node, up, holders, home) for node in sorted(up)]
    return sorted(place for place in places if place is not None)


def test_temporary_nodes_neither_count_as_replicas_nor_keep_any() -> None:
    places = [replica_rank(b"x", node, ALL, {A, B}, None, {B, C}) for node in (C, D)]
    assert places == [None, 0]


def test_a_slow_line_carries_as_few_replicas_as_possible() -> None:
    assert [replica_rank(b"x", node, {A, B, C}, {A}, B, (), {A}) for node in (B, C)] == [
        0, OUTSIDE_TURNS,
    ]  # fmt: skip
    for far in (B, C, D):
        assert replica_rank(b"x", far, ALL, {A}, None, (), {far}) == 2


def test_all_nodes_without_a_replica_have_different_ranks() -> None:
    assert ranks(b"x", ALL, {A}, None) == [0, 1, 2]
    firsts = {
        node
        for number in range(100)
        for node in ALL
        if replica_rank(bytes([number]), node, ALL, {A}, None) == 0
    }
    assert firsts == {B, C, D}, "the work is spread"


@pytest.mark.parametrize(
    ("up", "holders", "home"),
    [
        (ALL, {A, B}, None),  # two are enough
        (ALL - {A}, {A}, None),  # no source is online
        ({A}, {A}, None),  # no other node is online
    ],
)
def test_no_node_stores_an_unnecessary_or_unavailable_replica(
    up: set[NodeId], holders: set[NodeId], home: NodeId | None
) -> None:
    assert ranks(b"x", up, holders, home) == []


def test_the_node_with_the_output_folder_comes_first() -> None:
    for home in (B, C, D):
        assert replica_rank(b"x", home, ALL, {A}, home) == 0
        assert ranks(b"x", ALL, {A}, home) == [0, 1, 2]


def test_replicas_on_offline_nodes_do_not_count() -> None:
    assert ranks(b"x", ALL - {B}, {A, B}, B) == [0, 1]


def test_the_quota_leaves_some_of_the_disk_free() -> None:
    mine = disk_quota(total_bytes=100 * GIB, free_bytes=50 * GIB, used_bytes=15 * GIB, percent=20)
    assert mine.available_bytes == 5 * GIB
    tight = mine._replace(free_bytes=3 * GIB)
    assert tight.available_bytes == 3 * GIB - RESERVED_FREE_BYTES
    assert not tight.is_disk_full
    assert tight._replace(free_bytes=GIB - 1).is_disk_full
