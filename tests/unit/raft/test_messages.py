"""Messages survive encoding, and invalid ones are dropped."""

from typing import Any, get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.messages import Body, Envelope, decode, encode
from flamenco_p2p.raft.types import Entry, EntryKind, GenerationId, MemberId
from tests.support.sweeps import FEWER_EXAMPLES
from tests.unit.raft.shorthand import GID, mid

BODIES = get_args(Body)
numbers = st.integers(0, 2**63)
st.register_type_strategy(int, numbers)
st.register_type_strategy(bytes, st.binary(max_size=40))


def bodies() -> st.SearchStrategy[Any]:
    return st.one_of([st.from_type(body) for body in BODIES])


@FEWER_EXAMPLES
@given(bodies(), st.binary(max_size=20), st.binary(max_size=20), numbers)
def test_a_message_survives_encoding(body: Body, gid: bytes, sender: bytes, term: int) -> None:
    envelope = Envelope(GenerationId(gid), MemberId(sender), MemberId(b""), term, body)
    assert decode(encode(envelope)) == envelope


@given(st.binary(max_size=200))
def test_garbage_is_no_message(data: bytes) -> None:
    decoded = decode(data)
    assert decoded is None or isinstance(decoded, Envelope)


@given(bodies(), st.data())
def test_a_damaged_message_never_breaks_the_reader(body: Body, data: st.DataObject) -> None:
    encoded = bytearray(encode(Envelope(GID, mid("anna"), mid("bert"), 1, body)))
    at = data.draw(st.integers(0, len(encoded) - 1))
    encoded[at] ^= data.draw(st.integers(1, 255))
    decoded = decode(bytes(encoded[: data.draw(st.integers(0, len(encoded)))]))
    assert decoded is None or isinstance(decoded, Envelope)


@pytest.mark.parametrize("version", [0, 2, 255])
def test_another_version_is_dropped(version: int) -> None:
    data = encode(Envelope(GID, mid("anna"), mid("bert"), 1, m.LeaveRequest()))
    assert decode(bytes([version]) + data[1:]) is None


def test_a_message_that_is_too_long_is_dropped() -> None:
    entry = Entry(1, GID, 1, EntryKind.WORK, b"x" * m.MAX_MESSAGE_BYTES)
    append = m.AppendEntries(0, GID, 0, (entry,), 0, 0, 1)
    assert decode(encode(Envelope(GID, mid("anna"), mid("bert"), 1, append))) is None


def test_every_message_has_its_own_tag() -> None:
    tags = [body.__struct_config__.tag for body in BODIES]
    assert len(set(tags)) == len(tags)
