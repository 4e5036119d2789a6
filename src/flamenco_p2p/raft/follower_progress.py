"""The leader's record of one member: how far its log is, and when it was heard."""

from collections import deque

from msgspec import Struct, field

from flamenco_p2p.raft.types import MemberId
from flamenco_p2p.raft.voter_selection import VoterCandidate

MAX_MESSAGES_IN_FLIGHT = 64
MAX_BYTES_IN_FLIGHT = 4 * 1024 * 1024
STEADY_GAP_S = 1.0


class FollowerProgress(Struct):
    """A voter or learner.

    `match_index`: its log equals the leader's up to here; this only grows. `next_index`: the next
    entry to send, always above `match_index`. `probing`: the common part of both logs is not known
    yet, so one message is in flight at most. `in_flight`: last index and size of each unconfirmed
    message; `bytes_in_flight` is the sum of the sizes. `unanswered_since`: when the first message
    was sent that it has not answered. `disconnected_since`: when its connection has ended.
    """

    member_id: MemberId
    next_index: int
    match_index: int = 0
    heartbeat_round: int = 0
    probing: bool = True
    last_snapshot_offer: float = float("-inf")
    last_sent: float = float("-inf")
    reading_log: bool = False
    reachable_since: float = 0.0
    weight: int = 2
    zone: str = ""
    slow_disk: bool = False
    leaving: bool = False
    unanswered_since: float = float("inf")
    disconnected_since: float = float("inf")
    in_flight: deque[tuple[int, int]] = field(default_factory=deque)
    bytes_in_flight: int = 0

    def record_contact(self, now: float) -> None:
        """Record an answer; after a gap the member counts as newly reachable."""
        if self.silence_s(now) > STEADY_GAP_S:
            self.reachable_since = now
        self.unanswered_since = self.disconnected_since = float("inf")

    def silence_s(self, now: float) -> float:
        """Return for how long it has owed an answer; between heartbeats, nobody is silent."""
        return max(0.0, now - self.unanswered_since)

    def record_message(self, now: float) -> None:
        """Record a message that the member has to answer."""
        self.last_sent = now
        self.unanswered_since = min(self.unanswered_since, now)

    def can_send(self) -> bool:
        if self.probing:
            return not self.in_flight
        return (
            len(self.in_flight) < MAX_MESSAGES_IN_FLIGHT
            and self.bytes_in_flight < MAX_BYTES_IN_FLIGHT
        )

    def record_sent(self, last: int, size: int) -> None:
        """Record a message with entries up to index `last`."""
        self.in_flight.append((last, size))
        self.bytes_in_flight += size
        if not self.probing:
            self.next_index = last + 1

    def record_match(self, match: int) -> None:
        self.match_index = max(self.match_index, match)
        self.next_index = max(self.next_index, self.match_index + 1)
        self.probing = False
        while self.in_flight and self.in_flight[0][0] <= match:
            self.bytes_in_flight -= self.in_flight.popleft()[1]

    def on_rejected(self, hint: int) -> None:
        """Continue after `hint`, because the logs differ."""
        self.next_index = max(self.match_index + 1, min(self.next_index - 1, hint + 1))
        self.probing = True
        self.clear_in_flight()

    def clear_in_flight(self) -> None:
        self.in_flight.clear()
        self.bytes_in_flight = 0

    def as_voter_candidate(self, now: float, commit_index: int) -> VoterCandidate:
        is_connected = self.disconnected_since == float("inf")
        return VoterCandidate(
            member_id=self.member_id,
            silence_s=self.silence_s(now),
            reachable_s=now - self.reachable_since,
            caught_up=is_connected and self.match_index + 5 >= commit_index,
            weight=self.weight,
            zone=self.zone,
            leaving=self.leaving,
            slow_disk=self.slow_disk,
        )
