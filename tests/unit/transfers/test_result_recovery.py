"""Delivered results that the artist's node lacks come back, or are rendered again."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.farm.files import FileLocation, ReplicaState
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.journal import Requester, requested_by
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.store.reads.journal import Journal, JournalQuery
from flamenco_p2p.system.disk import delete_file
from flamenco_p2p.transfers import download
from flamenco_p2p.transfers.download import IDLE_TIMEOUT_S
from flamenco_p2p.transfers.file_locations import NoSource
from tests.unit.manager.small_farm import Task
from tests.unit.transfers.farm_with_transfers import Member, ignore_progress

pytestmark = pytest.mark.on_windows

FRAME = b"the first frame"


def stored_frames(member: Member) -> list[Path]:
    """Return the node's copies of the frame."""
    return [*member.blobs.root.glob(f"stored/*/*/{len(FRAME)}.blob")]


@pytest.mark.parametrize("retouched", [False, True])
async def test_a_node_takes_unchanged_results_back_from_the_output_folder(
    trio: list[Member], retouched: bool
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task(after=[1]))
    await bert.render(one=FRAME)
    await anna.run_background_tasks()
    for member in (anna, bert):  # as if older backups were restored
        for path in await asyncio.to_thread(stored_frames, member):
            await asyncio.to_thread(delete_file, path)
    if retouched:
        await asyncio.to_thread((anna.frames / "one.png").write_bytes, FRAME.upper())
    await anna.run_background_tasks()
    assert len(await asyncio.to_thread(stored_frames, anna)) == (not retouched)
    if not retouched:
        await bert.render(video=b"a video")


async def lose_frame(anna: Member, *others: Member, with_record: bool = False) -> None:
    """Delete the frame from the artist's folder and from some nodes."""

    def lose() -> None:
        (anna.frames / "one.png").unlink()
        for member in (anna, *others):
            for path in stored_frames(member):
                delete_file(path)
        if with_record:
            with closing(sqlite3.connect(anna.folder / "homes.db")) as db, db:
                db.execute("DELETE FROM delivered")

    await asyncio.to_thread(lose)


async def status_of(member: Member, task: TaskKey) -> TaskStatus:
    """Return the status of a task."""
    found = await member.farm.reads.task(task)
    assert found is not None
    return found[0].status


async def test_a_result_that_a_later_task_needs_and_nobody_has_is_rendered_again(
    trio: list[Member],
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task(after=[1]), Task(after=[2]))
    first = await bert.render(one=FRAME)
    second = await bert.render(two=b"2")
    await anna.run_background_tasks()
    await lose_frame(anna, bert)
    await anna.run_background_tasks()
    await anna.farm.manager.output_tracking.check(clock.steady_s())
    assert [await bert.render(one=FRAME), await bert.render(two=b"2")] == [first, second]
    await bert.render(video=b"a video")
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": FRAME, "two.png": b"2", "video.png": b"a video"}


@pytest.mark.parametrize("tasks", [1, 2], ids=["finished job", "active job"])
@pytest.mark.parametrize("is_backup", [False, True])
async def test_a_frame_is_rendered_again_if_a_backup_lacks_it_but_not_if_the_artist_deleted_it(
    trio: list[Member], is_backup: bool, tasks: int
) -> None:
    anna, bert, _ = trio
    await anna.submit(*(Task() for _ in range(tasks)))
    task = await bert.render(one=FRAME)
    await anna.run_background_tasks()
    await lose_frame(anna, bert, with_record=is_backup)
    await anna.run_background_tasks()
    assert await status_of(anna, task) is (TaskStatus.QUEUED if is_backup else TaskStatus.COMPLETED)


@pytest.mark.parametrize("tasks", [1, 2], ids=["finished job", "active job"])
async def test_a_frame_that_a_backup_lacks_comes_from_the_machine_that_has_it_once_that_is_on(
    trio: list[Member], tasks: int
) -> None:
    anna, bert, _ = trio
    await anna.submit(*(Task() for _ in range(tasks)))
    task = await bert.render(one=FRAME)
    await anna.run_background_tasks()
    await lose_frame(anna, with_record=True)
    bert.go_offline()
    await anna.run_background_tasks()
    bert.go_online()
    await anna.run_background_tasks()
    assert await status_of(anna, task) is TaskStatus.COMPLETED
    assert anna.output_files() == {"one.png": FRAME}


async def test_a_machine_that_has_only_just_gone_may_still_bring_a_frame(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task(after=[1]))
    task = await bert.render(one=FRAME)
    await anna.run_background_tasks()
    await lose_frame(anna)
    monkeypatch.setattr(anna.farm.manager.workers.files, "check_nodes", lambda _: False)
    bert.go_offline()  # between two of the manager's checks
    await anna.run_background_tasks()
    assert await status_of(anna, task) is TaskStatus.COMPLETED


async def test_the_journal_blames_no_person_for_a_lost_frame(trio: list[Member]) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task(after=[1]))
    task = await bert.render(one=FRAME)
    await anna.run_background_tasks()
    await lose_frame(anna, bert)
    with requested_by(Requester("", "anna")):  # as for each request of a node
        await anna.farm.manager.output_tracking.record_locations(
            anna.id, [FileLocation(*task, 1, ReplicaState.GONE)], clock.fresh_request_id()
        )
    assert await status_of(anna, task) is TaskStatus.QUEUED
    entries = await Journal(anna.farm.reads).lines(JournalQuery())
    assert not [one for one in entries if "requeued" in one.what]


async def test_a_task_soon_names_the_result_that_is_only_on_a_machine_that_is_off(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(download, "STRANDED_TIMEOUT_S", 0)
    anna, bert, _ = trio
    await anna.submit(Task(), Task(after=[1]))
    await bert.render(one=FRAME)
    bert.go_offline()
    with pytest.raises(TemporarilyUnavailable, match=r"that is connected has “one\.png”"):
        await asyncio.wait_for(anna.render(video=b"a video"), IDLE_TIMEOUT_S / 2)


async def test_a_task_is_soon_returned_if_the_machine_with_its_job_has_just_gone(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(download, "STRANDED_TIMEOUT_S", 0)
    anna, bert, _ = trio
    await anna.submit(Task())
    _, request = await bert.start_task()
    anna.go_offline()
    opening = bert.transfers.task_files.open(request, ignore_progress)
    with pytest.raises(NoSource):
        await asyncio.wait_for(opening, IDLE_TIMEOUT_S / 2)
