"""Which histories were written outside a locked farm."""

import pytest

from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.lock import AdmittedMachine
from flamenco_p2p.rules import lock as rows
from flamenco_p2p.rules.lock import is_newcomer, record_of

NODE, STUDIO, OLD, NEW = b"n" * 16, b"s" * 32, b"o" * 32, b"w" * 32
LOCKED = rows.locking("one", {OLD: AdmittedMachine(node=format_id(NODE), name="laptop")})
REMOVED = LOCKED | rows.removing(["one"], OLD)
APPLIED = AdmittedMachine(node=format_id(NODE), name="laptop", applied=True)
RETURNED = REMOVED | rows.admitting(["one"], NEW, APPLIED)
UNLOCK, OWN_UNLOCK = rows.unlocking(["one"], STUDIO), rows.unlocking(["one"], OLD)


@pytest.mark.parametrize(
    ("farm", "own", "expected"),
    [
        pytest.param(LOCKED, {}, False, id="off during the lock"),
        pytest.param(LOCKED, LOCKED | OWN_UNLOCK, False, id="has unlocked in a split"),
        pytest.param(RETURNED, {}, True, id="arrives"),
        pytest.param(RETURNED, REMOVED, True, id="returns with a code"),
        pytest.param(RETURNED | UNLOCK, RETURNED, False, id="has returned, and missed the unlock"),
        pytest.param(REMOVED, RETURNED, False, id="has returned while this member was off"),
        pytest.param(REMOVED | UNLOCK, REMOVED, True, id="returns to the open farm"),
        pytest.param(REMOVED | UNLOCK, REMOVED | UNLOCK, False, id="has returned to it"),
        pytest.param(REMOVED | UNLOCK, {}, False, id="has left, and its new farm is accepted"),
    ],
)
def test_a_machine_is_new_until_its_history_has_what_lets_it_in(farm, own, expected):
    record = record_of(rows.parse_access(own), NODE)
    assert is_newcomer(rows.parse_access(farm), NODE, record) is expected


def test_a_history_that_a_removed_machine_has_unlocked_is_new_whoever_brings_it():
    record = record_of(rows.parse_access(LOCKED | OWN_UNLOCK), b"another node")
    assert is_newcomer(rows.parse_access(REMOVED), b"another node", record)
