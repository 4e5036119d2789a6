"""Results are delivered, sooner or later."""

import asyncio
import sqlite3
from contextlib import closing
from io import BytesIO
from pathlib import Path
from types import SimpleNamespace
from zipfile import ZipFile

import pytest
from msgspec import msgpack

from flamenco_p2p import clock
from flamenco_p2p.api.files import outputs
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, format_id
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskStatus
from flamenco_p2p.store.local import output_folders
from flamenco_p2p.transfers import delivery, download
from flamenco_p2p.transfers.context import TransferContext
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm
from tests.unit.transfers.farm_with_transfers import Member
from tests.unit.worker.test_process import until

pytestmark = pytest.mark.on_windows


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Try again at once."""
    monkeypatch.setattr(delivery, "FIRST_PAUSE_S", 0.0)


async def restart_delivery(member: Member) -> None:
    """Let it forget all that is not stored."""
    await member.transfers.location_reporter.send_pending()
    known = member.transfers.delivery
    context = TransferContext(
        member.id, "linux", known._up, known._files, member.blobs, known._workspaces, member.homes,
        known._downloader, known._disk_cache, known._report,
    )  # fmt: skip
    member.transfers.delivery = delivery.Delivery(context, known._title)
    await member.transfers.delivery.deliver()


async def test_results_of_other_nodes_are_delivered(farm: SmallFarm, trio: list[Member]) -> None:
    anna, bert, carl = trio
    job = await anna.submit(Task(), Task())
    await bert.render(one=b"1")
    await carl.render(two=b"2", three=b"3")
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"1", "two.png": b"2", "three.png": b"3"}
    assert (await farm.manager.files.count_results(job)).delivered == 3


async def test_a_finished_task_is_delivered_without_reading_all_undelivered_ones(
    farm: SmallFarm, trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(delivery, "CHECK_EVERY_S", 3600.0)
    anna, bert, carl = trio
    await anna.submit(Task(), Task())
    await bert.render(one=b"1")
    bert.go_offline()
    await anna.run_background_tasks()
    bert.go_online()
    farm.bus.subscribe(anna.transfers.delivery.on_event)
    async with asyncio.timeout(60), asyncio.TaskGroup() as group:
        running = group.create_task(anna.transfers.delivery.run())
        await carl.render(two=b"2")
        await until((anna.frames / "two.png").exists)
        running.cancel()
    assert not (anna.frames / "one.png").exists(), "it waits for the next check of all results"


async def test_results_are_delivered_once_the_artists_node_is_online(trio: list[Member]) -> None:
    anna, bert, carl = trio
    await anna.submit()
    for member in (bert, carl):
        await member.run_background_tasks()
    anna.go_offline()
    await bert.render(one=b"1")
    await carl.run_background_tasks()
    bert.go_offline()
    anna.go_online()
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"1"}


async def test_results_of_an_offline_node_do_not_hold_up_others(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, carl = trio
    job = await anna.submit(Task(), Task())
    await bert.render(one=b"1")
    await carl.render(two=b"2")
    bert.go_offline()
    await anna.run_background_tasks()
    assert anna.output_files() == {"two.png": b"2"}
    assert not anna.transfers.problem, "this machine has no problem"
    bert.go_online()
    await anna.run_background_tasks()
    assert (await farm.manager.files.count_results(job)).delivered == 2


async def test_a_read_only_output_folder_is_reported_until_it_is_writable(
    trio: list[Member],
) -> None:
    anna, bert, _ = trio
    await anna.submit()
    await bert.render(one=b"1")
    await asyncio.to_thread(anna.frames.write_text, "a file, not a folder")
    for _ in range(2):
        await anna.run_background_tasks()
        assert "Results cannot be delivered" in anna.transfers.problem
    await asyncio.to_thread(anna.frames.unlink)
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"1"}
    assert not anna.transfers.problem


async def test_people_are_told_when_an_output_folder_has_disappeared(
    trio: list[Member], tmp_path: Path
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task())
    await bert.render(one=b"1")
    await anna.run_background_tasks()
    assert not anna.transfers.problem
    anna.frames.rename(tmp_path / "good ones")
    await bert.render(two=b"2")
    await anna.run_background_tasks()
    assert anna.output_files() == {"two.png": b"2"}
    assert f"“{anna.frames}” was renamed or deleted" in anna.transfers.problem
    (tmp_path / "good ones/one.png").rename(anna.frames / "one.png")
    await anna.run_background_tasks()
    assert not anna.transfers.problem


async def test_a_deleted_folder_is_no_problem_if_all_frames_are_rendered_again(
    trio: list[Member], tmp_path: Path
) -> None:
    anna, bert, _ = trio
    job = await anna.submit(Task(), Task())
    for name in ("one", "two"):
        await bert.render(**{name: b"1"})
    await anna.run_background_tasks()
    anna.frames.rename(tmp_path / "old")
    await anna.farm.manager.job_control.requeue(job, "", clock.fresh_request_id())
    await bert.render(one=b"2")
    await anna.run_background_tasks()
    assert (anna.output_files(), anna.transfers.problem) == ({"one.png": b"2"}, "")


@pytest.mark.parametrize("lost", ["long", "long/take 2"])
async def test_people_are_told_when_a_folder_in_the_output_folder_has_disappeared(
    trio: list[Member], tmp_path: Path, lost: str
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task(), Task())
    await bert.render(**{"long/take 2/1": b"1"})
    await bert.render(**{"long/take 21/1": b"1"})
    await anna.run_background_tasks()
    assert not anna.transfers.problem, "the folders are new"
    (anna.frames / lost).rename(tmp_path / "good ones")
    await bert.render(**{"long/take 2/2": b"2"})
    await anna.run_background_tasks()
    assert anna.output_files()["long/take 2/2.png"] == b"2"
    assert f"“{anna.frames / lost}” was renamed or deleted" in anna.transfers.problem


async def test_the_notice_names_the_renamed_folder_and_not_one_inside_it(
    trio: list[Member], tmp_path: Path
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task(), Task())
    await bert.render(**{"night/1": b"1", "night/passes/1": b"1"})
    await anna.run_background_tasks()
    (anna.frames / "night").rename(tmp_path / "good ones")
    for path in ("night/2", "night/passes/3"):
        await bert.render(**{path: b"2"})
        await anna.run_background_tasks()
    assert f"“{anna.frames / 'night'}” was renamed or deleted" in anna.transfers.problem


async def test_each_job_has_its_own_notice_of_a_lost_folder_until_its_results_are_fetched(
    trio: list[Member], tmp_path: Path
) -> None:
    anna, bert, _ = trio
    first, second = [await anna.submit(Task(), Task()) for _ in range(2)]
    other = await anna.submit()
    for job, folder in ((first, "a"), (second, "b")):
        assert (await bert.render(**{f"{folder}/1": b"1"})).job == job
        await anna.run_background_tasks()
        (anna.frames / folder).rename(tmp_path / folder)
        await bert.render(**{f"{folder}/2": b"2"})
        await anna.run_background_tasks()
    problem_of = anna.transfers.problem_of
    assert f"“{anna.frames / 'a'}”" in problem_of(first)
    assert f"“{anna.frames / 'b'}”" in problem_of(second)
    assert anna.transfers.problem == f"{problem_of(first)} {problem_of(second)}"
    assert not problem_of(other)
    await anna.transfers.delivery.forget_lost_folder(first)
    await anna.run_background_tasks()
    assert not problem_of(first)
    assert anna.transfers.problem == problem_of(second)


async def test_all_unfinished_jobs_with_results_in_a_lost_folder_have_a_notice(
    trio: list[Member], tmp_path: Path
) -> None:
    """The second one finds the folder that was created for the first one."""
    anna, bert, carl = trio
    done = await anna.submit()
    await bert.render(**{"a/0": b"0"})
    later, sooner = [await anna.submit(Task(), Task()) for _ in range(2)]
    await bert.render(**{"a/1": b"1"})
    await carl.start_task()
    await bert.render(**{"a/2": b"2"})
    await anna.run_background_tasks()
    (anna.frames / "a").rename(tmp_path / "a")
    assert (await bert.render(**{"a/3": b"3"})).job == sooner
    await anna.run_background_tasks()
    assert "was renamed or deleted" in anna.transfers.problem_of(sooner)
    assert "was renamed or deleted" in anna.transfers.problem_of(later)
    assert not anna.transfers.problem_of(done)


async def test_a_job_replaces_its_own_frames_after_a_backup_of_the_records_was_restored(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    await anna.submit()
    task = await bert.render(one=b"old")
    await anna.run_background_tasks()
    with closing(sqlite3.connect(anna.folder / "homes.db", isolation_level=None)) as db:
        db.execute("DELETE FROM delivered")  # as in a backup from before the delivery
    await farm.manager.job_control.set_task_status(
        task, TaskStatus.QUEUED, "again", clock.fresh_request_id()
    )
    await bert.render(one=b"newer")
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"newer"}


async def test_nothing_is_delivered_to_an_empty_mount_point(
    trio: list[Member], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = trio
    monkeypatch.setattr(output_folders, "mount_of", lambda _: tmp_path)  # like a mounted disk
    await anna.submit()
    await bert.render(one=b"1")
    await anna.run_background_tasks()
    assert anna.output_files() == {}
    assert f"nothing is mounted at “{tmp_path}”" in anna.transfers.problem


async def test_downloaded_results_are_delivered_without_their_source(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    job = await anna.submit()
    await bert.render(one=b"1")
    await asyncio.to_thread(anna.frames.write_text, "a file, not a folder")
    await anna.transfers.delivery.deliver()
    bert.go_offline()
    await asyncio.to_thread(anna.frames.unlink)
    await anna.transfers.delivery.deliver()
    assert anna.output_files() == {"one.png": b"1"}
    await anna.transfers.location_reporter.send_pending()
    assert (await farm.manager.files.count_results(job)).delivered == 1, (
        "otherwise it is rendered again"
    )


async def test_a_result_that_is_too_large_does_not_hold_up_others(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task())
    given, _ = await bert.start_task()
    (worker,) = await farm.reads.workers()
    take = farm.manager.dispatch.report
    huge = OutputFile("huge.png", "ab" * 32, 1 << 62)
    await take(worker.id, given.task, TaskUpdate(attempt=format_id(given.attempt), files=(huge,)))
    done = TaskUpdate(attempt=format_id(given.attempt), task_status=TaskStatus.COMPLETED)
    await take(worker.id, given.task, done)
    await bert.render(one=b"1")
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"1"}
    assert "Results cannot be delivered" in anna.transfers.problem


async def test_a_job_cannot_use_the_folder_id_of_another_job(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    job = await farm.shown(await anna.submit())
    await anna.run_background_tasks()
    assert job.spec.checkout is not None
    await anna.submit(home_id=job.spec.checkout.folder_id)
    await bert.render(one=b"1")
    await bert.render(two=b"2")
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"1"}
    assert "does not know the job's output folder" in anna.transfers.problem


async def test_all_results_follow_as_soon_as_the_folder_is_mended(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task())
    await bert.render(one=b"1")
    await bert.render(two=b"2")
    await asyncio.to_thread(anna.frames.write_text, "a file, not a folder")
    monkeypatch.setattr(delivery, "FIRST_PAUSE_S", 3600.0)  # as after many tries
    await anna.transfers.delivery.deliver()
    monkeypatch.setattr(delivery, "FIRST_PAUSE_S", 0.0)
    await asyncio.to_thread(anna.frames.unlink)
    for _ in range(2):
        await anna.transfers.delivery.deliver()
    assert anna.output_files() == {"one.png": b"1", "two.png": b"2"}
    assert not anna.transfers.problem


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_people_learn_of_other_names_until_they_fetch_or_delete_the_results(
    farm: SmallFarm, trio: list[Member], is_deleted: bool
) -> None:
    anna, bert, _ = trio
    job = await anna.submit()
    await asyncio.to_thread(anna.frames.mkdir, exist_ok=True)
    await asyncio.to_thread((anna.frames / "one.png").write_text, "of another job")
    await bert.render(one=b"1")
    await anna.transfers.delivery.deliver()
    away = anna.frames.rename(anna.frames.with_name("on a disk that is away"))
    await restart_delivery(anna)
    assert not anna.transfers.problem_of(job)
    away.rename(anna.frames)
    await anna.transfers.delivery.deliver()
    assert "one (farm).png" in anna.transfers.problem_of(job)
    name = (await farm.shown(job)).spec.name
    assert f"results of “{name}”" in anna.transfers.problem
    await farm.job(Task(), name=name)
    assert f"results of “{name} v1”" in anna.transfers.problem
    if is_deleted:
        await asyncio.to_thread((anna.frames / "one (farm).png").unlink)
        await anna.transfers.delivery.deliver()
    else:
        await anna.transfers.delivery.forget_lost_folder(job)
    assert not anna.transfers.problem
    await restart_delivery(anna)
    assert not anna.transfers.problem


@pytest.mark.parametrize("is_changed", [False, True])
async def test_a_frame_that_gets_its_own_name_leaves_no_unchanged_copy(farm, trio, is_changed):
    anna, bert, _ = trio
    job = await anna.submit()
    anna.frames.mkdir(exist_ok=True)
    (anna.frames / "one.png").write_text("in the way")
    await bert.render(one=b"old")
    await anna.run_background_tasks()
    (anna.frames / "one.png").unlink()
    kept = {"one (farm).png": b"own"} if is_changed else {}
    for name, content in kept.items():
        (anna.frames / name).write_bytes(content)
    await farm.manager.job_control.requeue(job, "", clock.fresh_request_id())
    await bert.render(one=b"new")
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"new", **kept}


async def test_only_a_canceled_job_itself_tells_of_its_other_names(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    job = await anna.submit(Task(), Task())
    await asyncio.to_thread(anna.frames.mkdir, exist_ok=True)
    await asyncio.to_thread((anna.frames / "one.png").write_text, "new")
    await bert.render(one=b"old")
    await anna.transfers.delivery.deliver()
    await farm.manager.job_control.set_job_status(
        job, JobStatus.CANCELED, "", clock.fresh_request_id()
    )
    await anna.transfers.delivery.deliver()
    assert anna.output_files() == {"one.png": b"new", "one (farm).png": b"old"}
    assert not anna.transfers.problem
    assert "one (farm).png" in anna.transfers.problem_of(job)


OVERWRITE = b'{"overwrite": true}'


async def submit_twice(anna: Member, **second) -> None:
    """Submit two jobs for the same folder."""
    await anna.submit(settings=OVERWRITE)
    first_ms = clock.now_ms()
    await until(lambda: clock.now_ms() > first_ms)
    await anna.submit(**second)


@pytest.mark.parametrize(
    ("settings", "expected"),
    [(OVERWRITE, {"one.png": b"new"}), (b"{}", {"one.png": b"old", "one (farm).png": b"new"})],
)
async def test_overwrite_replaces_frames_that_an_earlier_job_delivers_after_the_submission(
    trio: list[Member], settings: bytes, expected: dict[str, bytes]
) -> None:
    anna, bert, _ = trio
    await submit_twice(anna, settings=settings)
    for content in (b"old", b"new"):
        await bert.render(one=content)
        await anna.run_background_tasks()
    assert anna.output_files() == expected


async def test_overwrite_sets_a_frame_aside_that_was_changed_since(trio: list[Member]) -> None:
    anna, bert, _ = trio
    await submit_twice(anna, settings=OVERWRITE)
    await bert.render(one=b"old")
    await anna.run_background_tasks()
    (anna.frames / "one.png").write_bytes(b"own")
    await bert.render(one=b"new")
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"new", "one.png.old": b"own"}


async def test_a_slower_earlier_job_replaces_no_frame_of_a_later_one(trio: list[Member]) -> None:
    anna, bert, _ = trio
    await submit_twice(anna, settings=OVERWRITE, priority=99)
    for content in (b"new", b"old"):
        await bert.render(one=content)
        await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"new", "one (farm).png": b"old"}


@pytest.mark.parametrize("way", ["canceled", "deleted"])
async def test_late_frames_of_a_withdrawn_job_are_not_saved_beside_those_of_a_later_one(
    trio: list[Member], way: str
) -> None:
    anna, bert, _ = trio
    job = await anna.submit(Task(name="first"), Task(name="second"), settings=OVERWRITE)
    first_ms = clock.now_ms()
    await until(lambda: clock.now_ms() > first_ms)
    await anna.submit(settings=OVERWRITE, priority=99)
    await bert.render(one=b"new", two=b"wrong")
    await anna.run_background_tasks()
    (anna.frames / "two.png").unlink()
    await bert.render(one=b"old", two=b"only")
    canceled = jd.SetDesiredState(job=job, desired=DesiredState.CANCELED, activity="")
    deleted = jd.SetDeleted(job=job, deleted=True)
    await anna.farm.replica.propose(canceled if way == "canceled" else deleted)
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"new", "two.png": b"only"}


async def render_a_wrong_version(anna, bert, *tasks):
    """The folder has a good frame, which the undelivered frames of this job would replace."""
    await anna.submit(settings=OVERWRITE)
    await bert.render(one=b"good")
    await anna.run_background_tasks()
    first_ms = clock.now_ms()
    await until(lambda: clock.now_ms() > first_ms)
    job = await anna.submit(*tasks, settings=OVERWRITE)
    await bert.render(one=b"pink", two=b"free")
    return job


@pytest.mark.parametrize("way", ["canceled", "deleted"])
async def test_a_withdrawn_job_replaces_no_file_until_it_is_wanted_again(
    trio: list[Member], way: str
) -> None:
    anna, bert, _ = trio
    control, request = anna.farm.manager.job_control, clock.fresh_request_id
    job = await render_a_wrong_version(anna, bert, *[Task()] * (2 if way == "canceled" else 1))
    if way == "canceled":
        await control.set_job_status(job, JobStatus.CANCELED, "", request())
    else:
        await control.set_deleted(job, request(), deleted=True)
    for _ in range(2):
        await anna.run_background_tasks()
        assert anna.output_files() == {"one.png": b"good", "two.png": b"free"}
        assert "one.png" in anna.transfers.problem_of(job)
        assert not anna.transfers.problem
        await restart_delivery(anna)
    if way == "canceled":
        await control.requeue(job, "", request())
    else:
        await control.set_deleted(job, request(), deleted=False)
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"pink", "two.png": b"free"}
    (anna.frames / "one.png").unlink()
    await anna.run_background_tasks()
    assert anna.output_files() == {"two.png": b"free"}, "it is delivered once"
    assert not anna.transfers.problem_of(job)


async def test_a_canceled_job_does_not_even_replace_its_own_frames(trio: list[Member]) -> None:
    anna, bert, _ = trio
    control, request = anna.farm.manager.job_control, clock.fresh_request_id
    job = await anna.submit(Task(), Task())
    task = await bert.render(one=b"good")
    await anna.run_background_tasks()
    await control.set_task_status(task, TaskStatus.QUEUED, "", request())
    assert await bert.render(one=b"pink") == task
    await control.set_job_status(job, JobStatus.CANCELED, "", request())
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"good"}


async def test_a_finished_job_that_is_deleted_for_good_neither_replaces_nor_loses_a_frame(
    trio: list[Member],
) -> None:
    anna, bert, _ = trio
    job = await render_a_wrong_version(anna, bert)
    await anna.farm.manager.job_control.delete(job, clock.fresh_request_id())
    await anna.run_background_tasks()
    assert anna.output_files() == {
        "one.png": b"good",
        "one (farm).png": b"pink",
        "two.png": b"free",
    }


async def render_in_two_parts(trio: list[Member], tmp_path: Path, *tasks: Task) -> None:
    """Bert's picture is delivered, but Carl's counts."""
    anna, bert, carl = trio
    job = await anna.submit(*tasks)
    (tmp_path / "other").mkdir()
    async with small_farm(tmp_path / "other") as other:
        await other.merge(anna.farm)
        blob = await asyncio.to_thread(carl.blobs.put_pieces, [b"first"])
        work = {"job": job, "task": 1, "worker": await other.worker("carl", node=carl.id)}
        work["attempt"] = clock.fresh_attempt_id()
        await other.replica.propose(jd.AssignTask(**work))
        files = (OutputFile("one.png", *blob),)
        await other.replica.propose(jd.CompleteWithResults(**work, activity="", files=files))
        await bert.render(one=b"second")
        await anna.run_background_tasks()
        assert anna.output_files() == {"one.png": b"second"}
        await anna.farm.merge(other)


async def test_the_folder_gets_the_picture_that_counts_after_a_merge(trio, tmp_path) -> None:
    await render_in_two_parts(trio, tmp_path)
    await trio[0].run_background_tasks()
    assert trio[0].output_files() == {"one.png": b"first"}


async def test_a_video_is_not_made_from_a_picture_that_does_not_count(trio, tmp_path, monkeypatch):
    monkeypatch.setitem(download.Downloader.fetch.__kwdefaults__, "idle_timeout_s", 0.0)
    _, bert, carl = trio
    await render_in_two_parts(trio, tmp_path, Task(), Task(after=(1,)))
    carl.go_offline()
    with pytest.raises(TemporarilyUnavailable, match=r"one\.png"):
        await bert.render(video=b"of his own picture")


async def test_frames_that_two_parts_have_added_are_one(trio: list[Member]) -> None:
    anna, bert, _ = trio
    job = await anna.submit(Task(name="render-1"), type="simple-blender-render")
    await bert.render(one=b"1")
    for epoch, no, name in ((2, 9, "render-2-3"), (3, 0, "render-3-4")):
        added = msgpack.encode(
            ([(FIRST_ADDED_TASK + no, name, "blender", 60 - epoch, 2, b"[]")], [])
        )
        extension = jd.ExtendJob(job=job, payload=added, again=(), epoch=epoch, activity="")
        await anna.farm.replica.propose(extension)
    await bert.render(two=b"2", three=b"first")
    first_ms = clock.now_ms()
    await until(lambda: clock.now_ms() > first_ms)
    await bert.render(three=b"last", four=b"4")
    await anna.run_background_tasks()
    expected = {"one.png": b"1", "two.png": b"2", "three.png": b"last", "four.png": b"4"}
    assert anna.output_files() == expected
    frames = (await anna.farm.shown(job)).frames
    assert (frames.done, frames.total, frames.noun) == (4, 4, "frame")
    node = SimpleNamespace(manager=anna.farm.manager, transfers=anna.transfers, blobs=anna.blobs)
    content = b"".join([part async for part in outputs._archive(node, {job: ""}, "")])
    with ZipFile(BytesIO(content)) as archive:
        assert {name: archive.read(name) for name in archive.namelist()} == expected


async def test_the_later_job_gets_the_names_of_frames_that_arrive_together(
    trio: list[Member],
) -> None:
    anna, bert, _ = trio
    await submit_twice(anna, settings=OVERWRITE)
    names = [*map(str, range(20))]
    for content in (b"old", b"new"):
        await bert.render(**dict.fromkeys(names, content))
    await anna.run_background_tasks()
    files = anna.output_files()
    assert {files[f"{name}.png"] for name in names} == {b"new"}
