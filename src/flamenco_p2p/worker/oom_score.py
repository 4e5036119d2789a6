"""Make Linux end a task's programs, not the node, when this machine's memory runs out.

If Linux ended the node instead, the node would get the same task again after its restart, and end
in the same way.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Final

IS_SUPPORTED: Final = sys.platform == "linux"

# A shell sets its own score and then becomes the program. So all programs that it starts inherit
# the score, and this process never has it.
_SET_SCORE_AND_EXEC: Final = 'echo "$0" > /proc/self/oom_score_adj; exec "$@"'


def with_oom_score(argv: Sequence[str], score: int | None) -> Sequence[str]:
    """Return the command that starts `argv` with this score (0 to 1000); None: `argv` itself."""
    if score is None or not IS_SUPPORTED:
        return argv
    return ("/bin/sh", "-c", _SET_SCORE_AND_EXEC, str(score), *argv)
