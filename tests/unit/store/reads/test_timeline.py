"""The recent work of workers."""

from flamenco_p2p.store.reads.history import Timeline, TimelineData
from tests.unit.store.in_memory_farm import BEGINNING_MS, FarmOnPaper
from tests.unit.store.reads.test_task_history import run_query

HOUR = 3_600_000


def past(farm: FarmOnPaper, since_ms: int, now_ms: int) -> TimelineData:
    """Return the timeline of that time."""
    return run_query(farm, lambda reads: Timeline(reads).since(since_ms, now_ms))


def test_many_attempts_become_few_periods_and_all_count(farm: FarmOnPaper) -> None:
    job, anna = farm.job([()] * 40), farm.worker()
    farm.render(job, *range(1, 40), worker=anna)
    farm.assign(job, 40, anna)
    farm.decide(farm.failure(job, 40, anna))
    spans, (effort,), _ = past(farm, BEGINNING_MS - 100 * HOUR, BEGINNING_MS + 100 * HOUR)
    assert [(one.failed, one.task) for one in sorted(spans, key=lambda one: one.failed)] == [
        (False, 0),
        (True, 40),
    ]
    assert (effort.attempts, effort.failed) == (40, 1)


def test_only_work_within_the_time_counts_and_running_attempts_end_now(farm: FarmOnPaper) -> None:
    job, anna = farm.job(), farm.worker()
    farm.assign(job, 1, anna)
    ((began,),) = farm.query("SELECT started_ms FROM attempts")
    (span,), (effort,), _ = past(farm, began - HOUR, began + HOUR)
    assert (span.start_ms, span.end_ms, effort.seconds) == (began, began + HOUR, 3600)
    farm.decide(farm.completion(job, 1, anna))
    ((ended,),) = farm.query("SELECT ended_ms FROM attempts")
    since = (began + ended) // 2
    (span,), (effort,), _ = past(farm, since, ended + HOUR)
    assert (span.start_ms, span.end_ms) == (since, ended)
    assert effort.seconds == (ended - since) / 1000
