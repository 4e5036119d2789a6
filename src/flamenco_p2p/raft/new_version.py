"""The generation with which a node goes on when another version of the program starts on it.

Versions may apply one entry differently, so they never share a log. The node ends its log with a
generation that only it has. Nobody votes in that generation, not even the node itself: it joins a
live generation of its version with its rows, or takes over like any survivor. As no other log ends
with this entry, joining always replaces the node's tables by a snapshot.
"""

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.effects import Persist
from flamenco_p2p.raft.generation_order import extend_lineage
from flamenco_p2p.raft.in_memory_log import encode
from flamenco_p2p.raft.initial_state import Rng
from flamenco_p2p.raft.types import (
    Entry,
    EntryKind,
    Generation,
    GenerationId,
    GenesisPayload,
    HardState,
    MemberId,
    SnapshotMetadata,
)


def branch_off(history: SnapshotMetadata, node: NodeId, rng: Rng, wall_ms: int) -> Persist:
    """Return the entry and the hard state that follow a whole log, with its uncommitted entries.

    The caller applies all entries, and deletes the earlier ones, before the node takes part again.
    """
    generation = Generation(
        GenerationId(rng.randbytes(16)), history.lineage[-1].generation_id, history.index,
        has_majority=False, weight=0, created_hlc=wall_ms << 16,
    )  # fmt: skip
    # The former voters are kept, so that a takeover knows which machines are missing.
    payload = encode(GenesisPayload(generation, history.voters))
    genesis = Entry(history.index + 1, generation.generation_id, 1, EntryKind.GENESIS, payload)
    member_id = MemberId(node + rng.randbytes(4))
    hard_state = HardState(extend_lineage(history.lineage, generation), member_id, 1)
    return Persist(0, hard_state, None, (genesis,))
