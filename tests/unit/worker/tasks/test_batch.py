"""The limits of a batch."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.common.notices import said
from flamenco_p2p.farm.devices import NO_DEVICE_NEED
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.rules.frames.batches import MOST_FRAMES
from flamenco_p2p.wire.tasks import BatchTask
from flamenco_p2p.worker.commands import CommandFailed
from flamenco_p2p.worker.commands.context import TaskSetup
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.tasks import purposes
from flamenco_p2p.worker.tasks import reports as task_reports
from flamenco_p2p.worker.tasks.purposes import Batch
from flamenco_p2p.worker.tasks.reports import TaskReports


def batch_with(reports: TaskReports) -> Batch:
    setup = TaskSetup(
        programs=Programs(), slot=Mock(), card=None, shared_card=Mock(), required_blender=None,
        device_need=NO_DEVICE_NEED, oom_score_adjust=None, measured=Mock(),
    )  # fmt: skip
    others = [
        BatchTask(task=no, attempt="a", epoch=1, frame=no) for no in range(2, MOST_FRAMES + 1)
    ]
    task = AssignedTask("task-1", "job-1", "render", [], batch=others)
    run = Mock(setup=setup, task=task, reports=reports, has_begun=asyncio.Event())
    run.memory.peak_bytes = 0
    files = Mock()
    files.for_batch().request.task = TaskKey(JobId(bytes(16)), 1)
    return Batch(run, files)


async def test_a_batch_with_many_remarks_ends_while_its_report_fits_into_a_request() -> None:
    send = AsyncMock()
    batch = batch_with(TaskReports("task-1", None, send, send))

    async def render() -> None:
        assert batch.frame_finished is not None
        for number in range(MOST_FRAMES):
            await batch.remark(said("A texture is missing. " * 70))
            batch.frame_finished([f"{number}.png"])

    with pytest.raises(CommandFailed, match="many remarks"):
        await render()
    assert batch.tasks_done > 1
    await batch.report()
    assert len(send.call_args.args[0].body) < 256 * 1024


async def test_a_slow_first_frame_reports_its_progress(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(task_reports, "_FRAME_DELAY_S", 0)
    send = AsyncMock(side_effect=lambda _: reports.close())
    reports = TaskReports("task-1", None, send, send)
    batch_with(reports).frame_progress(FrameProgress(0.5, None))
    await asyncio.wait_for(reports.send_pending(), 5)
    assert b"50% of a frame" in send.call_args.args[0].body


async def test_a_frame_is_decoded_while_its_batch_goes_on(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(purposes, "_SHOW_EVERY_S", -1)
    batch = batch_with(TaskReports("task-1", None, AsyncMock(), AsyncMock()))

    async def render(name: str) -> list[str]:
        await batch.saved(name)
        batch.frame_finished([name])
        return [call.args[0].path.name for call in batch.run.previews.enqueue.call_args_list]

    assert await render("1.png") == []  # The farm has not assigned the batch yet.
    batch.run.has_begun.set()
    assert await render("2.png") == ["1.png", "2.png"]
    assert await render("3.png") == ["1.png", "2.png", "3.png"]
