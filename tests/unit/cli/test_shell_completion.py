"""Shell completion: which names it offers, with and without a node."""

from collections.abc import Callable
from typing import Any

import click
import pytest

from flamenco_p2p.cli import options
from flamenco_p2p.common.errors import Refused

Complete = Callable[[click.Context, click.Parameter, str], list[str]]
CONTEXT = click.Context(click.Command("test"))
PARAMETER = click.Argument(["name"])


def answer_with(monkeypatch: pytest.MonkeyPatch, answer: list[dict[str, Any]] | Exception) -> None:
    def call_node(*_: object) -> list[dict[str, Any]]:
        if isinstance(answer, Exception):
            raise answer
        return answer

    monkeypatch.setattr(options, "call_node", call_node)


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
