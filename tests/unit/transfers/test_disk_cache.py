"""Which files are deleted when the disk is full, and which are always kept."""

import asyncio
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.common.machine.own_folders import make_folder, own_folders_in
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.job_decisions import RemoveJob
from flamenco_p2p.files.blobs import staging, store
from flamenco_p2p.files.blobs.checkouts import iterate_blobs
from flamenco_p2p.files.blobs.staging import PartialBlob
from flamenco_p2p.rules.files.placement import (
    DISK_FULL_BYTES,
    RESERVED_FREE_BYTES,
    DiskQuota,
    disk_quota,
)
from flamenco_p2p.transfers import disk_cache, local_task_files
from flamenco_p2p.transfers.disk_cache import DiskFull, DiskShareFull
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.transfers.farm_with_transfers import SCENE, Member, ignore_progress

pytestmark = pytest.mark.on_windows

QUOTA = 10_000
PLENTY = 1 << 50

Disk = Callable[[int], None]


@pytest.fixture(autouse=True)
def disk(monkeypatch: pytest.MonkeyPatch) -> Disk:
    """Limit the files of jobs to 10 kB. Returns a function that sets the free space."""
    free = [PLENTY]

    def small(*, used_bytes: int, **_: int) -> DiskQuota:
        return DiskQuota(used_bytes, QUOTA, free[0])

    monkeypatch.setattr(disk_cache, "disk_quota", small)
    return lambda left: free.__setitem__(0, left)


async def store_old(member: Member, size: int, *, days_ago: float) -> Blob:
    """Store bytes on a node whose last use was some days ago."""
    blob = await asyncio.to_thread(member.blobs.put_pieces, [os.urandom(size)])
    await asyncio.to_thread(age, member, blob, days_ago)
    return blob


def age(member: Member, blob: Blob, days: float) -> None:
    """Change the last use of a blob to some days ago."""
    path = Path(member.blobs.path(blob))
    ago_ns = round(days * 86_400) * 10**9
    state = path.stat()
    os.utime(path, ns=(state.st_atime_ns - ago_ns, state.st_mtime_ns - ago_ns))


async def has(member: Member, *blobs: Blob) -> list[bool]:
    """Return which blobs a node has."""
    return await asyncio.to_thread(lambda: [member.blobs.has(blob) for blob in blobs])


async def age_all(member: Member) -> list[Blob]:
    """Change the last use of all blobs of a node to long ago; return them."""

    def act() -> list[Blob]:
        blobs = list(iterate_blobs(member.blobs, lambda: False))
        for blob in blobs:
            age(member, blob, 2)
        return blobs

    return await asyncio.to_thread(act)


async def make_room_for_replica(member: Member, size: int) -> None:
    async with member.transfers.disk_cache.room_for([Blob("ab" * 32, size)], is_urgent=False):
        pass


def large_scene() -> dict[str, bytes]:
    """Return the files of a job that fills most of a node's share."""
    return {"scene.blend": os.urandom(6000)}


async def test_the_longest_unused_blobs_are_deleted_first(
    trio: list[Member],
) -> None:
    anna, *_ = trio
    blobs = [await store_old(anna, 3000, days_ago=days) for days in (1, 3, 2)]
    await anna.transfers.disk_cache.make_room(4000)
    assert await has(anna, *blobs) == [True, False, True]


async def test_nothing_is_deleted_for_a_job_that_cannot_fit(trio: list[Member]) -> None:
    anna, *_ = trio
    blobs = [await store_old(anna, 3000, days_ago=days) for days in (1, 3)]
    with pytest.raises(DiskShareFull) as caught:
        await anna.transfers.disk_cache.make_room(QUOTA + 1)
    assert (caught.value.needed_bytes, caught.value.spare_bytes) == (QUOTA + 1, QUOTA)
    assert await has(anna, *blobs) == [True, True]


