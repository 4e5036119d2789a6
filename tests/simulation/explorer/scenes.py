"""Initial states for the explorer, near the classic mistakes, and how far it goes from them."""

from itertools import permutations
from typing import NamedTuple

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.in_memory_log import apply_to_metadata
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.types import HardState, SnapshotMetadata
from tests.simulation.explorer.nodes import Nodes
from tests.simulation.explorer.world import Limits, StateSpace, World
from tests.unit.raft.shorthand import ROOT, log, mid, node

VOTERS = "anna bert carl"


class Scene(NamedTuple):
    """An initial state: the log of each node (see `log`), and the term that all nodes know."""

    logs: tuple[str, ...]
    term: int
    limits: Limits
    depth: int  # of the quick test


SCENES = {
    # Elections at any time, with one crash between any two writes.
    "election": Scene(("1", "1", "1"), 1, Limits(terms=3, proposals=0, acts=("campaign",)), 8),
    # The same with a pre-vote.
    "pre-vote": Scene(("1", "1", "1"), 1, Limits(terms=2, proposals=0, acts=("pre-vote",)), 7),
    # From an election to a committed entry, a crash that loses unsynced writes, and another leader.
    "commit": Scene(("1", "1", "1"), 1, Limits(terms=3), 7),
    # One leader after another; only Bert's disk is slow.
    "two leaders": Scene(
        ("1", "1", "1"), 1,
        Limits(terms=3, slow=(1,), candidates=((2, 0), (3, 2)), acts=("campaign",)), 9,
    ),
    # Entries of an older term on two disks, and another entry on the third.
    "older terms": Scene(
        ("1 2", "1 2", "1 3"), 3,
        Limits(
            terms=5, proposals=0, slow=(1,), candidates=((4, 0), (5, 2)), acts=("campaign",),
        ), 12,
    ),
    # Uncommitted entries of different terms: which are removed, and which must not be.
    "tails": Scene(("1 2 2", "1 2", "1 3"), 3, Limits(terms=4, crashes=0, slow=()), 7),
    # Messages that arrive twice and late.
    "repeats": Scene(
        ("1 1", "1 1", "1"), 1,
        Limits(terms=2, crashes=0, proposals=2, repeats=2, slow=(), candidates=((2, 0),)), 7,
    ),
    # A voter that is alive is taken for dead, and the voters change.
    "voters": Scene(
        ("1", "1", "1"), 1,
        Limits(
            terms=3, crashes=0, proposals=0, slow=(), candidates=((2, 0), (3, 1)),
            acts=("campaign", "heartbeat", "silence"),
        ), 7,
    ),
}  # fmt: skip


def begin(scene: Scene) -> tuple[StateSpace, World]:
    """Return a scene's state space and its first state."""
    names = tuple(node(name) for name in VOTERS.split())
    renamings = _renamings(scene)
    name_maps = tuple(
        {names[i]: names[renaming[i]] for i in range(len(names))} for renaming in renamings
    )
    nodes = Nodes(names, name_maps)
    numbers = tuple(
        nodes.start(_initial_state(name, terms, scene.term), NodeId(names[i]))
        for i, (name, terms) in enumerate(zip(VOTERS.split(), scene.logs, strict=True))
    )
    genesis = ((ROOT.generation_id, 1), 1)
    limits = scene.limits
    world = World(
        numbers, frozenset(), (genesis,), frozenset(), frozenset(),
        limits.crashes, limits.proposals, limits.repeats,
    )  # fmt: skip
    return StateSpace(nodes, limits, renamings), world


def _renamings(scene: Scene) -> tuple[tuple[int, ...], ...]:
    """Return the renamings of nodes that leave the scene as it is."""
    limits, count = scene.limits, len(scene.logs)
    if "silence" in limits.acts or limits.candidates:
        return (tuple(range(count)),)
    return tuple(
        renaming
        for renaming in permutations(range(count))
        if all(scene.logs[i] == scene.logs[renaming[i]] for i in range(count))
        and {renaming[i] for i in limits.slow} == set(limits.slow)
    )


def _initial_state(name: str, terms: str, term: int) -> InitialState:
    entries = log(terms, VOTERS)
    return InitialState(
        hard_state=HardState((ROOT,), mid(name), term),
        snapshot=apply_to_metadata(SnapshotMetadata(), entries[0]),
        entries=entries[1:],
    )
