"""Linux ends the programs of tasks before the node when memory runs out."""

from pathlib import Path

import pytest

from flamenco_p2p.worker import capacity
from flamenco_p2p.worker.commands import CommandFailed, run_command
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.linux

OWN = Path("/proc/self/oom_score_adj")


@pytest.fixture
def usual() -> str:
    """Return the score of this process."""
    return OWN.read_text(encoding="ascii").strip()


async def run_with(score: int | None, exe: str, *args: str) -> RecordingContext:
    context = RecordingContext(oom_score_adjust=score)
    await run_command("exec", {"exe": exe, "args": list(args)}, context)
    return context


async def test_only_a_tasks_program_and_its_children_get_the_score(
    usual: str,
) -> None:
    context = await run_with(640, "sh", "-c", f"cat {OWN}; sh -c 'cat {OWN}'")
    assert context.output() == ["640", "640"]
    assert (await run_with(None, "cat", str(OWN))).output() == [usual]


async def test_the_log_shows_the_command_line_without_the_score() -> None:
    context = await run_with(640, "echo", "it's", "$HOME *")
    assert context.command_line() == """echo 'it'"'"'s' '$HOME *'"""
    assert context.output() == ["it's $HOME *"]
    assert context.started == context.ended


@pytest.mark.parametrize(
    ("exe", "says"),
    [("no-such-program", "not found in $PATH"), ("/etc", "permission denied"), ("/x", "no such")],
)
async def test_the_error_still_names_a_program_that_cannot_be_started(exe: str, says: str) -> None:
    with pytest.raises(CommandFailed) as failed:
        await run_with(640, exe)
    assert says in str(failed.value)
    assert exe in str(failed.value)


def test_other_systems_than_linux_ignore_the_score(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(capacity, "IS_SUPPORTED", False)
    assert capacity.with_oom_score(("cat",), 640) == ("cat",)
