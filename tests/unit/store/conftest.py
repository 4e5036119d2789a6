"""A farm without a manager for each test."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.store.in_memory_farm import FarmOnPaper


@pytest.fixture
def farm(tmp_path: Path) -> Iterator[FarmOnPaper]:
    """A farm without jobs and workers."""
    farm = FarmOnPaper(tmp_path / "farm.db")
    yield farm
    farm.close()
