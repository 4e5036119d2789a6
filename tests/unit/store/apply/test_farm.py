"""Decisions about the farm itself, and the comparison of its members' data."""

from pathlib import Path

import pytest

from flamenco_p2p.common.errors import ProgramTooOld, Refused
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.events import SettingsChanged, StateHashAgreed
from flamenco_p2p.farm.ids import FarmId, NodeId
from flamenco_p2p.raft.types import MemberId
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.snapshots import check_snapshot, make_snapshot
from flamenco_p2p.store.tables import FORMAT
from tests.unit.store.in_memory_farm import GID, HERE, FarmOnPaper, hash_at, write_history
from tests.unit.store.test_snapshots import history


def test_tables_and_snapshots_of_a_newer_format_are_refused(
    farm: FarmOnPaper, tmp_path: Path
) -> None:
    write_history(farm.path, history(gid=GID, mid=MemberId(HERE + b"test"), index=0))
    farm.state.db.execute(f"PRAGMA user_version = {FORMAT + 1}")
    newer = make_snapshot(farm.path, tmp_path / "copies")
    with pytest.raises(ProgramTooOld):
        check_snapshot(newer.path, newer.sha256)
    farm.close()
    with pytest.raises(ProgramTooOld, match="newer version") as refusal:
        FarmState(farm.path)
    assert refusal.value.remedy == "Update flamenco-p2p on this machine."


# --- consistency check


def test_a_request_for_the_hash_ends_a_run_of_entries(farm: FarmOnPaper) -> None:
    farm.reopen()
    entries = [
        farm.append_entry(d.AddTrustedNetwork(fingerprint="one")),
        farm.append_entry(d.CheckConsistency()),
        farm.append_entry(d.AddTrustedNetwork(fingerprint="two")),
        farm.append_entry(d.CheckConsistency()),
    ]
    seen: list[int] = []
    while True:
        outcomes, _ = farm.state.apply(entries)
        seen += outcomes
        if not farm.state.hash_requested:
            break
        homes = farm.state.db.execute("SELECT count(*) FROM homes").fetchone()
        assert homes == ((farm.state.applied_index - entries[0].index + 1) // 2,)
    assert seen == [entry.index for entry in entries]


def test_uncommitted_entries_request_no_hash(farm: FarmOnPaper) -> None:
    tail = [
        farm.append_entry(d.CheckConsistency()),
        farm.append_entry(d.AddTrustedNetwork(fingerprint="one")),
    ]
    with farm.state.with_uncommitted(tail) as db:
        assert db.execute("SELECT fingerprint FROM homes").fetchall() == [("one",)]
    assert not farm.state.hash_requested
    farm.state.apply([])
    assert not farm.state.hash_requested


def test_the_expected_hash_is_published_and_changes_no_row(farm: FarmOnPaper) -> None:
    before = hash_at(farm.path)[1]
    _, events = farm.state.apply([farm.append_entry(d.CheckConsistency(index=1, hash=b"hash"))])
    assert events == [StateHashAgreed(index=1, hash=b"hash")]
    assert not farm.state.hash_requested
    assert hash_at(farm.path)[1] == before


def test_a_setting_has_the_value_that_was_set_last(farm: FarmOnPaper) -> None:
    farm.decide(d.ChangeSettings(values={"one": "1", "two": '"2"'}))
    farm.decide(d.ChangeSettings(values={"one": None}))
    farm.reopen()
    assert farm.query("SELECT key, value FROM settings ORDER BY key") == [
        ("one", None), ("two", '"2"'),
    ]  # fmt: skip
    assert farm.events[-1] == SettingsChanged(values={"one": None})


def test_a_farm_keeps_its_id_and_the_newest_names_of_its_nodes(farm: FarmOnPaper) -> None:
    node = NodeId(b"n")
    farm.decide(d.CreateFarm(farm=FarmId(b"f"), name="attic"))
    farm.decide(d.CreateFarm(farm=FarmId(b"f"), name="cellar"))
    farm.decide(d.AdmitNode(node=node, name="old", public_key=b"1"))
    farm.decide(d.AdmitNode(node=node, name="new", public_key=b"2"))
    assert farm.state.identity() == ([(b"f", "attic")], [(node, "new", b"2")])


def test_requests_of_the_future_cannot_be_forgotten(farm: FarmOnPaper) -> None:
    assert isinstance(farm.refusal_of(d.ForgetRequests(before=1 << 62)), Refused)
