"""What a job can keep of an earlier one, and what the farm does if it cannot."""

import pytest
from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.farm.jobs import Job, JobSpec
from flamenco_p2p.farm.kept import FrameFiles, Keep
from flamenco_p2p.manager.jobs.submission import JobSubmitter, Submission
from tests.unit.manager.jobs.test_rerendering import compiler as compiler
from tests.unit.manager.jobs.test_rerendering import finish_all
from tests.unit.manager.small_farm import SmallFarm

FILM = JobSpec(
    name="film", type="film", priority=50, settings=b'{"frames":"1-3"}', metadata={},
    submitter_platform="linux",
)  # fmt: skip


async def submit(farm: SmallFarm, compiler: JobCompiler, keep: Keep | None = None) -> Job:
    parts = farm.manager.condition_changes, farm.manager.keeping
    submitter = JobSubmitter(farm.manager.context, compiler, *parts)
    return await submitter.submit(Submission(job=clock.fresh_job_id(), spec=FILM, keep=keep))


def first_two(job: JobId) -> Keep:
    files = tuple(FrameFiles(frame, paths=(f"/shared/{frame}.png",)) for frame in (1, 2))
    return Keep(job_id=format_id(job), frames="1,2", files=files)


async def test_kept_frames_are_not_rendered_and_outlast_their_job(
    farm: SmallFarm, compiler: JobCompiler
) -> None:
    first = await submit(farm, compiler)
    await finish_all(farm)
    second = await submit(farm, compiler, first_two(first.id))
    await farm.replica.propose(jd.RemoveJob(job=first.id))
    assert await finish_all(farm) == ["prepare", "render-3", "video"]
    kept = (await farm.manager.job_reports.details(second.id)).kept
    assert (kept.count, kept.frames, kept.versions[0].job_id) == (2, "1,2", format_id(first.id))
    finished = (await farm.manager.keeping.finished_frames(second.id)).frames
    assert [one.is_proved for one in finished] == [False, False, True]

    await farm.replica.propose(jd.SetOverrides(job=second.id, overrides={"samples": 1}))
    assert not (await farm.manager.keeping.finished_frames(second.id)).frames


@pytest.mark.parametrize("obstacle", ["no files", "no such job"])
async def test_a_job_that_cannot_keep_renders_all_and_says_why(
    farm: SmallFarm, compiler: JobCompiler, obstacle: str
) -> None:
    first = await submit(farm, compiler)
    await finish_all(farm)
    keep = first_two(clock.fresh_job_id() if obstacle == "no such job" else first.id)
    job = await submit(
        farm, compiler, structs.replace(keep, files=()) if obstacle == "no files" else keep
    )
    assert len(await finish_all(farm)) == 5
    assert len(job.warnings) == 1
    assert job.warnings[0].code == warnings.NOT_KEPT
