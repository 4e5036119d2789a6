"""After a clock that was two hours ahead is corrected, times and requests are right at once."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.store.reads.history import TaskHistory
from tests.unit.manager.small_farm import SmallFarm, Task

AHEAD_MS = 2 * 60 * 60 * 1000


@pytest.fixture(autouse=True)
async def _after_a_correction(farm: SmallFarm, monkeypatch: pytest.MonkeyPatch) -> None:
    now_ms = clock.now_ms
    monkeypatch.setattr(clock, "now_ms", lambda: now_ms() + AHEAD_MS)
    await farm.job(name="early")
    monkeypatch.setattr(clock, "now_ms", now_ms)


async def test_work_has_its_real_time(farm: SmallFarm) -> None:
    before_ms = clock.now_ms()
    job, anna = await farm.job(Task()), await farm.worker()
    assert await farm.gets(anna) == TaskKey(job, 1)
    await farm.completes(anna, TaskKey(job, 1))
    assert before_ms <= (await farm.shown(job)).updated_ms <= clock.now_ms()
    (attempt,) = await TaskHistory(farm.reads).attempts(TaskKey(job, 1))
    assert attempt.ended_ms is not None
    assert before_ms <= attempt.started_ms <= attempt.ended_ms <= clock.now_ms()


async def test_a_requested_status_has_its_real_time(farm: SmallFarm) -> None:
    before_ms = clock.now_ms()
    anna = await farm.worker()
    asleep = d.RequestWorkerStatus(worker=anna, status=WorkerStatus.ASLEEP, is_lazy=False)
    await farm.replica.propose(asleep)
    worker = farm.manager.live_state.worker(anna)
    assert before_ms <= worker.requested_ms <= clock.now_ms()
