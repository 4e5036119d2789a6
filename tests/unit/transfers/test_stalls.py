"""A transfer that does not move is what its job waits for, and the job says so."""

import asyncio
from contextlib import asynccontextmanager, contextmanager
from unittest.mock import patch

import pytest

from flamenco_p2p import clock
from flamenco_p2p.client import blob_line
from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.farm.files import Blob, ReturnCause
from flamenco_p2p.farm.job_reports import Code
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.files import transfer_watch
from flamenco_p2p.system.background import background
from flamenco_p2p.transfers import file_locations, stalls
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import Task
from tests.unit.transfers.farm_with_transfers import ignore_progress

LIMIT_S = 20
NO_SCENE = "bert cannot reach the job's files on anna."


@pytest.fixture(autouse=True)
def impatient(monkeypatch):
    monkeypatch.setattr(stalls, "STALLED_AFTER_S", 0)
    monkeypatch.setattr(transfer_watch, "USUAL_DELIVERY_S", 0)


def refusing(transfers):
    return patch.object(transfers.uploads, "_find", side_effect=Unknown("It is gone."))


@contextmanager
def hanging(transfers, step="_find"):
    ended = asyncio.Event()

    async def hang(*_):
        await ended.wait()
        raise Unknown("It is too late.")

    with (
        patch.object(transfers.uploads, step, hang),
        patch.object(blob_line, "SILENCE_S", 0.2),
        patch.object(file_locations, "ASK_WITHIN_S", 1.0),
    ):
        try:
            yield
        finally:
            ended.set()


def silent(transfers):
    return hanging(transfers, "offer")


@asynccontextmanager
async def stalled_task(member):
    """Let a worker begin a task; yield its key once its download is stalled."""
    assignment, request = await member.start_task()
    async with background(member.transfers.task_files.open(request, ignore_progress)):
        async with asyncio.timeout(LIMIT_S):
            while not member.transfers.downloader.stalls.stalled():  # noqa: ASYNC110
                await asyncio.sleep(0.01)
        yield assignment.task


async def listed(member, job):
    """Return a job as lists have it after a node's next report."""
    manager = member.farm.manager
    await member.transfers.stall_reporter.report()
    await manager.transfer_watch.check(clock.now_ms())
    return manager.state_sync.listed([await member.farm.reads.job(job)])[0]


async def says(member, job):
    view = (await listed(member, job)).view
    return [view.state, *(one.details for one in view.notices)]


@pytest.mark.parametrize("fault", [refusing, hanging, silent])
async def test_a_job_waits_while_its_worker_gets_no_bytes_of_the_scene(farm, trio, fault):
    anna, bert, _ = trio
    job = await anna.submit(Task(), Task())
    with fault(anna.transfers):
        async with stalled_task(bert) as task:
            assert await says(bert, job) == ["waiting", NO_SCENE]
            _, of_job = await farm.manager.job_reports.why_job(job)
            _, _, of_task = await farm.manager.job_reports.why_task(task)
    assert [(one.code, one.sentence) for one in of_job] == [(Code.NO_FILES, NO_SCENE)]
    assert of_task == of_job


async def test_a_stall_outlasts_the_return_of_its_task_and_ends_with_the_next_bytes(farm, trio):
    anna, bert, _ = trio
    job = await anna.submit(Task(), Task())
    with refusing(anna.transfers):
        async with stalled_task(bert) as task:
            back = TaskUpdate(task_status=TaskStatus.QUEUED, cause=ReturnCause.NO_FILES)
            await farm.manager.dispatch.report(bert._worker, task, back)
    farm.manager.workers.files.forget_declines(job)
    _, request = await bert.start_task()
    assert await says(bert, job) == ["waiting", NO_SCENE]
    await bert.transfers.task_files.open(request, ignore_progress)
    assert await says(bert, job) == ["rendering"]


async def test_a_job_renders_on_while_only_one_of_its_machines_is_stalled(trio):
    anna, bert, _ = trio
    job = await anna.submit(Task(), Task())
    await anna.start_task()
    with refusing(anna.transfers):
        async with stalled_task(bert):
            assert await says(bert, job) == ["rendering", NO_SCENE]
            assert (await listed(bert, job)).view.machines == 1


async def test_a_step_names_the_machine_from_which_it_gets_no_earlier_results(trio):
    anna, bert, _ = trio
    job = await anna.submit(Task(), Task(after=[1]))
    await bert.render(one=b"a frame")
    with refusing(bert.transfers):
        async with stalled_task(anna):
            assert "anna cannot reach the job's files on bert." in await says(anna, job)


async def test_a_report_that_is_not_repeated_expires(trio, monkeypatch):
    monkeypatch.setattr(transfer_watch, "REPORT_LASTS_S", 0)
    anna, bert, _ = trio
    job = await anna.submit()
    with refusing(anna.transfers):
        async with stalled_task(bert):
            assert await says(bert, job) == ["rendering"]


@pytest.mark.parametrize("fault", [refusing, hanging, silent])
async def test_a_completed_job_counts_only_what_has_arrived(trio, fault):
    anna, bert, _ = trio
    job = await anna.submit(Task(), Task())
    await anna.render(one=b"one")
    await bert.render(two=b"two")
    with fault(bert.transfers):
        await anna.transfers.delivery.deliver()
    await anna.transfers.location_reporter.send_pending()
    shown = await listed(anna, job)
    assert (shown.status, shown.summary.state, shown.view.share) == ("completed", "done", 0.5)
    why = "1 file not delivered yet: anna cannot reach the results on bert."
    assert await says(anna, job) == ["waiting", why]


async def test_a_job_is_done_once_the_machine_with_its_results_is_back(trio):
    anna, bert, _ = trio
    job = await anna.submit()
    await bert.render(one=b"one")
    assert await says(anna, job) == ["waiting", "1 file not delivered yet."]  # nobody is blamed
    bert.go_offline()
    assert (await says(anna, job))[1].endswith("anna cannot reach the results on bert.")
    bert.go_online()
    await anna.run_background_tasks()
    assert await says(anna, job) == ["done"]


async def test_a_job_without_an_output_folder_waits_for_no_delivery(trio):
    anna, bert, _ = trio
    job = await anna.submit(has_output_folder=False)
    await bert.render(one=b"one")
    assert await says(anna, job) == ["done"]


async def test_the_only_holder_is_soon_asked_again_after_it_was_silent(trio):
    anna, bert, _ = trio
    blob = Blob(*await asyncio.to_thread(anna.blobs.put_pieces, [b"a scene"]))
    with silent(anna.transfers):
        await bert.transfers.downloader.locations.query([blob])
    await bert.transfers.downloader.fetch([blob], idle_timeout_s=LIMIT_S)
