"""Bugs outside the core: in storing, applying, merging and answering.

Each function replaces a method of the simulated driver, disk or database. A real driver could have
the same bugs.
"""

from collections.abc import Callable

from flamenco_p2p.raft.effects import Apply, InstallSnapshot, Persist, ReadRows, Send
from flamenco_p2p.raft.types import NO_MEMBER, GenerationId, HardState
from tests.simulation.consensus.disk import Disk, Log
from tests.simulation.consensus.driver import Driver
from tests.simulation.consensus.state import Farm, Key, Value
from tests.simulation.core_mutants import replace


def _sends_before_durable() -> None:
    def careless(self: Driver, effect: Send) -> None:
        self._transmit(effect)

    replace(Driver, "_send", careless)


def _crash_forgets_votes() -> None:
    crash = Disk.crash

    def careless(self: Disk, *, clean: bool = False) -> None:
        crash(self, clean=clean)
        if (hard_state := self.written.hard_state) is not None:
            without_vote = HardState(
                hard_state.lineage, hard_state.member_id, hard_state.term, NO_MEMBER
            )
            self.written.hard_state = self.synced.hard_state = without_vote

    replace(Disk, "crash", careless)


def _crash_forgets_entries() -> None:
    crash = Disk.crash

    def careless(self: Disk, *, clean: bool = False) -> None:
        crash(self, clean=clean)
        applied = self.database.live.metadata.index
        for log in (self.written, self.synced):
            if log.last > max(applied, log.first):
                del log.entries[log.last]
                log.last -= 1

    replace(Disk, "crash", careless)


def _install_keeps_nothing() -> None:
    install = Log._install

    def careless(self: Log, write: InstallSnapshot) -> None:
        kept = self.entries.get(write.snapshot.index + 1) if write.keep_tail else None
        install(self, write)
        if kept is not None:
            self.begin_after(write.snapshot.index)

    replace(Log, "_install", careless)


def _sends_only_applied_rows() -> None:
    read_rows = Driver._read_rows

    def careless(self: Driver, effect: ReadRows) -> None:
        log = self._machine.disk.written
        last, log.last = log.last, self._machine.disk.database.live.metadata.index
        read_rows(self, effect)
        log.last = last

    replace(Driver, "_read_rows", careless)


def _sends_one_chunk() -> None:
    read_rows = Driver._read_rows

    def careless(self: Driver, effect: ReadRows) -> None:
        read_rows(self, effect)
        transfer, chunks = self._reading
        self._reading = (transfer, chunks[:1])

    replace(Driver, "_read_rows", careless)


def _merged_rows_keep_their_stamp() -> None:
    merge = Farm._merge

    def careless(self: Farm, key: Key, value: Value, index: int) -> None:
        if self.rows.get(key) is None or self.rows[key] < value:
            merge(self, key, value, index)

    replace(Farm, "_merge", careless)


def _last_write_wins() -> None:
    merge = Farm._merge

    def careless(self: Farm, key: Key, value: Value, index: int) -> None:
        if key in self.rows and key[0] == "task":
            self._drop(key)
        merge(self, key, value, index)

    replace(Farm, "_merge", careless)


def _applies_differently() -> None:
    apply = Driver._apply

    def careless(self: Driver, effect: Apply) -> None:
        apply(self, effect)
        if self._machine.number == 1:
            self._machine.disk.database.live._put(("job", 0), (1,), effect.entries[-1].index)

    replace(Driver, "_apply", careless)


def _answers_for_another_entry() -> None:
    apply = Driver._apply

    def careless(self: Driver, effect: Apply) -> None:
        for entry in effect.entries:
            if (pending := self._waiting.get(entry.index)) is not None:
                self._waiting[entry.index] = (entry.generation_id, entry.term, pending[2])
        apply(self, effect)

    replace(Driver, "_apply", careless)


def _answers_before_commit() -> None:
    persist = Driver._persist

    def careless(self: Driver, effect: Persist) -> None:
        persist(self, effect)
        for entry in effect.entries:
            pending = self._waiting.pop(entry.index, (GenerationId(b""), 0, None))[2]
            if pending is not None:
                self._answer(entry, pending)

    replace(Driver, "_persist", careless)


MUTANTS: dict[str, Callable[[], None]] = {
    "driver sends before the write is durable": _sends_before_durable,
    "a crash loses the vote": _crash_forgets_votes,
    "a crash loses a synced entry": _crash_forgets_entries,
    "a snapshot drops later entries": _install_keeps_nothing,
    "sends only applied rows": _sends_only_applied_rows,
    "sends only the first chunk": _sends_one_chunk,
    "merged rows keep their old index": _merged_rows_keep_their_stamp,
    "the last write wins instead of a merge": _last_write_wins,
    "one machine applies differently": _applies_differently,
    "answers for another entry at the index": _answers_for_another_entry,
    "answers before the commit": _answers_before_commit,
}
