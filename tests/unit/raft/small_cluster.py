"""A small cluster of cores, whose disks, messages and clock are moved by a test.

Messages stay in transit until they are delivered, lost or repeated. Disks write at once, or when
the test syncs them.
"""

from typing import NamedTuple

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.core import Core
from flamenco_p2p.raft.in_memory_log import apply_to_metadata
from flamenco_p2p.raft.types import (
    Entry,
    EntryKind,
    GenerationId,
    GenerationOrigin,
    HardState,
    Lineage,
    SnapshotMetadata,
)
from tests.unit.raft.disk import Disk
from tests.unit.raft.shorthand import FOUNDED, GID, ROOT, log, mid, name_of, node

STEP_S = 0.05
MAX_DELIVERIES = 5000
SEND_EFFECTS = (e.Send, e.Broadcast)


class FixedRng:
    """Always the same share of every range, and ids that count up."""

    def __init__(self, cluster: SmallCluster, share: float) -> None:
        self._cluster = cluster
        self._share = share

    def uniform(self, a: float, b: float) -> float:
        """Return the same share of every range."""
        return a + (b - a) * self._share

    def randbytes(self, n: int) -> bytes:
        """Return the next number of the cluster."""
        self._cluster.last_random += 1
        return self._cluster.last_random.to_bytes(n, "big")


class MessageInTransit(NamedTuple):
    """A message in transit."""

    sender: str
    to: str
    envelope: m.Envelope

    @property
    def body(self) -> m.Body:
        """The message without its envelope."""
        return self.envelope.body


