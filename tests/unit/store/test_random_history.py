"""Rules that hold after any sequence of decisions."""

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from hypothesis import example, given, settings

from flamenco_p2p.farm.ids import RequestId
from tests.unit.store.in_memory_farm import FarmOnPaper
from tests.unit.store.random_history import MOVES, Move, RandomHistory
from tests.unit.store.recalculation import compare, recalculate

SOME = settings(max_examples=40, deadline=None)
FEW = settings(max_examples=25, deadline=None)


@contextmanager
def farm_with_history() -> Iterator[tuple[FarmOnPaper, RandomHistory]]:
    """Yield a farm in a folder of its own, with some workers and a job."""
    with tempfile.TemporaryDirectory() as folder:
        farm = FarmOnPaper(Path(folder) / "farm.db")
        try:
            history = RandomHistory(farm)
            history.begin()
            yield farm, history
        finally:
            farm.close()


def apply_moves(farm: FarmOnPaper, history: RandomHistory, moves: list[Move]) -> None:
    """Apply the decisions one by one; every third one answers a request."""
    for move in moves:
        for decision in history.decisions(move):
            number = len(farm.log)
            request = RequestId(number.to_bytes(16, "big")) if number % 3 == 0 else None
            farm.try_decision(decision, request=request)


@SOME
@given(moves=MOVES)
@example(  # a reserved batch of a job whose files are not copied
    moves=[("render", 0, 0, 0), ("assign", 0, 0, 0), *[("render", 0, 0, 0)] * 5, ("make", 0, 6, 1)]
)
def test_every_derived_column_and_every_event_agrees_with_a_recalculation(
    moves: list[Move],
) -> None:
    with farm_with_history() as (farm, history):
        before = recalculate(farm.reader)
        for move in moves:
            for decision in history.decisions(move):
                farm.try_decision(decision)
                after = recalculate(farm.reader)
                compare(before, farm.events, after)
                before = after


@SOME
@given(moves=MOVES)
def test_a_refused_decision_changes_nothing_and_has_no_events(moves: list[Move]) -> None:
    with farm_with_history() as (farm, history):
        for move in moves:
            for decision in history.decisions(move):
                before = farm.dump(without=("meta",))
                if farm.try_decision(decision).refusal is not None:
                    assert farm.dump(without=("meta",)) == before
                    assert farm.events == []


@FEW
@given(moves=MOVES)
def test_replaying_the_log_changes_nothing(moves: list[Move]) -> None:
    with farm_with_history() as (farm, history):
        apply_moves(farm, history, moves)
        before = farm.dump()
        for entry in farm.log:
            assert farm.state.apply([entry]) == ({}, [])
        assert farm.state.apply(farm.log) == ({}, [])
        assert farm.dump() == before


@FEW
@given(moves=MOVES)
def test_a_restart_at_any_moment_makes_no_difference(moves: list[Move]) -> None:
    with farm_with_history() as (farm, history):
        for move in moves:
            for decision in history.decisions(move):
                farm.try_decision(decision)
            rows = farm.dump()
            index, hlc = farm.state.applied_index, farm.state.last_hlc
            farm.reopen()
            assert (farm.state.applied_index, farm.state.last_hlc) == (index, hlc)
            assert farm.dump() == rows


@FEW
@given(moves=MOVES)
def test_a_repeated_request_changes_nothing_twice(moves: list[Move]) -> None:
    with farm_with_history() as (farm, history):
        for move in moves:
            for decision in history.decisions(move):
                request = RequestId(len(farm.log).to_bytes(16, "big"))
                first = farm.try_decision(decision, request=request)
                if move[0] == "forget":
                    continue
                before = farm.dump(without=("meta",))
                again = farm.try_decision(decision, request=request)
                assert farm.dump(without=("meta",)) == before
                assert farm.events == []
                assert repr(again.refusal) == repr(first.refusal)
                assert again.assignment == first.assignment
