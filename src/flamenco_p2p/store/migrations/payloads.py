"""Converts merge payloads of old formats, which a log's last entries may hold, to today's."""

from typing import Any, Final

from msgspec import msgpack

from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.migrations.formats import FORMAT, migrations_after
from flamenco_p2p.store.migrations.rows import row_upgrader
from flamenco_p2p.store.schema import TABLES

# A payload begins with its format. Up to format 18 it began with this byte instead, and each
# section had the format of its table, counted from 1 for format 7.
_UP_TO_FORMAT_18: Final = 1
_SECTION_OFFSET: Final = 6

_Values = list[Any]


def upgrade_payload(payload: bytes) -> bytes:
    if (old_format := payload[0]) == FORMAT:
        return payload
    sections = msgpack.decode(payload[1:])
    if old_format == _UP_TO_FORMAT_18:
        sections = [(table, rows, number + _SECTION_OFFSET) for table, number, rows in sections]
    else:
        sections = [(table, rows, old_format) for table, rows in sections]
    upgraded = [(table, _upgrade_rows(table, *others)) for table, *others in sections]
    return bytes([FORMAT]) + msgpack.encode(upgraded)


def sent_columns(table: str, old_format: int) -> list[str]:
    """Return the columns that a merge sent for a table in an old format, in their order."""
    added = (one.added.get(table, "") for one in migrations_after(old_format))
    later = {column for columns in added for column in columns.split()}
    return [one for one in layout(TABLES[table]).sent if one.removesuffix("_stamp") not in later]


def _upgrade_rows(table: str, rows: list[_Values], old_format: int) -> list[_Values]:
    if table not in TABLES:
        return rows  # This section only lists the jobs that are complete.
    old, new = sent_columns(table, old_format), sent_columns(table, FORMAT)
    upgrade = row_upgrader(table, old_format)
    upgraded = (upgrade(dict(zip(old, values, strict=True))) for values in rows)
    return [[row[column] for column in new] for row in upgraded]
