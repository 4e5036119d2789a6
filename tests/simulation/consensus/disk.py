"""A simulated disk: what was written, what was synced, and what a crash leaves.

While one sync runs, the next writes gather. A crash returns to the synced state, plus perhaps some
of the later writes in their order. The database is synced only at checkpoints, so a crash can
return to any state since the last one. The log is compacted only below the checkpoint.
"""

from collections.abc import Callable

from flamenco_p2p.raft.effects import InstallSnapshot, Persist
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.types import Entry, GenerationId, HardState
from tests.simulation.consensus.options import Options
from tests.simulation.consensus.state import Farm
from tests.simulation.consensus.world import World

Write = tuple[Persist | InstallSnapshot, "Database | None"]


class Log:
    """Hard state, and entries without a gap from `first` to `last`."""

    def __init__(self) -> None:
        self.hard_state: HardState | None = None
        self.entries: dict[int, Entry] = {}
        self.first = 1
        self.last = 0

    def copy(self) -> Log:
        """Return a copy."""
        copied = Log()
        copied.hard_state, copied.first, copied.last = self.hard_state, self.first, self.last
        copied.entries = self.entries.copy()
        return copied

    def write(self, write: Persist | InstallSnapshot) -> None:
        """Apply a write; AssertionError if it would leave a gap."""
        if write.hard_state is not None:
            self.hard_state = write.hard_state
        if isinstance(write, InstallSnapshot):
            self._install(write)
            return
        if write.truncate_from is not None and write.truncate_from <= self.last:
            for index in range(max(write.truncate_from, self.first), self.last + 1):
                del self.entries[index]
            self.last = write.truncate_from - 1
            self.first = min(self.first, write.truncate_from)
        for entry in write.entries:
            if entry.index != self.last + 1:
                raise AssertionError(f"entry {entry.index} after {self.last} leaves a gap")
            self.entries[entry.index] = entry
            self.last = entry.index

    def _install(self, write: InstallSnapshot) -> None:
        index = write.snapshot.index
        kept = range(index + 1, self.last + 1) if write.keep_tail else range(0)
        self.entries = {index: self.entries[index] for index in kept}
        self.first = index + 1
        self.last = kept.stop - 1 if len(kept) else index

    def cut(self, first: int) -> None:
        """Delete the entries before `first`."""
        for index in range(self.first, first):
            del self.entries[index]
        self.first = max(self.first, first)

    def begin_after(self, index: int) -> None:
        """Delete all entries, because the database is ahead or from another generation."""
        self.entries.clear()
        self.first = index + 1
        self.last = index


class Database:
    """The farm's database: the running state, and the last checkpoint."""

    def __init__(self, farm: Farm) -> None:
        self.live = farm
        self.checkpoint = farm.copy()
        self.unsynced: list[Entry] = []

    def apply(self, entry: Entry) -> None:
        """Apply an entry; AssertionError if it is not the next one."""
        if entry.index != self.live.metadata.index + 1:
            raise AssertionError(f"applies {entry.index} after {self.live.metadata.index}")
        self.live.apply(entry)
        self.unsynced.append(entry)

    def sync(self) -> None:
        """Make the running state the checkpoint."""
        self.checkpoint = self.live.copy()
        self.unsynced.clear()


