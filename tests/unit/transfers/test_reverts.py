"""Going back to a version, among other machines and jobs."""

import asyncio

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.system.disk import delete_file
from tests.unit.transfers.farm_with_transfers import Member
from tests.unit.transfers.test_delivery import OVERWRITE
from tests.unit.worker.test_process import until


async def render_version(artist: Member, worker: Member, **files: bytes) -> JobId:
    last_ms = clock.now_ms() + 1  # the rank that a revert may have taken
    await until(lambda: clock.now_ms() > last_ms)
    job = await artist.submit(settings=OVERWRITE)
    await worker.render(**files)
    await artist.run_background_tasks()
    return job


async def test_results_return_from_the_machine_that_rendered_them(trio: list[Member]) -> None:
    anna, bert, _ = trio
    first = await render_version(anna, bert, one=b"the first")
    await render_version(anna, bert, one=b"new")
    for path in await asyncio.to_thread(list, anna.blobs.root.glob("stored/*/*/9.blob")):
        await asyncio.to_thread(delete_file, path)
    bert.go_offline()
    with pytest.raises(Conflict, match="no longer has 1 file"):
        await anna.transfers.reverts.revert(first)
    bert.go_online()
    await anna.transfers.reverts.revert(first)
    assert anna.output_files() == {"one.png": b"the first"}


async def test_a_job_that_is_submitted_meanwhile_keeps_its_files(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = trio
    first = await render_version(anna, bert, one=b"first", two=b"first")
    await render_version(anna, bert, one=b"second", two=b"second")
    reverts, carry_out = anna.transfers.reverts, anna.transfers.reverts._carry_out

    async def after_another_job(survey):
        await render_version(anna, bert, one=b"third")
        return await carry_out(survey)

    monkeypatch.setattr(reverts, "_carry_out", after_another_job)
    assert (await reverts.revert(first)).returned == 1
    assert anna.output_files() == {"one.png": b"third", "two.png": b"first"}
