"""Upgrades what older versions have stored. No other package knows old formats."""

import sqlite3
from typing import Final

from flamenco_p2p.raft.types import Entry

_WITH_ALL_COLUMNS: Final = 17


def upgrade_tables(db: sqlite3.Connection) -> None:
    """Bring older tables into today's shape, within the open transaction."""
    if db.execute("PRAGMA user_version").fetchone()[0] < _WITH_ALL_COLUMNS:
        raise NotImplementedError


def upgrade_entry(entry: Entry) -> Entry:
    """Convert a log entry of an older format to today's decisions."""
    return entry
