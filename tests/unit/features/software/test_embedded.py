"""Terminals say that the embedded Blender is being fetched, and when it is ready."""

from unittest.mock import AsyncMock

import pytest

from flamenco_p2p.distribution import blender_wheel
from flamenco_p2p.features.software.embedded import Embedded
from flamenco_p2p.worker import embedded
from flamenco_p2p.worker.programs import BlenderRequirement, Programs
from tests.support.embedded import PINNED


@pytest.fixture(autouse=True)
def with_the_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    fetch = AsyncMock()
    monkeypatch.setattr(embedded, "fetch_blender", fetch)
    monkeypatch.setattr(blender_wheel, "is_asked_for", lambda: True)
    monkeypatch.setattr(blender_wheel, "fetchable", lambda: None if fetch.called else PINNED)


async def test_a_node_announces_the_fetch_and_the_arrival_once() -> None:
    own = Embedded("anna")
    for _ in range(2):
        await own.provide(PINNED, is_needed=True)
    begun, ended = (own.news.get_nowait() for _ in range(own.news.qsize()))
    assert begun.startswith(f"Fetching {PINNED.offer}")
    assert ended == f"Blender {PINNED.number} is ready."


def test_a_node_that_fetches_blender_does_not_ask_for_that() -> None:
    programs = Programs(fetchable=PINNED)
    assert "fetch-blender" in " ".join(programs.describe())
    assert "fetch-blender" not in " ".join(programs.describe(may_fetch=True))


async def test_a_submission_says_what_it_waits_for_even_without_progress() -> None:
    said: list[str] = []
    need = BlenderRequirement((4, 5), newer_allowed=True)
    assert await embedded.fetch_if_needed(Programs(fetchable=PINNED), need, print, said.append)
    assert f"{PINNED.offer} is being fetched" in said[0]
