"""Rules that must hold at every moment.

`Checks` sees every write, message, applied entry and acknowledgement, and all disks at once.
"""

from collections import Counter, defaultdict
from itertools import permutations
from typing import TYPE_CHECKING

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.effects import MemberRole, Persist, RaftStatus
from flamenco_p2p.raft.generation_order import is_preferred
from flamenco_p2p.raft.messages import AppendResponse, Envelope, VoteRequest, VoteResponse
from flamenco_p2p.raft.types import (
    Entry,
    EntryKind,
    GenerationId,
    Lineage,
    MemberId,
    node_id_of,
)
from tests.simulation.consensus.state import Key, Value
from tests.simulation.consensus.transcript import Names

if TYPE_CHECKING:
    from tests.simulation.consensus.machine import Machine

COMPARED_LINEAGES = 12


class Violation(Exception):
    """A rule of the protocol is broken."""

    def __init__(self, rule: str, what: str) -> None:
        super().__init__(f"{rule}: {what}")
        self.rule = rule


class Checks:
    """Checks every step of the simulated machines."""

    def __init__(self, names: Names) -> None:
        self.counts: Counter[str] = Counter()
        self.leaders: dict[tuple[GenerationId, int], MemberId] = {}
        self._names = names
        self._by_node: dict[NodeId, Machine] = {}
        self._entries: dict[tuple[GenerationId, int, int], tuple[Entry, GenerationId, int]] = {}
        self._applied: dict[tuple[GenerationId, int], tuple[GenerationId, int, int]] = {}
        self._votes: dict[tuple[MemberId, int], MemberId] = {}
        self._former_members: set[MemberId] = set()
        self._member_generations: dict[MemberId, GenerationId] = {}
        self._seals: dict[GenerationId, int] = {}
        # By generation and index: the term of the entry, and the term of its acknowledgement.
        self._acknowledged: dict[GenerationId, dict[int, tuple[int, int]]] = defaultdict(dict)
        self.lineages: dict[GenerationId, Lineage] = {}

    def set_machines(self, machines: list[Machine]) -> None:
        """Set the machines to check."""
        self._by_node = {machine.id: machine for machine in machines}

    # --- leaders

    def on_status(self, machine: Machine, status: RaftStatus) -> None:
        """Check that a term has one leader, with everything that was acknowledged before."""
        if status.role is not MemberRole.LEADER:
            return
        mid = machine.mid
        first = self.leaders.setdefault((status.generation_id, status.term), mid)
        if first != mid:
            self._fail(
                "one leader per term",
                f"{self._names.member(first)} and {self._names.member(mid)} both lead "
                f"{self._names.generation(status.generation_id)} in term {status.term}",
            )
        elif machine.leads_since != (status.generation_id, status.term):
            machine.leads_since = (status.generation_id, status.term)
            self.counts["leaders"] += 1
            self._check_leader_log(machine, status)

    def _check_leader_log(self, machine: Machine, status: RaftStatus) -> None:
        log, metadata = machine.disk.written, machine.disk.database.live.metadata
        for index, (term, in_term) in self._acknowledged[status.generation_id].items():
            if in_term >= status.term:
                continue  # a late vote elected a leader of an old term, who cannot commit
            entry = log.entries.get(index)
            present = index <= metadata.index if entry is None else entry.term == term
            if not present:
                self._fail(
                    "leader completeness",
                    f"{machine.name} leads {self._names.generation(status.generation_id)} "
                    f"in term {status.term} without the acknowledged entry {index} of term {term}",
                )

    # --- writes

    def on_persist(self, machine: Machine, write: Persist) -> None:
        """Check that logs match, committed entries stay, and member ids are not used again."""
        metadata = machine.disk.database.live.metadata
        if write.hard_state is not None:
            self.on_identity(machine, write.hard_state.member_id, write.hard_state.lineage)
        if write.truncate_from is not None and write.truncate_from <= metadata.index:
            self._fail(
                "committed entries stay",
                f"{machine.name} truncates its log from {write.truncate_from} "
                f"though it applied up to {metadata.index}",
            )
        log = machine.disk.written
        previous: Entry | None = None
        for entry in write.entries:
            previous = previous or log.entries.get(entry.index - 1)
            if previous is not None:
                before = (previous.generation_id, previous.term)
            elif metadata.index == entry.index - 1 and metadata.segments:
                before = (metadata.segments[-1].generation_id, metadata.segments[-1].term)
            else:
                before = (GenerationId(b""), 0)
            previous = entry
            seen = self._entries.setdefault(
                (entry.generation_id, entry.term, entry.index), (entry, *before)
            )
            if seen[0] is not entry and seen[0] != entry:
                self._fail("log matching", f"{machine.name} has {entry}, another has {seen[0]}")
            if seen[1:] != before:
                self._fail(
                    "log matching",
                    f"{machine.name} has entry {entry.index} of term {entry.term} after one "
                    f"of {self._names.generation(before[0])} term {before[1]}, another after "
                    f"one of {self._names.generation(seen[1])} term {seen[2]}",
                )

    def on_identity(self, machine: Machine, mid: MemberId, lineage: Lineage) -> None:
        """Check that a member id belongs to one node in one generation."""
        if not lineage:
            return  # a non-member that knows a term
        gid = lineage[-1].generation_id
        if self.lineages.setdefault(gid, lineage) != lineage:
            self._fail("generation order", f"two lineages lead to {self._names.generation(gid)}")
        if self._member_generations.setdefault(mid, gid) != gid or node_id_of(mid) != machine.id:
            self._fail(
                "member id used once",
                f"{machine.name} takes {self._names.member(mid)}, which was used before",
            )
        if mid in self._former_members:
            self._fail(
                "member id used once", f"{machine.name} becomes {self._names.member(mid)} once more"
            )

    def on_synced(self, machine: Machine) -> None:
        """After a sync, the node's previous member id must never be used again."""
        hard_state = machine.disk.synced.hard_state
        if hard_state is not None and hard_state.member_id != machine.durable_mid:
            if machine.durable_mid:
                self._former_members.add(machine.durable_mid)
            machine.durable_mid = hard_state.member_id

    def on_restored(self, machine: Machine) -> None:
        """A machine that goes back with its data is the member again that it was then."""
        self.on_synced(machine)
        self._former_members.discard(machine.durable_mid)

    # --- messages

    def on_send(self, machine: Machine, envelope: Envelope) -> None:
        """Check that a member votes once per term and sends nothing that is not durable."""
        if envelope.sender in self._former_members:
            self._fail(
                "member id used once",
                f"{machine.name} sends as former member {self._names.member(envelope.sender)}",
            )
        body = envelope.body
        if type(body) is AppendResponse:
            if body.ok and not self._is_durable(machine, body.match):
                self._fail(
                    "durable before sent",
                    f"{machine.name} acknowledges entries up to {body.match}, "
                    f"but only {machine.disk.synced.last} is synced",
                )
        elif type(body) is VoteResponse:
            if body.granted and not body.pre_vote:
                self._record_vote(envelope.sender, envelope.term, envelope.to)
                self._check_vote_is_durable(machine, envelope)
        elif type(body) is VoteRequest and not body.pre_vote:
            self._record_vote(envelope.sender, body.term, envelope.sender)

    def _check_vote_is_durable(self, machine: Machine, envelope: Envelope) -> None:
        hard_state = machine.disk.synced.hard_state
        if hard_state is not None and hard_state.member_id != envelope.sender:
            return  # durable, then replaced by a new member id in the same sync
        if (
            hard_state is None
            or hard_state.term < envelope.term
            or (hard_state.term == envelope.term and hard_state.voted_for != envelope.to)
        ):
            self._fail("durable before sent", f"{machine.name} votes before its vote is durable")

    def _record_vote(self, mid: MemberId, term: int, candidate: MemberId) -> None:
        first = self._votes.setdefault((mid, term), candidate)
        if first != candidate:
            self._fail(
                "one vote per term",
                f"{self._names.member(mid)} votes in term {term} for "
                f"{self._names.member(first)} and {self._names.member(candidate)}",
            )

    def _is_durable(self, machine: Machine, index: int) -> bool:
        disk = machine.disk
        return index <= disk.synced.last or index <= disk.durable.checkpoint.metadata.index

    # --- applied and acknowledged entries

    def on_apply(self, machine: Machine, gid: GenerationId, entry: Entry) -> None:
        """Check that entries and rows are the same everywhere; call it after applying the entry."""
        digest = machine.disk.database.live.digest
        seen = self._applied.setdefault(
            (gid, entry.index), (entry.generation_id, entry.term, digest)
        )
        if seen[:2] != (entry.generation_id, entry.term):
            self._fail(
                "one entry per index",
                f"{machine.name} applies at {entry.index} an entry of term {entry.term}, "
                f"another one of term {seen[1]}",
            )
        if seen[2] != digest:
            self._fail(
                "equal databases", f"{machine.name} has other rows at {entry.index} than another"
            )
        if entry.kind is EntryKind.SEAL and entry.generation_id == gid:
            self._seals.setdefault(gid, entry.index)

    def on_acknowledge(
        self, machine: Machine, status: RaftStatus, entry: Entry, row: tuple[Key, Value]
    ) -> None:
        """Check that the entry is durable on a majority of the voters and not after a seal."""
        gid, voters = status.generation_id, status.voters
        self.counts["acknowledged"] += 1
        # After a takeover, open entries of the old generation are committed in the new one.
        self._acknowledged[gid][entry.index] = (entry.term, status.term)
        seal = self._seals.get(gid)
        if seal is not None and entry.index > seal:
            self._fail(
                "no writes after a seal",
                f"{machine.name} acknowledges {entry.index} after the seal at {seal}",
            )
        committed_voters = machine.disk.database.live.metadata.voters
        safe = self._is_on_majority(entry, row, voters) or self._is_on_majority(
            entry, row, committed_voters
        )
        if not safe and entry.generation_id != gid and status.leader is not None:
            # The entry was open in the parent generation and is committed in this one, whose voters
            # this node may not know yet; the leader knows them.
            leader = self._by_node[status.leader]
            safe = self._is_on_majority(entry, row, leader.disk.database.live.metadata.voters)
        if not safe:
            self._fail(
                "durable on a majority",
                f"{machine.name} acknowledges entry {entry.index}, which is not durable "
                f"on a majority of the voters {[self._names.member(mid) for mid in voters]}",
            )

    def _is_on_majority(
        self, entry: Entry, row: tuple[Key, Value], voters: tuple[MemberId, ...]
    ) -> bool:
        """Return whether a majority of these voters has the entry or its effect."""
        safe = sum(
            self._is_on_machine(self._by_node[node_id_of(mid)], entry, row) for mid in voters
        )
        return safe * 2 > len(voters)

    def _is_on_machine(self, machine: Machine, entry: Entry, row: tuple[Key, Value]) -> bool:
        """Return whether the machine has the entry, or its effect from another generation."""
        if machine.disk.holds(entry.index, entry.generation_id, entry.term):
            return True
        rows = machine.disk.database.live.rows
        key, value = row
        return rows.get(key, ()) >= value or ("gone", key[1]) in rows

    # --- generations

    def check_generation_order(self) -> None:
        """Check that the order of generations is total: antisymmetric and transitive."""
        lineages = list(self.lineages.values())[-COMPARED_LINEAGES:]
        above = {
            (a[-1].generation_id, b[-1].generation_id): is_preferred(a, b)
            for a, b in permutations(lineages, 2)
        }
        self.counts["generations"] = len(self.lineages)
        for (a, b), preferred in above.items():
            if preferred == above[b, a]:
                self._fail("generation order", f"{a.hex()[:4]} and {b.hex()[:4]} have no order")
        for a, b, c in permutations([lineage[-1].generation_id for lineage in lineages], 3):
            if above[a, b] and above[b, c] and not above[a, c]:
                self._fail(
                    "generation order",
                    f"{a.hex()[:4]}, {b.hex()[:4]}, {c.hex()[:4]} are in a circle",
                )

    def _fail(self, rule: str, what: str) -> None:
        raise Violation(rule, what)
