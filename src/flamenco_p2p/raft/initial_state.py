"""The state from which the core starts: what the driver read from disk, and a random source."""

from typing import Protocol

from msgspec import Struct

from flamenco_p2p.raft.types import Entry, HardState, SnapshotMetadata


class Rng(Protocol):
    """The core's only source of randomness; `random.Random` is one."""

    def uniform(self, a: float, b: float) -> float:
        """Return a random number between `a` and `b`."""
        ...

    def randbytes(self, n: int) -> bytes:
        """Return `n` random bytes."""
        ...


class InitialState(Struct, frozen=True, kw_only=True):
    """What was on disk. A new node has no `hard_state` and an empty `snapshot`.

    `snapshot`: the metadata of the farm's database. `entries`: all log entries after
    `snapshot.index`. `first_index`: where the log on disk begins (its last index + 1 if it is
    empty). `listen_s`: how long to look for other nodes before founding a farm or starting an
    election. `may_found_farm`: whether a new node may found a farm when it has found none.
    `extra_takeover_delay_s`: how much longer to leave a takeover to others, because this state is
    old.
    """

    hard_state: HardState | None = None
    snapshot: SnapshotMetadata = SnapshotMetadata()
    entries: tuple[Entry, ...] = ()
    first_index: int = 1
    listen_s: float = 0.0
    may_found_farm: bool = True
    extra_takeover_delay_s: float = 0.0
