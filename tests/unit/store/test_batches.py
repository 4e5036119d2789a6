"""The rows do not depend on how the log is cut into batches.

Each node cuts it as it happens to receive it, and one that joins gets much of it at once.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from typing import get_args

import pytest

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.job_decisions import (
    FollowRequests,
    NoteSetRequest,
    ProlongAttempt,
    RequeueLostResults,
)
from flamenco_p2p.farm.jobs import SetMember
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.raft.types import Entry
from flamenco_p2p.rules.lock import locking
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.wire.cluster.decisions import decode_batch
from tests.unit.store.branches import Branch
from tests.unit.store.in_memory_farm import FarmOnPaper, hash_at
from tests.unit.store.new_tables import create_farm_tables
from tests.unit.store.random_history import LARGEST_NUMBER, WORDS, RandomHistory

MOVES = 300
SEEDS = range(4)


def apply_moves(farm: FarmOnPaper, rng: Random, count: int) -> None:
    """Apply random decisions, some of them together in one entry."""
    history = RandomHistory(farm)
    history.begin()
    for _ in range(count):
        word = rng.choice(WORDS)
        decisions = history.decisions((word, *(rng.randint(0, LARGEST_NUMBER) for _ in range(3))))
        if rng.random() < 0.5:
            farm.state.apply([farm.append_entry(*decisions)])
        else:
            for decision in decisions:
                farm.try_decision(decision)


def whole_history(folder: Path, rng: Random) -> Branch:
    """Return a farm that has had all kinds of decisions."""
    empty = FarmOnPaper(folder / "empty.db")
    farm, other = Branch(empty, 1), Branch(empty, 2)
    empty.branches.clear()  # they outlive it
    empty.close()
    apply_moves(farm, rng, MOVES // 4)
    farm.decide(d.AddTrustedNetwork(fingerprint="home"))
    apply_moves(farm, rng, MOVES // 2)
    apply_moves(other, rng, MOVES // 4)
    farm.join(other, 0)
    farm.decide(d.CheckConsistency())
    for job, no, attempt in farm.query("SELECT job_id, task_no, attempt_id FROM attempts LIMIT 3"):
        farm.try_decision(ProlongAttempt(job=job, task=no, attempt=attempt, message="later"))
    job, history = farm.job(), RandomHistory(farm)  # by chance, results are seldom lost and found
    farm.render(job, 1, worker=farm.worker())
    farm.decide(RequeueLostResults(job=job, tasks=((1, 1),), epoch=2, activity="lost"))
    farm.try_decision(*history.decisions(("reclaim", 0, 0, 0)))
    farm.decide(d.SaveHookProgress(hook="hook", progress="{}", note="a note"))
    farm.decide(d.ChangeAccess(rows=locking("lock", {}), deed="locked"))
    farm.decide(d.AcceptFarmMerge(farm=farm.fresh(), name="other"))
    apply_moves(farm, rng, MOVES // 4)
    job = farm.job(in_set=SetMember(id="set", name="chair", size=2))
    farm.decide(NoteSetRequest(set="set", status=JobStatus.PAUSED))
    farm.decide(FollowRequests(job=job))
    apply_moves(farm, rng, MOVES // 10)
    other.close()
    return farm


def cut(entries: Sequence[Entry], rng: Random, largest: int) -> Iterator[Sequence[Entry]]:
    """Yield the entries in batches of random sizes."""
    start = 0
    while start < len(entries):
        end = start + rng.randint(1, largest)
        yield entries[start:end]
        start = end


def replay(entries: Sequence[Entry], path: Path, rng: Random, largest: int) -> None:
    """Apply the entries to a new database in random batches; restart now and then."""
    create_farm_tables(path)
    state = FarmState(path)
    for batch in cut(entries, rng, largest):
        while state.applied_index < batch[-1].index:  # it stops to have its rows hashed
            state.apply(batch)
        if rng.random() < 0.1:
            state.close()
            state = FarmState(path)
    state.close()


@pytest.mark.parametrize("seed", SEEDS)
def test_every_way_to_cut_the_log_into_batches_gives_the_same_rows(
    tmp_path: Path, seed: int
) -> None:
    rng = Random(seed)
    farm = whole_history(tmp_path, rng)
    expected, rows = hash_at(farm.path), farm.dump()
    for largest in (len(farm.log), 300, 30, 3):
        farm.close()
        farm.path = tmp_path / f"{largest}.db"
        replay(farm.log, farm.path, rng, largest)
        assert hash_at(farm.path) == expected, largest
        assert farm.dump() == rows
    farm.close()


def test_these_histories_contain_all_decisions(tmp_path: Path) -> None:
    seen = set()
    for seed in SEEDS:
        (folder := tmp_path / str(seed)).mkdir()
        farm = whole_history(folder, Random(seed))
        farm.close()
        seen |= {type(one.decision) for entry in farm.log for one in decode_batch(entry.payload)[1]}
    assert seen == set(get_args(d.AnyDecision))
