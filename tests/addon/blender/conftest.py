"""The farm's Blenders are forked. Those with the add-on are new ones."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.browser.farm import forked_blenders


@pytest.fixture(scope="package", autouse=True)
def forked_blender() -> Iterator[None]:
    """Let the Blenders of nodes start at once."""
    with forked_blenders():
        yield
