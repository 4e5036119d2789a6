"""Write decisions to the log and read them back.

One entry holds the decisions that one fsync makes durable, and the node that decided them.
"""

from collections.abc import Sequence
from contextlib import suppress

import msgspec

from flamenco_p2p.common.errors import ProgramTooOld
from flamenco_p2p.farm.decisions import Envelope
from flamenco_p2p.farm.ids import NodeId

VERSION = 3

_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(tuple[bytes, list[Envelope]])


def encode_decision(envelope: Envelope) -> msgspec.Raw:
    """Return a decision as a part of a log entry. Most have only the first fields."""
    plain = (envelope.hlc, envelope.decision, envelope.request)
    is_plain = envelope.asker is None and not envelope.ahead_ms
    return msgspec.Raw(_encoder.encode(plain if is_plain else envelope))


def encode_batch(node: NodeId, batch: Sequence[Envelope | msgspec.Raw]) -> bytes:
    """Return the bytes of a log entry with decisions of `node`."""
    parts = [one if isinstance(one, msgspec.Raw) else encode_decision(one) for one in batch]
    return bytes([VERSION]) + _encoder.encode((node, parts))


def decode_batch(payload: bytes) -> tuple[NodeId, list[Envelope]]:
    """Raises `ProgramTooOld` if this program cannot read the log entry."""
    with suppress(msgspec.ValidationError):  # an unknown kind of decision
        if payload[:1] == bytes([VERSION]):
            node, batch = _decoder.decode(payload[1:])
            return NodeId(node), batch
    raise ProgramTooOld("The log holds decisions of a newer version of this program.")
