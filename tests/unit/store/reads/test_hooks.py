"""Hooks find the events of another branch after a merge, and know that they may be repetitions."""

from pathlib import Path

from flamenco_p2p.farm.hooks import HookEvent, HookProgress
from flamenco_p2p.rules import hooks as rules
from flamenco_p2p.store.reads.hooks import log_state, next_events
from tests.unit.store.branches import Branch
from tests.unit.store.in_memory_farm import FarmOnPaper


def test_merged_events_may_be_repetitions_and_later_ones_are_not(tmp_path: Path) -> None:
    trunk = FarmOnPaper(tmp_path / "farm.db")
    worker, job = trunk.worker(), trunk.job([(), ()])
    here, there = Branch(trunk, 1), Branch(trunk, 2)
    fork = log_state(here.reader)
    there.wait(60)
    there.render(job, 1, worker=worker)
    here.join(there, fork.applied)
    here.wait(1)
    here.render(job, 2, worker=worker)

    progress = HookProgress(scanned=fork.applied, lineage=fork.lineage, since_ms=0)
    tables = log_state(here.reader)
    progress = rules.after_merge(progress, tables.merged_index, tables.merged_ms)
    found = next_events(here.reader, progress, [*HookEvent], 10)
    for farm in (trunk, here, there):
        farm.close()
    progress = rules.with_found(progress, found, tables.applied)
    assert [(one.task, rules.is_repetition(progress, one)) for one in found[job.hex()]] == [
        (1, True), (2, False), (0, False),
    ]  # fmt: skip


def test_a_job_that_only_both_branches_together_complete_has_its_event(tmp_path: Path) -> None:
    trunk = FarmOnPaper(tmp_path / "farm.db")
    worker, job = trunk.worker(), trunk.job([(), ()])
    here, there = Branch(trunk, 1), Branch(trunk, 2)
    fork = log_state(here.reader)
    here.render(job, 1, worker=worker)
    there.render(job, 2, worker=worker)

    def ends(scanned: int) -> list[HookEvent]:
        progress = HookProgress(scanned=scanned, lineage=fork.lineage, since_ms=0)
        found = next_events(here.reader, progress, [HookEvent.JOB_COMPLETED], 10)
        return [one.event for one in found.get(job.hex(), ())]

    before = log_state(here.reader).applied
    here.join(there, fork.applied)
    found = ends(before), ends(log_state(here.reader).applied)
    for farm in (trunk, here, there):
        farm.close()
    assert found == ([HookEvent.JOB_COMPLETED], [])
