"""The steps that command, library and add-on share survive restarts, and need no event loop."""

import pytest

from blender_addon.core.answers import Submission
from blender_addon.core.background import run_blocking
from flamenco_p2p.common.jobs.following import Retry, follow_submission

STORING, DONE = Submission(id="a", state="storing"), Submission(id="a", state="done")
AWAY = ConnectionError()


def steps_for(*answers: Submission | Exception | None) -> str:
    """Follow a submission whose node gives these answers; a request is tried three times."""
    steps, left = [], iter(answers)

    async def request(id_=""):
        steps.append("poll" if id_ else "begin")
        if isinstance(answer := next(left), Exception):
            raise answer
        return answer

    async def sleep(_seconds):
        steps.append("sleep")

    retry = Retry(lambda error: error is AWAY, lambda: (1, 1), sleep)
    assert run_blocking(follow_submission(request, request, lambda _: None, retry)) == DONE
    return " ".join(steps)


def test_a_submission_begins_again_after_a_restart() -> None:
    assert steps_for(STORING, AWAY, None, STORING, DONE) == "begin poll sleep poll begin poll"


def test_each_answer_renews_the_patience() -> None:
    assert steps_for(AWAY, AWAY, STORING, AWAY, AWAY, DONE).count("sleep") == 4
    with pytest.raises(ConnectionError):
        steps_for(STORING, AWAY, AWAY, AWAY, DONE)


def test_a_refusal_is_not_repeated() -> None:
    with pytest.raises(LookupError):
        steps_for(LookupError(), DONE)
