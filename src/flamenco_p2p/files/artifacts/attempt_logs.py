"""Find the part of a task's log that belongs to one attempt.

`manager/files/task_log_notes` writes the marker line with which an attempt begins.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.farm.ids import AttemptId, format_id
from flamenco_p2p.farm.patterns import lazy_pattern

_MARK: Final = lazy_pattern(
    rb"\d{4}-\d\d-\d\dT\S+ assigned to worker .* \[attempt ([0-9a-f-]{36})\]\r?\n?"
)
_MAX_LINE: Final = 64 * 1024


class LogRange(NamedTuple):
    """A range of bytes in a log, counted over all its parts."""

    start: int
    stop: int


def attempt_marker(attempt: AttemptId) -> str:
    """Return the end of the line that marks the start of an attempt."""
    return f"[attempt {format_id(attempt)}]"


def find_attempt(
    paths: Sequence[Path], sizes: Sequence[int], attempt: AttemptId
) -> LogRange | None:
    """Return the range of an attempt in a log; None if the attempt wrote nothing.

    Reads the whole log. `sizes`: how many bytes of each part to read; text added meanwhile is left
    out.
    """
    wanted = format_id(attempt).encode()
    start, at = None, 0
    for path, size in zip(paths, sizes, strict=True):
        end = at + size
        with path.open("rb") as file:
            while at < end and (line := file.readline(min(_MAX_LINE, end - at))):
                if b"[attempt " in line and (marker := _MARK.fullmatch(line)):
                    if marker[1] == wanted:
                        start = at if start is None else start
                    elif start is not None:
                        return LogRange(start, at)
                at += len(line)
        at = end
    return None if start is None else LogRange(start, at)
