"""Classic mistakes of consensus, to be planted in the core.

Each function replaces a method of the core in this process, for good. Other projects have made
these mistakes, or a rule of the protocol forbids them. The explorer (tests/simulation/explorer) and
tests/unit/raft find all of them, random walks (tests/simulation/consensus) some.
"""

from collections.abc import Callable
from typing import Any

from msgspec import structs

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft import join_server, takeover
from flamenco_p2p.raft.effects import Propose
from flamenco_p2p.raft.election import Election
from flamenco_p2p.raft.follower import Follower
from flamenco_p2p.raft.in_memory_log import InMemoryLog
from flamenco_p2p.raft.leadership import Leadership
from flamenco_p2p.raft.log_replication import LogReplication
from flamenco_p2p.raft.messages import (
    AppendEntries,
    AppendResponse,
    Envelope,
    VoteRequest,
    VoteResponse,
)
from flamenco_p2p.raft.quorum import Quorum
from flamenco_p2p.raft.state import State
from flamenco_p2p.raft.types import NO_MEMBER, Entry, MemberId


def replace(owner: object, name: str, new: object) -> None:
    """Replace a method or function."""
    if not hasattr(owner, name):
        raise AttributeError(f"{owner} has no {name} any more")
    setattr(owner, name, new)


# --- elections


def _vote_not_stored() -> None:
    flush = State._flush_persist

    def careless(self: State) -> None:
        hard_state = self.hard_state
        self.hard_state = structs.replace(hard_state, voted_for=NO_MEMBER)
        flush(self)
        self.hard_state = hard_state

    replace(State, "_flush_persist", careless)


def _vote_stored_with_the_term_only() -> None:
    update_hard_state = State.update_hard_state

    def careless(self: State, **changes: Any) -> None:
        changed = self._hard_changed
        update_hard_state(self, **changes)
        if list(changes) == ["voted_for"]:
            self._hard_changed = changed

    replace(State, "update_hard_state", careless)


def _votes_twice() -> None:
    on_vote = Election.on_vote_request

    def careless(self: Election, message: Envelope, request: VoteRequest) -> None:
        if not request.pre_vote and request.term == self._state.term and not self._state.is_leader:
            self._state.update_hard_state(voted_for=NO_MEMBER)
        on_vote(self, message, request)

    replace(Election, "on_vote_request", careless)


def _own_vote_counted_at_once() -> None:
    replace(State, "is_hard_state_persisted", lambda _self: True)


def _old_votes_count() -> None:
    def careless(self: Election, message: Envelope, response: VoteResponse) -> None:
        if response.granted:
            self._votes.add(message.sender)
            self._count_votes()
        elif response.term > self._state.term:
            self._state.become_follower(response.term)

    replace(Election, "on_vote_response", careless)


def _shorter_log_wins() -> None:
    on_vote = Election.on_vote_request

    def careless(self: Election, message: Envelope, request: VoteRequest) -> None:
        on_vote(
            self,
            message,
            VoteRequest(request.term, (1 << 30, 0, 0), request.pre_vote, request.force),
        )

    replace(Election, "on_vote_request", careless)


# --- durability


def _sends_before_durable() -> None:
    def careless(_self: State, *, skip_log_sync: bool) -> int:
        return 0

    replace(State, "_required_token", careless)


def _acknowledges_before_durable() -> None:
    def careless(self: Follower, leader: MemberId, match: int, heartbeat_round: int) -> None:
        response = AppendResponse(
            ok=True, match=match, next_hint=0, heartbeat_round=heartbeat_round
        )
        self._state.send(leader, response, skip_log_sync=True)

    replace(Follower, "_accept", careless)


def _own_copy_counts_unsynced() -> None:
    append = State.append

    def careless(self: State, entry: Entry) -> None:
        append(self, entry)
        self.persisted_index = self.log.last_index

    replace(State, "append", careless)


# --- the log


def _older_terms_by_counting() -> None:
    def careless(self: LogReplication) -> None:
        s = self._state
        if s.is_leader:
            replicated_index = self.majority_value(s.persisted_index, lambda peer: peer.match_index)
            if replicated_index > s.commit_index:
                s.commit_index = int(replicated_index)

    replace(LogReplication, "advance_commit", careless)


def _truncates_matching_entries() -> None:
    append_entries = Follower._append_entries

    def careless(self: Follower, entries: tuple[Entry, ...]) -> None:
        s = self._state
        if entries and s.commit_index < entries[0].index <= s.log.last_index:
            s.truncate(entries[0].index)
        append_entries(self, entries)

    replace(Follower, "_append_entries", careless)


