"""A hook's progress through takeovers, merges and long backlogs."""

from msgspec import structs

from flamenco_p2p.farm.hooks import (
    HookEvent,
    HookProgress,
    JobProgress,
    Position,
    StoredEvent,
)
from flamenco_p2p.rules import hooks as rules

FIRST = (("first", 0),)
PROGRESS = HookProgress(scanned=100, lineage=FIRST, since_ms=0, newest_ms=50_000)


def event(job: str, index: int, at_ms: int = 60_000) -> StoredEvent:
    return StoredEvent(Position(index, 0, at_ms, "id"), HookEvent.FRAME_READY, job, 1)


def test_a_takeover_repeats_nothing() -> None:
    lineage = (*FIRST, ("child", 100))
    assert rules.in_lineage(PROGRESS, lineage, 9) == structs.replace(PROGRESS, lineage=lineage)


def test_the_progress_of_another_branch_goes_back_to_where_they_parted() -> None:
    jobs = {
        "early": JobProgress(event("", 30).position),
        "late": JobProgress(event("", 90).position),
    }
    there = structs.replace(PROGRESS, lineage=(*FIRST, ("lost", 40)), jobs=jobs)
    here = rules.in_lineage(there, (*FIRST, ("won", 60)), 70_000)
    assert (here.scanned, here.jobs) == (40, {"early": jobs["early"]})
    found = rules.with_found(here, {"late": [event("late", 41), event("late", 99, 70_001)]}, 99)
    assert rules.is_repetition(found, event("late", 41))
    assert not rules.is_repetition(found, event("late", 99, 70_001))


def test_the_history_of_another_farm_is_not_sent_after_a_merge() -> None:
    merged = rules.in_lineage(PROGRESS, (("stranger", 0),), 70_000)
    assert (merged.scanned, merged.since_ms) == (0, 50_000)


def test_jobs_beyond_the_limit_wait_and_are_not_passed_over() -> None:
    found = {str(number): [event(str(number), 101 + number)] for number in range(70)}
    full = rules.with_found(PROGRESS, found, 500)
    assert (len(full.jobs), full.scanned) == (rules.MAX_OPEN_JOBS, 150)
    assert rules.with_found(full, found, 500) == full
    rest = {job: events for job, events in found.items() if job not in full.jobs}
    later = rules.with_found(full, rest, 500)
    assert (later.jobs.keys(), later.scanned) == (rest.keys(), 500)
    assert all(one.delivered < rest[job][0].position for job, one in later.jobs.items())
