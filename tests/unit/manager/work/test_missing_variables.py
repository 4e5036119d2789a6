"""A task waits for a worker on whose system all of its variables have a value."""

from collections.abc import Sequence

import msgspec
import pytest

from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import Code, WorkerCode
from flamenco_p2p.farm.statuses import JobStatus
from tests.unit.manager.small_farm import SmallFarm, Task


def runs(program: str, after: Sequence[int] = ()) -> Task:
    """Return a task that runs a program."""
    command = {"name": "exec", "parameters": {"exe": program, "args": []}}
    return Task(type="misc", commands=msgspec.json.encode([command]), after=after)


async def set_tool(farm: SmallFarm, platform: str) -> None:
    """Let `{tool}` have a value on one platform only."""
    value = {"platform": platform, "value": "tool"}
    await farm.set(**{"variables.tool": {"is_twoway": False, "values": [value]}})


@pytest.fixture
async def linux(farm: SmallFarm) -> WorkerId:
    """Return a worker on Linux, in a farm where {tool} exists on Windows."""
    await set_tool(farm, "windows")
    return await farm.worker("anna", types=("misc",))


async def test_only_systems_with_a_value_get_the_task(farm: SmallFarm, linux: WorkerId) -> None:
    job = await farm.job(runs("{tool}"), runs("{tool}"))
    assert await farm.gets(linux) is None
    windows = await farm.worker("berta", types=("misc",), platform="windows")
    assert await farm.does_all(windows) == [TaskKey(job, 1), TaskKey(job, 2)]


async def test_other_tasks_of_the_job_go_on(farm: SmallFarm, linux: WorkerId) -> None:
    job = await farm.job(runs("{tool}"), runs("true"), runs("{tool}"), runs("true"))
    assert await farm.does_all(linux) == [TaskKey(job, 2), TaskKey(job, 4)]


async def test_a_task_that_is_ready_later_is_found(farm: SmallFarm, linux: WorkerId) -> None:
    job = await farm.job(runs("{tool}"), runs("{tool}"), runs("true", after=(1,)))
    assert await farm.gets(linux) is None
    windows = await farm.worker("berta", types=("misc",), platform="windows")
    assert await farm.gets(windows) == TaskKey(job, 1)
    await farm.completes(windows, TaskKey(job, 1))
    assert await farm.gets(linux) == TaskKey(job, 3)


async def test_the_task_goes_out_once_the_variable_is_set(farm: SmallFarm, linux: WorkerId) -> None:
    job = await farm.job(runs("{tool}"))
    assert await farm.gets(linux) is None
    await set_tool(farm, "linux")
    assert await farm.gets(linux) == TaskKey(job, 1)


async def test_a_program_named_by_an_unknown_variable_waits(
    farm: SmallFarm, linux: WorkerId
) -> None:
    job = await farm.job(runs("{tolo}"))
    assert await farm.gets(linux) is None
    (reason,) = (await farm.manager.job_reports.why_job(job))[1]
    assert reason.code is Code.NO_VARIABLE
    assert "{tolo}" in reason.sentence


async def test_why_names_the_machines_without_a_value(farm: SmallFarm, linux: WorkerId) -> None:
    job = await farm.job(runs("{tool}"))
    for reasons in (
        (await farm.manager.job_reports.why_job(job))[1],
        (await farm.manager.job_reports.why_task(TaskKey(job, 1)))[2],
    ):
        (reason,) = reasons
        assert reason.code is Code.NO_VARIABLE
        assert "variables set tool --linux" in reason.remedy
        (worker,) = reason.workers
        assert (worker.name, worker.code) == ("anna", WorkerCode.VARIABLE)
        assert worker.sentence == "The variable {tool} has no value for Linux."


async def test_a_failed_task_does_not_wait_for_a_system_without_a_value(
    farm: SmallFarm, linux: WorkerId
) -> None:
    job = await farm.job(runs("{tool}"))
    windows = await farm.worker("berta", types=("misc",), platform="windows")
    for _ in range(3):
        assert await farm.gets(linux) is None
        assert await farm.gets(windows) == TaskKey(job, 1)
        await farm.fails(windows, TaskKey(job, 1))
    assert (await farm.shown(job)).status is JobStatus.FAILED
