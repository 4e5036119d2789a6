"""Replication of logs and pictures between real nodes on loopback."""

import asyncio
import io
import os
from collections.abc import AsyncIterator
from pathlib import Path

import aiohttp
import msgspec
import pytest
from PIL import Image

from flamenco_p2p import clock, routes
from flamenco_p2p.farm.events import ThumbnailsCopied
from flamenco_p2p.farm.ids import NodeId, TaskKey, format_id
from flamenco_p2p.files.artifacts.previews import ShownRange, make_thumbnail, range_picture
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER
from flamenco_p2p.wire.files.artifacts import (
    CANNOT_STORE,
    MAX_PIECES_BYTES,
    PartChunk,
    format_part_path,
)
from tests.unit.api.nodes_with_files import JOB, OTHER, TASK, FarmState, Node, nodes

ENOUGH = 1_500_000  # takes several requests


@pytest.fixture
def farm_state() -> FarmState:
    """A farm without a manager so far."""
    return FarmState()


@pytest.fixture
async def farm(farm_state: FarmState, tmp_path: Path) -> AsyncIterator[list[Node]]:
    """Three nodes, the first of which is the manager."""
    async with nodes(farm_state, tmp_path, 3) as three:
        farm_state.elect(three[0])
        yield three


def dies(node: Node) -> None:
    """Disconnect a node; its files become unavailable."""
    node.farm_state.up.remove(node)


async def test_the_managers_files_are_replicated_to_one_member(farm: list[Node]) -> None:
    anna, berta, carl = farm
    await anna.logs.append(TASK, "hello")
    await anna.renders()
    await anna.replication.replicator.replicate()
    assert len(await anna.stored_parts()) == 4
    assert await berta.stored_parts() == await anna.stored_parts()
    assert await carl.stored_parts() == {}


async def test_new_files_are_replicated_automatically(farm: list[Node]) -> None:
    anna, berta, _ = farm
    await anna.replication._peers.__aexit__(None, None, None)  # `run` opens it
    async with asyncio.TaskGroup() as group:
        run = group.create_task(anna.replication.run())
        await anna.logs.append(TASK, "hello")
        while f"POST {routes.RECEIVE_PIECES.path}" != await berta.requests.get():
            pass
        run.cancel()
    async with anna.replication._peers:
        assert await berta.stored_parts() == await anna.stored_parts()


