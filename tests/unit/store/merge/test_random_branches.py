"""Branches with random histories have the same data after any order of merges."""

import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from hypothesis import example, given, settings
from hypothesis import strategies as st

from flamenco_p2p.farm.ids import RequestId
from tests.unit.store.branches import Branch, replicated_rows
from tests.unit.store.in_memory_farm import FarmOnPaper
from tests.unit.store.random_history import MOVES, Move, RandomHistory
from tests.unit.store.recalculation import VisibleState, compare, recalculate

SOME = settings(max_examples=15, deadline=None)
DONE = 3

PIECES = st.sampled_from([150, 2_000, 200_000])
# A forgotten request can return from another branch; it is deleted again by its age.
LASTING = MOVES.map(lambda moves: [move for move in moves if move[0] != "forget"])
PASTS = st.tuples(LASTING, LASTING, LASTING, LASTING)
FAILS: list[Move] = [("awake", 0, 0, 0), ("assign", 0, 0, 0), ("hard fail", 0, 0, 0)]


def apply_moves(farm: FarmOnPaper, moves: Sequence[Move]) -> None:
    """Apply the decisions; every third one answers a request."""
    history = RandomHistory(farm)
    for move in moves:
        for decision in history.decisions(move):
            number = len(farm.log)
            request = RequestId(number.to_bytes(16, "big")) if number % 3 == 0 else None
            farm.try_decision(decision, request=request)


class Farms:
    """A farm, and branches of it in a folder of their own."""

    def __init__(self, folder: Path, trunk: Sequence[Move]) -> None:
        self.trunk = FarmOnPaper(folder / "farm.db")
        RandomHistory(self.trunk).begin()
        apply_moves(self.trunk, trunk)
        self.known = len(self.trunk.log)
        self._all: list[FarmOnPaper] = [self.trunk]

    def branch(self, of: FarmOnPaper, moves: Sequence[Move] = ()) -> Branch:
        """Return a new branch with the decisions of these moves."""
        branch = Branch(of, len(self._all))
        self._all.append(branch)
        apply_moves(branch, moves)
        return branch

    def close(self) -> None:
        """Close all farms."""
        for farm in self._all:
            farm.close()


@contextmanager
def farms(trunk: Sequence[Move]) -> Iterator[Farms]:
    """Yield a farm in a folder of its own, with the decisions of these moves."""
    with tempfile.TemporaryDirectory() as folder:
        farms = Farms(Path(folder), trunk)
        try:
            yield farms
        finally:
            farms.close()


@SOME
@given(pasts=PASTS, size=PIECES, from_the_start=st.booleans())
def test_two_branches_have_the_same_data_whichever_merges_the_other(
    pasts: tuple[list[Move], ...], size: int, from_the_start: bool
) -> None:
    with farms(pasts[0]) as some:
        known = 0 if from_the_start else some.known
        anna, bert = some.branch(some.trunk, pasts[1]), some.branch(some.trunk, pasts[2])
        one = some.branch(anna).join(bert, known, size)
        other = some.branch(bert).join(anna, known, size)
        assert replicated_rows(one) == replicated_rows(other)
        recalculate(one.reader, joined=True)
        recalculate(other.reader, joined=True)


@SOME
@given(pasts=PASTS, size=PIECES, grows_from_anna=st.booleans())
def test_three_branches_have_the_same_data_in_any_order_of_merges(
    pasts: tuple[list[Move], ...], size: int, grows_from_anna: bool
) -> None:
    with farms(pasts[0]) as some:
        anna, bert = some.branch(some.trunk, pasts[1]), some.branch(some.trunk, pasts[2])
        carl = some.branch(anna if grows_from_anna else some.trunk, pasts[3])
        left = some.branch(anna).join(bert, some.known, size).join(carl, some.known)
        both = some.branch(bert).join(carl, some.known)
        right = some.branch(anna).join(both, some.known, size)
        around = some.branch(carl).join(anna, some.known).join(bert, some.known, size)
        assert replicated_rows(left) == replicated_rows(right)
        assert replicated_rows(left) == replicated_rows(around)
        recalculate(left.reader, joined=True)


