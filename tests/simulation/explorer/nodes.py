"""States of single nodes, as numbers, and the result of each event on them.

The real core is pickled between two events. Each result (node, event) -> (node, messages) is
computed only once, because many states of the cluster differ only in the messages in flight.
"""

import pickle
import re
from typing import NamedTuple

import msgspec
from msgspec import structs

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.core import Core
from flamenco_p2p.raft.in_memory_log import voters_in
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.state import ElectionRole
from flamenco_p2p.raft.types import Entry, EntryKind, HardState, MemberId, node_id_of
from tests.unit.raft.disk import Disk

SILENT = (m.FollowRequest, m.Beacon, m.BeaconReport)  # they change nothing here
LONG_AGO = float("-inf")
DEAD = -10.0

Origin = tuple[bytes, int]
Act = tuple[str, int]  # what happens to a node, and to which message or node it refers


class ZeroRng:
    """Always the least random value."""

    def uniform(self, a: float, b: float) -> float:
        """Return the lower bound."""
        return a

    def randbytes(self, n: int) -> bytes:
        """Return zeros; no node joins a generation here."""
        return bytes(n)


class View(NamedTuple):
    """The part of a node that the checks look at."""

    term: int
    leads: bool
    commit: int
    log: tuple[Origin, ...]  # of each entry from 1 on
    synced: tuple[Origin, ...]
    hard_state: HardState
    voters: tuple[MemberId, ...]
    has_pending_writes: bool  # not all writes are synced


class Step(NamedTuple):
    """The result of an event. `sent`: numbers of the messages that may leave now."""

    node: int
    sent: tuple[int, ...]
    halt_reason: str


class Nodes:
    """All nodes and messages met so far, by number.

    `renamings`: permutations of the node names; the first one changes nothing.
    """

    def __init__(
        self, names: tuple[NodeId, ...], renamings: tuple[dict[NodeId, NodeId], ...]
    ) -> None:
        self.names = names
        self._renamings = renamings
        self._frozen: list[bytes] = []
        self.views: list[View] = []
        self.signatures: list[tuple[int, ...]] = []  # of each node: a number for each renaming
        self.messages: list[m.Envelope] = []
        self.message_signatures: list[tuple[int, ...]] = []
        self._numbers: dict[bytes, int] = {}
        self._message_numbers: dict[bytes, int] = {}
        self._signature_numbers: dict[bytes, int] = {}
        self._steps: dict[tuple[int, Act], Step | None] = {}
        self._name_pattern = re.compile(b"|".join(re.escape(name) for name in names))

    # --- numbers

    def start(self, initial_state: InitialState, node: NodeId) -> int:
        """Return the number of a node that starts from this state."""
        assert initial_state.hard_state is not None
        disk = Disk(initial_state.hard_state, initial_state.snapshot, initial_state.entries)
        return self._number(
            Core(node=node, initial_state=initial_state, rng=ZeroRng(), now=0.0), disk
        )

    def _number(self, core: Core, disk: Disk) -> int:
        signature = self._signature(core, disk, {name: name for name in self.names})
        number = self._numbers.get(signature)
        if number is None:
            number = self._numbers[signature] = len(self._frozen)
            self._frozen.append(pickle.dumps((core, disk), protocol=5))
            self.views.append(_view(core, disk))
            others = (self._signature(core, disk, renaming) for renaming in self._renamings[1:])
            self.signatures.append(tuple(map(self._signature_number, (signature, *others))))
        return number

    def _signature_number(self, signature: bytes) -> int:
        return self._signature_numbers.setdefault(signature, len(self._signature_numbers))

    def _message(self, envelope: m.Envelope) -> int:
        body = envelope.body
        if isinstance(
            body, m.AppendEntries | m.AppendResponse | m.SnapshotOffer
        ):  # rounds only matter to reads
            envelope = structs.replace(envelope, body=structs.replace(body, heartbeat_round=0))
        encoded = m.encode(envelope)
        number = self._message_numbers.get(encoded)
        if number is None:
            number = self._message_numbers[encoded] = len(self.messages)
            self.messages.append(envelope)
            self.message_signatures.append(
                tuple(
                    self._signature_number(self._rename(encoded, renaming))
                    for renaming in self._renamings
                )
            )
        return number

    def _rename(self, encoded: bytes, renaming: dict[NodeId, NodeId]) -> bytes:
        return self._name_pattern.sub(lambda match_: renaming[NodeId(match_[0])], encoded)

    # --- steps

    def step(self, number: int, act: Act) -> Step | None:
        """Return the result of an event on a node; None if the event cannot happen."""
        key = number, act
        if key not in self._steps:
            core, disk = pickle.loads(self._frozen[number])  # noqa: S301 -- our own bytes
            self._steps[key] = self._compute(core, disk, *act)
        return self._steps[key]

    def _compute(self, core: Core, disk: Disk, what: str, which: int) -> Step | None:
        if what == "crash":
            restarted = Core(
                node=core._state.node, initial_state=disk.initial_state(), rng=ZeroRng(), now=0.0
            )
            synced = Disk(disk.hard_state, disk.snapshot, tuple(disk.entries.values()))
            return Step(self._number(restarted, synced), (), "")
        if what == "sync":
            disk.sync()
            effects = core.step(e.Persisted(disk.token), 0.0)
        elif what == "receive":
            effects = core.step(e.Received(self.messages[which]), 0.0)
        elif (triggered := _trigger(core, what, self.names[which])) is not None:
            effects = triggered
        else:
            return None
        halt_reason = _execute(disk, effects)
        ready = [send for send in disk.held_messages if send.after <= disk.token]
        disk.held_messages = [send for send in disk.held_messages if send.after > disk.token]
        sent = tuple(
            self._message(send.envelope)
            for send in ready
            if not isinstance(send.envelope.body, SILENT)
        )
        return Step(self._number(core, disk), sent, halt_reason)

    # --- signatures

    def _signature(self, core: Core, disk: Disk, renaming: dict[NodeId, NodeId]) -> bytes:
        """Return everything that matters of a node, with the node names replaced."""
        s, election, replication = core._state, core._election, core._replication

        def renamed_id(member: MemberId | None) -> bytes:
            return b"" if not member else renaming[node_id_of(member)] + member[16:]

        def entry(x: Entry) -> tuple[object, ...]:
            voters = sorted(map(renamed_id, voters_in(x))) if x.kind is EntryKind.VOTERS else []
            return x.index, x.generation_id, x.term, int(x.kind), voters

        def hard_facts(x: HardState | None) -> tuple[object, ...]:
            return () if x is None else (x.term, renamed_id(x.member_id), renamed_id(x.voted_for))

        candidate = s.election_role is ElectionRole.CANDIDATE
        peers = replication.followers.values() if s.is_leader else ()
        facts = (
            renaming[s.node], hard_facts(s.hard_state), s.election_role.value,
            renamed_id(s.leader), s.commit_index, s.applied_index, s.persisted_index,
            [entry(x) for x in s.log.entries(s.applied_index + 1, 1 << 40) or ()],
            [(x.generation_id, x.term, x.last) for x in s.log.segments],
            sorted(map(renamed_id, s.log.voters)), s.log.voters_index,
            (election._is_pre_vote, sorted(map(renamed_id, election._votes))) if candidate else (),
            s.term_start_index if s.is_leader else 0,
            sorted(
                (renamed_id(p.member_id), p.next_index, p.match_index, p.probing, list(p.in_flight),
                p.unanswered_since == DEAD)
                for p in peers
            ),
            hard_facts(disk.hard_state), [entry(x) for _, x in sorted(disk.entries.items())],
            [
                (hard_facts(x.hard_state), x.truncate_from, [entry(y) for y in x.entries],
                x.token - disk.token)
                for x in disk.pending
                if isinstance(x, e.Persist)  # nothing is fetched here
            ],
            [
                (self._rename(m.encode(x.envelope), renaming), x.after - disk.token)
                for x in disk.held_messages
            ],
            s._token - disk.token,
        )  # fmt: skip
        return msgspec.msgpack.encode(facts)


