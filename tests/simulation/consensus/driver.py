"""The simulated driver of one core: carries out its effects.

It models the real driver: it holds messages back until their token is durable, applies entries,
copies databases and rows, and answers clients. A crash loses all of its state.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from flamenco_p2p.raft.core import Core
from flamenco_p2p.raft.effects import (
    Apply,
    Broadcast,
    Event,
    FetchSnapshot,
    Halt,
    InstallSnapshot,
    LogEntriesRead,
    MemberRole,
    Persist,
    Persisted,
    PrepareRows,
    Propose,
    Proposed,
    ReadIndexResult,
    ReadLog,
    ReadRows,
    Received,
    RowsPrepared,
    RowsRead,
    Send,
    SnapshotFetched,
    SnapshotFetchFailed,
    StatusChanged,
    Tick,
)
from flamenco_p2p.raft.tick_schedule import TICK_S
from flamenco_p2p.raft.types import Entry, GenerationId, HardState, MemberId
from flamenco_p2p.rules.lock import parse_access, record_of
from tests.simulation.consensus.checks.while_running import Violation
from tests.simulation.consensus.state import Farm, Rows, clamp, generation_of, pack_rows
from tests.simulation.consensus.workload import Operation

if TYPE_CHECKING:
    from tests.simulation.consensus.machine import Machine

CHUNKS = 10
FETCH_FAILURE_SHARE = 0.05
ENTRY_OVERHEAD = 40
EARLY_TICK_SHARE = 0.1


class Driver:
    """Drives one core until the machine crashes."""

    def __init__(self, machine: Machine, core: Core) -> None:
        self._machine = machine
        self._env = machine.env
        self._core = core
        self._rng = machine.rng
        self._stored = 0
        self._held: list[Send] = []
        self._mid: MemberId | None = None
        self._proposing: Operation | None = None
        self._stamp = 0
        self._fetched: dict[str, Farm] = {}
        self._reading: tuple[int, list[Rows]] = (-1, [])
        self._record: tuple[str, ...] = ()
        self._waiting: dict[int, tuple[GenerationId, int, Operation]] = {}
        self._delayed: list[tuple[Entry, Operation]] = []
        self._handlers: dict[type, Callable[[Any], None]] = {
            Persist: self._persist,
            InstallSnapshot: self._install,
            Send: self._send,
            Broadcast: self._broadcast,
            Apply: self._apply,
            Proposed: self._proposed,
            ReadLog: self._read_log,
            FetchSnapshot: self._fetch,
            ReadRows: self._read_rows,
            PrepareRows: self._take_rows,
            StatusChanged: self._changed,
            Halt: self._on_halt,
            ReadIndexResult: self._readable,
        }

    def process(self, event: Event) -> None:
        """Pass an event to the core, after sending the messages that waited for it."""
        if isinstance(event, Persisted):
            self._release(event.token)
            self._env.checks.on_synced(self._machine)
        elif isinstance(event, Received):
            if self._env.world.verbose:
                self._machine.detail(f"<- {self._env.names.message(event.envelope)}")
            if self._env.step_faults.on:
                self._env.step_faults.on_receive(self._machine, event.envelope)
        self._step(event)
        if self._delayed and not self._machine.status.delay_answers:
            self._answer_delayed()

    def tick(self) -> None:
        """Pass a tick if it is due soon; sometimes an earlier one, which must have no effect."""
        tick = Tick(self._machine.wall_ms())
        if self._core.next_tick - self._machine.clock() < TICK_S:
            self.process(tick)
        elif self._rng.random() < EARLY_TICK_SHARE:
            effects = self._core.step(tick, self._machine.clock())
            if effects:
                raise Violation("nothing happens before a tick is due", f"{effects}")

    def _step(self, event: Event) -> None:
        handlers = self._handlers
        for effect in self._core.step(event, self._machine.clock()):
            handlers[type(effect)](effect)

    # --- storage and messages

    def _persist(self, effect: Persist) -> None:
        self._env.checks.on_persist(self._machine, effect)
        self._machine.disk.write(effect)
        self._become(effect.hard_state)
        if self._env.step_faults.on:
            self._env.step_faults.on_persist(self._machine, effect)

    def _install(self, effect: InstallSnapshot) -> None:
        farm = self._fetched.pop(effect.snapshot_path)
        self._machine.note(f"installs a snapshot at {effect.snapshot.index}")
        self._env.checks.on_identity(
            self._machine, effect.hard_state.member_id, effect.hard_state.lineage
        )
        old = self._machine.disk.database.live.metadata
        if generation_of(old) == generation_of(farm.metadata) and farm.metadata.index < old.index:
            raise Violation(
                "committed entries stay",
                f"{self._machine.name} goes back from {old.index} to {farm.metadata.index}",
            )
        self._machine.disk.write(effect, farm)
        self._become(effect.hard_state)
        self._waiting.clear()
        if self._env.step_faults.on:
            self._env.step_faults.on_install(self._machine)

    def _send(self, effect: Send) -> None:
        if effect.after > self._stored:
            self._held.append(effect)
        else:
            self._transmit(effect)

    def _release(self, token: int) -> None:
        self._stored = token
        if self._held:
            ready = [send for send in self._held if send.after <= token]
            self._held = [send for send in self._held if send.after > token]
            for send in ready:
                if self._mid in (None, send.envelope.sender):
                    self._transmit(send)

    def _become(self, hard_state: HardState | None) -> None:
        """Change the member id; waiting messages of the former one are dropped."""
        if hard_state is not None:
            self._mid = hard_state.member_id

    def _transmit(self, effect: Send) -> None:
        self._env.checks.on_send(self._machine, effect.envelope)
        target = self._env.names.number(effect.to)
        if target is not None:
            self._env.network.send(self._machine.number, target, effect.envelope)

    def _broadcast(self, effect: Broadcast) -> None:
        self._env.checks.on_send(self._machine, effect.envelope)
        for other in self._env.machines:
            if other is not self._machine and other.id not in effect.but:
                self._env.network.send(self._machine.number, other.number, effect.envelope)

    # --- the farm

    def _apply(self, effect: Apply) -> None:
        gid = self._core.status.generation_id
        database, checks = self._machine.disk.database, self._env.checks
        for entry in effect.entries:
            database.apply(entry)
            checks.on_apply(self._machine, gid, entry)
            pending = self._waiting.pop(entry.index, None)
            if pending is not None and pending[:2] == (entry.generation_id, entry.term):
                self._on_committed(entry, pending[2])

    def propose(self, operation: Operation) -> None:
        """Propose an operation of a client; the answer is recorded in it."""
        self._proposing = operation
        farm = self._machine.disk.database.live
        self._stamp = max(self._machine.wall_ms(), farm.newest + 1, self._stamp + 1)
        payload = pack_rows(operation.rows(self._stamp))
        self._step(Propose(ticket=operation.number, kind=operation.kind, payload=payload))
        self._proposing = None

    def _proposed(self, effect: Proposed) -> None:
        if effect.index and self._proposing is not None:
            self._waiting[effect.index] = (effect.generation_id, effect.term, self._proposing)

    def _on_committed(self, entry: Entry, operation: Operation) -> None:
        if self._core.status.delay_answers:
            self._delayed.append((entry, operation))
        else:
            self._answer(entry, operation)

    def _answer_delayed(self) -> None:
        delayed, self._delayed = self._delayed, []
        for entry, operation in delayed:
            current = self._machine.status
            if current.role is MemberRole.LEADER and current.generation_id == entry.generation_id:
                self._answer(entry, operation)

    def _answer(self, entry: Entry, operation: Operation) -> None:
        self._env.checks.on_acknowledge(self._machine, self._core.status, entry, operation.written)
        operation.acknowledged_at = self._env.world.now
        operation.acknowledged_by = self._machine.name
        if self._env.world.verbose:
            self._machine.detail(f"acknowledges {operation.written} at {entry.index}")

    # --- reads and snapshots

    def _read_log(self, effect: ReadLog) -> None:
        log = self._machine.disk.written
        entries: list[Entry] = []
        bytes_left = effect.max_bytes
        index = effect.first
        while log.first <= index <= log.last and (bytes_left > 0 or not entries):
            entry = log.entries[index]
            bytes_left -= len(entry.payload) + ENTRY_OVERHEAD
            entries.append(entry)
            index += 1
        answer = LogEntriesRead(to=effect.to, first=effect.first, entries=tuple(entries))
        self._machine.later(self._rng.uniform(0.0001, 0.003), answer)

    def _fetch(self, effect: FetchSnapshot) -> None:
        if self._machine.disk.is_installing:
            raise Violation(
                "one snapshot at a time",
                f"{self._machine.name} would delete the snapshot that it installs",
            )
        number = self._env.names.number(effect.source)
        source = self._env.machines[number] if number is not None else None
        if (
            source is None
            or not source.awake
            or not self._env.network.reaches(self._machine.number, source.number)
            or generation_of(source.disk.database.live.metadata) != effect.generation_id
            or source.disk.database.live.metadata.index < effect.min_index
            or self._rng.random() < FETCH_FAILURE_SHARE
        ):
            self._machine.detail(f"cannot fetch a snapshot at {effect.min_index}")
            self._machine.later(self._rng.uniform(0.05, 0.5), SnapshotFetchFailed())
            return
        farm = source.disk.database.live.copy()
        snapshot_path = f"snapshot of {source.name} at {farm.metadata.index}"
        self._machine.detail(f"fetches a {snapshot_path}")
        self._fetched = {snapshot_path: farm}
        self._machine.later(
            self._rng.uniform(0.01, 0.3),
            SnapshotFetched(snapshot=farm.metadata, snapshot_path=snapshot_path),
        )

    def _read_rows(self, effect: ReadRows) -> None:
        if effect.number == 0:
            farm = self._machine.disk.database.live
            log = self._machine.disk.written
            if log.last > farm.metadata.index:
                farm = farm.copy()
                for index in range(farm.metadata.index + 1, log.last + 1):
                    farm.apply(log.entries[index])
            rows = farm.changed_after(effect.known_index)
            self._machine.note(f"sends {len(rows)} rows changed after {effect.known_index}")
            self._record = record_of(parse_access(farm.access), self._machine.id)
            size = max(5, len(rows) // CHUNKS, sum(key[0] == "access" for key, _ in rows))
            chunks = [rows[at : at + size] for at in range(0, len(rows), size)] or [[]]
            self._reading = (effect.transfer, chunks)
        transfer, chunks = self._reading
        if transfer == effect.transfer and effect.number < len(chunks):
            answer = RowsRead(
                transfer=transfer,
                number=effect.number,
                payload=pack_rows(chunks[effect.number]),
                final=effect.number == len(chunks) - 1,
                record=self._record,
            )
            self._machine.later(self._rng.uniform(0.0005, 0.01), answer)

    def _take_rows(self, effect: PrepareRows) -> None:
        farm = self._machine.disk.database.live
        payload = farm.own_jobs_only(effect.payload) if effect.from_newcomer else effect.payload
        answer = RowsPrepared(
            source=effect.source,
            transfer=effect.transfer,
            number=effect.number,
            payload=clamp(payload, self._machine.wall_ms()),
        )
        self._machine.later(self._rng.uniform(0.0005, 0.01), answer)

    # --- status

    def _changed(self, effect: StatusChanged) -> None:
        status = effect.status
        if status != self._machine.status:
            self._machine.note(self._env.names.status_text(status))
        was_leader = self._machine.status.role is MemberRole.LEADER
        self._machine.status = status
        self._env.checks.on_status(self._machine, status)
        if self._env.step_faults.on and status.role is MemberRole.LEADER and not was_leader:
            self._env.step_faults.on_leader(self._machine)

    def _readable(self, effect: ReadIndexResult) -> None:
        self._env.checks.counts["reads"] += 1

    def _on_halt(self, effect: Halt) -> None:
        raise Violation("node halted", f"{self._machine.name}: {effect.reason}")
