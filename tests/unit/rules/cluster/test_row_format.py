"""The columns of sent rows never change within a format."""

from pathlib import Path

from flamenco_p2p.store.tables import FORMAT
from tests.unit.store.new_tables import LAYOUTS

GOLDEN = Path(__file__).with_name("rows.golden.txt")


def test_changed_columns_need_a_new_format() -> None:
    """A log's tail may hold such rows, so `store/migrations` must convert those of this file."""
    declared = [f"{table} {','.join(shape.sent)}" for table, shape in LAYOUTS.items()]
    assert [f"format {FORMAT}", *declared] == GOLDEN.read_text(encoding="ascii").splitlines()
