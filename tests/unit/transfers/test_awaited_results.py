"""A job gets the results of the job that it waits for, as far as its scene reads them."""

import asyncio
import hashlib
from collections.abc import Sequence

import msgspec
import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused, TemporarilyUnavailable
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.farm.jobs import JobDependency
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.rules.files.awaited_results import LIST_PLACE, AwaitedFiles, saved_folders
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.transfers import download
from flamenco_p2p.transfers.retention import RetentionFinder
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.queue.test_conditions import change
from tests.unit.manager.small_farm import Task
from tests.unit.transfers.farm_with_transfers import Member, ignore_progress
from tests.unit.transfers.test_local_task_files import below

pytestmark = pytest.mark.on_windows


async def chain(artist: Member, names: str = r"\d\.png", *, by_frame: bool = False) -> JobId:
    """Submit two jobs of two frames; return the second, which has an old copy of frame 1."""
    first = await artist.submit(Task(name="render-1"), Task(name="render-2"))
    listed = AwaitedFiles(
        job_id=format_id(first), job_name="shot", folder="shot", place="in", names=names,
        needed="“in/1.png”",
    )  # fmt: skip
    files = {LIST_PLACE: msgspec.json.encode([listed]), "in/1.png": b"old"}
    second = await artist.submit(Task(name="comp-2"), Task(name="comp-1"), files=files)
    await change(artist.farm, second, after=(JobDependency(first, by_frame),))
    return second


async def frames_of_next_task(member: Member) -> dict[str, bytes]:
    _, request = await member.start_task()
    folders = await member.transfers.task_files.open(request, ignore_progress)
    found = await asyncio.to_thread(below, f"{folders.checkout}/in")
    await member.transfers.task_files.close(request)
    return found


async def render_both(member: Member) -> None:
    await member.render(**{"shot/1": b"one", "shot/depth": b"unread"})
    await member.render(**{"shot/2": b"two"})


async def test_results_from_another_machine_replace_old_files(trio: list[Member]) -> None:
    anna, bert, carl = trio
    await chain(anna)
    await render_both(bert)
    assert await frames_of_next_task(carl) == {"1.png": b"one", "2.png": b"two"}


async def test_frame_by_frame_a_task_gets_its_own_frames_and_leaves_no_folder(
    trio: list[Member],
) -> None:
    anna, bert, carl = trio
    await chain(anna, by_frame=True)
    await render_both(bert)
    assert await frames_of_next_task(carl) == {"1.png": b"old", "2.png": b"two"}
    assert not await asyncio.to_thread(below, carl.folder / "work/inputs")


async def test_a_job_soon_says_that_the_frames_before_are_on_a_machine_that_is_off(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(download, "STRANDED_TIMEOUT_S", 0)
    anna, bert, carl = trio
    job = await chain(anna, by_frame=True)
    await render_both(bert)
    bert.go_offline()
    _, request = await carl.start_task()
    opening = carl.transfers.task_files.open(request, ignore_progress)
    with pytest.raises(TemporarilyUnavailable, match=r"that is connected has “2\.png”"):
        await asyncio.wait_for(opening, download.IDLE_TIMEOUT_S / 2)
    manager, back = anna.farm.manager, TaskUpdate(task_status=TaskStatus.QUEUED, activity="Missing")
    manager.workers.files.check_nodes(clock.steady_s())
    await manager.dispatch.report(carl._worker, request.task, back)
    _, (reason,) = await manager.job_reports.why_job(job)
    assert "needs earlier results, but " in reason.sentence


async def test_the_frames_of_the_job_before_are_read_only_once(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, carl = trio
    await chain(anna, by_frame=True)
    await render_both(bert)
    read: list[str] = []

    def frames(text: str) -> Sequence[int]:
        read.append(text)
        return listed_frames(text)

    monkeypatch.setattr("flamenco_p2p.store.reads.files.listed_frames", frames)
    assert await frames_of_next_task(carl) == await frames_of_next_task(carl)
    assert read == ["1", "2", "2", "2"]  # of both awaited tasks, and twice of the waiting one


async def test_a_task_fails_without_its_files_unless_it_continues_anyway(
    trio: list[Member],
) -> None:
    anna, bert, carl = trio
    job = await chain(anna, r"beauty\d\.png")
    await render_both(bert)
    with pytest.raises(Refused, match=r"“shot” has not made “in/1\.png”"):
        await frames_of_next_task(carl)
    await change(anna.farm, job, after=())
    assert await frames_of_next_task(carl) == {"1.png": b"old"}


async def test_the_artists_machine_keeps_delivered_results_for_the_waiting_job(
    trio: list[Member],
) -> None:
    anna, bert, _ = trio
    await chain(anna)
    await render_both(bert)
    await anna.run_background_tasks()
    kept = await RetentionFinder(anna.id, FileReads(anna.farm.reads), anna.blobs, tuple).find()
    assert anna.output_files()["shot/2.png"] == b"two"
    assert Blob(hashlib.sha256(b"two").hexdigest(), 3) in kept


@pytest.mark.parametrize(
    ("settings", "folders"),
    [
        ({"render_output_path": "{outputs}/shot/today/####"}, ("shot/today",)),
        ({"render_output_path": "{outputs}/a/{layer}/#", "node_folders": "x=z"}, ("a", "z")),
        ({"node_folders": "x=.&y=", "other_files": "mist/m_####.exr"}, ("", "mist")),
        ({"render_output_path": "{outputs}/shot {v2}/today/#"}, ("shot {v2}/today",)),
        ({"result": "{outputs}/cache"}, ()),
    ],
)
def test_only_the_folders_into_which_a_job_saves_are_awaited(settings, folders) -> None:
    assert saved_folders(settings, "shot {v2}") == folders
