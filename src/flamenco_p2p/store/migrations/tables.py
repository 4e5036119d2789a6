"""Upgrades the farm's tables, by copying their rows into new ones.

So upgraded tables equal new ones in their columns, defaults and indexes, whichever version has
created them, and however far it got.
"""

import sqlite3

from flamenco_p2p.store import database
from flamenco_p2p.store.migrations.formats import FORMAT, migrations_after
from flamenco_p2p.store.migrations.rows import conversions_of, row_upgrader
from flamenco_p2p.store.schema import creation_script


def upgrade_tables(db: sqlite3.Connection) -> None:
    """Bring tables of an older format to `FORMAT`, within the open transaction."""
    (old_format,) = db.execute("PRAGMA user_version").fetchone()
    others = "SELECT type, name FROM sqlite_schema WHERE type <> 'table' AND sql IS NOT NULL"
    for kind, name in db.execute(others).fetchall():
        db.execute(f"DROP {kind} {name}")
    old_tables = [name for name in database.table_names(db) if not name.startswith("sqlite_")]
    for table in old_tables:
        db.execute(f"ALTER TABLE {table} RENAME TO old_{table}")
    database.migrate(db, creation_script(), FORMAT)
    for table in old_tables:
        _copy_rows(db, table, old_format)
        db.execute(f"DROP TABLE old_{table}")
    for migration in migrations_after(old_format):
        if migration.finish is not None:
            migration.finish(db)


def _copy_rows(db: sqlite3.Connection, table: str, old_format: int) -> None:
    old, new = _columns(db, f"old_{table}"), _columns(db, table)
    if conversions_of(table, old_format):
        upgrade = row_upgrader(table, old_format)
        stored = db.execute(f"SELECT * FROM old_{table}")
        rows = (upgrade(dict(zip(old, values, strict=True))) for values in stored)
        marks = ", ".join(f":{column}" for column in new)
        db.executemany(f"INSERT INTO {table} VALUES ({marks})", rows)
    elif kept := ", ".join(column for column in new if column in old):
        db.execute(f"INSERT INTO {table} ({kept}) SELECT {kept} FROM old_{table}")


def _columns(db: sqlite3.Connection, table: str) -> list[str]:
    return [name for (name,) in db.execute("SELECT name FROM pragma_table_info(?)", (table,))]
