"""A preview video goes to the submitting machine, which has encoded most of it while rendering."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId, WorkerId
from flamenco_p2p.manager.work import preview_videos
from tests.unit.manager.jobs.test_final_video import PREVIEW
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME, LONG_S

OTHER = NodeId(b"o" * 16)


@pytest.fixture
async def workers(farm: SmallFarm, monkeypatch: pytest.MonkeyPatch) -> tuple[WorkerId, WorkerId]:
    """Return the submitter's worker and another one, for a job of two frames and a preview."""
    monkeypatch.setattr(preview_videos, "PATIENCE_S", 3600)
    farm.nodes[:] = [NodeView(id=node, name=node.hex(), online=True) for node in (HOME, OTHER)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    preview = Task(name="preview-video", after=(1, 2), commands=PREVIEW)
    await farm.job(Task(name="render-1"), Task(name="render-2"), preview, checkout=CHECKOUT)
    return await farm.worker("anna", node=HOME), await farm.worker("bert", node=OTHER)


async def test_the_submitter_gets_it_although_another_machine_asks_first(farm, workers) -> None:
    anna, bert = workers
    await farm.completes(anna, await farm.gets(anna))
    assert len(await farm.does_all(bert)) == 1
    assert await farm.gets(anna) is not None


async def test_it_does_not_wait_for_a_submitter_that_has_rendered_nothing(farm, workers) -> None:
    assert len(await farm.does_all(workers[1])) == 3


async def test_it_does_not_wait_long_for_a_submitter_that_never_asks(
    farm, workers, monkeypatch
) -> None:
    monkeypatch.setattr(preview_videos, "PATIENCE_S", 0.01)
    for worker in workers:
        await farm.completes(worker, await farm.gets(worker))
    assert await farm.manager.dispatch.long_poll(workers[1], LONG_S) is not None
