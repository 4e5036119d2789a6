"""Creates new databases as copies, as SQLite needs up to 25 ms to create their tables."""

from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from flamenco_p2p.store.database import open_database
from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.schema import TABLES
from flamenco_p2p.store.tables import open_tables

LAYOUTS = {name: layout(table) for name, table in TABLES.items()}


def create_farm_tables(path: Path) -> None:
    """Create a farm's database without rows."""
    path.write_bytes(_empty_database("farm"))


def create_log(path: Path) -> None:
    """Create an empty log."""
    path.write_bytes(_empty_database("log"))


@cache
def _empty_database(kind: str) -> bytes:
    with TemporaryDirectory() as folder:
        path = Path(folder) / "new.db"
        db = open_tables(path) if kind == "farm" else open_database(path, kind, durable=False)
        db.close()
        return path.read_bytes()
