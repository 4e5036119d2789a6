"""Delivery while an output folder hangs."""

import asyncio
import threading
from contextlib import asynccontextmanager

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.files import output_folder
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import background
from flamenco_p2p.transfers import delivery
from tests.support.hanging_drive import drive_threads, hanging
from tests.unit.manager.small_farm import Task
from tests.unit.worker.test_process import until

pytestmark = pytest.mark.on_windows


@asynccontextmanager
async def delivering(farm, member):
    farm.bus.subscribe(member.transfers.delivery.on_event)
    async with background(member.transfers.delivery.run()):
        yield
    await until(lambda: not drive_threads())


def size_of(path):
    try:
        return path.stat().st_size
    except OSError:
        return None


@pytest.fixture
def stuck_copy(monkeypatch):
    """The next copy of a result hangs just before its rename, and succeeds once it is released."""

    class StuckCopy:
        is_armed, is_stuck, release = False, threading.Event(), threading.Event()

    def flush(path, real=output_folder.flush):
        if StuckCopy.is_armed and path.suffix == ".part":
            StuckCopy.is_armed = False
            StuckCopy.is_stuck.set()
            StuckCopy.release.wait()
        real(path)

    monkeypatch.setattr(output_folder, "flush", flush)
    yield StuckCopy
    StuckCopy.release.set()


@pytest.mark.linux
async def test_jobs_on_a_hanging_drive_wait_alone_name_their_folder_and_go_on(
    farm, trio, tmp_path, monkeypatch
):
    monkeypatch.setattr(drives, "ANSWER_S", 0.5)
    monkeypatch.setattr(delivery, "FIRST_PAUSE_S", 0.0)
    anna, bert, _ = trio
    local, nas = anna.frames, tmp_path / "nas"
    await asyncio.to_thread(nas.mkdir)
    folders = {}
    for number in range(12):
        anna.frames = nas / str(number)
        folders[await anna.submit()] = anna.frames
        await bert.render(one=b"far")
    anna.frames = local
    async with delivering(farm, anna):
        with hanging(nas):
            near = await anna.submit()
            await bert.render(one=b"near")
            await until((local / "one.png").exists)
            await until(
                lambda: all(
                    f"“{at}”" in anna.transfers.problem_of(job) for job, at in folders.items()
                )
            )
            assert not anna.transfers.problem_of(near)
            assert f"“{nas}”" in anna.transfers.problem
            await until(lambda: drive_threads() <= drives.AT_ONCE)
            await anna.transfers.result_recovery.recover()
        await until(lambda: all((one / "one.png").exists() for one in folders.values()))
        await until(lambda: not anna.transfers.problem)


async def test_a_stuck_file_holds_up_no_file_of_that_name_elsewhere(
    farm, trio, tmp_path, stuck_copy
):
    anna, bert, _ = trio
    async with delivering(farm, anna):
        await anna.submit()
        stuck_copy.is_armed = True
        await bert.render(one=b"far")
        await until(stuck_copy.is_stuck.is_set)
        far, anna.frames = anna.frames, tmp_path / "near"
        await anna.submit()
        await bert.render(one=b"near")
        await until((anna.frames / "one.png").exists)
        async with asyncio.timeout(10):
            await anna.blobs.holds.until_ended()  # else no space could be freed
        stuck_copy.release.set()
        await until((far / "one.png").exists)


async def test_a_copy_that_returns_after_a_cancel_is_not_renamed(
    farm, trio, stuck_copy, monkeypatch
):
    monkeypatch.setattr(delivery, "CHECK_SOON_S", 3600.0)  # what follows is decided anew
    anna, bert, _ = trio
    async with delivering(farm, anna):
        job = await anna.submit(Task(), Task())
        stuck_copy.is_armed = True
        await bert.render(one=b"wrong")
        await until(stuck_copy.is_stuck.is_set)
        await farm.manager.job_control.set_job_status(
            job, JobStatus.CANCELED, "", clock.fresh_request_id()
        )
        await asyncio.sleep(0)  # its round notices
        stuck_copy.release.set()
        await until(lambda: not drive_threads())
        assert anna.output_files() == {}


async def test_a_file_that_the_artist_changes_during_a_hang_is_kept(farm, trio, stuck_copy):
    anna, bert, _ = trio
    async with delivering(farm, anna):
        await anna.submit(Task(), Task())
        await bert.render(one=b"first")
        await until((anna.frames / "one.png").exists)
        stuck_copy.is_armed = True
        await bert.render(one=b"second")
        await until(stuck_copy.is_stuck.is_set)
        await asyncio.to_thread((anna.frames / "one.png").write_bytes, b"retouched")
        stuck_copy.release.set()
        # The name of the backup is first taken by an empty file, so its existence proves nothing.
        await until(lambda: size_of(anna.frames / "one.png") == len(b"second"))
    assert anna.output_files() == {"one.png": b"second", "one.png.old": b"retouched"}
