"""Submitting a job exactly once."""

from collections.abc import Callable
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.library.submission import Submitter


class Flaky(FarmClient):
    """Loses the first `lost` answers, and records the keys."""

    def __init__(self, lost: int, error: Exception) -> None:
        super().__init__("http://127.0.0.1:1")
        self.lost, self.error, self.keys = lost, error, list[str | None]()

    async def call(self, _route: object) -> None:
        """Answer the check that a node runs."""

    async def send(self, _route: object, *, body: object, key: str) -> object:
        self.keys.append(key)
        if len(self.keys) <= self.lost:
            raise self.error
        return SimpleNamespace(record="the job")


async def submit_job(farm: Flaky, warn: Callable[[str], None]) -> object:
    submitter = Submitter(SimpleNamespace(connect=lambda: nullcontext(farm)))
    submitter.warn = warn
    return await submitter.send_job({})


async def test_a_submission_is_repeated_with_the_same_key_after_a_lost_answer() -> None:
    farm, messages = Flaky(1, FarmUnreachable("http://x", "cut off")), list[str]()
    assert await submit_job(farm, messages.append) == "the job"
    assert len(farm.keys) == 2
    assert farm.keys[0] is not None
    assert farm.keys[0] == farm.keys[1]
    assert len(messages) == 1


async def test_a_lasting_problem_is_reported_once() -> None:
    farm, messages = Flaky(2, FarmSaid(503, "The disk is full.")), list[str]()
    await submit_job(farm, messages.append)
    assert messages == ["The disk is full. Trying again."]


async def test_a_refused_submission_is_not_repeated() -> None:
    farm = Flaky(9, FarmSaid(400, "no"))
    with pytest.raises(FarmSaid):
        await submit_job(farm, lambda _: None)
    assert len(farm.keys) == 1
