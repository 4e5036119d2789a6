"""A person can submit a scene although files are missing."""

import asyncio
from pathlib import Path
from typing import Any

import click
import pytest
from msgspec import Raw

from flamenco_p2p.cli import submitter as command
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.library import submission
from flamenco_p2p.submit import problems
from flamenco_p2p.wire.submissions import Submission, SubmissionError, SubmissionWanted

CAMERA = problems.problem(warnings.NO_CAMERA, "", "scene “Scene”", scene="Scene")
WANTED = SubmissionWanted(blendfile="/shot.blend", job=Raw(b"{}"))


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> list[bool]:
    """Return whether each submission accepts missing files. One that does not is refused."""
    sent: list[bool] = []

    async def submit(_target: object, request: SubmissionWanted, _show: object) -> Submission:
        sent.append(request.missing_ok)
        problem = problems.problem(warnings.MISSING, "/a.png", "image “a”", blocks=True)
        state: dict[str, Any] = {"state": "done", "job_id": "the job"}
        if not request.missing_ok:
            error = SubmissionError(message="It is missing.", remedy=problem.remedy)
            state = {"state": "failed", "error": error}
        return Submission(
            id="1", way="peer", why="", files_total=0, files_done=0, bytes_total=0, bytes_done=0,
            bytes_per_s=0, problems=(problem,), **state,
        )  # fmt: skip

    monkeypatch.setattr(submission, "submit_scene", submit)
    return sent


def submit(
    monkeypatch: pytest.MonkeyPatch,
    *,
    in_terminal: bool,
    answer: bool,
    may_lack_files: bool = False,
) -> object:
    monkeypatch.setattr(command, "can_ask", lambda *, quiet: in_terminal and not quiet)
    monkeypatch.setattr(click, "confirm", lambda *_, **__: answer)
    submitter = command.Terminal(TargetNode(Path("/")), quiet=False)
    return asyncio.run(submitter.submit_files(WANTED, may_lack_files=may_lack_files)).job_id


def test_the_job_is_submitted_without_missing_files_after_a_yes(
    sent: list[bool], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert submit(monkeypatch, in_terminal=True, answer=True) == "the job"
    assert sent == [False, True]


@pytest.mark.parametrize("in_terminal", [True, False])
def test_without_a_yes_the_job_is_refused(
    sent: list[bool], monkeypatch: pytest.MonkeyPatch, *, in_terminal: bool
) -> None:
    with pytest.raises(Refused, match="It is missing") as refusal:
        submit(monkeypatch, in_terminal=in_terminal, answer=not in_terminal)
    assert "--missing-ok" in refusal.value.remedy
    assert sent == [False]


def test_where_nobody_can_answer_the_job_goes_on_without_missing_files_as_blender_does(
    sent: list[bool], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert submit(monkeypatch, in_terminal=False, answer=False, may_lack_files=True) == "the job"
    assert sent == [False, True]


def test_a_scene_that_blender_cannot_render_either_is_refused(
    sent: list[bool], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(problems, "problem", lambda *_, **__: CAMERA)
    with pytest.raises(Refused, match="It is missing") as refusal:
        submit(monkeypatch, in_terminal=False, answer=False, may_lack_files=True)
    assert refusal.value.remedy == CAMERA.remedy  # with --missing-ok, every frame would fail
    assert sent == [False]