async def test_files_of_a_running_submission_stay(trio: list[Member]) -> None:
    anna, *_ = trio
    with anna.transfers.disk_cache.keep_incoming():
        blob = await store_old(anna, 9000, days_ago=0)
        with pytest.raises(DiskShareFull):
            await anna.transfers.disk_cache.make_room(4000)
    await anna.transfers.disk_cache.make_room(4000)
    assert await has(anna, blob) == [False]


async def test_an_upload_without_a_node_is_refused_if_the_disk_is_full(
    trio: list[Member],
) -> None:
    anna, *_ = trio
    given = await store_old(anna, 6000, days_ago=1)
    async with FarmClient(anna.url) as client:
        with pytest.raises(FarmSaid, match="“anna” has no room"):
            await client.needed_files([Blob("ab" * 32, 7000)], for_s=2 * 86_400)
        assert await has(anna, given) == [True], "it belongs to the same job"


async def test_an_upload_without_new_files_needs_no_space(
    trio: list[Member],
) -> None:
    anna, *_ = trio
    given = await store_old(anna, QUOTA + 1, days_ago=0)
    async with FarmClient(anna.url) as client:
        assert (await client.needed_files([given])).files == ()
    await anna.transfers.disk_cache.make_room(0)


async def test_files_that_no_job_needs_make_room_even_if_they_were_used_recently(
    trio: list[Member],
) -> None:
    anna, *_ = trio
    recent = await store_old(anna, 4000, days_ago=0.001)
    old = await store_old(anna, 4000, days_ago=1)
    await anna.transfers.disk_cache.make_room(5000)
    assert await has(anna, recent, old) == [True, False]
    await anna.transfers.disk_cache.make_room(9000)
    assert await has(anna, recent) == [False]


async def test_results_stay_until_the_farm_knows_them(trio: list[Member]) -> None:
    anna, *_ = trio
    result = await store_old(anna, 9000, days_ago=1)
    anna.transfers.disk_cache.retention.unreported_since_s = lambda: 0.0
    with pytest.raises(DiskShareFull, match="no room for the job's files"):
        await anna.transfers.disk_cache.make_room(4000)
    assert await has(anna, result) == [True]


