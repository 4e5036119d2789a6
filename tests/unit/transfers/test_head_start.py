"""Idle machines download a job's files while the submitting node still stores the later ones."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager

import aiohttp
import pytest
from aiohttp import web

from flamenco_p2p import routes
from flamenco_p2p.clock import fresh_request_id
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import TagId, format_id
from flamenco_p2p.farm.jobs import BlenderNeed
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Availability, InstalledBlender, Takes
from flamenco_p2p.rules.files.placement import MIN_BYTES, ExpectedJob
from flamenco_p2p.submit.submission_run import expected_job
from flamenco_p2p.transfers import head_start
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from flamenco_p2p.wire.files.peers import encode_blob_query
from tests.unit.loopback import served
from tests.unit.manager.small_farm import SmallFarm
from tests.unit.transfers.farm_with_transfers import Member

JOB = ExpectedJob(size_bytes=MIN_BYTES)
NOWHERE = Blob("ab" * 32, 5)  # its download lasts until it is ended


@pytest.fixture(autouse=True)
def quick_heartbeats(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(head_start, "HEARTBEAT_S", 0.01)
    monkeypatch.setattr(head_start, "IDLE_TIMEOUT_S", 600.0)


async def until(is_so: Callable[[], object]) -> None:
    async with asyncio.timeout(20):
        while not is_so():  # noqa: ASYNC110 -- no event tells of it
            await asyncio.sleep(0.005)


async def until_it_has(member: Member, blob: Blob) -> None:
    async with asyncio.timeout(20):
        while await member.blobs.has_each([blob]) != [True]:  # noqa: ASYNC110 -- likewise
            await asyncio.sleep(0.005)


@asynccontextmanager
async def storing(
    member: Member, job: ExpectedJob = JOB
) -> AsyncIterator[Callable[[Sequence[Blob]], None]]:
    would_begin = member.farm.management.would_begin
    async with member.transfers.head_start.offering(would_begin, job) as offer:
        yield offer


async def stored(member: Member, content: bytes) -> Blob:
    return await asyncio.to_thread(member.blobs.put_pieces, [content])


def is_downloading(member: Member) -> bool:
    return bool(member.transfers.downloader.incoming.left_bytes)


async def test_an_idle_machine_gets_each_file_as_soon_as_it_is_stored(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, carl = trio
    await farm.worker("bert", node=bert.id)
    async with storing(anna) as offer:
        offer([first := await stored(anna, b"first")])
        await until_it_has(bert, first)
        offer([second := await stored(anna, b"second")])
        await until_it_has(bert, second)
    assert await carl.count_blobs() == 0, "it has no worker"


async def test_only_machines_that_would_begin_the_job_get_its_files(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, carl = trio
    blenders = (InstalledBlender(major=4, minor=2),)
    worker = await farm.worker("bert", node=bert.id, blenders=blenders)
    would_begin = farm.management.would_begin
    for job in (
        ExpectedJob(size_bytes=1, tag=TagId(bytes(16))),
        ExpectedJob(size_bytes=1, blender=BlenderNeed(major=5, minor=0)),
        ExpectedJob(size_bytes=1, device=DeviceNeed(platform="windows")),
    ):
        assert not would_begin(bert.id, job)
    for takes in (Takes.OWN, Takes.NOTHING, Takes.EVERYTHING):  # in use, on battery, free
        farm.manager.workers.use.report(worker, Availability(takes=takes))
        assert would_begin(bert.id, JOB) == (takes is Takes.EVERYTHING)
    await farm.manager.worker_sessions.record_status(
        worker, WorkerStatus.ASLEEP, fresh_request_id()
    )
    assert not would_begin(bert.id, JOB)
    await anna.submit()
    await carl.start_task()
    assert not would_begin(carl.id, JOB), "it is busy"


async def test_no_more_machines_get_the_files_than_the_job_has_tasks(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, carl = trio
    for member in (bert, carl):
        await farm.worker(member.name, node=member.id)
    async with storing(anna, ExpectedJob(size_bytes=MIN_BYTES, tasks=1)) as offer:
        offer([blob := await stored(anna, b"first")])
        await until_it_has(bert, blob)
    assert not is_downloading(carl)
    assert await carl.count_blobs() == 0


@pytest.mark.parametrize(
    ("fields", "tasks"),
    [
        ({"settings": {"frames": "1-10", "chunk_size": 4}}, 3),
        ({"settings": {"frames": "1-10", "chunk_size": 0}}, 10),
        ({"settings": {}}, None),
        ({"settings": {"frames": "some"}}, 0),
        ({"settings": {}, "initial_status": "paused"}, 0),
        ({"settings": {}, "worker_tag": "no id"}, 0),
        ({"settings": {}, "priority": "high"}, 0),
    ],
)
def test_the_tasks_of_a_job_are_estimated(fields: dict[str, object], tasks: int | None) -> None:
    job = {"name": "shot", "type": "render", "submitter_platform": "linux"} | fields
    assert expected_job(job, NO_DEVICE_NEED, 1).tasks == tasks


async def test_downloads_end_with_a_failed_submission(farm: SmallFarm, trio: list[Member]) -> None:
    anna, bert, _ = trio
    await farm.worker("bert", node=bert.id)

    async def submit() -> None:
        async with storing(anna) as offer:
            offer([NOWHERE])
            await until(lambda: bert.blobs.staging.reserved_bytes)
            raise Refused("A file cannot be read.")

    with pytest.raises(Refused):
        await submit()
    await until(lambda: not is_downloading(bert))
    assert bert.blobs.staging.reserved_bytes == 0


async def test_downloads_end_when_a_person_returns(farm: SmallFarm, trio: list[Member]) -> None:
    anna, bert, _ = trio
    worker = await farm.worker("bert", node=bert.id)
    async with storing(anna) as offer:
        offer([NOWHERE])
        await until(lambda: is_downloading(bert))
        farm.manager.workers.use.report(worker, Availability(takes=Takes.OWN))
        await until(lambda: not is_downloading(bert))


async def test_a_job_too_large_for_the_disk_share_is_not_begun(
    farm: SmallFarm, trio: list[Member], caplog: pytest.LogCaptureFixture
) -> None:
    anna, bert, _ = trio
    caplog.set_level("DEBUG", head_start.__name__)
    await farm.worker("bert", node=bert.id)
    async with storing(anna, ExpectedJob(size_bytes=10**17)) as offer:
        offer([await stored(anna, b"first")])
        await until(lambda: "bert takes no files" in caplog.text)
    assert await bert.count_blobs() == 0


async def test_a_node_that_refuses_offers_does_not_disturb_the_others(
    farm: SmallFarm, trio: list[Member], caplog: pytest.LogCaptureFixture
) -> None:
    anna, bert, carl = trio
    caplog.set_level("DEBUG", head_start.__name__)
    for member in (bert, carl):
        await farm.worker(member.name, node=member.id)
    async with served(web.Application()) as bert.url, storing(anna) as offer:
        offer([await stored(anna, b"first")])
        await until(lambda: "bert takes no files" in caplog.text)
        offer([second := await stored(anna, b"second")])
        await until_it_has(carl, second)


async def test_invalid_offers_are_refused(trio: list[Member]) -> None:
    anna, bert, _ = trio
    files, member = encode_blob_query([NOWHERE]), {NODE_HEADER: format_id(anna.id)}
    async with aiohttp.ClientSession(bert.url) as session:
        for headers, size, body, status in (
            ({}, "5", files, 403), (member, "-5", files, 400), (member, "5", b"files", 400),
        ):  # fmt: skip
            url = f"{routes.ACCEPT_OFFERED_BLOBS.path}?job_bytes={size}"
            async with session.post(url, headers=headers, data=body) as response:
                assert response.status == status
