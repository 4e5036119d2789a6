"""Shell completion: which names it offers, with and without a node."""

import asyncio
from collections.abc import Callable
from typing import Any

import click
import pytest

from flamenco_p2p.cli import options
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.wire.route import Route

Complete = Callable[[click.Context, click.Parameter, str], list[str]]
CONTEXT = click.Context(click.Command("test"))
PARAMETER = click.Argument(["name"])


def answer_with(monkeypatch: pytest.MonkeyPatch, answer: list[dict[str, Any]] | Exception) -> None:
    async def call(route: Route[None, Any], **_: object) -> object:
        if isinstance(answer, Exception):
            raise answer
        listing = route.answers[200]
        return as_record({listing.__struct_fields__[0]: answer}, listing)

    farm = FarmClient("http://127.0.0.1:1")
    monkeypatch.setattr(farm, "call", call)
    monkeypatch.setattr(options, "call_node", lambda _, request: asyncio.run(request(farm)))


def test_jobs_are_completed_by_unique_name_or_id(monkeypatch: pytest.MonkeyPatch) -> None:
    jobs = [{"id": "1a", "name": "moon"}, {"id": "1b", "name": "shot"}, {"id": "2", "name": "shot"}]
    answer_with(monkeypatch, jobs)
    assert options.complete_job(CONTEXT, PARAMETER, "") == ["last", "moon"]
    assert options.complete_job(CONTEXT, PARAMETER, "1") == ["1a", "1b"]


@pytest.mark.parametrize(
    ("complete", "field"),
    [
        (options.complete_job_type, "name"),
        (options.complete_worker, "name"),
        (options.complete_setting, "key"),
        (options.complete_variable, "name"),
    ],
)
def test_names_are_completed_by_their_beginning(
    monkeypatch: pytest.MonkeyPatch, complete: Complete, field: str
) -> None:
    answer_with(monkeypatch, [{field: "blender"}, {field: "blue"}, {field: "ffmpeg"}])
    assert complete(CONTEXT, PARAMETER, "bl") == ["blender", "blue"]


def test_without_a_node_only_bundled_job_types_are_completed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answer_with(monkeypatch, Refused("No node is running on this machine."))
    assert options.complete_job(CONTEXT, PARAMETER, "") == []
    assert options.complete_worker(CONTEXT, PARAMETER, "") == []
    assert "simple-blender-render" in options.complete_job_type(CONTEXT, PARAMETER, "simple")
