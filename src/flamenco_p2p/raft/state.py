"""State that all modules of the core share, and the effects of a step.

Every durable change goes through `State`, and a message waits for all changes made before it. So no
node sends anything that a crash could make it forget.
"""

from collections import deque
from enum import Enum, auto

from msgspec import structs

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.effects import (
    Apply,
    Broadcast,
    Effect,
    FarmIdentity,
    Halt,
    Health,
    InstallSnapshot,
    MemberRole,
    Persist,
    RaftStatus,
    Send,
    StatusChanged,
)
from flamenco_p2p.raft.in_memory_log import InMemoryLog
from flamenco_p2p.raft.initial_state import InitialState, Rng
from flamenco_p2p.raft.messages import Body, Envelope
from flamenco_p2p.raft.types import (
    NO_MEMBER,
    Entry,
    EntryKind,
    GenerationId,
    HardState,
    Lineage,
    MemberId,
    SnapshotMetadata,
    node_id_of,
)

APPLY_BYTES = 1024 * 1024
NO_GENERATION_ID = GenerationId(b"")


class ElectionRole(Enum):
    NON_MEMBER = auto()
    FOLLOWER = auto()
    CANDIDATE = auto()
    LEADER = auto()


class State:
    def __init__(self, node: NodeId, initial_state: InitialState, rng: Rng, now: float) -> None:
        self.node = node
        self.rng = rng
        self.now = now
        self.wall_ms = 0
        self.hard_state = initial_state.hard_state or HardState((), MemberId(node + b"\0\0\0\0"), 0)
        self.log = InMemoryLog(
            initial_state.snapshot, initial_state.entries, initial_state.first_index
        )
        self.election_role = (
            ElectionRole.FOLLOWER if initial_state.hard_state else ElectionRole.NON_MEMBER
        )
        self.leader: MemberId | None = None
        self.last_contact = now  # in the future during a pause that the leader announced
        self.leader_disconnected = False  # since the leader was last heard
        self.commit_index = initial_state.snapshot.index
        self.leader_commit = 0  # the leader's commit index when it was last heard
        self.term_start_index = 0  # first index of this leader's own term
        self.live_member_count = 0  # as the leader last reported it
        self.discovery_deadline = now + initial_state.listen_s
        self.extra_takeover_delay_s = initial_state.extra_takeover_delay_s
        self.farm_identity = FarmIdentity((), "")
        self.health = Health()
        self.joining = False  # another generation: gives no votes, acknowledges nothing
        self.leaving = False
        self.has_left = False
        self.delay_answers = False
        self.missing_voters: tuple[MemberId, ...] = ()
        self.transferring_leadership = False
        self.may_found_farm = initial_state.may_found_farm
        # --- persistence
        self._token = 0
        self._persisted_token = 0
        self._hard_token = 0
        self._snapshot_token = 0
        self.persisted_index = self.log.last_index
        self._unpersisted: deque[tuple[int, int]] = deque()
        self._hard_changed = False
        self._truncate_from: int | None = None
        self._new_entries: list[Entry] = []
        self._effects: list[Effect] = []
        self._reported_status: RaftStatus | None = None
        self._reported_basis: tuple[object, ...] = ()

    # --- identity

    @property
    def generation_id(self) -> GenerationId:
        """The generation this node is in; empty for a non-member."""
        return (
            self.hard_state.lineage[-1].generation_id
            if self.hard_state.lineage
            else NO_GENERATION_ID
        )

    @property
    def member_id(self) -> MemberId:
        return self.hard_state.member_id

    @property
    def term(self) -> int:
        return self.hard_state.term

    @property
    def is_leader(self) -> bool:
        return self.election_role is ElectionRole.LEADER

    @property
    def is_voter(self) -> bool:
        return self.member_id in self.log.voters

    @property
    def sealed(self) -> bool:
        """Whether this generation refuses proposals for good."""
        return self.log.is_sealed(self.generation_id)

    @property
    def is_ready_for_changes(self) -> bool:
        """Whether this node leads, and its first entry and the newest voters are committed."""
        return (
            self.is_leader
            and self.commit_index >= self.term_start_index
            and self.log.voters_index <= self.commit_index
        )

    @property
    def applied_index(self) -> int:
        """Index up to which the driver was given the log to apply."""
        return self.log.snapshot.index

    def log_position(self) -> tuple[int, int, int]:
        """Return the position of the log's end, comparable inside a generation."""
        last = self.log.last_index
        origin = self.log.origin_of(last)
        gids = [generation.generation_id for generation in self.hard_state.lineage]
        if origin is None or origin.generation_id not in gids:
            return -1, 0, last
        return gids.index(origin.generation_id), origin.term, last

    # --- sending

    def send(self, to: MemberId, body: Body, *, skip_log_sync: bool = False) -> None:
        """Send a message once all earlier changes are durable.

        `skip_log_sync`: wait only for the hard state, as the message claims nothing about entries.
        """
        if (node := node_id_of(to)) != self.node:
            envelope = Envelope(self.generation_id, self.member_id, to, self.term, body)
            token = self._required_token(skip_log_sync=skip_log_sync)
            self._effects.append(Send(node, envelope, token))

    def broadcast(self, body: Body, but: frozenset[NodeId] = frozenset()) -> None:
        """Send a message to all other reachable nodes, unless the hard state is not durable yet."""
        if self._required_token(skip_log_sync=True) == 0:
            envelope = Envelope(self.generation_id, self.member_id, NO_MEMBER, self.term, body)
            self._effects.append(Broadcast(envelope, but))

    def _required_token(self, *, skip_log_sync: bool) -> int:
        if self._hard_changed:
            return self._token + 1
        if skip_log_sync:
            return self._hard_token if self._hard_token > self._persisted_token else 0
        if self._truncate_from is not None or self._new_entries:
            return self._token + 1
        return self._token if self._token > self._persisted_token else 0

    def add_effect(self, effect: Effect) -> None:
        self._effects.append(effect)

    def halt(self, reason: str) -> None:
        """Stop this node, because going on could lose acknowledged changes."""
        self._effects.append(Halt(reason))

    # --- durable changes

    def update_hard_state(self, **changes: Lineage | MemberId | int) -> None:
        old, self.hard_state = self.hard_state, structs.replace(self.hard_state, **changes)
        self._hard_changed = self._hard_changed or self.hard_state != old

    def append(self, entry: Entry) -> None:
        self.log.append(entry)
        self._new_entries.append(entry)

    def append_as_leader(self, kind: EntryKind, payload: bytes = b"") -> int:
        """Return the index of the new entry."""
        index = self.log.last_index + 1
        self.append(Entry(index, self.generation_id, self.term, kind, payload))
        return index

    def truncate(self, index: int) -> None:
        """Remove the entries from `index` on, because another leader's entries replace them."""
        if index <= self.commit_index:
            self.halt(f"entry {index} is committed, but another entry would replace it")
            return
        self.log.truncate(index)
        self.persisted_index = min(self.persisted_index, index - 1)
        self._unpersisted = deque(
            (token, min(last, index - 1)) for token, last in self._unpersisted
        )
        self._new_entries = [entry for entry in self._new_entries if entry.index < index]
        if not self._new_entries:
            self._truncate_from = (
                index if self._truncate_from is None else min(index, self._truncate_from)
            )

    def install_snapshot(
        self,
        snapshot: SnapshotMetadata,
        snapshot_path: str,
        *,
        hard_state: HardState | None,
        keep_tail: bool,
    ) -> None:
        self._flush_persist()
        if hard_state is not None:  # another generation, whose indexes mean something else
            self.hard_state, self.commit_index, self.leader_commit = hard_state, 0, 0
        self._token += 1
        self._hard_token = self._snapshot_token = self._token
        self.log.reset_to(snapshot, keep_tail=keep_tail)
        self.commit_index = max(self.commit_index, snapshot.index)
        kept_index = min(self.persisted_index, self.log.last_index) if keep_tail else 0
        self.persisted_index = max(kept_index, snapshot.index)
        self._unpersisted = deque([(self._token, self.log.last_index)])
        self._effects.append(
            InstallSnapshot(self._token, self.hard_state, snapshot, snapshot_path, keep_tail)
        )

    @property
    def is_installing_snapshot(self) -> bool:
        return self._snapshot_token > self._persisted_token

    def is_hard_state_persisted(self) -> bool:
        return not self._hard_changed and self._hard_token <= self._persisted_token

    def on_persisted(self, token: int) -> None:
        self._persisted_token = max(self._persisted_token, token)
        while self._unpersisted and self._unpersisted[0][0] <= token:
            self.persisted_index = max(self.persisted_index, self._unpersisted.popleft()[1])
        self.persisted_index = min(self.persisted_index, self.log.last_index)

    # --- terms

    def become_follower(self, term: int, leader: MemberId | None = None) -> None:
        if term > self.term:
            self.update_hard_state(term=term, voted_for=NO_MEMBER)
        self.election_role = ElectionRole.FOLLOWER
        self.leader = leader
        self.transferring_leadership = False

    def record_leader_contact(self, *, announced_pause_s: float = 0.0) -> None:
        self.last_contact = self.now + announced_pause_s
        self.leader_disconnected = False
        self.discovery_deadline = min(self.discovery_deadline, self.now)  # it was found
        self.extra_takeover_delay_s = 0.0

    # --- applying

    def apply_committed(self) -> tuple[Entry, ...]:
        """Give the driver the entries that are committed and durable here; return them."""
        end = min(self.commit_index, self.persisted_index)
        applied: list[Entry] = []
        while self.applied_index < end:
            entries = self.log.entries(self.applied_index + 1, APPLY_BYTES, up_to=end)
            if not entries:
                self.halt(f"entry {self.applied_index + 1} is committed, but not in the log")
                break
            for entry in entries:
                self.log.mark_applied(entry)
            self._effects.append(Apply(entries))
            applied += entries
        self.log.shrink_cache()
        return tuple(applied)

    # --- the end of a step

    def _flush_persist(self) -> None:
        if not (self._hard_changed or self._truncate_from is not None or self._new_entries):
            return
        self._token += 1
        if self._hard_changed:
            self._hard_token = self._token
        persist = Persist(
            self._token,
            self.hard_state if self._hard_changed else None,
            self._truncate_from,
            tuple(self._new_entries),
        )
        self._unpersisted.append((self._token, self.log.last_index))
        self._effects.append(persist)
        self._hard_changed, self._truncate_from, self._new_entries = False, None, []

    def take_effects(self) -> list[Effect]:
        """Return the effects of this step, in order, and forget them."""
        self._flush_persist()
        if (basis := self._status_basis()) != self._reported_basis:  # cheaper than the status
            self._reported_basis = basis
            if (status := self.status()) != self._reported_status:
                self._reported_status = status
                self._effects.append(StatusChanged(status))
        effects, self._effects = self._effects, []
        return effects

    def _status_basis(self) -> tuple[object, ...]:
        """Return everything on which `status` depends."""
        log = self.log
        return (
            self.hard_state, self.election_role, self.leader, log.snapshot, log.voters, self.sealed,
            self.term_start_index, self.transferring_leadership, self.delay_answers,
            self.missing_voters, self.has_left,
        )  # fmt: skip

    def status(self) -> RaftStatus:
        log, leads, sealed = self.log, self.is_leader, self.sealed
        origin = log.snapshot.origin
        return RaftStatus(
            role=self._role(),
            generation_id=self.generation_id,
            term=self.term,
            leader=None if self.leader is None else node_id_of(self.leader),
            voters=log.voters,
            sealed=sealed,
            accepts_proposals=(
                leads
                and self.applied_index >= self.term_start_index
                and not sealed
                and not self.transferring_leadership
            ),
            delay_answers=leads and self.delay_answers,
            depth=len(self.hard_state.lineage),
            provisional=leads and bool(self.missing_voters),
            missing_voters=self.missing_voters if leads else (),
            incomplete=not origin.complete and not self.hard_state.lineage[-1].has_majority,
            forked_by_voter=origin.forked_by_voter,
            has_left=self.has_left,
        )

    def _role(self) -> MemberRole:
        if self.election_role is ElectionRole.NON_MEMBER:
            return MemberRole.NON_MEMBER
        if self.is_leader:
            return MemberRole.LEADER
        return MemberRole.VOTER if self.is_voter else MemberRole.LEARNER
