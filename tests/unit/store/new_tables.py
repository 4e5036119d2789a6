"""Creates new databases as copies, as SQLite needs up to 25 ms to create their tables."""

from contextlib import closing
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from flamenco_p2p.store.database import open_database
from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.schema import TABLES
from flamenco_p2p.store.tables import newest_level, open_tables, raise_level

SHIPPED_LEVEL = newest_level()  # some tests add levels, which must not be cached
LAYOUTS = {name: layout(table, SHIPPED_LEVEL) for name, table in TABLES.items()}


def create_farm_tables(path: Path, level: int = 0) -> None:
    """Create a farm's database without rows, at this level if the program ships it."""
    path.write_bytes(_empty_database("farm", min(level, SHIPPED_LEVEL)))


def create_log(path: Path) -> None:
    """Create an empty log."""
    path.write_bytes(_empty_database("log"))


@cache
def _empty_database(kind: str, level: int = 0) -> bytes:
    with TemporaryDirectory() as folder:
        path = Path(folder) / "new.db"
        db = open_tables(path) if kind == "farm" else open_database(path, kind, durable=False)
        with closing(db):
            raise_level(db, level)
        return path.read_bytes()