async def test_a_manager_without_another_member_rests_although_nothing_is_replicated(
    farm: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, *others = farm
    for node in others:
        dies(node)
    replicator, rests = anna.replication.replicator, asyncio.Queue()

    async def wait(wake: asyncio.Event, _: float) -> bool:
        rests.put_nowait(not wake.is_set())
        return await wake.wait()

    monkeypatch.setattr(clock, "aligned_wait", wait)
    await anna.logs.append(TASK, "hello")
    async with background(replicator.run()):
        assert [await rests.get(), await rests.get()] == [False, True]


async def test_a_log_is_complete_after_the_manager_has_died(
    farm: list[Node], farm_state: FarmState
) -> None:
    anna, berta, carl = farm
    await anna.logs.append(TASK, "one")
    await anna.logs.append(TASK, "two")
    await anna.renders()
    await anna.replication.replicator.replicate()
    dies(anna)
    for manager in (None, carl):
        if manager is not None:
            farm_state.elect(manager)
        for reader in (berta, carl):
            assert await reader.reads() == (200, b"one\ntwo\n")
            assert await reader.reads_tail() == (200, b"one\ntwo\n")
            assert await reader.shows() == [200, 200, 200]


async def test_thumbnails_survive_the_manager_and_are_fetched_on_demand(
    farm: list[Node], farm_state: FarmState
) -> None:
    anna, berta, carl = farm
    await anna.thumbnails.add(TASK, 7, b"a picture")
    await anna.replication.replicator.replicate()
    assert await berta.thumbnails.read(JOB, 7) == b"a picture"
    dies(anna)
    farm_state.elect(carl)
    await carl.replication.fetch_thumbnails(JOB)
    assert await carl.thumbnails.read(JOB, 7) == b"a picture"


async def test_a_reader_gets_a_new_picture_while_replication_brings_the_one_before(
    farm: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, berta, _ = farm
    await anna.thumbnails.add(TASK, 1, b"a picture")
    (part,) = await anna.stored_parts()
    first = PartChunk(format_part_path(part), 0, anna.files.part(part).read_bytes())
    await anna.thumbnails.add(TASK, 2, b"another")
    append = berta.parts.append_pieces

    async def append_later(pieces: list[PartChunk]) -> list[int]:
        """Append what was fetched, after replication was quicker."""
        await append([first])
        return await append(pieces)

    monkeypatch.setattr(berta.parts, "append_pieces", append_later)
    await berta.replication.fetch_thumbnails(JOB)
    assert await berta.thumbnails.read(JOB, 2) == b"another"
    assert await berta.stored_parts() == await anna.stored_parts()


async def test_a_node_without_a_copy_fetches_it_on_demand(farm: list[Node]) -> None:
    anna, _, carl = farm
    await anna.logs.append(TASK, "only here")
    await anna.renders()
    assert await carl.stored_parts() == {}
    assert await carl.reads() == (200, b"only here\n")
    assert await carl.shows() == [200, 200, 200]
    assert carl.previews.last_job == JOB
    await anna.logs.append(TASK, "more")
    assert await carl.reads() == (200, b"only here\nmore\n")


async def test_files_that_no_member_has_are_not_found(farm: list[Node]) -> None:
    for node in farm:
        assert (await node.reads())[0] == 404
        assert (await node.reads_tail())[0] == 204
        assert await node.shows() == [404, 404, 404]


async def test_log_parts_of_several_managers_are_in_order_on_every_node(
    farm: list[Node], farm_state: FarmState
) -> None:
    whole = b""
    for round_ in range(2):
        for manager in farm:
            farm_state.elect(manager)
            await manager.logs.append(TASK, f"{round_}, {manager.id[-1]}")
            whole += f"{round_}, {manager.id[-1]}\n".encode()
    assert len(await farm[2].stored_parts()) < 6
    for node in farm:
        assert await node.reads() == (200, whole)
        assert len(await node.stored_parts()) == 6


async def test_a_range_may_span_several_log_parts(farm: list[Node], farm_state: FarmState) -> None:
    for manager in farm:
        farm_state.elect(manager)
        await manager.logs.append(TASK, f"node-{manager.id[-1]}")
    whole = b"node-1\nnode-2\nnode-3\n"
    for requested, expected in (
        ("bytes=5-8", whole[5:9]), ("bytes=12-", whole[12:]), ("bytes=-3", whole[-3:]),
        ("bytes=0-999", whole),
    ):  # fmt: skip
        assert await farm[0].reads(Range=requested) == (206, expected)
    assert (await farm[0].reads(Range="bytes=21-"))[0] == 416
    for ignored in ("lines=1-2", "bytes=0-1,3-4", "bytes=5-2"):
        assert await farm[0].reads(Range=ignored) == (200, whole)


async def test_another_replica_gets_everything_when_the_first_one_dies(farm: list[Node]) -> None:
    anna, berta, carl = farm
    for number in range(1, 20):
        await anna.logs.append(TaskKey(JOB, number), "x" * number)
        await anna.logs.append(TaskKey(OTHER, number), "y")
    await anna.replication.replicator.replicate()
    assert await carl.stored_parts() == {}
    dies(berta)
    await anna.replication.replicator.replicate()
    for job in (JOB, OTHER):
        assert await carl.stored_parts(job) == await anna.stored_parts(job)


async def test_the_replica_does_not_change_when_others_come_back(
    farm: list[Node], farm_state: FarmState
) -> None:
    anna, berta, carl = farm
    dies(berta)
    assert anna.replication.replicator.choose_replica() == carl.members()[0]._replace(
        id=carl.id, url=carl.url, manages=False
    )
    farm_state.up.append(berta)
    replica = anna.replication.replicator.choose_replica()
    assert replica is not None
    assert replica.id == carl.id


async def test_a_voter_is_preferred_as_replica(farm_state: FarmState, tmp_path: Path) -> None:
    async with nodes(farm_state, tmp_path, 5) as five:
        farm_state.elect(five[0])
        for voter in five[1:4]:
            dies(voter)
        replica = five[0].replication.replicator.choose_replica()
        assert replica is not None
        assert replica.id == five[4].id
        farm_state.up.append(five[2])
        replica = five[0].replication.replicator.choose_replica()
        assert replica is not None
        assert replica.id == five[2].id


async def test_a_new_manager_collects_missing_files_and_replicates_them(
    farm: list[Node], farm_state: FarmState
) -> None:
    anna, berta, carl = farm
    for number in range(1, 4):
        await anna.logs.append(TaskKey(JOB, number), f"task {number}")
    await anna.renders()
    await anna.replication.replicator.replicate()
    had = await anna.stored_parts()
    dies(anna)
    farm_state.elect(carl)
    await carl.replication.collect_from_members()
    assert await carl.stored_parts() == had
    while not berta.requests.empty():
        berta.requests.get_nowait()
    assert await carl.reads() == (200, b"task 1\n")
    assert berta.requests.empty()  # everything is here already
    (berta.files.folder(JOB) / "previews").rename(berta.files.root / "lost")
    await carl.replication.replicator.replicate()
    assert await berta.stored_parts() == had


async def test_the_manager_announces_thumbnails_of_another_part_of_the_farm_once(farm, farm_state):
    anna, berta, _ = farm
    await anna.thumbnails.add(TASK, 7, b"picture")
    farm_state.elect(berta)
    events = []
    berta.bus.subscribe(events.append)
    await berta.replication.collect_from_members()
    await anna.replication.replicator.replicate()
    copied, stored = events
    assert (copied, stored.key, stored.frame) == (ThumbnailsCopied(job=JOB), TASK, 7)


async def test_a_range_from_another_part_of_the_farm_does_not_hide_a_whole_image(farm, farm_state):
    anna, berta, _ = farm
    rows = ShownRange("image", "rows", 0, 5, 20)
    part = await asyncio.to_thread(range_picture, Image.new("RGB", (20, 5)), rows, (99, 99))
    Image.new("RGB", (20, 20), "white").save(whole := io.BytesIO(), "JPEG")
    farm_state.elect(berta)
    await berta.thumbnails.add(TASK, 1, whole.getvalue())
    anna.thumbnails._last_ms = anna.previews._last_assigned = clock.now_ms() + 5000  # it is ahead
    await anna.previews.add(JOB, part)
    await anna.thumbnails.add(TaskKey(JOB, 9), 1, await asyncio.to_thread(make_thumbnail, part))

    await berta.replication.collect_from_members()
    assert [one.task for one in await berta.thumbnails.of_job(JOB)] == [TASK.no]
    assert await berta.thumbnails.read(JOB, 1) == whole.getvalue()
    with Image.open(io.BytesIO(await berta.previews.newest_as_bytes(JOB))) as shown:
        assert shown.getpixel((0, 0)) == (255, 255, 255)


@pytest.mark.parametrize("counts", [b"hers", b"his"])
async def test_of_two_thumbnails_of_a_frame_that_of_its_result_is_shown(farm, farm_state, counts):
    anna, berta, _ = farm
    await anna.thumbnails.add_each([(TASK, 1, b"hers")], b"hers".ljust(16))
    farm_state.elect(berta)
    berta.thumbnails._last_ms = clock.now_ms() + 5000
    await berta.thumbnails.add_each([(TASK, 1, b"his")], b"his".ljust(16))
    await berta.replication.collect_from_members()
    berta.rendered_by = {TASK.no: counts.ljust(16)}  # the rows are merged later
    await berta.replication.collect_from_members()
    assert await berta.thumbnails.read(JOB, 1) == counts
    stored = await berta.stored_parts(), await berta.thumbnails.of_job(JOB)
    await berta.replication.collect_from_members()
    assert (await berta.stored_parts(), await berta.thumbnails.of_job(JOB)) == stored


async def test_a_longer_copy_replaces_the_managers_own(
    farm: list[Node], farm_state: FarmState
) -> None:
    anna, berta, _ = farm
    await anna.logs.append(TASK, "one\ntwo")
    await anna.replication.replicator.replicate()
    (part,) = await anna.stored_parts()
    os.truncate(anna.files.part(part), 4)  # as after a loss of power
    farm_state.elect(anna)
    await anna.logs.append(TASK, "three")
    await anna.replication.collect_from_members()
    await anna.replication.replicator.replicate()
    for node in farm:
        assert await node.reads() == (200, b"one\ntwo\nthree\n")
    assert await berta.stored_parts() == await anna.stored_parts()


async def test_lines_that_come_to_a_former_manager_reach_the_new_one(
    farm: list[Node], farm_state: FarmState
) -> None:
    anna, berta, carl = farm
    await anna.logs.append(TASK, "in time")
    farm_state.elect(berta)
    await berta.replication.collect_from_members()
    await anna.logs.append(TASK, "late")
    await anna.replication.replicator.replicate()
    assert await berta.reads() == (200, b"in time\nlate\n")
    await berta.replication.replicator.replicate()
    assert await berta.stored_parts() == await anna.stored_parts()
    assert await carl.stored_parts() == {}  # the former manager is the first voter


async def test_a_long_log_is_replicated_in_chunks(farm: list[Node], farm_state: FarmState) -> None:
    anna, berta, carl = farm
    line = "x" * 99 + "\n"
    await anna.logs.append(TASK, line * (ENOUGH // 100))
    await anna.logs.append(TaskKey(JOB, 2), "short")
    await anna.replication.replicator.replicate()
    assert await berta.stored_parts() == await anna.stored_parts()
    posts = [berta.requests.get_nowait() for _ in range(berta.requests.qsize())]
    assert posts.count(f"POST {routes.RECEIVE_PIECES.path}") >= ENOUGH // MAX_PIECES_BYTES
    dies(anna)
    farm_state.elect(carl)
    status, body = await carl.reads()
    assert (status, len(body)) == (200, ENOUGH)
    assert len((await carl.reads_tail())[1]) <= 2048


async def test_a_long_log_is_fetched_in_chunks(
    farm: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The event loop runs between them, and the log is never in memory as a whole."""
    anna, _, carl = farm
    await anna.logs.append(TASK, "begun")
    (part,) = await anna.stored_parts()
    os.truncate(anna.files.part(part), ENOUGH)
    sizes, append_pieces = [], carl.parts.append_pieces

    async def measured(pieces: list[PartChunk]) -> list[int]:
        sizes.append(sum(len(piece.data) for piece in pieces))
        return await append_pieces(pieces)

    monkeypatch.setattr(carl.parts, "append_pieces", measured)
    await carl.reads_tail()
    assert await carl.stored_parts() == {part: ENOUGH}
    assert max(sizes) <= MAX_PIECES_BYTES


async def test_a_replica_gets_the_files_after_a_write_error(
    farm: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, berta, _ = farm
    berta.files.root.mkdir()
    (berta.files.root / f"job-{format_id(JOB)[:4]}").write_text("in the way")
    await anna.logs.append(TASK, "one")
    await anna.replication.replicator.replicate()
    assert await berta.stored_parts() == {}
    (berta.files.root / f"job-{format_id(JOB)[:4]}").unlink()
    monkeypatch.setattr("flamenco_p2p.manager.files.artifact_sync.COMPARE_RETRY_S", 0)
    anna.replication.replicator._compare_at_s = 0
    await anna.replication.replicator.replicate()
    assert await berta.stored_parts() == await anna.stored_parts()


async def test_an_unreachable_replica_gets_the_files_later(farm: list[Node]) -> None:
    anna, berta, carl = farm
    dies(carl)
    url, berta.url = berta.url, "http://127.0.0.1:9"
    await anna.logs.append(TASK, "one")
    with pytest.raises(Exception, match="No node answers"):
        await anna.replication.replicator.replicate()
    berta.url = url
    await anna.replication.replicator.replicate()
    assert await berta.stored_parts() == await anna.stored_parts()


async def test_files_of_a_removed_job_do_not_come_back(
    farm: list[Node], farm_state: FarmState
) -> None:
    anna, berta, carl = farm
    await anna.logs.append(TASK, "one")
    await anna.replication.replicator.replicate()
    dies(berta)  # and misses the removal
    farm_state.removed.add(JOB)
    await anna.logs.delete_job(JOB)
    farm_state.up.append(berta)
    farm_state.elect(carl)
    await carl.replication.collect_from_members()
    assert await carl.stored_parts() == {}
    assert await berta.stored_parts() != {}
    await berta.replication.sweep()
    for node in farm:
        assert await node.stored_parts() == {}


async def test_files_of_a_deleted_job_are_not_replicated(farm: list[Node]) -> None:
    anna, berta, _ = farm
    await anna.logs.append(TASK, "one")
    await anna.logs.append(TaskKey(OTHER, 1), "stays")
    await anna.logs.delete_job(JOB)
    await anna.replication.replicator.replicate()
    assert await berta.stored_parts() == {}
    assert await berta.stored_parts(OTHER) == await anna.stored_parts(OTHER)


# --- the operations themselves


async def ask(url: str, node: NodeId, path: str, body: bytes | None = None) -> tuple[int, bytes]:
    async with (
        aiohttp.ClientSession(headers={NODE_HEADER: format_id(node)}) as session,
        session.request("GET" if body is None else "POST", url + path, data=body) as response,
    ):
        return response.status, await response.read()


async def test_only_connected_nodes_are_answered(farm: list[Node]) -> None:
    anna, berta, _ = farm
    stranger = NodeId(bytes(16))
    for path, body in (
        (routes.LIST_PARTS.path, None),
        (routes.LIST_PARTS.path, b"\x90"),
        (routes.SERVE_PART.path, None),
    ):
        assert (await ask(anna.url, stranger, path, body))[0] == 403
    assert await ask(anna.url, berta.id, routes.LIST_PARTS.path) == (200, b"")


@pytest.mark.parametrize(
    "path",
    [
        "../../node.json",
        f"{format_id(JOB)}/../../../node.json",
        f"{format_id(JOB)}/logs/../../../node.json",
        f"{format_id(JOB)}/notes.txt",
        f"{format_id(JOB)}/previews/last-rendered.jpg",
        f"{format_id(JOB)}/task-{format_id(JOB)}.txt\n",
        "",
    ],
)
async def test_only_log_and_picture_parts_can_be_read_or_written(
    farm: list[Node], path: str
) -> None:
    anna, berta, _ = farm
    assert (await ask(anna.url, berta.id, f"{routes.SERVE_PART.path}?part={path}"))[0] == 404
    body = msgspec.msgpack.encode([PartChunk(path, 0, b"x")])
    status, answer = await ask(anna.url, berta.id, routes.LIST_PARTS.path, body)
    assert (status, msgspec.json.decode(answer)) == (200, [CANNOT_STORE])


@pytest.mark.parametrize("body", [b"", b"nonsense", msgspec.msgpack.encode([["x", -1, b""]])])
async def test_invalid_chunks_are_refused(farm: list[Node], body: bytes) -> None:
    anna, berta, _ = farm
    assert (await ask(anna.url, berta.id, routes.LIST_PARTS.path, body))[0] == 400


async def test_parts_are_requested_by_valid_ids_only(farm: list[Node]) -> None:
    anna, berta, _ = farm
    for query in ("task=1", "job=1"):
        assert (await ask(anna.url, berta.id, f"{routes.LIST_PARTS.path}?{query}"))[0] == 400


async def test_a_chunk_that_does_not_continue_the_part_is_ignored(
    farm: list[Node],
) -> None:
    _, berta, _ = farm
    path = f"{format_id(JOB)}/task-{format_id(JOB)}.txt"
    for at, data, size in ((0, b"abc", 3), (0, b"abc", 3), (9, b"x", 3), (3, b"d", 4), (4, b"", 4)):
        assert await berta.replication.receive([PartChunk(path, at, data)]) == [size]


async def test_a_new_replica_catches_up_while_logs_grow(
    farm: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.manager.files.artifact_sync.MAX_REQUESTS_IN_A_ROW", 2)
    anna, berta, carl = farm
    await anna.logs.append(TASK, "long ago")
    await anna.replication.replicator.replicate()
    dies(berta)
    passed_on = anna.replication._peers.give

    async def give_while_it_grows(url: str, pieces: list[PartChunk]) -> list[int]:
        await anna.logs.append(TaskKey(OTHER, 1), "and on")
        return await passed_on(url, pieces)

    monkeypatch.setattr(anna.replication._peers, "give", give_while_it_grows)
    await anna.replication.replicator.replicate()
    assert await carl.stored_parts() == await anna.stored_parts()


async def test_only_a_former_manager_with_new_files_contacts_the_new_one(
    farm: list[Node], farm_state: FarmState
) -> None:
    anna, berta, carl = farm
    await anna.logs.append(TASK, "one")
    await anna.replication.replicator.replicate()
    farm_state.elect(berta)
    assert berta.requests.qsize() > 0
    while not berta.requests.empty():
        berta.requests.get_nowait()
    for node in (anna, carl):
        await node.replication.collect_from_members()
        await node.replication.replicator.replicate()
    assert berta.requests.empty()
