"""A node without a farm founds one."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.integration.farm.terminal import Farm

pytestmark = pytest.mark.usefixtures("forked_nodes")


def test_a_new_farm_gets_one_id(tmp_path: Path) -> None:
    farm = Farm(tmp_path)
    farm.start("--no-worker")
    assert farm.stop()[0] == 0
    with closing(sqlite3.connect(farm.data_dir / "farm.db")) as db:
        assert db.execute("SELECT count(*) FROM farms").fetchone() == (1,)
