"""Re-rendering and adding frames, also while others change the job."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import NotManager, Refused, TooLarge
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.decisions import Applied
from flamenco_p2p.farm.ids import JobId, RequestId
from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.farm.statuses import AttemptOutcome, JobStatus, TaskStatus
from flamenco_p2p.manager.jobs.rerendering import Rerendering
from flamenco_p2p.manager.jobs.submission import JobSubmitter, Submission
from flamenco_p2p.manager.state_sync import ChangeSet
from flamenco_p2p.store.reads.lists import Lists, TaskQuery
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.jobtypes.in_this_process import SHIPPED
from tests.unit.manager.small_farm import SmallFarm, all_at_once

SCRIPT = """
const JOB_TYPE = { label: "Film", settings: [{ key: "frames", type: "string", required: true }] };
function compileJob(job) {
  const prepare = author.Task("prepare", "blender");
  job.addTask(prepare);
  const video = author.Task("video", "blender");
  for (const frame of frameChunker(job.settings.frames, 1)) {
    const task = author.Task(`render-${frame}`, "blender");
    task.addCommand(author.Command("echo", { message: frame + formatTimestampLocal(job.created) }));
    task.addDependency(prepare);
    video.addDependency(task);
    job.addTask(task);
  }
  job.addTask(video);
}
"""


@pytest.fixture
async def compiler(tmp_path: Path) -> AsyncIterator[JobCompiler]:
    """A compiler that knows the script above."""
    folder = tmp_path / "scripts"
    folder.mkdir()
    (folder / "film.js").write_text(SCRIPT, encoding="utf-8")
    compiler = JobCompiler([folder])
    yield compiler
    await compiler.close()


@pytest.fixture
async def film(farm: SmallFarm, compiler: JobCompiler) -> JobId:
    """A completed job of three frames."""
    spec = JobSpec(
        name="film", type="film", priority=50, settings=msgspec.json.encode({"frames": "1-3"}),
        metadata={}, submitter_platform="linux",
    )  # fmt: skip
    intake = JobSubmitter(
        farm.manager.context,
        compiler,
        farm.manager.condition_changes,
        farm.manager.keeping,
    )
    job = await intake.submit(Submission(job=clock.fresh_job_id(), spec=spec))
    assert await finish_all(farm) == ["prepare", "render-1", "render-2", "render-3", "video"]
    return job.id


async def finish_all(farm: SmallFarm) -> list[str]:
    """Let a worker do all tasks; return their names."""
    worker = await farm.worker()
    done = []
    for key in await farm.does_all(worker):
        found = await farm.reads.task(key)
        assert found is not None
        done.append(found[0].name)
    return done


def rerendering(farm: SmallFarm, compiler: JobCompiler, bridge: Any = None) -> Rerendering:
    context = msgspec.structs.replace(farm.manager.context, proposer=bridge or farm.replica)
    return Rerendering(context, compiler)


class InterferingProposer:
    """A proposer that lets somebody else change the farm before each decision."""

    def __init__(self, farm: SmallFarm, *meanwhile: d.AnyDecision | Exception) -> None:
        self._farm = farm
        self._meanwhile = list(meanwhile)

    async def propose(
        self, decision: d.AnyDecision, *, request: RequestId | None = None
    ) -> Applied:
        if self._meanwhile:
            other = self._meanwhile.pop(0)
            if isinstance(other, Exception):
                raise other
            await self._farm.replica.propose(other)
        return await self._farm.replica.propose(decision, request=request)


async def test_tasks_that_all_frames_share_are_not_repeated(
    farm: SmallFarm, compiler: JobCompiler, film: JobId
) -> None:
    result = await rerendering(farm, compiler).render_frames(film, "2, 9", clock.fresh_request_id())
    assert (len(result.requeued), len(result.added)) == (2, 1)
    assert await finish_all(farm) == ["render-2", "render-9", "video"]
    assert (await farm.shown(film)).status is JobStatus.COMPLETED


async def test_tasks_that_all_frames_share_are_repeated_if_they_failed(
    farm: SmallFarm, compiler: JobCompiler, film: JobId
) -> None:
    await farm.replica.propose(jd.RequeueTasks(job=film, tasks=(1,), epoch=2, activity=""))
    await farm.replica.propose(
        jd.SetTaskOutcome(job=film, task=1, epoch=2, outcome=AttemptOutcome.FAILED, activity="")
    )
    await rerendering(farm, compiler).render_frames(film, "9", clock.fresh_request_id())
    done = await finish_all(farm)
    assert done[0] == "prepare"
    assert "render-9" in done


async def test_two_simultaneous_requests_for_a_new_frame_add_it_once(
    farm: SmallFarm, compiler: JobCompiler, film: JobId
) -> None:
    more = rerendering(farm, compiler)
    both = [more.render_frames(film, "9", clock.fresh_request_id()) for _ in range(2)]
    one, other = await all_at_once(*both)
    assert sorted([len(one.added), len(other.added)]) == [0, 1]
    assert (await farm.shown(film)).tally.total == 6


async def test_frames_are_added_even_if_the_job_is_requeued_meanwhile(
    farm: SmallFarm, compiler: JobCompiler, film: JobId
) -> None:
    bridge = InterferingProposer(farm, jd.RequeueJob(job=film, epoch=2, activity=""))
    await rerendering(farm, compiler, bridge).render_frames(film, "9", clock.fresh_request_id())
    assert (await farm.shown(film)).tally.total == 6
    assert len(await finish_all(farm)) == 6


async def test_a_job_that_is_canceled_or_deleted_meanwhile_gets_no_frames(
    farm: SmallFarm, compiler: JobCompiler, film: JobId
) -> None:
    await farm.replica.propose(jd.RequeueTasks(job=film, tasks=(5,), epoch=2, activity=""))
    bridge = InterferingProposer(farm, jd.RequestDeletion(job=film))
    with pytest.raises(Refused, match="deleted"):
        await rerendering(farm, compiler, bridge).render_frames(film, "9", clock.fresh_request_id())
    assert (await farm.shown(film)).tally.total == 5


async def test_the_next_manager_continues_an_interrupted_request(
    farm: SmallFarm, compiler: JobCompiler, film: JobId
) -> None:
    request = clock.fresh_request_id()
    nothing_yet = d.ForgetRequests(before=0)
    bridge = InterferingProposer(farm, nothing_yet, NotManager())
    with pytest.raises(NotManager):
        await rerendering(farm, compiler, bridge).render_frames(film, "2, 1001-1600", request)
    assert (await farm.shown(film)).tally.total == 505
    result = await rerendering(farm, compiler).render_frames(film, "2, 1001-1600", request)
    assert (len(result.requeued), len(result.added)) == (2, 600)
    assert (await farm.shown(film)).tally.total == 605
    tasks = {task.name: task for task in await Lists(farm.reads).tasks(film, TaskQuery(), 1000)}
    assert tasks["video"].status is TaskStatus.QUEUED
    assert tasks["render-1"].status is TaskStatus.COMPLETED


async def test_the_script_gets_the_time_of_the_submission(
    farm: SmallFarm, compiler: JobCompiler, film: JobId
) -> None:
    result = await rerendering(farm, compiler).render_frames(film, "9", clock.fresh_request_id())
    found = [
        await farm.reads.task(key) for key in (result.requeued[0]._replace(no=2), result.added[0])
    ]
    texts = [one[0].commands for one in found if one is not None]
    assert texts[0].replace(b'"1', b'"9', 1) == texts[1]


async def test_too_many_frames_at_once_are_refused(
    farm: SmallFarm, compiler: JobCompiler, film: JobId
) -> None:
    with pytest.raises(TooLarge, match="10,000"):
        await rerendering(farm, compiler).render_frames(film, "1-20000", clock.fresh_request_id())
    assert (await farm.shown(film)).status is JobStatus.COMPLETED


@pytest.fixture
async def shipped() -> AsyncIterator[JobCompiler]:
    compiler = JobCompiler([SHIPPED])
    yield compiler
    await compiler.close()


async def submit_chunks(farm: SmallFarm, compiler: JobCompiler) -> JobId:
    settings = {
        "frames": "1-6", "chunk_size": 3, "blendfile": "/a.blend", "format": "PNG",
        "render_output_path": "/out/######",
    }  # fmt: skip
    spec = JobSpec(
        name="film", type="simple-blender-render", priority=50, metadata={},
        settings=msgspec.json.encode(settings), submitter_platform="linux",
    )  # fmt: skip
    intake = JobSubmitter(
        farm.manager.context,
        compiler,
        farm.manager.condition_changes,
        farm.manager.keeping,
    )
    return (await intake.submit(Submission(job=clock.fresh_job_id(), spec=spec))).id


async def test_a_frame_of_a_chunk_that_is_rendered_again_counts_once(
    farm: SmallFarm, shipped: JobCompiler
) -> None:
    async def progress() -> tuple[int, int, str]:
        [(_, summary)] = farm.manager.live_state.with_summaries([await farm.shown(job)])
        return summary.done, summary.total, summary.noun

    job, worker = await submit_chunks(farm, shipped), await farm.worker()
    first = await farm.gets(worker)
    await farm.manager.dispatch.report(worker, first, TaskUpdate(steps_completed=2))
    assert await progress() == (2, 6, "frame")
    await farm.completes(worker, first)
    await farm.does_all(worker)
    await rerendering(farm, shipped).render_frames(job, "2", clock.fresh_request_id())
    assert await progress() == (5, 6, "frame")
    await farm.does_all(worker)
    assert await progress() == (6, 6, "frame")


async def test_the_page_is_told_which_of_a_frames_tasks_has_the_newest_picture(
    farm: SmallFarm, shipped: JobCompiler, wait
) -> None:
    async def render(frames: str):
        wait(1)
        return await rerendering(farm, shipped).render_frames(job, frames, clock.fresh_request_id())

    async def shown() -> list[tuple[int, int]]:
        cells = await farm.manager.state_sync.task_summaries(job, 0, 100)
        return [pair for cell in cells for pair in cell.shown_tasks]

    job, worker = await submit_chunks(farm, shipped), await farm.worker()
    await farm.does_all(worker)
    assert await shown() == []
    [single] = (await render("2")).added
    assert await shown() == [(2, single.no)] * 2
    await farm.does_all(worker)
    chunk, *_ = (await render("1-3")).requeued
    assert await shown() == [(2, single.no)] * 2
    await farm.does_all(worker)
    assert await shown() == [(2, chunk.no)] * 2
    changes = ChangeSet(job)
    changes.tasks.add(chunk.no)
    [streamed] = (await farm.manager.state_sync.render_changes(changes)).job.cells
    assert streamed.shown_tasks == ((2, chunk.no),)
