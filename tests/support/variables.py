"""The environment of the programs that tests start."""

import os

ALWAYS_COMPARE = "FLAMENCO_P2P_ALWAYS_COMPARE"


def inherited_variables() -> dict[str, str]:
    """Return this process's variables, without a developer's own settings of the farm."""
    variables = os.environ.items()
    return {key: one for key, one in variables if "FLAMENCO" not in key or key == ALWAYS_COMPARE}
