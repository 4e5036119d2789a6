"""What the rows of a locked farm mean, also after parts of it have merged."""

from flamenco_p2p.farm.lock import AdmittedMachine, Link
from flamenco_p2p.rules import lock as rows

ANNA, BEN = b"a" * 32, b"b" * 32
MACHINE = AdmittedMachine(node="id", name="name")
LOCKED = rows.locking("one", {ANNA: MACHINE})
LINK = Link(name="Maria", role="look", digest=rows.digest_of("key"), created_ms=1)


def keys(stored: dict[str, str], known: rows.KnownLock | None = None) -> frozenset[bytes] | None:
    return rows.admitted_keys(rows.parse_access(stored), known)


def test_a_removal_wins_over_a_later_admission() -> None:
    merged = LOCKED | rows.removing(["one"], BEN) | rows.admitting(["one"], BEN, MACHINE)
    assert keys(merged) == {ANNA}


def test_an_unlock_of_an_older_version_counts() -> None:
    assert keys(LOCKED | {"access.one.unlocked": "true"}) is None


def test_parts_that_were_each_locked_admit_each_other() -> None:
    assert keys(LOCKED | rows.locking("two", {BEN: MACHINE})) == {ANNA, BEN}


def test_nothing_of_another_lock_that_has_ended_counts() -> None:
    other = rows.locking("two", {BEN: MACHINE}) | rows.adding_link(["two"], LINK)
    other |= rows.unlocking(["two"], BEN)
    assert keys(other) is None
    assert keys(LOCKED | other) == {ANNA}
    assert rows.find_link(rows.parse_access(LOCKED | other), "key") is None


def test_a_link_needs_its_whole_key_and_ends_for_good() -> None:
    stored, link = LOCKED | rows.adding_link(["one"], LINK), rows.link_id(LINK.digest)
    found = [
        rows.find_link(rows.parse_access(stored), key) for key in ("key", "", link, LINK.digest)
    ]
    assert found == [link, None, None, None]
    assert rows.find_link(rows.parse_access(rows.revoking(["one"], link) | stored), "key") is None


def test_a_node_keeps_to_what_it_knows_until_its_tables_say_more() -> None:
    known = rows.KnownLock(locks=frozenset({"one"}), keys=frozenset({ANNA, BEN}), farms=frozenset())
    assert keys({}, known) == keys(LOCKED, known) == {ANNA, BEN}
    assert keys(LOCKED | rows.removing(["one"], BEN), known) == {ANNA}
    assert keys(LOCKED | rows.unlocking(["one"], ANNA), known) is None


def test_rows_that_cannot_be_read_leave_the_farm_locked() -> None:
    assert keys(LOCKED | {"access.one.machine.zz": "{", "access.": "1", "access.one.new": "1"}) == {
        ANNA
    }
