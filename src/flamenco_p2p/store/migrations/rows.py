"""Converts single rows of an old format to today's, for tables and for merge payloads."""

from collections.abc import Callable

from flamenco_p2p.rules.cluster.row_merge import Row
from flamenco_p2p.store.database import is_invalid_row
from flamenco_p2p.store.migrations.formats import migrations_after
from flamenco_p2p.store.schema import TABLES


def conversions_of(table: str, old_format: int) -> list[Callable[[Row], Row]]:
    return [one.rows[table] for one in migrations_after(old_format) if table in one.rows]


def row_upgrader(table: str, old_format: int) -> Callable[[Row], Row]:
    """Return a function that adds today's columns to a row of an old format, and converts it."""
    defaults = {one.column: one.kind.default for one in TABLES[table].FIELDS.values()}
    conversions = conversions_of(table, old_format)

    def upgrade(old: Row) -> Row:
        row = defaults | old
        for convert in conversions:
            try:
                row |= convert(row)
            except Exception as error:
                # One damaged value must not keep the node from starting with all other rows.
                if not is_invalid_row(error):
                    raise
        return row

    return upgrade
