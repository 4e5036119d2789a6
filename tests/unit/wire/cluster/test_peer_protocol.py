"""Frames between nodes: valid and invalid ones."""

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as some
from msgspec import structs

from flamenco_p2p.farm.ids import FarmId, NodeId
from flamenco_p2p.wire.cluster.peer_protocol import (
    MAX_GOSSIP,
    MAX_GREETING_BYTES,
    FrameKind,
    Greeting,
    Heartbeat,
    KnownNode,
    StateHash,
    decode_gossip,
    decode_greeting,
    decode_heartbeat,
    decode_state_hash,
    encode_gossip,
    encode_greeting,
    encode_heartbeat,
    encode_state_hash,
    frame,
    is_same_version,
)

NODE = NodeId(b"n" * 16)
GREETING = Greeting(
    node=NODE,
    name="anna",
    version="0.1.0",
    farm="Home",
    farms=(FarmId(b"f" * 16),),
    virgin=True,
    port=8080,
    boot=b"boot",
    age_ms=7,
    gossip=(KnownNode(NODE, "192.0.2.1", 8080),),
)


def test_frames_are_read_as_they_were_written() -> None:
    assert decode_greeting(encode_greeting(GREETING)) == GREETING
    heartbeat = Heartbeat(1.5, 0.5, 0.1, wanted=False, answer=True)
    assert decode_heartbeat(encode_heartbeat(heartbeat)[1:]) == heartbeat
    assert decode_gossip(encode_gossip(GREETING.gossip)[1:]) == GREETING.gossip
    assert decode_state_hash(encode_state_hash(StateHash(7, b"hash"))[1:]) == StateHash(7, b"hash")


def test_fields_of_a_later_version_are_ignored() -> None:
    fields = {**structs.asdict(GREETING), "gossip": [], "mood": {"good": True}}
    data = frame(FrameKind.GREETING, msgspec.msgpack.encode(fields))
    assert decode_greeting(data) == structs.replace(GREETING, gossip=())
    assert (
        decode_heartbeat(
            msgspec.msgpack.encode([1.5, 0.5, 0.1, True, False, 7, False, 8, True, "more"])
        )
        is not None
    )


@pytest.mark.parametrize(
    "greeting",
    [
        structs.replace(GREETING, node=NodeId(b"short")),
        structs.replace(GREETING, port=70000),
        structs.replace(GREETING, name="x" * 300),
        structs.replace(GREETING, age_ms=-1),
        structs.replace(GREETING, gossip=GREETING.gossip * (MAX_GOSSIP + 1)),
        structs.replace(GREETING, signature=bytes(MAX_GREETING_BYTES)),
    ],
)
def test_a_greeting_with_values_out_of_bounds_is_invalid(greeting: Greeting) -> None:
    assert decode_greeting(encode_greeting(greeting)) is None


@given(some.binary(max_size=200))
def test_invalid_frames_are_ignored_without_an_exception(data: bytes) -> None:
    decode_greeting(data)
    decode_greeting(bytes((FrameKind.GREETING,)) + data)
    decode_heartbeat(data)
    decode_gossip(data)
    decode_state_hash(data)


def test_nodes_share_a_log_only_with_the_same_version_and_format() -> None:
    assert is_same_version(GREETING, structs.replace(GREETING, name="another"))
    assert not is_same_version(GREETING, structs.replace(GREETING, version="9.0"))
    assert not is_same_version(GREETING, structs.replace(GREETING, format=GREETING.format + 1))
