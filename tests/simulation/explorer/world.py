"""Three nodes, the messages between them, what can happen next, and the rules that must hold.

A term has one leader. A committed entry is durable on a majority, never changes, and is on every
later leader. A node votes once in a term. No node sends anything that is not durable.
"""

from collections.abc import Iterator
from functools import cache
from itertools import combinations
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.types import MemberId, node_id_of
from flamenco_p2p.raft.voter_selection import majority
from tests.simulation.explorer.nodes import Act, Nodes, Origin, Step, View


class Limits(NamedTuple):
    """How far a scene goes. `acts`: what clocks and clients can do at any time.

    `slow`: nodes whose writes become durable one by one; those of the others are durable at once,
    so that the search gets further. `candidates`: (term, node) of the nodes that may start an
    election; empty: all, at any time.
    """

    terms: int = 3
    crashes: int = 1
    proposals: int = 1
    repeats: int = 0
    in_flight: int = 4
    slow: tuple[int, ...] = (0, 1, 2)
    candidates: tuple[tuple[int, int], ...] = ()
    acts: tuple[str, ...] = ("campaign", "heartbeat")


class World(Struct, frozen=True, gc=False):
    """The state of everything at one moment.

    `committed`: the origin of each committed entry, and the term in which it was committed.
    `leaders`: all leaders so far (term, node). `votes`: all votes so far (voter, term, candidate).
    """

    nodes: tuple[int, ...]
    messages: frozenset[int]
    committed: tuple[tuple[Origin, int], ...]
    leaders: frozenset[tuple[int, int]]
    votes: frozenset[tuple[int, int, int]]
    crashes: int
    proposals: int
    repeats: int


Move = tuple[int, Act]  # what happened to which node


class Broken(Exception):
    """A rule is broken."""


