"""The stored addresses of known nodes."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.cluster.network import addresses
from flamenco_p2p.cluster.network.addresses import MAX_ADDRESSES, MAX_NODES, AddressBook
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.cluster.peer_protocol import Address

ME, ANNA, BERT = (NodeId(letter * 16) for letter in (b"m", b"a", b"b"))
HOME, AWAY = Address("192.168.7.20", 8080), Address("192.168.9.20", 8081)


class Time:
    """A wall clock that tests can set."""

    now_ms = 1_700_000_000_000


@pytest.fixture
def time(monkeypatch: pytest.MonkeyPatch) -> Time:
    wall_clock = Time()
    monkeypatch.setattr(clock, "now_ms", lambda: wall_clock.now_ms)
    return wall_clock


@pytest.fixture
def book(tmp_path: Path, time: Time) -> AddressBook:
    return AddressBook(tmp_path, ME)


async def reload_book(tmp_path: Path) -> AddressBook:
    """Load the address book as after a restart."""
    book = AddressBook(tmp_path, ME)
    await book.load()
    return book


async def test_addresses_are_kept_over_a_restart(
    book: AddressBook, tmp_path: Path, time: Time
) -> None:
    book.record_reached(ANNA, "anna", HOME)
    time.now_ms += 1
    book.record_announced(ANNA, "anna", AWAY)
    book.record_announced(BERT, "bert", AWAY)
    card = NetworkCard("02:f2:00:00:00:01", "192.168.7.0/24")
    book.record_cards(ANNA, (card,))
    book.record_cards(ANNA, ())  # from an older version
    await book.write()
    reloaded = await reload_book(tmp_path)
    assert reloaded.nodes() == book.nodes() == (ANNA, BERT)
    assert reloaded._entry(ANNA).name == "anna"
    assert (reloaded.cards(ANNA), reloaded.cards(BERT)) == ((card,), ())
    assert reloaded.addresses(ANNA) == book.addresses(ANNA) == (HOME, AWAY)
    assert reloaded.addresses(BERT) == (AWAY,)


async def test_changes_are_saved_after_a_delay_and_at_the_end(
    book: AddressBook, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(addresses, "_WRITE_DELAY_S", 0.0)
    written, loop, really_write = (
        asyncio.Event(),
        asyncio.get_running_loop(),
        addresses.write_quickly,
    )

    def write(path: Path, content: bytes, **how: bool) -> None:
        really_write(path, content, **how)
        loop.call_soon_threadsafe(written.set)

    monkeypatch.setattr(addresses, "write_quickly", write)
    async with asyncio.TaskGroup() as group:
        task = group.create_task(book.run())
        book.record_reached(ANNA, "anna", HOME)
        await asyncio.wait_for(written.wait(), 60)
        assert len((await reload_book(tmp_path)).nodes()) == 1
        book.record_reached(BERT, "bert", AWAY)
        task.cancel()
    assert len((await reload_book(tmp_path)).nodes()) == 2


async def test_the_file_is_written_only_after_changes(
    book: AddressBook, tmp_path: Path, time: Time
) -> None:
    book.record_reached(ANNA, "anna", HOME)
    await book.write()
    file = tmp_path / "peers.json"
    await asyncio.to_thread(file.unlink)
    time.now_ms += 10_000
    book.record_reached(ANNA, "anna", HOME)
    await book.write()
    assert not await asyncio.to_thread(file.exists)
    book.record_reached(ANNA, "anna", AWAY)
    await book.write()
    assert await asyncio.to_thread(file.exists)


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"{}",
        b"nonsense",
        b'{"format":2,"peers":[]}',
        b'{"format":1,"peers":[{"node":"xy","name":"","addresses":[]}]}',
        b'{"format":1,"peers":[{"node":"ab","name":"","addresses":[]}]}',
    ],
)
async def test_a_damaged_or_newer_file_is_ignored(
    tmp_path: Path, content: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    await asyncio.to_thread((tmp_path / "peers.json").write_bytes, content)
    assert (await reload_book(tmp_path)).nodes() == ()
    assert "peers.json is ignored" in caplog.text


async def test_a_failed_write_is_logged(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    book = AddressBook(tmp_path / "missing", ME)
    book.record_reached(ANNA, "anna", HOME)
    await book.write()
    assert "Cannot write " in caplog.text


def test_reached_addresses_come_before_announced_ones(book: AddressBook, time: Time) -> None:
    book.record_reached(ANNA, "anna", HOME)
    time.now_ms += 1
    book.record_announced(ANNA, "anna", AWAY)
    book.record_announced(ANNA, "anna", HOME)  # the record that it was reached remains
    assert book.addresses(ANNA) == (HOME, AWAY)
    book.record_reached(ANNA, "anna", AWAY)
    assert book.addresses(ANNA) == (AWAY, HOME)


def test_the_name_of_a_renamed_node_is_updated(book: AddressBook) -> None:
    book.record_announced(ANNA, "anna", HOME)
    book.record_announced(ANNA, "", HOME)
    assert book._entry(ANNA).name == "anna"
    book.record_announced(ANNA, "anneliese", HOME)
    assert book._entry(ANNA).name == "anneliese"


def test_the_number_of_nodes_and_addresses_is_limited(book: AddressBook, time: Time) -> None:
    book.record_reached(ANNA, "anna", HOME)
    for number in range(MAX_NODES + 10):
        book.record_announced(NodeId(number.to_bytes(16, "big")), "n", AWAY)
    assert len(book.nodes()) == MAX_NODES
    assert book._entry(ANNA).name == "anna"
    for port in range(1, 100):
        time.now_ms += 1
        book.record_announced(ANNA, "anna", Address("192.168.9.20", port))
    assert len(book.addresses(ANNA)) == MAX_ADDRESSES
    assert book.addresses(ANNA)[0] == HOME  # the address that worked


def test_the_own_node_and_unknown_nodes_are_not_in_the_book(book: AddressBook) -> None:
    book.record_reached(ME, "me", HOME)
    assert book.nodes() == ()
    assert book.addresses(ANNA) == ()
    assert book._entry(ANNA).name == ""


def test_removed_nodes_and_strangers_of_long_ago_are_forgotten_but_not_members(
    book: AddressBook, time: Time
) -> None:
    removed, stranger = NodeId(b"r" * 16), NodeId(b"s" * 16)
    for node in (ANNA, stranger):
        book.record_reached(node, "", HOME)
    time.now_ms += 31 * 86_400_000
    for node in (BERT, removed):
        book.record_announced(node, "", AWAY)
    book.forget_absent(members=set(), removed=set())
    assert len(book.nodes()) == 4, "without the farm's data, each may be a member"
    book.forget_absent(members={ME, ANNA}, removed={removed})
    assert set(book.nodes()) == {ANNA, BERT}
