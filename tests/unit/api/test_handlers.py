"""Handlers are imported when they are needed; here all of them are."""

from __future__ import annotations

from inspect import iscoroutinefunction

import pytest

from flamenco_p2p.api.app import load_handler
from flamenco_p2p.api.operations.table import PAGES
from flamenco_p2p.routes import ROUTES


@pytest.mark.parametrize("path", sorted({*(op.handler for op in ROUTES), *PAGES.values()}))
def test_every_handler_exists(path: str) -> None:
    assert iscoroutinefunction(load_handler(path))
