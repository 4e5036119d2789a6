"""Upgrades what older versions have stored. No other package knows old formats."""

from flamenco_p2p.store.migrations.entries import upgrade_entry
from flamenco_p2p.store.migrations.formats import FORMAT
from flamenco_p2p.store.migrations.tables import upgrade_tables

__all__ = ["FORMAT", "upgrade_entry", "upgrade_tables"]
