"""Calls that reach people's folders, whose drives may hang."""

import asyncio
import math
import os
import threading
from contextlib import contextmanager

import pytest

from flamenco_p2p.system import drives
from tests.support.hanging_drive import drive_threads, hanging
from tests.unit.worker.test_process import until

pytestmark = pytest.mark.on_windows


@pytest.fixture(autouse=True)
async def quick(monkeypatch):
    monkeypatch.setattr(drives, "ANSWER_S", 0.5)
    monkeypatch.setattr(drives, "ASK_EVERY_S", 0.02)
    yield
    await until(lambda: not drive_threads())
    assert not drives.problems()


@pytest.fixture
def nas(tmp_path):
    (tmp_path / "nas").mkdir()
    return tmp_path / "nas"


async def names_in(folder):
    return await drives.run(folder, os.listdir, folder)


async def test_results_and_errors_reach_the_caller(tmp_path):
    assert await names_in(tmp_path) == []
    with pytest.raises(FileNotFoundError):
        await names_in(tmp_path / "none")


@pytest.mark.linux
@pytest.mark.parametrize("is_linked", [False, True])
async def test_any_number_of_folders_on_a_hanging_drive_take_few_threads(nas, tmp_path, is_linked):
    await asyncio.to_thread((tmp_path / "link").symlink_to, nas)
    top = tmp_path / "link" if is_linked else nas
    with hanging(nas):
        folders = [top / f"shot {number}" for number in range(100)]
        calls = asyncio.gather(
            *(drives.run(one, one.mkdir) for one in folders), return_exceptions=True
        )
        assert await drives.run(tmp_path / "local", lambda: "done") == "done"
        assert not calls.done()
        assert {type(one) for one in await calls} == {drives.NotAnswering}
        assert drive_threads() <= drives.AT_ONCE
        assert drives.problems() == (str(drives.NotAnswering(top)),)
    await until(lambda: not drive_threads())
    assert await names_in(nas) == [], "they were given up"


@pytest.mark.linux
async def test_a_patient_call_goes_on_when_the_drive_is_back(nas):
    async with asyncio.TaskGroup() as group:
        with hanging(nas):
            group.create_task(drives.run(nas, (nas / "new").mkdir, patience_s=math.inf))
            await until(lambda: drives.is_hanging(nas))
    assert await names_in(nas) == ["new"]


@pytest.mark.linux
async def test_a_drive_that_goes_during_an_action_is_noticed_and_named(nas, tmp_path):
    def read():
        drives.progress(nas / "wood.png")
        return (nas / "wood.png").exists()

    with hanging(nas), pytest.raises(drives.NotAnswering, match=r"wood\.png"):
        await drives.run(tmp_path / "shot.blend", read, step_s=math.inf)


async def test_a_silent_action_on_a_drive_that_answers_is_only_slow(tmp_path):
    await drives.run(tmp_path, threading.Event().wait, 2 * drives.ANSWER_S)


async def test_an_action_may_take_any_time_while_it_advances(tmp_path):
    def copy():
        for _ in drives.each(range(40)):
            threading.Event().wait(0.02)

    await drives.run(tmp_path, copy, step_s=0.5)


async def test_an_action_that_returns_late_ends_before_its_next_step(tmp_path):
    is_back = threading.Event()

    def write():
        is_back.wait()
        drives.progress()
        (tmp_path / "stale").touch()

    try:
        with pytest.raises(drives.NotAnswering):
            await drives.run(tmp_path, write, step_s=0.05)
    finally:
        is_back.set()
    await until(lambda: not drive_threads())
    assert await names_in(tmp_path) == []


@contextmanager
def without_new_threads():
    """Ask for stacks that are larger than the address space, so that the system refuses threads."""
    before = threading.stack_size(2**60)
    try:
        yield
    finally:
        threading.stack_size(before)


@pytest.mark.linux
async def test_a_refused_thread_is_named_and_blames_no_drive(nas):
    with without_new_threads(), pytest.raises(drives.NotAnswering, match="another thread"):
        await names_in(nas)
    assert not drives.problems()
    assert await names_in(nas) == []


@pytest.mark.linux
async def test_a_call_waits_until_the_system_has_a_thread_again(nas):
    async with asyncio.TaskGroup() as group:
        with without_new_threads():
            call = group.create_task(drives.wait(nas, os.listdir, nas))
            await asyncio.sleep(0)  # the task makes its first try
    assert call.result() == []
