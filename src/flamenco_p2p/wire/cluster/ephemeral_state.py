"""State that the manager sends to members but never replicates: when workers were seen, progress.

A batch may get lost, and its entries for leases that have ended are void. New fields may only come
at the end, with a default.
"""

from __future__ import annotations

import msgspec
from msgspec import Struct

from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.events import LastRendered, TaskLogged, ThumbnailStored
from flamenco_p2p.farm.ids import AttemptId, WorkerId
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.farm.workers import Absence, Availability

VERSION = 1


class LeaseProgress(Struct, frozen=True, array_like=True):
    """The progress of a worker in its task."""

    worker: WorkerId
    attempt: AttemptId
    touched_ms: int
    steps_done: int
    activity: str
    frame: FrameProgress | None = None


class EphemeralBatch(Struct, frozen=True, array_like=True):
    """Changes since the last batch.

    `seen`: when workers were last heard of, in ms since 1970. `availability`: for whom they render.
    `wake`: the machines that members on their networks are to wake. `gains`: of Persistent Data,
    by scene. `absent`: all workers that have gone without signing off; None from older managers.
    """

    status: FarmStatus
    seen: tuple[tuple[WorkerId, int], ...] = ()
    leases: tuple[LeaseProgress, ...] = ()
    logged: tuple[TaskLogged, ...] = ()
    rendered: tuple[LastRendered, ...] = ()
    thumbnails: tuple[ThumbnailStored, ...] = ()
    availability: tuple[tuple[WorkerId, Availability], ...] = ()
    wake: tuple[NetworkCard, ...] = ()
    gains: dict[str, float] = {}
    absent: dict[WorkerId, Absence] | None = None


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(EphemeralBatch)


def encode_ephemeral_state(batch: EphemeralBatch) -> bytes:
    """Return the batch's bytes."""
    return bytes([VERSION]) + _encoder.encode(batch)


def decode_ephemeral_state(data: bytes) -> EphemeralBatch | None:
    """Return the batch; None if it has another version or is damaged."""
    if data[:1] != bytes([VERSION]):
        return None
    try:
        return _decoder.decode(data[1:])
    except msgspec.DecodeError:
        return None