class SmallCluster:
    """Nodes with their disks, the messages between them, and the time."""

    def __init__(self) -> None:
        self.now = 0.0
        self.last_random = 1
        self.cores: dict[str, Core] = {}
        self.disks: dict[str, Disk] = {}
        self.rngs: dict[str, FixedRng] = {}
        self.messages: list[MessageInTransit] = []
        self.effects: list[tuple[str, e.Effect]] = []
        self.applied: dict[str, list[Entry]] = {}
        self.fetches: list[tuple[str, e.FetchSnapshot]] = []
        self.snapshots_available = True
        self.row_reads: list[tuple[str, e.ReadRows]] = []
        self.reads_rows_at_once = True
        self._sides: tuple[frozenset[str], ...] = ()
        self._tickets = 0

    # --- nodes

    def add(
        self,
        name: str,
        *,
        voters: str = "anna bert carl",
        terms: str = "1",
        term: int = 0,
        voted: str = "",
        applied: int = 1,
        first: int = 1,
        share: float | None = None,
        listen_s: float = 0.0,
        origin: GenerationOrigin = FOUNDED,
        lineage: Lineage = (ROOT,),
    ) -> Core:
        """Add a node with this log (see `log`), term (0: that of the log) and vote.

        `applied`: its database has so many entries. `first`: where its log begins.
        """
        entries = log(terms, voters, origin)
        snapshot = SnapshotMetadata()
        for entry in entries[:applied]:
            snapshot = apply_to_metadata(snapshot, entry)
        hard_state = HardState(lineage, mid(name), term or entries[-1].term, mid(voted))
        self.disks[name] = Disk(hard_state, snapshot, tuple(x for x in entries if x.index >= first))
        return self._start(name, listen_s, share)

    def add_non_member(self, name: str, *, listen_s: float = 1.0) -> Core:
        """Add a node that has never been in a farm."""
        self.disks[name] = Disk(None, SnapshotMetadata(), ())
        return self._start(name, listen_s, None)

    def _start(self, name: str, listen_s: float, share: float | None) -> Core:
        shares = (0.1, 0.4, 0.7, 0.9, 0.25, 0.55)
        own_share = shares[len(self.rngs) % len(shares)] if share is None else share
        rng = self.rngs.setdefault(name, FixedRng(self, own_share))
        initial_state = self.disks[name].initial_state(listen_s)
        self.cores[name] = Core(node=node(name), initial_state=initial_state, rng=rng, now=self.now)
        self.applied[name] = []
        self.do(name, e.FarmIdentity((b"farm",), "Farm"))
        return self.cores[name]

    def __getitem__(self, name: str) -> Core:
        return self.cores[name]

    def role(self, name: str) -> e.MemberRole:
        """Return a node's role."""
        return self.cores[name].status.role

    def terms(self, name: str) -> tuple[int, ...]:
        """Return the term of each entry of a node's log."""
        history = self.cores[name]._state.log
        return tuple(s.term for s in history.segments for _ in range(s.first, s.last + 1))

    def leader(self) -> str:
        """Return the only leader; AssertionError if there is none, or more than one."""
        (leader,) = (name for name, core in self.cores.items() if core.status.accepts_proposals)
        return leader

    # --- events and effects

    def do(self, name: str, event: e.Event) -> list[e.Effect]:
        """Pass an event to a node and carry out the effects; return them."""
        effects = self.cores[name].step(event, self.now)
        for effect in effects:
            self.effects.append((name, effect))
            self._execute(name, effect)
        if self.disks[name].instant and self.disks[name].pending:
            effects += self.sync(name)
        return effects

    def _execute(self, name: str, effect: e.Effect) -> None:  # noqa: C901 -- one case per kind
        disk = self.disks[name]
        match effect:
            case e.Persist() | e.InstallSnapshot():
                disk.pending.append(effect)
            case e.Send(after=after) if after > disk.token:
                disk.held_messages.append(effect)
            case e.Send():
                self._send(name, effect)
            case e.Broadcast(envelope=envelope, but=but):
                for other in self.cores:
                    if other != name and node(other) not in but:
                        self._put_in_transit(MessageInTransit(name, other, envelope))
            case e.Apply(entries=entries):
                self.applied[name] += entries
            case e.ReadLog(to=to, first=first):
                entries = tuple(x for i, x in sorted(disk.entries.items()) if i >= first)
                self.do(name, e.LogEntriesRead(to, first, entries))
            case e.FetchSnapshot(source=source):
                self.fetches.append((name, effect))
                if self.snapshots_available and name_of(source) in self.cores:
                    snapshot = self.cores[name_of(source)]._state.log.snapshot
                    self.do(name, e.SnapshotFetched(snapshot, "database"))
            case e.ReadRows():
                self.row_reads.append((name, effect))
                if self.reads_rows_at_once:
                    self.answer_row_read()
            case e.PrepareRows(source=source, transfer=transfer, number=number, payload=payload):
                self.do(name, e.RowsPrepared(source, transfer, number, payload))
            case _:
                pass

    def answer_row_read(self) -> None:
        """Answer the oldest request for rows."""
        name, request = self.row_reads.pop(0)
        self.do(name, e.RowsRead(request.transfer, request.number, b"rows", True))

    def _send(self, name: str, send: e.Send) -> None:
        self._put_in_transit(MessageInTransit(name, name_of(send.to), send.envelope))

    def _put_in_transit(self, message: MessageInTransit) -> None:
        if not any((message.sender in side) != (message.to in side) for side in self._sides):
            self.messages.append(message)

    def sync(self, name: str) -> list[e.Effect]:
        """Make all pending writes of a node durable."""
        disk = self.disks[name]
        effects: list[e.Effect] = []
        while disk.pending:
            disk.sync()
            for send in [s for s in disk.held_messages if s.after <= disk.token]:
                disk.held_messages.remove(send)
                self._send(name, send)
            effects += self.do(name, e.Persisted(disk.token))
        return effects

    def slow_disk(self, name: str) -> None:
        """Make a node's writes durable only when the test syncs."""
        self.disks[name].instant = False

    def crash(self, name: str) -> None:
        """Crash a node; what was not synced is lost."""
        del self.cores[name]
        disk = self.disks[name]
        disk.pending, disk.held_messages, disk.token, disk.instant = [], [], 0, True

    def restart(self, name: str, *, listen_s: float = 0.0) -> Core:
        """Start a node from its disk; its database is as it was at first."""
        return self._start(name, listen_s, None)

    def propose(self, name: str, text: str = "") -> int:
        """Propose something at a node; return its index, 0 if it was refused."""
        self._tickets += 1
        effects = self.do(name, e.Propose(self._tickets, EntryKind.WORK, text.encode()))
        return next(x.index for x in effects if isinstance(x, e.Proposed))

    # --- messages

    def receive(
        self,
        name: str,
        sender: str,
        body: m.Body,
        *,
        term: int,
        gid: GenerationId = GID,
        number: int = 1,
    ) -> list[m.Body]:
        """Send a made-up message to a node; return its answers to the sender."""
        to = self.cores[name]._state.member_id
        return self.receive_envelope(name, m.Envelope(gid, mid(sender, number), to, term, body))

    def receive_envelope(self, name: str, envelope: m.Envelope) -> list[m.Body]:
        """Send a message to a node; return its answers to the sender."""
        before = len(self.messages)
        self.do(name, e.Received(envelope))
        answers = [f for f in self.messages[before:] if f.to == name_of(envelope.sender)]
        return [message.body for message in answers]

    def sent_by(self, name: str, kind: type[m.Message] = m.Message) -> list[m.Body]:
        """Return all messages that a node has wanted to send, durable or not."""
        bodies = [
            x.envelope.body
            for who, x in self.effects
            if who == name and isinstance(x, SEND_EFFECTS)
        ]
        return [body for body in bodies if isinstance(body, kind)]

    def in_transit(
        self, sender: str = "", to: str = "", kind: type[m.Message] = m.Message
    ) -> list[MessageInTransit]:
        """Return the messages in transit, oldest first."""
        return [
            f
            for f in self.messages
            if sender in ("", f.sender) and to in ("", f.to) and isinstance(f.body, kind)
        ]

    def deliver(
        self,
        sender: str = "",
        to: str = "",
        kind: type[m.Message] = m.Message,
        *,
        keep: bool = False,
    ) -> int:
        """Deliver the messages in transit, not the answers; `keep`: they will come once more."""
        messages = self.in_transit(sender, to, kind)
        for message in messages:
            if not keep:
                self.messages.remove(message)
            if message.to in self.cores:
                self.do(message.to, e.Received(message.envelope))
        return len(messages)

    def lose(
        self, sender: str = "", to: str = "", kind: type[m.Message] = m.Message
    ) -> list[MessageInTransit]:
        """Lose messages in transit; return them, so that a test can bring them back."""
        lost = self.in_transit(sender, to, kind)
        self.messages = [f for f in self.messages if f not in lost]
        return lost

    def settle(self) -> None:
        """Deliver all messages, answers too, until none is left."""
        for _ in range(MAX_DELIVERIES):
            if not self.messages:
                return
            message = self.messages.pop(0)
            if message.to in self.cores:
                self.do(message.to, e.Received(message.envelope))
        raise AssertionError("the messages never end")

    def cut(self, *sides: str) -> None:
        """Partition the network: the nodes of a side reach only each other."""
        self._sides = tuple(frozenset(side.split()) for side in sides)
        self.messages = [
            f for f in self.messages if not any((f.sender in s) != (f.to in s) for s in self._sides)
        ]

    def heal(self) -> None:
        """End all partitions."""
        self._sides = ()

    # --- time

    def tick(self, *names: str) -> None:
        """Tick the named nodes, or all."""
        for name in names or tuple(self.cores):
            if name in self.cores:
                self.do(name, e.Tick(int(self.now * 1000)))

    def wait(self, seconds: float, *, deliver: bool = True) -> None:
        """Let time pass for all nodes; deliver messages at once if `deliver`."""
        for _ in range(round(seconds / STEP_S)):
            self.now += STEP_S
            self.tick()
            if deliver:
                self.settle()

    def time_out(self, name: str) -> None:
        """End a node's election timeout; it asks for votes at once."""
        core = self.cores[name]
        term = core.status.term
        to = core._state.member_id
        self.do(name, e.Received(m.Envelope(GID, mid("nobody"), to, term, m.TimeoutNow())))

    def elect(self, name: str) -> None:
        """Make a node the leader, and tell all others."""
        self.time_out(name)
        self.settle()
        assert self.role(name) is e.MemberRole.LEADER
