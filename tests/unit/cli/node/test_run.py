"""The node's flags, and the limit of its restarts."""

import pytest
from click.testing import CliRunner

from flamenco_p2p.cli.node.run import MAX_FAILED_STARTS, STABLE_AFTER_S, RestartLimit, as_settings
from flamenco_p2p.cli.program import program


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (["--join", "a b"], "is not HOST or HOST:PORT"),
        (["--join", "anna:0"], "not a number from 1 to 65535"),
        (["--join", "anna", "--solo"], "one creates a farm"),
        (["--once", "--no-worker"], "only a worker can do a task"),
    ],
)
def test_contradictory_or_invalid_flags_are_refused(flags: list[str], message: str) -> None:
    done = CliRunner().invoke(program, flags)
    assert done.exit_code == 2
    assert message in done.stderr


def test_a_missing_flag_does_not_change_its_setting() -> None:
    silent = {
        "port": None, "join": (), "solo": False, "no_discovery": False, "no_worker": False,
        "once": False,
    }  # fmt: skip
    assert all(value is None for value in as_settings(silent).values())


def test_negative_flags_turn_their_settings_off() -> None:
    given = {
        "join": ("anna",), "solo": False, "no_discovery": True, "no_worker": True, "once": False,
    }  # fmt: skip
    assert as_settings(given) == {
        "join": ("anna",), "solo": None, "discovery": False, "worker": False, "once": None,
    }  # fmt: skip


def may_restart(*ran_s: float) -> list[bool]:
    """Return for each run, given its length, whether the node may restart after it."""
    now_s = 1000.0
    starts = RestartLimit(now_s)
    answers = []
    for each in ran_s:
        now_s += each
        answers.append(starts.allows_restart(now_s))
    return answers


def test_a_node_that_fails_soon_after_each_start_gives_up() -> None:
    assert may_restart(*[1.0] * MAX_FAILED_STARTS) == [True, True, False]


def test_a_node_that_runs_well_in_between_restarts_without_limit() -> None:
    assert all(may_restart(*[STABLE_AFTER_S] * 100))
    assert all(may_restart(*[1.0, 1.0, STABLE_AFTER_S] * 100))
    assert may_restart(STABLE_AFTER_S, 1.0, 1.0, 1.0) == [True, True, True, False]