async def test_the_artists_node_keeps_files_until_the_job_has_ended(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    await anna.submit()
    needed = await age_all(anna)
    with pytest.raises(DiskShareFull):
        await anna.transfers.disk_cache.make_room(QUOTA)
    assert all(await has(anna, *needed))
    await bert.render(one=b"1")
    await anna.run_background_tasks()
    await age_all(anna)
    await anna.transfers.disk_cache.make_room(QUOTA)
    assert not any(await has(anna, *needed))
    assert anna.output_files() == {"one.png": b"1"}


async def test_files_of_a_deleted_job_may_be_deleted(farm: SmallFarm, trio: list[Member]) -> None:
    anna, *_ = trio
    job = await anna.submit()
    files = await age_all(anna)
    await farm.replica.propose(RemoveJob(job=job))
    await anna.transfers.disk_cache.make_room(QUOTA)
    assert not any(await has(anna, *files))


async def test_a_third_replica_is_deleted_after_the_farm_knows(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, carl = trio
    job = await anna.submit(Task(), Task())
    for member in (bert, carl):
        _, request = await member.start_task()
        await member.transfers.task_files.open(request, ignore_progress)
        await member.transfers.task_files.close(request)
        await member.transfers.location_reporter.send_pending()
    assert {*await farm.manager.files.locations(job)} == {anna.id, bert.id, carl.id}
    for member in (bert, carl):
        await age_all(member)
    await make_room_for_replica(bert, QUOTA)
    assert {*await farm.manager.files.locations(job)} == {anna.id, carl.id}
    assert await bert.count_blobs() == 0
    with pytest.raises(DiskShareFull):
        await make_room_for_replica(carl, QUOTA)
    assert await carl.count_blobs() == len(SCENE) + 1, "otherwise only one node has them"


async def test_the_list_of_retained_jobs_is_cached(
    farm: SmallFarm, trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, *_ = trio
    job = await anna.submit()
    monkeypatch.setattr(disk_cache, "RETENTION_CACHE_S", 1e9)
    (kept,) = await anna.transfers.disk_cache.retained_jobs()
    assert (kept.job, kept.inputs_bytes > 0) == (job, True)
    await farm.replica.propose(RemoveJob(job=job))
    assert list(await anna.transfers.disk_cache.retained_jobs()) == [kept]
    monkeypatch.setattr(anna.transfers.disk_cache, "_next_retention_check_s", 0.0)
    assert not await anna.transfers.disk_cache.retained_jobs()


async def test_undelivered_results_stay(trio: list[Member]) -> None:
    anna, bert, _ = trio
    await anna.submit()
    await bert.render(one=os.urandom(9000))
    await age_all(bert)
    with pytest.raises(DiskShareFull):
        await bert.transfers.disk_cache.make_room(4000)
    await anna.run_background_tasks()
    await age_all(bert)
    await bert.transfers.disk_cache.make_room(4000)


async def test_a_full_disk_is_reported_before_a_task_starts(trio: list[Member], disk: Disk) -> None:
    anna, *_ = trio
    await anna.submit()
    _, request = await anna.start_task()
    disk(1000)
    with pytest.raises(DiskFull, match="disk is full"):
        await anna.transfers.task_files.open(request, ignore_progress)


async def test_a_task_may_fail_on_a_full_disk_without_blame(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    def filled(*, used_bytes: int, **_: int) -> DiskQuota:
        return DiskQuota(used_bytes, QUOTA, DISK_FULL_BYTES + 5000 - used_bytes)

    anna, *_ = trio
    monkeypatch.setattr(disk_cache, "disk_quota", filled)
    await store_old(anna, 9000, days_ago=1)
    with pytest.raises(DiskFull):
        await anna.transfers.task_files.require_free_disk()
    await anna.transfers.disk_cache.require_free_disk()
    await anna.transfers.task_files.require_free_disk()


async def test_the_batch_of_a_killed_node_is_deleted_at_once(trio: list[Member]) -> None:
    cache = trio[0].transfers.disk_cache
    outputs = Path(cache._workspaces._outputs)
    for name in ("attempt", "attempt-batch"):
        await asyncio.to_thread(make_folder, outputs / name, beside=True)
    await asyncio.to_thread(cache._delete_leftovers, 3600)
    left = await asyncio.to_thread(own_folders_in, outputs)
    assert [folder.name for folder in left] == ["attempt"]  # a restart continues it


async def test_a_second_copy_makes_room_for_a_task_and_is_fetched_again(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    first = await anna.submit(Task(), Task(), files=large_scene())
    await bert.render(one=b"1")
    await anna.submit(files=large_scene(), priority=90)
    assert (await bert.render(two=b"2")).job != first
    assert {*await farm.manager.files.locations(first)} == {anna.id}
    await bert.render(three=b"3")
    await anna.run_background_tasks()
    assert sorted(anna.output_files().values()) == [b"1", b"2", b"3"]


@pytest.mark.parametrize("trouble", ["offline", "emptied", "tables lag"])
async def test_a_copy_stays_unless_the_other_one_is_certain(
    farm: SmallFarm, trio: list[Member], trouble: str
) -> None:
    anna, bert, _ = trio
    job = await anna.submit(Task(), Task(), files=large_scene())
    await bert.render()
    files = await age_all(bert)
    if trouble == "offline":
        anna.go_offline()
    elif trouble == "emptied":
        await asyncio.to_thread(shutil.move, anna.blobs.stored_folder, anna.folder / "bin")
    else:
        bert.transfers.location_reporter.missed_waits = iter(range(100)).__next__
    with pytest.raises(DiskShareFull):
        await bert.transfers.disk_cache.make_room(6000)
    assert all(await has(bert, *files))
    await bert.transfers.location_reporter.send_pending()
    assert bert.id in await farm.manager.files.locations(job)


async def test_two_nodes_that_count_on_each_other_keep_a_copy(
    farm: SmallFarm, trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, *tight = trio
    job = await anna.submit(Task(), Task(), Task(), files=large_scene())
    both_have_asked = asyncio.Barrier(2)
    for member in tight:
        await member.render()

        async def ask_together(*question, ask=member.transfers.downloader.nodes_with_all):
            holders = await ask(*question)
            assert holders
            await both_have_asked.wait()
            return holders

        monkeypatch.setattr(member.transfers.downloader, "nodes_with_all", ask_together)
    anna.go_offline()
    tries = (member.transfers.disk_cache.make_room(QUOTA) for member in tight)
    assert DiskShareFull in map(type, await asyncio.gather(*tries, return_exceptions=True))
    for member in tight:
        await member.transfers.location_reporter.send_pending()
    holders = {member.id for member in tight if await member.count_blobs() == 2}
    assert holders
    assert {*await farm.manager.files.locations(job)} == {anna.id, *holders}


async def test_a_task_waits_for_the_room_that_a_running_one_uses(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, carl = trio
    files, requests = bert.transfers.task_files, []
    for member in (bert, carl):
        await anna.submit(files=large_scene())
        requests.append((await member.start_task())[1])
    await files.open(requests[0], ignore_progress)
    in_use = await age_all(bert)
    with monkeypatch.context() as patch:
        patch.setattr(local_task_files, "ROOM_WITHIN_S", 0.0)
        with pytest.raises(TemporarilyUnavailable, match="Other tasks or transfers"):
            await files.open(requests[1], ignore_progress)
    assert all(await has(bert, *in_use))
    until_ended = bert.blobs.holds.until_ended
    monkeypatch.setattr(
        bert.blobs.holds,
        "until_ended",
        lambda: asyncio.gather(until_ended(), files.close(requests[0])),
    )
    await files.open(requests[1], ignore_progress)


async def test_two_downloads_do_not_get_the_same_room(trio: list[Member]) -> None:
    async with trio[0].transfers.disk_cache.room_for([Blob("cd" * 32, 6000)], is_urgent=True):
        with pytest.raises(DiskShareFull):
            await make_room_for_replica(trio[0], 6000)
    await make_room_for_replica(trio[0], 6000)


async def test_an_upload_without_a_node_stays_only_until_its_job_has_ended(
    trio: list[Member],
) -> None:
    anna, bert, _ = trio
    scene, following = large_scene(), [Blob("ab" * 32, 6000)]
    await anna.submit(files=scene)  # an earlier job with the same files
    async with FarmClient(anna.url) as client:
        await bert.render()
        await client.needed_files(await age_all(anna))
        with pytest.raises(FarmSaid, match="no room"):
            await client.needed_files(following)
        await anna.submit(files=scene)
        await bert.render()
        await client.needed_files(following)


async def test_a_delivery_beyond_the_share_frees_the_disk(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    def tight(*, used_bytes: int, **_: int) -> DiskQuota:
        return DiskQuota(used_bytes, QUOTA, RESERVED_FREE_BYTES + 2 * QUOTA - used_bytes)

    monkeypatch.setattr(disk_cache, "disk_quota", tight)
    await store_old(trio[0], 9000, days_ago=0)
    await trio[0].transfers.disk_cache.make_room(2 * QUOTA, may_exceed_share=True)


async def test_an_interrupted_download_makes_room(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    partial = await asyncio.to_thread(PartialBlob, trio[0].blobs.staging, Blob("ab" * 32, 9000))
    await asyncio.to_thread(partial.close)
    cache = trio[0].transfers.disk_cache
    monkeypatch.setattr(disk_cache, "disk_quota", disk_quota)
    monkeypatch.setattr(
        cache, "_disk", lambda: (PLENTY, PLENTY * (not Path(partial.path).exists()))
    )
    await cache.make_room(9000)


async def test_a_task_joins_a_download_that_has_taken_the_last_room(
    trio: list[Member], disk: Disk
) -> None:
    cache, blobs = trio[0].transfers.disk_cache, [Blob("cd" * 32, 6000)]
    async with cache.room_for(blobs, is_urgent=False):
        disk(RESERVED_FREE_BYTES)
        async with cache.room_for(blobs, is_urgent=True):
            pass


@pytest.mark.parametrize("copied", ["inputs", "results"])
async def test_a_copy_that_does_not_fit_on_the_disk_displaces_the_cache(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch, copied: str
) -> None:
    anna, *_ = trio
    # Baked geometry is never linked.
    await anna.submit(files={"meta/1.json": bytes(6000)} if copied == "inputs" else {"a": b""})
    cached = await store_old(anna, 9000, days_ago=1)

    def disk_usage(_: Path) -> SimpleNamespace:
        return SimpleNamespace(
            total=PLENTY, free=DISK_FULL_BYTES + 9000 * (not anna.blobs.has(cached))
        )

    monkeypatch.setattr(disk_cache, "disk_quota", disk_quota)
    monkeypatch.setattr(staging, "MIN_FREE_BYTES", DISK_FULL_BYTES)
    monkeypatch.setattr(store, "clone", lambda *_: False)
    monkeypatch.setattr(shutil, "disk_usage", disk_usage)
    await anna.render(one=os.urandom(6000))
    assert await has(anna, cached) == [False]


async def test_copies_of_delivered_frames_make_room_for_the_rest_of_a_completed_job(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    def filled(*, used_bytes: int, **_: int) -> DiskQuota:
        return DiskQuota(used_bytes, PLENTY, RESERVED_FREE_BYTES + QUOTA - used_bytes)

    monkeypatch.setattr(disk_cache, "disk_quota", filled)
    anna, bert, carl = trio
    await anna.submit(Task(), Task())
    for worker, name in ((bert, "one"), (carl, "two")):
        await worker.render(**{name: os.urandom(6000)})
        await anna.run_background_tasks()
    assert anna.output_files().keys() == {"one.png", "two.png"}


async def test_frames_for_a_video_stay_while_the_artists_node_is_away(trio: list[Member]) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task(after=[1]))
    await bert.render(one=os.urandom(6000))
    await anna.run_background_tasks()
    anna.go_offline()
    with pytest.raises(DiskShareFull):
        await bert.transfers.disk_cache.make_room(6000)


def save_passes(member: Member, *sizes: int) -> list[Path]:
    """Save raw passes, of which the first ones are the longest unused."""
    (folder := member.transfers.disk_cache.raw_passes.path).mkdir(exist_ok=True)
    paths = [folder / f"{at:032}.exr" for at in range(len(sizes))]
    for at, (path, size) in enumerate(zip(paths, sizes, strict=True)):
        path.write_bytes(bytes(size))
        os.utime(path, (at, at))
    return paths


async def test_raw_passes_are_deleted_before_any_other_file(trio: list[Member]) -> None:
    anna, *_ = trio
    blob = await store_old(anna, 3000, days_ago=30)
    passes = await asyncio.to_thread(save_passes, anna, 3000, 3000)
    await anna.transfers.disk_cache.make_room(4000)
    assert [path.exists() for path in passes] == [False, True]
    assert await has(anna, blob) == [True]


async def test_new_raw_passes_displace_only_older_ones(trio: list[Member]) -> None:
    anna, *_ = trio
    blob = await store_old(anna, QUOTA - 1000, days_ago=30)
    await asyncio.to_thread(save_passes, anna, 500, 500)
    assert await anna.transfers.disk_cache.room_for_raw_passes() == 500
    other = await store_old(anna, 1000, days_ago=30)
    assert await anna.transfers.disk_cache.room_for_raw_passes() == 0
    assert await has(anna, blob, other) == [True, True]