def _skips_log_comparison() -> None:
    on_append = Follower.on_append_entries

    def careless(self: Follower, message: Envelope, append: AppendEntries) -> None:
        origin = self._state.log.origin_of(append.previous)
        if origin is not None and append.entries:
            append = structs.replace(
                append, previous_gid=origin.generation_id, previous_term=origin.term
            )
        on_append(self, message, append)

    replace(Follower, "on_append_entries", careless)


def _accepts_entries_after_a_gap() -> None:
    origin = InMemoryLog.origin_of
    replace(InMemoryLog, "origin_of", lambda self, index: origin(self, min(index, self.last_index)))


def _commits_unchecked() -> None:
    on_append = Follower.on_append_entries

    def careless(self: Follower, message: Envelope, append: AppendEntries) -> None:
        on_append(self, message, append)
        s = self._state
        if message.term == s.term and not s.is_leader:
            s.commit_index = max(s.commit_index, min(append.commit, s.log.last_index))

    replace(Follower, "on_append_entries", careless)


def _follows_an_old_leader() -> None:
    on_append = Follower.on_append_entries

    def careless(self: Follower, message: Envelope, append: AppendEntries) -> None:
        s = self._state
        newer = structs.replace(message, term=max(message.term, s.term))
        on_append(self, newer if not s.is_leader else message, append)

    replace(Follower, "on_append_entries", careless)


def _applies_uncommitted_entries() -> None:
    apply_committed = State.apply_committed

    def careless(self: State) -> tuple[Entry, ...]:
        self.commit_index = max(self.commit_index, self.persisted_index)
        return apply_committed(self)

    replace(State, "apply_committed", careless)


def _takes_proposals_during_transfer() -> None:
    propose = Leadership.propose

    def careless(self: Leadership, event: Propose) -> None:
        s = self._state
        if s.is_leader and s.transferring_leadership:
            s.transferring_leadership = False
        propose(self, event)

    replace(Leadership, "propose", careless)


# --- voters


def _voters_before_own_commit() -> None:
    def careless(self: State) -> bool:
        return self.is_leader and self.log.voters_index <= self.commit_index

    replace(State, "is_ready_for_changes", property(careless))


def _voters_while_voters_change() -> None:
    def careless(self: State) -> bool:
        return self.is_leader and self.commit_index >= self.term_start_index

    replace(State, "is_ready_for_changes", property(careless))


def _shrinks_with_less_than_half() -> None:
    def careless(self: Quorum) -> bool:
        s = self._state
        voters = s.log.voters
        alive = tuple(v for v in voters if self._replication.silence_s(v) < 1.2)
        if len(alive) < len(voters) and s.is_ready_for_changes and not s.sealed:
            self._change_voters(alive)
        return True

    replace(Quorum, "check_quorum", careless)


def _voters_take_effect_when_committed() -> None:
    replace(InMemoryLog, "voters", property(lambda self: self.snapshot.voters))


def _voters_not_rolled_back() -> None:
    truncate = InMemoryLog.truncate

    def careless(self: InMemoryLog, index: int) -> None:
        marks = self._voters
        truncate(self, index)
        self._voters = marks

    replace(InMemoryLog, "truncate", careless)


def _reuses_member_ids() -> None:
    def careless(_: State, node: NodeId) -> MemberId:
        return MemberId(node + b"\0\0\0\1")

    replace(takeover, "new_member_id", careless)
    replace(join_server, "new_member_id", careless)


MUTANTS: dict[str, Callable[[], None]] = {
    "vote is not stored": _vote_not_stored,
    "vote is stored with a new term only": _vote_stored_with_the_term_only,
    "votes twice in a term": _votes_twice,
    "own vote counts before it is stored": _own_vote_counted_at_once,
    "votes of older elections count": _old_votes_count,
    "votes for a shorter log": _shorter_log_wins,
    "sends before the write is durable": _sends_before_durable,
    "acknowledges before the write is durable": _acknowledges_before_durable,
    "own entry counts before it is durable": _own_copy_counts_unsynced,
    "older terms are committed by counting": _older_terms_by_counting,
    "truncates matching entries": _truncates_matching_entries,
    "does not compare the previous entry": _skips_log_comparison,
    "accepts entries after a gap": _accepts_entries_after_a_gap,
    "follower commits unchecked entries": _commits_unchecked,
    "follows the leader of an older term": _follows_an_old_leader,
    "applies uncommitted entries": _applies_uncommitted_entries,
    "takes proposals during a transfer": _takes_proposals_during_transfer,
    "changes voters before its first commit": _voters_before_own_commit,
    "two changes of voters at once": _voters_while_voters_change,
    "removes voters with less than half alive": _shrinks_with_less_than_half,
    "voters take effect when committed": _voters_take_effect_when_committed,
    "voters are not rolled back": _voters_not_rolled_back,
    "member ids are used again": _reuses_member_ids,
}