@SOME
@given(pasts=PASTS, size=PIECES)
def test_merging_the_same_rows_again_changes_nothing(
    pasts: tuple[list[Move], ...], size: int
) -> None:
    with farms(pasts[0]) as some:
        anna, bert = some.branch(some.trunk, pasts[1]), some.branch(some.trunk, pasts[2])
        anna.join(bert, some.known)
        before = replicated_rows(anna)
        assert replicated_rows(anna.join(bert, some.known, size)) == before
        assert replicated_rows(anna.join(bert, 0, size)) == before
        assert replicated_rows(bert.join(anna, some.known, size)) == before
        assert replicated_rows(anna.join(bert, some.known, size)) == before


@SOME
@given(pasts=PASTS, cut=st.integers(0, 30))
def test_an_interrupted_transfer_can_start_over(pasts: tuple[list[Move], ...], cut: int) -> None:
    with farms(pasts[0]) as some:
        anna, bert = some.branch(some.trunk, pasts[1]), some.branch(some.trunk, pasts[2])
        expected = replicated_rows(some.branch(anna).join(bert, some.known))
        anna.take(bert.payloads(some.known, 400)[:cut])
        recalculate(anna.reader, joined=True)
        assert replicated_rows(anna.join(bert, some.known)) == expected


@SOME
@given(pasts=PASTS, size=PIECES)
def test_no_finished_task_is_lost_and_nothing_removed_returns(
    pasts: tuple[list[Move], ...], size: int
) -> None:
    with farms(pasts[0]) as some:
        anna, bert = some.branch(some.trunk, pasts[1]), some.branch(some.trunk, pasts[2])
        branches = [anna, bert]
        jobs = {row for farm in branches for row in farm.query(
            "SELECT job_id FROM jobs WHERE complete = 1")}  # fmt: skip
        done = [row for farm in branches for row in farm.query(
            "SELECT job_id, task_no, tasks.since FROM tasks JOIN jobs USING (job_id) "
            "WHERE state = 3 AND complete = 1")]  # fmt: skip
        gone = {row for farm in branches for row in farm.query("SELECT job_id FROM removed_jobs")}
        left = {row for farm in branches for row in farm.query(
            "SELECT worker_id FROM workers WHERE deleted_ms IS NOT NULL")}  # fmt: skip
        anna.join(bert, some.known, size)
        assert set(anna.query("SELECT job_id FROM jobs WHERE complete = 1")) == jobs - gone
        assert set(anna.query("SELECT job_id FROM removed_jobs")) == gone
        assert left <= set(anna.query("SELECT worker_id FROM workers WHERE deleted_ms NOT NULL"))
        for job_id, no, since in done:
            if (job_id,) in gone:
                continue
            ((state, now_since),) = anna.query(
                "SELECT state, since FROM tasks WHERE job_id = ? AND task_no = ?", job_id, no
            )
            assert state == DONE or now_since > since


@SOME
@example(pasts=([], FAILS, [("cancel tasks", 0, 0, 0)], []), size=150)
@given(pasts=PASTS, size=PIECES)
def test_the_events_of_a_merge_report_all_its_changes(
    pasts: tuple[list[Move], ...], size: int
) -> None:
    with farms(pasts[0]) as some:
        anna, bert = some.branch(some.trunk, pasts[1]), some.branch(some.trunk, pasts[2])
        before = recalculate(anna.reader)
        for payload in bert.payloads(some.known, size):
            events = anna.take([payload])
            after = recalculate(anna.reader, joined=True)
            compare(_without_the_removed(before, after), events, after)
            before = after
        apply_moves(anna, pasts[3])
        recalculate(anna.reader, joined=True)


def _without_the_removed(before: VisibleState, after: VisibleState) -> VisibleState:
    """Return the state before, with the progress only of tasks that still exist."""
    before.progress = {key: some for key, some in before.progress.items() if key in after.progress}
    return before


@SOME
@given(pasts=PASTS)
def test_a_merged_farm_can_continue_and_merge_again(pasts: tuple[list[Move], ...]) -> None:
    with farms(pasts[0]) as some:
        anna, bert = some.branch(some.trunk, pasts[1]), some.branch(some.trunk, pasts[2])
        anna.join(bert, some.known)
        apply_moves(anna, pasts[3])
        apply_moves(bert, pasts[3])
        one = some.branch(anna).join(bert, some.known)
        other = some.branch(bert).join(anna, some.known)
        # If another attempt has replaced a lease, only one side knows who touched the task last.
        ignored = {"worker_id", "touched_ms"}
        assert replicated_rows(one, without=ignored) == replicated_rows(other, without=ignored)
        recalculate(one.reader, joined=True)
