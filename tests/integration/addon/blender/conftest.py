"""The farm's nodes and Blenders are forked. Blenders with the add-on are new ones."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.forked_farm import forking_farms


@pytest.fixture(scope="package", autouse=True)
def forked_farm() -> Iterator[None]:
    """Let nodes and their Blenders start at once."""
    with forking_farms():
        yield
