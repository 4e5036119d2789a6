"""Visits all states of a scene, nearest first.

A breadth-first search finds a broken rule with the fewest moves. States that differ only in the
names of the nodes are visited once.
"""

from time import perf_counter
from typing import NamedTuple

from tests.simulation.explorer.scenes import SCENES, begin
from tests.simulation.explorer.world import Broken, Move, StateSpace, World

Path = tuple["Path", Move] | None


class Result(NamedTuple):
    """How an exploration ended. `broken`: the rule that did not hold; `moves`: the way there."""

    states: int
    depth: int
    complete: bool  # the last depth was visited to its end
    exhausted: bool  # nothing is left beyond it
    seconds: float
    broken: str = ""
    moves: tuple[str, ...] = ()


def explore(name: str, *, depth: int, seconds: float = float("inf")) -> Result:
    """Visit a scene's states up to a depth, or until the time is over."""
    space, first = begin(SCENES[name])
    started_at = perf_counter()
    visited = {space.signature(first)}
    frontier: list[tuple[World, Path]] = [(first, None)]
    for level in range(1, depth + 1):
        next_frontier: list[tuple[World, Path]] = []
        for count, (world, path) in enumerate(frontier):
            if count % 256 == 0 and perf_counter() - started_at > seconds:
                return Result(len(visited), level - 1, False, False, perf_counter() - started_at)
            move: Move | None = None
            try:
                for move, next_world in space.successors(world):
                    signature = space.signature(next_world)
                    if signature not in visited:
                        visited.add(signature)
                        next_frontier.append((next_world, (path, move)))
            except Broken as broken:
                moves = (*_moves(space, path), "… and then")
                return Result(
                    len(visited),
                    level,
                    False,
                    False,
                    perf_counter() - started_at,
                    str(broken),
                    moves,
                )
        frontier = next_frontier
        if not frontier:
            return Result(len(visited), level, True, True, perf_counter() - started_at)
    return Result(len(visited), depth, True, False, perf_counter() - started_at)


def _moves(space: StateSpace, path: Path) -> tuple[str, ...]:
    moves: list[str] = []
    while path is not None:
        path, move = path
        moves.append(space.describe(move))
    return tuple(reversed(moves))