class StateSpace:
    """The states of one scene, and the moves between them."""

    def __init__(
        self, nodes: Nodes, limits: Limits, renamings: tuple[tuple[int, ...], ...]
    ) -> None:
        self.nodes = nodes
        self._limits = limits
        self._renamings = renamings
        self._index = {name: i for i, name in enumerate(nodes.names)}
        # Many states share these results.
        self._acts = cache(self._acts)
        self._votes_of = cache(self._votes_of)
        self._renamed_nodes = cache(self._renamed_nodes)
        self._renamed_messages = cache(self._renamed_messages)
        self._renamed_elections = cache(self._renamed_elections)

    def _node_of(self, member: MemberId) -> int:
        return self._index[node_id_of(member)]

    # --- moves

    def successors(self, world: World) -> Iterator[tuple[Move, World]]:
        """Yield all moves with the next state; raise Broken if a rule is broken."""
        for i, act, next_world in self._moves(world):
            step = self.nodes.step(next_world.nodes[i], act)
            if step is None:
                continue
            checked_world, sent = (
                self._check(next_world, i, step, crashed=act[0] == "crash"),
                step.sent,
            )
            while i not in self._limits.slow and self.nodes.views[step.node].has_pending_writes:
                step = self.nodes.step(step.node, ("sync", 0))
                assert step is not None
                checked_world, sent = (
                    self._check(checked_world, i, step, crashed=False),
                    sent + step.sent,
                )
            for kept in self._kept_messages(next_world.messages | set(sent)):
                yield (i, act), replace(checked_world, messages=kept)

    def _moves(self, world: World) -> Iterator[tuple[int, Act, World]]:
        """Yield what can happen to which node, and the state with the limits that this uses up."""
        for number in sorted(world.messages):
            i = self._index[node_id_of(self.nodes.messages[number].to)]
            yield i, ("receive", number), replace(world, messages=world.messages - {number})
            if world.repeats:
                yield i, ("receive", number), replace(world, repeats=world.repeats - 1)
        for i, number in enumerate(world.nodes):
            view = self.nodes.views[number]
            if view.has_pending_writes:
                yield i, ("sync", 0), world
            if world.crashes:
                yield i, ("crash", 0), replace(world, crashes=world.crashes - 1)
            if view.leads and world.proposals:
                yield i, ("propose", 0), replace(world, proposals=world.proposals - 1)
            for act in self._acts(i, view.term):
                yield i, act, world

    def _acts(self, i: int, term: int) -> list[Act]:
        acts: list[Act] = []
        for what in self._limits.acts:
            if what == "silence":
                acts += ((what, other) for other in range(len(self.nodes.names)) if other != i)
            elif what == "heartbeat" or self._may_campaign(i, term + 1):
                acts.append((what, 0))
        return acts

    def _may_campaign(self, i: int, term: int) -> bool:
        limits = self._limits
        return term <= limits.terms and (not limits.candidates or (term, i) in limits.candidates)

    def _kept_messages(self, messages: frozenset[int]) -> Iterator[frozenset[int]]:
        """Yield what may stay in flight: all messages, or as many as the limit allows."""
        if len(messages) <= self._limits.in_flight:
            yield messages
            return
        for kept in combinations(sorted(messages), self._limits.in_flight):
            yield frozenset(kept)

    # --- rules

    def _check(self, world: World, i: int, step: Step, *, crashed: bool) -> World:
        """Return the state after a node's step; raise Broken if a rule is broken."""
        before = world.nodes[i]
        nodes = (*world.nodes[:i], step.node, *world.nodes[i + 1 :])
        world = replace(world, nodes=nodes)
        if step.halt_reason:
            raise Broken(f"a node halts: {step.halt_reason}")
        was, now = self.nodes.views[before], self.nodes.views[step.node]
        if not crashed:
            if now.commit < was.commit:
                raise Broken("the commit index has fallen")
            if now.commit > was.commit:
                world = replace(world, committed=self._check_committed(world, now))
        if now.leads and not (was.leads and was.term == now.term):
            world = replace(world, leaders=self._check_leaders(world, i, now))
        votes = self._votes_of(i, step)
        if votes - world.votes:
            world = replace(world, votes=self._check_votes(world, votes))
        return world

    def _check_leaders(self, world: World, i: int, now: View) -> frozenset[tuple[int, int]]:
        if any(term == now.term and who != i for term, who in world.leaders):
            raise Broken(f"two leaders in term {now.term}")
        for index, (origin, term) in enumerate(world.committed):
            if term < now.term and now.log[index : index + 1] != (origin,):
                raise Broken(f"the leader of term {now.term} lacks committed entry {index + 1}")
        return world.leaders | {(now.term, i)}

    def _check_committed(self, world: World, now: View) -> tuple[tuple[Origin, int], ...]:
        committed = world.committed
        for index in range(now.commit):
            origin = now.log[index]
            if index < len(committed):
                if committed[index][0] != origin:
                    raise Broken(f"two different entries {index + 1} are committed")
                continue
            synced = {
                self.nodes.names[k]
                for k, number in enumerate(world.nodes)
                if self.nodes.views[number].synced[index : index + 1] == (origin,)
            }
            holders = sum(node_id_of(voter) in synced for voter in now.voters)
            if holders < majority(len(now.voters)):
                raise Broken(f"entry {index + 1} is committed, but durable on only {holders}")
            committed = (*committed, (origin, now.term))
        return committed

    def _votes_of(self, i: int, step: Step) -> set[tuple[int, int, int]]:
        """Check the messages of a step; return the votes that they give."""
        now = self.nodes.views[step.node]
        return {vote for number in step.sent if (vote := self._check_message(i, now, number))}

    def _check_message(self, i: int, now: View, number: int) -> tuple[int, int, int] | None:
        """Check a message against the sender's disk; return the vote that it gives, if any."""
        envelope = self.nodes.messages[number]
        hard_state = now.hard_state
        if envelope.term > hard_state.term:
            raise Broken(f"a message of term {envelope.term} was sent before the term was durable")
        match envelope.body:
            case m.VoteResponse(pre_vote=False, granted=True, term=term):
                if hard_state.term == term and hard_state.voted_for != envelope.to:
                    raise Broken("a vote was sent before it was durable")
                return i, term, self._node_of(envelope.to)
            case m.VoteRequest(pre_vote=False, term=term):
                if (
                    hard_state.term == term
                    and node_id_of(hard_state.voted_for) != self.nodes.names[i]
                ):
                    raise Broken("a candidate asked for votes before its own vote was durable")
                return i, term, i
            case m.AppendResponse(ok=True, match=match) if match > len(now.synced):
                raise Broken(f"entry {match} was acknowledged before it was durable")
            case _:
                return None

    def _check_votes(
        self, world: World, votes: set[tuple[int, int, int]]
    ) -> frozenset[tuple[int, int, int]]:
        all_votes = world.votes | votes
        if len({(voter, term) for voter, term, _ in all_votes}) < len(all_votes):
            raise Broken("a node has voted twice in a term")
        return all_votes

    # --- symmetric states

    def signature(self, world: World) -> int:
        """Return a number that is the same for states that differ only in the nodes' names."""
        renamed = zip(
            self._renamed_nodes(world.nodes),
            self._renamed_messages(world.messages),
            self._renamed_elections(world.leaders, world.votes),
            strict=True,
        )
        return hash((min(renamed), world.committed, world.crashes, world.proposals, world.repeats))

    def _renamed_nodes(self, nodes: tuple[int, ...]) -> list[int]:
        renamed = zip(
            self._renamings, *[self.nodes.signatures[number] for number in nodes], strict=True
        )
        return [hash(frozenset(zip(places, each, strict=True))) for places, *each in renamed]

    def _renamed_messages(self, messages: frozenset[int]) -> list[int]:
        signatures = [self.nodes.message_signatures[number] for number in messages]
        return [
            hash(frozenset([one[t] for one in signatures])) for t in range(len(self._renamings))
        ]

    def _renamed_elections(
        self, leaders: frozenset[tuple[int, int]], votes: frozenset[tuple[int, int, int]]
    ) -> list[int]:
        return [
            hash(
                frozenset(
                    [(term, renaming[who]) for term, who in leaders]
                    + [(renaming[v], term, renaming[c]) for v, term, c in votes]
                )
            )
            for renaming in self._renamings
        ]

    def describe(self, move: Move) -> str:
        """Return a move as text."""
        i, (what, which) = move
        name = _name(self.nodes.names[i])
        if what == "receive":
            envelope = self.nodes.messages[which]
            return f"{name} receives from {_name(node_id_of(envelope.sender))}: {envelope.body}"
        return f"{name}: {what}" + (
            f" {_name(self.nodes.names[which])}" if what == "silence" else ""
        )


def _name(node: bytes) -> str:
    return node.rstrip(b"\0").decode()
