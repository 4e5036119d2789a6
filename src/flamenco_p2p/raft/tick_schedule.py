"""When the core needs the next tick: often while something is under way, seldom while all is calm.

A calm follower needs one only when a heartbeat is overdue. All other timeouts of the core are
longer than `CALM_TICK_S` plus `RECENT_S`, so they cannot expire before.
"""

from dataclasses import dataclass

from flamenco_p2p.raft.election import Election
from flamenco_p2p.raft.known_generations import KnownGenerations
from flamenco_p2p.raft.log_replication import LogReplication
from flamenco_p2p.raft.quorum import Quorum
from flamenco_p2p.raft.state import ElectionRole, State

TICK_S = 0.02
CALM_TICK_S = 0.15
ISOLATED_TICK_S = 5.0  # nobody hears this leader
RECENT_S = 0.3


@dataclass(eq=False)
class TickSchedule:
    _state: State
    _election: Election
    _replication: LogReplication
    _quorum: Quorum
    _known_generations: KnownGenerations

    def next_tick(self, last_tick: float) -> float:
        s = self._state
        soon = last_tick + TICK_S
        if s.joining or s.leaving:
            return soon
        if s.is_leader:
            return max(soon, self._leader_due(last_tick)) if self._is_calm_leader() else soon
        if s.election_role is ElectionRole.FOLLOWER and self._follows_live_leader():
            calm_until = max(last_tick, s.last_contact) + CALM_TICK_S
            return max(soon, min(calm_until, self._election.due))
        return soon

    def _leader_due(self, last_tick: float) -> float:
        if self._replication.is_calm and self._replication.followers:
            return self._replication.heartbeat_due  # for everything
        beacon_due = self._known_generations.beacon_due
        if self._replication.followers:
            due = min(beacon_due, self._quorum.review_due)
            heartbeat_due = self._replication.heartbeat_due
            return due if due < heartbeat_due - TICK_S else heartbeat_due  # one tick for both
        if not self._state.health.isolated:
            return beacon_due
        return (last_tick // ISOLATED_TICK_S + 1) * ISOLATED_TICK_S  # with the driver's other tasks

    def _is_calm_leader(self) -> bool:
        """Return whether all voters answer, and neither they nor the generation are changing."""
        s = self._state
        return (
            s.is_ready_for_changes
            and not s.sealed
            and self._quorum.is_settled
            and self._known_generations.best_to_join(only_better=True) is None
            and all(
                self._replication.silence_s(v) < RECENT_S
                and self._replication.disconnected_since(v) > s.now
                for v in s.log.voters
            )
        )

    def _follows_live_leader(self) -> bool:
        s = self._state
        return (
            s.leader is not None
            and not s.leader_disconnected
            and s.now - s.last_contact < RECENT_S
            and s.now >= s.discovery_deadline
        )
