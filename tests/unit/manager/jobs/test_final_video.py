"""A finished job gets a task for its final video, which only workers that know it may take."""

import msgspec
import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.job_views import JobView
from flamenco_p2p.farm.statuses import JobStatus
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once

NEW, OLD = NodeId(b"n" * 16), NodeId(b"o" * 16)
PARAMETERS = {"inputGlob": "/film/*.png", "outputFile": "/film/film-1-2.mp4"}
PREVIEW = msgspec.json.encode([{"name": "frames-to-video", "parameters": PARAMETERS}])


async def finished_film(farm: SmallFarm, worker: WorkerId) -> JobId:
    preview = Task(name="preview-video", after=(1, 2), commands=PREVIEW)
    job = await farm.job(Task(name="render-1"), Task(name="render-2"), preview)
    await farm.does_all(worker)
    return job


async def new_worker(farm: SmallFarm) -> WorkerId:
    farm.nodes.append(NodeView(id=NEW, name="anna", online=True))
    return await farm.worker("anna", node=NEW)


async def view_of(farm: SmallFarm, job: JobId) -> JobView:
    return (await farm.manager.job_reports.details(job)).view


async def ask(farm: SmallFarm, job: JobId) -> TaskKey:
    return await farm.manager.final_videos.make(job, clock.fresh_request_id())


async def test_flamencos_workers_and_older_ones_get_no_final_video(farm: SmallFarm) -> None:
    farm.nodes.append(NodeView(id=OLD, name="old", online=True, role="guest"))
    others = await farm.worker("flamenco"), await farm.worker("old", node=OLD)
    job = await finished_film(farm, others[0])
    with pytest.raises(Conflict, match="No machine"):
        await ask(farm, job)
    anna = await new_worker(farm)
    task, same = await all_at_once(ask(farm, job), ask(farm, job))
    assert [await farm.gets(one) for one in others] == [None, None]
    assert await farm.does_all(anna) == [task] == [same]


async def test_a_job_stays_completed_if_its_final_video_is_canceled(farm: SmallFarm) -> None:
    job = await finished_film(farm, anna := await new_worker(farm))
    task = await ask(farm, job)
    assert await farm.gets(anna) == task
    request = clock.fresh_request_id()
    await farm.manager.job_control.set_job_status(job, JobStatus.CANCELED, "", request)
    view = await view_of(farm, job)
    assert view.status is JobStatus.COMPLETED
    assert [one.label for one in view.offers] == ["Make final video"]
    await ask(farm, job)
    assert await farm.does_all(anna) == [task]
