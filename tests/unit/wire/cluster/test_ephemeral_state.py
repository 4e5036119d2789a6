"""Ephemeral state as bytes."""

from flamenco_p2p.farm.events import LastRendered, TaskLogged
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.wire.cluster.peer_protocol import (
    EphemeralBatch,
    LeaseProgress,
    decode_ephemeral_state,
    encode_ephemeral_state,
)

WORKER = WorkerId(bytes(16))
JOB = JobId(bytes(range(16)))
BATCH = EphemeralBatch(
    status=FarmStatus.ACTIVE,
    seen=((WORKER, 1_700_000_000_000),),
    leases=(LeaseProgress(WORKER, AttemptId(b"a" * 16), 7, 3, "frame 3: “ok”"),),
    logged=(TaskLogged(key=TaskKey(JOB, 5), text="Fra:3\n"),),
    rendered=(LastRendered(job=JOB),),
)


def test_a_batch_is_read_as_it_was_written() -> None:
    assert decode_ephemeral_state(encode_ephemeral_state(BATCH)) == BATCH


def test_damaged_batches_are_ignored() -> None:
    data = encode_ephemeral_state(BATCH)
    assert decode_ephemeral_state(data[:-1]) is None
    assert decode_ephemeral_state(b"") is None