class Disk:
    """The storage of one machine. `stored` is called with the token that is now durable."""

    def __init__(
        self, world: World, name: str, options: Options, stored: Callable[[int], None]
    ) -> None:
        self._world = world
        self._rng = world.rng(f"disk {name}")
        self._latency = options.fsync_s
        self.spikes = options.spikes
        self._stored = stored
        self._crashes = 0
        self._queue: list[Write] = []
        self._syncing = 0  # number of queued writes in the running sync
        self.slowness = 1.0
        self.written = Log()
        self.synced = Log()
        self.database = Database(Farm())
        self.durable = self.database

    def write(self, write: Persist | InstallSnapshot, fetched: Farm | None = None) -> None:
        """Write; durable after a sync. `fetched`: the database of an `InstallSnapshot`."""
        self.written.write(write)
        if fetched is not None:
            self.database = Database(fetched)
        self._queue.append((write, self.database if fetched is not None else None))
        if not self._syncing:
            self._sync()

    @property
    def is_installing(self) -> bool:
        """Whether a snapshot waits for its sync."""
        return any(isinstance(write, InstallSnapshot) for write, _ in self._queue)

    def _sync(self) -> None:
        self._syncing = len(self._queue)
        self._world.after(self._latency_s(), self._synced, self._crashes)

    def _latency_s(self) -> float:
        rng = self._rng
        latency = rng.uniform(*self._latency) * self.slowness
        if self.spikes:
            dice = rng.random()
            if dice < 0.0002:
                return 5.0
            if dice < 0.003:
                return latency + rng.uniform(0.1, 1.0)
        return latency

    def _synced(self, crashes: int) -> None:
        if crashes != self._crashes:
            return
        done, self._queue = self._queue[: self._syncing], self._queue[self._syncing :]
        for write in done:
            self._make_durable(write)
        self._syncing = 0
        if self._queue:
            self._sync()
        self._stored(done[-1][0].token)

    def _make_durable(self, write: Write) -> None:
        effect, database = write
        self.synced.write(effect)
        if database is not None:
            self.durable = database

    def checkpoint(self, *, cut: bool) -> int | None:
        """Sync the database, and perhaps compact the log; return its first index if so."""
        if self.database is not self.durable:
            return None
        self.database.sync()
        safe = self.database.live.metadata.index
        first = min(safe, self.synced.last, self.written.last) - self._rng.randint(0, 40)
        if not cut or first <= max(self.synced.first, self.written.first):
            return None
        self.synced.cut(first)
        self.written.cut(first)
        return first

    def crash(self, *, clean: bool = False) -> None:
        """Return to the synced state, plus perhaps some later writes; `clean`: all of them."""
        self._crashes += 1
        self._syncing = 0
        rng = self._rng
        reached = len(self._queue) if clean else rng.randint(0, len(self._queue))
        for write in self._queue[: reached if clean or rng.random() < 0.5 else 0]:
            self._make_durable(write)
        self._queue = []
        old = self.durable
        farm = old.checkpoint.copy()
        kept = len(old.unsynced) if clean else rng.randint(0, len(old.unsynced))
        for entry in old.unsynced[:kept]:
            farm.apply(entry)
        self.database = self.durable = Database(farm)
        self._match_log_to_database()
        self.written = self.synced.copy()

    def save(self) -> tuple[Log, Farm]:
        """Return a copy of what a stopped node has."""
        return self.synced.copy(), self.durable.live.copy()

    def restore(self, saved: tuple[Log, Farm]) -> None:
        """Replace what a stopped node has."""
        log, farm = saved
        self.written, self.synced = log.copy(), log
        self.database = self.durable = Database(farm)

    def _match_log_to_database(self) -> None:
        """Begin the log after the database, if the database is ahead of the synced log."""
        metadata, log = self.durable.live.metadata, self.synced
        if metadata.index < log.first:
            return  # the log begins right after it
        entry = log.entries.get(metadata.index)
        last = metadata.segments[-1]
        if entry is None or (entry.generation_id, entry.term) != (last.generation_id, last.term):
            log.begin_after(metadata.index)

    def initial_state(self, *, listen_s: float) -> InitialState:
        """Return the state from which a core starts."""
        metadata, log = self.database.live.metadata, self.written
        return InitialState(
            hard_state=log.hard_state,
            snapshot=metadata,
            entries=tuple(log.entries[i] for i in range(metadata.index + 1, log.last + 1)),
            first_index=log.first,
            listen_s=listen_s,
        )

    def holds(self, index: int, gid: GenerationId, term: int) -> bool:
        """Return whether an entry, or its effect, would survive a crash now."""
        entry = self.synced.entries.get(index)
        if entry is not None:
            return (entry.generation_id, entry.term) == (gid, term)
        return index <= self.durable.checkpoint.metadata.index