def _view(core: Core, disk: Disk) -> View:
    s = core._state
    assert disk.hard_state is not None
    log = tuple(
        (x.generation_id, x.term) for x in s.log.segments for _ in range(x.first, x.last + 1)
    )
    below = log[: disk.snapshot.index]
    after = tuple(
        (x.generation_id, x.term)
        for i, x in sorted(disk.entries.items())
        if i > disk.snapshot.index
    )
    return View(
        s.term, s.is_leader, s.commit_index, log, below + after, disk.hard_state, s.log.voters,
        bool(disk.pending),
    )  # fmt: skip


def _trigger(core: Core, what: str, other: NodeId) -> list[e.Effect] | None:
    """Do what a clock or a client can cause; return None if the node would do nothing."""
    s, replication = core._state, core._replication
    if what in ("pre-vote", "campaign"):  # a pre-vote, or a real vote
        if s.election_role is ElectionRole.LEADER or (
            s.election_role is ElectionRole.CANDIDATE and not s.is_hard_state_persisted()
        ):
            return None
        s.leader = None
        core._election.campaign(pre_vote=what == "pre-vote")
        core._apply_committed()
        return s.take_effects()
    if not s.is_leader:
        return None
    if what == "propose":
        return core.step(e.Propose(1, EntryKind.WORK, b"work"), 0.0)
    replication._last_heartbeat = LONG_AGO
    if what == "silence":  # a voter has been silent for long
        for peer in replication.followers.values():
            if node_id_of(peer.member_id) == other:
                peer.unanswered_since = DEAD
        core._quorum._reviewed = LONG_AGO
    return core.step(e.Tick(0), 0.0)


def _execute(disk: Disk, effects: list[e.Effect]) -> str:
    halt_reason = ""
    for effect in effects:
        match effect:
            case e.Persist():
                disk.pending.append(effect)
            case e.Send():
                disk.held_messages.append(effect)
            case e.Halt(reason=reason):
                halt_reason = reason
            case _:
                pass
    return halt_reason
