"""Bugs in the core between generations: sealing, merging, joining and takeover.

Each function replaces a method of the core. tests/simulation/core_mutants has the bugs inside one
generation.
"""

from collections.abc import Callable
from typing import Any

from msgspec import structs

from flamenco_p2p.raft import generation_order, join_server, known_generations
from flamenco_p2p.raft.effects import PrepareRows, Propose, Proposed
from flamenco_p2p.raft.follower import Follower
from flamenco_p2p.raft.join_client import JoinClient
from flamenco_p2p.raft.join_server import JoinServer
from flamenco_p2p.raft.leadership import Leadership
from flamenco_p2p.raft.messages import AppendEntries, Envelope, JoinAccepted, JoinRequest, RowChunk
from flamenco_p2p.raft.takeover import Takeover
from flamenco_p2p.raft.types import Lineage
from tests.simulation.consensus.checks import while_running
from tests.simulation.core_mutants import replace


def _joins_without_sending_rows() -> None:
    def careless(self: JoinServer, message: Envelope, request: JoinRequest) -> None:
        if self._can_accept(request.target):
            common = self._common_index(request.segments)
            self._accept_join(message.sender, common, request.last, request.ticket)

    replace(JoinServer, "on_join_request", careless)


def _accepts_before_rows_are_committed() -> None:
    def careless(self: JoinServer, message: Envelope, rows: RowChunk) -> None:
        if self._can_accept(rows.target):
            self._acknowledge_chunk(message.sender, rows)

    replace(JoinServer, "on_row_chunk", careless)


def _any_absorbed_generation_is_complete() -> None:
    known = JoinServer._known_index

    def careless(self: JoinServer, gid: Any, common: int) -> int:
        absorbed = gid in dict(self._state.log.snapshot.absorbed_generations)
        return 1 << 60 if absorbed else known(self, gid, common)

    replace(JoinServer, "_known_index", careless)


def _uncommitted_entries_are_common() -> None:
    def careless(self: JoinServer, segments: Any) -> int:
        return generation_order.common_index(self._state.log.segments, segments)

    replace(JoinServer, "_common_index", careless)


def _seal_does_not_stop_proposals() -> None:
    propose = Leadership.propose

    def careless(self: Leadership, event: Propose) -> None:
        s = self._state
        if s.is_leader and s.sealed and not s.transferring_leadership:
            index = s.append_as_leader(event.kind, event.payload)
            s.add_effect(Proposed(event.ticket, s.generation_id, s.term, index))
            self._replication.replicate_to_all()
        else:
            propose(self, event)

    replace(Leadership, "propose", careless)


def _appends_while_joining() -> None:
    on_append = Follower.on_append_entries

    def careless(self: Follower, message: Envelope, append: AppendEntries) -> None:
        s = self._state
        joining, s.joining = s.joining, False
        on_append(self, message, append)
        s.joining = joining

    replace(Follower, "on_append_entries", careless)
    on_join_accepted = JoinClient.on_join_accepted

    def trusting(self: JoinClient, message: Envelope, accepted: JoinAccepted) -> None:
        same = structs.replace(accepted, last=self._state.log.last_index)
        on_join_accepted(self, message, same)

    replace(JoinClient, "on_join_accepted", trusting)


def _longer_lineage_is_preferred() -> None:
    def careless(a: Lineage, b: Lineage) -> bool:
        return len(a) >= len(b)

    for module in (generation_order, known_generations, while_running):
        replace(module, "is_preferred", careless)


def _takeover_drops_uncommitted_entries() -> None:
    fork_generation = Takeover.fork_generation

    def careless(self: Takeover, **options: Any) -> None:
        s = self._state
        if s.log.last_index > s.commit_index:
            s.truncate(s.commit_index + 1)
        fork_generation(self, **options)

    replace(Takeover, "fork_generation", careless)


def _merges_into_a_newcomer() -> None:
    replace(known_generations.KnownGenerations, "_is_of_newcomer", lambda *_: False)


def _merges_all_rows_of_a_newcomer() -> None:
    replace(join_server, "PrepareRows", lambda *fields: PrepareRows(*fields[:-1]))


MUTANTS: dict[str, Callable[[], None]] = {
    "joins without sending rows": _joins_without_sending_rows,
    "accepts a node before its rows are committed": _accepts_before_rows_are_committed,
    "any absorbed generation counts as complete": _any_absorbed_generation_is_complete,
    "counts uncommitted entries as common": _uncommitted_entries_are_common,
    "seal does not stop proposals": _seal_does_not_stop_proposals,
    "appends entries while joining": _appends_while_joining,
    "a longer lineage is preferred": _longer_lineage_is_preferred,
    "takeover drops uncommitted entries": _takeover_drops_uncommitted_entries,
    "merges into a newcomer": _merges_into_a_newcomer,
    "merges all rows of a newcomer": _merges_all_rows_of_a_newcomer,
}
