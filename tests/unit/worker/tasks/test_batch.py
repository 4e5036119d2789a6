"""The limits of a batch."""

from __future__ import annotations

from unittest.mock import AsyncMock, Mock

import pytest

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.farm.devices import NO_DEVICE_NEED
from flamenco_p2p.rules.frames.batches import MOST_FRAMES
from flamenco_p2p.wire.jobs.tasks import BatchTask
from flamenco_p2p.worker.commands import CommandFailed
from flamenco_p2p.worker.commands.context import TaskSetup
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.tasks.batch import Batch
from flamenco_p2p.worker.tasks.task_reports import TaskReports


async def test_a_batch_with_many_remarks_ends_while_its_report_fits_into_a_request() -> None:
    setup = TaskSetup(
        programs=Programs(), slot=Mock(), card=None, required_blender=None,
        device_need=NO_DEVICE_NEED, oom_score_adjust=None, measured=Mock(),
    )  # fmt: skip
    others = [
        BatchTask(task=no, attempt="a", epoch=1, frame=no) for no in range(2, MOST_FRAMES + 1)
    ]
    task, send = AssignedTask("task-1", "job-1", "render", [], batch=others), AsyncMock()
    batch = Batch(setup, task, TaskReports("task-1", None, send, send), Mock())

    async def render() -> None:
        assert batch.frame_finished is not None
        for number in range(MOST_FRAMES):
            await batch.remark("A texture is missing. " * 70)
            batch.frame_finished([f"{number}.png"])

    with pytest.raises(CommandFailed, match="many remarks"):
        await render()
    assert len(batch) > 1
    await batch.report(0)
    assert len(send.call_args.args[0].body) < 256 * 1024
