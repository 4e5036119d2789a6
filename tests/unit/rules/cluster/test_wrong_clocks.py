"""The machine whose clock is wrong is named."""

import pytest

from flamenco_p2p.rules.cluster.members import wrong_clocks

HOUR_S = 3600.0


@pytest.mark.parametrize(
    ("ahead_s", "said"),
    [
        ({"anna": 0.0}, []),
        ({"anna": 0.0, "bert": 2.0, "carl": -5.0}, []),
        (
            {"anna": 0.0, "bert": 2 * HOUR_S - 7, "carl": 1.0},
            ["The clock of “bert” is 2 hours ahead of those of the other machines."],
        ),
        (  # seen from the machine with the wrong clock
            {"anna": 2 * HOUR_S, "bert": 0.0, "carl": 2 * HOUR_S},
            ["The clock of “bert” is 2 hours behind those of the other machines."],
        ),
        ({"anna": 0.0, "bert": -HOUR_S}, ["The clocks of “anna” and “bert” differ by 1 hour."]),
    ],
)
def test_what_most_machines_say_is_true(ahead_s: dict[str, float], said: list[str]) -> None:
    assert [sentence.partition(" Set ")[0] for sentence in wrong_clocks(ahead_s)] == said
