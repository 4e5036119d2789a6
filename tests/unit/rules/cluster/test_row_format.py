"""The format of sent rows never changes within a version."""

from pathlib import Path

import pytest

from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.schema import TABLES
from flamenco_p2p.store.tables import newest_level
from tests.unit.store.new_tables import LAYOUTS

GOLDEN = Path(__file__).with_name("rows.golden.txt")

# A line for each table and version. A line is never changed: a changed row is a new version with a
# line of its own, and `store.payloads.unpack` must still understand the older ones.
KNOWN = {
    (table, int(version)): tuple(columns.split(","))
    for table, version, columns in map(str.split, GOLDEN.read_text(encoding="ascii").splitlines())
}


def test_every_sent_table_has_a_known_format() -> None:
    assert {table for table, _ in KNOWN} == set(LAYOUTS)


@pytest.mark.parametrize("table", LAYOUTS)
def test_changed_columns_need_a_new_version(table: str) -> None:
    shapes = [layout(TABLES[table], level) for level in range(7, newest_level() + 1)]
    declared = {shape.level - 6: tuple(shape.sent) for shape in shapes}
    assert declared == {version: row for (name, version), row in KNOWN.items() if name == table}
